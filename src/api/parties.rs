//! `GET /v1/certificates`: the authorities that each party trusts and the credentials that it
//! presents, as this controller sees them.

use std::sync::Arc;

use axum::extract::State;
use axum::http::HeaderMap;
use axum::response::Response;
use biplane_kernel::rotation::{Party, PartyKind};
use biplane_model::{AccessRole, Principal, PrincipalName, WallTime};
use biplane_net::identity::AUTHORITIES_MAX;
use serde::{Deserialize, Serialize};

use super::ApiState;
use super::admit::{Peer, has_token};
use super::problem::Problem;
use super::read::ReadState;

/// The request header in which a client lists the authorities that it trusts, separated by commas.
pub(super) const TRUSTS: &str = "biplane-trusts";
/// The request header in which a process names itself: `gateway NAME` or `agent NAME`.
pub(super) const PARTY: &str = "biplane-party";
/// The request header with which a process says that its file has old addresses of controllers.
pub(super) const OUTDATED: &str = "biplane-outdated";
/// Maximum length of the name in [`PARTY`], in characters.
const NAME_CHARS: usize = 128;

/// `GET /v1/certificates`. A gateway, agent or client may be known to only one controller, so ask
/// each.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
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
