//! Approval requests (asks), which operators approve or deny.

pub(super) mod answer;
pub(super) mod apply;
pub(super) mod ask;
