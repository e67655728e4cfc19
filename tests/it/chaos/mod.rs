//! Unit tests of the pure parts of the chaos suite (`tests/campaigns/chaos`). The suite needs root and takes
//! minutes, but its checkers can be tested alone.

#[path = "../../campaigns/chaos/admin_model.rs"]
mod admin_model;
#[path = "../../campaigns/chaos/blame.rs"]
mod blame;
#[path = "../../campaigns/chaos/linear.rs"]
mod linear;
#[path = "../../campaigns/chaos/schedule.rs"]
mod schedule;
#[path = "../../campaigns/chaos/witness.rs"]
mod witness;

mod admin_model_tests;
mod blame_tests;
mod linear_tests;
mod schedule_tests;
mod witness_tests;
