//! The engine's keys in `agent.toml`.

use std::fmt;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use biplane_model::Address;

use crate::login::Login;

/// How an agent reaches and starts the MySQL server on its host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MysqlSettings {
    /// The user for both servers. A replica also logs in to its source as this user.
    pub login: Login,
    pub local: LocalServer,
    pub start: Start,
    /// The data directory, which identifies the server's process. By default, the server is asked.
    pub data_dir: Option<PathBuf>,
    /// The program that saves a fork. By default, the one that was installed with the server.
    pub mysqlbinlog: Option<PathBuf>,
}

/// Where the server on this host accepts connections.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LocalServer {
    Address(Address),
    Socket(PathBuf),
}

impl Default for LocalServer {
    fn default() -> Self {
        Self::Address(SocketAddr::from((Ipv4Addr::LOCALHOST, 3306)).into())
    }
}

impl fmt::Display for LocalServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address(address) => address.fmt(f),
            Self::Socket(path) => path.display().fmt(f),
        }
    }
}

/// How a stopped server is started.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Start {
    /// By systemd.
    Unit(String),
    /// By a program and its arguments. It must exit, and leave the server running.
    Command(Vec<String>),
}

impl Default for Start {
    fn default() -> Self {
        Self::Unit("mysql".to_owned())
    }
}
