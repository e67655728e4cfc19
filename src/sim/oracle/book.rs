//! The book: the ground truth that the oracles share. It has the logs and disks as written, the
//! entries with their true times, the sequence of committed entries (the chain) and the health
//! checks. It is built from observations only, never from the kernel's decisions.
//!
//! A node orders a write when its kernel requests it, and the write becomes durable later.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use biplane_kernel::consensus::{PersistBatch, Recovered};
use biplane_kernel::ledger::{Cluster, Command, Envelope, FAILBACK, Ledger, Outcome, RequestKey};
use biplane_kernel::switchover::Switchover;
use biplane_model::{GroupName, Incarnation, MemberId, ReasonKind, WallTime};

use super::{Memberships, Reports, Settings};
use crate::promise::Protection;
use crate::queue::Micros;
use crate::sent::Sent;
use crate::service::ServiceLevel;
use crate::troubles::Troubles;

/// One entry that some node wrote.
#[derive(Clone, Debug)]
pub struct WrittenEntry {
    /// The term of the preceding entry.
    pub before: u64,
    /// When some node first ordered its write.
    pub born: Micros,
    pub data: bytes::Bytes,
}

/// The terms of a log's entries. An index and a term identify an entry.
#[derive(Clone, Debug, Default)]
pub struct Terms {
    /// The index and term of the entry before the first.
    base: (u64, u64),
    terms: VecDeque<u64>,
    /// The terms of compacted entries that no node has published as applied yet.
    compacted: BTreeMap<u64, u64>,
}

impl Terms {
    /// Returns the term at an index, if the log has that entry or its snapshot ends there.
    pub fn at(&self, index: u64) -> Option<u64> {
        if index == self.base.0 {
            return Some(self.base.1);
        }
        let place = usize::try_from(index.checked_sub(self.base.0 + 1)?).ok()?;
        self.terms.get(place).copied()
    }

    /// Returns whether the log or its snapshot covers everything up to this entry.
    pub fn reaches(&self, index: u64, term: u64) -> bool {
        index < self.base.0 || self.at(index) == Some(term)
    }

    /// Returns the last index that is in the snapshot instead of the log.
    pub const fn begins(&self) -> u64 {
        self.base.0
    }

    fn write(&mut self, batch: &PersistBatch) {
        if let Some(snapshot) = &batch.snapshot
            && (batch.reset_log || snapshot.index > self.last())
        {
            self.terms.clear();
            self.base = (snapshot.index, snapshot.term);
        }
        if let Some(first) = batch.first_index {
            while self.base.0 + 1 < first {
                let Some(term) = self.terms.pop_front() else { break };
                self.base = (self.base.0 + 1, term);
                self.compacted.insert(self.base.0, term);
            }
        }
        for entry in &batch.entries {
            while self.last() >= entry.index && self.terms.pop_back().is_some() {}
            if self.last() + 1 == entry.index {
                self.terms.push_back(entry.term);
            }
        }
    }

    fn last(&self) -> u64 {
        self.base.0 + self.terms.len() as u64
    }

    fn recover(recovered: &Recovered) -> Self {
        let mut terms = Self::default();
        if let Some(snapshot) = &recovered.snapshot {
            terms.base = (snapshot.index, snapshot.term);
        }
        for entry in &recovered.entries {
            if entry.index > terms.last() {
                terms.terms.push_back(entry.term);
            }
        }
        terms
    }
}

/// A committed entry.
#[derive(Clone, Debug)]
pub struct Committed {
    pub index: u64,
    /// The entry's term, or 0 if no log has it any more.
    pub term: u64,
    /// When the entry's write was first ordered.
    pub born: Micros,
    /// The entry's commands, or `None` for a leader's empty entry.
    pub envelope: Option<Envelope>,
}

/// One finished health check of a service.
#[derive(Clone, Copy, Debug)]
pub struct FinishedProbe {
    /// The true start time.
    pub began: Micros,
    /// The true end time.
    pub ended: Micros,
    pub passed: bool,
}

/// Number of checks retained for each observer, service and plane.
const PROBES_KEPT: usize = 400;

/// The key of a check history: observer, incarnation, service and plane.
pub type ProbeHistoryKey = (MemberId, Incarnation, usize, usize);

/// One node's ordered log, durable log and published progress.
#[derive(Clone, Debug, Default)]
pub struct NodeBook {
    /// The controller id that belongs to the disk, or 0 if there is none.
    pub id: u64,
    /// The log including all ordered writes, durable or not.
    pub ordered: Terms,
    /// The durable log.
    pub durable: Terms,
    /// The commit index on disk, which a restart would publish at once.
    pub commit: u64,
    /// The last applied index that the current process published.
    pub applied: u64,
}

/// The ground truth of a run, shared by all oracles.
#[derive(Clone, Debug, Default)]
pub struct Book {
    pub(crate) protection: Protection,
    pub(crate) sent: Sent,
    /// All written entries, by (index, term).
    pub entries: BTreeMap<(u64, u64), WrittenEntry>,
    pub nodes: Vec<NodeBook>,
    /// The log index of the most recently restored state, or 0 if there was no restore.
    pub base: u64,
    /// The committed entries after `base`. Entry `i` is at position `i - base - 1`.
    pub chain: Vec<Committed>,
    /// The configurations in the chain.
    pub settings: Settings,
    /// The memberships in the chain.
    pub memberships: Memberships,
    /// The node index of each controller that joined later.
    pub seats: BTreeMap<MemberId, usize>,
    /// The observers' reports in the chain.
    pub reports: Reports,
    /// The initial wall clock time, or `None` once jumps of wall clocks may have moved the cluster
    /// time.
    pub wall_began: Option<WallTime>,
    /// The jumps of the controllers' wall clocks.
    pub wall_clocks: super::WallClocks,
    /// The recent health checks.
    pub probes: BTreeMap<ProbeHistoryKey, VecDeque<FinishedProbe>>,
    /// The start and end times of the checks by which each observer process reached another site.
    pub outside: BTreeMap<(MemberId, Incarnation), VecDeque<(Micros, Micros)>>,
    /// Since when all controllers have been running, on a network without cuts, loss or added
    /// delay.
    pub calm_since: Option<Micros>,
    /// Since when the gateways' reports have also reached all controllers promptly.
    pub heard_since: Option<Micros>,
    /// Since when a critical service has really been failing, by group, plane and service.
    pub bad_since: BTreeMap<(GroupName, usize, usize), Micros>,
    /// Since when nothing has made a plane look unhealthy: no failing service, cut link or lost
    /// check.
    pub well_since: Option<Micros>,
    /// How well each plane has served the HTTP users, in order of time. Empty without such users.
    pub service: Vec<ServiceLevel>,
    /// The largest drift of any controller's clock, in parts per million.
    pub worst_ppm: u64,
    /// The periods in which a controller's machine was suspended with its clock, or its process was
    /// paused after reading the clock.
    pub sleeps: Vec<(Micros, Micros)>,
    /// The faults in force. Only runs of the built-in cluster record them.
    pub(crate) troubles: Troubles,
    /// The exclusions that were refused in a cluster with `two_persons`, as they are during a drill.
    pub(crate) refused_drains: BTreeSet<RequestKey>,
    /// The time of the last action, apart from reads.
    pub(crate) acted_at: Micros,
}

impl Book {
    /// Creates an empty book.
    pub fn new(nodes: usize) -> Self {
        Self { nodes: vec![NodeBook::default(); nodes], ..Self::default() }
    }

    /// Forgets the log, because a new one begins with the restored state.
    pub fn begin_again(&mut self, restored: &Ledger) {
        let config = restored.config().expect("a restored state has a configuration");
        self.base = restored.index();
        (self.entries, self.chain, self.reports) = Default::default();
        self.nodes.fill(NodeBook::default());
        self.settings = Settings::restored(self.base, restored.config_version(), config);
        self.memberships = Memberships::of(config.voters());
    }

    /// Returns the index of the last committed entry.
    pub const fn last(&self) -> u64 {
        self.base + self.chain.len() as u64
    }

    /// Records that a node ordered a write.
    pub fn ordered(&mut self, at: Micros, node: usize, batch: &PersistBatch) {
        let log = &mut self.nodes[node].ordered;
        log.write(batch);
        for entry in &batch.entries {
            self.entries.entry((entry.index, entry.term)).or_insert_with(|| WrittenEntry {
                before: log.at(entry.index - 1).unwrap_or_default(),
                born: at,
                data: entry.data.clone(),
            });
        }
    }

    /// Records that a write became durable.
    pub fn stored(&mut self, node: usize, batch: &PersistBatch) {
        let node = &mut self.nodes[node];
        node.durable.write(batch);
        let commit = batch.hard_state.map_or(0, |state| state.commit);
        let snapshot = batch.snapshot.as_ref().map_or(0, |snapshot| snapshot.index);
        node.commit = node.commit.max(commit).max(snapshot);
    }

    /// Records that a node started from `recovered`.
    pub fn started(&mut self, node: usize, MemberId(id): MemberId, recovered: &Recovered) {
        let terms = Terms::recover(recovered);
        let snapshot = recovered.snapshot.as_ref().map_or(0, |snapshot| snapshot.index);
        let commit = recovered.hard_state.commit.max(snapshot);
        self.nodes[node] =
            NodeBook { id, ordered: terms.clone(), durable: terms, commit, applied: 0 };
    }

    /// Returns the node that has this controller's disk.
    pub fn of(&self, id: u64) -> Option<&NodeBook> {
        self.nodes.iter().find(|node| node.id == id)
    }

    /// Returns the node index of a controller: the one in `seats` if it joined later, and otherwise
    /// its id minus one.
    pub fn seat_of(&self, id: MemberId) -> usize {
        let founded = || usize::try_from(id.0).unwrap_or(0).saturating_sub(1);
        self.seats.get(&id).copied().unwrap_or_else(founded)
    }

    /// Returns the term of an entry that a node applied. If the node has compacted the entry, the
    /// term comes from another log that agrees with the node's at the compaction point. Not every
    /// log will do, because a deposed leader may have a different entry at that index.
    fn term_of(&self, node: usize, index: u64) -> Option<u64> {
        let own = &self.nodes[node].ordered;
        let (base, term) = own.base;
        let mut alike = self.nodes.iter().filter(|n| n.ordered.at(base) == Some(term));
        let compacted = || own.compacted.get(&index).copied();
        own.at(index).or_else(compacted).or_else(|| alike.find_map(|n| n.ordered.at(index)))
    }

    /// Records that a node has applied up to an index. Returns the positions of the new entries in
    /// the chain.
    pub fn applied(&mut self, node: usize, applied: u64) -> std::ops::Range<usize> {
        let from = self.chain.len();
        for index in self.last() + 1..=applied {
            let term = self.term_of(node, index).unwrap_or_default();
            let known = self.entries.get(&(index, term));
            let envelope = known
                .filter(|known| !known.data.is_empty())
                .and_then(|known| Envelope::decode(&known.data).ok())
                .map(|(envelope, _)| envelope);
            let born = known.map_or(0, |known| known.born);
            let entry = Committed { index, term, born, envelope };
            self.settings.offer(&entry);
            for command in entry.envelope.iter().flat_map(|envelope| &envelope.commands) {
                if let Some(file) = self.memberships.take(index, command) {
                    self.settings.offer_file(index, file);
                }
            }
            self.chain.push(entry);
        }
        self.nodes[node].applied = self.nodes[node].applied.max(applied);
        let shown = self.last();
        for log in self.nodes.iter_mut().flat_map(|node| [&mut node.ordered, &mut node.durable]) {
            while log.compacted.first_key_value().is_some_and(|(first, _)| *first <= shown) {
                log.compacted.pop_first();
            }
        }
        from..self.chain.len()
    }

    /// Returns the version and contents of the configuration under which a switchover was decided.
    /// One entry may both reconfigure and decide, in which case the order of its commands counts.
    /// Returns `None` if an entry that may have changed the configuration was never seen.
    pub fn decided_by(&self, s: &Switchover) -> Option<(u64, &Arc<Cluster>)> {
        if self.settings.blind() {
            return None;
        }
        let envelope = self.committed(s.id.index).and_then(|entry| entry.envelope.as_ref());
        let commands = envelope.map_or(&[][..], |envelope| &envelope.commands);
        let decides = |command: &Command| match command {
            Command::Decide { moves, .. } => moves.iter().any(|moved| moved.group == s.group),
            // Other requests for the same move in this entry may have been refused. The reason text
            // identifies the request.
            Command::Switch(switch) => switch.moved.group == s.group && s.cause == switch.reason,
            // A drill's later switchovers begin after all commands of an entry.
            Command::Drill(drill) => {
                drill.group == s.group && s.drill.is_some_and(|drill| drill.index == s.id.index)
            }
            // An approved proposal begins at its approval.
            Command::Answer { approve: true, .. } => s.by.is_kind(ReasonKind::ApprovedAuthor),
            Command::Compared { shift, .. } => s.shift == Some(*shift),
            Command::Steer(steer) => s.shift == Some(steer.shift),
            _ => false,
        };
        let number = self.settings.number_at(s.id.index.saturating_sub(1));
        // Ignore refused reconfigurations. They are recognised by an outdated base version, or by
        // differing from the configuration in force after the entry.
        let now = self.settings.at(s.id.index);
        let brings = |command: &Command| match command {
            Command::Configure(_) => true,
            Command::Reconfigure(new) => {
                let same = |now: &&Arc<Cluster>| {
                    now.groups == new.cluster.groups && now.services == new.cluster.services
                };
                new.base == number && now.as_ref().is_some_and(same)
            }
            _ => false,
        };
        let first = commands.iter().find(|command| decides(command) || brings(command));
        // Failbacks begin before any command of the entry.
        let before = s.by == FAILBACK || first.is_some_and(decides);
        let index = if before { s.id.index.saturating_sub(1) } else { s.id.index };
        Some((self.settings.number_at(index), self.settings.at(index)?))
    }

    /// Returns the total time for which a majority of the controllers were in `sleeps` at once.
    /// Their clocks cannot account for that time.
    pub fn slept(&self) -> Micros {
        let falls = self.sleeps.iter().map(|(from, _)| (*from, 1_i32));
        let wakes = self.sleeps.iter().map(|(_, until)| (*until, -1));
        let mut turns: Vec<(Micros, i32)> = falls.chain(wakes).collect();
        turns.sort();
        let mut asleep = 0;
        let mut since = 0;
        let mut slept = 0;
        for (at, change) in turns {
            if 2 * asleep > i32::try_from(self.nodes.len()).unwrap_or(i32::MAX) {
                slept += at - since;
            }
            (asleep, since) = (asleep + change, at);
        }
        slept
    }

    /// Updates `reports` with the entries at these positions of the chain. `settings` must already
    /// know the configurations up to those entries.
    pub fn judge(&mut self, new: std::ops::Range<usize>) {
        let envelopes = self.chain[new.clone()].iter().filter_map(|it| it.envelope.as_ref());
        envelopes.flat_map(|it| &it.commands).for_each(|it| self.sent.commands.note(it));
        for entry in &self.chain[new] {
            self.reports.take(&self.settings, entry);
        }
    }

    /// Updates `refused_drains` with the entries at these positions of the chain.
    pub(crate) fn note_refusals(&mut self, new: std::ops::Range<usize>, ledger: &Ledger) {
        for command in
            self.chain[new].iter().flat_map(|it| &it.envelope).flat_map(|it| &it.commands)
        {
            if let Command::Drain { request, on: true, .. } = command
                && matches!(ledger.outcome(request), Some(Outcome::Refused(_)))
                && ledger.config().is_some_and(|it| it.groups.values().any(|it| it.two_persons))
            {
                self.refused_drains.insert(*request);
            }
        }
    }

    /// Returns the committed entry at an index.
    pub fn committed(&self, index: u64) -> Option<&Committed> {
        self.chain.get(usize::try_from(index.checked_sub(self.base + 1)?).ok()?)
    }

    /// Records that an observer's process reached another site.
    pub fn reached(&mut self, who: (MemberId, Incarnation), probe: (Micros, Micros)) {
        let known = self.outside.entry(who).or_default();
        if known.len() >= PROBES_KEPT {
            known.pop_front();
        }
        known.push_back(probe);
    }

    /// Records a finished health check.
    pub fn probed(&mut self, who: ProbeHistoryKey, seen: FinishedProbe) {
        let seen_before = self.probes.entry(who).or_default();
        if seen_before.len() >= PROBES_KEPT {
            seen_before.pop_front();
        }
        seen_before.push_back(seen);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(base: (u64, u64), terms: &[u64]) -> NodeBook {
        let ordered = Terms { base, terms: terms.iter().copied().collect(), ..Terms::default() };
        NodeBook { ordered, ..NodeBook::default() }
    }

    #[test]
    fn terms_of_compacted_entries_are_not_taken_from_deposed_leader() {
        let mut book = Book::new(0);
        // The first node has compacted what it applied. The second is a former leader whose last
        // entries were never replicated.
        book.nodes =
            vec![log((5, 2), &[]), log((0, 0), &[1, 1, 1, 1, 1]), log((0, 0), &[1, 1, 1, 2, 2])];
        book.applied(0, 5);
        let terms: Vec<u64> = book.chain.iter().map(|entry| entry.term).collect();
        assert_eq!(terms, [1, 1, 1, 2, 2]);
        // Without another log that agrees, the terms are unknown.
        book.nodes.pop();
        book.chain.clear();
        book.applied(0, 5);
        assert_eq!(book.chain.iter().map(|entry| entry.term).collect::<Vec<_>>(), [0, 0, 0, 0, 2]);
    }

    #[test]
    fn slept_counts_only_time_when_majority_was_suspended() {
        let mut book = Book::new(3);
        assert_eq!(book.slept(), 0);
        book.sleeps = vec![(10, 40), (60, 70)];
        assert_eq!(book.slept(), 0, "one is not most");
        book.sleeps.extend([(20, 30), (35, 65)]);
        assert_eq!(book.slept(), 10 + 5 + 5);
    }

    #[test]
    fn terms_compacted_before_publication_are_remembered() {
        let mut book = Book::new(0);
        book.nodes = vec![log((0, 0), &[1, 1, 2, 2, 2])];
        let compaction = PersistBatch { first_index: Some(5), ..PersistBatch::default() };
        book.ordered(0, 0, &compaction);
        book.applied(0, 5);
        let terms: Vec<u64> = book.chain.iter().map(|entry| entry.term).collect();
        assert_eq!(terms, [1, 1, 2, 2, 2]);
        assert!(book.nodes[0].ordered.compacted.is_empty());
    }
}
