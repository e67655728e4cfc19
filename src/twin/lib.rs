//! Replays what a node has recorded. A crate of its own, so that the compiler keeps the floors apart.

use biplane_edge::edge;
use biplane_kernel::kernel;
#[cfg(test)]
use biplane_runtime::runtime;
use biplane_sim::sim;

#[path = "mod.rs"]
pub mod twin;
