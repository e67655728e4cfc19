//! Tickets, which prove a login at every controller, and passes, which carry a browser's login to
//! the host name of another controller.

use std::time::Duration;

use biplane_kernel::ledger::Ledger;
use biplane_model::{MemberId, PersonId, Principal, PrincipalName, WallTime, whole_ms};
use biplane_net::identity::{OwnCertificate, SignatureError, Signed, Trust, member_server_name};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::OidcSettings;
use crate::limits::{PASS_LASTS, TICKET_BYTES, TICKET_CLOCK_SKEW};
use crate::problem::{Problem, ProblemKind};
use crate::read::internal;

/// The prefix of a ticket. It is signed too, so that a pass cannot serve as a ticket.
const TICKET: &str = "bpt_";
/// The prefix of a pass.
const PASS: &str = "bpp_";

/// A controller's statement that a person has logged in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Ticket {
    pub(crate) principal: Principal,
    /// The controller that signed. A replacement gets a new id, even under the same name.
    pub(super) signer: MemberId,
    pub(super) signed: WallTime,
    pub(crate) expires: WallTime,
    /// The last revocation of this person before the login. Any later one ends the ticket.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) logins_ended: Option<WallTime>,
}

/// The right to get a ticket from one controller, once and soon. Unlike a ticket, a pass is visible
/// to the console's scripts and in the browser's history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Pass {
    pub(super) ticket: Ticket,
    pub(super) to: MemberId,
    /// A random number, by which a second use is recognised.
    pub(super) id: u64,
}

/// The reason why a ticket or a pass is refused.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum TicketError {
    #[error("the login is damaged")]
    Malformed,
    #[error("the login was not issued by a current controller of this cluster")]
    UnknownSigner,
    #[error("the login is not authentic: {0}")]
    NotAuthentic(#[from] SignatureError),
    #[error("the login is for another `issuer` or `client_id` than [oidc] of this controller has")]
    OtherProvider,
    #[error("the login is dated {0}, in the future: check the clocks of the controllers")]
    FromTheFuture(WallTime),
    #[error("the login of `{0}` has expired: it was valid until {1}")]
    Expired(PrincipalName, WallTime),
    #[error("the logins of `{0}` were ended")]
    Revoked(PrincipalName),
    #[error("the link that carries the login has expired")]
    PassExpired,
}

/// Returns whether a bearer token has the form of a ticket.
pub(crate) fn is_ticket(token: &str) -> bool {
    let is_encoded = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    token.starts_with(TICKET) && token.contains('.') && token.bytes().all(is_encoded)
}

pub(super) fn after(time: WallTime, span: Duration) -> WallTime {
    WallTime(time.0.saturating_add(whole_ms(span)))
}

impl Ticket {
    pub(super) fn sign(&self, own: &OwnCertificate) -> Result<String, Problem> {
        sign(own, TICKET, self)
    }
}

impl Pass {
    pub(super) fn sign(&self, own: &OwnCertificate) -> Result<String, Problem> {
        sign(own, PASS, self)
    }
}

fn sign(own: &OwnCertificate, prefix: &str, value: &impl Serialize) -> Result<String, Problem> {
    let statement = serde_json::to_vec(value).map_err(|error| internal(&error.to_string()))?;
    let signed =
        Signed::new(own, prefix, statement).map_err(|error| internal(&error.to_string()))?;
    let text = format!("{prefix}{}", signed.encode());
    if text.len() <= TICKET_BYTES {
        return Ok(text);
    }
    Err(Problem::new(
        ProblemKind::Unprocessable,
        format!("this login would take {} bytes; the limit is {TICKET_BYTES}", text.len()),
        "list teams instead of groups in [oidc.roles], or give this controller a shorter certificate chain",
    ))
}

/// Verifies tickets from this controller's local state alone.
pub(super) struct Verifier<'a> {
    pub(super) settings: &'a OidcSettings,
    pub(super) trust: &'a Trust,
    pub(super) ledger: &'a Ledger,
    pub(super) now: WallTime,
}

impl Verifier<'_> {
    pub(super) fn ticket(&self, text: &str) -> Result<Ticket, TicketError> {
        let (signed, ticket) = decode(TICKET, text).ok_or(TicketError::Malformed)?;
        self.check(TICKET, &signed, ticket)
    }

    pub(super) fn pass(&self, text: &str) -> Result<Pass, TicketError> {
        let (signed, pass) = decode::<Pass>(PASS, text).ok_or(TicketError::Malformed)?;
        let ticket = self.check(PASS, &signed, pass.ticket)?;
        if after(ticket.signed, PASS_LASTS) <= self.now {
            return Err(TicketError::PassExpired);
        }
        Ok(Pass { ticket, ..pass })
    }

    fn check(&self, purpose: &str, signed: &Signed, ticket: Ticket) -> Result<Ticket, TicketError> {
        let cluster = self.ledger.config().ok_or(TicketError::UnknownSigner)?;
        // A witness serves no API, so it has no reason to sign.
        let signer = cluster.members.get(&ticket.signer).filter(|it| it.api_address.is_some());
        let signer = signer.ok_or(TicketError::UnknownSigner)?;
        let signer = member_server_name(signer.name.as_str(), cluster.name.as_str());
        // The certificate is judged at the time of signing, so that a login outlives its renewal.
        // The holder of an expired one can backdate, but only as far as the lifetime below.
        signed.verify(self.trust, purpose, &signer, ticket.signed)?;
        if ticket.signed > after(self.now, TICKET_CLOCK_SKEW) {
            return Err(TicketError::FromTheFuture(ticket.signed));
        }
        let name = &ticket.principal.name;
        let expires = ticket.expires.min(after(ticket.signed, self.settings.lifetime));
        if expires <= self.now {
            return Err(TicketError::Expired(name.clone(), expires));
        }
        let person = PersonId::in_name(name.as_str()).ok_or(TicketError::Malformed)?;
        if !person.shares_provider(self.settings.person("")) {
            return Err(TicketError::OtherProvider);
        }
        if self.ledger.logins_ended(person) > ticket.logins_ended {
            return Err(TicketError::Revoked(name.clone()));
        }
        Ok(Ticket { expires, ..ticket })
    }
}

fn decode<T: DeserializeOwned>(prefix: &str, text: &str) -> Option<(Signed, T)> {
    let signed = Signed::decode(text.strip_prefix(prefix).filter(|_| text.len() <= TICKET_BYTES)?)?;
    let value = serde_json::from_slice(&signed.statement).ok()?;
    Some((signed, value))
}
