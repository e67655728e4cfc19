//! Watches a group's units between the steps: it keeps their drop-ins and containers in order, and finds those that fail.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::{Duration, SystemTime};

use biplane_io::agent::signal_cgroup;
use rustix::process::Signal;
use tokio::time::timeout;

use super::members::{self, Member, Role};
use super::permits::{self, DROP_INS, allow, is_permitted};
use super::survey::Survey;
use super::systemd::{UnitState, systemctl};
use super::{Units, timers};
use crate::agent::locked;
use crate::reload::off_thread;

/// Time between two looks at the units.
const TEND_EVERY: Duration = Duration::from_secs(5);
/// Time after which a look is given up.
const TEND_TIME: Duration = Duration::from_secs(30);
/// Time that Docker has for a question beside a start.
const DOCKER_TIME: Duration = Duration::from_secs(2);

/// Tells a unit that fails from one that is restarted once.
#[derive(Debug, Default)]
pub(super) struct Failures {
    restarts: BTreeMap<String, u32>,
    /// The units that were not well at the last look.
    suspects: BTreeSet<String>,
}

impl Failures {
    /// A unit enters `failed` or leaves it when two looks in a row agree.
    fn look(&mut self, members: &[Member], failed: &mut BTreeSet<String>) {
        let is_suspect = |Member { unit, role }: &&Member| {
            let must_run = matches!(role, Role::Server | Role::Trigger)
                && unit.value("TriggeredBy").is_empty();
            unit.has_failed()
                || self.restarts.get(&unit.name).is_some_and(|it| *it < unit.restarts())
                || (unit.value("SubState") == "auto-restart" && unit.value("Result") != "success")
                || (must_run && unit.state() == UnitState::Down && !unit.has_job())
        };
        let suspects = BTreeSet::from_iter(members::names(members.iter().filter(is_suspect)));
        failed.retain(|it| suspects.contains(it) || self.suspects.contains(it));
        failed.extend(suspects.intersection(&self.suspects).cloned());
        self.restarts =
            members.iter().map(|it| (it.unit.name.clone(), it.unit.restarts())).collect();
        self.suspects = suspects;
    }
}

impl Units {
    /// Runs until the future is dropped.
    pub(in crate::agent) async fn keep_tending(&self) {
        loop {
            let tended = timeout(TEND_TIME, self.tend()).await;
            let problem = tended
                .unwrap_or_else(|_| Err("systemd or Docker does not answer".to_owned()))
                .err();
            if let Some(why) = problem.as_ref().filter(|_| problem != self.problem()) {
                tracing::error!(group = %self.group, "{why}");
            }
            locked(&self.state).problem = problem;
            let _ = timeout(TEND_EVERY, self.wake.notified()).await;
        }
    }

    async fn tend(&self) -> Result<(), String> {
        let members = self.find_members().await?;
        if locked(&self.state).is_taken {
            self.write_drop_ins(&members).await?;
            self.permit_new(&members).await?;
        }
        self.note_failures(&members);
        self.note_timers();
        let survey = self.survey(members).await?;
        self.record(&survey)?;
        if let Err(why) = self.tend_containers(&survey).await {
            tracing::warn!(group = %self.group, "{why}");
        }
        survey.problem().map_or(Ok(()), Err)
    }

    pub(super) async fn write_drop_ins(&self, members: &[Member]) -> Result<(), String> {
        let _writing = self.writing.lock().await;
        let (group, all) = (self.group.clone(), members.to_vec());
        let written = off_thread(move || {
            permits::write_drop_ins(Path::new(DROP_INS), &group, &all)
                .map_err(|error| format!("cannot write to {DROP_INS}: {error}"))
        });
        let changed = written.await?;
        if changed.is_empty() {
            return Ok(());
        }
        // Under its old drop-in, a running timer may have left its stamp behind.
        let is_changed = |name: &str| {
            changed.iter().any(|it| it.parent().is_some_and(|it| it.ends_with(format!("{name}.d"))))
        };
        for Member { unit, .. } in members {
            if timers::has_calendar(unit)
                && unit.value("Persistent") == "no"
                && is_changed(&unit.name)
            {
                timers::set_last_run(unit, SystemTime::now())?;
            }
        }
        systemctl(&["daemon-reload"], [""; 0]).await.map(drop)
    }

    /// Lets units start that have joined a running application.
    async fn permit_new(&self, members: &[Member]) -> Result<(), String> {
        let new = Vec::from_iter(members.iter().filter(|it| !is_permitted(&it.unit.name)).cloned());
        {
            // A fence takes the permits away under this lock.
            let _state = locked(&self.state);
            if new.is_empty() || !members.iter().any(|it| is_permitted(&it.unit.name)) {
                return Ok(());
            }
            timers::prepare(&new, None)?;
            allow(&members::names(&new))?;
        }
        let wanted = members::names(new.iter().filter(|it| it.is_started_by_agent()));
        if wanted.is_empty() {
            Ok(())
        } else {
            systemctl(&["start", "--no-block"], wanted).await.map(drop)
        }
    }

    fn note_failures(&self, members: &[Member]) {
        let state = &mut *locked(&self.state);
        if state.has_started {
            state.failures.look(members, &mut state.facts.failed);
        } else {
            (state.failures, state.facts.failed) = Default::default();
        }
    }

    /// The stamps on a standby are out of date.
    pub(super) fn note_timers(&self) {
        let state = &mut *locked(&self.state);
        if state.knows_timers {
            state.facts.timers = timers::last_runs(&state.members);
        }
    }

    /// Records what a start has begun, and returns why it must be taken back, if it must. A power loss in its middle
    /// must not leave Docker with a restart policy.
    pub(super) async fn look_at_start(&self, members: &[Member]) -> Option<String> {
        // After an error, the next look tries again, and reports it.
        let survey = timeout(DOCKER_TIME, self.survey(members.to_vec())).await.ok()?.ok()?;
        let _ = self.record(&survey);
        if let Some(containers) = &survey.containers {
            let _ = timeout(DOCKER_TIME, self.policies.take_over(containers)).await;
        }
        survey.refusal()
    }

    async fn tend_containers(&self, survey: &Survey) -> Result<(), String> {
        let Some(containers) = survey.containers.as_ref().filter(|_| locked(&self.state).is_taken)
        else {
            return Ok(());
        };
        self.policies.take_over(containers).await?;
        if let Ok(_no_stop) = self.stopping.try_lock() {
            let scopes = survey.podman_scopes();
            if !self.is_permitted() {
                scopes.iter().for_each(|it| signal_cgroup(it, Signal::KILL));
            }
        }
        for container in containers {
            let _reviving = self.reviving.lock().await;
            let Ok(_no_stop) = self.stopping.try_lock() else { return Ok(()) };
            let mut members = survey.members.iter().zip(&survey.works);
            let is_wanted = members.any(|(it, work)| {
                it.unit.state() == UnitState::Active
                    && work.claims.iter().any(|it| it.covers(container))
            });
            if !self.is_permitted() && container.runs() {
                tracing::warn!(group = %self.group, container = container.names.concat(), "the container runs without the lease, and is killed");
                container.kill().await?;
            } else if self.is_permitted() && is_wanted {
                self.policies.revive(container).await?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::systemd::Unit;
    use super::*;

    #[test]
    fn unit_has_failed_when_two_looks_agree() {
        let (mut failures, mut failed) = (Failures::default(), BTreeSet::new());
        for (restarts, state, expected) in [
            (0, "active", false),
            (1, "active", false),
            (1, "active", false),
            (2, "active", false),
            (3, "active", true),
            (3, "active", true),
            (3, "active", false),
            (3, "failed", false),
            (3, "failed", true),
        ] {
            let unit =
                Unit::new(&format!("Id=worker.service\nActiveState={state}\nNRestarts={restarts}"));
            failures.look(&[Member { unit, role: Role::Helper }], &mut failed);
            assert_eq!(!failed.is_empty(), expected, "{restarts} {state}");
        }
    }
}
