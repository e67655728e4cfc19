//! The test rows of a drill that moves a database. Each primary writes one, and every later primary
//! must have it.

use biplane_model::{Epoch, LedgerTime, PlaneName, ServiceName};
use serde::{Deserialize, Serialize};

/// The check of a database's data in a drill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct DrillData {
    /// The name of the database.
    pub database: ServiceName,
    /// The rows that were written, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rows: Vec<TestRow>,
    /// Whether the drill went on without rows, because the database's hooks reported none.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unchecked: bool,
    /// The time at which the wait for the first row ended. The recovery time counts from then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started: Option<LedgerTime>,
}

/// A row that a primary wrote for a drill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct TestRow {
    /// The plane of that primary.
    pub plane: PlaneName,
    /// The epoch of its lease.
    pub epoch: Epoch,
    /// The first later primary that lacked the row.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missing_on: Option<PlaneName>,
}

impl DrillData {
    pub const fn new(database: ServiceName) -> Self {
        Self { database, rows: Vec::new(), unchecked: false, started: None }
    }

    /// Returns whether the primary of this epoch has written its row.
    pub fn has_row(&self, epoch: Epoch) -> bool {
        self.rows.iter().any(|row| row.epoch == epoch)
    }
}
