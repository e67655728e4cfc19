//! Runs the turns of a controller. In a turn it handles one input, and its outputs are carried out.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};

use biplane_kernel::controller::{Input, Output, Size};
use biplane_model::Moment;

use super::World;
use super::event::Event;
use crate::action::CrashPoint;
use crate::counts::Class;
use crate::oracle;
use crate::queue::{MS, Micros, SECOND};
use crate::trace::{self, Note};

/// Maximum number of turns per simulated second. More than this means that a process is in a busy
/// loop.
const TURNS_PER_SECOND: u64 = 200_000;

/// The sizes of tables are checked after every applied entry, and in one of this many other turns.
const SIZES_EVERY: u64 = 7;

impl World {
    /// Gives a process an input, at once or when its pause ends.
    pub(super) fn feed(&mut self, place: usize, input: Input) {
        if let Input::Request(request) = &input {
            self.env.book.sent.actions.note(&request.action);
        }
        let node = &mut self.processes.nodes[place];
        if !node.lives() {
            return;
        }
        // The runtime gives a new process a turn before any message. In that turn it applies its
        // log, so that its first view has the routes.
        if std::mem::take(&mut node.is_new)
            && !matches!(input, Input::WallClock(_) | Input::TimePassed)
        {
            self.feed(place, Input::TimePassed);
            return self.feed(place, input);
        }
        let moment = node.clock.read(self.env.now);
        let Some(pause) = &mut node.pause else { return self.turn(place, moment, input) };
        if pause.after_read && pause.held.is_none() && pause.waiting.is_empty() {
            pause.held = Some((moment, input));
            self.env.see(Class::PauseAfterRead);
        } else {
            pause.waiting.push_back(input);
        }
    }

    /// Ends a pause. If the process had already read its clock for an input, it handles that input
    /// with the reading from before the pause.
    pub(super) fn resume(&mut self, place: usize) {
        let node = &mut self.processes.nodes[place];
        if node.pause.as_ref().is_some_and(|pause| pause.until > self.env.now) {
            return;
        }
        let Some(pause) = node.pause.take() else { return };
        if let Some(rate) = pause.rate {
            node.clock.set_rate(self.env.now, rate);
        }
        self.env.note(Note::Node(place, trace::GOES_ON));
        let life = self.processes.nodes[place].life;
        if let Some((moment, input)) = pause.held {
            self.turn(place, moment, input);
        }
        for input in pause.waiting {
            if self.processes.nodes[place].life == life {
                self.feed(place, input);
            }
        }
        self.processes.queue_wake(&mut self.env, place);
    }

    /// Runs one turn of the kernel, and carries out its outputs in order.
    fn turn(&mut self, place: usize, moment: Moment, input: Input) {
        self.turns += 1;
        if self.turns > (self.env.now / SECOND + 1) * TURNS_PER_SECOND {
            return self.env.report("busy", format!("node {} never waits", place + 1));
        }
        self.env.trace.digest.word(self.env.now);
        if self.env.params.trace {
            self.env.note(Note::Took(place, name_of(&input)));
        }
        let node = &mut self.processes.nodes[place];
        if let Some(recorder) = &mut node.recorder {
            recorder.took(moment, &input);
        }
        let Some(mut controller) = node.controller.take() else { return };
        let spare = std::mem::take(&mut self.outputs);
        let outputs = catch_unwind(AssertUnwindSafe(|| {
            controller.handle(moment, input);
            controller.take_outputs(spare)
        }));
        let outputs = match outputs {
            Ok(outputs) => outputs,
            Err(panic) => return self.processes.panicked(&mut self.env, place, panic.as_ref()),
        };
        let leads = controller.is_leader().then(|| controller.term());
        let mut large: Vec<Size> = Vec::new();
        let is_large = |size: &Size| size.is > size.at_most;
        let index = controller.ledger().index();
        let applied = std::mem::replace(&mut node.sized, index) != index;
        let counted = (applied && self.env.params.spare).then(|| controller.membership());
        if applied || self.turns.is_multiple_of(SIZES_EVERY) {
            controller.own_sizes(|size| large.extend(Some(size).filter(is_large)));
        }
        if applied {
            large.extend(controller.ledger_sizes().into_iter().filter(is_large));
        }
        node.controller = Some(controller);
        self.env.ask_of_turn(|oracle, _| oracle.turned(place, &large));
        self.outputs = self.carry_out_all(place, outputs);
        if let Some(controllers) = counted.filter(|_| self.processes.nodes[place].lives()) {
            self.env.ask_oracles(|oracle, book| {
                oracle.counts(book, place, &controllers, leads.is_some())
            });
        }
        self.env.draw(|picture, at| picture.led(at, place, leads.is_some()));
        if let Some(term) = leads {
            self.env.ask_of_turn(|oracle, book| oracle.led(book, place, term));
            self.env.watch.led(self.env.now, place, term, &mut self.env.counts);
        }
        self.processes.die_after_vote(&mut self.env, &mut self.dns, place);
        self.processes.queue_wake(&mut self.env, place);
    }

    /// Carries out the outputs of a turn, and returns the empty buffer for reuse.
    fn carry_out_all(&mut self, place: usize, mut outputs: VecDeque<Output>) -> VecDeque<Output> {
        let life = self.processes.nodes[place].life;
        if let Some(recorder) = &mut self.processes.nodes[place].recorder {
            for output in &outputs {
                recorder.gave(output);
            }
        }
        for output in outputs.drain(..) {
            oracle::digest_output(&mut self.env.trace.digest, &output);
            self.carry_out(place, output);
            if let Some((CrashPoint::AfterOutputs(left), down)) =
                &mut self.processes.nodes[place].doom
            {
                if *left == 0 {
                    let down = *down;
                    self.env.see(Class::CrashBetweenOutputs);
                    self.processes.crash_for(&mut self.env, &mut self.dns, place, down);
                } else {
                    *left -= 1;
                }
            }
            if self.processes.nodes[place].life != life {
                break;
            }
        }
        outputs
    }

    /// Handles a wake-up event: runs the process if its timer is due, or queues a later event.
    pub(super) fn woken(&mut self, place: usize) {
        if let Some(nth) = self.processes.observer_number(place) {
            return self.processes.wake_observer(&mut self.env, &self.planes, &mut self.idle, nth);
        }
        // Ignore a wake-up event that was superseded by one due sooner. If it queued a successor,
        // redundant events would never die out.
        if self.processes.nodes[place].wake_queued != self.env.now {
            return;
        }
        self.processes.nodes[place].wake_queued = Micros::MAX;
        if self.processes.nodes[place].pause.is_some() {
            return;
        }
        if self.processes.nodes[place].wake <= self.env.now {
            self.feed(place, Input::TimePassed);
        } else {
            self.processes.queue_wake(&mut self.env, place);
        }
    }

    /// Passes the wall clock to the process once a second, as the runtime does.
    pub(super) fn pass_wall(&mut self, place: usize) {
        if let Some(nth) = self.processes.observer_number(place) {
            return self.processes.pass_wall_to_observer(
                &mut self.env,
                &self.planes,
                &mut self.idle,
                nth,
            );
        }
        let node = &self.processes.nodes[place];
        let wall = node.clock.wall(self.env.now);
        let life = node.life;
        self.feed(place, Input::WallClock(wall));
        if self.processes.nodes[place].life == life {
            let at = self.env.now + 1000 * MS;
            self.env.queue.put(at, Event::WallClock { node: place, life });
        }
    }
}

const fn name_of(input: &Input) -> &'static str {
    match input {
        Input::TimePassed => "time passed",
        Input::Peer { .. } => "a frame",
        Input::PeerUnreachable(_) => "unreachable",
        Input::BulkSent { .. } => "bulk sent",
        Input::Persisted { .. } => "persisted",
        Input::DiskFailed(_) => "disk failed",
        Input::Probed(_) | Input::ProbedMany(_) => "probed",
        Input::Receipt(_) => "receipt",
        Input::Request(_) => "request",
        Input::Hint(_) => "hint",
        Input::Gateway(_) | Input::GatewayWithUsers(_) => "gateway",
        Input::WallClock(_) => "wall clock",
        Input::LoginsFailed { .. } => "logins failed",
        Input::Stopping => "stopping",
        Input::ClusterFile(_) => "cluster file",
        Input::Credentials { .. } => "credentials",
        Input::Upkeep(_) => "upkeep",
        Input::CarrierPaths(_) | Input::OwnPaths(_) | Input::Crossings(_) => "paths",
    }
}
