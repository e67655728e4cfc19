//! The observer role: health checks, reports and health votes.

pub(super) mod collect;
mod faults;
pub(super) mod liveness;
pub(super) mod machine;
pub(super) mod own_reports;
pub(super) mod remote;
pub(super) mod retransmit;
pub(super) mod seen;
pub(super) mod turn;
pub(super) mod unrunnable;
