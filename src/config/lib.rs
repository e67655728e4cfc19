//! Parses `cluster.toml`, which is the same on every controller and is stored in the replicated log.
//! `biplane_runtime::config` parses the local files of processes with the same [`reader`].
//!
//! The parsers report all errors (faults) of a file at once, each with its file, line, a caret and
//! a suggested correction.

pub mod cluster;
mod cluster_text;
mod directory;
mod duration;
mod fault;
pub mod host;
pub mod limits;
mod member_lines;
mod origins;
mod place;
pub mod reader;
pub mod renamed;
mod size;
mod syntax;
pub mod taken;
mod text;

#[cfg(test)]
mod tests;

pub use cluster::{Checked, parse_cluster};
pub use cluster_text::{ClusterText, Places, is_joined, keys_of};
pub use directory::{Contents, Directory, PartFindings};
pub use duration::duration;
pub use fault::{Fault, Faults, Position};
pub use member_lines::with_members_of;
pub use place::line_of;
pub use renamed::{current_key, key_in_use};
pub use text::{ReadError, read_text, text_of};

/// The default port of an agent with a database, at which the other plane's agent and the health
/// checks reach it.
pub const AGENT_PORT: u16 = 7470;
