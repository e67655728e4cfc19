//! Gradual shifts: how the planes compare, and how far a shift is.

pub(super) mod compare;
pub(super) mod report;
pub(super) mod shown;
