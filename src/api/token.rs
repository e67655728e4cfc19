//! `/v1/tokens`: lists, creates and revokes API tokens.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use biplane_kernel::controller::Action;
use biplane_kernel::ledger::{Attribution, TokenChange, TokenState};
use biplane_model::{AccessRole, GroupName, PersonId, PrincipalName, TeamName, WallTime};
use serde::{Deserialize, Serialize};

use super::ApiState;
use super::caller::Caller;
use super::command::command;
use super::extract::{Named, Payload};
use super::limits::BODY_BYTES;
use super::problem::{Problem, ProblemKind};
use super::read::{ReadState, no_such};

/// One token, as `GET /v1/tokens` shows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct TokenShown {
    /// The token's role.
    pub role: AccessRole,
    /// The groups that it may act on. All, if this and `teams` are empty.
    pub groups: BTreeSet<GroupName>,
    /// The teams on whose groups it may act.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub teams: BTreeSet<TeamName>,
    /// The token's expiry time.
    pub expires: Option<WallTime>,
    /// The record of its creation.
    pub made: Attribution,
    /// The record of its revocation.
    pub revoked: Option<Attribution>,
}

/// Body of `POST /v1/tokens`. Only the hash is sent, not the token itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct NewToken {
    /// The owner's name, which appears in every record made with the token.
    pub name: PrincipalName,
    /// The token's role.
    pub role: AccessRole,
    /// The groups that it may act on. All, if this and `teams` are empty.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub groups: BTreeSet<GroupName>,
    /// The teams on whose groups it may act, also on those that are added later.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub teams: BTreeSet<TeamName>,
    /// The SHA-256 hash of the token, in hex.
    #[cfg_attr(feature = "schemas", schemars(regex(pattern = r"^[0-9a-f]{64}$")))]
    pub hash: String,
    /// The expiry time, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires: Option<WallTime>,
}

/// `GET /v1/tokens`.
pub(super) async fn list(seen: ReadState) -> Result<Response, Problem> {
    let tokens = Arc::clone(seen.view().ledger.tokens());
    seen.answer(move |_, _| {
        let shown: BTreeMap<PrincipalName, TokenShown> =
            tokens.iter().map(|(name, token)| (name.clone(), shown(token))).collect();
        Ok(shown)
    })
    .await
}

fn shown(token: &TokenState) -> TokenShown {
    TokenShown {
        role: token.role,
        groups: token.groups.clone(),
        teams: token.teams.clone(),
        expires: token.expires,
        made: token.made.clone(),
        revoked: token.revoked.clone(),
    }
}

/// `POST /v1/tokens`.
pub(super) async fn create(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    payload: Payload,
) -> Result<Response, Problem> {
    let NewToken { name, role, groups, teams, hash, expires } = payload.json(BODY_BYTES).await?;
    if hash.len() != 64 || !hash.bytes().all(|b| b.is_ascii_digit() || (b'a'..=b'f').contains(&b)) {
        return Err(Problem::new(
            ProblemKind::Unprocessable,
            "`hash` is not the SHA-256 of a token",
            "send 64 hex digits in lower case: `printf %s TOKEN | sha256sum`",
        ));
    }
    let change = TokenChange::Create { role, groups, teams, hash, expires };
    command(&state, &principal, Action::Token { name, change }).await
}

/// `DELETE /v1/tokens/{name}`.
pub(super) async fn revoke(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    seen: ReadState,
    Named(name): Named,
) -> Result<Response, Problem> {
    let stored = seen.view().ledger.tokens();
    let is_known = |it: &PrincipalName| {
        stored.contains_key(it) || (state.has_token)(it) || PersonId::in_name(it.as_str()).is_some()
    };
    let Some(name) = PrincipalName::new(&name).ok().filter(is_known) else {
        let next = "`biplane token list` shows the names. For a client certificate, run `biplane token revoke NAME --certificate`";
        return Err(Problem::new(
            ProblemKind::NotFound,
            format!("there is no token called `{name}`"),
            next,
        ));
    };
    command(&state, &principal, Action::Token { name, change: TokenChange::Revoke {} }).await
}

/// `DELETE /v1/certificates/{name}`. The cluster has no list of client certificates, so any name is accepted.
pub(super) async fn revoke_certificates(
    State(state): State<Arc<ApiState>>,
    principal: Caller,
    Named(name): Named,
) -> Result<Response, Problem> {
    let name = PrincipalName::new(&name).map_err(|_| no_such("name", &name, "/v1/tokens"))?;
    command(&state, &principal, Action::Token { name, change: TokenChange::Revoke {} }).await
}
