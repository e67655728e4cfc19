//! Prometheus range queries (`/api/v1/query_range`), for `biplane backtest`.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use biplane_model::{Url, UrlFault, read_json};
use biplane_net::headers::{RequestHeaders, escaped};
use biplane_net::names::{Names, Unconnected};
use biplane_net::outbound::{
    ConnectError, Cut, Outbound, Request, RequestError, Response, ResponseLimits,
};
use bytes::Bytes;
use hyper::Method;
use hyper::header::HeaderValue;
use rustls::ClientConfig;
use serde::Deserialize;
use tokio::time::Instant;

use super::fault::short;
use super::prometheus::may_be_partial;

/// Maximum size of Prometheus' response to one range query, in bytes.
const PAGE_BYTES: usize = 64 << 20;
const CONNECT: Duration = Duration::from_secs(10);
/// Timeout for one range query. It is slightly longer than Prometheus' own default query timeout.
const QUERY_TIMEOUT: Duration = Duration::from_secs(130);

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
    url: Url,
    /// The URL path before `/api/v1`.
    prefix: String,
    tls: Option<Arc<ClientConfig>>,
    token: Option<String>,
    headers: RequestHeaders,
    outbound: Outbound,
}

impl std::fmt::Debug for History {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("History").field("endpoint", &self.url.endpoint()).finish_non_exhaustive()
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
        const HAS_MORE: &str = "has a user, a password or a query";
        let url = Url::parse(url).map_err(|error| match error.fault() {
            UrlFault::Syntax => "is not a URL",
            UrlFault::Scheme => "does not start with http:// or https://",
            UrlFault::NoHost => "names no host",
            UrlFault::Login => HAS_MORE,
            UrlFault::Port => "has no valid port",
        })?;
        if url.path.contains('?') {
            return Err(HAS_MORE);
        }
        let path = url.path.trim_end_matches('/');
        let prefix = path.rsplit_once("/api/v1").map_or(path, |(prefix, _)| prefix).to_owned();
        let headers = RequestHeaders::default();
        let outbound = Outbound::new(Names::of_system(), None);
        Ok(Self { url, prefix, tls, token, headers, outbound })
    }

    /// Sets the headers that are sent with each query.
    #[must_use]
    pub fn with_headers(self, headers: RequestHeaders) -> Self {
        Self { headers, ..self }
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
        let response = (tokio::time::timeout(QUERY_TIMEOUT, self.get(&target)).await)
            .map_err(|_| HistoryError::TimedOut)??;
        let status = response.status().as_u16();
        let quote = |text| short(response.sent.hide(text));
        match read_json::<RangeResponse>(&response.body) {
            Ok(RangeResponse { data: Some(data), warnings, .. }) if status == 200 => {
                let warning = warnings.into_iter().flatten().find(|it| may_be_partial(it));
                Ok(RangeResult { series: data.result, warning: warning.map(quote) })
            }
            Ok(RangeResponse { error, .. }) if !error.is_empty() => {
                Err(HistoryError::Rejected(quote(error)))
            }
            _ if status == 200 => Err(HistoryError::NotPrometheus),
            _ => Err(HistoryError::Status(status)),
        }
    }

    async fn get(&self, target: &str) -> Result<Response, HistoryError> {
        let mut headers = RequestHeaders::default();
        if let Some(token) = &self.token {
            let bearer = format!("Bearer {token}");
            HeaderValue::try_from(&bearer).map_err(|error| HistoryError::Request(error.into()))?;
            headers.put("authorization", &bearer).expect("the value is valid");
        }
        headers.extend(&self.headers);
        let request = Request {
            method: Method::GET,
            url: &self.url,
            target,
            user_agent: "biplane-backtest",
            headers,
            body: Bytes::new(),
            tls: self.tls.clone(),
            connect_by: Instant::now() + CONNECT,
            limits: ResponseLimits::body(PAGE_BYTES),
        };
        let response = self.outbound.send(request).await.map_err(|error| match error {
            RequestError::Invalid(error) => HistoryError::Request(error),
            RequestError::Connect(ConnectError::Direct { error }) => HistoryError::Connect(error),
            RequestError::Connect(ConnectError::NoAuthorities) => HistoryError::NoAuthorities,
            RequestError::Connect(error) => HistoryError::Tls(error.to_string()),
            RequestError::Broken(error) => HistoryError::Broken(error.to_string()),
        })?;
        response.whole().map_err(|cut| match cut {
            Cut::TooLong(_) => HistoryError::TooLong,
            Cut::Late | Cut::Broken(_) => HistoryError::Broken(cut.to_string()),
        })
    }
}
