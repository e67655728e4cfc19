//! Outages: since when a plane is out, and how many there were in each month, and how long they lasted.

pub(super) mod downtime;
pub(super) mod month;
pub(super) mod months;
pub(super) mod times;
pub(super) mod track;
