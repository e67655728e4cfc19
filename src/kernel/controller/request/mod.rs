//! Handles client requests, from arrival to response.

pub(super) mod action;
pub(super) mod clients;
pub(super) mod configure;
pub(super) mod logins;
pub(super) mod reads;
pub(super) mod refusals;
pub(super) mod serve;
