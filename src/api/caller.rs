//! The sender of a command, its idempotency key, and the last authorization check before the
//! command reaches the kernel.

use std::ops::Deref;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use biplane_kernel::controller::{Action, Response as Reply, SwitchKind};
use biplane_kernel::ledger::TokenChange;
use biplane_model::{AccessRole, PersonId, Principal, reasons};

use super::extract::idempotency_key;
use super::problem::{Problem, ProblemKind};
use super::read::internal;
use super::{ApiState, scope};

/// The authenticated sender of a command.
#[derive(Clone, Debug)]
pub(super) struct Caller {
    principal: Principal,
    /// The validated `Idempotency-Key` header.
    pub(super) key: Option<String>,
}

impl Caller {
    /// Authorizes the action itself, including its options, which the table of API routes cannot
    /// see.
    ///
    /// # Errors
    /// 403 if the caller's role forbids it. The role `viewer` may only request the dry run of a
    /// switch or a configuration. The role `proposer` may also propose a planned switch, for an operator to approve.
    /// Every person may end their own logins.
    fn may(&self, action: &Action) -> Result<(), Problem> {
        let Principal { name, role, .. } = &self.principal;
        let why = match (role, action) {
            (AccessRole::Gateway | AccessRole::Operator | AccessRole::Admin, _) => return Ok(()),
            (_, Action::Switch(switch)) if switch.dry_run => return Ok(()),
            (_, Action::Configure(change)) if change.dry_run => return Ok(()),
            (_, Action::Token { name: revoked, change: TokenChange::Revoke {} })
                if revoked == name && PersonId::in_name(name.as_str()).is_some() =>
            {
                return Ok(());
            }
            (AccessRole::Proposer, Action::Switch(switch))
                if switch.proposed
                    && switch.proposer
                    && switch.kind == SwitchKind::Planned
                    && switch.accept_loss.is_none()
                    && switch.overrides.is_empty() =>
            {
                return Ok(());
            }
            (AccessRole::Proposer, _) => reasons::proposer_only_proposes(&name).to_string(),
            (AccessRole::Viewer, _) => {
                format!("`{name}` has the role viewer: it can change nothing")
            }
        };
        Err(Problem::new(ProblemKind::Forbidden, why, "ask an operator to do this"))
    }
}

impl Deref for Caller {
    type Target = Principal;

    fn deref(&self) -> &Principal {
        &self.principal
    }
}

impl<S: Send + Sync> FromRequestParts<S> for Caller {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        let principal = parts.extensions.get::<Principal>().cloned();
        let principal = principal.ok_or_else(|| internal("a command has an open route"))?;
        Ok(Self { principal, key: idempotency_key(&parts.headers)? })
    }
}

/// Sends a command to the kernel and returns its reply. If none arrives in time, the outcome is
/// unknown. Every command passes through here.
pub(super) async fn reply(
    state: &ApiState,
    principal: &Caller,
    action: Action,
) -> Result<Reply, Problem> {
    principal.may(&action)?;
    scope::check(state, principal, &action)?;
    let settle = action.settled_by();
    let asked = state.backend.command(principal.name.to_string(), action, principal.key.clone());
    Ok(match tokio::time::timeout(state.limits.ask, asked).await {
        Ok(Reply::Unknown { settle: url }) if url.is_empty() => Reply::Unknown { settle },
        answered => answered.unwrap_or(Reply::Unknown { settle }),
    })
}
