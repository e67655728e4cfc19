//! The deterministic simulator. It runs the real kernel from
//! one seed, on a single thread with one event queue and virtual time. The network, disks, clocks,
//! planes, gateways and clients are fakes, and oracles check the kernel against the ground truth.
//!
//! `world` runs a simulation, `swarm` generates runs from seeds, and `scenario` parses runs from
//! text. `campaign` runs many seeds and counts coverage, `enumerate` tries each
//! fault at each step, and `picture` renders one run. `adopt` imports a user's own cluster, and
//! `trial` reports what can go wrong with its timers.

pub mod action;
pub mod adopt;
pub mod campaign;
pub mod certificates;
pub mod client;
pub mod clock;
pub mod cluster;
pub mod comparison;
pub mod counts;
pub mod cuts;
pub mod database;
pub mod disk;
pub mod distance;
pub mod drivers;
pub mod enumerate;
pub mod frame;
pub mod gateway;
mod hashed;
pub mod holders;
pub mod host;
pub mod lifecycle;
mod name_stream;
pub mod network;
pub mod oracle;
pub mod outages;
pub mod paths;
pub mod picture;
pub mod plane;
pub mod programs;
pub mod promise;
pub mod queue;
pub mod receivers;
pub mod rest;
pub mod rng;
pub mod scenario;
mod sent;
pub mod service;
pub mod shrink;
mod states;
pub mod store;
pub mod swarm;
pub mod trace;
pub mod trial;
mod troubles;
pub mod users;
pub mod ways;
pub mod workload;
pub mod world;
pub mod writers;
