//! Handles the outputs of consensus, and the reactions to applied commands.

use std::sync::Arc;
use std::time::Duration;

use biplane_model::mutants::{self, Mutant};
use biplane_model::whole_ms;

use super::events::{
    log_alarm, log_approval_request, log_config, log_drill, log_shift, log_switchover,
};
use super::member::raising::log_first_raise;
use super::member::slowness::{self, Slowness};
use super::peer::PeerMessage;
use super::{Controller, Level, Measure, Output, Traffic, limits};
use crate::consensus::limits::TAIL;
use crate::consensus::{ConsensusOutput, LogEntry, Patience, SnapshotRecord};
use crate::lease::{RenewalTimes, Renewers};
use crate::ledger::{Applied, AuditRecord, Ledger};

impl Controller {
    /// Ticks consensus if a tick is due. Missed ticks are skipped, so that a paused process does
    /// not conclude that its peers were silent.
    pub(super) fn tick(&mut self) {
        if self.cx.now >= self.tick_due {
            let late = self.cx.now.since(self.tick_due);
            slowness::on_tick(&mut self.cx, &self.soft.peers, late);
            self.tick_due = self.cx.now + self.cx.timing().tick;
            if !self.participation.stands_apart() {
                let Slowness { write, pause } = self.cx.speeds.quorum();
                let ticks =
                    |span: Duration| whole_ms(span) / whole_ms(self.cx.timing().tick).max(1);
                self.consensus
                    .tick_with(Patience { write_ticks: ticks(write), pause_ticks: ticks(pause) });
            }
            self.soft.losses.expire(&self.cx);
        }
    }

    /// Handles all pending outputs of consensus.
    pub(super) fn run_consensus(&mut self) {
        self.committed.known(self.consensus.commit(), self.cx.now);
        while let Some(output) = self.consensus.poll() {
            match output {
                ConsensusOutput::Send { to, message, bulk } => {
                    let traffic = if bulk { Traffic::Bulk } else { Traffic::Normal };
                    let frame = PeerMessage::encode_raft(&message);
                    self.out.push(Output::Send { to, frame, traffic });
                }
                ConsensusOutput::Persist(batch) => {
                    self.participation.on_write(batch.number, self.cx.now);
                    self.cx.speeds.on_write(batch.number, self.cx.timing().tick);
                    self.out.push(Output::Persist(batch));
                }
                ConsensusOutput::Restore(snapshot) => self.restore(&snapshot),
                ConsensusOutput::Apply(entries) => {
                    for entry in &entries {
                        self.apply(entry);
                    }
                    let last = entries.last().map_or(0, |entry| entry.index);
                    if let Some(took) = self.committed.applied(last, self.cx.now) {
                        self.out.push(Output::Measured { what: Measure::Apply, took });
                    }
                }
                ConsensusOutput::Readable { context, index } => {
                    self.reads.on_readable(context, index)
                }
                ConsensusOutput::ReadAsked(note) => {
                    let renewers = note.map_or(Renewers::ANY, Renewers);
                    self.cx.silences.asked(&self.cx.renewals, renewers, self.cx.now);
                    self.cx.renewals.asked(renewers, self.cx.now);
                }
                ConsensusOutput::Role { term, leader, is_leader } => {
                    self.cx.renewals = match is_leader {
                        true => RenewalTimes::of_leader(self.cx.now),
                        false => RenewalTimes::default(),
                    };
                    self.out.view_changed();
                    if !is_leader && let Some(leader) = leader {
                        let text = format!("follows controller {leader} in term {term}");
                        self.out.event(Level::Info, "leader", None, text);
                    }
                    self.update_leader_role();
                    self.soft.local.announce();
                }
            }
        }
    }

    fn apply(&mut self, entry: &LogEntry) {
        let before = self.cx.ledger.audit().count;
        let head = Arc::clone(&self.cx.ledger.audit().head);
        self.apply_one(entry.index, entry.term, &entry.data);
        let audit = self.cx.ledger.audit();
        if audit.count > before {
            let index = entry.index;
            let term = entry.term;
            let data = entry.data.clone();
            let new = Arc::clone(&audit.head);
            let record = AuditRecord { index, term, before: head, head: new, data };
            self.out.push(Output::Audit(record));
        }
        if entry.kind == LogEntry::CHANGE && self.cx.ledger.index() == entry.index {
            self.change_controllers(entry.index);
        }
    }

    /// Passes the membership to Raft after the ledger has accepted or refused a change.
    fn change_controllers(&mut self, index: u64) {
        let ledger = &self.cx.ledger;
        let controllers = ledger.config().map(|config| ledger.members().membership(config));
        let has_learner =
            controllers.as_ref().is_some_and(|controllers| !controllers.learners.is_empty());
        if let Err(error) = self.consensus.changed(index, controllers) {
            return self.leave_consensus("state", error.to_string());
        }
        // A learner must start from a snapshot that lists it. Raft sends one only once the log's
        // first entry is compacted.
        if has_learner {
            let tail = self.tail().min(index - 1);
            self.consensus.compact(index, self.cx.ledger.pack().into(), tail);
        }
        self.update_leader_role();
    }

    /// Returns the number of entries to retain below a snapshot.
    fn tail(&self) -> u64 {
        u64::try_from(self.log_entries / 8).unwrap_or(u64::MAX).min(TAIL)
    }

    fn forget_removed_controllers(&mut self) {
        let cx = &self.cx;
        let roster = self.cx.roster();
        let stays = |id| roster.get(id).is_some() || roster.config().is_observer(id) || id == cx.me;
        self.soft.peers.keep(stays);
        self.soft.cards.keep(stays);
        let gone: Vec<_> = cx.distances.known().filter(|id| !stays(*id)).collect();
        self.cx.distances.forget(&gone);
    }

    pub(super) fn apply_one(&mut self, index: u64, term: u64, data: &[u8]) {
        if let Err(why) = self.soft.agreement.check_format(index, data) {
            self.leave_consensus("state", why);
        }
        if self.soft.agreement.is_halted() {
            return;
        }
        let (before, ruleset) = (self.cx.ledger.time(), self.cx.ledger.ruleset());
        self.cx
            .ledger
            .stand(self.cx.me.0 + self.cx.incarnation.0, self.cx.own_wall().unwrap_or_default());
        let applied = self.cx.ledger.apply(index, term, data);
        self.snapshot_due |= self.cx.ledger.ruleset() > ruleset;
        self.out.view_changed();
        // A first raise is not one of the office's proposals, because the office begins with it.
        let was_in_office = self.leader.leads();
        self.update_leader_role();
        if was_in_office && self.leader.leads() && !data.is_empty() {
            self.leader.on_commit(&self.cx, &mut self.out);
        }
        self.out.set_replaying(index <= self.history);
        log_first_raise(&self.cx, &mut self.out, ruleset);
        for change in applied {
            self.on_applied(&change);
            if self.leader.leads() {
                self.leader.on_applied(&self.cx, &mut self.out, change);
            }
        }
        self.out.set_replaying(false);
        if self.leader.leads() && self.cx.ledger.time() > before {
            self.leader.on_ledger_time(&self.cx.ledger);
        }
        if let Err(why) = self.soft.agreement.agree(&self.cx, &mut self.out, index) {
            self.leave_consensus("state", why);
        }
    }

    /// Passes a change to the components that every controller runs.
    fn on_applied(&mut self, change: &Applied) {
        match change {
            Applied::Configured => {
                self.adopt_config();
                self.soft.losses.keep(&self.cx.ledger);
                self.soft.served.keep(&self.cx.ledger);
                log_config(&self.cx.ledger, &mut self.out);
            }
            Applied::Members => self.forget_removed_controllers(),
            Applied::Asked(id) => {
                self.soft.local.on_asked(&self.cx, *id);
                self.briefs.brief_all(&self.cx.ledger);
            }
            Applied::Closed(id, _) => {
                self.soft.local.on_closed(*id);
                self.briefs.brief_all(&self.cx.ledger);
            }
            Applied::Voted(id, services) => {
                self.soft.local.on_voted(&self.cx, *id, services);
                self.briefs.brief_all(&self.cx.ledger);
            }
            Applied::Reported(observer, services) => {
                self.soft.local.on_reported(&self.cx, *observer, services);
                self.briefs.brief_reported(&self.cx.ledger, *observer);
            }
            Applied::Lost(observer) => {
                let text = format!("observer {observer} is unreachable: its votes do not count");
                self.out.event(Level::Warn, "observer", None, text);
                self.briefs.brief_reported(&self.cx.ledger, *observer);
                // This controller is evidently alive, and a report makes its votes count again.
                if *observer == self.cx.me {
                    self.soft.local.announce();
                }
            }
            Applied::Switchover(id) => {
                log_switchover(&self.cx.ledger, &mut self.out, *id);
                if !self.out.is_replaying() {
                    self.soft.losses.on_switchover(&self.cx, *id);
                }
            }
            Applied::Routed(group) | Applied::Shared(group) | Applied::Withdrawn(group) => {
                self.publishing.on_routed(group)
            }
            Applied::Lease(group) => {
                self.soft.holders.note_new_holders(&self.cx, group);
                self.soft.waits.on_lease(&self.cx.ledger, group);
            }
            Applied::Waits(group, index) => self.soft.waits.on_waits(&self.cx, group, *index),
            Applied::Ask(id) => log_approval_request(&self.cx.ledger, &mut self.out, *id),
            Applied::Alarm(id, phase) => log_alarm(&self.cx.ledger, &mut self.out, *id, *phase),
            Applied::Logins(controller, _) => self.logins.on_logged(&self.cx, *controller),
            Applied::GatewayRemoved(name) => {
                self.soft.gateways.remove(name);
                self.soft.losses.forget(name);
                self.soft.served.forget(name);
                self.soft.paths.remove(name);
            }
            Applied::Drill(id) => log_drill(&self.cx.ledger, &mut self.out, *id),
            Applied::Shift(id) => log_shift(&self.cx.ledger, &mut self.out, *id),
            Applied::Settled(key, outcome) => {
                self.requests.on_settled(&self.cx.ledger, &mut self.out, *key, outcome);
            }
            Applied::Guards
            | Applied::Database(_)
            | Applied::Waking(_)
            | Applied::Users(_)
            | Applied::DeviceAsked(..)
            | Applied::Evacuation(_)
            | Applied::Refused(..) => {}
        }
    }

    fn adopt_config(&mut self) {
        self.cx.ledger.share_config(&self.cx.file);
        self.forget_removed_controllers();
        self.soft.file.on_configured(&self.cx);
        self.soft.local.configure(&self.cx);
        self.soft.comparing.configure(&self.cx);
        self.soft.paths.configure(&self.cx);
        self.briefs.brief_in_full(&self.cx.ledger);
        self.publishing.on_configured();
    }

    pub(super) fn restore(&mut self, snapshot: &SnapshotRecord) {
        let ledger = Ledger::from_bytes(&snapshot.data)
            .unwrap_or_else(|error| panic!("a leader's snapshot must be readable here: {error}"));
        assert_eq!(ledger.index(), snapshot.index, "a snapshot holds the state at its index");
        let joins = std::mem::replace(&mut self.cx.ledger, ledger).index() == 0;
        if joins && mutants::active(Mutant::M99NewcomerHasWaited) {
            self.soft.waits.count_as_waited(&self.cx.ledger);
        }
        self.take_over_ledger();
        self.out.event(Level::Info, "snapshot", None, format!("took over at {}", snapshot.index));
    }

    /// Rebuilds the derived state after the whole ledger was replaced, at start or by a leader's
    /// snapshot.
    pub(super) fn take_over_ledger(&mut self) {
        self.out.view_changed();
        if let Err(why) = self.soft.agreement.check_rules(&self.cx.ledger) {
            self.leave_consensus("state", why);
        }
        self.adopt_config();
        let open: Vec<_> = self.cx.ledger.open_questions().map(|(id, _)| id).collect();
        self.soft.local.forget_closed(&self.cx.ledger);
        self.soft.waits.on_restored(&self.cx);
        for id in open {
            self.soft.local.on_asked(&self.cx, id);
        }
        self.requests.settle_from_ledger(&self.cx.ledger, &mut self.out);
    }

    /// Compacts the log into a snapshot of the ledger if one is due, or the log exceeds its limits.
    pub(super) fn compact(&mut self) {
        let is_due = std::mem::take(&mut self.snapshot_due);
        let long = self.consensus.log_entries() > self.log_entries;
        if !is_due && !long && self.consensus.log_bytes() <= limits::LOG_BYTES {
            return;
        }
        if self.participation.stands_apart() || self.cx.ledger.index() == 0 {
            return;
        }
        // Unapplied entries cannot be compacted. A snapshot that frees little would be rewritten
        // after every input.
        let tail = self.tail();
        let (entries, bytes) = self.consensus.reclaimable(self.cx.ledger.index(), tail);
        let enough = limits::COMPACTED_ENTRIES.min(self.log_entries / 4);
        if !is_due && entries < enough && bytes < limits::COMPACTED_BYTES {
            return;
        }
        let index = if mutants::active(Mutant::M17SnapshotAtCommit) {
            self.consensus.commit()
        } else {
            self.cx.ledger.index()
        };
        self.consensus.compact(index, self.cx.ledger.pack().into(), tail);
        self.run_consensus();
    }
}
