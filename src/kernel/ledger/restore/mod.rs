//! Backups, and the new cluster that is made of one. A restored cluster remembers the old one, and shares no epoch, log index
//! or member id with it.

pub(super) mod apply;
mod audit_entry;
pub(super) mod backup;
pub(super) mod reads;
pub(super) mod record;
pub(super) mod replay;
