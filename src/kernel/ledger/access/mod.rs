//! Tokens: who may come in, and as what.

pub(super) mod apply;
pub(super) mod proposer;
pub(super) mod token;
