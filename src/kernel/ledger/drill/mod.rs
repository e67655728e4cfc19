//! Drills: their preconditions, steps and schedules.

pub(super) mod apply;
pub(super) mod command;
pub(super) mod data;
mod fault;
pub(super) mod journey;
pub(super) mod next;
pub(super) mod obstacles;
pub(super) mod relief;
pub(super) mod rewind;
pub(super) mod schedule;
pub(super) mod state;
pub(super) mod status;
