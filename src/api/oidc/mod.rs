//! Single sign-on by OpenID Connect.
//!
//! A controller checks the provider's ID token once, and gives the person a *ticket* that it signs
//! with its own key. Every controller verifies tickets by the cluster's authority. So a login needs
//! no quorum, and outlives the provider and the controller that issued it.

mod account;
pub(super) mod browser;
mod claims;
pub(super) mod device;
mod discovery;
mod http;
mod id_token;
mod provider;
mod settings;
#[cfg(test)]
mod tests;
mod ticket;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::response::Response;
use biplane_kernel::controller::Action;
use biplane_kernel::ledger::{PREVIOUS_RULESET, TokenChange};
use biplane_model::{MemberName, PersonId, Principal};
use biplane_net::outbound::Outbound;

pub use device::{DeviceLogin, DeviceLoginBody, DeviceLoginState};
pub use settings::{ConsoleUrl, Grant, Issuer, OidcSettings};
pub(super) use ticket::{Ticket, is_ticket};

use super::ApiState;
use super::admit::{Peer, reject_login, wait_for_local_state};
use super::caller::Caller;
use super::command::command;
use super::problem::{Problem, ProblemKind};
use super::read::internal;
use super::signing::{Signature, after, with_knowledge};
use account::Account;
use provider::{Provider, ProviderError};
use ticket::Verifier;

/// Returns the way to the provider. It is asked for each connection, because the proxy may change.
pub type CurrentOutbound = Arc<dyn Fn() -> Outbound + Send + Sync>;

/// A controller's state for single sign-on.
pub struct SingleSignOn {
    settings: Arc<OidcSettings>,
    provider: Provider,
}

impl fmt::Debug for SingleSignOn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SingleSignOn").field("settings", &self.settings).finish_non_exhaustive()
    }
}

impl SingleSignOn {
    /// Sends no request, so that a controller starts while the provider is down.
    pub fn new(settings: Arc<OidcSettings>, outbound: CurrentOutbound) -> Self {
        let provider = Provider::new(Arc::clone(&settings), outbound);
        Self { settings, provider }
    }
}

const NOT_SET_UP: &str = "single sign-on is not set up on this controller";

/// Returns the URL of each controller's console. It is empty without single sign-on.
pub(super) fn consoles(state: &ApiState) -> BTreeMap<MemberName, ConsoleUrl> {
    let Some(sso) = &state.sso else { return BTreeMap::new() };
    let cluster = state.backend.view().borrow().as_ref().and_then(|view| view.cluster.clone());
    let controllers = cluster.iter().flat_map(|cluster| cluster.members.values());
    let consoles = controllers.filter_map(|controller| {
        let api = controller.api_address.as_ref()?;
        let url = sso.settings.consoles.get(&controller.name).cloned();
        Some((controller.name.clone(), url.or_else(|| format!("https://{api}").parse().ok())?))
    });
    consoles.collect()
}

pub(super) fn own_console(state: &ApiState) -> Option<ConsoleUrl> {
    let view = state.backend.view().borrow().clone()?;
    consoles(state).remove(view.cluster.as_ref()?.name_of(view.member)?)
}

/// Returns the ticket in `text` if it is valid now, or the reason why it is not.
pub(super) fn check_ticket(state: &ApiState, text: &str) -> Result<Ticket, String> {
    with_verifier(state, |verifier| verifier.ticket(text))
}

/// Like [`check_ticket`], for a ticket within an authentic session.
pub(super) fn check_person(state: &ApiState, ticket: Ticket) -> Result<Ticket, String> {
    with_verifier(state, |verifier| verifier.still_valid(ticket))
}

/// Returns how long a single sign-on login lasts at most.
pub(super) fn lifetime(state: &ApiState) -> Duration {
    state.sso.as_ref().map_or(Duration::ZERO, |sso| sso.settings.lifetime)
}

fn with_verifier<T>(
    state: &ApiState,
    check: impl FnOnce(&Verifier<'_>) -> Result<T, ticket::TicketError>,
) -> Result<T, String> {
    let sso = state.sso.as_ref().ok_or(NOT_SET_UP)?;
    with_knowledge(state, |known| check(&Verifier { settings: &sso.settings, known }))
}

/// Checks that this controller can log people in. It needs its own state, but no quorum.
async fn ready(state: &ApiState) -> Result<&SingleSignOn, Problem> {
    let next = "use a token, or add [oidc] to controller.toml on every controller";
    let sso = state.sso.as_deref();
    let sso = sso.ok_or_else(|| Problem::new(ProblemKind::NotFound, NOT_SET_UP, next))?;
    wait_for_local_state(state).await?;
    let ruleset = state.backend.view().borrow().as_ref().map_or(0, |view| view.ledger.ruleset());
    // A leader of 0.4.0 may still decide by rules that count a person's token and login as two people.
    if ruleset < PREVIOUS_RULESET {
        let why = format!(
            "the cluster uses ruleset {ruleset}, and single sign-on needs {PREVIOUS_RULESET}"
        );
        let next = "use a token until `biplane upgrade finish` has run";
        return Err(Problem::new(ProblemKind::Unavailable, why, next));
    }
    Ok(sso)
}

/// Gives an authenticated account its role and a ticket.
fn issue(state: &ApiState, sso: &SingleSignOn, account: &Account) -> Result<Ticket, Problem> {
    let settings = &sso.settings;
    let name = account.name(settings);
    let subject = account.subject();
    let Grant { role, groups, teams } = account.grant(settings).map_err(|why| {
        tracing::warn!(%name, ?subject, "a single sign-on login got no role: {why}");
        let next =
            "ask an admin for access; [oidc.roles] in controller.toml says who has which role";
        Problem::new(ProblemKind::Forbidden, format!("`{name}` has no role here: {why}"), next)
    })?;
    let view = state.backend.view().borrow().clone();
    let view = view.ok_or_else(|| internal("a login began without a state"))?;
    let now = state.backend.wall();
    tracing::info!(%name, %role, ?subject, email = ?account.text("email"), "single sign-on login");
    Ok(Ticket {
        principal: Principal { name, role, groups, teams },
        signature: Signature { signer: view.member, signed: now },
        expires: after(now, settings.lifetime),
        logins_ended: view.ledger.logins_ended(account.person(settings)),
    })
}

/// Turns a failure at the provider into a response. A refusal counts as a failed login.
fn failed(state: &ApiState, peer: &Peer, error: ProviderError) -> Problem {
    match error {
        ProviderError::Refused(why) => refused(state, peer, why),
        ProviderError::Unusable(why) => {
            tracing::warn!("single sign-on failed: {why}");
            let next =
                "log in with a token; if the provider is up, check [oidc] in controller.toml";
            Problem::new(ProblemKind::Unavailable, why, next)
        }
    }
}

pub(super) fn refused(state: &ApiState, peer: &Peer, why: String) -> Problem {
    let problem = reject_login(state, Some(peer), why);
    let next = "log in again, or use a token".to_owned();
    if problem.status == 401 { Problem { next, ..problem } } else { problem }
}

/// `POST /v1/logout/everywhere`.
pub(super) async fn end_own_logins(
    State(state): State<Arc<ApiState>>,
    caller: Caller,
) -> Result<Response, Problem> {
    if PersonId::in_name(caller.name.as_str()).is_none() {
        let why = format!("`{}` did not log in by single sign-on", caller.name);
        let next = "to end a token, let an admin run `biplane token revoke`";
        return Err(Problem::new(ProblemKind::Unprocessable, why, next));
    }
    let action = Action::Token { name: caller.name.clone(), change: TokenChange::Revoke {} };
    command(&state, &caller, action).await
}
