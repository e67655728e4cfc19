//! Carries users' traffic. A crate of its own, so that it alone is optimised for speed.

use biplane_edge::edge;
use biplane_kernel::kernel;

#[path = "mod.rs"]
pub mod gateway;
