//! Applies the commands about tokens and failed logins. Tokens are replicated, so a revocation
//! takes effect on every node.

use std::sync::Arc;

use biplane_model::{AccessRole, Incarnation, MemberId, PrincipalName, reasons, whole_ms};

use super::logout::log_out;
use super::person::{end_logins, person};
use super::token::{TokenChange, TokenState};
use crate::ledger::approval::apply::void_requests_of;
use crate::ledger::author::Attribution;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{Applied, EventKind, Outcome, RefusalReason, Ruleset, limits};

pub(crate) fn change_token(
    ledger: &mut Ledger,
    entry: &mut Entry,
    by: String,
    name: PrincipalName,
    change: TokenChange,
) -> Outcome {
    let ruleset = ledger.ruleset();
    let person = person(name.as_str(), ruleset);
    let text = match &change {
        TokenChange::Create { role, .. } => reasons::token_created(&name, &role, &by),
        TokenChange::Revoke {} if person.is_some() => reasons::logins_ended(&name, &by),
        TokenChange::Revoke {} => reasons::token_revoked(&name, &by),
        TokenChange::LogOut { .. } => reasons::logged_out(&name),
    };
    let made = Attribution { by, at: ledger.wall };
    let outcome = match change {
        TokenChange::Create { role, groups, teams, hash, expires } => {
            let token = TokenState { role, groups, teams, hash, expires, made, revoked: None };
            create_token(ledger, entry, name, token)
        }
        TokenChange::Revoke {} => match person {
            Some(person) => end_logins(ledger, name.clone(), person, made),
            None => ledger.access.revoke_token(name.clone(), made, ruleset),
        }
        .inspect(|()| void_requests_of(ledger, entry, &name)),
        TokenChange::LogOut { session, until } => {
            log_out(ledger, name, session, until);
            Ok(())
        }
    };
    if outcome.is_ok() {
        ledger.emit(entry, EventKind::Token, None, text);
    }
    outcome.into()
}

fn create_token(
    ledger: &mut Ledger,
    entry: &mut Entry,
    name: PrincipalName,
    token: TokenState,
) -> Result<(), RefusalReason> {
    let unknown = token.groups.iter().find(|group| !ledger.groups().contains_key(*group));
    if let Some(unknown) = unknown {
        return Err(RefusalReason::NoSuchGroup(unknown.clone()));
    }
    let teams = ledger.config().map(|config| config.teams()).unwrap_or_default();
    if let Some(unknown) = token.teams.iter().find(|team| !teams.contains(team)) {
        return Err(RefusalReason::NoSuchTeam(unknown.clone()));
    }
    if token.role == AccessRole::Admin && !(token.groups.is_empty() && token.teams.is_empty()) {
        return Err(RefusalReason::NoScope);
    }
    // A name with a token of the role `proposer` can only read and propose switchovers, so an admin
    // who created such a token under their own name would lose their access.
    if token.role == AccessRole::Proposer && token.made.by == name.as_str() {
        return Err(RefusalReason::NameTaken(name));
    }
    match ledger.tokens().get(&name) {
        // This is a retry of a request whose response was lost.
        Some(known) if known.hash == token.hash && known.revoked.is_none() => return Ok(()),
        Some(_) => return Err(RefusalReason::NameTaken(name)),
        None => {}
    }
    if ledger.access.count_tokens(|token| !token.hash.is_empty()) >= limits::TOKENS {
        drop_expired(ledger, entry, &name)?;
    }
    Arc::make_mut(&mut ledger.access.tokens).insert(name, Arc::new(token));
    Ok(())
}

/// Makes room for a new token by deleting the one that expired first, which frees its name. A
/// revoked name is never deleted, or a certificate with that name would be accepted again.
///
/// A token must have been expired for a margin of time, because the log's wall time can be ahead of
/// the time by which a controller accepts tokens.
fn drop_expired(
    ledger: &mut Ledger,
    entry: &mut Entry,
    for_whom: &PrincipalName,
) -> Result<(), RefusalReason> {
    let spare = whole_ms(limits::EXPIRED_FOR);
    let over = |(name, token): (&PrincipalName, &Arc<TokenState>)| {
        let expires = token.expires.filter(|_| token.revoked.is_none())?;
        let over = expires.0.saturating_add(spare) <= ledger.wall.0;
        over.then(|| (expires, name.clone()))
    };
    let known = ledger.has(Ruleset::V3);
    let first = ledger.tokens().iter().filter_map(over).min().filter(|_| known);
    let Some((expired, name)) = first else { return Err(RefusalReason::TooManyTokens) };
    Arc::make_mut(&mut ledger.access.tokens).remove(&name);
    let text = reasons::token_dropped(&name, &expired, &for_whom);
    ledger.emit(entry, EventKind::Token, None, text);
    Ok(())
}

impl Ledger {
    /// Returns the incarnation and sequence number of a controller's last logged report of failed
    /// logins.
    pub fn logins_told(&self, controller: MemberId) -> Option<(Incarnation, u64)> {
        self.access.logins().get(&controller).copied()
    }
}

/// Records requests to a controller's API that had an invalid token or none. Ignores a report that
/// is not newer than the last.
pub(crate) fn logins_failed(
    ledger: &mut Ledger,
    entry: &mut Entry,
    controller: MemberId,
    word: (Incarnation, u64),
    count: u64,
    from: &str,
) {
    let Some(config) = ledger.config().cloned() else { return };
    let Some(known) = config.members.get(&controller) else { return };
    let last_report = ledger.access.logins().get(&controller).copied();
    if last_report.is_some_and(|last_report| last_report >= word) {
        return;
    }
    ledger.access.logins.insert(controller, word);
    let from: String = from.chars().take(limits::ADDRESS_CHARS).collect();
    let text = reasons::logins_failed(&count, &known.name, &from);
    ledger.emit(entry, EventKind::Login, None, text);
    entry.applied.push(Applied::Logins(controller, count));
}
