//! What all controllers together know of the parties.

use std::collections::BTreeMap;

use crate::api::{Party, PartyKind};

/// The newest reports about each party. Several controllers can see a member at once, so it may have several.
#[derive(Debug, Default)]
pub struct Census {
    newest: BTreeMap<(PartyKind, String), Vec<Party>>,
}

impl Census {
    /// Takes one controller's report about a party, unless a newer one is there.
    pub fn add(&mut self, party: Party) {
        let age = |party: &Party| party.age_ms.unwrap_or(u64::MAX);
        let known = self.newest.entry((party.kind, party.name.clone())).or_default();
        known.retain(|other| age(other) <= age(&party));
        if known.iter().all(|other| age(other) == age(&party)) {
            // A controller's word about itself has the fault, so it comes first.
            known.insert(if party.fault.is_some() { 0 } else { known.len() }, party);
        }
    }

    /// The reports about each party; none of the lists is empty.
    pub fn reports(&self) -> impl Iterator<Item = &[Party]> {
        self.newest.values().map(Vec::as_slice)
    }

    /// The clients that do not say what they trust, such as `curl`.
    pub fn unchecked(&self) -> Vec<&str> {
        let clients = self.reports().filter_map(<[Party]>::first);
        let mute =
            clients.filter(|party| party.kind == PartyKind::Client && party.trusts.is_none());
        mute.map(|party| party.name.as_str()).collect()
    }
}
