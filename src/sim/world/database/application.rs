//! An application beside the database: units that take time to start, and files as a second store.

use std::time::Duration;

use biplane_kernel::lease::{
    Agent, CheckRule, HookKind, ProcessLimits, StoreReport, StoreReports, UnitFacts,
};
use biplane_model::{DatabaseRole, DatabaseState, Epoch, GroupName, ServiceName};

use super::observe;
use crate::cluster::{APPLICATION_START, FILES};
use crate::database::{Database, Followed, Observation};
use crate::queue::{MS, Micros, SECOND};
use crate::world::env::Env;

/// The age of the newest writes that a copy of the files has.
const COPY_LAG: Micros = SECOND;
/// Time that the units need for a stop in good order.
const STOP_TIME: Micros = 500 * MS;
/// Time after which a start of a broken application has failed.
const FAILS_AFTER: Micros = SECOND;
const LIMITS: ProcessLimits =
    ProcessLimits { start: APPLICATION_START, stop: Duration::from_secs(10) };
const CHECK: CheckRule = CheckRule {
    every: Duration::from_secs(1),
    limit: Duration::from_secs(1),
    stops: false,
    fall: 3,
};

/// The units on one host. Each fault has the time at which it ends.
#[derive(Clone, Debug, Default)]
pub(super) struct Units {
    /// While they run, the time from which they answer.
    serve_at: Option<Micros>,
    pub(super) broken_until: Micros,
    pub(super) worker_failed_until: Micros,
    pub(super) unkillable_until: Micros,
}

#[derive(Clone, Debug)]
pub(super) struct Application {
    start_time: Micros,
    pub(super) units: [Units; 2],
    files: Database,
}

impl Application {
    pub(super) fn new(start_time: Duration) -> Self {
        let start_time = Micros::try_from(start_time.as_micros()).unwrap_or(Micros::MAX);
        Self { start_time, units: Default::default(), files: Database::default() }
    }

    pub(super) fn add_to(agent: &mut Agent, group: &GroupName) {
        agent.add_processes(group, LIMITS);
        agent.add_check(group, CHECK);
    }

    pub(super) fn facts(&self, plane: usize, now: Micros) -> UnitFacts {
        let has_failed = self.units[plane].worker_failed_until > now;
        UnitFacts {
            failed: has_failed.then(|| "worker.service".to_owned()).into_iter().collect(),
            ..UnitFacts::default()
        }
    }

    pub(super) fn serves(&self, plane: usize, now: Micros) -> bool {
        let units = &self.units[plane];
        units.broken_until <= now && units.serve_at.is_some_and(|at| at <= now)
    }

    /// Begins a step for the units, and returns how long it takes.
    pub(super) fn begin(&mut self, plane: usize, hook: HookKind, now: Micros) -> Micros {
        let units = &mut self.units[plane];
        match hook {
            HookKind::Start => {
                let serve_at = *units.serve_at.get_or_insert(now + self.start_time);
                if units.broken_until > now {
                    FAILS_AFTER
                } else {
                    MS + serve_at.saturating_sub(now)
                }
            }
            HookKind::Stop => STOP_TIME,
            _ => 20 * MS,
        }
    }

    /// Returns whether the units have ended.
    pub(super) fn kill(&mut self, plane: usize, now: Micros) -> bool {
        let units = &mut self.units[plane];
        units.serve_at.take_if(|_| units.unkillable_until <= now);
        units.serve_at.is_none()
    }

    /// A host that still answers sends a last copy.
    pub(super) fn close_files(&mut self, plane: usize, is_linked: bool, now: Micros) {
        if is_linked {
            self.files.replicate(1 - plane, now);
        }
        self.files.servers[plane].fence();
    }

    pub(super) fn lose_power(&mut self, plane: usize) {
        self.units[plane].serve_at = None;
        self.files.servers[plane].halt();
    }

    pub(super) fn promote_files(&mut self, env: &mut Env, plane: usize, epoch: Epoch) {
        self.files.activate(plane, epoch, env.now);
        if let Some(lost) = self.files.promote(plane) {
            observe(env, &Observation::FilesLost { epoch, lost });
        }
        if self.files.servers[1 - plane].ahead_of(&self.files.servers[plane]) > 0 {
            observe(env, &Observation::FilesLeft { plane, epoch });
        }
    }

    /// Makes the gateways' responses wait for a copy, or releases them.
    pub(super) const fn set_synchronous(&mut self, plane: usize, is_on: bool) {
        self.files.servers[plane].synchronous = is_on;
    }

    /// Files rejoin without asking.
    pub(super) fn follow(&mut self, plane: usize, is_linked: bool, now: Micros) -> bool {
        self.files.follow(plane, is_linked, None);
        let fork = self.files.servers[plane].state(now).fork.map(|it| it.id);
        self.files.follow(plane, is_linked, fork.as_deref()) != Followed::Failed
    }

    /// Lets the units write, and copies their files.
    pub(super) fn tick(&mut self, env: &mut Env, is_linked: bool, is_awake: [bool; 2]) {
        if (0..2).all(|plane| is_awake[plane] && self.units[plane].serve_at.is_some()) {
            observe(env, &Observation::RunsTwice);
        }
        for plane in 0..2 {
            if is_awake[plane]
                && self.serves(plane, env.now)
                && self.files.servers[plane].role == DatabaseRole::Primary
            {
                self.files.write(plane, env.now);
                self.files.acknowledge(plane, env.now);
            }
            if is_linked {
                self.files.replicate(plane, env.now.saturating_sub(COPY_LAG));
            } else {
                self.files.servers[plane].streaming = false;
            }
        }
    }

    /// Adds the files to the state of the first store, and returns the reports about both.
    pub(super) fn join(
        &self,
        plane: usize,
        first: (&ServiceName, &mut DatabaseState),
        now: Micros,
    ) -> StoreReports {
        let (name, state) = first;
        let files = self.files.servers[plane].state(now);
        let reports = [
            (name.clone(), state.clone()),
            (ServiceName::new(FILES).expect("a valid name"), files.clone()),
        ];
        state.streaming &= files.streaming;
        if matches!(state.role, DatabaseRole::Primary | DatabaseRole::Standby)
            && files.role != DatabaseRole::Primary
        {
            state.role = files.role;
        }
        reports.into_iter().map(|(name, state)| (name, StoreReport::new(state, None))).collect()
    }
}
