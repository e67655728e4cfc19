//! The configuration in force, how it is replaced, and how two differ.

pub(super) mod apply;
pub(super) mod cluster;
pub(super) mod comparison;
pub(super) mod diff;
pub(super) mod kept;
pub(super) mod words;
