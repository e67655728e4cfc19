//! Schedules confirmation rounds (questions), in which the observers check a group again.

pub(super) mod ask;
pub(super) mod standby;
pub(super) mod times;
