//! What-if replay: the health checks of a journal, given to a simulated cluster with another policy.
//!
//! `recording` reads the journal, `sight` works out what each observer saw, and `rerun` runs the simulator. `history` follows the
//! ledger of the real and of the simulated cluster in the same way, and `compare` puts the two side by side.
//!
//! All times here are milliseconds of the recording controller's wall clock.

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
pub use report::{Comparison, Course, Error, GroupComparison, Held, Moved, Outage};

/// Limits of a what-if replay.
pub mod limits {
    use std::time::Duration;

    /// Most probe results that a what-if replay keeps, at 16 bytes each. Equal results in a row count once.
    pub const SAMPLES: usize = 30_000_000;
    /// A longer gap in a journal is not simulated: the replay starts again after it, from the recorded state.
    pub const GAP: Duration = Duration::from_secs(120);
    /// The simulated cluster must reach the recorded state within this time, plus the time that its health checks need.
    pub const WARM_UP: Duration = Duration::from_secs(600);
    /// A what-if replay does not list shorter holds, such as the moment in which only one observer sees a failure.
    pub const SHORTEST_HOLD: Duration = Duration::from_secs(1);
}
