//! A client for the REST API of one Patroni member.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use bytes::Bytes;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HOST};
use hyper::{Method, Request, StatusCode};
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsConnector;

use super::dynamic::Dynamic;
use super::miss::{self, Miss, within};
use super::settings::{ApiUrl, PatroniSettings};
use crate::login::{Login, Tls};

/// The size of the largest answer that is read.
const ANSWER_BYTES: usize = 1 << 20;
/// The time for a request that involves the DCS.
const DCS_TIMEOUT: Duration = Duration::from_millis(1_500);

/// The status of one member, according to its Patroni.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Status {
    pub(super) state: String,
    pub(super) role: String,
    /// Whether the member holds the leader lock.
    #[serde(skip)]
    pub(super) leads: bool,
}

#[derive(Debug)]
pub(super) struct Api {
    pub(super) url: ApiUrl,
    login: Option<Login>,
    tls: Option<Tls>,
}

impl Api {
    pub(super) fn new(url: &ApiUrl, settings: &PatroniSettings) -> Self {
        Self { url: url.clone(), login: settings.api_login.clone(), tls: settings.api_tls.clone() }
    }

    pub(super) async fn status(&self) -> Result<Status, Miss> {
        // Unlike `/patroni`, this path does not wait for a PostgreSQL that is starting.
        let (code, body) = self.send(Method::GET, "/leader", None).await?;
        let status: Status = serde_json::from_slice(&body).map_err(|_| unexpected(code))?;
        Ok(Status { leads: code == StatusCode::OK, ..status })
    }

    /// Returns whether any member holds the leader lock, according to the DCS.
    pub(super) async fn is_locked(&self) -> Result<bool, Miss> {
        let cluster = self.json(Method::GET, "/cluster", None).await?;
        Ok(has_leader(&cluster["members"], "role"))
    }

    pub(super) async fn cluster_size(&self) -> Result<usize, Miss> {
        let cluster = self.json(Method::GET, "/cluster", None).await?;
        Ok(cluster["members"].as_array().map_or(0, Vec::len))
    }

    /// Returns the dynamic configuration as the member last saw it.
    pub(super) async fn cached_config(&self) -> Result<Dynamic, Miss> {
        self.json(Method::GET, "/config", None).await.map(Dynamic::new)
    }

    /// Makes the member run its loop now instead of after `loop_wait`, and returns the dynamic
    /// configuration from the DCS. Only `PATCH` does both, so this removes a key that is never set.
    pub(super) async fn wake(&self) -> Result<Dynamic, Miss> {
        self.patch(&json!({ "biplane_check": null })).await
    }

    pub(super) async fn patch(&self, change: &Value) -> Result<Dynamic, Miss> {
        self.json(Method::PATCH, "/config", Some(change)).await.map(Dynamic::new)
    }

    /// Makes a replica replace its data with a copy of its leader's.
    pub(super) async fn reinitialize(&self) -> Result<(), Miss> {
        let body = json!({ "force": false });
        let request = self.send(Method::POST, "/reinitialize", Some(&body));
        let (code, _) = within(DCS_TIMEOUT, request).await?;
        if code.is_success() { Ok(()) } else { Err(unexpected(code)) }
    }

    async fn json(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Value, Miss> {
        let late = |_| Miss::Failed("it is slow, or cannot reach its DCS".to_owned());
        let answer = tokio::time::timeout(DCS_TIMEOUT, self.send(method, path, body));
        let (code, body) = answer.await.map_err(late)??;
        let value = serde_json::from_slice(&body).ok().filter(Value::is_object);
        value.filter(|_| code.is_success()).ok_or_else(|| unexpected(code))
    }

    async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<(StatusCode, Bytes), Miss> {
        let mut request = Request::builder()
            .uri(path)
            .header(HOST, self.url.authority())
            .header(CONTENT_TYPE, "application/json");
        if let Some(login) = self.login.as_ref().filter(|_| method != Method::GET) {
            let password = login.read_password().map_err(Miss::failed)?.unwrap_or_default();
            let pair = format!("{}:{password}", login.user);
            let encoded = base64::engine::general_purpose::STANDARD.encode(pair);
            request = request.header(AUTHORIZATION, format!("Basic {encoded}"));
        }
        let body = Full::from(body.map(Value::to_string).unwrap_or_default());
        let request = request.method(method).body(body).map_err(Miss::failed)?;
        let stream = miss::connect(&self.url.host, self.url.port).await?;
        if !self.url.https {
            return exchange(stream, request).await;
        }
        let tls = self.tls.as_ref().ok_or_else(|| Miss::Failed("`api_tls` is missing".into()))?;
        let connector = TlsConnector::from(Arc::new(tls.client_config().map_err(Miss::failed)?));
        let name = ServerName::try_from(self.url.host.clone()).map_err(Miss::failed)?;
        exchange(connector.connect(name, stream).await.map_err(Miss::failed)?, request).await
    }
}

impl fmt::Display for Api {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Patroni at {}", self.url)
    }
}

/// Returns whether a list of members, from the API or from `patronictl`, has a leader of any kind.
pub(super) fn has_leader(members: &Value, role_key: &str) -> bool {
    let mut roles = members.as_array().into_iter().flatten().filter_map(|it| it[role_key].as_str());
    roles.any(|role| role.to_lowercase().ends_with("leader"))
}

fn unexpected(code: StatusCode) -> Miss {
    let advice = match code {
        StatusCode::UNAUTHORIZED => "check `api_login`",
        StatusCode::FORBIDDEN => "check `api_tls`, and Patroni's `restapi.allowlist`",
        _ => "check that the URL is that of one member, and that its DCS works",
    };
    Miss::Failed(format!("it answered {code}; {advice}"))
}

async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    request: Request<Full<Bytes>>,
) -> Result<(StatusCode, Bytes), Miss> {
    let handshake = hyper::client::conn::http1::handshake(TokioIo::new(stream));
    let (mut sender, connection) = handshake.await.map_err(Miss::failed)?;
    // The task ends when the request does, also if it is dropped.
    tokio::spawn(connection);
    let response = sender.send_request(request).await.map_err(Miss::failed)?;
    let code = response.status();
    let mut body = Limited::new(response.into_body(), ANSWER_BYTES);
    let mut bytes = Vec::new();
    // Patroni ends an answer by closing the connection, without TLS's closing alert, which counts
    // as an error. An answer that was really cut short is not valid JSON.
    while let Some(Ok(frame)) = body.frame().await {
        bytes.extend(frame.into_data().unwrap_or_default());
    }
    Ok((code, bytes.into()))
}
