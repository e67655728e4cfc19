//! Access control: tokens, roles and failed logins.

pub(super) mod apply;
pub(super) mod effect;
pub(super) mod logout;
pub(super) mod person;
pub(super) mod proposer;
pub(super) mod rewind;
pub(super) mod token;
mod two_persons;
