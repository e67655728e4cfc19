//! Simulates users who follow DNS. Resolvers query the nodes' servers and cache each answer for its
//! TTL, and users go where the cached answer points.

use std::collections::BTreeMap;

use biplane_kernel::controller::ServedZones;
use biplane_kernel::zone::{EPOCH_LABEL, EpochRecord};
use biplane_model::{Epoch, GroupName};

use super::queue::{Micros, SECOND};

/// Number of resolvers.
pub const RESOLVERS: usize = 2;

/// A resolver's cached answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct CachedAnswer {
    plane: usize,
    until: Micros,
}

/// One resolver. It queries the servers in turn, and moves on at once if one is silent or answers
/// SERVFAIL.
#[derive(Clone, Debug)]
pub struct Resolver {
    /// The node whose server answered last.
    pub server: usize,
    kept: BTreeMap<GroupName, CachedAnswer>,
}

/// A DNS server's answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DnsAnswer {
    /// The addresses of this plane, with this TTL.
    Plane(usize, Micros),
    /// The name has no address, which a server must never answer.
    Empty,
    /// The server does not know the name.
    Unknown,
    /// SERVFAIL, so another server must answer.
    Refused,
}

impl Resolver {
    /// Creates a resolver with an empty cache.
    pub const fn new(server: usize) -> Self {
        Self { server, kept: BTreeMap::new() }
    }

    /// Returns the cached plane of a group, unless the answer has expired.
    pub fn fresh(&self, group: &GroupName, now: Micros) -> Option<usize> {
        self.kept.get(group).filter(|kept| kept.until > now).map(|kept| kept.plane)
    }

    /// Returns the cached plane even if it has expired, for when no server answers (RFC 8767).
    pub fn stale(&self, group: &GroupName) -> Option<usize> {
        self.kept.get(group).map(|kept| kept.plane)
    }

    /// Caches an answer, and returns whether the plane changed.
    pub fn keep(&mut self, group: &GroupName, plane: usize, until: Micros) -> bool {
        let before = self.kept.insert(group.clone(), CachedAnswer { plane, until });
        before.map(|before| before.plane) != Some(plane)
    }
}

/// Returns the epoch in a server's zones for a group, even if the server withholds its answer.
pub fn epoch(served: &ServedZones, group: &GroupName) -> Option<Epoch> {
    served.zones.iter().find_map(|(origin, zone)| {
        let set = zone.names.get(&format!("{EPOCH_LABEL}.{group}.{origin}"))?;
        Some(EpochRecord::from_text(set.txt.first()?)?.epoch)
    })
}

/// Returns the answer of a DNS server with these zones for a group.
pub fn answer(served: &ServedZones, group: &GroupName) -> DnsAnswer {
    for (origin, zone) in served.zones.iter() {
        let Some(set) = zone.names.get(&format!("{group}.{origin}")) else { continue };
        if served.withheld.contains(origin) {
            return DnsAnswer::Refused;
        }
        let Some(first) = set.a.first() else { return DnsAnswer::Empty };
        // The planes' addresses differ in their last octet: 192.0.2.1 and 192.0.2.2.
        let plane = usize::from(first.octets()[3].saturating_sub(1)).min(1);
        return DnsAnswer::Plane(plane, Micros::from(zone.ttl) * SECOND);
    }
    DnsAnswer::Unknown
}
