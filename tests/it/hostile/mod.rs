//! Sends hostile input to the sockets of real processes. Afterwards they must serve as before, and
//! must have leaked no resources.

mod api;
mod descriptors;
mod dns;
mod gateway;
mod health;
mod member;
mod pull;
pub(crate) mod wire;
