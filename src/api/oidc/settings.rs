//! The settings of single sign-on: `[oidc]` in `controller.toml`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use biplane_model::{AccessRole, GroupName, MemberName, PersonId, TeamName};
use biplane_net::identity::{read_token, webhook_tls};
use openidconnect::IssuerUrl;
use openidconnect::url::{Host, Url};
use rustls::ClientConfig;

/// How a controller logs people in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OidcSettings {
    pub issuer: Issuer,
    pub client_id: String,
    /// The file with the client's secret. A public client has none.
    pub client_secret: Option<PathBuf>,
    /// The authorities for the provider's certificate. Defaults to the system's.
    pub ca: Option<PathBuf>,
    /// The scopes to request beside `openid`.
    pub scopes: Vec<String>,
    /// The claim whose values select a role.
    pub claim: String,
    /// The grant for each value of that claim.
    pub roles: BTreeMap<String, Grant>,
    /// How long a login lasts.
    pub lifetime: Duration,
    /// The consoles that browsers reach under another URL than the controller's `api` address.
    pub consoles: BTreeMap<MemberName, ConsoleUrl>,
}

/// A role, and the groups that it applies to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grant {
    pub role: AccessRole,
    /// Without these and `teams`, the role is for all groups.
    pub groups: BTreeSet<GroupName>,
    pub teams: BTreeSet<TeamName>,
}

impl OidcSettings {
    /// Checks the files that the settings name. They are read again for each use.
    ///
    /// # Errors
    /// Says which file cannot be used, and why.
    pub fn check_files(&self) -> Result<(), String> {
        self.secret()?;
        self.ca.as_ref().map_or(Ok(()), |_| self.tls().map(drop))
    }

    /// Reads the client's secret. An error omits the path, because that may be a pasted secret.
    pub(super) fn secret(&self) -> Result<Option<String>, String> {
        self.client_secret.as_deref().map(read_token).transpose().map_err(|_| {
            "`client_secret` in [oidc] must name a readable file that holds the secret and nothing else"
                .to_owned()
        })
    }

    pub(super) fn tls(&self) -> Result<Arc<ClientConfig>, String> {
        let tls = webhook_tls(self.ca.as_deref());
        let tls = tls.map_err(|error| format!("`ca` in [oidc]: {}", error.without_advice()))?;
        let none = "this host trusts no certificate authority: install ca-certificates, or set `ca` in [oidc]";
        tls.ok_or_else(|| none.to_owned())
    }

    pub(super) fn person(&self, subject: &str) -> PersonId {
        PersonId::new(self.issuer.0.as_str(), &self.client_id, subject)
    }
}

/// The provider's issuer URL, exactly as its ID tokens have it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Issuer(pub(super) IssuerUrl);

impl Issuer {
    pub(super) fn host(&self) -> &str {
        self.0.url().host_str().unwrap_or_default()
    }
}

impl FromStr for Issuer {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let issuer = IssuerUrl::new(text.trim().to_owned()).map_err(|_| "is not a URL")?;
        let url = issuer.url();
        if !is_protected(url) {
            return Err("must begin with https://, unless the provider is on this host");
        }
        if url.path().contains("/.well-known/") {
            return Err("is the URL of the discovery document: remove /.well-known/ and the rest");
        }
        if has_more_than_a_path(url) {
            return Err("must have no login, query or fragment");
        }
        Ok(Self(issuer))
    }
}

/// Returns whether requests to this URL are safe from others on the network.
pub(super) fn is_protected(url: &Url) -> bool {
    let is_local = match url.host() {
        Some(Host::Domain(name)) => name == "localhost",
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.is_loopback(),
        None => false,
    };
    url.scheme() == "https" || (url.scheme() == "http" && is_local)
}

fn has_more_than_a_path(url: &Url) -> bool {
    !url.username().is_empty()
        || [url.password(), url.query(), url.fragment()].iter().any(Option::is_some)
}

/// The origin of a console, spelled as browsers spell it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsoleUrl(String);

impl FromStr for ConsoleUrl {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let url = Url::parse(text.trim()).ok().filter(|url| url.scheme() == "https");
        let url = url.ok_or("is not a URL that begins with https://")?;
        if url.path() != "/" || has_more_than_a_path(&url) {
            return Err("must have only a host and a port");
        }
        // URLs allow characters that would change the meaning of a Content Security Policy.
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-._:[]".contains(c);
        if !url.host_str().is_some_and(|host| host.chars().all(is_plain)) {
            return Err("has no valid host name");
        }
        Ok(Self(url.origin().ascii_serialization()))
    }
}

impl fmt::Display for ConsoleUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
