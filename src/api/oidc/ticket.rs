//! Tickets, which prove a single sign-on login at every controller.

use biplane_model::{PersonId, Principal, PrincipalName, WallTime};
use biplane_net::identity::OwnCertificate;
use serde::{Deserialize, Serialize};

use super::OidcSettings;
use crate::problem::Problem;
use crate::signing::{self, Knowledge, Signature, StatementError, after};

const PREFIX: &str = "bpt_";

/// A controller's statement that a person has logged in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Ticket {
    pub(crate) principal: Principal,
    #[serde(flatten)]
    pub(super) signature: Signature,
    pub(crate) expires: WallTime,
    /// The last revocation of this person before the login. Any later one ends the ticket.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) logins_ended: Option<WallTime>,
}

/// The reason why a ticket is refused.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum TicketError {
    #[error(transparent)]
    Statement(#[from] StatementError),
    #[error("the login is for another `issuer` or `client_id` than [oidc] of this controller has")]
    OtherProvider,
    #[error("the login of `{0}` has expired: it was valid until {1}")]
    Expired(PrincipalName, WallTime),
    #[error("the logins of `{0}` were ended")]
    Revoked(PrincipalName),
}

/// Returns whether a bearer token has the form of a ticket.
pub(crate) fn is_ticket(token: &str) -> bool {
    let is_encoded = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    token.starts_with(PREFIX) && token.contains('.') && token.bytes().all(is_encoded)
}

impl Ticket {
    pub(super) fn sign(&self, own: &OwnCertificate) -> Result<String, Problem> {
        signing::sign(own, PREFIX, self)
    }
}

/// Verifies tickets from this controller's local state alone.
pub(super) struct Verifier<'a> {
    pub(super) settings: &'a OidcSettings,
    pub(super) known: Knowledge<'a>,
}

impl Verifier<'_> {
    pub(super) fn ticket(&self, text: &str) -> Result<Ticket, TicketError> {
        self.still_valid(self.known.read(PREFIX, text, |it: &Ticket| it.signature)?)
    }

    /// Checks a ticket that is known to be authentic.
    pub(super) fn still_valid(&self, ticket: Ticket) -> Result<Ticket, TicketError> {
        let name = &ticket.principal.name;
        // The holder of an expired certificate can backdate, but only this far.
        let expires = ticket.expires.min(after(ticket.signature.signed, self.settings.lifetime));
        if expires <= self.known.now {
            return Err(TicketError::Expired(name.clone(), expires));
        }
        let person = PersonId::in_name(name.as_str()).ok_or(StatementError::Malformed)?;
        if !person.shares_provider(self.settings.person("")) {
            return Err(TicketError::OtherProvider);
        }
        if self.known.ledger.logins_ended(person) > ticket.logins_ended {
            return Err(TicketError::Revoked(name.clone()));
        }
        Ok(Ticket { expires, ..ticket })
    }
}
