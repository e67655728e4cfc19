//! The command line. A crate of its own, so that it is built without optimisation: it mostly waits.

use biplane_backtest::backtest;
use biplane_config::config;
use biplane_edge::edge;
use biplane_gateway::gateway;
use biplane_kernel::kernel;
use biplane_runtime::runtime;
use biplane_sim::sim;
use biplane_twin::twin;

#[path = "mod.rs"]
pub mod cli;
