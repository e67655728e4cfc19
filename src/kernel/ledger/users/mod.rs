//! Acts on evidence that users fail while the health checks pass: errors that gateways have proven,
//! and a dead way in.

pub(super) mod errors;
pub(super) mod trial;
pub(super) mod way_in;
pub(super) mod withdrawn;

/// A key type that grants write access to the fields of `GroupState` that this directory's modules
/// own. Only those modules can construct it.
pub(crate) struct UsersKey(());
