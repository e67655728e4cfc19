//! The driver of Raft's asynchronous ready loop.
//!
//! Call any of the `&mut self` methods, then [`Consensus::poll`] until it returns `None`.
//!
//! Each `Ready` is emitted in two halves. The first leaves at once: a leader's messages, confirmed
//! reads, and one [`PersistBatch`]. The second waits until that batch is durable
//! ([`Consensus::persisted`]): the messages that promise durability, the committed entries (whose
//! commit index is then durable), and a leader's snapshot. Second halves are released in order.

mod members;
mod queries;
mod saved;
mod slow;
mod tie;

pub(crate) use slow::Patience;

use std::collections::{BTreeMap, VecDeque};
use std::fmt;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{Incarnation, MemberId};
use bytes::Bytes;
use raft::eraftpb as pb;
use raft::{RawNode, Ready, SnapshotStatus};

use super::log::{MemoryLog, from_entry, from_snapshot};
use super::record::{HardState, LogEntry, PersistBatch, Recovered, SnapshotRecord};
use super::{
    ConsensusError, ConsensusOutput, ConsensusSettings, NotProposed, ReadContext, ReadNote,
    WireError, admit, codec, election, limits,
};

/// The second half of a `Ready`, which waits for the disk.
struct PendingReady {
    /// The batch to wait for, or `None` if there was nothing to write.
    batch: Option<u64>,
    ready: u64,
    messages: Vec<pb::Message>,
    committed: Vec<pb::Entry>,
    snapshot: Option<SnapshotRecord>,
}

/// The Raft state machine of one member.
pub struct Consensus {
    raw: RawNode<MemoryLog>,
    settings: ConsensusSettings,
    incarnation: Incarnation,
    pending_readies: VecDeque<PendingReady>,
    batches: u64,
    durable: u64,
    applied: u64,
    /// The indexes of membership changes that were handed out, but for which `changed` has not been
    /// called yet.
    pending_changes: VecDeque<u64>,
    /// The last reported role: the term, the leader (0 for none), and whether this member leads.
    role: (u64, u64, bool),
    ticks: u64,
    /// The tick at which a message from each peer last arrived.
    last_contact: BTreeMap<u64, u64>,
    /// The last tick at which a leader was known.
    leader_known_at: u64,
    outputs: VecDeque<ConsensusOutput>,
    /// Set when [`Self::poll`] found no output and nothing has happened since. Caching this is
    /// cheaper than asking Raft.
    settled: bool,
}

impl fmt::Debug for Consensus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Consensus")
            .field("id", &self.settings.id)
            .field("term", &self.term())
            .field("leader", &self.leader())
            .field("commit", &self.commit())
            .finish_non_exhaustive()
    }
}

impl Consensus {
    /// Starts from the recovered state. Entries above the snapshot are applied again.
    pub fn start(
        settings: ConsensusSettings,
        recovered: &Recovered,
    ) -> Result<Self, ConsensusError> {
        let silent = slog::Logger::root(slog::Discard, slog::o!());
        let applied = recovered.floor().0;
        let from_zero = mutants::active(Mutant::M8AppliedFromZero);
        let config = settings.raft_config(if from_zero { 0 } else { applied })?;
        let log = MemoryLog::recover(recovered, &settings.voters).map_err(ConsensusError::Store)?;
        let founds = recovered.snapshot.is_none() && !settings.voters.is_empty();
        if founds && !settings.voters.contains(&settings.id.0) {
            let why = format!("controller {} is not a voter", settings.id);
            return Err(ConsensusError::Settings(why));
        }
        let raw = RawNode::new(&config, log, &silent)
            .map_err(|error| ConsensusError::Settings(error.to_string()))?;
        let role = (raw.raft.term, 0, false);
        Ok(Self {
            raw,
            settings,
            incarnation: recovered.incarnation,
            pending_readies: VecDeque::new(),
            batches: 0,
            durable: 0,
            applied,
            pending_changes: VecDeque::new(),
            role,
            ticks: 0,
            last_contact: BTreeMap::new(),
            leader_known_at: 0,
            outputs: VecDeque::new(),
            settled: false,
        })
    }

    /// Advances time by one tick. The election timeout is set before every tick, so Raft's own
    /// random one is never used.
    pub fn tick(&mut self) {
        self.tick_with(Patience::default());
    }

    /// Like `tick`, among members that are known to be slow.
    pub(crate) fn tick_with(&mut self, patience: Patience) {
        self.settled = false;
        self.ticks += 1;
        if self.leader().is_some() {
            self.leader_known_at = self.ticks;
        }
        // While a leader's snapshot is being written, the log below it is gone and the applied
        // state is still behind it. Raft would panic if it campaigned.
        if self.restoring() {
            return;
        }
        if mutants::active(Mutant::M103AppliedBeforeChange) && self.ticks.is_multiple_of(15) {
            let _ = self.apply_membership(&self.raw.store().membership().clone());
        }
        let range = (self.settings.election_min_ticks, self.settings.election_max_ticks);
        let ticks = election::timeout(
            self.settings.seed,
            self.settings.id.0,
            self.raw.raft.term,
            self.incarnation.0,
            range,
        );
        self.raw.raft.set_randomized_election_timeout(ticks);
        if !self.counts_for_election(patience) {
            self.raw.raft.election_elapsed = self.raw.raft.election_elapsed.saturating_sub(1);
        }
        self.raw.tick();
    }

    fn restoring(&self) -> bool {
        self.raw.snap().is_some() || self.pending_readies.iter().any(|half| half.snapshot.is_some())
    }

    /// Handles a message from a peer.
    ///
    /// `readable` validates a leader's snapshot before any of it is stored, because a durable
    /// snapshot cannot be undone. After [`WireError::Forgotten`] or [`WireError::Contradicts`],
    /// this member must leave consensus.
    pub fn step(
        &mut self,
        from: MemberId,
        message: &Bytes,
        readable: impl FnOnce(&SnapshotRecord) -> Result<(), String>,
    ) -> Result<(), WireError> {
        self.settled = false;
        let message = codec::decode(message, from, self.settings.id)?;
        admit::consistent(&message, &self.raw.raft)?;
        if let Some(snapshot) = message.snapshot.as_ref() {
            readable(&from_snapshot(snapshot)).map_err(WireError::Snapshot)?;
        }
        if self.raw.raft.prs().get(from.0).is_some() || self.leader() == Some(from) {
            self.last_contact.insert(from.0, self.ticks);
        }
        // A new member does not know the founding members, so it must start from a snapshot instead
        // of the first entry.
        let from_the_start =
            message.get_msg_type() == pb::MessageType::MsgAppend && message.index == 0;
        if !self.has_room_for(&message) || (from_the_start && self.is_joining()) {
            return Ok(());
        }
        if self.wins_tie(&message) {
            self.ask_rival_again(&message);
            return Ok(());
        }
        if message.get_msg_type() == pb::MessageType::MsgReadIndex {
            let note = message.entries.first().and_then(|it| ReadContext::note_in(&it.data));
            self.outputs.push_back(ConsensusOutput::ReadAsked(note));
        }
        // Raft refuses stale and foreign responses. That is harmless and needs no reply.
        let _ = self.raw.step(message);
        Ok(())
    }

    /// Returns whether there is room for a message. If not, it is dropped as the network might drop
    /// it, and the peer retries.
    fn has_room_for(&self, message: &pb::Message) -> bool {
        match message.get_msg_type() {
            pb::MessageType::MsgTimeoutNow if self.restoring() => return false,
            pb::MessageType::MsgReadIndex if !self.has_room_for_reads() => return false,
            _ => {}
        }
        let raft = &self.raw.raft;
        !self.disk_is_behind()
            || (raft.msgs.len() < limits::HELD_MESSAGES
                && raft.raft_log.unstable().entries_size < limits::HELD_BYTES)
    }

    /// Returns whether the limit on pending writes, or on readies that wait behind them, is
    /// reached.
    fn disk_is_behind(&self) -> bool {
        let writes = self.pending_readies.iter().filter(|half| half.batch.is_some()).count();
        writes >= limits::PERSISTS || self.pending_readies.len() >= limits::READIES
    }

    fn has_room_for_reads(&self) -> bool {
        self.reads_under_way() < limits::READS
    }

    /// Appends a command to the log, if this member leads. `Ok` does not mean that it is committed.
    pub fn propose(&mut self, data: Vec<u8>) -> Result<(), NotProposed> {
        self.settled = false;
        if !self.is_leader() {
            return Err(NotProposed::NotLeader(self.leader()));
        }
        if data.len() > limits::PROPOSAL_BYTES {
            return Err(NotProposed::TooLarge(data.len()));
        }
        if self.is_handing_over() {
            return Err(NotProposed::Busy);
        }
        self.raw.propose(Vec::new(), data).map_err(|_| NotProposed::Busy)
    }

    /// Returns whether a transfer of leadership is in progress. Proposals are refused until it ends.
    pub(crate) fn is_handing_over(&self) -> bool {
        self.raw.raft.lead_transferee.is_some()
    }

    /// Starts a read round (ReadIndex). It may be lost silently, so the caller must time out and
    /// retry with a new context.
    pub fn read_index(&mut self, context: ReadContext, note: ReadNote) {
        self.settled = false;
        if self.has_room_for_reads() {
            self.outputs.push_back(ConsensusOutput::ReadAsked(Some(note)));
            self.raw.read_index(context.to_bytes(note));
        }
    }

    /// Transfers leadership to the most up-to-date follower that was recently heard from. Returns
    /// `false` if there is none, if this member does not lead, or if a transfer is in progress.
    pub fn transfer_leadership(&mut self) -> bool {
        self.transfer_leadership_among(|_| true)
    }

    /// Like [`Self::transfer_leadership`], among the followers for which `may_lead` holds.
    pub(crate) fn transfer_leadership_among(
        &mut self,
        may_lead: impl Fn(MemberId) -> bool,
    ) -> bool {
        self.settled = false;
        if !self.is_leader() || self.is_handing_over() {
            return false;
        }
        let me = self.settings.id.0;
        let prs = self.raw.raft.prs();
        let best = prs
            .iter()
            .filter(|(id, _)| **id != me && prs.conf().voters().contains(**id))
            .filter(|(id, _)| self.is_recently_active(**id) && may_lead(MemberId(**id)))
            .map(|(id, progress)| (progress.matched, std::cmp::Reverse(*id)))
            .max();
        let Some((_, std::cmp::Reverse(to))) = best else { return false };
        self.raw.transfer_leader(to);
        true
    }

    /// Reports that a message to `to` was lost.
    pub fn unreachable(&mut self, to: MemberId) {
        self.settled = false;
        self.raw.report_unreachable(to.0);
    }

    /// Reports whether a snapshot reached `to`.
    pub fn snapshot_sent(&mut self, to: MemberId, delivered: bool) {
        self.settled = false;
        let status = if delivered { SnapshotStatus::Finish } else { SnapshotStatus::Failure };
        self.raw.report_snapshot(to.0, status);
    }

    /// Reports that this batch and all earlier ones are durable.
    pub fn persisted(&mut self, number: u64) {
        self.settled = false;
        assert!(number <= self.batches, "a receipt for a batch that was never ordered");
        self.durable = self.durable.max(number);
        self.release();
    }

    /// Replaces the log up to `index` with the snapshot `data`, retaining the last `tail` entries,
    /// or fewer if they are large. Does nothing if a snapshot already covers `index`.
    pub fn compact(&mut self, index: u64, data: Bytes, tail: u64) {
        self.settled = false;
        let store = self.raw.store();
        if index <= store.snapshot_index() {
            return;
        }
        let Some(term) = store.term_at(index) else { return };
        let membership = store.membership().clone();
        let snapshot = SnapshotRecord { index, term, membership, data };
        let mut keep_from = store.keep_from(index, tail);
        if mutants::active(Mutant::M18CompactedTooFar) {
            keep_from = self.commit() + 1;
        }
        self.raw.mut_store().compact(snapshot.clone(), keep_from);
        self.batches += 1;
        self.outputs.push_back(ConsensusOutput::Persist(PersistBatch {
            number: self.batches,
            snapshot: Some(snapshot),
            first_index: Some(keep_from),
            ..PersistBatch::default()
        }));
    }

    /// Returns the next output, if there is one.
    pub fn poll(&mut self) -> Option<ConsensusOutput> {
        while self.outputs.is_empty() && !self.settled {
            self.note_role();
            self.send_past_writes();
            if self.disk_is_behind() || !self.raw.has_ready() {
                self.settled = self.outputs.is_empty();
                break;
            }
            self.take_ready();
        }
        self.outputs.pop_front()
    }

    fn take_ready(&mut self) {
        let mut ready = self.raw.ready();
        if mutants::active(Mutant::M10SteppedInReady) && ready.ss().is_some() && self.is_leader() {
            let _ = self.raw.propose(Vec::new(), Vec::new());
        }
        self.send(ready.take_messages());
        for state in ready.take_read_states() {
            if let Some(context) = ReadContext::from_bytes(&state.request_ctx) {
                self.outputs.push_back(ConsensusOutput::Readable { context, index: state.index });
            }
        }
        let (batch, snapshot) = self.store(&mut ready);
        let half = PendingReady {
            batch: (!batch.is_empty()).then_some(batch.number),
            ready: ready.number(),
            messages: ready.take_persisted_messages(),
            committed: ready.take_committed_entries(),
            snapshot,
        };
        self.raw.advance_append_async(ready);
        self.pending_readies.push_back(half);
        if mutants::active(Mutant::M3SentBeforePersisted) {
            let early =
                self.pending_readies.back_mut().map(|half| std::mem::take(&mut half.messages));
            self.send(early.unwrap_or_default());
        }
        if mutants::active(Mutant::M7AppliedBeforePersisted) {
            let early =
                self.pending_readies.back_mut().map(|half| std::mem::take(&mut half.committed));
            self.hand_out(&early.unwrap_or_default());
        }
        if !batch.is_empty() {
            self.outputs.push_back(ConsensusOutput::Persist(batch));
        }
        self.release();
    }

    /// Applies a `Ready` to the in-memory log, and builds one batch with its hard state and entries
    /// for the disk.
    fn store(&mut self, ready: &mut Ready) -> (PersistBatch, Option<SnapshotRecord>) {
        let mut batch = PersistBatch::default();
        let snapshot = ready.snapshot();
        let snapshot = (!snapshot.is_empty()).then(|| from_snapshot(snapshot));
        if let Some(snapshot) = &snapshot {
            self.raw.mut_store().restore(snapshot.clone());
            batch.snapshot = Some(snapshot.clone());
            batch.reset_log = true;
        }
        let entries = ready.take_entries();
        self.raw.mut_store().append(&entries);
        batch.entries = entries.iter().map(from_entry).collect();
        let skips_hard_state = mutants::active(Mutant::M9CommitNotPersisted) && !ready.must_sync();
        if let Some(state) = ready.hs() {
            let mut state = HardState { term: state.term, vote: state.vote, commit: state.commit };
            self.raw.mut_store().set_hard_state(state);
            if mutants::active(Mutant::M1VoteNotPersisted) {
                state.vote = 0;
            }
            if mutants::active(Mutant::M2TermNotPersisted) {
                state.term = self.raw.store().last().1;
            }
            batch.hard_state = (!skips_hard_state).then_some(state);
        }
        if !batch.is_empty() {
            self.batches += 1;
            batch.number = self.batches;
        }
        (batch, snapshot)
    }

    /// Releases, in order, every second half whose batch is durable.
    fn release(&mut self) {
        while self
            .pending_readies
            .front()
            .is_some_and(|half| half.batch.is_none_or(|b| b <= self.durable))
        {
            let Some(half) = self.pending_readies.pop_front() else { return };
            self.raw.on_persist_ready(half.ready);
            self.send(half.messages);
            if let Some(snapshot) = half.snapshot {
                self.applied = self.applied.max(snapshot.index);
                self.pending_changes.clear();
                self.advance_applied();
                self.outputs.push_back(ConsensusOutput::Restore(snapshot));
            }
            self.hand_out(&half.committed);
        }
    }

    fn hand_out(&mut self, committed: &[pb::Entry]) {
        let Some(last) = committed.last() else { return };
        self.applied = last.index;
        let entries: Vec<LogEntry> = committed.iter().map(from_entry).collect();
        let changes = entries.iter().filter(|entry| entry.kind == LogEntry::CHANGE);
        self.pending_changes.extend(changes.map(|entry| entry.index));
        self.outputs.push_back(ConsensusOutput::Apply(entries));
        self.advance_applied();
    }

    /// Emits messages sorted by receiver, because Raft's own order comes from a hash map.
    fn send(&mut self, mut messages: Vec<pb::Message>) {
        messages.sort_by_key(|message| message.to);
        // A read forwarded on behalf of another member would arrive with the wrong sender. Drop it,
        // since reads may be lost.
        messages.retain(|message| message.from == self.settings.id.0);
        for message in messages {
            let bulk = message.get_msg_type() == pb::MessageType::MsgSnapshot;
            let to = MemberId(message.to);
            self.outputs.push_back(ConsensusOutput::Send {
                to,
                message: codec::encode(&message),
                bulk,
            });
        }
    }

    fn note_role(&mut self) {
        let raft = &self.raw.raft;
        let role = (raft.term, raft.leader_id, self.is_leader());
        if role != self.role {
            self.role = role;
            self.outputs.push_back(ConsensusOutput::Role {
                term: role.0,
                leader: self.leader(),
                is_leader: role.2,
            });
        }
    }
}
