//! Keeps a restored cluster and the one before it apart. Both have the same name and the same authority, so a hello and its
//! answer end with the speaker's lineage. One that has none is of a cluster that was never restored.
//! A member that learns of a later generation from another member stops.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use biplane_kernel::controller::limits::OLD_CONTROLLERS;
use biplane_kernel::domain::{Kinship, Lineage};

use super::hello::{Answer, Hello, Lane, Mismatch, Postscript, decode};
use super::limits::OLD_CONTROLLER_HEARD;
use super::{Shared, TransportSettings};

/// The lineages that a transport has met. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Lineages(Arc<Mutex<Met>>);

#[derive(Debug, Default)]
struct Met {
    /// Of an observer, which has none of its own: the greatest one so far.
    newest: Lineage,
    /// When a member of an older one last connected from each address.
    old: BTreeMap<IpAddr, Instant>,
}

fn compare(theirs: Lineage, ours: Lineage) -> Result<(), Mismatch> {
    match ours.meets(theirs) {
        Kinship::Same => Ok(()),
        Kinship::Older => Err(Mismatch::BeforeRestore(theirs.generation(), ours.generation())),
        Kinship::Rival => Err(Mismatch::Rival(theirs.generation())),
        Kinship::Newer => Err(Mismatch::Restored(theirs.generation(), ours.generation())),
    }
}

/// Judges the answer of a member that refuses us. It ends with a lineage if that is the reason.
pub(super) fn of_refusal(bytes: &[u8], ours: Lineage) -> Result<(), Mismatch> {
    decode::<(Answer, u128)>(bytes).map_or(Ok(()), |(_, theirs)| compare(Lineage(theirs), ours))
}

/// Ends this member if the mismatch is a later generation. The peer must have shown the certificate of a member.
pub(super) fn yield_to_restore(mismatch: &Mismatch, shared: &Shared) {
    if let Mismatch::Restored(theirs, ours) = mismatch
        && !shared.replaced.is_cancelled()
    {
        tracing::error!(
            "a restore has replaced generation {ours} of this cluster by generation {theirs}: this controller stops"
        );
        shared.replaced.cancel();
    }
}

impl Lineages {
    /// The addresses from which a controller from before a restore has connected lately.
    pub fn old_controllers(&self) -> Vec<String> {
        self.met().old.keys().map(ToString::to_string).collect()
    }

    /// Judges the hello of a member. What else is wrong with a hello is found later.
    pub(super) fn of_hello(
        &self,
        bytes: &[u8],
        from: IpAddr,
        ours: &TransportSettings,
    ) -> Result<(), Mismatch> {
        let hello: Hello = decode(bytes)?;
        if hello.lane == Lane::Observer || hello.cluster != ours.cluster {
            return Ok(());
        }
        let said = decode::<(Hello, Postscript, u128)>(bytes);
        let theirs = Lineage(said.map_or(0, |(_, _, lineage)| lineage));
        let (judged, mut met) = (compare(theirs, ours.lineage), self.met());
        let has_room = met.old.len() < OLD_CONTROLLERS || met.old.contains_key(&from);
        if matches!(judged, Err(Mismatch::BeforeRestore(..))) && has_room {
            met.old.insert(from, Instant::now());
        }
        judged
    }

    /// Judges the answer of a member that welcomes us. An observer goes with the newest lineage that it has met.
    pub(super) fn of_answer(
        &self,
        bytes: &[u8],
        lane: Lane,
        ours: Lineage,
    ) -> Result<(), Mismatch> {
        let theirs = Lineage(decode::<(Answer, u128)>(bytes).map_or(0, |(_, lineage)| lineage));
        if lane != Lane::Observer {
            return compare(theirs, ours);
        }
        let mut met = self.met();
        met.newest = met.newest.max(theirs);
        compare(theirs, met.newest)
    }

    fn met(&self) -> MutexGuard<'_, Met> {
        let mut met = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        met.old.retain(|_, at| at.elapsed() <= OLD_CONTROLLER_HEARD);
        met
    }
}

#[cfg(test)]
mod tests {
    use biplane_kernel::domain::MemberId;

    use super::super::hello::encode;
    use super::*;

    #[test]
    fn an_observer_never_goes_back_to_an_older_lineage_and_silence_is_the_oldest() {
        let welcome = Answer::Welcome(Hello::new("demo".to_owned(), MemberId(2), Lane::Observer));
        let (silent, restored) =
            (encode(&welcome), encode(&(&welcome, Lineage::new(2, [5; 12]).0)));
        let lineages = Lineages::default();
        let judge = |answer: &[u8], lane| lineages.of_answer(answer, lane, Lineage::default());
        assert_eq!(judge(&silent, Lane::Observer), Ok(()));
        assert_eq!(judge(&restored, Lane::Observer), Ok(()));
        assert_eq!(judge(&silent, Lane::Observer), Err(Mismatch::BeforeRestore(1, 2)));
        assert_eq!(judge(&silent, Lane::Normal), Ok(()));
        assert_eq!(judge(&restored, Lane::Normal), Err(Mismatch::Restored(2, 1)));
    }
}
