//! Merges what all controllers report about the parties: the processes and clients that connect to
//! them.

use std::collections::BTreeMap;

use crate::rotation::{Party, PartyKind};

/// The newest reports about each party. A party may have several, because several controllers can
/// see it at once.
#[derive(Debug, Default)]
pub struct Census {
    newest: BTreeMap<(PartyKind, String), Vec<Party>>,
}

impl Census {
    /// Adds one controller's report about a party, unless there is a newer one.
    pub fn add(&mut self, party: Party) {
        let age = |party: &Party| party.age_ms.unwrap_or(u64::MAX);
        let known = self.newest.entry((party.kind, party.name.clone())).or_default();
        known.retain(|other| age(other) <= age(&party));
        if known.iter().all(|other| age(other) == age(&party)) {
            // Only a controller's report about itself has a `fault`, so that report goes first.
            known.insert(if party.fault.is_some() { 0 } else { known.len() }, party);
        }
    }

    /// Returns the reports about each party. No list is empty.
    pub fn reports(&self) -> impl Iterator<Item = &[Party]> {
        self.newest.values().map(Vec::as_slice)
    }

    /// Returns the clients that do not report the authorities they trust, such as `curl`.
    pub fn unchecked(&self) -> Vec<&str> {
        let clients = self.reports().filter_map(<[Party]>::first);
        let mute =
            clients.filter(|party| party.kind == PartyKind::Client && party.trusts.is_none());
        mute.map(|party| party.name.as_str()).collect()
    }
}
