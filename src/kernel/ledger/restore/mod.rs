//! Backups, and restoring a new cluster from one. A restored cluster keeps the history of the old
//! one, but shares no epoch, log index or controller id with it.

pub(super) mod apply;
mod audit_entry;
pub(super) mod backup;
pub(super) mod reads;
pub(super) mod record;
pub(super) mod replay;
