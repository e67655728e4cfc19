//! `GET /v1/certificates`: what each party trusts and presents, as this controller sees it.

use std::sync::Arc;

use axum::extract::State;
use axum::http::HeaderMap;
use axum::response::Response;
use biplane_kernel::domain::{AccessRole, Principal, PrincipalName, WallTime, named};
use serde::{Deserialize, Serialize};

use super::ApiState;
use super::admit::{Peer, has_token};
use super::problem::Problem;
use super::read::Seen;
use crate::identity::{AUTHORITIES_MAX, Fingerprint};

/// The request header in which a client lists the authorities that it trusts, separated by commas.
pub(super) const TRUSTS: &str = "biplane-trusts";
/// The request header in which a process names itself: `gateway NAME` or `agent NAME`.
pub(super) const PARTY: &str = "biplane-party";
/// Most characters of the name in [`PARTY`].
const NAME_CHARS: usize = 128;

named! {
    /// What a party is.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    #[cfg_attr(test, derive(schemars::JsonSchema))]
    pub enum PartyKind {
        /// A controller or a witness.
        Controller = "controller",
        /// A standalone observer.
        Observer = "observer",
        /// A gateway.
        Gateway = "gateway",
        /// An agent.
        Agent = "agent",
        /// Any other user of the API.
        Client = "client",
    }
}

/// A process or a person that connects to controllers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Party {
    /// What it is.
    pub kind: PartyKind,
    /// Its name; for a client, that of its token or certificate.
    pub name: String,
    /// Milliseconds since this controller heard it. Null if the cluster knows it, but this controller has not heard it.
    pub age_ms: Option<u64>,
    /// The authorities that it trusts. Null if it does not say.
    pub trusts: Option<Vec<Fingerprint>>,
    /// The authority that signed its certificate. Null if it uses a token.
    pub signer: Option<Fingerprint>,
    /// When its certificate or token expires. Null if never, or not known.
    pub expires: Option<WallTime>,
    /// Why it does not use its changed files. A controller says this only of itself.
    pub fault: Option<String>,
}

impl Party {
    /// One of which nothing is known but the name.
    pub fn unheard(kind: PartyKind, name: &str) -> Self {
        let name = name.to_owned();
        Self { kind, name, age_ms: None, trusts: None, signer: None, expires: None, fault: None }
    }
}

/// `GET /v1/certificates`. A gateway, agent or client may be known to only one controller, so ask each.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct PartiesBody {
    /// Controllers, observers, gateways, agents and clients.
    pub parties: Vec<Party>,
}

/// A request that was let in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Visit {
    /// Who sent it. It has a signer and an expiry only if a certificate let it in.
    pub party: Party,
    /// The name of its token or certificate.
    pub login: PrincipalName,
}

impl Visit {
    pub(super) fn of(principal: &Principal, headers: &HeaderMap, peer: Option<&Peer>) -> Self {
        let text = |name| headers.get(name).and_then(|value| value.to_str().ok());
        // Only those who may report as a gateway or an agent may speak for one.
        let reports = matches!(principal.role, AccessRole::Gateway | AccessRole::Admin);
        let named = text(PARTY).filter(|_| reports).and_then(process);
        let (kind, name) = named.unwrap_or_else(|| (PartyKind::Client, principal.name.as_str()));
        let trusts = text(TRUSTS).and_then(|list| {
            let list = list.split(',').take(AUTHORITIES_MAX);
            list.map(|one| one.trim().to_owned().try_into().ok()).collect()
        });
        let certified = peer.filter(|_| !has_token(headers));
        let party = Party {
            trusts,
            signer: certified.and_then(|peer| peer.signer.clone()),
            expires: certified.and_then(|peer| peer.certified.as_ref()?.1),
            ..Party::unheard(kind, name)
        };
        Self { party, login: principal.name.clone() }
    }
}

fn process(text: &str) -> Option<(PartyKind, &str)> {
    let (kind, name) = text.split_once(' ')?;
    let kind =
        [PartyKind::Gateway, PartyKind::Agent].into_iter().find(|it| it.to_string() == kind)?;
    let plain = name.len() <= NAME_CHARS && name.bytes().all(|byte| byte.is_ascii_graphic());
    plain.then_some((kind, name))
}

pub(super) async fn list(
    State(state): State<Arc<ApiState>>,
    seen: Seen,
) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, _| Ok(PartiesBody { parties: state.backend.parties(&view) })).await
}
