//! Commands that move users between planes, or decide whether they may move.

pub(crate) mod approvals;
pub(crate) mod drill;
pub(crate) mod evacuate;
pub(crate) mod follow;
pub(crate) mod freeze;
pub(crate) mod holder;
pub(crate) mod remove_gateway;
pub(crate) mod shift;
pub mod switch;
pub(crate) mod switchover;
mod team;
pub(crate) mod work;
