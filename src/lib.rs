//! Biplane is a failover controller for services that run in two places (planes). Three controllers
//! watch both planes, and switch DNS and traffic by quorum.
//!
//! Most users need only the `biplane` binary and its HTTP API. This library holds their code.
//!
//! # For other programs
//!
//! | Task | Start at |
//! |---|---|
//! | Read and validate configuration | [`config::parse_cluster`] and the other parsers in [`config`] |
//! | Call a cluster's API | [`edge::api::client::ApiClient`] |
//! | Build requests and read responses | the bodies in [`edge::api`], documents such as [`kernel::controller::Status`], and the names in [`kernel::domain`] |
//! | Simulate failures | [`sim::scenario::Scenario`] for one run, [`sim::campaign`] for many seeds |
//!
//! This example simulates the loss of a plane, in virtual time and without a network:
//!
//! ```
//! use biplane::sim::scenario::Scenario;
//!
//! let text = "
//! seed 1
//! at 10s plane east dead
//! run 40s
//! must hold shop on west
//! ";
//! let scenario = Scenario::parse(text).expect("the scenario is valid");
//! assert!(scenario.run(false).passed());
//! ```
//!
//! These keep their shape. A new option comes as a new type or method, and a new type is
//! `#[non_exhaustive]`. A response may gain a field or a variant, and so may a parsed cluster or
//! scenario. The changelog then names it, so write `..` and `_` in patterns.
//!
//! # Internal
//!
//! Everything else is public because earlier versions have made it so. Its paths stay, but its
//! signatures and fields change between versions. Depend on `biplane`, not on the `biplane-*` crates, whose paths change too.
//!
//! - [`kernel`] makes all decisions. It is deterministic: time and effects are values.
//! - [`edge`] does the I/O: sockets, disks and processes.
//! - [`gateway`] proxies users' traffic to the active plane.
//! - [`runtime`] runs the kernel with real clocks and I/O.
//! - [`twin`] replays a controller's journal.
//! - [`cli`] is the command line.
//!
//! `docs/architecture.md` describes the crates behind these paths.

mod facade;

pub use facade::{cli, config, edge, gateway, kernel, runtime, sim, twin};
