//! Runs the detection rules over a history. A crate of its own, because it computes, and the command line is not optimised.

use biplane_kernel::kernel;
#[cfg(test)]
use biplane_sim::sim;

#[path = "mod.rs"]
pub mod backtest;
