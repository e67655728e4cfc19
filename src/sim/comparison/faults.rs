//! The faults of one seed, as a sequence of a few episodes. An *episode* is a range of ten-second
//! windows in which one kind of fault is injected.
//!
//! The shared store is a dependency that the services of both planes use.

use std::ops::Range;

use serde::Serialize;

use super::ONE;
use crate::rng::Rng;

/// Number of episodes in one seed, not counting one of the kind `BadWhileLearning`.
const EPISODES: usize = 4;

/// The kind of fault in an episode.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// One service on one plane works 2 to 10 times slower.
    SlowService,
    /// All services of one plane work 2 to 10 times slower.
    SlowPlane,
    /// One service on one plane fails 5 to 100 % of its requests.
    FailingService,
    /// A slow service on one plane, while the shared store is slow.
    SlowServiceAndStore,
    /// The shared store is slow.
    SlowStore,
    /// One service, or all of them, get 2 to 10 times the work on both planes.
    SlowOnBoth,
    /// One service fails equally on both planes.
    FailingOnBoth,
    /// One service, or all of them, become permanently faster on one plane.
    Faster,
    /// One plane is slow or failing from the start, while the comparison learns, and then recovers.
    BadWhileLearning,
}

impl Kind {
    /// Returns the display name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::SlowService => "slow service",
            Self::SlowPlane => "slow plane",
            Self::FailingService => "failing service",
            Self::SlowServiceAndStore => "slow service and store",
            Self::SlowStore => "slow shared store",
            Self::SlowOnBoth => "slow on both planes",
            Self::FailingOnBoth => "failing on both planes",
            Self::Faster => "one plane gets faster",
            Self::BadWhileLearning => "bad while learning",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    /// Multiplies the time of the service's own work by this factor.
    Work(u64),
    /// Adds work on each plane: this factor times the service's original work.
    Extra(u64),
    /// Multiplies the shared store's latency by this factor.
    Store(u64),
    /// Fails this many requests per million.
    Failing(u64),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Fault {
    /// `None` for both planes.
    pub(super) plane: Option<usize>,
    /// `None` for all services.
    pub(super) service: Option<usize>,
    pub(super) effect: Effect,
}

impl Fault {
    pub(super) fn touches(&self, service: usize, plane: usize) -> bool {
        self.plane.is_none_or(|own| own == plane) && self.service.is_none_or(|own| own == service)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Episode {
    pub(super) kind: Kind,
    pub(super) windows: Range<u32>,
    /// The first fault determines the episode's plane and service.
    pub(super) faults: Vec<Fault>,
}

impl Episode {
    /// Returns the plane that the episode makes worse than the other, if any.
    pub(super) fn harmed(&self) -> Option<usize> {
        self.faults[0].plane.filter(|_| self.kind != Kind::Faster)
    }

    /// Returns whether the faults apply in `window`. A speed-up is permanent, because its end would
    /// look like a slowdown.
    pub(super) fn acts_in(&self, window: u32) -> bool {
        self.windows.contains(&window) || (self.kind == Kind::Faster && window >= self.windows.end)
    }

    /// Returns the window in which one plane improves, if that is part of the episode.
    pub(super) const fn improves_at(&self) -> Option<u32> {
        match self.kind {
            Kind::Faster => Some(self.windows.start),
            Kind::BadWhileLearning => Some(self.windows.end),
            _ => None,
        }
    }

    fn draw(rng: &mut Rng, kind: Kind, windows: Range<u32>, services: usize) -> Self {
        let plane = Some(rng.place(2));
        let service = Some(rng.place(services));
        let one_or_all = service.filter(|_| rng.chance(500));
        let factor = 2 * ONE + rng.small(8 * ONE);
        let slow = Effect::Work(factor);
        let failing = Effect::Failing(*rng.pick(&[50_000, 100_000, 200_000, 500_000, 1_000_000]));
        let store =
            Fault { plane: None, service: None, effect: Effect::Store(rng.between(3, 10) * ONE) };
        let fault = |plane, service, effect| Fault { plane, service, effect };
        let faults = match kind {
            Kind::SlowService => vec![fault(plane, service, slow)],
            Kind::SlowPlane => vec![fault(plane, None, slow)],
            Kind::FailingService => vec![fault(plane, service, failing)],
            Kind::SlowServiceAndStore => vec![fault(plane, service, slow), store],
            Kind::SlowStore => vec![store],
            Kind::SlowOnBoth => vec![fault(None, one_or_all, Effect::Extra(factor - ONE))],
            Kind::FailingOnBoth => vec![fault(None, service, failing)],
            Kind::Faster => vec![fault(plane, one_or_all, Effect::Work(rng.between(200, 600)))],
            Kind::BadWhileLearning => {
                vec![fault(plane, one_or_all, *rng.pick(&[slow, slow, failing]))]
            }
        };
        Self { kind, windows, faults }
    }
}

/// Returns the episodes of a seed, in order. Some seeds start with an episode of the kind
/// `BadWhileLearning`. The other episodes begin after at least 10 minutes, and a fifth of them
/// follow the previous one without a pause.
pub(super) fn draw(rng: &mut Rng, services: usize) -> Vec<Episode> {
    const KINDS: [Kind; 10] = [
        Kind::SlowService,
        Kind::SlowService,
        Kind::SlowPlane,
        Kind::FailingService,
        Kind::FailingService,
        Kind::SlowServiceAndStore,
        Kind::SlowStore,
        Kind::SlowOnBoth,
        Kind::FailingOnBoth,
        Kind::Faster,
    ];
    let windows = |rng: &mut Rng, low, high| u32::try_from(rng.between(low, high)).unwrap_or(0);
    let mut end = windows(rng, 60, 360);
    let mut episodes = Vec::new();
    if rng.chance(150) {
        let recovers = windows(rng, 10, end.into());
        episodes.push(Episode::draw(rng, Kind::BadWhileLearning, 0..recovers, services));
    }
    for _ in 0..EPISODES {
        let start = end + if rng.chance(200) { 0 } else { windows(rng, 6, 60) };
        end = start + windows(rng, 18, 60);
        let kind = *rng.pick(&KINDS);
        episodes.push(Episode::draw(rng, kind, start..end, services));
    }
    episodes
}
