//! The URL of an HTTP service.

use http::Uri;

use crate::Endpoint;

/// The parsed URL of a webhook.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Url {
    /// Whether the URL uses `https`.
    pub tls: bool,
    /// A host name or an IP address.
    pub host: String,
    pub port: u16,
    /// Path and query.
    pub path: String,
}

/// The reason why a text is not a valid webhook URL.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{text}` is not the address of a webhook: {why}")]
pub struct UrlError {
    text: String,
    why: &'static str,
}

impl Url {
    /// Parses `http://HOST[:PORT]/PATH`, or the same with `https`. A user name or password is
    /// rejected, because it would be logged.
    ///
    /// # Errors
    /// Fails if the text is not such a URL.
    pub fn parse(text: &str) -> Result<Self, UrlError> {
        let wrong = |why| UrlError { text: text.to_owned(), why };
        let uri: Uri = text.parse().map_err(|_| wrong("it is not a URL"))?;
        let tls = match uri.scheme_str() {
            Some("https") => true,
            Some("http") => false,
            _ => return Err(wrong("it does not start with http:// or https://")),
        };
        let authority = uri.authority().ok_or_else(|| wrong("it names no host"))?;
        if authority.as_str().contains('@') {
            return Err(wrong(
                "a user or a password does not belong there: a receiver of alarms takes `basic_auth` in node.toml",
            ));
        }
        let host = authority.host();
        let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
        if bare.is_empty() {
            return Err(wrong("it names no host"));
        }
        let port = authority.as_str()[host.len()..].trim_start_matches(':');
        if !port.is_empty() && authority.port_u16().is_none_or(|port| port == 0) {
            return Err(wrong("its port is not a number from 1 to 65535"));
        }
        let port = authority.port_u16().unwrap_or(if tls { 443 } else { 80 });
        let path = uri.path_and_query().map_or("/", |path| path.as_str());
        Ok(Self { tls, host: bare.to_owned(), port, path: path.to_owned() })
    }

    pub fn endpoint(&self) -> Endpoint {
        Endpoint { host: self.host.clone(), port: self.port }
    }

    pub fn host_field(&self) -> String {
        let usual = if self.tls { 443 } else { 80 };
        let host =
            if self.host.contains(':') { format!("[{}]", self.host) } else { self.host.clone() };
        if self.port == usual { host } else { format!("{host}:{}", self.port) }
    }
}
