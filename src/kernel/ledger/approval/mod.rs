//! What people are asked to approve.

pub(super) mod answer;
pub(super) mod apply;
pub(super) mod ask;
