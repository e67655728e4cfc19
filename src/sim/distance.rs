//! Models the distance between sites. It delays frames and DNS queries between controllers and
//! observers, and lengthens their health checks.

use biplane_model::SiteName;

use super::queue::{MS, Micros};
use super::rng::Rng;

/// The round-trip time between sites. Unlike network faults, it lasts for the whole run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Distance {
    /// Zero for sites that are close together.
    pub round_trip: Micros,
    /// The only site that is far from the others. With `None`, all are far from each other.
    pub far: Option<SiteName>,
}

impl Distance {
    /// Generates a distance that the default timers support. In half of the cases, only one of
    /// `sites` is far.
    pub fn draw(rng: &mut Rng, sites: &[SiteName]) -> Self {
        let round_trip = *rng.pick(&[30, 100, 180, 300]) * MS;
        Self { round_trip, far: rng.chance(500).then(|| rng.pick(sites).clone()) }
    }

    /// Returns the round-trip time between two sites.
    pub fn between(&self, one: &SiteName, other: &SiteName) -> Micros {
        let apart = one != other && self.far.as_ref().is_none_or(|far| far == one || far == other);
        if apart { self.round_trip } else { 0 }
    }
}
