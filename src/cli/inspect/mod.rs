//! Commands that show the state of a running cluster.

pub(crate) mod compare;
pub(crate) mod dependencies;
pub(crate) mod events;
pub mod explain;
pub(crate) mod ready;
pub(crate) mod status;
pub(crate) mod summary;
pub(crate) mod trouble;
