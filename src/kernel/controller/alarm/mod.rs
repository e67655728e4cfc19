//! Alarms: what raises one, and how receivers are told.

pub(super) mod bodies;
pub(super) mod conditions;
mod link;
pub(super) mod raise;
pub(super) mod receiver;
pub(super) mod send;
pub(super) mod site;
pub(super) mod watch;
