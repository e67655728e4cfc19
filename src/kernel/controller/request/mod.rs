//! Requests of clients, from their arrival to their answer.

pub(super) mod action;
pub(super) mod clients;
pub(super) mod configure;
pub(super) mod logins;
pub(super) mod reads;
pub(super) mod refusals;
pub(super) mod serve;
