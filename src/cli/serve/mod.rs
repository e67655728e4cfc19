//! Commands that run a server process until it is stopped.

pub(crate) mod agent;
pub(crate) mod driver;
pub(crate) mod gateway;
mod guard;
pub(crate) mod node;
pub(crate) mod observer;
pub(crate) mod parent;
