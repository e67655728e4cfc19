//! Seeded random numbers by SplitMix64 (Steele, Lea, Flood: "Fast splittable pseudorandom number
//! generators", 2014). Each concern has its own stream, so that a change in one does not shift the
//! others.

use biplane_model::bits::{mix, next_splitmix};

/// The concern that a stream of random numbers serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u64)]
pub enum Stream {
    /// The kinds of fault in this seed, and all parameters.
    Swarm = 1,
    /// Delay, loss and duplication between controllers.
    Network = 2,
    /// Disk latencies, and the writes that survive a crash.
    Disk = 3,
    /// Offsets, rates and steps of clocks.
    Clock = 4,
    /// The timing of faults.
    Faults = 5,
    /// The latency of clients' requests and responses.
    Workload = 6,
    /// Round trips to planes, DNS and gateways.
    Planes = 7,
    /// The clients' requests and the nodes that they go to.
    Requests = 8,
    /// Faults of agents.
    Agents = 9,
    /// Faults of fencing devices.
    Devices = 10,
    /// Faults of switchover hooks.
    Programs = 11,
    /// Faults of gateways that hold leases.
    Carriers = 12,
    /// The safety rule, which constrains where two groups may be and how they move.
    Rules = 13,
    /// The theme of a run, which focuses its faults.
    Themes = 14,
    /// Lost disks and replacements of controllers.
    Members = 15,
    /// Restores and upgrades.
    Lifecycle = 16,
    /// Faults of users' paths.
    Paths = 17,
    /// Faults of drivers and their targets.
    Drivers = 35,
    /// The distance between sites.
    Distance = 40,
    /// Whether a run has a database, and its settings and faults.
    Databases = 41,
    /// The durations of a database's steps, and the delays between its agents.
    DatabaseTiming = 42,
    /// Whether a run has a standing split, and its percentages.
    Splits = 47,
    /// Whether a run has HTTP users, and their settings and faults.
    Users = 50,
    /// The requests of these users.
    UserRequests = 51,
    /// Whether a run has the theme `Operations`.
    Operations = 52,
    /// Requests and faults at the steps of operations.
    Reactions = 53,
    /// The results of the hook `wake`, and the times at which planes are scaled down.
    Wakings = 54,
    /// Faults of the receivers of alarms.
    Receivers = 55,
    /// Upgrades that finish, and upgrades, restores and replacements in one run.
    Upkeep = 56,
    /// Drills that inject faults into users' requests.
    FaultDrills = 57,
    /// Whether a run has the hook `wake`, or a second receiver of alarms.
    Features = 58,
    /// Whether gateways mirror requests.
    Mirrors = 59,
    /// The runs of a scenario file that a sample contains.
    Samples = 60,
}

/// One stream of random numbers.
#[derive(Clone, Debug)]
pub struct Rng(u64);

impl Rng {
    /// Creates the stream for a seed and a concern.
    pub const fn stream(seed: u64, stream: Stream) -> Self {
        Self(mix(seed ^ mix(stream as u64)))
    }

    /// Returns the next 64 bits.
    pub const fn draw(&mut self) -> u64 {
        next_splitmix(&mut self.0)
    }

    /// Returns a number in `0..bound`, or 0 if `bound` is 0.
    pub fn below(&mut self, bound: u64) -> u64 {
        let wide = u128::from(self.draw()) * u128::from(bound);
        u64::try_from(wide >> 64).unwrap_or(0)
    }

    /// Returns an index in `0..len`.
    pub fn place(&mut self, len: usize) -> usize {
        usize::try_from(self.below(len as u64)).unwrap_or(0)
    }

    /// Returns a number in `low..=high`.
    pub fn between(&mut self, low: u64, high: u64) -> u64 {
        low + self.below(high.saturating_sub(low).saturating_add(1))
    }

    /// Returns a number in `0..bound`, biased towards small values.
    pub fn small(&mut self, bound: u64) -> u64 {
        let first = self.below(bound);
        self.below(first.saturating_add(1))
    }

    /// Returns `true` with a probability of `per_mille` in 1,000.
    pub fn chance(&mut self, per_mille: u32) -> bool {
        per_mille > 0 && self.below(1000) < u64::from(per_mille)
    }

    /// Returns a random element of a non-empty slice.
    pub fn pick<'a, T>(&mut self, from: &'a [T]) -> &'a T {
        &from[self.place(from.len())]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_seeds_draw_equal_numbers_and_streams_differ() {
        let run = |stream| {
            let mut rng = Rng::stream(9, stream);
            (0..50).map(|_| rng.draw()).collect::<Vec<_>>()
        };
        assert_eq!(run(Stream::Network), run(Stream::Network));
        assert_ne!(run(Stream::Network), run(Stream::Disk));
    }

    #[test]
    fn draws_stay_within_bounds_and_reach_them() {
        let mut rng = Rng::stream(1, Stream::Faults);
        let drawn: Vec<u64> = (0..1000).map(|_| rng.between(3, 7)).collect();
        assert!((3..=7).all(|n| drawn.contains(&n)));
        assert!(drawn.iter().all(|n| (3..=7).contains(n)));
        assert_eq!(rng.below(0), 0);
        let hits = (0..1000).filter(|_| rng.chance(100)).count();
        assert!((60..140).contains(&hits), "{hits}");
    }
}
