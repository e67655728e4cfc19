//! A freeze or a drain that somebody placed.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::domain::{FreezeName, LedgerTime, PlaneName, Reason, WallTime};
use crate::ledger::store::store;

/// Who freezes then, as `status` says.
pub const CALENDAR: &str = "calendar";

/// Who put a freeze or a drain in place, and until when.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restriction {
    /// Who.
    pub by: String,
    /// When, by the wall clock of the leader.
    pub at: WallTime,
    /// Until when; absent: until it is taken away. Ledger time may lag, so it errs long.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<LedgerTime>,
    /// The same by the wall clock, for people.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until_wall: Option<WallTime>,
}

/// The same, for those who read `status`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemas", schemars(rename = "PlacedBy"))]
pub struct RestrictionAuthor {
    /// Who.
    pub by: String,
    /// When.
    pub at: WallTime,
    /// Until when; absent: until it is taken away.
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
        /// The last start of each window that was handled.
        pub(super) freeze_windows: BTreeMap<FreezeName, WallTime>,
        /// Who drained each plane, and until when.
        pub(super) drains: BTreeMap<PlaneName, Restriction>,
        /// Why each plane is drained.
        pub(super) drained: BTreeMap<PlaneName, Reason>,
    }
}

/// Unlocks this capability's fields of a group. Only this folder can make one.
pub(crate) struct FreezeKey(pub(super) ());
