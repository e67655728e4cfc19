//! The author and expiry of a freeze or a drain, and the store that holds them.

use std::collections::BTreeMap;

use biplane_model::{FreezeName, LedgerTime, PlaneName, Reason, WallTime};
use serde::{Deserialize, Serialize};

use crate::ledger::store::store;

/// The author that `status` shows for a freeze by a freeze window.
pub const CALENDAR: &str = "calendar";

/// The author and duration of a freeze or a drain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restriction {
    pub by: String,
    /// The start, in cluster time.
    pub at: WallTime,
    /// The expiry, or `None` if the restriction lasts until it is lifted. Ledger time can lag, so
    /// the restriction may last longer but never shorter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<LedgerTime>,
    /// The expiry on the wall clock, for display.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until_wall: Option<WallTime>,
    /// For a freeze window, the operator's freeze that it outlasts. Since ruleset 12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) covers: Option<Box<CoveredFreeze>>,
}

/// An operator's freeze under a longer freeze window. It applies again if a configuration removes
/// or changes the window.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CoveredFreeze {
    pub(super) why: Reason,
    pub(super) placed: Restriction,
}

/// The author and duration of a freeze or a plane exclusion (drain).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemas", schemars(rename = "PlacedBy"))]
pub struct RestrictionAuthor {
    /// The author.
    pub by: String,
    /// The start time.
    pub at: WallTime,
    /// The expiry. If absent, the restriction lasts until it is lifted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<WallTime>,
}

impl From<&Restriction> for RestrictionAuthor {
    fn from(placed: &Restriction) -> Self {
        Self { by: placed.by.clone(), at: placed.at, until: placed.until_wall }
    }
}

store! {
    /// Freeze windows and drains. The freeze of a group is part of its `GroupState`.
    FreezeStore {
        /// The last handled start of each freeze window.
        pub(super) freeze_windows: BTreeMap<FreezeName, WallTime>,
        /// The author and expiry of each plane's drain.
        pub(super) drains: BTreeMap<PlaneName, Restriction>,
        /// The reason for each plane's drain.
        pub(super) drained: BTreeMap<PlaneName, Reason>,
        /// The work that was announced at each site. It may have expired.
        pub(super) work: BTreeMap<biplane_model::SiteName, Restriction>,
    }
}

/// A key type that grants write access to the fields of `GroupState` that this directory's modules
/// own. Only those modules can construct it.
pub(crate) struct FreezeKey(pub(super) ());
