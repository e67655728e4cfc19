//! Replays a controller's journal in a second kernel (its "twin"), under the recorded policy or
//! another one. Layer F8.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "it reads files; the kernel inside gets its time from them"
)]

mod replay;
mod report;
mod run;
pub mod what_if;

#[cfg(test)]
mod tests;

pub use replay::replay;
pub use report::{Difference, Outcome, ReplayedEvent, Report, SegmentReport};
