//! An HTTP proxy, and tunnels through it with `CONNECT` (RFC 9110, 9.3.6). The proxy resolves the
//! service's name, because hosts behind a proxy often have no public DNS.

use std::str::FromStr;

use biplane_model::{BasicAuth, Endpoint, RequestFields};
use bytes::Bytes;
use http_body_util::Empty;
use hyper::client::conn::http1;
use hyper::header::{AUTHORIZATION, HOST, HeaderValue, PROXY_AUTHENTICATE, PROXY_AUTHORIZATION};
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::time::{Instant, timeout_at};

use super::connect_directly;
use crate::headers::{HeaderError, RequestHeaders};
use crate::names::{Names, Unconnected};
use crate::stream::Stream;
use biplane_model::Network;

/// Maximum size of the head of a proxy's response, in bytes.
const HEAD_BYTES: usize = 16 << 10;

/// The table `[proxy]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proxy {
    pub address: Endpoint,
    pub basic_auth: Option<BasicAuth>,
    /// The hosts that are reached directly.
    pub except: Vec<Exception>,
}

/// An entry in a list of hosts, such as those that are reached without the proxy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Exception {
    /// A name and all names below it, in lower case and without the final dot.
    Domain(String),
    /// Hosts that are written as an IP address. Names are not resolved for this comparison.
    Network(Network),
}

/// The reason why a proxy opened no tunnel. Each text continues "the proxy HOST:PORT".
#[derive(Debug, thiserror::Error)]
pub enum TunnelError {
    #[error("cannot be reached: {0}")]
    Unreachable(#[from] Unconnected),
    #[error("did not open a connection in time")]
    Timeout,
    #[error("gave no HTTP answer: {0}")]
    Protocol(#[from] hyper::Error),
    #[error("cannot be asked for this host")]
    Host,
    #[error("needs its password: {0}")]
    Password(#[from] HeaderError),
    #[error("demands a login (status 407): write `basic_auth` in [proxy]")]
    LoginNeeded,
    #[error("refuses the login (status {0}): correct `basic_auth` in [proxy]")]
    LoginRefused(u16),
    #[error("offers no Basic login (status 407), and Biplane has no other: use a local relay")]
    LoginUnsupported,
    #[error("forbids it (status 403): allow this host and port there, or add the host to `except`")]
    Forbidden,
    #[error("did not connect (status {0}): see its log")]
    Status(u16),
}

impl Proxy {
    /// Returns whether connections to `endpoint` go through this proxy. Those to the loopback
    /// interface never do, because the proxy would connect to its own.
    pub(super) fn serves(&self, endpoint: &Endpoint) -> bool {
        let is_loopback = endpoint.ip().is_some_and(|it| it.to_canonical().is_loopback())
            || Exception::Domain("localhost".to_owned()).covers(endpoint);
        !is_loopback && !self.except.iter().any(|exception| exception.covers(endpoint))
    }

    /// Checks that the password can be read.
    ///
    /// # Errors
    /// Fails if its file is missing, or does not hold one line of text.
    pub fn check_files(&self) -> Result<(), HeaderError> {
        self.authorization().map(drop)
    }

    /// Reads the password from its file. Each connection does so, so that it can be replaced.
    fn authorization(&self) -> Result<Option<HeaderValue>, HeaderError> {
        let fields = RequestFields { basic_auth: self.basic_auth.clone(), ..Default::default() };
        Ok(RequestHeaders::read(&fields)?.to_map().remove(AUTHORIZATION))
    }

    /// Returns a connection to `endpoint` through the proxy.
    pub(super) async fn tunnel(
        &self,
        names: &Names,
        endpoint: &Endpoint,
        deadline: Instant,
    ) -> Result<Stream, TunnelError> {
        let authority = endpoint.to_string();
        let mut request = Request::connect(&authority).header(HOST, &authority);
        let proxy = self.clone();
        let login = tokio::task::spawn_blocking(move || proxy.authorization());
        // The task is cancelled only when the process stops.
        if let Some(login) = login.await.map_err(|_| TunnelError::Timeout)?? {
            request = request.header(PROXY_AUTHORIZATION, login);
        }
        let request = request.body(Empty::<Bytes>::new()).map_err(|_| TunnelError::Host)?;
        let stream = connect_directly(names, &self.address, deadline).await?;
        timeout_at(deadline, self.upgrade(stream, request))
            .await
            .map_err(|_| TunnelError::Timeout)?
    }

    async fn upgrade(
        &self,
        stream: Stream,
        request: Request<Empty<Bytes>>,
    ) -> Result<Stream, TunnelError> {
        // Some proxies expect the usual spelling of header names.
        let mut options = http1::Builder::new();
        options.title_case_headers(true).max_buf_size(HEAD_BYTES);
        let (mut sender, connection) = options.handshake(TokioIo::new(stream)).await?;
        let exchange = async {
            let response = sender.send_request(request).await?;
            if !response.status().is_success() {
                return Err(self.refusal(&response));
            }
            let tunnel: Stream = Box::new(TokioIo::new(hyper::upgrade::on(response).await?));
            Ok(tunnel)
        };
        // A connection error also fails the exchange, which reports it.
        let drive = async {
            let _ = connection.with_upgrades().await;
            std::future::pending().await
        };
        tokio::select! {
            result = exchange => result,
            never = drive => never,
        }
    }

    fn refusal<B>(&self, response: &Response<B>) -> TunnelError {
        let offers = response.headers().get_all(PROXY_AUTHENTICATE);
        let is_basic = |offer: &HeaderValue| {
            offer.to_str().is_ok_and(|offer| offer.to_ascii_lowercase().contains("basic"))
        };
        let lacks_basic = offers.iter().next().is_some() && !offers.iter().any(is_basic);
        match response.status() {
            StatusCode::PROXY_AUTHENTICATION_REQUIRED if lacks_basic => {
                TunnelError::LoginUnsupported
            }
            StatusCode::PROXY_AUTHENTICATION_REQUIRED if self.basic_auth.is_none() => {
                TunnelError::LoginNeeded
            }
            // Tinyproxy answers a wrong password with 401.
            status @ (StatusCode::PROXY_AUTHENTICATION_REQUIRED | StatusCode::UNAUTHORIZED) => {
                TunnelError::LoginRefused(status.as_u16())
            }
            StatusCode::FORBIDDEN => TunnelError::Forbidden,
            status => TunnelError::Status(status.as_u16()),
        }
    }
}

impl Exception {
    /// Returns whether the endpoint's host, as it is written, is one of these.
    pub(crate) fn covers(&self, endpoint: &Endpoint) -> bool {
        match (self, endpoint.ip()) {
            (Self::Network(network), Some(address)) => network.contains(address),
            (Self::Domain(domain), None) => {
                let name = endpoint.host.trim_end_matches('.').to_ascii_lowercase();
                name.strip_suffix(domain).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
            }
            _ => false,
        }
    }
}

impl FromStr for Exception {
    type Err = String;

    /// Parses an IP address, a network, or a domain with an optional `.` or `*.` in front, as
    /// people write it in `NO_PROXY`.
    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let bare = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text);
        if let Ok(network) = bare.parse() {
            return Ok(Self::Network(network));
        }
        let domain = text.strip_prefix("*.").or_else(|| text.strip_prefix('.')).unwrap_or(text);
        let domain = domain.strip_suffix('.').unwrap_or(domain);
        let is_label = |label: &str| {
            !label.is_empty()
                && label.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
        };
        let is_numeric = domain.chars().all(|c| c.is_ascii_digit() || c == '.');
        if is_numeric || !domain.split('.').all(is_label) {
            return Err(format!("`{text}` is not one domain, IP address or network"));
        }
        Ok(Self::Domain(domain.to_ascii_lowercase()))
    }
}
