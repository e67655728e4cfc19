//! The read model: pure renderings of the published state for operators and programs.

pub(super) mod agent_problems;
pub(super) mod conditions;
pub(super) mod database;
pub(super) mod dependencies;
pub(super) mod distance;
pub(super) mod explain;
pub(super) mod gauges;
pub(super) mod leases;
pub(super) mod members;
pub(super) mod names;
pub(super) mod overview;
pub(super) mod published;
mod readiness;
pub(super) mod receivers;
pub(super) mod show;
mod split;
pub(super) mod states;
pub(super) mod status;
pub(super) mod upgrade;
pub(super) mod waiting;
