//! Detects, from the true state of the world, rare situations that a campaign (a series of runs
//! with different seeds) must reach. Without those situations, some oracles would never be
//! exercised.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::consensus::PersistBatch;
use biplane_kernel::controller::{Controller, Response, View};
use biplane_kernel::ledger::{Command, Envelope};
use biplane_kernel::switchover::Event;
use biplane_model::{GroupName, SwitchoverId};

use super::env::Env;
use super::processes::Processes;
use crate::client::ClientOperation;
use crate::counts::{Class, Counts};
use crate::oracle::Committed;
use crate::queue::Micros;

/// A client request that a node has received.
#[derive(Clone, Copy, Debug)]
pub(super) struct ReceivedRequest {
    /// The index of the operation in the clients' history.
    pub(super) op: usize,
    pub(super) node: usize,
    /// When the request arrived.
    pub(super) at: Micros,
    /// Whether the node acted as leader then, although it had no quorum or had been deposed.
    hopeless: bool,
}

/// A log entry with an effect, written by a leader that was in no position to commit it.
#[derive(Clone, Copy, Debug)]
struct UncommittableEntry {
    term: u64,
    /// The entry moves a group, and its leader reached no quorum when it wrote it.
    alone: bool,
    /// Another node had already led a later term.
    deposed: bool,
}

/// The state needed to detect these situations.
#[derive(Clone, Debug)]
pub(super) struct Goals {
    /// Since when each node has been running without reaching a quorum.
    alone_since: Vec<Option<Micros>>,
    /// The entries that are unlikely to commit, by log index.
    tried: BTreeMap<u64, Vec<UncommittableEntry>>,
    /// The log index of each manual switchover, keyed by the reason text that identifies its
    /// request.
    switches: BTreeMap<String, u64>,
    /// The switchover requests that were logged twice, as (first index, repeated index).
    again: BTreeSet<(u64, u64)>,
    /// The newest published configuration version, and the exclusive groups that were removed while
    /// a plane of theirs was still being fenced.
    gone: (u64, BTreeSet<GroupName>),
}

impl Goals {
    pub(super) fn new(controllers: usize) -> Self {
        Self {
            alone_since: vec![None; controllers],
            tried: BTreeMap::new(),
            switches: BTreeMap::new(),
            again: BTreeSet::new(),
            gone: (0, BTreeSet::new()),
        }
    }

    fn is_alone(&self, node: usize) -> bool {
        self.alone_since[node].is_some()
    }

    /// Returns whether a node has been without a quorum ever since `since`.
    fn alone_all_the_time(&self, node: usize, since: Micros) -> bool {
        self.alone_since[node].is_some_and(|from| from <= since)
    }

    /// Records a write of the leader of `term`. `led` is the highest term that any node has led.
    fn wrote(&mut self, node: usize, term: u64, led: u64, batch: &PersistBatch) {
        let alone = self.is_alone(node);
        let deposed = led > term;
        if !alone && !deposed {
            return;
        }
        for entry in batch.entries.iter().filter(|entry| entry.term == term) {
            let Ok((envelope, _)) = Envelope::decode(&entry.data) else { continue };
            let alone = alone && envelope.commands.iter().any(moves);
            let deposed = deposed && envelope.commands.iter().any(acts);
            if alone || deposed {
                self.tried.entry(entry.index).or_default().push(UncommittableEntry {
                    term,
                    alone,
                    deposed,
                });
            }
        }
    }

    /// Counts the entries of other terms that this committed entry has displaced for good.
    pub(super) fn committed(&mut self, entry: &Committed, counts: &mut Counts) {
        for tried in self.tried.remove(&entry.index).unwrap_or_default() {
            // The term of an entry that every log has compacted is unknown.
            if entry.term == 0 || entry.term == tried.term {
                continue;
            }
            if tried.alone {
                counts.see(Class::MinorityRefused);
            }
            if tried.deposed {
                counts.see(Class::OldLeaderFenced);
            }
        }
        for command in entry.envelope.iter().flat_map(|envelope| &envelope.commands) {
            let Command::Switch(switch) = command else { continue };
            let first = *self.switches.entry(switch.reason.clone()).or_insert(entry.index);
            if first != entry.index {
                self.again.insert((first, entry.index));
            }
        }
    }

    /// Counts the suppressed duplicate switchovers and the re-added groups in the state (view) that
    /// a node published.
    pub(super) fn published(&mut self, view: &View, counts: &mut Counts) {
        let (configured, gone) = &mut self.gone;
        if view.ledger.config_version() > *configured {
            *configured = view.ledger.config_version();
            for group in view.ledger.tenures().keys() {
                if !view.ledger.groups().contains_key(group) {
                    gone.insert(group.clone());
                } else if gone.remove(group) {
                    counts.see(Class::GroupCameAgain);
                }
            }
        }
        let made = |index| view.ledger.switchovers().contains_key(&SwitchoverId { index, nth: 0 });
        let shown = self.again.extract_if(.., |(_, again)| *again <= view.applied);
        for (first, again) in shown {
            if made(first) && !made(again) {
                counts.see(Class::DuplicateSuppressed);
            }
        }
    }
}

/// Returns whether a command decides to move a group, or changes its route.
const fn moves(command: &Command) -> bool {
    matches!(
        command,
        Command::Decide { .. }
            | Command::Switch(_)
            | Command::Advance { event: Event::Route | Event::Undo, .. }
    )
}

/// Returns whether a command moves a group, or is an operator's request.
const fn acts(command: &Command) -> bool {
    let wanted = matches!(command, Command::Freeze { .. } | Command::Drain { .. });
    wanted || moves(command) || matches!(command, Command::Answer { .. } | Command::Reconfigure(_))
}

impl Goals {
    /// Updates which nodes reach a quorum. Called after each event that may change that.
    pub(super) fn note_quorums(&mut self, env: &Env, processes: &Processes) {
        for node in 0..processes.nodes.len() {
            let alone = processes.nodes[node].lives() && !processes.reaches_quorum(env, node);
            let since = &mut self.alone_since[node];
            *since = alone.then(|| since.unwrap_or(env.now));
        }
    }

    /// Returns the record of a request that arrives at a node.
    pub(super) fn taken(
        &self,
        env: &Env,
        processes: &Processes,
        op: usize,
        node: usize,
    ) -> ReceivedRequest {
        let leads = processes.nodes[node].controller.as_ref().filter(|c| c.is_leader());
        let led = env.watch.highest_term();
        let hopeless = leads.is_some_and(|c| self.is_alone(node) || c.term() < led);
        ReceivedRequest { op, node, at: env.now, hopeless }
    }

    /// Counts a refusal by a node that had no quorum or had been deposed.
    pub(super) fn answered(
        &self,
        env: &mut Env,
        taken: ReceivedRequest,
        operation: &ClientOperation,
        response: &Response,
    ) {
        if !matches!(response, Response::Refused(_)) {
            return;
        }
        let alone = self.alone_all_the_time(taken.node, taken.at);
        match operation {
            ClientOperation::Read if taken.hopeless => env.see(Class::StaleReadRefused),
            ClientOperation::Switch { .. } if alone => env.see(Class::MinorityRefused),
            _ => {}
        }
    }

    /// Records a write that a node starts, if the node is a leader.
    pub(super) fn ordered(
        &mut self,
        env: &Env,
        processes: &Processes,
        node: usize,
        batch: &PersistBatch,
    ) {
        let leads = processes.nodes[node].controller.as_deref().filter(|c| c.is_leader());
        if let Some(term) = leads.map(Controller::term) {
            self.wrote(node, term, env.watch.highest_term(), batch);
        }
    }
}

#[cfg(test)]
mod tests;
