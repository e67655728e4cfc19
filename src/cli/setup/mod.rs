//! Commands that create, check and change configuration files.

pub(crate) mod check_files;
pub(crate) mod config;
pub(crate) mod config_check;
mod config_endpoints;
pub(crate) mod controller_file;
pub(crate) mod ignored;
pub mod init;
pub(crate) mod kubernetes;
pub(crate) mod member_text;
pub(crate) mod new_cluster;
pub(crate) mod programs;
pub(crate) mod public_site;
mod removals;
pub(crate) mod start_check;
mod submitted;
pub(crate) mod tls_files;
pub(crate) mod toml_values;
