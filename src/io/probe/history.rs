//! Prometheus range queries (`/api/v1/query_range`), for `biplane backtest`.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use biplane_model::{Endpoint, read_json};
use biplane_net::headers::{RequestHeaders, escaped};
use biplane_net::names::{Names, Unconnected};
use biplane_net::stream::{Stream, request_once};
use bytes::Bytes;
use http_body_util::{BodyExt as _, Full, LengthLimitError, Limited};
use hyper::client::conn::http1;
use hyper::header::{AUTHORIZATION, CONNECTION, HOST, USER_AGENT};
use hyper::{Request, Uri};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use serde::Deserialize;
use tokio::time::Instant;
use tokio_rustls::TlsConnector;

use super::http::authority;
use super::prometheus::may_be_partial;

/// Maximum size of Prometheus' response to one range query, in bytes.
const PAGE_BYTES: usize = 64 << 20;
const CONNECT: Duration = Duration::from_secs(10);
/// Timeout for one range query. It is slightly longer than Prometheus' own default query timeout.
const QUERY_TIMEOUT: Duration = Duration::from_secs(130);
const AGENT: &str = concat!("biplane-backtest/", env!("CARGO_PKG_VERSION"));

/// One time series in the result of a range query.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub struct RangeSeries {
    /// The labels of the series.
    #[serde(default)]
    pub metric: BTreeMap<String, String>,
    /// Pairs of Unix seconds and the value as text. Empty for a native histogram.
    #[serde(default)]
    pub values: Vec<(f64, String)>,
}

/// The result of a range query.
#[derive(Clone, Debug, PartialEq)]
pub struct RangeResult {
    pub series: Vec<RangeSeries>,
    /// The server's reason why series or values may be missing.
    pub warning: Option<String>,
}

#[derive(Deserialize)]
struct RangeResponse {
    #[serde(default)]
    error: String,
    warnings: Option<Vec<String>>,
    data: Option<Data>,
}

#[derive(Deserialize)]
struct Data {
    result: Vec<RangeSeries>,
}

/// A client for Prometheus or a server with the same query API.
#[derive(Clone)]
pub struct History {
    endpoint: Endpoint,
    https: bool,
    /// The URL path before `/api/v1`.
    prefix: String,
    tls: Option<Arc<ClientConfig>>,
    token: Option<String>,
    headers: RequestHeaders,
    names: Names,
}

impl std::fmt::Debug for History {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("History").field("endpoint", &self.endpoint).finish_non_exhaustive()
    }
}

/// The reason why a range query failed.
#[derive(Debug, thiserror::Error)]
pub enum HistoryError {
    #[error("no connection: {0}")]
    Connect(Unconnected),
    #[error("this system trusts no certificate authority")]
    NoAuthorities,
    #[error("TLS: {0}")]
    Tls(String),
    /// The token or the query cannot be part of an HTTP request.
    #[error(transparent)]
    Request(hyper::http::Error),
    #[error("the connection broke: {0}")]
    Broken(String),
    #[error("no answer within {} s", QUERY_TIMEOUT.as_secs())]
    TimedOut,
    #[error("the answer is longer than {} MiB", PAGE_BYTES >> 20)]
    TooLong,
    /// Prometheus rejected the query with this message.
    #[error("{0}")]
    Rejected(String),
    #[error("the answer is not that of a Prometheus")]
    NotPrometheus,
    #[error("HTTP status {0}")]
    Status(u16),
}

impl History {
    /// Creates a client for `http[s]://HOST[:PORT][/PREFIX]`. `tls` holds the trusted authorities,
    /// and `token` is sent as a bearer token.
    ///
    /// # Errors
    /// Returns the reason why the URL is invalid. The message omits the URL, which may contain a
    /// password.
    pub fn new(
        url: &str,
        tls: Option<Arc<ClientConfig>>,
        token: Option<String>,
    ) -> Result<Self, &'static str> {
        let uri: Uri = url.parse().map_err(|_| "is not a URL")?;
        let https = match uri.scheme_str() {
            Some("https") => true,
            Some("http") => false,
            _ => return Err("does not start with http:// or https://"),
        };
        let at = uri.authority().filter(|at| !at.host().is_empty()).ok_or("names no host")?;
        if at.as_str().contains('@') || uri.query().is_some() {
            return Err("has a user, a password or a query");
        }
        let port = match &at.as_str()[at.host().len()..] {
            "" if https => 443,
            "" => 80,
            _ => at.port_u16().ok_or("has no valid port")?,
        };
        let endpoint = Endpoint { host: at.host().trim_matches(['[', ']']).to_owned(), port };
        let path = uri.path().trim_end_matches('/');
        let prefix = path.rsplit_once("/api/v1").map_or(path, |(prefix, _)| prefix).to_owned();
        let headers = RequestHeaders::default();
        Ok(Self { endpoint, https, prefix, tls, token, headers, names: Names::of_system() })
    }

    /// Sets the headers that are sent with each query.
    #[must_use]
    pub fn with_headers(self, headers: RequestHeaders) -> Self {
        Self { headers, ..self }
    }

    /// Shortens a text from the server, and redacts the credentials from it.
    fn quote(&self, text: String) -> String {
        let mut sent = self.headers.clone();
        if let Some(token) = &self.token {
            sent.add_secret(token);
        }
        super::fault::short(sent.hide(text))
    }

    /// Runs a query over a range of Unix seconds, with one value every `step` seconds.
    ///
    /// # Errors
    /// Fails if Prometheus cannot be reached, or rejects the query.
    pub async fn range(
        &self,
        query: &str,
        seconds: RangeInclusive<u64>,
        step: u64,
    ) -> Result<RangeResult, HistoryError> {
        let (prefix, query, (start, end)) = (&self.prefix, escaped(query), seconds.into_inner());
        let target = format!(
            "{prefix}/api/v1/query_range?query={query}&start={start}&end={end}&step={step}"
        );
        let (status, body) = (tokio::time::timeout(QUERY_TIMEOUT, self.get(&target)).await)
            .map_err(|_| HistoryError::TimedOut)??;
        match read_json::<RangeResponse>(&body) {
            Ok(RangeResponse { data: Some(data), warnings, .. }) if status == 200 => {
                let warning = warnings.into_iter().flatten().find(|it| may_be_partial(it));
                Ok(RangeResult { series: data.result, warning: warning.map(|it| self.quote(it)) })
            }
            Ok(RangeResponse { error, .. }) if !error.is_empty() => {
                Err(HistoryError::Rejected(self.quote(error)))
            }
            _ if status == 200 => Err(HistoryError::NotPrometheus),
            _ => Err(HistoryError::Status(status)),
        }
    }

    async fn get(&self, target: &str) -> Result<(u16, Bytes), HistoryError> {
        let stream = (self.names.connect(&self.endpoint, Instant::now() + CONNECT).await)
            .map_err(HistoryError::Connect)?;
        if !self.https {
            return self.exchange(Box::new(stream), target).await;
        }
        let tls = self.tls.clone().ok_or(HistoryError::NoAuthorities)?;
        let name = ServerName::try_from(self.endpoint.host.trim_end_matches('.').to_owned())
            .map_err(|error| HistoryError::Tls(error.to_string()))?;
        let stream = TlsConnector::from(tls).connect(name, stream).await;
        self.exchange(
            Box::new(stream.map_err(|error| HistoryError::Tls(error.to_string()))?),
            target,
        )
        .await
    }

    async fn exchange(&self, stream: Stream, target: &str) -> Result<(u16, Bytes), HistoryError> {
        let broke = |error: &dyn std::fmt::Display| HistoryError::Broken(error.to_string());
        let mut request = Request::get(target)
            .header(HOST, authority(&self.endpoint, "", self.https))
            .header(USER_AGENT, AGENT)
            .header(CONNECTION, "close");
        if let Some(token) = &self.token {
            request = request.header(AUTHORIZATION, format!("Bearer {token}"));
        }
        let mut request = request.body(Full::<Bytes>::default()).map_err(HistoryError::Request)?;
        request.headers_mut().extend(self.headers.to_map());
        let options = http1::Builder::new();
        let answer = request_once(&options, stream, request, |response| async {
            let (head, body) = response.into_parts();
            match Limited::new(body, PAGE_BYTES).collect().await {
                Ok(body) => Ok((head.status.as_u16(), body.to_bytes())),
                Err(error) if error.is::<LengthLimitError>() => Err(HistoryError::TooLong),
                Err(error) => Err(broke(&error)),
            }
        });
        answer.await.map_err(|error| broke(&error))?
    }
}
