//! Deterministic election timeouts. This is the only place where Raft would use randomness.

use biplane_model::bits::splitmix;

/// Returns a timeout in `min..max` ticks, hashed from the seed, member, term and incarnation. It
/// changes with each real election, so split votes do not repeat, and it is the same in every run
/// with the same seed.
pub(super) fn timeout(
    seed: u64,
    id: u64,
    term: u64,
    incarnation: u64,
    range: (usize, usize),
) -> usize {
    let (min, max) = range;
    let span = u64::try_from(max.saturating_sub(min)).unwrap_or(u64::MAX).max(1);
    let mixed = [id, term, incarnation].into_iter().fold(seed, |hash, word| splitmix(hash ^ word));
    min + usize::try_from(mixed % span).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn timeout_stays_in_range_and_varies_by_member_and_term() {
        let mut seen = BTreeSet::new();
        for id in 1..=3 {
            for term in 0..20 {
                let ticks = timeout(7, id, term, 1, (10, 20));
                assert!((10..20).contains(&ticks));
                seen.insert((id, term, ticks));
            }
        }
        let distinct: BTreeSet<_> = seen.iter().map(|(_, _, t)| *t).collect();
        assert!(distinct.len() > 5, "{distinct:?}");
        assert_eq!(timeout(7, 1, 1, 1, (10, 10)), 10);
    }
}
