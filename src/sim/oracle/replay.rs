//! Oracle for guarantee P9 (replayable): the kernel is a pure function of its inputs. The inputs of
//! one process are recorded and fed to a fresh kernel, whose outputs must be identical, bit for
//! bit.

use biplane_kernel::consensus::PersistBatch;
use biplane_kernel::controller::{Boot, Controller, Input, Output, Response, View};
use biplane_kernel::ledger::AuditRecord;
use biplane_model::Moment;

use super::resumed::Resumed;
use crate::states::States;
use crate::trace::Digest;

/// Maximum number of recorded inputs. Later inputs are not checked.
const INPUTS_KEPT: usize = 60_000;
/// Number of inputs per chunk. A single growing list would be copied repeatedly.
const CHUNK_LEN: usize = 256;

/// The inputs of one process, and a digest of its outputs.
#[derive(Clone, Debug)]
pub struct Recorder {
    started: Moment,
    boot: Boot,
    /// The inputs, in chunks of `CHUNK_LEN`.
    inputs: Vec<Vec<(Moment, Input)>>,
    kept: usize,
    outputs: Digest,
    /// The digest of the outputs of the latest input.
    turn: Digest,
    states: States,
    full: bool,
}

impl Recorder {
    /// Starts recording a process that has just booted.
    pub fn new(started: Moment, boot: Boot) -> Self {
        Self {
            started,
            boot,
            inputs: Vec::new(),
            kept: 0,
            outputs: Digest::default(),
            turn: Digest::default(),
            states: States::default(),
            full: false,
        }
    }

    /// Records an input.
    pub fn took(&mut self, now: Moment, input: &Input) {
        if self.full {
            return;
        }
        self.end_turn();
        self.full = self.kept >= INPUTS_KEPT;
        if self.full {
            return;
        }
        self.kept += 1;
        match self.inputs.last_mut() {
            Some(piece) if piece.len() < CHUNK_LEN => piece.push((now, input.clone())),
            _ => {
                let mut piece = Vec::with_capacity(CHUNK_LEN);
                piece.push((now, input.clone()));
                self.inputs.push(piece);
            }
        }
    }

    /// Records an output of the latest input.
    pub fn gave(&mut self, output: &Output) {
        if !self.full {
            digest_whole(&mut self.turn, &mut self.states, output);
        }
    }

    /// Folds the outputs of the latest input into the overall digest.
    fn end_turn(&mut self) {
        let turn = std::mem::take(&mut self.turn);
        if !self.inputs.is_empty() {
            self.outputs.word(turn.value());
        }
    }

    /// Replays all recorded inputs on a fresh kernel.
    ///
    /// # Errors
    /// Returns a message if the outputs differ.
    pub fn replay(&self) -> Result<(), String> {
        let mut again = Controller::start(self.started, self.boot.clone())
            .map_err(|error| error.to_string())?;
        let mut outputs = Digest::default();
        let mut states = States::default();
        let (mut kinds, mut written) = (Vec::new(), Vec::new());
        let mut resumed = Resumed::new(self.boot.seed ^ self.boot.recovered.incarnation.0);
        for (number, (now, input)) in (0..).zip(self.inputs.iter().flatten()) {
            again.handle(*now, input.clone());
            let mut turn = Digest::default();
            kinds.clear();
            written.clear();
            while let Some(output) = again.poll() {
                digest_whole(&mut turn, &mut states, &output);
                kinds.push(output.kind());
                if let Output::Persist(batch) = output {
                    written.extend(batch.entries.iter().map(|it| it.data.clone()));
                }
            }
            outputs.word(turn.value());
            resumed.took(number, &again, (*now, input), turn).map_err(|why| {
                format!(
                    "{why}; at {now:?}, the original gave {kinds:?}, with the entries {written:?}"
                )
            })?;
        }
        let mut recorded = self.outputs;
        if !self.full {
            recorded.word(self.turn.value());
        }
        if outputs == recorded || self.inputs.is_empty() {
            return Ok(());
        }
        Err(format!(
            "node {} took {} inputs again, and gave other outputs",
            self.boot.me, self.kept
        ))
    }
}

/// Adds an output to a digest in full detail. `states` is the digest cache of the kernel that
/// emitted the output.
pub(super) fn digest_whole(into: &mut Digest, states: &mut States, output: &Output) {
    into.word(output.kind() as u64);
    match output {
        Output::Persist(batch) => digest_batch(into, batch),
        Output::Send { to, frame, traffic } => {
            into.word(to.0);
            into.word(*traffic as u64);
            into.bytes(frame);
        }
        Output::Probe(order) => into.value_of(order),
        Output::Publish(view) => digest_view(into, states, view),
        // The view in a read's reply is as large as the whole state, and earlier `Publish` outputs
        // already cover it.
        Output::Reply { id, response: Response::Read(view) } => {
            into.value_of(&(id.0, view.applied, view.term, &view.routes));
        }
        Output::Audit(AuditRecord { index, term, before, head, data }) => {
            into.word(*index);
            into.word(*term);
            into.value_of(&(before, head, data));
        }
        Output::WaitUntil(moment, timer) => into.value_of(&(moment, timer)),
        // These outputs are rare and not serialisable, so hash their debug text.
        Output::Perform(_) | Output::Reply { .. } | Output::Event(_) | Output::Measured { .. } => {
            into.text_of(format_args!("{output:?}"));
        }
    }
}

fn digest_batch(into: &mut Digest, batch: &PersistBatch) {
    let PersistBatch { number, snapshot, reset_log, first_index, entries, hard_state } = batch;
    into.value_of(&(number, snapshot, reset_log, first_index, entries, hard_state));
}

fn digest_view(into: &mut Digest, states: &mut States, view: &View) {
    let View {
        member,
        applied,
        term,
        leader,
        in_quorum,
        cut_off_since,
        heard: received,
        started,
        wall,
        cards,
        round_trips,
        cluster: _,
        routes,
        zones,
        ledger,
        gateways,
        holders,
        details,
        seen,
        apart,
        applied_by,
        warnings,
        upgrade: _,
        awaited: _,
        learned: _,
        paths: _,
        wiring: _,
        made: _,
    } = view;
    into.value_of(&(member, applied, term, leader, in_quorum));
    states.digest_shared(into, States::OTHERS, routes);
    states.digest_shared(into, States::OTHERS + 1, zones);
    states.digest(into, ledger);
    into.value_of(&(cut_off_since, received, started, wall, cards, round_trips));
    into.value_of(&(gateways, holders, details, seen, apart, applied_by, warnings));
}

/// Adds an output to a digest cheaply, with just enough detail to tell runs apart.
pub fn digest_output(into: &mut Digest, output: &Output) {
    match output {
        Output::Persist(batch) => {
            into.word(1);
            into.word(batch.number);
            for entry in &batch.entries {
                into.word(entry.index);
                into.word(entry.term);
                into.bytes(&entry.data);
            }
            if let Some(state) = batch.hard_state {
                into.word(state.term);
                into.word(state.vote);
                into.word(state.commit);
            }
            if let Some(snapshot) = &batch.snapshot {
                into.word(snapshot.index);
                into.bytes(&snapshot.data);
            }
        }
        Output::Send { to, frame, traffic } => {
            into.word(2 + ((*traffic as u64) << 8));
            into.word(to.0);
            into.bytes(frame);
        }
        Output::Probe(order) => {
            into.word(3);
            into.word(order.id.0);
            into.bytes(order.target.endpoint.host.as_bytes());
        }
        Output::Perform(order) => {
            into.word(4);
            into.word(order.id.0);
        }
        Output::Reply { id, response } => {
            into.word(5);
            into.word(id.0);
            digest_response(into, response);
        }
        Output::Publish(view) => {
            into.word(6);
            into.word(view.applied);
            into.word(view.term);
            into.word(u64::from(view.in_quorum));
            for route in view.routes.values() {
                into.bytes(route.plane.as_str().as_bytes());
                into.word(route.epoch.counter);
            }
        }
        Output::Event(event) => {
            into.word(7);
            into.bytes(event.text.as_bytes());
        }
        Output::Audit(record) => into.bytes(record.head.as_bytes()),
        Output::Measured { took, .. } => {
            into.word(9);
            into.word(u64::try_from(took.as_micros()).unwrap_or(u64::MAX));
        }
        Output::WaitUntil(moment, timer) => {
            into.word(8 + ((*timer as u64) << 8));
            into.word(moment.as_micros());
        }
    }
}

fn digest_response(into: &mut Digest, response: &Response) {
    match response {
        Response::Read(view) => into.word(view.applied),
        Response::Accepted { switchover, .. } => into.bytes(switchover.as_bytes()),
        Response::Done => into.word(1),
        Response::Configured { version, changed } => {
            into.word(*version);
            into.word(u64::from(*changed));
        }
        Response::ConfigPlan(plan) => into.word(plan.version),
        Response::Plan(plan) => into.bytes(plan.to.as_bytes()),
        Response::Refused(refusal) => into.bytes(refusal.why.to_string().as_bytes()),
        Response::Asked { ask } => into.word(ask.index),
        Response::Drill { drill } => into.word(drill.index),
        Response::Evacuation { evacuation } => into.word(evacuation.index),
        Response::Shift { shift } => into.word(shift.index),
        Response::Unknown { settle } => into.bytes(settle.as_bytes()),
        Response::Leases { refused } => into.word(refused.len() as u64),
        Response::Renewed(answers) => into.word(answers.len() as u64),
    }
}
