//! The plane comparison. Every controller runs it on its own measurements; the leader raises the
//! alarm. Measurements are summed up in periods (windows).
//!
//! It informs operators. Only a group with `when_slow` acts on it.

pub(super) mod advice;
mod gateways;
mod group;
pub(super) mod learned;
mod load;
pub(super) mod mirror;
pub(super) mod part;
mod queries;
mod show;
pub(super) mod shown;
mod worse;
