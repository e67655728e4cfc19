//! Replays a controller's journal in a second kernel, under the recorded policy or another one.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "replay does file I/O; its kernel takes time from the journal"
)]

mod replay;
mod report;
mod run;
pub mod what_if;

#[cfg(test)]
mod tests;

pub use replay::replay;
pub use report::{Difference, Outcome, ReplayedEvent, Report, SegmentReport};
