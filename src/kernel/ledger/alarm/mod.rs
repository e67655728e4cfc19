//! Alarms, and the notifications that their receivers get.

pub(super) mod apply;
pub(super) mod audience;
pub(super) mod chat;
pub(super) mod failover;
pub(super) mod format;
pub(super) mod incident;
pub(super) mod kind;
pub(super) mod receiver;
pub(super) mod site;
pub(super) mod state;
