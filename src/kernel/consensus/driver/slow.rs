//! Keeps a leader, or elects one, although members are slow. Raft's safety depends on no timeout.

use raft::{StateRole, eraftpb as pb};

use super::Consensus;

/// Maximum factor by which an election timeout grows.
const STRETCH_MAX: u64 = 64;

/// How many ticks the members of a quorum are known to lose.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Patience {
    /// For each write.
    pub(crate) write_ticks: u64,
    /// Each time that they wait for the processor.
    pub(crate) pause_ticks: u64,
}

impl Consensus {
    /// Returns whether this tick counts towards the election timeout, which also times a leader's
    /// check of its quorum.
    pub(super) fn counts_for_election(&self, patience: Patience) -> bool {
        let raft = &self.raw.raft;
        // A vote or a request for one has not left yet, so no answer is late.
        if self.pending_readies.iter().flat_map(|it| &it.messages).any(|it| is_vote(it, raft.term))
        {
            return false;
        }
        let timeout = u64::try_from(self.settings.election_min_ticks).unwrap_or(u64::MAX);
        let (awaited, failed_elections) = match raft.state {
            // A voter may finish one write before it writes its vote. Each leader logs an entry, so the
            // terms since the last one had none.
            StateRole::Candidate => (
                patience.pause_ticks + patience.write_ticks,
                raft.term.saturating_sub(raft.raft_log.last_term() + 1),
            ),
            _ => (patience.pause_ticks, 0),
        };
        let stretch = (1 + (2 * awaited).div_ceil(timeout)).max(1 << failed_elections.min(3));
        self.ticks.is_multiple_of(stretch.min(STRETCH_MAX))
    }

    /// Sends the messages that promise nothing about the disk, so that they do not wait for a write. A
    /// leader would otherwise take a slow follower for a lost one.
    pub(super) fn send_past_writes(&mut self) {
        use pb::MessageType::{
            MsgHeartbeat, MsgHeartbeatResponse, MsgReadIndex, MsgRequestPreVote,
            MsgRequestPreVoteResponse,
        };
        if self.pending_readies.is_empty() {
            return;
        }
        // A leader's own messages wait only while Raft is not asked for more.
        let is_held = !self.is_leader() || self.disk_is_behind();
        let is_free = |it: &mut pb::Message| {
            is_held
                && matches!(
                    it.get_msg_type(),
                    MsgHeartbeat
                        | MsgHeartbeatResponse
                        | MsgReadIndex
                        | MsgRequestPreVote
                        | MsgRequestPreVoteResponse
                )
        };
        let free = self.raw.raft.msgs.extract_if(.., is_free).collect();
        self.send(free);
    }
}

fn is_vote(message: &pb::Message, term: u64) -> bool {
    use pb::MessageType::{MsgRequestVote, MsgRequestVoteResponse};
    matches!(message.get_msg_type(), MsgRequestVote | MsgRequestVoteResponse)
        && message.term == term
        && !message.reject
}
