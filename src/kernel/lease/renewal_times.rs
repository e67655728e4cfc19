//! Lets a leader count the wait for a lease from its last grant, and not from the fence.
//!
//! Any controller grants renewals, but only after a leader has confirmed a read that began after the renewal had
//! arrived. Each such read names the holders that wait for it. So a renewal that was ever granted was sent before this
//! leader last saw its holder's name, or before this leader was elected. A lease counts from the sending.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::bits::splitmix;
use biplane_model::{HolderName, Moment, Pairs};
use serde::{Deserialize, Serialize};

/// The number of bits that one name sets.
const BITS_OF_NAME: usize = 3;

/// The shortest time between two renewals that is remembered as a silence.
const SILENCE_MIN: Duration = Duration::from_secs(1);

/// The holders whose renewals wait for a read, as a Bloom filter, because Raft has little room beside a read. A name
/// that only seems to be among them lengthens a wait.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Renewers(pub [u8; 32]);

impl Renewers {
    /// Represents a read of an older version, which names no agent.
    pub(crate) const ANY: Self = Self([u8::MAX; 32]);

    pub fn add(&mut self, name: &HolderName) {
        for bit in bits_of(name) {
            self.0[usize::from(bit / 8)] |= 1 << (bit % 8);
        }
    }

    fn bits(self) -> impl Iterator<Item = u8> {
        (0..=u8::MAX).filter(move |bit| self.0[usize::from(bit / 8)] & 1 << (bit % 8) != 0)
    }
}

/// A process inherits the lease of an earlier one with its name, so the process itself plays no part. Controllers of
/// different versions must agree on these bits.
fn bits_of(name: &HolderName) -> impl Iterator<Item = u8> + use<> {
    let hash = name.as_str().bytes().fold(0, |hash, byte| splitmix(hash ^ u64::from(byte)));
    hash.to_le_bytes().into_iter().take(BITS_OF_NAME)
}

/// The times at which a leader last saw each holder renew. The default is that of a follower, which knows none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RenewalTimes {
    elected: Option<Moment>,
    #[serde(with = "Pairs")]
    by_bit: BTreeMap<u8, Moment>,
}

impl RenewalTimes {
    /// Begins the record of a controller that has just been elected.
    pub const fn of_leader(now: Moment) -> Self {
        Self { elected: Some(now), by_bit: BTreeMap::new() }
    }

    /// Records a read that this controller is asked to confirm.
    pub fn asked(&mut self, renewers: Renewers, now: Moment) {
        if self.elected.is_some() {
            self.by_bit.extend(renewers.bits().map(|bit| (bit, now)));
        }
    }

    /// Returns a time by which these holders had sent each renewal that was granted. Returns `None` if there is no
    /// holder, or this controller does not lead.
    pub(crate) fn last_of<'a>(
        &self,
        names: impl Iterator<Item = &'a HolderName>,
    ) -> Option<Moment> {
        let elected = self.elected?;
        names.map(|name| self.seen(name).unwrap_or(elected)).max()
    }

    /// Returns when a read last seemed to name this holder.
    pub(crate) fn seen(&self, name: &HolderName) -> Option<Moment> {
        bits_of(name).map(|bit| self.by_bit.get(&bit).copied()).min().flatten()
    }
}

/// A time without a renewal, which has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Silence {
    pub(crate) length: Duration,
    pub(crate) ended: Moment,
}

/// The last silence of each holder. No wait for a lease depends on it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Silences(#[serde(with = "Pairs")] BTreeMap<u8, Silence>);

impl Silences {
    /// Records a read that `times` does not have yet.
    pub(crate) fn asked(&mut self, times: &RenewalTimes, renewers: Renewers, now: Moment) {
        let Some(elected) = times.elected else { return };
        for bit in renewers.bits() {
            let length = now.since(times.by_bit.get(&bit).copied().unwrap_or(elected));
            if length >= SILENCE_MIN {
                self.0.insert(bit, Silence { length, ended: now });
            }
        }
    }

    /// Each renewal sets all bits of its name, so the silence of any of them is that holder's.
    pub(crate) fn last_of(&self, name: &HolderName) -> Option<Silence> {
        bits_of(name).filter_map(|bit| self.0.get(&bit).copied()).max_by_key(|it| it.ended)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn renewers(name: &HolderName) -> Renewers {
        let mut renewers = Renewers::default();
        renewers.add(name);
        renewers
    }

    #[test]
    fn leader_knows_the_last_renewal_of_each_name_since_its_election() {
        let [east, west] = ["db-east", "db-west"].map(|it| HolderName::new(it).unwrap());
        let at = Moment::from_micros;
        let mut times = RenewalTimes::default();
        times.asked(renewers(&east), at(1));
        assert_eq!(times.last_of([&east].into_iter()), None, "a follower sees only its own reads");

        times = RenewalTimes::of_leader(at(2));
        assert_eq!(times.last_of([&east].into_iter()), Some(at(2)));
        times.asked(renewers(&east), at(3));
        times.asked(renewers(&west), at(4));
        times.asked(Renewers::default(), at(5));
        assert_eq!(times.last_of([&east].into_iter()), Some(at(3)));
        assert_eq!(times.last_of([&west, &east].into_iter()), Some(at(4)));
        assert_eq!(times.last_of([].into_iter()), None);
        times.asked(Renewers::ANY, at(6));
        assert_eq!(times.last_of([&east].into_iter()), Some(at(6)));
    }

    #[test]
    fn bits_of_a_name_stay_the_same_across_versions() {
        assert_eq!(Vec::from_iter(bits_of(&HolderName::new("db-east").unwrap())), [111, 186, 196]);
    }
}
