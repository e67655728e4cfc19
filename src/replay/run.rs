//! Feeds recorded inputs to one kernel, and compares its outputs.
//!
//! The inputs come from a replay journal. A segment is one of its files, and holds inputs in
//! compressed blocks. A checkpoint is a copy of the kernel's state.

use biplane_kernel::controller::{Controller, Input, Output, OutputDigest};
use biplane_model::{Moment, WallTime, whole_ms};
use biplane_storage::journal::{Beginning, Header, Turn, Turns};

use super::report::{Difference, ReplayedEvent, name_of};

/// Observes a replay.
pub(super) trait Listener {
    /// Called when a segment begins with this kernel.
    fn begins(&mut self, _header: &Header, _kernel: &Controller) {}

    /// Called before the kernel handles an input.
    fn takes(&mut self, _now: Moment, _input: &Input) {}

    /// Called for each output.
    fn gives(&mut self, _output: &Output) {}

    /// Called for each event that the kernel logs.
    fn on_logged(&mut self, _event: ReplayedEvent<'_>) {}

    /// Called after the kernel has handled an input, if its outputs matched the recording.
    fn turned(&mut self, _kernel: &Controller) {}
}

/// A kernel that is being replayed.
pub(super) struct Run<'a> {
    kernel: Controller,
    header: Header,
    now: Moment,
    /// The last wall clock reading, and the monotonic time at which it arrived.
    wall: (WallTime, Moment),
    /// The first known wall clock reading.
    pub(super) first_wall: WallTime,
    digest: OutputDigest,
    /// The number of inputs replayed so far.
    pub(super) inputs: u64,
    /// The number of inputs that remain in the current block.
    pub(super) left: usize,
    /// The kind of the input that is being handled.
    handling: &'static str,
    listener: &'a mut dyn Listener,
}

impl<'a> Run<'a> {
    pub(super) fn start(
        header: &Header,
        beginning: Beginning,
        listener: &'a mut dyn Listener,
    ) -> Result<Self, String> {
        let kernel = match beginning {
            Beginning::Boot(boot) => {
                Controller::start(header.begins, *boot).map_err(|error| error.to_string())?
            }
            Beginning::Kernel(kernel) => *kernel,
        };
        listener.begins(header, &kernel);
        Ok(Self {
            kernel,
            header: header.clone(),
            now: header.begins,
            wall: (header.wall, header.begins),
            first_wall: header.wall,
            digest: OutputDigest::default(),
            inputs: 0,
            left: 0,
            handling: "",
            listener,
        })
    }

    pub(super) fn wall(&self) -> WallTime {
        let (wall, at) = self.wall;
        if wall == WallTime::default() {
            return wall;
        }
        let since = whole_ms(self.now.since(at));
        WallTime(wall.0.saturating_add(since))
    }

    /// Replays a block of inputs, and stops at the first difference.
    pub(super) fn take(&mut self, turns: Turns) -> Result<(), Difference> {
        self.left = turns.turns.len();
        for turn in turns.turns {
            self.left -= 1;
            self.turn(turn)?;
        }
        let digest = self.digest.value();
        if digest == turns.digest {
            return Ok(());
        }
        let then = format!("digest {:016x}", turns.digest);
        let now = format!("digest {digest:016x}");
        Err(self.difference(None, then, now))
    }

    fn turn(&mut self, turn: Turn) -> Result<(), Difference> {
        let Turn { after, input, outputs } = turn;
        self.inputs += 1;
        self.handling = input.kind();
        let span = std::time::Duration::from_micros(after);
        self.now = self.now + span;
        if let Input::WallClock(wall) = &input {
            self.wall = (*wall, self.now);
            if self.first_wall == WallTime::default() {
                self.first_wall = *wall;
            }
        }
        self.listener.takes(self.now, &input);
        self.kernel.handle(self.now, input);
        let mut then = outputs.iter();
        let mut place = 0;
        while let Some(output) = self.kernel.poll() {
            place += 1;
            if let Output::Event(event) = &output {
                let at = self.wall();
                let input = self.header.inputs + self.inputs;
                self.listener.on_logged(ReplayedEvent {
                    member: self.header.member,
                    at,
                    input,
                    event,
                });
            }
            self.listener.gives(&output);
            let digest = OutputDigest::of(&output);
            self.digest.join(digest);
            let then = then.next();
            let now = Turn::note(output.kind(), digest);
            if then != Some(&now) {
                return Err(self.difference(Some(place), name_of(then), name_of(Some(&now))));
            }
        }
        if let missing @ Some(_) = then.next() {
            return Err(self.difference(Some(place + 1), name_of(missing), name_of(None)));
        }
        self.listener.turned(&self.kernel);
        Ok(())
    }

    fn difference(&self, output: Option<usize>, then: String, now: String) -> Difference {
        let input = self.header.inputs + self.inputs;
        Difference { input, kind: self.handling, at: self.wall(), output, then, now }
    }

    /// Returns the difference that describes a panic at the latest input.
    pub(super) fn panicked(&self, what: String) -> Difference {
        self.difference(None, "no panic".to_owned(), format!("a panic: {what}"))
    }

    /// Returns the current kernel as a checkpoint with which a segment could start.
    pub(super) fn kernel(&self) -> Option<Beginning> {
        self.kernel.copy().map(|kernel| Beginning::Kernel(Box::new(kernel)))
    }
}
