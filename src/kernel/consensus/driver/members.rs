//! Membership changes.
//!
//! A change is an entry of kind [`LogEntry::CHANGE`] that carries commands like any other entry.
//! The state machine applies it, and then reports the resulting members with
//! [`Consensus::changed`]. The state machine can thus refuse a change, and no member parses the
//! protobuf that Raft puts into such an entry. Raft learns only then that the entry is applied,
//! because it must not campaign with the old members.
//!
//! [`LogEntry::CHANGE`]: crate::consensus::LogEntry::CHANGE

use biplane_model::mutants::{self, Mutant};
use raft::eraftpb as pb;

use super::Consensus;
use crate::consensus::log::from_conf_state;
use crate::consensus::{ImpossibleChange, Membership, NotProposed};

impl Consensus {
    /// Returns Raft's current membership. It is empty on a new member until its first snapshot.
    pub fn membership(&self) -> Membership {
        from_conf_state(&self.raw.raft.prs().conf().to_conf_state())
    }

    /// Returns whether this member is new and still waits for a snapshot that lists it.
    pub fn is_joining(&self) -> bool {
        self.raw.raft.prs().iter().next().is_none()
    }

    /// Appends `data` as a membership change towards `target`. `Ok` does not mean that it is
    /// committed, or accepted by the state machine.
    ///
    /// # Errors
    /// Fails if this member does not lead, or if an earlier change is not applied yet.
    pub fn propose_change(
        &mut self,
        data: Vec<u8>,
        target: &Membership,
    ) -> Result<(), NotProposed> {
        self.settled = false;
        if !self.is_leader() {
            return Err(NotProposed::NotLeader(self.leader()));
        }
        // Raft would log an empty entry instead, and report success.
        if self.raw.raft.has_pending_conf() {
            return Err(NotProposed::Busy);
        }
        let change = conf_change_between(&self.membership(), target);
        self.raw.propose_conf_change(data, change).map_err(|_| NotProposed::Busy)
    }

    /// Reports that the state machine has applied the change at `index`, with the resulting
    /// `members`. `None` leaves the membership unchanged. Call it for each change, before applying
    /// the next entry.
    ///
    /// # Errors
    /// Fails if Raft cannot reach that membership in one step. This member must then leave
    /// consensus.
    pub fn changed(
        &mut self,
        index: u64,
        members: Option<Membership>,
    ) -> Result<(), ImpossibleChange> {
        self.settled = false;
        self.pending_changes.retain(|waiting| *waiting > index);
        let stored = self.raw.store().snapshot_index();
        // Raft adopts the membership of a leader's snapshot at once, while older entries may still
        // wait for the disk.
        let taken = self.raw.snap().map_or(0, |snapshot| snapshot.get_metadata().index);
        let overtaken =
            index <= stored.max(taken) && !mutants::active(Mutant::M90ChangeBelowSnapshot);
        if let Some(members) = members {
            if !overtaken && !mutants::active(Mutant::M103AppliedBeforeChange) {
                self.apply_membership(&members)?;
            }
            if index > stored {
                self.raw.mut_store().set_membership(members);
            }
        }
        self.advance_applied();
        Ok(())
    }

    /// Applies this membership to Raft.
    pub(super) fn apply_membership(
        &mut self,
        members: &Membership,
    ) -> Result<(), ImpossibleChange> {
        let now = self.membership();
        if !now.same_as(members) {
            let applied = self.raw.apply_conf_change(&conf_change_between(&now, members));
            if !applied.is_ok_and(|state| from_conf_state(&state).same_as(members)) {
                return Err(ImpossibleChange {
                    from: Box::new(now),
                    to: Box::new(members.clone()),
                });
            }
        }
        self.last_contact.retain(|id, _| members.names(*id));
        // Raft lets a removed leader keep its role. It would refuse every write and keep others
        // from campaigning.
        let out = !members.has_voter(self.settings.id.0);
        if out && self.is_leader() && !mutants::active(Mutant::M89RemovedLeaderStays) {
            let term = self.term();
            self.raw.raft.become_follower(term, raft::INVALID_ID);
        }
        Ok(())
    }

    /// Advances Raft's applied index, but stops before the first change that the state machine has
    /// not confirmed.
    pub(super) fn advance_applied(&mut self) {
        let judged = self.pending_changes.front().map_or(self.applied, |first| first - 1);
        self.raw.advance_apply_to(judged);
    }
}

/// Returns the Raft change from one membership to the next: entering a joint one, leaving it, or
/// changing learners.
fn conf_change_between(from: &Membership, to: &Membership) -> pb::ConfChangeV2 {
    use pb::ConfChangeType::{AddLearnerNode, AddNode, RemoveNode};
    let mut change = pb::ConfChangeV2::default();
    if !from.voters_outgoing.is_empty() {
        return change;
    }
    let (was, is, add) = if to.voters_outgoing.is_empty() {
        (&from.learners, &to.learners, AddLearnerNode)
    } else {
        // With any other transition, Raft leaves the joint membership automatically, but fails to
        // if the leader is lost.
        change.transition = pb::ConfChangeTransition::Explicit;
        (&from.voters, &to.voters, AddNode)
    };
    for (these, not, change_type) in [(is, was, add), (was, is, RemoveNode)] {
        for &node_id in these.iter().filter(|id| !not.contains(id)) {
            change.changes.push(pb::ConfChangeSingle {
                change_type,
                node_id,
                ..Default::default()
            });
        }
    }
    change
}
