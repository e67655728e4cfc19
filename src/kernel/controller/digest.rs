//! A short hash of the outputs for an input. The replay journal stores these hashes, and a replay
//! compares them.

use super::{Output, Response, View};
use crate::lease::RenewalReply;

/// A running hash of outputs. It detects diverging runs, but is not cryptographic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OutputDigest(u64);

impl Default for OutputDigest {
    fn default() -> Self {
        Self(0x243F_6A88_85A3_08D3)
    }
}

impl OutputDigest {
    /// Returns the hash so far.
    pub const fn value(self) -> u64 {
        let mixed = (self.0 ^ (self.0 >> 31)).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        mixed ^ (mixed >> 29)
    }

    const fn word(&mut self, word: u64) {
        self.0 = (self.0 ^ word).wrapping_mul(0x9E37_79B9_7F4A_7C15).rotate_left(29);
    }

    fn bytes(&mut self, bytes: &[u8]) {
        self.word(bytes.len() as u64);
        let (chunks, rest) = bytes.as_chunks();
        for chunk in chunks {
            self.word(u64::from_le_bytes(*chunk));
        }
        let mut last = [0; 8];
        for (to, from) in last.iter_mut().zip(rest) {
            *to = *from;
        }
        self.word(u64::from_le_bytes(last));
    }

    fn text(&mut self, text: &str) {
        self.bytes(text.as_bytes());
    }

    /// Mixes another digest into this one.
    pub const fn join(&mut self, other: Self) {
        self.word(other.0);
    }

    /// Returns the hash of one output, in time proportional to its size. A published snapshot
    /// (`View`) is as large as the state, so only the fields that identify it are hashed.
    pub fn of(output: &Output) -> Self {
        let mut digest = Self::default();
        digest.word(u64::from(output.kind() as u8));
        match output {
            Output::Persist(batch) => digest.persist(batch),
            Output::Send { to, frame, traffic } => {
                digest.word(to.0);
                digest.word(*traffic as u64);
                digest.bytes(frame);
            }
            Output::Probe(order) => {
                digest.word(order.id.0);
                digest.text(&order.target.endpoint.host);
                digest.word(u64::from(order.target.endpoint.port));
            }
            Output::Perform(order) => {
                digest.word(order.id.0);
                digest.text(&format!("{:?}", order.effect));
            }
            Output::Reply { id, response } => {
                digest.word(id.0);
                digest.response(response);
            }
            Output::Publish(view) => digest.view(view),
            Output::Event(event) => {
                digest.text(event.kind);
                digest.text(&event.text);
                digest.text(event.group.as_ref().map_or("", |group| group.as_str()));
            }
            // The entry's bytes were hashed when they were persisted.
            Output::Audit(record) => digest.text(&record.head),
            Output::Measured { took, .. } => {
                digest.word(u64::try_from(took.as_micros()).unwrap_or(u64::MAX));
            }
            Output::WaitUntil(moment, timer) => {
                digest.word(moment.as_micros());
                digest.word(*timer as u64);
            }
        }
        digest
    }

    fn persist(&mut self, batch: &crate::consensus::PersistBatch) {
        self.word(batch.number);
        self.word(batch.first_index.unwrap_or_default());
        self.word(u64::from(batch.reset_log));
        for entry in &batch.entries {
            self.word(entry.index);
            self.word(entry.term);
            self.bytes(&entry.data);
        }
        if let Some(state) = batch.hard_state {
            self.word(state.term);
            self.word(state.vote);
            self.word(state.commit);
        }
        if let Some(snapshot) = &batch.snapshot {
            self.word(snapshot.index);
            self.word(snapshot.term);
            self.bytes(&snapshot.data);
        }
    }

    fn response(&mut self, response: &Response) {
        match response {
            Response::Read(view) => self.view(view),
            Response::Accepted { switchover, repeated } => {
                self.text(switchover);
                self.word(u64::from(*repeated));
            }
            Response::Done => self.word(1),
            Response::Configured { version, changed } => {
                self.word(*version);
                self.word(u64::from(*changed));
            }
            Response::ConfigPlan(plan) => {
                self.word(plan.version);
                self.word(plan.all as u64);
            }
            Response::Plan(plan) => {
                self.text(&plan.to);
                plan.obstacles.iter().for_each(|obstacle| self.text(obstacle));
            }
            Response::Refused(refusal) => {
                self.text(&refusal.why.to_string());
                self.text(&refusal.next);
            }
            Response::Unknown { settle } => self.text(settle),
            Response::Asked { ask } => {
                self.word(ask.index);
                self.word(u64::from(ask.nth));
            }
            Response::Drill { drill } => {
                self.word(drill.index);
                self.word(u64::from(drill.nth));
            }
            Response::Evacuation { evacuation } => {
                self.word(evacuation.index);
                self.word(u64::from(evacuation.nth));
            }
            Response::Shift { shift } => {
                self.word(shift.index);
                self.word(u64::from(shift.nth));
            }
            Response::Leases { refused } => {
                self.word(refused.len() as u64);
                refused.values().for_each(|why| self.text(&why.to_string()));
            }
            Response::Renewed(answers) => self.answers(answers),
        }
    }

    fn answers(&mut self, answers: &[RenewalReply]) {
        for answer in answers {
            match answer {
                RenewalReply::Granted(renewal) => self.word(renewal.seq),
                RenewalReply::Refused(renewal, why) => {
                    self.word(renewal.seq);
                    self.text(&why.to_string());
                }
            }
        }
    }

    fn view(&mut self, view: &View) {
        self.word(view.applied);
        self.word(view.term);
        self.word(view.leader.map_or(0, |leader| leader.0));
        self.word(u64::from(view.in_quorum));
        self.word(view.cut_off_since.as_micros());
        self.word(view.wall.0);
        self.word(view.ledger.revision());
        self.text(&view.ledger.audit().head);
        self.word(view.gateways.len() as u64);
        view.heard.values().for_each(|at| self.word(at.as_micros()));
        view.apart.iter().for_each(|controller| self.word(controller.0));
        view.warnings.iter().for_each(|warning| self.text(warning));
    }
}
