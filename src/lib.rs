//! Biplane: a dual-plane failover controller.
//!
//! The modules stand in the order in which a decision travels; see `docs/architecture.md`.
//! Below the glass floor (everything in [`kernel`]) there is no clock, randomness, async, I/O,
//! float or hash order: time and effects are values.

pub use biplane_kernel::kernel;

pub use biplane_edge::edge;

pub use biplane_gateway::gateway;

pub use biplane_config::config;

pub use biplane_runtime::runtime;
pub use biplane_sim::sim;

pub use biplane_twin::twin;

pub use biplane_cli::cli;
