//! Runs the systemd units of a group.
//!
//! - `start`, `stop`, `tend`: the steps, and the work between them.
//! - `members`, `claims`, `survey`: which units, containers and cgroups belong to the group.
//! - `permits`, `containers`, `timers`: what keeps systemd and Docker from starting anything at the wrong time.
//! - `health`, `systemd`: the application's page, and `systemctl`.

mod claims;
mod containers;
mod health;
mod members;
mod permits;
mod start;
mod stop;
mod survey;
mod systemd;
mod tend;
mod timers;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Mutex;
use std::time::Duration;

use biplane_kernel::lease::{ApplicationEntry, LeaseEntry, UnitFacts};
use biplane_model::GroupName;
use tokio::sync::Notify;
use tokio::time::Instant;

use self::containers::Policies;
use self::health::Health;
use self::members::Member;
pub(crate) use self::permits::list_of_units;
use self::systemd::UnitState;
pub(super) use self::systemd::systemctl;
use self::tend::Failures;
use super::locked;
use crate::config::ApplicationSettings;

/// Time between two looks at units that start or are killed.
const POLL: Duration = Duration::from_millis(50);

#[derive(Debug)]
pub(super) struct Units {
    group: GroupName,
    settings: ApplicationSettings,
    /// The units of the host's databases and of its other groups.
    foreign: Vec<String>,
    health: Option<Health>,
    policies: Policies,
    state: Mutex<State>,
    /// Held during a stop in good order, in which containers may still run.
    stopping: tokio::sync::Mutex<()>,
    /// Held while a container is started again, and by a fence.
    reviving: tokio::sync::Mutex<()>,
    /// Held until systemd has read the drop-ins that were written.
    writing: tokio::sync::Mutex<()>,
    /// Asks for a look at the units.
    wake: Notify,
}

#[derive(Debug, Default)]
struct State {
    /// The members at the last look.
    members: Vec<Member>,
    /// `None` before the first lease table, and `Some(None)` before ruleset 15.
    entry: Option<Option<ApplicationEntry>>,
    /// Whether an agent has started or stopped the units on this host. Until then, it changes nothing.
    is_taken: bool,
    /// Whether they ran when this process began. A unit that would be refused is then not taken from its users.
    was_found_running: bool,
    has_started: bool,
    /// Whether the timers have run here since this process began.
    knows_timers: bool,
    /// Why the units could not be started here, or could not be stopped.
    problem: Option<String>,
    /// The first check that has found the main unit in an administrator's restart.
    restarts_since: Option<Instant>,
    /// The command lines of the container clients that each unit has run last.
    clients: BTreeMap<String, Vec<String>>,
    failures: Failures,
    facts: UnitFacts,
}

impl Units {
    /// `directory` is the group's in the agent's `data_dir`. This changes nothing on disk.
    pub(super) fn new(
        group: GroupName,
        settings: ApplicationSettings,
        foreign: Vec<String>,
        directory: &Path,
    ) -> Self {
        let is_taken =
            permits::drop_ins(Path::new(permits::DROP_INS), &group).is_ok_and(|it| !it.is_empty());
        Self {
            health: settings
                .health
                .clone()
                .map(|url| Health::new(url, directory.join("health-passed"))),
            policies: Policies::new(directory.join("restart-policies")),
            group,
            settings,
            foreign,
            state: Mutex::new(State { is_taken, ..State::default() }),
            stopping: tokio::sync::Mutex::default(),
            reviving: tokio::sync::Mutex::default(),
            writing: tokio::sync::Mutex::default(),
            wake: Notify::new(),
        }
    }

    /// Looks at what runs when the agent starts. Returns whether no agent has started that.
    pub(super) async fn find_unmanaged(&self) -> bool {
        let members = self.find_members().await.unwrap_or_default();
        let runs = members.iter().any(|it| it.unit.state() != UnitState::Down);
        let is_permitted = self.is_permitted();
        let mut state = locked(&self.state);
        (state.was_found_running, state.has_started, state.knows_timers) =
            (runs, is_permitted, is_permitted);
        runs && !state.is_taken
    }

    /// Returns why this host could not run the units, without changing anything.
    pub(super) async fn preflight(&self) -> Result<(), String> {
        self.survey(self.find_members().await?).await?.problem().map_or(Ok(()), Err)
    }

    pub(super) fn follow(&self, entry: &LeaseEntry) {
        locked(&self.state).entry = Some(entry.application.as_deref().cloned());
    }

    fn entry(&self) -> Option<ApplicationEntry> {
        locked(&self.state).entry.clone().flatten()
    }

    pub(super) fn problem(&self) -> Option<String> {
        locked(&self.state).problem.clone()
    }

    pub(super) fn facts(&self) -> UnitFacts {
        locked(&self.state).facts.clone()
    }

    pub(super) fn is_taken(&self) -> bool {
        locked(&self.state).is_taken
    }

    pub(super) fn shell_fence(&self) -> String {
        permits::shell_fence(&self.group)
    }

    fn is_permitted(&self) -> bool {
        let members = members::names(&locked(&self.state).members);
        members.iter().chain(&self.settings.units).any(|it| permits::is_permitted(it))
    }

    fn on_started(&self) {
        let mut state = locked(&self.state);
        (state.has_started, state.knows_timers) = (true, true);
        drop(state);
        self.note_timers();
        self.wake.notify_one();
    }
}
