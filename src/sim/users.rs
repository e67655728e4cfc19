//! Users, as far as DNS leads them: resolvers that ask the nodes' servers and keep an answer for its time to live, and
//! users who go where the kept answer says.

use std::collections::BTreeMap;

use biplane_kernel::controller::Served;
use biplane_kernel::domain::{Epoch, GroupName};
use biplane_kernel::zone::{EPOCH_LABEL, EpochRecord};

use super::queue::{Micros, SECOND};

/// How many resolvers there are.
pub const RESOLVERS: usize = 2;

/// What a resolver keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Kept {
    plane: usize,
    until: Micros,
}

/// One resolver. It asks all servers in turn, and the next at once when one is silent or says SERVFAIL.
#[derive(Clone, Debug)]
pub struct Resolver {
    /// The node whose server answered last.
    pub server: usize,
    kept: BTreeMap<GroupName, Kept>,
}

/// What a server says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The addresses of this plane, to be kept for so long.
    Plane(usize, Micros),
    /// The name has no address: nothing that a server may say.
    Empty,
    /// It does not know the name.
    Unknown,
    /// SERVFAIL: another one is to answer.
    Refused,
}

impl Resolver {
    /// A resolver that knows nothing yet.
    pub const fn new(server: usize) -> Self {
        Self { server, kept: BTreeMap::new() }
    }

    /// Where it sends users of a group now, if its answer is still good.
    pub fn fresh(&self, group: &GroupName, now: Micros) -> Option<usize> {
        self.kept.get(group).filter(|kept| kept.until > now).map(|kept| kept.plane)
    }

    /// Where it sends them when no server answers: an old answer is better than none (RFC 8767).
    pub fn stale(&self, group: &GroupName) -> Option<usize> {
        self.kept.get(group).map(|kept| kept.plane)
    }

    /// Keeps an answer. True when it leads elsewhere than before.
    pub fn keep(&mut self, group: &GroupName, plane: usize, until: Micros) -> bool {
        let before = self.kept.insert(group.clone(), Kept { plane, until });
        before.map(|before| before.plane) != Some(plane)
    }
}

/// The epoch that a server shows for a group, whether or not it answers.
pub fn epoch(served: &Served, group: &GroupName) -> Option<Epoch> {
    served.zones.iter().find_map(|(origin, zone)| {
        let set = zone.names.get(&format!("{EPOCH_LABEL}.{group}.{origin}"))?;
        Some(EpochRecord::from_text(set.txt.first()?)?.epoch)
    })
}

/// What a DNS server that answers from this says of a group.
pub fn answer(served: &Served, group: &GroupName) -> Answer {
    for (origin, zone) in served.zones.iter() {
        let Some(set) = zone.names.get(&format!("{group}.{origin}")) else { continue };
        if served.withheld.contains(origin) {
            return Answer::Refused;
        }
        let Some(first) = set.a.first() else { return Answer::Empty };
        // The planes' addresses differ in their last octet: 192.0.2.1 and 192.0.2.2.
        let plane = usize::from(first.octets()[3].saturating_sub(1)).min(1);
        return Answer::Plane(plane, Micros::from(zone.ttl) * SECOND);
    }
    Answer::Unknown
}
