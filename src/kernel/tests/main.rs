//! Tests of the kernel that link against its library.
//!
//! A `#[cfg(test)]` module needs a second build of the whole kernel, which is too costly to
//! optimise. So every test that applies many entries or runs a cluster belongs here. The modules
//! `testing` of the ledger and the controller give read access to what is private.

#![allow(clippy::unwrap_used, clippy::unwrap_in_result, reason = "a fixture panics if it fails")]

mod controller;
mod insight;
mod ledger;
mod shift;
