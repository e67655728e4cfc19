//! Raises and clears alarms, and notifies receivers of them.

pub(super) mod bodies;
pub(super) mod conditions;
pub(super) mod database;
mod deadlines;
mod incident;
mod link;
pub(super) mod raise;
pub(super) mod receiver;
pub(super) mod send;
pub(super) mod site;
pub(super) mod watch;
pub(super) mod work;
