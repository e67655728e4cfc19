//! The proof that a plane can live alone and carry all users: isolation drills, site drills, and what
//! they leave on record. Since ruleset 13.

pub(super) mod apply;
pub(super) mod command;
mod next;
mod obstacles;
pub(super) mod proof;
mod search;
pub(super) mod state;
