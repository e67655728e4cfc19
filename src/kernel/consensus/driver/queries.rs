//! Read-only accessors of `Consensus`.

use biplane_model::MemberId;
use raft::StateRole;

use super::Consensus;

impl Consensus {
    /// Returns whether this member is the leader.
    pub fn is_leader(&self) -> bool {
        self.raw.raft.state == StateRole::Leader
    }

    /// Returns the leader, if one is known.
    pub fn leader(&self) -> Option<MemberId> {
        Some(self.raw.raft.leader_id).filter(|id| *id != 0).map(MemberId)
    }

    /// Returns the current Raft term.
    pub fn term(&self) -> u64 {
        self.raw.raft.term
    }

    /// Returns the index of the last entry.
    pub fn last_index(&self) -> u64 {
        self.raw.raft.raft_log.last_index()
    }

    /// Returns the commit index.
    pub fn commit(&self) -> u64 {
        self.raw.raft.raft_log.committed
    }

    /// Returns the size of the in-memory log, in bytes.
    pub fn log_bytes(&self) -> usize {
        self.raw.store().bytes()
    }

    /// Returns the number and total size of the entries that compacting at `index` would free,
    /// retaining `tail` entries.
    pub fn reclaimable(&self, index: u64, tail: u64) -> (usize, usize) {
        self.raw.store().below(self.raw.store().keep_from(index, tail))
    }

    /// Returns the number of entries in memory.
    pub fn log_entries(&self) -> usize {
        self.raw.store().len()
    }

    /// Returns the number of emitted batches that are not durable yet.
    pub const fn pending_persists(&self) -> u64 {
        self.batches - self.durable
    }

    /// Returns whether this member was recently in contact with a quorum. A leader must have heard
    /// from a majority, including itself, within the shortest election timeout. Any other member
    /// must know a leader.
    pub fn quorum_recently_active(&self) -> bool {
        if !self.is_leader() {
            // A learner never campaigns, so it never forgets a lost leader. Require a recent
            // message instead.
            let is_current = |leader: MemberId| {
                self.raw.raft.promotable()
                    || (self.is_recently_active(leader.0) && !self.is_joining())
            };
            return self.leader().is_some_and(is_current);
        }
        let members = self.raw.store().membership();
        let lately = |id: &&u64| **id == self.settings.id.0 || self.is_recently_active(**id);
        let is_active = |half: &[u64]| half.iter().filter(lately).count() > half.len() / 2;
        is_active(&members.voters)
            && (members.voters_outgoing.is_empty() || is_active(&members.voters_outgoing))
    }

    /// Returns the number of read rounds that wait for a quorum. Only a leader has any.
    pub fn reads_under_way(&self) -> usize {
        self.raw.raft.read_only.pending_read_count()
    }

    /// Returns the number of readies that wait for the disk, and of messages that Raft holds back
    /// behind them.
    pub fn waiting(&self) -> (usize, usize) {
        (self.pending_readies.len(), self.raw.raft.msgs.len())
    }

    /// Returns whether a message from `id` arrived within the shortest election timeout.
    pub(super) fn is_recently_active(&self, id: u64) -> bool {
        let span = u64::try_from(self.settings.election_min_ticks).unwrap_or(u64::MAX);
        self.last_contact.get(&id).is_some_and(|at| self.ticks - at <= span)
    }
}
