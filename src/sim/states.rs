//! Hashes successive ledger states. Parts that a state shares with the previous one are not hashed
//! again.

use std::any::Any;
use std::sync::Arc;

use biplane_kernel::ledger::{Ledger, StateVisitor};
use serde::Serialize;

use super::trace::Digest;

/// The last value seen in one slot, and its digest. Holding the `Arc` keeps it immutable, because a
/// writer must then make a copy.
type CachedPart = Option<(Arc<dyn Any + Send + Sync>, Digest)>;

/// The cached digests of the previous state's parts.
#[derive(Clone, Debug, Default)]
pub(super) struct States {
    parts: Vec<CachedPart>,
}

impl States {
    /// Creates an empty cache.
    pub(super) const fn new() -> Self {
        Self { parts: Vec::new() }
    }

    /// Hashes a whole ledger into `into`.
    pub(super) fn digest(&mut self, into: &mut Digest, ledger: &Ledger) {
        ledger.look(&mut Looking { states: self, into });
    }

    /// Hashes a shared value that rarely changes, using the cache slot `place`. Slots from
    /// [`Self::OTHERS`] on are free.
    pub(super) fn digest_shared<T: Serialize + Any + Send + Sync>(
        &mut self,
        into: &mut Digest,
        place: usize,
        part: &Arc<T>,
    ) {
        if self.parts.len() <= place {
            self.parts.resize_with(place + 1, || None);
        }
        let known = self.parts[place].as_ref();
        let digest = match known.filter(|(known, _)| std::ptr::addr_eq(&**known, &**part)) {
            Some((_, digest)) => *digest,
            None => {
                let mut digest = Digest::default();
                digest.value_of(part);
                self.parts[place] = Some((Arc::<T>::clone(part), digest));
                digest
            }
        };
        into.word(digest.value());
    }

    /// The first slot that no part of the ledger uses.
    pub(super) const OTHERS: usize = 32;
}

struct Looking<'a> {
    states: &'a mut States,
    into: &'a mut Digest,
}

impl StateVisitor for Looking<'_> {
    fn shared<T: Serialize + Any + Send + Sync>(&mut self, place: usize, part: &Arc<T>) {
        self.states.digest_shared(self.into, place, part);
    }

    fn own(&mut self, part: &impl Serialize) {
        self.into.value_of(part);
    }
}

#[cfg(test)]
mod tests {
    use biplane_kernel::ledger::Envelope;

    use super::*;

    fn of(states: &mut States, ledger: &Ledger) -> u64 {
        let mut digest = Digest::default();
        states.digest(&mut digest, ledger);
        digest.value()
    }

    #[test]
    fn cached_parts_do_not_change_digest() {
        let cluster = crate::cluster::cluster(&crate::cluster::Shape::default());
        let commands = vec![biplane_kernel::ledger::Command::Configure(Box::new(cluster))];
        let by = biplane_model::MemberId(1);
        let envelope =
            Envelope { format: 1, at: Default::default(), wall: Default::default(), by, commands };
        let mut ledger = Ledger::default();
        let mut states = States::default();
        let mut seen = vec![of(&mut states, &ledger)];
        for index in 1..4 {
            let _ =
                ledger.apply(index, 1, &if index == 2 { envelope.encode() } else { Vec::new() });
            seen.push(of(&mut states, &ledger));
            assert_eq!(seen.last(), Some(&of(&mut States::default(), &ledger)));
        }
        seen.sort_unstable();
        seen.dedup();
        assert_eq!(seen.len(), 4);
    }
}
