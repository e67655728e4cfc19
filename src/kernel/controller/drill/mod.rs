//! Drills: their dry runs and reports, what ends one early, and their schedules.

pub(super) mod abort;
pub(super) mod next;
pub(super) mod report;
pub(super) mod schedule;
pub(crate) mod stay;
