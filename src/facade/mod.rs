//! The paths that released versions offer under `biplane::`, wherever their items live now.
//!
//! Every item is listed by name, so a new `pub` item of a crate is no promise until it is added
//! here. Never remove a line. Former names are deprecated where Rust allows it. Enums, tuple structs
//! and traits keep all their uses only if they are renamed with `pub use`, on which `#[deprecated]`
//! has no effect. Former methods are in the `compat` module of their own crate.

#![allow(deprecated, reason = "former names refer to each other")]

pub mod cli;
pub mod config;
pub mod edge;
pub mod gateway;
pub mod kernel;
pub mod runtime;
pub mod sim;
pub mod twin;
