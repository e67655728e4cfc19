//! Diagnostic rules: the plane comparison, likely culprits, unusual values and capacity.
//!
//! The plane comparison measures each service on both planes in fixed periods (windows), and learns
//! its usual latency and failure rate. A problem that it confirms is called a finding. Services are
//! identified by index, and the two planes as 0 and 1. All rules use integer arithmetic and accept
//! any input. None of them moves traffic.

mod capacity;
mod comparison;
mod culprits;
mod failures;
mod finding;
mod jump;
mod latency;
mod level;
mod load;
mod range;
mod sample;
mod usual;
mod window;

pub use capacity::{Capacity, CapacityTracker, Served};
pub use comparison::{Comparison, LEARNING_WINDOWS, WINDOW_SECONDS};
pub use culprits::{Calls, Culprit, MAX_CULPRITS, culprits};
pub use finding::{Assessment, Finding, Signal};
pub use range::{Range, Side, Unusual};
pub use window::{Reading, Window};

/// Private items that `src/kernel/tests` checks.
#[doc(hidden)]
pub mod testing {
    pub use super::level::{DOUBLING, from_level, level};
}
