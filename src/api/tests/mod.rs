//! Tests of the API over real sockets.

mod access;
mod bounds;
mod client;
mod commands;
mod config;
mod console;
mod events;
pub(super) mod fixture;
mod hostile;
mod largest;
mod reads;
mod report_scope;
mod sessions;
mod watching;
mod wire;
