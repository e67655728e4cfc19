//! Starts a group's units, and judges whether the application works.

use std::path::PathBuf;
use std::sync::Mutex;
use std::time::Duration;

use biplane_io::agent::{freeze_cgroup, process, processes_in, signal_cgroup};
use biplane_kernel::lease::{ApplicationEntry, HealthPage, UnitFacts};
use rustix::process::Signal;
use tokio::time::{Instant, sleep};

use super::health::{Answer, Health};
use super::members::{self, Member, Role};
use super::permits::{List, allow, is_permitted};
use super::survey::cgroups_of;
use super::systemd::{Unit, UnitState, systemctl};
use super::{POLL, Units, timers};
use crate::agent::locked;
use crate::reload::off_thread;

/// The number of restarts by systemd after which a start has failed, so that users need not wait for `start_timeout`.
const RESTARTS_IN_START: u32 = 3;
/// Time for which the first check of a new process waits for the lease table.
const FIRST_TABLE: Duration = Duration::from_secs(1);
/// A page that answers with errors for this long is taken to need a unit that has failed.
const ERRING_IN_START: Duration = Duration::from_secs(3);
/// Time for which users wait for a unit whose stop was given up, before it is killed.
const LATE_STOP: Duration = Duration::from_secs(2);

/// The processes of a running application, which stand still until this is dropped.
pub(in crate::agent) struct Frozen(Vec<PathBuf>);

impl Drop for Frozen {
    fn drop(&mut self) {
        self.0.iter().for_each(|it| _ = freeze_cgroup(it, false));
    }
}

fn servers(members: &[Member]) -> impl Iterator<Item = &Unit> + Clone {
    members.iter().filter(|it| it.role == Role::Server).map(|it| &it.unit)
}

/// Returns how a unit's start has failed, if it has.
fn failure(unit: &Unit) -> Option<String> {
    let how = match unit.state() {
        UnitState::Down if !unit.has_job() => "has ended",
        UnitState::Activating if unit.restarts() >= RESTARTS_IN_START => "keeps crashing",
        _ => return None,
    };
    Some(format!("{0} {how}; `journalctl -u {0}` there says why", unit.name))
}

/// Returns the unit that stands for the application: its first server, or else its first timer, socket or path.
fn main_unit(members: &[Member]) -> Option<&Unit> {
    servers(members)
        .next()
        .or_else(|| Some(&members.iter().find(|it| it.role == Role::Trigger)?.unit))
}

/// Returns the failure of a unit without which the start cannot succeed. `last` is known if a health page decides.
fn decisive_failure(
    members: &[Member],
    last: Option<&UnitFacts>,
    keeps_erring: bool,
) -> Option<String> {
    let Some(last) = last else { return failure(main_unit(members)?) };
    // A unit that had failed on the other plane has not kept users from being served there.
    let mut needed = servers(members).filter(|it| !last.failed.contains(&it.name));
    if keeps_erring && !needed.clone().any(Unit::has_job) {
        return needed.find_map(failure);
    }
    let listener = servers(members).find(|it| Some(&it.name) == last.listener.as_ref());
    failure(listener.or_else(|| needed.next()).or_else(|| main_unit(members))?)
}

impl Units {
    /// Keeps an application that is about to be adopted from writing, while its files move into their volume.
    pub(in crate::agent) async fn freeze_if_adopted(&self) -> Frozen {
        let units = members::names(&locked(&self.state).members);
        let frozen = Frozen(if locked(&self.state).is_taken {
            Vec::new()
        } else {
            self.cgroups(&units, None)
        });
        while frozen.0.iter().filter(|it| !freeze_cgroup(it, true)).count() > 0 {
            sleep(POLL / 5).await;
        }
        frozen
    }

    /// Permits all units, and has systemd start those that the agent starts. Units that run are left as they are.
    pub(super) async fn launch(&self) -> Result<Vec<Member>, String> {
        let survey = self.survey(self.find_members().await?).await?;
        let (members, was_taken) = (&survey.members, locked(&self.state).is_taken);
        if let Some(why) = survey.refusal().filter(|_| !locked(&self.state).was_found_running) {
            return Err(why);
        }
        let is_adopted = !was_taken && locked(&self.state).was_found_running;
        let has_run =
            |it: &Member| it.role == Role::OneShot && (is_adopted || is_permitted(&it.unit.name));
        let wanted =
            members::names(members.iter().filter(|it| it.is_started_by_agent() && !has_run(it)));
        let units = members::names(members);
        // An agent that was killed may have left them frozen.
        drop(Frozen(
            cgroups_of(&units)
                .into_iter()
                .chain(List::Cgroups.read(&self.group).into_iter().map(PathBuf::from))
                .collect(),
        ));
        self.record(&survey)?;
        locked(&self.state).is_taken = true;
        // A unit that has failed too often would refuse to start, and one that a fence has killed has not failed.
        let failed = members::names(
            members
                .iter()
                .filter(|it| (it.unit.has_failed() || it.unit.restarts() > 0) && !has_run(it)),
        );
        self.write_drop_ins(members).await?;
        timers::prepare(members, self.entry().map(|it| it.last.timers).as_ref())?;
        allow(&units)?;
        if !failed.is_empty() {
            let _ = systemctl(&["reset-failed"], failed).await;
        }
        if !wanted.is_empty() {
            systemctl(&["start", "--no-block"], wanted).await?;
        }
        Ok(survey.members)
    }

    /// Starts the units, and waits until they serve. `progress` gets what it is waiting for.
    pub(in crate::agent) async fn start(&self, progress: &Mutex<String>) -> Result<(), String> {
        let began = Instant::now();
        let mut members = self.launch().await?;
        let entry = self.entry();
        let stopping =
            members::names(members.iter().filter(|it| it.unit.state() == UnitState::Deactivating));
        let mut errs_since = None;
        loop {
            members = members::refresh(&members).await?;
            if let Some(why) = self
                .look_at_start(&members)
                .await
                .filter(|_| !locked(&self.state).was_found_running)
            {
                self.stop(progress).await?;
                return Err(why);
            }
            let answer = match &self.health {
                Some(health) => {
                    Some(health.ask(entry.as_ref().and_then(|it| it.public_name.as_ref())).await)
                }
                None => None,
            };
            let errs = matches!(answer, Some(Answer::Erring(_)));
            errs_since = errs.then(|| errs_since.unwrap_or_else(Instant::now));
            let awaited = match self.health.as_ref().zip(answer) {
                Some((health, answer)) => {
                    self.awaited_page(health, answer, entry.as_ref(), began.elapsed())
                }
                None => awaited_unit(&members),
            };
            // A unit whose stop was given up starts only when that has ended.
            let elsewhere = List::Elsewhere.read(&self.group);
            let is_late = |it: &&Member| {
                it.unit.state() == UnitState::Deactivating
                    && stopping.contains(&it.unit.name)
                    && !elsewhere.contains(&it.unit.name)
            };
            let late = members::names(members.iter().filter(is_late));
            let still_stops = late
                .first()
                .filter(|_| began.elapsed() < 2 * LATE_STOP)
                .map(|it| format!("{it} has not stopped"));
            let Some(awaited) = awaited.or(still_stops) else {
                self.on_started();
                self.note_listener(&members).await;
                return Ok(());
            };
            let last = entry.as_ref().filter(|_| self.health.is_some()).map(|it| &it.last);
            let keeps_erring = errs_since.is_some_and(|it| it.elapsed() > ERRING_IN_START);
            if let Some(why) = decisive_failure(&members, last, keeps_erring) {
                return Err(why);
            }
            if began.elapsed() > LATE_STOP {
                cgroups_of(&late).iter().for_each(|it| signal_cgroup(it, Signal::KILL));
            }
            *locked(progress) = awaited;
            sleep(POLL.max(began.elapsed() / 20)).await;
        }
    }

    async fn note_listener(&self, members: &[Member]) {
        let Some(port) = self.health.as_ref().map(Health::port) else { return };
        let units = Vec::from_iter(servers(members).map(|it| it.name.clone()));
        let found = off_thread(move || {
            let listens = process::listeners(port);
            let processes = |unit| {
                cgroups_of([unit]).into_iter().flat_map(|it| processes_in(&it).unwrap_or_default())
            };
            Ok(units.iter().find(|it| processes(it).any(&listens)).cloned())
        });
        let listener = found.await.ok().flatten();
        locked(&self.state).facts.listener = listener;
    }

    /// A page that has never passed may have a typo, so it fails no start.
    fn awaited_page(
        &self,
        health: &Health,
        answer: Answer,
        entry: Option<&ApplicationEntry>,
        waited: Duration,
    ) -> Option<String> {
        let name = entry.and_then(|it| it.public_name.as_ref());
        let is_proven = health.has_passed(name)
            || entry.is_some_and(|it| it.last.health == Some(health.page(name)));
        let is_patient = waited < self.settings.limits.start * 3 / 4;
        match answer {
            Answer::Passed => {
                locked(&self.state).facts.health = Some(health.page(name));
                None
            }
            Answer::Erring(why) | Answer::Failed(why) if is_patient => Some(why),
            answer => answer.into_result().err().filter(|_| is_proven),
        }
    }

    /// Starts the units again if the guard has stopped them, although the agent has the lease.
    pub(in crate::agent) async fn restore(&self) -> Result<(), String> {
        if self.is_permitted() { Ok(()) } else { self.launch().await.map(drop) }
    }

    /// Fails if the application is broken. With `health`, only that page decides.
    pub(in crate::agent) async fn check(&self) -> Result<(), String> {
        let verdict = self.judge().await;
        locked(&self.state).facts.broken = verdict.clone().err();
        verdict
    }

    async fn judge(&self) -> Result<(), String> {
        let verdict = match &self.health {
            Some(health) => Some(self.check_page(health).await),
            None => None,
        };
        let members = match verdict {
            Some(Ok(())) => Vec::new(),
            Some(Err(_)) | None => self.find_members().await?,
        };
        let (main, mut state) = (main_unit(&members), locked(&self.state));
        let Some(main) = main.filter(|it| it.state() != UnitState::Active) else {
            state.restarts_since = None;
            return verdict.unwrap_or(Ok(()));
        };
        // systemd counts only its own restarts, so a unit that keeps crashing gets no patience.
        if main.has_job()
            && main.restarts() == 0
            && state.restarts_since.get_or_insert_with(Instant::now).elapsed()
                < self.settings.limits.start
        {
            return Ok(());
        }
        verdict.unwrap_or_else(|| Err(format!("{} is not active", main.name)))
    }

    async fn check_page(&self, health: &Health) -> Result<(), String> {
        // Without the lease table, the public name is unknown.
        let began = Instant::now();
        while locked(&self.state).entry.is_none() && began.elapsed() < FIRST_TABLE {
            sleep(POLL).await;
        }
        let Some(entry) = locked(&self.state).entry.clone() else { return Ok(()) };
        let name = entry.as_ref().and_then(|it| it.public_name.as_ref());
        let (page, verdict) = match health.ask(name).await {
            Answer::Passed => (health.page(name), Ok(())),
            Answer::Redirect(why) => (HealthPage::Unproven(why), Ok(())),
            Answer::Refused(why) | Answer::Erring(why) | Answer::Failed(why)
                if health.has_passed(name) =>
            {
                (health.page(name), Err(why))
            }
            Answer::Refused(why) | Answer::Erring(why) | Answer::Failed(why) => (
                HealthPage::Unproven(format!("its health page has never passed, and {why}")),
                Ok(()),
            ),
        };
        locked(&self.state).facts.health = Some(page);
        verdict
    }
}

/// Without a health page, a start waits for the units. Only the main one must succeed.
fn awaited_unit(members: &[Member]) -> Option<String> {
    let is_late = |it: &&Unit| it.has_job() && it.restarts() == 0;
    let main = main_unit(members).filter(|it| it.state() != UnitState::Active);
    let awaited = main.or_else(|| servers(members).find(is_late))?;
    Some(format!("{0} is not active; `journalctl -u {0}` there says why", awaited.name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_worker_ends_a_start_only_if_the_page_seems_to_need_it() {
        let members = ["Id=worker\nActiveState=failed", "Id=web\nActiveState=active"]
            .map(|it| Member { unit: Unit::new(it), role: Role::Server });
        let known = |listener: &str, failed: &str| UnitFacts {
            listener: Some(listener.to_owned()),
            failed: [failed.to_owned()].into(),
            ..UnitFacts::default()
        };
        for (last, keeps_erring, ends) in [
            (known("web", ""), false, false),
            (known("web", ""), true, true),
            (known("web", "worker"), true, false),
            (known("worker", ""), false, true),
        ] {
            let failure = decisive_failure(&members, Some(&last), keeps_erring);
            assert_eq!(failure.is_some(), ends, "{last:?} {keeps_erring}");
        }
    }
}
