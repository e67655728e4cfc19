//! The verdict of the quorum on one service on one plane.

use biplane_model::mutants::{self, Mutant};
use biplane_model::{HealthState, Quorum, named};
use serde::{Deserialize, Serialize};

named! {
    /// The health of a service on a plane, as a quorum of observers sees it.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    pub enum Verdict {
        /// Fewer than a majority cast a usable vote.
        NoData = "no-data",
        /// The observers disagree, which points to a broken network path.
        Partial = "partial",
        /// A majority vote up.
        Up = "up",
        /// A majority vote down or degraded, but no majority votes down.
        Degraded = "degraded",
        /// A majority vote down.
        Down = "down",
    }
}

/// Counts the votes of usable observers, ignoring `Unknown`. The majority is that of all configured
/// observers, not of those that responded.
pub fn verdict(quorum: Quorum, votes: impl IntoIterator<Item = HealthState>) -> Verdict {
    let mut up = 0;
    let mut degraded = 0;
    let mut down = 0;
    for vote in votes {
        match vote {
            HealthState::Unknown => {}
            HealthState::Up => up += 1,
            HealthState::Degraded => degraded += 1,
            HealthState::Down => down += 1,
        }
    }
    let usable = up + degraded + down;
    let quorum = if mutants::active(Mutant::M32QuorumOfReachable) && usable > 0 {
        Quorum::of(usable)
    } else {
        quorum
    };
    if !quorum.reached(usable) {
        Verdict::NoData
    } else if quorum.reached(down) {
        Verdict::Down
    } else if quorum.reached(up) {
        Verdict::Up
    } else if degraded > 0 && quorum.reached(down + degraded) {
        Verdict::Degraded
    } else {
        Verdict::Partial
    }
}

#[cfg(test)]
mod tests {
    use HealthState::{Degraded, Down, Unknown, Up};
    use proptest::prelude::*;

    use super::*;

    const ALL: [HealthState; 4] = [Unknown, Up, Degraded, Down];

    /// Returns all combinations of votes by `n` observers.
    fn vote_combinations(n: usize) -> Vec<Vec<HealthState>> {
        let mut lists = vec![Vec::new()];
        for _ in 0..n {
            lists = lists
                .iter()
                .flat_map(|list| ALL.iter().map(|vote| [list.as_slice(), &[*vote]].concat()))
                .collect();
        }
        lists
    }

    /// A reference implementation that follows the definition literally.
    fn reference_verdict(n: usize, votes: &[HealthState]) -> Verdict {
        let m = n / 2 + 1;
        let count = |state| votes.iter().filter(|vote| **vote == state).count();
        if n - count(Unknown) < m {
            return Verdict::NoData;
        }
        if count(Down) >= m {
            return Verdict::Down;
        }
        if count(Up) >= m {
            return Verdict::Up;
        }
        if count(Down) + count(Degraded) >= m && count(Degraded) > 0 {
            return Verdict::Degraded;
        }
        Verdict::Partial
    }

    #[test]
    fn verdict_matches_the_definition_for_up_to_five_observers() {
        for n in 1..=5 {
            for votes in vote_combinations(n) {
                let found = verdict(Quorum::of(n), votes.iter().copied());
                assert_eq!(found, reference_verdict(n, &votes), "{votes:?}");
            }
        }
    }

    #[test]
    fn single_vote_of_three_observers_yields_no_data() {
        for vote in ALL {
            assert_eq!(verdict(Quorum::of(3), [vote]), Verdict::NoData);
        }
        assert_eq!(verdict(Quorum::of(3), [Down, Down]), Verdict::Down);
        assert_eq!(verdict(Quorum::of(3), [Down, Up]), Verdict::Partial);
    }

    /// Ranks verdicts from best to worst. `NoData` has no rank.
    fn badness(verdict: Verdict) -> Option<u8> {
        match verdict {
            Verdict::NoData => None,
            Verdict::Up => Some(0),
            Verdict::Partial => Some(1),
            Verdict::Degraded => Some(2),
            Verdict::Down => Some(3),
        }
    }

    proptest! {
        #[test]
        fn worse_vote_never_improves_the_verdict(
            votes in prop::collection::vec(prop::sample::select(&ALL[1..]), 1..9),
            which in any::<prop::sample::Index>(),
        ) {
            let quorum = Quorum::of(votes.len());
            let mut worse = votes.clone();
            let vote = &mut worse[which.index(votes.len())];
            *vote = if *vote == Up { Degraded } else { Down };
            let before = badness(verdict(quorum, votes));
            prop_assert!(before.is_some());
            prop_assert!(badness(verdict(quorum, worse)) >= before);
        }

        #[test]
        fn order_of_votes_does_not_matter(
            mut votes in prop::collection::vec(prop::sample::select(&ALL[..]), 1..9),
        ) {
            let quorum = Quorum::of(votes.len());
            let before = verdict(quorum, votes.iter().copied());
            votes.sort_unstable();
            prop_assert_eq!(verdict(quorum, votes), before);
        }

        #[test]
        fn missing_votes_never_flip_up_and_down(
            votes in prop::collection::vec(prop::sample::select(&ALL[..]), 1..9),
            silent in prop::collection::vec(any::<bool>(), 9),
        ) {
            let quorum = Quorum::of(votes.len());
            let received: Vec<HealthState> = votes
                .iter()
                .zip(&silent)
                .map(|(vote, silent)| if *silent { Unknown } else { *vote })
                .collect();
            let pair = (verdict(quorum, votes), verdict(quorum, received));
            prop_assert!(!matches!(pair, (Verdict::Up, Verdict::Down) | (Verdict::Down, Verdict::Up)));
        }
    }
}
