//! A simulated host on a plane: an agent process with its own clock and disk, and the application
//! that it starts and stops.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::lease::{Agent, AgentInput, HookKind, Run};
use biplane_model::{Epoch, GroupName};

use super::clock::Clock;
use super::queue::{Micros, SECOND};
use super::rng::Rng;

/// Maximum extra delay of a refusal after a delay fault has ended.
const REFUSAL_EXTRA_DELAY: Micros = 6 * SECOND;

/// One host.
#[derive(Clone, Debug)]
pub struct Host {
    /// Index of the host's plane.
    pub plane: usize,
    /// The agent's state machine, or `None` while the process is dead. It is boxed because it is
    /// moved out and back for each input.
    pub machine: Option<Box<Agent>>,
    /// Number of agent processes started so far.
    pub life: u32,
    pub clock: Clock,
    /// The fenced epochs stored on disk.
    pub kept: BTreeMap<GroupName, Epoch>,
    /// The agent's earlier processes (runs) recorded on disk.
    pub ran: BTreeSet<Run>,
    /// The running applications, each with the epoch at which it was started. They can outlive the
    /// agent.
    pub runs: BTreeMap<GroupName, Epoch>,
    /// The running applications that are unsupervised, because the agent died, was paused, or its
    /// hooks hung. An agent can guarantee nothing for them.
    pub unwatched: BTreeSet<GroupName>,
    /// The running hooks, each with its kind, epoch and a unique number.
    pub hooks: BTreeMap<GroupName, (HookKind, Option<Epoch>, u64)>,
    /// Hooks hang until this time.
    pub hang_until: Micros,
    /// Stop hooks use all their allowed time until this time.
    pub last_until: Micros,
    /// The host can neither send nor receive until this time.
    pub cut_until: Micros,
    /// The agent reaches no controller until this time.
    pub shut_out_until: Micros,
    /// Incoming messages are delayed until this time.
    pub late_until: Micros,
    /// The time until which requests are duplicated, and the delay of the duplicates.
    pub echo: (Micros, Micros),
    /// The clock runs slow until this time.
    pub slow_until: Micros,
    /// The clock is stopped until this time. Only the bugs that are planted in the agent's clock
    /// (mutants) use this.
    pub stands_until: Micros,
    /// The clock's own drift, and that of the slowest clock in this simulation.
    pub rates: (i64, i64),
    /// The end of the current suspend, if any.
    pub asleep: Option<Micros>,
    /// A scheduled crash: the number of the agent's outputs until it happens, and the downtime
    /// after it.
    pub doom: Option<(u32, Micros)>,
    /// The inputs that queue up while the process is paused.
    pub pause: Option<Vec<AgentInput>>,
    /// Index of the node that the agent follows.
    pub follows: usize,
    /// The highest log index that the process has seen.
    pub newest: u64,
    /// Arrival time of the last table of leases sent to the agent, which keeps tables in order.
    pub shown: Micros,
    /// The time at which the agent wants to be woken.
    pub wake: Micros,
    /// The time of the wake-up event that is queued.
    pub wake_queued: Micros,
}

impl Host {
    /// Creates a host on a plane, with a random clock drift of at most `drift_ppm`.
    pub fn new(plane: usize, follows: usize, rng: &mut Rng, drift_ppm: i64) -> Self {
        let range = drift_ppm.unsigned_abs();
        let ppm = i64::try_from(rng.between(0, 2 * range)).unwrap_or(0) - drift_ppm;
        Self {
            plane,
            machine: None,
            life: 0,
            clock: Clock::new(0, rng.below(1_000 * SECOND), ppm),
            kept: BTreeMap::new(),
            ran: BTreeSet::new(),
            runs: BTreeMap::new(),
            unwatched: BTreeSet::new(),
            hooks: BTreeMap::new(),
            doom: None,
            hang_until: 0,
            last_until: 0,
            cut_until: 0,
            shut_out_until: 0,
            late_until: 0,
            echo: (0, 0),
            slow_until: 0,
            stands_until: 0,
            rates: (ppm, -drift_ppm),
            asleep: None,
            pause: None,
            follows,
            newest: 0,
            shown: 0,
            wake: Micros::MAX,
            wake_queued: Micros::MAX,
        }
    }

    /// Returns whether the agent's process exists.
    pub const fn lives(&self) -> bool {
        self.machine.is_some()
    }

    /// Returns whether the agent's process exists and is not paused.
    pub const fn is_awake(&self) -> bool {
        self.machine.is_some() && self.pause.is_none()
    }

    /// Returns whether messages to and from the controllers are lost.
    pub fn misses_controllers(&self, now: Micros) -> bool {
        self.cut_until.max(self.shut_out_until) > now
    }

    /// Returns whether the host is suspended.
    pub fn sleeps(&self, now: Micros) -> bool {
        self.asleep.is_some_and(|until| until > now)
    }

    /// Returns the extra delay of a message that would arrive now. A `refusal` would tell the agent
    /// that its lease is revoked (fenced), so it is held until the delay fault has ended, and may
    /// arrive after later messages.
    pub fn late(&self, now: Micros, refusal: bool, rng: &mut Rng) -> Micros {
        match self.late_until.saturating_sub(now) {
            0 => 0,
            left if refusal => left + rng.below(REFUSAL_EXTRA_DELAY),
            left => rng.below(left),
        }
    }

    /// Ends all timed faults. The process and its applications are not affected.
    pub const fn mend(&mut self) {
        (self.hang_until, self.last_until, self.cut_until, self.late_until) = (0, 0, 0, 0);
        (self.echo, self.slow_until, self.stands_until) = ((0, 0), 0, 0);
        self.asleep = None;
        self.shut_out_until = 0;
    }

    /// Sets the clock's rate according to the current faults.
    pub fn set_clock(&mut self, now: Micros) {
        let (own, slowest) = self.rates;
        let slow = if self.slow_until > now { slowest } else { own };
        self.clock.set_rate(now, if self.stands_until > now { -1_000_000 } else { slow });
    }

    /// Marks all running applications as unsupervised, until they are stopped and started again.
    pub fn unwatch(&mut self) {
        self.unwatched = self.runs.keys().cloned().collect();
    }
}
