//! Tracks gateway reports, and detects gateways that are silent, share a name, or follow a newer
//! route than the cluster knows.

pub(super) mod duplicates;
pub(super) mod newer;
pub(super) mod registry;
pub(crate) mod shown;
pub(super) mod silent;
