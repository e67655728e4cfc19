//! Drills: dry runs, reports, abort conditions and schedules.

pub(super) mod abort;
pub(super) mod journey;
pub(super) mod next;
pub(super) mod report;
pub(super) mod schedule;
pub(crate) mod site;
pub(crate) mod stay;
