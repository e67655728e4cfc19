//! A client for the REST API of one Patroni member.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use biplane_model::Url;
use biplane_net::headers::RequestHeaders;
use biplane_net::names::Names;
use biplane_net::outbound::{ConnectError, Outbound, Request, RequestError, ResponseLimits};
use hyper::{Method, StatusCode};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::dynamic::Dynamic;
use super::miss::{self, Miss, within};
use super::settings::PatroniSettings;
use super::site::Listed;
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

impl Status {
    pub(super) fn is_promoted(&self) -> bool {
        ["master", "primary", "promoted"].contains(&self.role.as_str())
    }
}

#[derive(Debug)]
pub(super) struct Api {
    pub(super) url: Url,
    /// It has no proxy: a fence must see whether the member itself refuses a connection.
    outbound: Outbound,
    login: Option<Login>,
    tls: Option<Tls>,
}

impl Api {
    pub(super) fn new(url: &Url, settings: &PatroniSettings, names: &Names) -> Self {
        Self {
            url: url.clone(),
            outbound: Outbound::new(names.clone(), None),
            login: settings.api_login.clone(),
            tls: settings.api_tls.clone(),
        }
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

    pub(super) async fn members(&self) -> Result<Vec<Listed>, Miss> {
        let cluster = self.json(Method::GET, "/cluster", None).await?;
        Ok(cluster["members"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(|it| Listed::deserialize(it).ok())
            .collect())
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
    ) -> Result<(StatusCode, Vec<u8>), Miss> {
        let mut headers = RequestHeaders::default();
        headers.put("content-type", "application/json").map_err(Miss::failed)?;
        if let Some(login) = self.login.as_ref().filter(|_| method != Method::GET) {
            let password = login.read_password().map_err(Miss::failed)?.unwrap_or_default();
            headers.put_basic_auth(&login.user, &password).map_err(Miss::failed)?;
        }
        let tls = self.tls.as_ref().filter(|_| self.url.tls).map(Tls::client_config);
        let request = Request {
            method,
            url: &self.url,
            target: path,
            user_agent: "biplane-agent",
            headers,
            body: body.map(Value::to_string).unwrap_or_default().into(),
            tls: tls.transpose().map_err(Miss::failed)?.map(Arc::new),
            connect_by: Instant::now() + miss::CONNECT,
            limits: ResponseLimits::body(ANSWER_BYTES),
        };
        let response = self.outbound.send(request).await.map_err(|error| match error {
            RequestError::Connect(ConnectError::Direct { error }) => miss::unconnected(error),
            RequestError::Connect(ConnectError::NoAuthorities) => {
                Miss::Failed("`api_tls` is missing".into())
            }
            error => Miss::failed(error),
        })?;
        // Patroni ends an answer by closing the connection, without TLS's closing alert, so every
        // body counts as cut. An answer that was really cut short is not valid JSON.
        Ok((response.status(), response.body))
    }
}

impl fmt::Display for Api {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Patroni at {}", self.url.origin())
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
