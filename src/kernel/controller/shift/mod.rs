//! Gradual shifts: comparing the planes, and reporting progress.

pub(super) mod compare;
pub(super) mod report;
pub(super) mod shown;
