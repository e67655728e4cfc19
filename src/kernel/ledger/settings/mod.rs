//! The cluster's configuration: its types, its replacement, and the differences between two
//! versions.

pub(super) mod apply;
pub(super) mod cluster;
pub(super) mod comparison;
pub(super) mod diff;
pub(super) mod kept;
pub(super) mod words;
