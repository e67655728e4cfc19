//! The comparison of the planes. Every controller runs it on its own measurements; the leader raises the alarm.
//!
//! It only informs people. No decision reads it.

pub(super) mod advice;
mod gateways;
mod group;
pub(super) mod learned;
mod load;
pub(super) mod part;
mod queries;
mod show;
pub(super) mod shown;
