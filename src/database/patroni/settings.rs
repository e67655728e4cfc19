//! The Patroni engine's part of `agent.toml`.

use std::path::PathBuf;

use biplane_model::Url;

use crate::login::{Login, Tls};

/// The settings of one site's Patroni cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PatroniSettings {
    /// A superuser of PostgreSQL.
    pub login: Login,
    /// The REST API of the member on the agent's host. Further ones make this the site's only agent.
    pub api: Vec<Url>,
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
    /// The unlogged tables, the databases with such tables, and the logical slots that a move may lose.
    pub disposable: Vec<String>,
}

impl PatroniSettings {
    /// Returns whether any other member has its own agent. `start` is for a site with one member.
    pub(super) const fn names_only_own_member(&self) -> bool {
        self.api.len() == 1 && self.start.is_empty()
    }
}

/// A text that is not the URL of a REST API. The text is left out, because it may hold a password.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("is not of the form http://HOST:PORT or https://HOST:PORT")]
pub struct ApiUrlError;

/// Parses the address of one member's REST API.
///
/// # Errors
/// Fails unless the text has a scheme, a host and a port, and nothing else.
pub fn parse_api_url(text: &str) -> Result<Url, ApiUrlError> {
    let url = Url::parse(text).map_err(|_| ApiUrlError)?;
    // Patroni's usual port is not that of HTTP, so a missing one is a mistake.
    let has_port = text.trim_end_matches('/').ends_with(&format!(":{}", url.port));
    if has_port && url.path == "/" { Ok(url) } else { Err(ApiUrlError) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_needs_scheme_host_and_port_and_nothing_else() {
        for good in ["http://db1:8008", "https://[2001:db8::1]:8008"] {
            assert_eq!(parse_api_url(good).unwrap().origin(), good);
        }
        for bad in ["db1:8008", "http://db1", "http://a:b@db1:8008", "http://db1:8008/primary"] {
            assert_eq!(parse_api_url(bad), Err(ApiUrlError), "{bad}");
        }
    }
}
