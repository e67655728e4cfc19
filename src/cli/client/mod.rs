//! The client directory, which holds `client.toml` and the credentials, and the API client that is
//! built from its files.

pub(crate) mod client_dir;
pub(crate) mod known_generation;
pub(crate) mod reach;
