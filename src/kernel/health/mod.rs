//! Health evaluation, without I/O. Probe results become an observer's reports and health votes
//! (ballots), and a quorum of those becomes a verdict.

mod debounce;
mod distance;
mod expression;
mod layout;
mod prober;
mod seen;
mod settings;
mod spread;
mod target;
mod verdict;

pub mod limits;

pub use debounce::Debounce;
pub use expression::{CheckState, evaluate};
pub use layout::probe_rate;
pub use prober::{Changes, Prober};
pub use seen::{CheckSeen, ObservedChecks, SampleSeen};
pub use settings::{Check, Require, Service};
pub use verdict::{Verdict, verdict};

biplane_model::text_fields!(Verdict);
