//! Distance between sites. It delays frames and DNS questions between controllers and observers, and lengthens their probes.

use biplane_kernel::domain::SiteName;

use super::queue::{MS, Micros};
use super::rng::Rng;

/// The round trip between sites. Unlike the weather, it lasts for the whole run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Distance {
    /// There and back; 0 for sites that are close together.
    pub round_trip: Micros,
    /// The only site that is far from the others. If none, all are far from each other.
    pub far: Option<SiteName>,
}

impl Distance {
    /// Draws one that the default timers support. In half of the draws, only one of `sites` is far.
    pub fn draw(rng: &mut Rng, sites: &[SiteName]) -> Self {
        let round_trip = *rng.pick(&[30, 100, 180, 300]) * MS;
        Self { round_trip, far: rng.chance(500).then(|| rng.pick(sites).clone()) }
    }

    /// The round trip between two sites.
    pub fn between(&self, one: &SiteName, other: &SiteName) -> Micros {
        let apart = one != other && self.far.as_ref().is_none_or(|far| far == one || far == other);
        if apart { self.round_trip } else { 0 }
    }
}
