//! The command line's login by the device flow. Controllers relay it, so clients need neither the
//! provider's settings nor its secret, and no controller takes an ID token from a client.

use std::fmt;
use std::sync::Arc;

use axum::Extension;
use axum::extract::State;
use axum::http::{HeaderMap, Method, StatusCode};
use axum::response::Response;
use serde::{Deserialize, Serialize};

use super::provider::Polled;
use super::{failed, issue, ready};
use crate::admit::Peer;
use crate::command::rendered;
use crate::console::login::whoami_of;
use crate::console::session::Credential;
use crate::extract::Payload;
use crate::limits::BODY_BYTES;
use crate::problem::Problem;
use crate::site::refuse_foreign;
use crate::{ApiState, Whoami};

/// The response to `POST /v1/login/device`, as in RFC 8628.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct DeviceLogin {
    /// The secret with which the client polls.
    pub device_code: String,
    /// The code that the person enters or compares.
    pub user_code: String,
    /// The provider's page for that.
    #[serde(alias = "verification_url")]
    pub verification_uri: String,
    /// The same page with the code filled in, if the provider has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verification_uri_complete: Option<String>,
    /// Seconds for which the codes are valid.
    pub expires_in: u32,
    /// Seconds to wait between polls; 5 if absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interval: Option<u32>,
}

/// Body of `POST /v1/login/device/finish`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct DeviceLoginBody {
    /// The code from `POST /v1/login/device`.
    pub device_code: String,
}

/// The response to `POST /v1/login/device/finish`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(tag = "state", rename_all = "kebab-case")]
pub enum DeviceLoginState {
    /// The person has not finished yet.
    Waiting,
    /// The same, and the provider wants 5 more seconds between polls.
    SlowDown,
    /// The person is logged in.
    Done {
        /// The bearer token for all controllers.
        ticket: String,
        /// The person's name and role.
        who: Whoami,
    },
}

impl fmt::Debug for DeviceLoginState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Waiting => f.write_str("Waiting"),
            Self::SlowDown => f.write_str("SlowDown"),
            Self::Done { who, .. } => {
                f.debug_struct("Done").field("who", who).finish_non_exhaustive()
            }
        }
    }
}

/// `POST /v1/login/device`.
pub(crate) async fn begin(
    State(state): State<Arc<ApiState>>,
    Extension(peer): Extension<Peer>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    refuse_foreign(&Method::POST, &headers)?;
    let begun = ready(&state).await?.provider.begin_device_flow().await;
    rendered(StatusCode::OK, &begun.map_err(|error| failed(&state, &peer, error))?)
}

/// `POST /v1/login/device/finish`.
pub(crate) async fn finish(
    State(state): State<Arc<ApiState>>,
    Extension(peer): Extension<Peer>,
    headers: HeaderMap,
    payload: Payload,
) -> Result<Response, Problem> {
    let DeviceLoginBody { device_code } = payload.json(BODY_BYTES).await?;
    refuse_foreign(&Method::POST, &headers)?;
    let sso = ready(&state).await?;
    let polled = sso.provider.poll_device_flow(&device_code).await;
    let answer = match polled.map_err(|error| failed(&state, &peer, error))? {
        Polled::Waiting => DeviceLoginState::Waiting,
        Polled::SlowDown => DeviceLoginState::SlowDown,
        Polled::Done(account) => {
            let issued = issue(&state, sso, &account)?;
            let ticket = issued.sign(&state.own.get())?;
            let who =
                whoami_of(&state, issued.principal.clone(), &Credential::Person(issued), None);
            DeviceLoginState::Done { ticket, who }
        }
    };
    rendered(StatusCode::OK, &answer)
}
