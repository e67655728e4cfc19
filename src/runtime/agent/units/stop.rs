//! Stops a group's units, and proves it: every cgroup of the group is empty, and nothing is left that would fill one.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Mutex;
use std::time::Duration;

use biplane_io::agent::{Container, processes_in, signal_cgroup};
use futures_util::future::join_all;
use rustix::process::Signal;
use tokio::time::{Instant, sleep};

use super::members::{self, Member};
use super::permits::{List, forbid};
use super::survey::Survey;
use super::systemd::{UnitState, systemctl};
use super::{POLL, Units};
use crate::agent::locked;

/// Time in which the processes that a unit's stop leaves behind may end by themselves.
const LEFT_BEHIND: Duration = Duration::from_secs(5);

/// Returns a process that is left in these cgroups.
fn survivor(cgroups: &[PathBuf]) -> Option<String> {
    cgroups.iter().find_map(|cgroup| match processes_in(cgroup) {
        Ok(processes) => {
            Some(format!("process {} still runs in {}", processes.first()?, cgroup.display()))
        }
        Err(error) => Some(format!("cannot read {}: {error}", cgroup.display())),
    })
}

/// Returns why a unit does not count as stopped.
fn unfinished(Member { unit, .. }: &Member, is_elsewhere: bool) -> Option<String> {
    let name = &unit.name;
    if unit.state() != UnitState::Down {
        return Some(format!("{name} has not stopped"));
    }
    (is_elsewhere && unit.has_failed())
        .then(|| format!("{name} has failed, so its work may go on: end that, and run `systemctl reset-failed {name}`"))
}

impl Units {
    /// Returns the units that are known without a question to systemd.
    fn known_units(&self) -> BTreeSet<String> {
        let mut units = List::Units.read(&self.group);
        units.extend(
            self.settings.units.iter().cloned().chain(members::names(&locked(&self.state).members)),
        );
        units
    }

    /// It comes first, or `Restart=` and timers would start the units again.
    fn forbid_all(&self) -> Result<Vec<String>, String> {
        let units = self.known_units();
        let mut state = locked(&self.state);
        let was_taken = std::mem::replace(&mut state.is_taken, true);
        (state.has_started, state.facts.broken) = (false, None);
        forbid(&units)?;
        if !was_taken {
            self.wake.notify_one();
        }
        Ok(units.into_iter().collect())
    }

    /// Stops the units as `systemctl stop` does, and then ends what that leaves behind.
    pub(in crate::agent) async fn stop(&self, progress: &Mutex<String>) -> Result<(), String> {
        let _stopping = self.stopping.lock().await;
        let units = self.forbid_all()?;
        let cgroups = self.cgroups(&units, None);
        let mut order = members::in_stop_order(&locked(&self.state).members);
        order.extend(Vec::from_iter(units.iter().filter(|it| !order.contains(it)).cloned()));
        *locked(progress) = "the units did not stop in time".to_owned();
        // It also fails for a unit that does not exist, so the proof decides.
        tokio::select! {
            _ = systemctl(&["stop"], order) => {}
            () = self.keep_naming_late_unit(progress) => {}
        }
        self.note_timers();
        cgroups.iter().for_each(|it| signal_cgroup(it, Signal::TERM));
        let began = Instant::now();
        while survivor(&cgroups).is_some() && began.elapsed() < LEFT_BEHIND {
            sleep(POLL / 5).await;
        }
        self.kill(progress).await
    }

    async fn keep_naming_late_unit(&self, progress: &Mutex<String>) {
        let members = locked(&self.state).members.clone();
        loop {
            sleep(Duration::from_secs(1)).await;
            let members = members::refresh(&members).await.unwrap_or_default();
            if let Some(late) = members.iter().find(|it| it.unit.state() == UnitState::Deactivating)
            {
                *locked(progress) = format!("{} did not stop in time", late.unit.name);
            }
        }
    }

    /// Kills the group's processes, and returns when none is left. `progress` gets what it is waiting for.
    pub(in crate::agent) async fn kill(&self, progress: &Mutex<String>) -> Result<(), String> {
        let mut elsewhere = List::Elsewhere.read(&self.group);
        let kill = |units: &[String], elsewhere: &BTreeSet<String>, survey: Option<&Survey>| {
            let here = Vec::from_iter(units.iter().filter(|it| !elsewhere.contains(*it)).cloned());
            self.cgroups(&here, survey).iter().for_each(|it| signal_cgroup(it, Signal::KILL));
        };
        let forbidden = self.forbid_all();
        kill(&Vec::from_iter(self.known_units()), &elsewhere, None);
        forbidden?;
        *locked(progress) = "systemd or Docker does not answer".to_owned();
        let _no_revival = self.reviving.lock().await;
        let mut members = self.find_members().await?;
        let units = self.forbid_all()?;
        let mut ordered = BTreeSet::new();
        loop {
            let running = members::names(
                members.iter().filter(|it| it.unit.state() != UnitState::Down || it.unit.has_job()),
            );
            let unordered =
                Vec::from_iter(running.into_iter().filter(|it| ordered.insert(it.clone())));
            let stop = async {
                if !unordered.is_empty() {
                    // It fails for a unit that has just ended.
                    let _ = systemctl(&["stop", "--no-block"], &unordered).await;
                }
            };
            // A client that was killed may have left its request with Docker, so this comes after the kill.
            let (survey, ()) = tokio::join!(self.survey(members), stop);
            let survey = survey?;
            elsewhere.extend(
                survey
                    .all_elsewhere()
                    .filter(|(it, _)| it.unit.state() != UnitState::Down)
                    .map(|(it, _)| it.unit.name.clone()),
            );
            let containers = survey.containers.as_deref().unwrap_or_default();
            let left = (survey
                .members
                .iter()
                .find_map(|it| unfinished(it, elsewhere.contains(&it.unit.name))))
            .or_else(|| survivor(&self.cgroups(&units, Some(&survey))))
            .or_else(|| {
                Some(format!(
                    "the container {} runs",
                    containers.iter().find(|it| it.runs())?.names.concat()
                ))
            });
            if left.is_some() {
                kill(&units, &elsewhere, Some(&survey));
            }
            // That also waits for a start which is under way. It fails for a container that has removed itself.
            join_all(containers.iter().filter(|it| !it.has_ended()).map(Container::kill)).await;
            let Some(why) = left else {
                self.note_timers();
                return Ok(());
            };
            *locked(progress) = why;
            sleep(POLL / 5).await;
            members = members::refresh(&survey.members).await?;
        }
    }
}
