//! The Patroni engine's part of `agent.toml`.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

use hyper::Uri;

use crate::login::{Login, Tls};

/// The settings of one site's Patroni cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PatroniSettings {
    /// A superuser of PostgreSQL.
    pub login: Login,
    /// The REST API of each member. The first one is on the agent's host.
    pub api: Vec<ApiUrl>,
    /// The user of the REST API. Its `tls` is not used.
    pub api_login: Option<Login>,
    /// The TLS settings for `https` URLs.
    pub api_tls: Option<Tls>,
    /// The port of PostgreSQL on the host of each URL.
    pub port: u16,
    /// Patroni's configuration file, with which `patronictl` reaches the DCS if no member answers.
    pub config: Option<PathBuf>,
    /// The program `patronictl`.
    pub patronictl: PathBuf,
    /// The command that starts Patroni on this host. If empty, the agent never starts it.
    pub start: Vec<String>,
    /// The directory of `pg_waldump`, if it is not in a usual place.
    pub bin_dir: Option<PathBuf>,
}

/// The address of one member's REST API.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiUrl {
    pub https: bool,
    /// A name or an IP address, without brackets.
    pub host: String,
    pub port: u16,
}

/// A text that is not the URL of a REST API. The text is left out, because it may hold a password.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("is not of the form http://HOST:PORT or https://HOST:PORT")]
pub struct ApiUrlError;

impl ApiUrl {
    pub(super) fn authority(&self) -> String {
        let Self { host, port, .. } = self;
        if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
    }
}

impl FromStr for ApiUrl {
    type Err = ApiUrlError;

    fn from_str(text: &str) -> Result<Self, ApiUrlError> {
        let uri: Uri = text.parse().map_err(|_| ApiUrlError)?;
        let https = match uri.scheme_str() {
            Some("http") => false,
            Some("https") => true,
            _ => return Err(ApiUrlError),
        };
        let host = uri.host().unwrap_or_default().trim_matches(['[', ']']).to_owned();
        if host.is_empty() || text.contains('@') || uri.path() != "/" || uri.query().is_some() {
            return Err(ApiUrlError);
        }
        Ok(Self { https, host, port: uri.port_u16().ok_or(ApiUrlError)? })
    }
}

impl fmt::Display for ApiUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", if self.https { "https" } else { "http" }, self.authority())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_needs_scheme_host_and_port_and_nothing_else() {
        for good in ["http://db1:8008", "https://[2001:db8::1]:8008"] {
            assert_eq!(good.parse::<ApiUrl>().unwrap().to_string(), good);
        }
        for bad in ["db1:8008", "http://db1", "http://a:b@db1:8008", "http://db1:8008/primary"] {
            assert_eq!(bad.parse::<ApiUrl>(), Err(ApiUrlError), "{bad}");
        }
    }
}
