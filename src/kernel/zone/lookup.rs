//! Name lookup in a zone (RFC 1034, section 4.3.2; RFC 4592 for wildcards).

use std::sync::Arc;

use super::records::DomainName;
use super::render::{RecordSet, Zone};

/// Maximum length of a CNAME chain that is followed within a zone.
pub const MAX_CNAME_CHAIN: usize = 8;

/// The result of looking up a name in a zone.
#[derive(Debug)]
pub enum ZoneLookup<'z> {
    /// The owner name and its records. The owner is the queried name or the wildcard that covers
    /// it. The set is empty for an empty non-terminal.
    Records(&'z DomainName, &'z Arc<RecordSet>),
    /// The name is at or below this delegation, so other servers are authoritative.
    Delegated(&'z DomainName, &'z Arc<RecordSet>),
    /// The name does not exist.
    Nothing,
}

impl Zone {
    /// Looks up a lower-case name, which must be the apex or below it.
    pub fn find(&self, name: &str) -> ZoneLookup<'_> {
        if let Some((cut, set)) = self.delegation(name) {
            return ZoneLookup::Delegated(cut, set);
        }
        if let Some((owner, set)) = self.names.get_key_value(name) {
            return ZoneLookup::Records(owner, set);
        }
        match self.wildcard(name) {
            Some((owner, set)) => ZoneLookup::Records(owner, set),
            None => ZoneLookup::Nothing,
        }
    }

    /// Returns the highest delegation at or above `name`. Deeper ones belong to another server.
    fn delegation(&self, name: &str) -> Option<(&DomainName, &Arc<RecordSet>)> {
        if self.delegations.is_empty() {
            return None;
        }
        let at_or_above = ancestors(name).filter(|name| self.delegations.contains(*name)).last()?;
        self.names.get_key_value(at_or_above)
    }

    /// Returns the wildcard directly below the closest existing ancestor. No other wildcard covers
    /// `name` (RFC 4592, section 3.3.1).
    fn wildcard(&self, name: &str) -> Option<(&DomainName, &Arc<RecordSet>)> {
        let closest = ancestors(name).skip(1).find(|name| self.names.contains_key(*name))?;
        self.names.get_key_value(format!("*.{closest}").as_str())
    }
}

/// Returns `name` and its ancestors, excluding the root.
pub fn ancestors(name: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(name), |name| name.split_once('.').map(|(_, above)| above))
}
