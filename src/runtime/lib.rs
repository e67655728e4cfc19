//! Runs a node around the kernel. A crate of its own, so that the compiler keeps the floors apart.

use biplane_config::config;
use biplane_edge::edge;
use biplane_gateway::gateway;
use biplane_kernel::kernel;

#[path = "mod.rs"]
pub mod runtime;
