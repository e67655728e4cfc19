//! Steers proxies, DNS servers and routers that are not Biplane's own.
//!
//! A driver writes the controllers' routes to them. Each kind of target implements [`Target`], and
//! [`drive`] makes the calls that the kernel's `Reconciler` asks for. With [`pull`], they ask a
//! controller for the routes instead.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::float_arithmetic,
    reason = "this crate does I/O, so it may use real clocks, sleeps and hash maps"
)]

mod addresses;
mod aws;
mod budget;
mod command;
mod disk;
mod drive;
mod external;
mod file;
mod haproxy;
mod http;
mod interface;
mod kubernetes;
pub mod limits;
pub mod pull;
mod replicas;
mod rfc2136;
mod route53;
mod settings;
mod template;
mod xml;

pub use addresses::{Addresses, Alias, Destination};
pub use aws::{CredentialSettings, parse_api_url, parse_container_url};
pub use disk::{LockError, lock_data_dir};
pub use drive::{Orders, drive, inspect};
pub use interface::{Reply, Target};
pub use route53::Accounts;
pub use settings::{
    FileSettings, HaproxySocket, Kind, KubernetesObject, KubernetesSettings, Rfc2136Settings,
    Route53Settings, TargetSettings, Transport,
};
pub use template::{Template, TemplateError};
