//! Counts the partial outages of a run, and what became of them.
//!
//! In a partial outage the active plane passes its health checks, but at every running gateway the
//! other plane would serve users at least twice as well. It is cured if Biplane moves the users
//! because of it, and their next requests are served better.

use std::ops::AddAssign;

use biplane_model::labelled;

use super::queue::{MS, Micros, SECOND};
use super::service::{Quality, ServiceLevel};
use super::workload::ALL;

/// The time for which the requests after a move are compared with those before.
const CHECKED_FOR: Micros = SECOND;
/// The least difference in response time that makes a plane slow.
const NOTICEABLE: Micros = 10 * MS;

labelled! {
    /// How users suffer in a partial outage.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Symptom {
        Errors = "errors",
        Slowness = "slowness",
    }
}

impl Symptom {
    /// Returns the symptom of the users of `plane`, if the other plane would relieve it. Errors
    /// count from `max_errors` percent on.
    pub(crate) fn of(level: &ServiceLevel, plane: usize, max_errors: u8) -> Option<Self> {
        let everywhere = |holds: &dyn Fn(Quality, Quality) -> bool| {
            let mut gateways = level.running().peekable();
            gateways.peek().is_some() && gateways.all(|it| holds(it[plane], it[1 - plane]))
        };
        let least = u64::from(max_errors) * ALL / 100;
        if everywhere(&|here, there| here.failing >= least.max(2 * there.failing)) {
            return Some(Self::Errors);
        }
        everywhere(&|here, there| {
            here.failing >= there.failing && here.wait >= there.wait + there.wait.max(NOTICEABLE)
        })
        .then_some(Self::Slowness)
    }

    /// Returns the time that Biplane is given for a cure while nothing is in its way.
    const fn allowed(self) -> Micros {
        match self {
            // Half of it is for the proof, and half for the steps of the trial.
            Self::Errors => 30 * SECOND,
            Self::Slowness => 60 * SECOND,
        }
    }
}

labelled! {
    /// What became of a partial outage: it was cured, or this is why it was not.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Fate {
        Cured = "cured",
        /// It ended before the time for a cure was over.
        Brief = "ended early",
        /// A failed health check or an operator moved the users first.
        MovedOtherwise = "moved for another reason",
        /// The users were moved, and their next requests were served no better.
        NoBetter = "no better after the move",
        /// A freeze, an excluded target, the cooldown, the budget, a missing approval, or the pause
        /// between two shifts.
        Guard = "held by a guard",
        KeyOff = "key not set",
        UnsafeOnly = "only unsafe requests fail",
        HiddenFromChecks = "health checks are not slow",
        Proxy = "users share one address",
        OneGateway = "only one gateway runs",
        /// Controllers or their links had faults.
        Controllers = "controllers had faults",
        /// Nothing that is known was in the way.
        Missed = "missed",
    }
}

/// The moves and partial outages of some runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct UserCounts {
    /// The runs that have users.
    pub runs: u64,
    /// The switchovers for `max_errors` or `when_slow`.
    pub moves: u64,
    /// Those whose target was the worse plane when the route changed, however briefly.
    pub moves_to_worse: u64,
    outages: [[u64; Fate::ALL.len()]; Symptom::ALL.len()],
}

impl UserCounts {
    /// Returns the number of partial outages with this symptom and fate.
    pub const fn outages(&self, symptom: Symptom, fate: Fate) -> u64 {
        self.outages[symptom as usize][fate as usize]
    }

    /// Returns the number of all partial outages, and of the cured ones.
    pub fn all_and_cured(&self) -> (u64, u64) {
        let cured = self.outages.iter().map(|fates| fates[Fate::Cured as usize]).sum();
        (self.outages.iter().flatten().sum(), cured)
    }

    pub(crate) const fn count(&mut self, symptom: Symptom, fate: Fate) {
        self.outages[symptom as usize][fate as usize] += 1;
    }
}

impl AddAssign for UserCounts {
    fn add_assign(&mut self, other: Self) {
        self.runs += other.runs;
        self.moves += other.moves;
        self.moves_to_worse += other.moves_to_worse;
        let counts = self.outages.iter_mut().flatten().zip(other.outages.iter().flatten());
        counts.for_each(|(sum, more)| *sum += more);
    }
}

/// The first attempts of some users' requests.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Received {
    pub(crate) answered: u64,
    pub(crate) failed: u64,
    /// The sum of the response times.
    pub(crate) waited: Micros,
}

impl Received {
    fn is_better(self, before: Self, symptom: Symptom) -> bool {
        match symptom {
            Symptom::Errors => self.failed * before.answered < before.failed * self.answered,
            Symptom::Slowness => self.waited * before.answered < before.waited * self.answered,
        }
    }
}

impl AddAssign for Received {
    fn add_assign(&mut self, other: Self) {
        self.answered += other.answered;
        self.failed += other.failed;
        self.waited += other.waited;
    }
}

/// A partial outage that has no fate yet.
#[derive(Clone, Debug)]
pub(crate) struct Outage {
    pub(crate) symptom: Symptom,
    received: Received,
    /// For how long each obstacle was in the way. [`Fate::Missed`] stands for none.
    hindered: [Micros; Fate::ALL.len()],
}

impl Outage {
    pub(crate) fn new(symptom: Symptom) -> Self {
        Self { symptom, received: Received::default(), hindered: Default::default() }
    }

    /// Records that the outage went on for `span`.
    pub(crate) fn last(&mut self, span: Micros, received: Received, obstacle: Option<Fate>) {
        self.received += received;
        self.hindered[obstacle.unwrap_or(Fate::Missed) as usize] += span;
    }

    /// Returns why an outage that has ended by itself was not cured.
    pub(crate) fn excuse(&self) -> Fate {
        let allowed = self.symptom.allowed();
        let time = |fate: &Fate| self.hindered[*fate as usize];
        if time(&Fate::Missed) >= allowed {
            return Fate::Missed;
        }
        if self.hindered.iter().sum::<Micros>() < allowed {
            return Fate::Brief;
        }
        let obstacles = Fate::ALL.into_iter().filter(|fate| *fate != Fate::Missed);
        obstacles.max_by_key(time).unwrap_or(Fate::Missed)
    }
}

/// An outage whose users were just moved.
#[derive(Clone, Debug)]
pub(crate) struct Cure {
    pub(crate) outage: Outage,
    pub(crate) received: Received,
    /// For how long users have been served by the new plane.
    pub(crate) checked: Micros,
}

impl Cure {
    pub(crate) const fn is_checked(&self) -> bool {
        self.checked >= CHECKED_FOR
    }

    pub(crate) fn fate(&self) -> Fate {
        let is_better = self.received.is_better(self.outage.received, self.outage.symptom);
        if is_better { Fate::Cured } else { Fate::NoBetter }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn obstacle_excuses_only_an_outage_that_left_too_little_time() {
        let excuse = |free: Micros, frozen: Micros| {
            let mut outage = Outage::new(Symptom::Errors);
            outage.last(free * SECOND, Received::default(), None);
            outage.last(frozen * SECOND, Received::default(), Some(Fate::Guard));
            outage.excuse()
        };
        assert_eq!(excuse(4, 4), Fate::Brief);
        assert_eq!(excuse(29, 4), Fate::Guard);
        assert_eq!(excuse(30, 60), Fate::Missed);
    }
}
