//! The URL of an HTTP service: a receiver, a driver's target, Prometheus, Patroni or the identity
//! provider.
//!
//! `http` parses it. The crate `url` would rewrite paths and hosts, which must be sent as written.

use http::Uri;

use crate::Endpoint;

/// A parsed `http://` or `https://` URL. It has no `Display`, because its path may hold a secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Url {
    /// Whether the URL uses `https`.
    pub tls: bool,
    /// A host name, or an IP address without brackets.
    pub host: String,
    pub port: u16,
    /// Path and query.
    pub path: String,
}

/// A text that is not a valid URL of a webhook.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{text}` is not the address of a webhook: {}", self.why())]
pub struct UrlError {
    text: String,
    fault: UrlFault,
}

/// What is wrong with a URL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UrlFault {
    Syntax,
    Scheme,
    NoHost,
    /// It has a user or a password.
    Login,
    Port,
}

impl UrlError {
    /// Returns the fault, for a caller that words its own message.
    pub const fn fault(&self) -> UrlFault {
        self.fault
    }

    const fn why(&self) -> &'static str {
        match self.fault {
            UrlFault::Syntax => "it is not a URL",
            UrlFault::Scheme => "it does not start with http:// or https://",
            UrlFault::NoHost => "it names no host",
            UrlFault::Login => {
                "a user or a password does not belong there: a receiver of alarms takes `basic_auth` in controller.toml"
            }
            UrlFault::Port => "its port is not a number from 1 to 65535",
        }
    }
}

impl Url {
    /// Parses `http://HOST[:PORT]/PATH`, or the same with `https`. A user name or password is
    /// rejected, because it would be logged.
    ///
    /// # Errors
    /// Fails if the text is not such a URL.
    pub fn parse(text: &str) -> Result<Self, UrlError> {
        let wrong = |fault| UrlError { text: text.to_owned(), fault };
        let uri: Uri = text.parse().map_err(|_| wrong(UrlFault::Syntax))?;
        let tls = match uri.scheme_str() {
            Some("https") => true,
            Some("http") => false,
            _ => return Err(wrong(UrlFault::Scheme)),
        };
        let authority = uri.authority().ok_or_else(|| wrong(UrlFault::NoHost))?;
        if authority.as_str().contains('@') {
            return Err(wrong(UrlFault::Login));
        }
        let host = authority.host();
        let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
        if bare.is_empty() {
            return Err(wrong(UrlFault::NoHost));
        }
        let port = authority.as_str()[host.len()..].trim_start_matches(':');
        if !port.is_empty() && authority.port_u16().is_none_or(|port| port == 0) {
            return Err(wrong(UrlFault::Port));
        }
        let port = authority.port_u16().unwrap_or(if tls { 443 } else { 80 });
        let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
        Ok(Self { tls, host: bare.to_owned(), port, path: format!("{}{query}", uri.path()) })
    }

    pub fn endpoint(&self) -> Endpoint {
        Endpoint { host: self.host.clone(), port: self.port }
    }

    /// Returns the value of the `Host` header. A final dot is left out: it is meant for resolvers,
    /// and few servers recognise their name with it.
    pub fn authority(&self) -> String {
        let host = self.host.trim_end_matches('.').to_owned();
        Endpoint { host, port: self.port }.authority(self.tls)
    }

    /// Returns `SCHEME://HOST:PORT`.
    pub fn origin(&self) -> String {
        format!("{}://{}", if self.tls { "https" } else { "http" }, self.endpoint())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_gives_host_header_origin_and_request_target() {
        for (text, authority, origin, path) in [
            ("http://a.test", "a.test", "http://a.test:80", "/"),
            ("HTTPS://a.test.:8443/x?y=1#z", "a.test:8443", "https://a.test.:8443", "/x?y=1"),
            ("https://[::1]?y=1", "[::1]:443", "https://[::1]:443", "/?y=1"),
        ] {
            let url = Url::parse(text).unwrap();
            assert_eq!([url.authority(), url.origin(), url.path], [authority, origin, path]);
        }
    }

    #[test]
    fn each_mistake_has_its_fault() {
        for (text, fault) in [
            ("http://a b", UrlFault::Syntax),
            ("ftp://a.test", UrlFault::Scheme),
            ("http://:80", UrlFault::NoHost),
            ("http://ann:pw@a.test", UrlFault::Login),
            ("http://a.test:0", UrlFault::Port),
        ] {
            assert_eq!(Url::parse(text).unwrap_err().fault(), fault, "{text}");
        }
    }
}
