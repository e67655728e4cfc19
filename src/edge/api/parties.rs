//! `GET /v1/certificates`: the authorities that each party trusts and the credentials that it
//! presents, as this controller sees them. A party is a process or a person that connects to
//! controllers.

use std::sync::Arc;

use axum::extract::State;
use axum::http::HeaderMap;
use axum::response::Response;
use biplane_kernel::domain::{AccessRole, Principal, PrincipalName, WallTime, named};
use serde::{Deserialize, Serialize};

use super::ApiState;
use super::admit::{Peer, has_token};
use super::problem::Problem;
use super::read::ReadState;
use crate::identity::{AUTHORITIES_MAX, Fingerprint};

/// The request header in which a client lists the authorities that it trusts, separated by commas.
pub(super) const TRUSTS: &str = "biplane-trusts";
/// The request header in which a process names itself: `gateway NAME` or `agent NAME`.
pub(super) const PARTY: &str = "biplane-party";
/// The request header with which a process says that its file has old addresses of controllers.
pub(super) const OUTDATED: &str = "biplane-outdated";
/// Maximum length of the name in [`PARTY`], in characters.
const NAME_CHARS: usize = 128;

named! {
    /// The kind of a party.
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
    /// The kind of party.
    pub kind: PartyKind,
    /// The party's name. For a client, the name of its token or certificate.
    pub name: String,
    /// Milliseconds since this controller last had contact with the party. Null if the cluster
    /// knows the party, but this controller has had no contact.
    pub age_ms: Option<u64>,
    /// The authorities that the party trusts. Null if it does not report them.
    pub trusts: Option<Vec<Fingerprint>>,
    /// The authority that signed its certificate. Null if it uses a token.
    pub signer: Option<Fingerprint>,
    /// The expiry of its certificate chain or token. Null if there is none, or it is unknown.
    pub expires: Option<WallTime>,
    /// The reason why the party has not loaded its changed certificate files. A controller reports
    /// this only for itself.
    pub fault: Option<String>,
}

impl Party {
    /// Returns a party of which only the kind and the name are known.
    pub fn unheard(kind: PartyKind, name: &str) -> Self {
        let name = name.to_owned();
        Self { kind, name, age_ms: None, trusts: None, signer: None, expires: None, fault: None }
    }
}

/// `GET /v1/certificates`. A gateway, agent or client may be known to only one controller, so ask
/// each.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct PartiesBody {
    /// Controllers, observers, gateways, agents and clients.
    pub parties: Vec<Party>,
}

/// An authenticated request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Visit {
    /// The sender. It has a signer and an expiry only if it authenticated with a certificate.
    pub party: Party,
    /// The name of the sender's token or certificate.
    pub login: PrincipalName,
    /// Whether the sender is a gateway or an agent whose file has old addresses of controllers.
    /// `None` for the keep-alive of a watch, which knows only what held when the watch began.
    pub outdated: Option<bool>,
    /// When the expiry of the sender's certificate raises an alarm. `None` for a token.
    pub alarm_from: Option<WallTime>,
}

impl Visit {
    pub(super) fn of(principal: &Principal, headers: &HeaderMap, peer: Option<&Peer>) -> Self {
        let text = |name| headers.get(name).and_then(|value| value.to_str().ok());
        // Only roles that may report as a gateway or an agent may claim to be one.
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
        let alarm_from = certified.and_then(|peer| peer.alarm_from);
        let outdated = Some(named.is_some() && headers.contains_key(OUTDATED));
        Self { party, login: principal.name.clone(), outdated, alarm_from }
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
    seen: ReadState,
) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, _| Ok(PartiesBody { parties: state.backend.parties(&view) })).await
}
