//! Switchovers in the ledger: their preconditions, steps and results.

pub(super) mod admit;
pub(super) mod apply;
pub(super) mod budget;
pub(super) mod checks;
pub(super) mod command;
pub(super) mod delay;
pub(super) mod failback;
pub(super) mod follows;
pub(super) mod hooks;
pub(super) mod kept;
pub(super) mod last_move;
pub(super) mod operator;
pub(super) mod passed_over;
pub(super) mod planned_stop;
pub(super) mod propose;
pub(super) mod public_endpoint;
pub(super) mod ratify;
pub(super) mod restore;
pub(super) mod sleep;
pub(super) mod state;
pub(super) mod step;
pub(super) mod user_hold;
pub(super) mod wake;
