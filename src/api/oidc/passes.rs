//! Carries a browser's login to the other controllers, whose host names do not get its cookie.
//!
//! The console fetches a pass for each of them. The other controller exchanges it for a ticket of
//! its own, without the provider or the first controller.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};

use axum::Extension;
use axum::extract::State;
use axum::http::{HeaderMap, Method, StatusCode};
use axum::response::Response;
use biplane_model::MemberName;
use serde::Deserialize;

use super::ticket::Pass;
use super::{Ticket, check_ticket, ready, refused, with_verifier};
use crate::ApiState;
use crate::admit::{Peer, presented_token};
use crate::command::rendered;
use crate::console::login::logged_in;
use crate::extract::Payload;
use crate::limits::{BODY_BYTES, USED_PASSES};
use crate::problem::{Problem, ProblemKind};
use crate::read::internal;
use crate::site::refuse_foreign;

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
    let sso = ready(&state).await?;
    let ticket = presented_token(&headers).and_then(|token| check_ticket(&state, &token).ok());
    let ticket = ticket.ok_or_else(|| {
        let why = "only a single sign-on login has passes";
        Problem::new(ProblemKind::Unprocessable, why, "enter the token at each controller")
    })?;
    let view = state.backend.view().borrow().clone();
    let view = view.ok_or_else(|| internal("a ticket was accepted without a state"))?;
    let ticket = Ticket { signer: view.member, signed: state.backend.wall(), ..ticket };
    let controllers = view.cluster.iter().flat_map(|cluster| cluster.members.values());
    let mut passes = Passes::new();
    for controller in controllers.filter(|controller| controller.api_address.is_some()) {
        let id = getrandom::u64().map_err(|error| internal(&error.to_string()))?;
        let pass = Pass { ticket: ticket.clone(), to: controller.id, id };
        passes.insert(controller.name.clone(), pass.sign(&sso.own.get())?);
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
    let sso = ready(&state).await?;
    let pass = with_verifier(&state, |verifier| verifier.pass(&pass));
    let Pass { ticket, to, id } = pass.map_err(|why| refused(&state, &peer, why))?;
    let here = state.backend.view().borrow().as_ref().map(|view| view.member);
    if here != Some(to) || !sso.used_passes.insert(id) {
        let why = "this link was already used, or is for another controller";
        return Err(refused(&state, &peer, why.to_owned()));
    }
    let ticket = Ticket { signer: to, signed: state.backend.wall(), ..ticket };
    logged_in(&state, &ticket.sign(&sso.own.get())?, ticket.principal)
}
