//! The kernel's thread. It takes an input, reads the clock, runs the state machine and dispatches
//! its outputs.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::thread::JoinHandle;
use std::time::Duration;

use biplane_io::telemetry::names::{HANDLE_SECONDS, STALL_SECONDS};
use biplane_kernel::controller::{Controller, Input, Output};
use biplane_model::{Moment, Timer};

use crate::clock::Clock;
use crate::limits::{BUSY_LOOP_TURNS, LONGEST_SLEEP, SHORTEST_SLEEP};
use crate::node::inbox::{Inbox, InboxPoll};
use crate::node::journal_recorder::JournalRecorder;

/// The state machine that the thread runs: the controller, or a test double.
pub trait Machine: Send + 'static {
    /// See [`Controller::handle`].
    fn handle(&mut self, now: Moment, input: Input);
    /// See [`Controller::poll`].
    fn poll(&mut self) -> Option<Output>;
    /// See [`Controller::copy`].
    fn copy(&self) -> Option<Controller>;
}

impl Machine for Controller {
    fn handle(&mut self, now: Moment, input: Input) {
        Self::handle(self, now, input);
    }

    fn poll(&mut self) -> Option<Output> {
        Self::poll(self)
    }

    fn copy(&self) -> Option<Controller> {
        Self::copy(self)
    }
}

/// Carries out the kernel's outputs. It is called on the kernel's thread and must never block.
pub trait OutputHandler: Send + 'static {
    /// Carries out any output except [`Output::WaitUntil`].
    fn carry_out(&mut self, output: Output);
}

/// The kernel's thread. It ends when its inbox is closed, or soon after this is dropped.
#[derive(Debug)]
pub struct KernelThread {
    inbox: Inbox,
    thread: Option<JoinHandle<()>>,
}

impl Drop for KernelThread {
    fn drop(&mut self) {
        self.inbox.close();
    }
}

impl KernelThread {
    /// Starts the state machine, with the wall clock as its first input. `recorder` records inputs
    /// and outputs for the replay journal.
    ///
    /// A panic aborts the whole process. A state machine that broke an invariant must not keep
    /// deciding, and everything that it acknowledged is on disk.
    pub fn start(
        inbox: Inbox,
        clock: Clock,
        machine: impl Machine,
        handler: impl OutputHandler,
        recorder: Option<JournalRecorder>,
    ) -> io::Result<Self> {
        inbox.wall_clock(clock.wall());
        let turns = KernelLoop { inbox: inbox.clone(), clock, machine, handler, recorder };
        let thread = std::thread::Builder::new()
            .name("kernel".to_owned())
            .spawn(move || or_abort("kernel", || turns.run()))?;
        Ok(Self { inbox, thread: Some(thread) })
    }

    /// Closes the inbox and waits for the thread to end.
    pub fn stop(mut self) {
        self.inbox.close();
        if let Some(thread) = self.thread.take() {
            // The thread catches its own panics, so the result carries no information.
            let _ = thread.join();
        }
    }
}

/// Runs `body`. If it panics, logs that and aborts the process.
pub(crate) fn or_abort(thread: &'static str, body: impl FnOnce()) {
    if catch_unwind(AssertUnwindSafe(body)).is_err() {
        tracing::error!(
            thread,
            "a thread that must not fail has panicked: this process exits. Everything that it acknowledged is on its disk. Start it again, and report the panic above"
        );
        std::process::abort();
    }
}

struct KernelLoop<M, H> {
    inbox: Inbox,
    clock: Clock,
    machine: M,
    handler: H,
    recorder: Option<JournalRecorder>,
}

/// The state machine's next wake-up time and the timer behind it.
struct Wake {
    moment: Moment,
    why: Option<Timer>,
    /// Number of consecutive timer turns that did not move the wake-up time into the future.
    busy_turns: u32,
}

impl<M: Machine, H: OutputHandler> KernelLoop<M, H> {
    fn run(mut self) {
        let mut wake = Wake { moment: self.clock.now(), why: None, busy_turns: 0 };
        loop {
            let due = wake.moment <= self.clock.now();
            // Inputs and the timer alternate when both are ready, so that neither starves.
            let taken = if due && wake.busy_turns == 0 {
                InboxPoll::Nothing
            } else {
                self.inbox.take(self.time_limit(&wake))
            };
            let input = match taken {
                InboxPoll::Input(input) => input,
                InboxPoll::Closed => return,
                InboxPoll::Nothing => {
                    let now = self.clock.now();
                    if now < wake.moment {
                        continue;
                    }
                    self.inbox.on_late_timer(now.since(wake.moment));
                    if !due {
                        metrics::histogram!(STALL_SECONDS).record(now.since(wake.moment));
                    }
                    Input::TimePassed
                }
            };
            let time_alone = input == Input::TimePassed;
            self.turn(input, &mut wake);
            self.track_busy_loop(time_alone, &mut wake);
        }
    }

    /// Counts turns in which the state machine asks to be woken again at once. Such a loop is
    /// throttled so that it cannot use a whole processor, and is logged.
    fn track_busy_loop(&self, time_alone: bool, wake: &mut Wake) {
        if !time_alone || wake.moment > self.clock.now() {
            wake.busy_turns = 0;
            return;
        }
        wake.busy_turns = wake.busy_turns.saturating_add(1);
        if wake.busy_turns == BUSY_LOOP_TURNS {
            tracing::warn!(timer = ?wake.why, "the controller's state machine is in a busy loop: please report this");
        }
    }

    /// Handles one input. `now` is read after the input was taken, so it is never earlier than the
    /// input's arrival.
    fn turn(&mut self, input: Input, wake: &mut Wake) {
        let kind = input.kind();
        let now = self.clock.now();
        if let Some(recorder) = &mut self.recorder {
            recorder.takes(now, &input);
        }
        self.machine.handle(now, input);
        // Send replies last, so that a client that reads right after its reply sees this turn's
        // view.
        let mut replies = Vec::new();
        while let Some(output) = self.machine.poll() {
            if let Some(recorder) = &mut self.recorder {
                recorder.gives(&output);
            }
            match output {
                // A moment in the past means at once, and must not count as a delay.
                Output::WaitUntil(at, why) => (wake.moment, wake.why) = (at.max(now), Some(why)),
                reply @ Output::Reply { .. } => replies.push(reply),
                output => self.handler.carry_out(output),
            }
        }
        replies.into_iter().for_each(|reply| self.handler.carry_out(reply));
        if let Some(recorder) = &mut self.recorder {
            recorder.turned(now, || self.machine.copy());
        }
        let took = self.clock.now().since(now);
        metrics::histogram!(HANDLE_SECONDS, "input" => kind).record(took);
    }

    fn time_limit(&self, wake: &Wake) -> Duration {
        let shortest = if wake.busy_turns == 0 { Duration::ZERO } else { SHORTEST_SLEEP };
        wake.moment.since(self.clock.now()).clamp(shortest, LONGEST_SLEEP)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;
    use std::os::unix::process::ExitStatusExt;
    use std::sync::mpsc;

    use biplane_kernel::controller::{Event, Level, RequestId, Response};

    use super::*;

    const PATIENCE: Duration = Duration::from_secs(20);
    const OFTEN: Duration = Duration::from_millis(5);

    /// Emits an event with the kind and time of each input, and asks to be woken at a fixed
    /// interval.
    struct EchoMachine {
        every: Duration,
        wake: Moment,
        outputs: VecDeque<Output>,
    }

    impl Machine for EchoMachine {
        fn handle(&mut self, now: Moment, input: Input) {
            assert_ne!(input, Input::DiskFailed("fall over".to_owned()));
            let kind = input.kind();
            let text = format!("{} {kind}", now.as_micros());
            let event = Event { level: Level::Debug, kind: "turn", text, group: None };
            self.outputs.push_back(Output::Event(event));
            if kind == "time" {
                self.wake = now + self.every;
            }
            self.outputs.push_back(Output::WaitUntil(self.wake, Timer::Probe));
        }

        fn poll(&mut self) -> Option<Output> {
            self.outputs.pop_front()
        }

        fn copy(&self) -> Option<Controller> {
            None
        }
    }

    struct EventCollector(mpsc::Sender<String>);

    impl OutputHandler for EventCollector {
        fn carry_out(&mut self, output: Output) {
            let Output::Event(event) = output else { panic!("only events: {output:?}") };
            let _ = self.0.send(event.text);
        }
    }

    /// Emits a reply before an event, like the kernel, which publishes at the end of a turn.
    struct ReplyFirstMachine(VecDeque<Output>);

    impl Machine for ReplyFirstMachine {
        fn handle(&mut self, now: Moment, input: Input) {
            let text = input.kind().to_owned();
            let output = Event { level: Level::Debug, kind: "turn", text, group: None };
            self.0.push_back(Output::Reply { id: RequestId(1), response: Response::Done });
            self.0.push_back(Output::Event(output));
            self.0.push_back(Output::WaitUntil(now + PATIENCE, Timer::Probe));
        }

        fn poll(&mut self) -> Option<Output> {
            self.0.pop_front()
        }

        fn copy(&self) -> Option<Controller> {
            None
        }
    }

    struct InOrder(mpsc::Sender<&'static str>);

    impl OutputHandler for InOrder {
        fn carry_out(&mut self, output: Output) {
            let reply = matches!(output, Output::Reply { .. });
            let _ = self.0.send(if reply { "answered" } else { "shown" });
        }
    }

    #[test]
    fn replies_are_sent_after_other_outputs_of_the_turn() {
        let (sender, received) = mpsc::channel();
        let inbox = Inbox::new();
        let hasty = ReplyFirstMachine(VecDeque::new());
        let thread = KernelThread::start(inbox.clone(), Clock, hasty, InOrder(sender), None);
        let thread = thread.unwrap();
        inbox.persisted(1);
        let order = [(); 2].map(|()| received.recv_timeout(PATIENCE).expect("a turn in time"));
        assert_eq!(order, ["shown", "answered"]);
        thread.stop();
    }

    fn parrot(every: Duration) -> (Inbox, KernelThread, mpsc::Receiver<String>) {
        let (sender, received) = mpsc::channel();
        let inbox = Inbox::new();
        let parrot = EchoMachine { every, wake: Moment::ZERO, outputs: VecDeque::new() };
        let thread =
            KernelThread::start(inbox.clone(), Clock, parrot, EventCollector(sender), None)
                .unwrap();
        (inbox, thread, received)
    }

    fn next(received: &mpsc::Receiver<String>) -> (u64, String) {
        let text = received.recv_timeout(PATIENCE).expect("a turn in time");
        let (micros, kind) = text.split_once(' ').unwrap();
        (micros.parse().unwrap(), kind.to_owned())
    }

    #[test]
    fn flood_of_inputs_does_not_starve_timer() {
        let (inbox, thread, received) = parrot(OFTEN);
        let mut kinds = Vec::new();
        let mut last = 0;
        while kinds.iter().filter(|kind| *kind == "time").count() < 5 {
            inbox.persisted(1);
            let (now, kind) = next(&received);
            assert!(now >= last, "the clock is read anew for each input");
            last = now;
            kinds.push(kind);
        }
        assert!(
            kinds.contains(&"persisted".to_owned()) && kinds.contains(&"wall-clock".to_owned())
        );
        thread.stop();
    }

    /// Takes long for each output, as a process does that gets too little processor time.
    struct Sluggish;

    impl OutputHandler for Sluggish {
        fn carry_out(&mut self, _: Output) {
            std::thread::sleep(4 * OFTEN);
        }
    }

    #[test]
    fn late_timer_counts_as_being_behind() {
        let inbox = Inbox::new();
        let echo = EchoMachine { every: OFTEN, wake: Moment::ZERO, outputs: VecDeque::new() };
        let thread = KernelThread::start(inbox.clone(), Clock, echo, Sluggish, None).unwrap();
        let (end, mut late) = (Clock.now() + PATIENCE, 0);
        // The first input also counts while it waits, so wait for many.
        while late < 10 {
            assert!(Clock.now() < end, "seen {late} times");
            late += usize::from(inbox.take_longest_behind() >= 2 * OFTEN);
            std::thread::sleep(8 * OFTEN);
        }
        thread.stop();
    }

    #[test]
    fn busy_timer_does_not_starve_inputs() {
        let (inbox, thread, received) = parrot(Duration::ZERO);
        inbox.stopping();
        let end = Clock.now() + PATIENCE;
        while next(&received).1 != "stopping" {
            assert!(Clock.now() < end, "the input starves");
        }
        thread.stop();
    }

    #[test]
    fn clock_is_read_after_the_input_was_taken() {
        let (inbox, thread, received) = parrot(OFTEN);
        for _ in 0..200 {
            let sent = Clock.now().as_micros();
            inbox.stopping();
            let handled =
                std::iter::repeat_with(|| next(&received)).find(|turn| turn.1 == "stopping");
            assert!(handled.unwrap().0 >= sent);
        }
        thread.stop();
    }

    #[test]
    fn panic_in_the_kernel_ends_the_process() {
        const CHILD: &str = "BIPLANE_TEST_KERNEL_PANIC";
        if std::env::var_os(CHILD).is_some() {
            let (inbox, _thread, _heard) = parrot(OFTEN);
            inbox.disk_failed("fall over".to_owned());
            std::thread::park();
        }
        let name = std::thread::current().name().unwrap().to_owned();
        let status = std::process::Command::new(std::env::current_exe().unwrap())
            .args(["--exact", &name])
            .env(CHILD, "1")
            .stdout(std::process::Stdio::null())
            .stderr(std::process::Stdio::null())
            .status()
            .unwrap();
        assert_eq!(status.signal(), Some(6), "SIGABRT, not {status}");
    }
}
