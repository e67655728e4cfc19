//! What others may see of restores.

use std::sync::Arc;

use super::record::Restored;
use crate::domain::Lineage;
use crate::ledger::Ledger;

impl Ledger {
    /// The first half of every new epoch. Each restore raises it; 0 before the first configuration.
    pub const fn generation(&self) -> u32 {
        *self.routing.generation()
    }

    /// The latest restores, oldest first.
    pub fn restores(&self) -> &[Arc<Restored>] {
        self.routing.restores()
    }
}

/// The history that a state belongs to; 0 if it records no restore.
pub fn lineage_of(ledger: &Ledger) -> Lineage {
    ledger.restores().last().map(|restored| restored.lineage).unwrap_or_default()
}
