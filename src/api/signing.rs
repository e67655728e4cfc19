//! Statements that one controller signs and any other can verify from its local state: tickets, sessions and passes.
//!
//! Each kind has a prefix. It is signed too, so that one kind cannot serve as another.

use std::time::Duration;

use biplane_kernel::ledger::Ledger;
use biplane_model::{MemberId, WallTime, whole_ms};
use biplane_net::identity::{OwnCertificate, SignatureError, Signed, Trust, member_server_name};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::ApiState;
use crate::limits::{TICKET_BYTES, TICKET_CLOCK_SKEW};
use crate::problem::{Problem, ProblemKind};
use crate::read::internal;

/// Who has signed a statement, and when.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Signature {
    /// A replacement gets a new id, even under the same name.
    pub(crate) signer: MemberId,
    pub(crate) signed: WallTime,
}

impl Signature {
    pub(crate) fn now(state: &ApiState) -> Result<Self, Problem> {
        let signer = state.backend.view().borrow().as_ref().map(|view| view.member);
        let signer = signer.ok_or_else(|| internal("a login began without a state"))?;
        Ok(Self { signer, signed: state.backend.wall() })
    }
}

/// The reason why a statement is not authentic.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum StatementError {
    #[error("the login is damaged")]
    Malformed,
    #[error("the login was not issued by a current controller of this cluster")]
    UnknownSigner,
    #[error("the login is not authentic: {0}")]
    NotAuthentic(#[from] SignatureError),
    #[error("the login is dated {0}, in the future: check the clocks of the controllers")]
    FromTheFuture(WallTime),
}

pub(crate) fn after(time: WallTime, span: Duration) -> WallTime {
    WallTime(time.0.saturating_add(whole_ms(span)))
}

pub(crate) fn sign(
    own: &OwnCertificate,
    prefix: &str,
    value: &impl Serialize,
) -> Result<String, Problem> {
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

/// What a controller verifies statements by.
#[derive(Clone, Copy)]
pub(crate) struct Knowledge<'a> {
    pub(crate) trust: &'a Trust,
    pub(crate) ledger: &'a Ledger,
    pub(crate) now: WallTime,
}

impl Knowledge<'_> {
    pub(crate) fn read<T: DeserializeOwned>(
        self,
        prefix: &str,
        text: &str,
        signature_of: fn(&T) -> Signature,
    ) -> Result<T, StatementError> {
        let encoded = text.strip_prefix(prefix).filter(|_| text.len() <= TICKET_BYTES);
        let statement = encoded.and_then(Signed::decode).ok_or(StatementError::Malformed)?;
        let value =
            serde_json::from_slice(&statement.statement).map_err(|_| StatementError::Malformed)?;
        let Signature { signer, signed } = signature_of(&value);
        let cluster = self.ledger.config().ok_or(StatementError::UnknownSigner)?;
        // A witness serves no API, so it has no reason to sign.
        let signer = cluster.members.get(&signer).filter(|it| it.api_address.is_some());
        let signer = signer.ok_or(StatementError::UnknownSigner)?;
        let signer = member_server_name(signer.name.as_str(), cluster.name.as_str());
        // The certificate is judged at the time of signing, so that a login outlives its renewal.
        statement.verify(self.trust, prefix, &signer, signed)?;
        if signed > after(self.now, TICKET_CLOCK_SKEW) {
            return Err(StatementError::FromTheFuture(signed));
        }
        Ok(value)
    }
}

pub(crate) fn with_knowledge<T, E: ToString>(
    state: &ApiState,
    check: impl FnOnce(Knowledge<'_>) -> Result<T, E>,
) -> Result<T, String> {
    let view = state.backend.view().borrow().clone();
    let view = view.ok_or("this controller has not read its state yet")?;
    let own = state.own.get();
    check(Knowledge { trust: own.trust(), ledger: &view.ledger, now: state.backend.wall() })
        .map_err(|error| error.to_string())
}

/// Returns the statement in `text`, or why it is not authentic.
pub(crate) fn read<T: DeserializeOwned>(
    state: &ApiState,
    prefix: &str,
    text: &str,
    signature_of: fn(&T) -> Signature,
) -> Result<T, String> {
    with_knowledge(state, |it| it.read(prefix, text, signature_of))
}
