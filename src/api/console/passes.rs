//! Carries a browser's login to the other controllers, whose pages have neither its cookie nor its key.
//!
//! The console fetches a *pass* for each of them. The other controller exchanges it for a session of
//! its own, without the first controller or an identity provider.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};

use axum::Extension;
use axum::extract::State;
use axum::http::{HeaderMap, Method, StatusCode};
use axum::response::Response;
use biplane_model::{MemberId, MemberName};
use serde::{Deserialize, Serialize};

use super::login::logged_in;
use super::session::{Login, Session};
use crate::ApiState;
use crate::admit::{Peer, wait_for_local_state};
use crate::command::rendered;
use crate::extract::Payload;
use crate::limits::{BODY_BYTES, PASS_LASTS, USED_PASSES};
use crate::oidc::refused;
use crate::problem::{Problem, ProblemKind};
use crate::read::internal;
use crate::signing::{self, Signature, after};
use crate::site::refuse_foreign;

const PREFIX: &str = "bpp_";

/// The right to get a session from one controller, once and soon. Unlike a session, a pass is visible
/// to the console's scripts and in the browser's history.
#[derive(Serialize, Deserialize)]
struct Pass {
    login: Login,
    to: MemberId,
    /// A random number, by which a second use is recognised.
    id: u64,
    signature: Signature,
}

/// The response to `POST /v1/login/passes`: a pass for each controller.
pub(crate) type Passes = BTreeMap<MemberName, String>;

/// Body of `POST /v1/login/passes/redeem`.
#[derive(Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct PassBody {
    /// The pass for this controller.
    pass: String,
}

/// The ids of the passes that this process has accepted, oldest first.
#[derive(Default)]
pub(super) struct UsedPasses(Mutex<VecDeque<u64>>);

impl UsedPasses {
    /// Records an id, and returns whether it is new.
    fn insert(&self, id: u64) -> bool {
        let mut used = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if used.contains(&id) {
            return false;
        }
        if used.len() >= USED_PASSES {
            used.pop_front();
        }
        used.push_back(id);
        true
    }
}

/// `POST /v1/login/passes`.
pub(crate) async fn create(
    State(state): State<Arc<ApiState>>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let session =
        Session::of(&state, &headers).and_then(Result::ok).filter(|it| it.has_key(&headers));
    let Some(Session { login, .. }) = session else {
        let why = "only a browser's login has passes";
        return Err(Problem::new(
            ProblemKind::Unprocessable,
            why,
            "send the token to each controller",
        ));
    };
    let view = state.backend.view().borrow().clone();
    let view = view.ok_or_else(|| internal("a session was accepted without a state"))?;
    let signature = Signature::now(&state)?;
    let controllers = view.cluster.iter().flat_map(|cluster| cluster.members.values());
    let mut passes = Passes::new();
    for controller in controllers.filter(|controller| controller.api_address.is_some()) {
        let id = getrandom::u64().map_err(|error| internal(&error.to_string()))?;
        let pass = Pass { login: login.clone(), to: controller.id, id, signature };
        passes.insert(controller.name.clone(), signing::sign(&state.own.get(), PREFIX, &pass)?);
    }
    rendered(StatusCode::OK, &passes)
}

/// `POST /v1/login/passes/redeem`.
pub(crate) async fn redeem(
    State(state): State<Arc<ApiState>>,
    Extension(peer): Extension<Peer>,
    headers: HeaderMap,
    payload: Payload,
) -> Result<Response, Problem> {
    let PassBody { pass } = payload.json(BODY_BYTES).await?;
    refuse_foreign(&Method::POST, &headers)?;
    wait_for_local_state(&state).await?;
    let refuse = |why: String| refused(&state, &peer, why);
    let pass = signing::read(&state, PREFIX, &pass, |it: &Pass| it.signature);
    let Pass { login, to, id, signature } = pass.map_err(refuse)?;
    let here = Signature::now(&state)?;
    if after(signature.signed, PASS_LASTS) <= here.signed {
        return Err(refuse("the link that carries the login has expired".to_owned()));
    }
    let principal = login.owner(&state).map_err(refuse)?;
    if here.signer != to || !state.console.used_passes.insert(id) {
        return Err(refuse("this link was already used, or is for another controller".to_owned()));
    }
    logged_in(&state, &headers, login, principal)
}
