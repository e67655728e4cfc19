//! Passes a running service from one process of an agent to the next, so that a restart of the
//! agent does not stop it.
//!
//! The next process inherits the end of the lease, on the same host's clock. Its registration names
//! its predecessor, so every fence waits for it instead.

use std::num::NonZeroU32;
use std::time::Duration;

use biplane_model::{Epoch, GroupName, MaxLoss, Moment};
use serde::{Deserialize, Serialize};

use super::Agent;
use super::database::Server;
use super::held::AgentGroup;
use crate::lease::database::Guarantor;
use crate::lease::entry::LeaseEntry;
use crate::lease::held_lease::Phase;

/// The lease of a service that may be running. The runtime stores it for the guard and
/// for the agent's next process. Its times are valid only until the host reboots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseRecord {
    epoch: Epoch,
    /// The end of the granted lease.
    ends: Moment,
    /// The time that `fence` needs.
    stop: Duration,
    /// Present if the primary has started and is not being stopped.
    guarantor: Option<Guarantor>,
    /// The end of the lease, or the earlier time that the guarantee sets.
    stopped_by: Moment,
    /// Whether the group has processes, and they run.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_processes: bool,
    /// Whether a service without a database has started, and is not being stopped.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_started: bool,
    /// The number of checks in a row that have failed, up to the number that counts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    check_failures: Option<NonZeroU32>,
}

impl LeaseRecord {
    /// Returns the time at which `fence` must begin, unless the record is renewed.
    pub fn stop_at(&self) -> Moment {
        let stop = u64::try_from(self.stop.as_micros()).unwrap_or(u64::MAX);
        Moment::from_micros(self.stopped_by.as_micros().saturating_sub(stop))
    }

    /// Returns the time by which all writes must have stopped.
    pub const fn stopped_by(&self) -> Moment {
        self.stopped_by
    }
}

/// The stored state with which a new process takes over a database.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DatabaseSetup {
    /// The agent's public key, for `DatabaseReport::key`.
    pub key: String,
    /// The last entry that an earlier process had. With it, the agent works without controllers.
    pub entry: Option<LeaseEntry>,
    /// The last record of an earlier process since the host booted.
    pub record: Option<LeaseRecord>,
}

impl Agent {
    /// Returns the record of a group, or `None` if its service is stopped. It must be
    /// stored before the outputs of the same input are carried out.
    pub fn lease_record(&self, group: &GroupName) -> Option<LeaseRecord> {
        let held = self.groups.get(group)?;
        let (epoch, runs) = match held.hold.phase() {
            Phase::Stopped {} => return None,
            Phase::Acting { epoch } => (epoch, true),
            Phase::Starting { epoch } | Phase::Stopping { epoch } => (epoch, false),
        };
        let database = held.entry.as_ref().and_then(|entry| entry.database.as_ref());
        let max_loss = database.map_or(MaxLoss::None, |database| database.max_loss);
        let guarantor = held.server.as_ref().and_then(|it| it.guarantor.as_ref()).filter(|_| runs);
        Some(LeaseRecord {
            epoch,
            ends: held.hold.granted_until().unwrap_or_default(),
            stop: held.hold.stop_time(),
            guarantor: guarantor.map(|it| it.for_successor(max_loss)),
            stopped_by: held.hold.ends().unwrap_or_default(),
            has_processes: held.processes.is_some() && held.has_started(),
            has_started: runs && held.server.is_none(),
            check_failures: held
                .check
                .and_then(|rule| NonZeroU32::new(held.check_failures.min(rule.fall))),
        })
    }

    /// Takes over the running service of a new group without a database, if its lease still lasts.
    pub fn adopt_service(&mut self, group: &GroupName, record: &LeaseRecord) {
        let Some(held) = self.groups.get_mut(group).filter(|it| it.server.is_none()) else {
            return;
        };
        if record.has_started && held.adopt(record, self.now) {
            // Until the first lease table, the time for a stop would be that of the initial `fence` hook.
            held.hold.set_stop_time(record.stop);
        }
    }
}

impl AgentGroup {
    /// Returns whether the lease still lasts.
    fn adopt(&mut self, record: &LeaseRecord, now: Moment) -> bool {
        if now >= record.stop_at() || self.hold.is_fenced(record.epoch) {
            return false;
        }
        self.hold.adopt(record.epoch, record.ends, record.stop);
        self.hold.set_alone(record.stopped_by > record.ends);
        (self.cleared, self.inherits_processes) = (true, record.has_processes);
        // A restart must not make a broken service look well.
        self.check_failures = record.check_failures.map_or(0, NonZeroU32::get);
        true
    }

    /// Gives a new group its database, and adopts the primary if its lease still lasts.
    pub(super) fn set_up_database(&mut self, setup: DatabaseSetup, now: Moment) {
        let DatabaseSetup { key, entry, record } = setup;
        let mut server = Server::new(key, now);
        if let Some(record) = record
            && record.guarantor.is_some()
            && self.adopt(&record, now)
        {
            server.guarantor = record.guarantor;
        }
        self.server = Some(server);
        if entry.is_some() {
            let plane = self.hold.plane().clone();
            self.follow(entry, &plane, now);
        }
    }
}
