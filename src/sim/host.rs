//! A plane's host: an agent's process with a clock and a disk of its own, and the application that it starts and stops.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::domain::{Epoch, GroupName};
use biplane_kernel::lease::{Agent, AgentInput, HookKind, Run};

use super::clock::Clock;
use super::queue::{Micros, SECOND};
use super::rng::Rng;

/// A refusal that is late may stray for so long beside.
const STRAYS: Micros = 6 * SECOND;

/// One host.
#[derive(Debug)]
pub struct Host {
    /// Which plane it stands on.
    pub plane: usize,
    /// Boxed: it is taken out and put back each turn. None while the process is dead.
    pub machine: Option<Box<Agent>>,
    /// Counts its processes.
    pub life: u32,
    /// Its clock.
    pub clock: Clock,
    /// What its disk has of fences.
    pub kept: BTreeMap<GroupName, Epoch>,
    /// The processes that ran here, as the disk has them.
    pub ran: BTreeSet<Run>,
    /// What runs, at the epoch at which it was started: the application, whatever became of the agent.
    pub runs: BTreeMap<GroupName, Epoch>,
    /// Of that, what nobody watches: its agent died, stood still, or its hooks did not end. An agent is only as good as that.
    pub unwatched: BTreeSet<GroupName>,
    /// The hooks under way: which, for which epoch, and a number of their own.
    pub hooks: BTreeMap<GroupName, (HookKind, Option<Epoch>, u64)>,
    /// Until when hooks do not end by themselves.
    pub hang_until: Micros,
    /// Until when hooks that stop something take all the time that they have.
    pub last_until: Micros,
    /// Until when it hears nobody and nobody hears it.
    pub cut_until: Micros,
    /// Until when it hears everything late.
    pub late_until: Micros,
    /// Until when what it says comes again, and how much later.
    pub echo: (Micros, Micros),
    /// Until when its clock is slow.
    pub slow_until: Micros,
    /// Until when its clock stands still: never, but for mutants of the clock that an agent reads.
    pub stands_until: Micros,
    /// The clock's own rate, and that of the slowest clock of this world.
    pub rates: (i64, i64),
    /// Until when it sleeps, if it does.
    pub asleep: Option<Micros>,
    /// How many more outputs it lives through, and for how long it is dead then.
    pub doom: Option<(u32, Micros)>,
    /// What waits while the process stands still.
    pub pause: Option<Vec<AgentInput>>,
    /// The node that it follows.
    pub follows: usize,
    /// The highest log index that its process knows of.
    pub newest: u64,
    /// What it shows came in order.
    pub shown: Micros,
    /// When it wants to be woken, and when it will be.
    pub wake: Micros,
    /// See `wake`.
    pub wake_queued: Micros,
}

impl Host {
    /// A host on a plane, whose clock runs wrong by no more than this.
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

    /// Whether the agent's process lives.
    pub const fn lives(&self) -> bool {
        self.machine.is_some()
    }

    /// Whether the agent lives, and does not stand still.
    pub const fn is_awake(&self) -> bool {
        self.machine.is_some() && self.pause.is_none()
    }

    /// Whether nothing runs there, because the host sleeps.
    pub fn sleeps(&self, now: Micros) -> bool {
        self.asleep.is_some_and(|until| until > now)
    }

    /// How much later a word reaches it that would now. What would tell it of a fence comes no sooner than the table that does, and
    /// perhaps when it has been told of more.
    pub fn late(&self, now: Micros, refusal: bool, rng: &mut Rng) -> Micros {
        match self.late_until.saturating_sub(now) {
            0 => 0,
            left if refusal => left + rng.below(STRAYS),
            left => rng.below(left),
        }
    }

    /// It is well from now on, but for what its process and its applications do.
    pub const fn mend(&mut self) {
        (self.hang_until, self.last_until, self.cut_until, self.late_until) = (0, 0, 0, 0);
        (self.echo, self.slow_until, self.stands_until) = ((0, 0), 0, 0);
        self.asleep = None;
    }

    /// Its clock runs from now on as it should by what befell it.
    pub fn set_clock(&mut self, now: Micros) {
        let (own, slowest) = self.rates;
        let slow = if self.slow_until > now { slowest } else { own };
        self.clock.set_rate(now, if self.stands_until > now { -1_000_000 } else { slow });
    }

    /// From now on nobody watches what runs, until it is stopped and started again.
    pub fn unwatch(&mut self) {
        self.unwatched = self.runs.keys().cloned().collect();
    }
}
