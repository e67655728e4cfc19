//! What-if replay: feeds the health checks of a journal to a simulated cluster with another policy.
//!
//! A policy is a whole cluster configuration here. A stretch is a part of the journal without a
//! long gap.
//!
//! `recording` reads the journal, `sight` infers what each observer saw, and `rerun` runs the
//! simulator. `history` extracts moves and holds from the ledger (the replicated state) of both the
//! real and the simulated cluster, and `compare` compares the two.
//!
//! The recording controller is the one that wrote the journal. Times are milliseconds of its wall
//! clock, except those of type `Micros`, which belong to the simulator.

mod compare;
mod history;
mod operators;
mod probes;
mod recording;
mod report;
mod reports;
mod rerun;
mod sight;
mod spans;

#[cfg(test)]
mod tests;

pub use compare::compare;
pub use recording::Recording;
pub use report::{Comparison, Course, Error, GroupComparison, HoldPeriod, Moved, Outage};

/// Limits of a what-if replay.
pub mod limits {
    use std::time::Duration;

    /// Maximum number of probe results in a what-if replay, at 16 bytes each. Consecutive equal
    /// results count once.
    pub const SAMPLES: usize = 30_000_000;
    /// Longest gap in a journal that a what-if replay simulates. After a longer one, it starts
    /// again from the recorded state.
    pub const GAP: Duration = Duration::from_secs(120);
    /// Maximum time for the simulated cluster to reach the recorded state, in addition to the time
    /// that its health checks need.
    pub const WARM_UP: Duration = Duration::from_secs(600);
    /// Shortest delay of a failover (hold) that a what-if replay lists. This omits the moment in
    /// which only one observer sees a failure.
    pub const SHORTEST_HOLD: Duration = Duration::from_secs(1);
}
