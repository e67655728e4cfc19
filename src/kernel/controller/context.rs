//! The state that every part of a controller may read: the ledger, the time and this member's
//! identity.

use std::sync::Arc;
use std::time::Duration;

use biplane_model::{Incarnation, MemberId, Moment};
use serde::{Deserialize, Serialize};

use super::limits;
use super::member::clock::Clocks;
use super::member::distances::Distances;
use super::member::slowness::Speeds;
use crate::lease::{RenewalTimes, Silences};
use crate::ledger::{Cluster, Ledger, Roster, Timing};

/// The read-only context of the parts. Only the controller advances the time and applies entries.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Context {
    pub(crate) me: MemberId,
    pub(crate) incarnation: Incarnation,
    /// The cluster file that this process started with. It loses its groups once the file has changed.
    pub(crate) file: Arc<Cluster>,
    pub(crate) started: Moment,
    pub(crate) now: Moment,
    /// The wall clocks of the controllers, and the cluster time.
    #[serde(default)]
    pub(crate) clocks: Clocks,
    #[serde(deserialize_with = "Ledger::deserialize_indexed")]
    pub(crate) ledger: Ledger,
    /// The round-trip times to the other controllers, for timeouts that must allow for them.
    #[serde(default)]
    pub(crate) distances: Distances,
    /// How slow the controllers are, for timeouts that wait for the log.
    #[serde(default)]
    pub(crate) speeds: Speeds,
    /// The renewals that this controller has seen as the leader.
    #[serde(default)]
    pub(crate) renewals: RenewalTimes,
    #[serde(default)]
    pub(crate) silences: Silences,
}

impl Context {
    pub(crate) fn timing(&self) -> &Timing {
        self.ledger.config().map_or(&self.file.timing, |cluster| &cluster.timing)
    }

    /// Returns how much longer the leader waits for votes and commits while many groups are in
    /// confirmation rounds or the controllers are slow, before it reports a hold or hands over.
    pub(crate) fn timeout_for_many(&self) -> Duration {
        self.ledger.time_for_many().min(limits::TIMEOUT_FOR_MANY) + self.speeds.allowance()
    }

    /// Returns the other controllers, ordered by id.
    pub(crate) fn others(&self) -> impl Iterator<Item = MemberId> {
        self.roster().ids().filter(|id| *id != self.me)
    }

    /// Returns the controllers and the addresses at which this one reaches them.
    pub(crate) fn roster(&self) -> Roster<'_> {
        Roster { ledger: &self.ledger, file: &self.file }
    }

    /// Returns the number of controllers and standalone observers, including a controller that is
    /// joining.
    pub(crate) fn participant_count(&self) -> usize {
        self.roster().ids().count() + self.roster().config().observers.len()
    }
}
