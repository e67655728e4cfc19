//! Outages of one month.

use std::collections::BTreeMap;
use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::kernel::ledger::store::store;

/// The outages of a month: `GET /v1/months`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Month {
    /// How often the plane of a group was out, whether the group was moved or not.
    pub outages: u64,
    /// How many of them were detected as soon as `[goals]` wants it.
    pub detected_in_time: u64,
    /// Of how many it was known in time what was out.
    pub located_in_time: u64,
    /// How many were over for their users in time.
    pub recovered_in_time: u64,
    /// The longest time from a fault until it was over for users, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub longest_ms: Option<u64>,
}

/// By month, as `2026-12`.
pub type Months = BTreeMap<String, Month>;

store! {
    /// Outages by month.
    OutageStore {
        pub(super) months: Arc<Months>,
    }
}

/// Unlocks this capability's fields of a group. Only this folder can make one.
pub(crate) struct OutageKey(pub(super) ());
