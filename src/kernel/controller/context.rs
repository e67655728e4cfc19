//! What every part of a controller may read: the ledger, the time, and who this member is.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::member::distances::Distances;
use crate::domain::{Incarnation, MemberId, Moment, WallTime, whole_ms};
use crate::ledger::{Cluster, Ledger, Roster, Timing};

/// Parts receive it by shared reference. Only the controller moves the time and applies entries.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Context {
    pub(crate) me: MemberId,
    pub(crate) incarnation: Incarnation,
    /// The cluster file that this process started with.
    pub(crate) file: Arc<Cluster>,
    pub(crate) started: Moment,
    pub(crate) now: Moment,
    /// The last reading of the wall clock, and when it arrived.
    pub(crate) wall: (WallTime, Moment),
    #[serde(deserialize_with = "Ledger::deserialize_indexed")]
    pub(crate) ledger: Ledger,
    /// Round trips to the others, for timeouts that must allow for them.
    #[serde(default)]
    pub(crate) distances: Distances,
}

impl Context {
    pub(crate) fn timing(&self) -> &Timing {
        self.ledger.config().map_or(&self.file.timing, |cluster| &cluster.timing)
    }

    pub(crate) fn wall_now(&self) -> WallTime {
        let (wall, at) = self.wall;
        let since = whole_ms(self.now.since(at));
        WallTime(wall.0.saturating_add(since))
    }

    /// The other members, in the order of their ids.
    pub(crate) fn others(&self) -> impl Iterator<Item = MemberId> {
        self.roster().ids().filter(|id| *id != self.me)
    }

    /// Who the controllers are, and where this one reaches them.
    pub(crate) fn roster(&self) -> Roster<'_> {
        Roster { ledger: &self.ledger, file: &self.file }
    }

    /// How many controllers and observers there are, with one that is joining.
    pub(crate) fn everybody(&self) -> usize {
        self.roster().ids().count() + self.roster().config().observers.len()
    }
}
