//! A blocking client of the admin API, for one node and one token.

use std::sync::Arc;
use std::time::Duration;

use biplane_api::client::{ApiClient, ApiError, ClientTimes};
use biplane_api::{AcceptedBody, ConfigWish, ConfiguredBody, NewToken, SwitchBody};
use biplane_harness::cluster::PLANES;
use biplane_harness::wait::block_on;
use biplane_kernel::controller::SwitchKind;
use biplane_model::{AccessRole, PlaneName, PrincipalName};
use biplane_net::identity::new_token;
use serde_json::Value;

use super::files::GROUPS;
use super::history::{AdminRequest, AdminResponse};
use super::world::api;

/// The TLS configuration of the cluster's clients.
pub(crate) type Tls = Arc<rustls::ClientConfig>;

/// A client of one node's API.
#[derive(Debug)]
pub(crate) struct Api {
    client: ApiClient,
}

impl Api {
    pub(crate) fn new(node: usize, tls: &Tls, token: &str) -> Self {
        let times = ClientTimes {
            connect: Duration::from_millis(700),
            answer: Duration::from_millis(3_500),
            ..ClientTimes::default()
        };
        let client = ApiClient::new(vec![api(node)], Some(Arc::clone(tls)), token.to_owned());
        Self { client: client.with_times(times) }
    }

    /// Fetches a JSON resource.
    pub(crate) fn get(&self, path: &str) -> Result<Value, ApiError> {
        block_on(self.client.get_json(path))
    }

    /// Creates a token with this name, and returns its secret.
    pub(crate) fn make_token(&self, name: &str, role: AccessRole) -> Result<String, ApiError> {
        let (token, hash) = new_token(biplane_runtime::clock::Clock.entropy());
        let name = PrincipalName::new(name).expect("a short word");
        let body = NewToken {
            name,
            role,
            groups: Default::default(),
            teams: Default::default(),
            hash,
            expires: None,
        };
        block_on(self.client.post_json::<_, ()>("/v1/tokens", &body, None)).map(|_| token)
    }

    /// Revokes the token with this name.
    pub(crate) fn revoke_token(&self, name: &str) -> Result<(), ApiError> {
        block_on(self.client.delete(&format!("/v1/tokens/{name}")))
    }

    /// Replaces the configuration if its current version is `over`, and returns the new version.
    pub(crate) fn configure(&self, over: u64, text: String, reason: &str) -> Result<u64, ApiError> {
        let operation = ConfigWish { text, reason: reason.to_owned(), dry_run: false };
        let tag = over.to_string();
        let sent = self.client.put_json_over::<_, ConfiguredBody>("/v1/config", &operation, &tag);
        block_on(sent).map(|answer| answer.body.version)
    }

    /// Sends a request, and returns its outcome.
    pub(crate) fn ask(&self, ask: &AdminRequest) -> AdminResponse {
        self.tried(ask).unwrap_or_else(|error| match error {
            ApiError::Problem(problem) => {
                AdminResponse::Refused(problem.status, problem.to_string())
            }
            ApiError::Unreachable(tried) => AdminResponse::NotSent(format!("{tried:?}")),
            ApiError::BadRequest(why) => AdminResponse::NotSent(why),
            other @ (ApiError::UnknownOutcome { .. } | ApiError::BadAnswer { .. }) => {
                AdminResponse::Unknown(other.to_string())
            }
        })
    }

    fn tried(&self, ask: &AdminRequest) -> Result<AdminResponse, ApiError> {
        match ask {
            AdminRequest::Group { group } => {
                let shown = self.get(&format!("/v1/groups/{}", GROUPS[*group].0))?;
                Ok(told_group(&shown))
            }
            AdminRequest::Planes => {
                let shown = self.get("/v1/planes")?;
                let drained =
                    |plane: usize| shown[plane]["drained"].as_str().map(ToOwned::to_owned);
                Ok(AdminResponse::Planes([drained(0), drained(1)]))
            }
            AdminRequest::Switch { group, base, to, forced, reason } => {
                let body = SwitchBody {
                    to: Some(PlaneName::new(PLANES[*to]).expect("a short word")),
                    kind: if *forced { SwitchKind::Forced } else { SwitchKind::Planned },
                    reason: reason.clone(),
                    ..SwitchBody::default()
                };
                let path = format!("/v1/groups/{}/switch", GROUPS[*group].0);
                let tag = format!("1.{base}");
                let sent = self.client.post_json_over::<_, AcceptedBody>(
                    &path,
                    &body,
                    &tag,
                    Some(reason.as_str()),
                );
                block_on(sent).map(|answer| AdminResponse::Accepted(answer.body.switchover))
            }
            AdminRequest::Freeze { group, on, reason } => {
                self.turn(&format!("/v1/groups/{}/freeze", GROUPS[*group].0), *on, reason)
            }
            AdminRequest::Drain { plane, on, reason } => {
                self.turn(&format!("/v1/planes/{}/drain", PLANES[*plane]), *on, reason)
            }
        }
    }

    fn turn(&self, path: &str, on: bool, reason: &str) -> Result<AdminResponse, ApiError> {
        let body = serde_json::json!({ "on": on, "reason": reason });
        block_on(self.client.post_json::<_, ()>(path, &body, None)).map(|_| AdminResponse::Done)
    }
}

/// Extracts the epoch, plane and freeze from the API's JSON for a group.
pub(crate) fn told_group(shown: &Value) -> AdminResponse {
    AdminResponse::Group {
        epoch: counter(&shown["epoch"]).unwrap_or(0),
        plane: shown["plane"].as_str().unwrap_or_default().to_owned(),
        frozen: shown["frozen"].as_str().map(ToOwned::to_owned),
    }
}

/// Parses an epoch such as `"1.7"`, and returns its counter (7). The generation is 1 in all runs.
pub(crate) fn counter(epoch: &Value) -> Option<u64> {
    epoch.as_str()?.strip_prefix("1.")?.parse().ok()
}
