//! Outages: since when a plane is out, what its checks saw, the record of each outage, and the totals of each month.

pub(super) mod downtime;
pub(super) mod faults;
pub(super) mod month;
pub(super) mod months;
pub(super) mod records;
pub(super) mod state;
pub(super) mod times;
pub(super) mod track;
