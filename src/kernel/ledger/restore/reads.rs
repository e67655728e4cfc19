//! Read-only accessors for restores.

use std::sync::Arc;

use biplane_model::Lineage;

use super::record::Restored;
use crate::ledger::Ledger;

impl Ledger {
    /// Returns the generation, which is the first half of every new epoch. Each restore raises it.
    /// It is 0 before the first configuration.
    pub const fn generation(&self) -> u32 {
        *self.routing.generation()
    }

    /// Returns the latest restores, oldest first.
    pub fn restores(&self) -> &[Arc<Restored>] {
        self.routing.restores()
    }
}

impl Ledger {
    /// Returns the lineage (history) that a state belongs to, or 0 if it records no restore.
    pub fn lineage(&self) -> Lineage {
        self.restores().last().map(|restored| restored.lineage).unwrap_or_default()
    }
}
