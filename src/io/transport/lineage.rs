//! Keeps a restored cluster apart from its predecessor.
//!
//! Both have the same name and authority, so a hello and its reply also carry the sender's lineage
//! (its generation and restore). A message without one comes from a cluster that was never
//! restored. A controller stops when another controller shows it a later generation.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use biplane_kernel::controller::limits::OLD_CONTROLLERS;
use biplane_model::{Kinship, Lineage};

use super::hello::{Hello, HelloReply, Lane, Mismatch, Postscript, decode};
use super::limits::OLD_CONTROLLER_SILENCE;
use super::{TransportSettings, TransportState};

/// The lineages that a transport has encountered. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub struct Lineages(Arc<Mutex<SeenLineages>>);

#[derive(Debug, Default)]
struct SeenLineages {
    /// The newest lineage so far. Only an observer uses it, since it has none of its own.
    newest: Lineage,
    /// When a controller of an older lineage last connected from each address.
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

/// Checks the lineage in a refusal. A refusal carries a lineage only if differing lineages are its
/// reason.
pub(super) fn of_refusal(bytes: &[u8], ours: Lineage) -> Result<(), Mismatch> {
    decode::<(HelloReply, u128)>(bytes).map_or(Ok(()), |(_, theirs)| compare(Lineage(theirs), ours))
}

/// Stops this controller if the peer has a later generation. The peer must have presented a
/// controller's certificate.
pub(super) fn yield_to_restore(mismatch: &Mismatch, shared: &TransportState) {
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
    /// Returns the addresses from which a controller from before a restore has recently connected.
    pub fn old_controllers(&self) -> Vec<String> {
        self.met().old.keys().map(ToString::to_string).collect()
    }

    /// Checks the lineage in a controller's hello. The other fields are checked later.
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
        let decoded = decode::<(Hello, Postscript, u128)>(bytes);
        let theirs = Lineage(decoded.map_or(0, |(_, _, lineage)| lineage));
        let judged = compare(theirs, ours.lineage);
        let mut met = self.met();
        let has_room = met.old.len() < OLD_CONTROLLERS || met.old.contains_key(&from);
        if matches!(judged, Err(Mismatch::BeforeRestore(..))) && has_room {
            met.old.insert(from, Instant::now());
        }
        judged
    }

    /// Checks the lineage in a welcome. An observer compares it with the newest lineage that it has
    /// seen.
    pub(super) fn of_answer(
        &self,
        bytes: &[u8],
        lane: Lane,
        ours: Lineage,
    ) -> Result<(), Mismatch> {
        let theirs = Lineage(decode::<(HelloReply, u128)>(bytes).map_or(0, |(_, lineage)| lineage));
        if lane != Lane::Observer {
            return compare(theirs, ours);
        }
        let mut met = self.met();
        met.newest = met.newest.max(theirs);
        compare(theirs, met.newest)
    }

    fn met(&self) -> MutexGuard<'_, SeenLineages> {
        let mut met = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        met.old.retain(|_, at| at.elapsed() <= OLD_CONTROLLER_SILENCE);
        met
    }
}

#[cfg(test)]
mod tests {
    use biplane_model::MemberId;

    use super::super::hello::encode;
    use super::*;

    #[test]
    fn observer_refuses_older_lineage_and_missing_lineage_is_oldest() {
        let welcome =
            HelloReply::Welcome(Hello::new("demo".to_owned(), MemberId(2), Lane::Observer));
        let silent = encode(&welcome);
        let restored = encode(&(&welcome, Lineage::new(2, [5; 12]).0));
        let lineages = Lineages::default();
        let judge = |answer: &[u8], lane| lineages.of_answer(answer, lane, Lineage::default());
        assert_eq!(judge(&silent, Lane::Observer), Ok(()));
        assert_eq!(judge(&restored, Lane::Observer), Ok(()));
        assert_eq!(judge(&silent, Lane::Observer), Err(Mismatch::BeforeRestore(1, 2)));
        assert_eq!(judge(&silent, Lane::Normal), Ok(()));
        assert_eq!(judge(&restored, Lane::Normal), Err(Mismatch::Restored(2, 1)));
    }
}
