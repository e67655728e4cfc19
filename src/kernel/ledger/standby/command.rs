//! The commands about drills of a whole plane.

use std::collections::{BTreeMap, BTreeSet};

use biplane_model::{CutRound, DrillId, EvacuationId, GroupName, HolderName, Reason, WallTime};
use serde::{Deserialize, Serialize};

use crate::drill::{CarriedLoad, CutExtent, NamedCrossing, PageResult, Pages, SiteDrillWish};
use crate::ledger::RequestKey;

/// An operator's request to start an isolation drill or a site drill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteDrillCommand {
    pub request: RequestKey,
    pub by: String,
    pub wish: SiteDrillWish,
}

/// The facts that the leader has learned from clocks, agents and gateways.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StandbyNews {
    /// A scheduled drill is due. With `against`, its agents are not ready.
    Due { wish: SiteDrillWish, at: WallTime, against: Option<Reason> },
    /// All agents of the plane have confirmed a round.
    CutMade {
        round: CutRound,
        agents: BTreeSet<HolderName>,
        by_hook: bool,
        hosts_without_agent: BTreeSet<String>,
        /// Since ruleset 14.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        extent: Option<CutExtent>,
    },
    /// An agent cannot make the cut, or no longer confirms it.
    CutFailed { drill: DrillId, why: Reason },
    /// The users of the active plane are served worse since the cut. Since ruleset 14.
    CutHurts { drill: DrillId, group: GroupName, why: Reason },
    /// The pages whose result has changed in a round, and the new crossings.
    Seen { round: CutRound, pages: Pages<PageResult>, crossings: Vec<NamedCrossing> },
    /// The plane of a site drill carries more than before.
    Carried { drill: DrillId, load: CarriedLoad },
    /// The users of a group are served worse since an evacuation has moved them.
    ServedWorse { evacuation: EvacuationId, group: GroupName, why: Reason },
    /// The requests in a minute of the groups that have exceeded today's peak.
    Peaks(BTreeMap<GroupName, u64>),
}
