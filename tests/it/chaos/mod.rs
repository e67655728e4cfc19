//! Unit tests of the pure parts of the chaos suite (`tests/chaos`). The suite needs root and takes
//! minutes, but its checkers can be tested alone.

#[path = "../../chaos/admin_model.rs"]
mod admin_model;
#[path = "../../chaos/blame.rs"]
mod blame;
#[path = "../../chaos/linear.rs"]
mod linear;
#[path = "../../chaos/schedule.rs"]
mod schedule;
#[path = "../../chaos/witness.rs"]
mod witness;

mod admin_model_tests;
mod blame_tests;
mod linear_tests;
mod schedule_tests;
mod witness_tests;
