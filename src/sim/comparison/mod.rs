//! Tests the plane comparison on a model: services that call each other on two planes, under noisy
//! health checks, load and faults.
//!
//! As a controller does, the model adds each check's result to the kernel's
//! [`Window`](biplane_kernel::insight::Window), and each finished window to its
//! [`Comparison`](biplane_kernel::insight::Comparison). The model leaves out the cluster, so a
//! simulated day takes a fraction of a second. Factors are in thousandths. A window covers ten
//! seconds.

mod demand;
mod faults;
mod oracle;
mod probes;
mod run;
mod stack;

pub use faults::Kind;
pub use oracle::{Mistake, Outcome, Score};
pub use run::{calm_day, with_faults};

/// The factor 1.0, in thousandths.
const ONE: u64 = 1_000;
