//! Raft, one vote per term: a controller votes for only one candidate in a term, even across
//! crashes (Raft paper, figure 2: `votedFor` is persistent), and every leader has the votes of a
//! majority.
//!
//! The oracle parses the frames between controllers itself, independently of the kernel. A vote is
//! binding once it has left the process.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_kernel::ledger::Cluster;

use super::{Book, Finding, Oracle, majority};

/// A Raft vote that a controller has sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Vote {
    /// The Raft id of the voter.
    pub voter: u64,
    /// The Raft id of the candidate.
    pub candidate: u64,
    pub term: u64,
}

/// The first fields of a frame: format, frame kind and length, then Raft's format, message kind,
/// receiver, sender and term.
type Head = (u8, u32, u64, u8, u8, u64, u64, u64);
/// The remaining fields of a vote response: log term, index, entries, commit index, commit term,
/// snapshot (absent), requested snapshot and rejection flag.
type VoteResponseFields = (u64, u64, u64, u64, u64, u8, u64, bool);

/// The message kind of a vote request, which implies that the candidate voted for itself.
const VOTE_REQUEST: u8 = 5;
/// The message kind of a vote response.
const VOTE_RESPONSE: u8 = 6;

impl Vote {
    /// Returns the vote in an outgoing frame, if there is one.
    pub fn read(frame: &[u8]) -> Option<Self> {
        // Other frames are frequent and long, so parse only the header to rule them out.
        let (head, rest) = postcard::take_from_bytes::<Head>(frame).ok()?;
        let (_, 0, _, _, kind @ (VOTE_REQUEST | VOTE_RESPONSE), to, sender, term) = head else {
            return None;
        };
        if kind == VOTE_REQUEST {
            return Some(Self { voter: sender, candidate: sender, term });
        }
        let (answer, _) = postcard::take_from_bytes::<VoteResponseFields>(rest).ok()?;
        let refused = answer.7;
        (!refused).then_some(Self { voter: sender, candidate: to, term })
    }
}

/// The candidate that each (term, voter) voted for.
#[derive(Clone, Debug)]
pub(super) struct OneVote {
    members: usize,
    votes: BTreeMap<(u64, u64), u64>,
    /// The (term, leader) pairs whose votes have been counted.
    counted: BTreeSet<(u64, usize)>,
}

impl OneVote {
    pub(super) fn new(cluster: &Arc<Cluster>) -> Self {
        let members = cluster.members.len();
        Self { members, votes: BTreeMap::new(), counted: BTreeSet::new() }
    }
}

impl Oracle for OneVote {
    fn name(&self) -> &'static str {
        "one_vote"
    }

    fn hears_turns(&self) -> bool {
        true
    }

    fn voted(&mut self, _book: &Book, vote: Vote) -> Finding {
        let Vote { voter, candidate, term } = vote;
        let first = *self.votes.entry((term, voter)).or_insert(candidate);
        if first == candidate {
            return Ok(());
        }
        Err(format!(
            "node {voter} voted twice in term {term}: for node {first}, and for node {candidate}"
        ))
    }

    fn led(&mut self, book: &Book, node: usize, term: u64) -> Finding {
        // A single controller requests no votes.
        if self.members == 1 || !self.counted.insert((term, node)) {
            return Ok(());
        }
        let of_term = self.votes.range((term, 0)..=(term, u64::MAX));
        let votes = of_term.filter(|(_, candidate)| **candidate == book.nodes[node].id).count();
        if votes >= majority(self.members) {
            return Ok(());
        }
        Err(format!(
            "node {} leads term {term} by {votes} votes of {} members",
            node + 1,
            self.members
        ))
    }
}
