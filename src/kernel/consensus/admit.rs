//! Validates messages before Raft sees them. The `raft` crate assumes that its peers are correct,
//! and panics or silently breaks if they are not, so its assumptions are checked here.

use biplane_model::mutants::{self, Mutant};
use raft::eraftpb::MessageType as Kind;
use raft::{Raft, StateRole, eraftpb as pb};

use super::limits;
use super::log::{MemoryLog, from_conf_state};
use super::wire_error::WireError;

/// Checks that a correct Raft peer could have sent this message, regardless of local state.
pub(super) fn check_well_formed(message: &pb::Message) -> Result<(), WireError> {
    let kind = message.get_msg_type();
    let numbers = [
        message.term,
        message.log_term,
        message.index,
        message.commit,
        message.commit_term,
        message.reject_hint,
    ];
    if numbers.into_iter().any(|number| number >= limits::NUMBER) {
        return Err(WireError::Impossible("a number out of range"));
    }
    // Term 0 marks Raft's local messages, which bypass all term checks. Only a read request has
    // term 0: one with a term makes a follower panic when it forwards it.
    if (message.term == 0) != (kind == Kind::MsgReadIndex) {
        return Err(WireError::Impossible("a term that its kind cannot have"));
    }
    if message.request_snapshot != 0 || message.priority != 0 {
        return Err(WireError::Impossible("fields that this version never uses"));
    }
    if message.context.len() > limits::CONTEXT_BYTES {
        return Err(WireError::Impossible("a context that is too long"));
    }
    if message.has_snapshot() != (kind == Kind::MsgSnapshot) {
        return Err(WireError::Impossible("a snapshot where none belongs, or none where one does"));
    }
    match kind {
        Kind::MsgAppend => entries_follow(message),
        Kind::MsgReadIndex | Kind::MsgReadIndexResp => one_context(message),
        Kind::MsgSnapshot => whole_snapshot(message),
        _ if message.entries.is_empty() => Ok(()),
        _ => Err(WireError::Impossible("entries where none belong")),
    }
}

fn entries_follow(message: &pb::Message) -> Result<(), WireError> {
    let mut last = (message.index, message.log_term);
    for entry in &message.entries {
        if entry.entry_type == pb::EntryType::EntryConfChange {
            return Err(WireError::Impossible(
                "a kind of membership change that this version cannot follow",
            ));
        }
        if entry.index != last.0 + 1 || entry.term < last.1.max(1) || entry.term > message.term {
            return Err(WireError::Impossible("entries that do not follow each other"));
        }
        last = (entry.index, entry.term);
    }
    Ok(())
}

fn one_context(message: &pb::Message) -> Result<(), WireError> {
    match message.entries.as_ref() {
        [entry] if entry.data.len() <= limits::CONTEXT_BYTES => Ok(()),
        _ => Err(WireError::Impossible("a read without its context")),
    }
}

fn whole_snapshot(message: &pb::Message) -> Result<(), WireError> {
    let metadata = message.get_snapshot().get_metadata();
    let index = metadata.index;
    let term = metadata.term;
    if index == 0 || index >= limits::NUMBER || term == 0 || term > message.term {
        return Err(WireError::Impossible("a snapshot of nothing"));
    }
    if message.entries.is_empty() {
        Ok(())
    } else {
        Err(WireError::Impossible("entries beside a snapshot"))
    }
}

/// Checks that the message is consistent with this member's state.
pub(super) fn consistent(message: &pb::Message, raft: &Raft<MemoryLog>) -> Result<(), WireError> {
    // Messages from unknown senders must be accepted: a member that missed a membership change
    // needs the votes of the new members, and they need its vote. Only the deliberate bug below,
    // for mutation testing, refuses them.
    if mutants::active(Mutant::M91UnknownNotHeard)
        && raft.promotable()
        && raft.prs().get(message.from).is_none()
    {
        return Err(WireError::Impossible("anything, as a stranger"));
    }
    if message.term < raft.term {
        return Ok(());
    }
    let last = raft.raft_log.last_index();
    match message.get_msg_type() {
        // The leader's commit index covers only entries that this member acknowledged in the
        // leader's term. They are durable here unless the disk lost them, in which case Raft would
        // panic.
        Kind::MsgHeartbeat if message.commit > last => {
            Err(WireError::Forgotten { acknowledged: message.commit, last })
        }
        // A leader has every entry committed before its term, and is the first to commit those of
        // its own term. No follower can be ahead of its log.
        Kind::MsgAppendResponse | Kind::MsgHeartbeatResponse
            if raft.state == StateRole::Leader
                && message.term == raft.term
                && message.commit > last =>
        {
            Err(WireError::Ahead { committed: message.commit, last })
        }
        Kind::MsgAppendResponse
            if raft.state == StateRole::Leader
                && message.term == raft.term
                && message.index.max(message.reject_hint) > last =>
        {
            Err(WireError::Impossible("an answer about entries that were never sent"))
        }
        Kind::MsgAppend => check_against_committed(message, raft),
        Kind::MsgSnapshot => {
            let theirs = from_conf_state(message.get_snapshot().get_metadata().get_conf_state());
            if theirs.is_sound() && theirs.names(raft.id) {
                Ok(())
            } else {
                Err(WireError::Impossible(
                    "a snapshot with an impossible membership, or one without this controller",
                ))
            }
        }
        _ => Ok(()),
    }
}

/// Checks an append against the committed entries.
///
/// A leader has every committed entry (leader completeness), and terms in a log never decrease. So
/// an entry at or below the commit index must have the same term as here, and no newer one than the
/// last committed entry. Raft would not check this, and would continue with a diverged log.
fn check_against_committed(message: &pb::Message, raft: &Raft<MemoryLog>) -> Result<(), WireError> {
    let log = &raft.raft_log;
    let committed = log.committed;
    let Ok(ours) = log.term(committed) else { return Ok(()) };
    let of_message = std::iter::once((message.index, message.log_term))
        .chain(message.entries.iter().map(|entry| (entry.index, entry.term)));
    for (index, theirs) in of_message.take_while(|(index, _)| *index <= committed) {
        // A compacted entry has term 0 or no term.
        let here = log.term(index).unwrap_or_default();
        if theirs > ours || (here > 0 && theirs != here) {
            return Err(WireError::Contradicts { index, theirs, committed, ours });
        }
    }
    Ok(())
}
