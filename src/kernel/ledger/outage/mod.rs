//! Outages: when a plane failed, the errors of its checks, a record of each outage, and monthly
//! totals.

pub(super) mod downtime;
pub(super) mod faults;
pub(super) mod impact;
pub(super) mod month;
pub(super) mod months;
pub(super) mod records;
pub(super) mod rewind;
pub(super) mod state;
pub(super) mod times;
pub(super) mod track;
