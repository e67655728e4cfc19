//! Evacuations: all groups leave a plane.

pub(super) mod apply;
pub(super) mod back;
pub(super) mod command;
pub(super) mod leaving;
mod steps;
