//! Biplane: a dual-plane failover controller.
//!
//! The modules stand in the order in which a decision travels; see `docs/architecture.md`.
//! Below the glass floor (everything in [`kernel`]) there is no clock, randomness, async, I/O,
//! float or hash order: time and effects are values.

pub use biplane_kernel as kernel;

pub use biplane_edge as edge;

pub use biplane_gateway as gateway;

pub use biplane_config as config;

pub use biplane_runtime as runtime;
pub use biplane_sim as sim;

pub use biplane_twin as twin;

pub use biplane_cli as cli;
