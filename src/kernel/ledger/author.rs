//! Identifies the author of a command, the author's reason and the request that carried it.

use biplane_model::{Incarnation, MemberId, Reason, WallTime};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::limits;

/// An operator's request to set or lift a freeze or a drain.
#[derive(Debug)]
pub(crate) struct OperatorChange {
    /// `true` to set it, and `false` to lift it.
    pub(super) on: bool,
    pub(super) reason: Reason,
    /// The duration in milliseconds, or `None` for no expiry.
    pub(super) for_ms: Option<u64>,
}

/// Truncates an operator's reason to `REASON_MAX` characters.
pub(super) fn shortened(reason: String) -> String {
    if reason.chars().count() <= limits::REASON_MAX {
        return reason;
    }
    reason.chars().take(limits::REASON_MAX).collect()
}

/// The author and time of an action.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemas", schemars(rename = "Done"))]
pub struct Attribution {
    /// The author.
    pub by: String,
    /// The cluster time of the action.
    pub at: WallTime,
}

/// A permanently unique id of a request: the controller, its incarnation and a counter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RequestKey {
    /// The client's idempotency key. It is the first field, so that requests with the same key sort
    /// together. Since ruleset 10.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<ClientKey>,
    /// The controller that received the request.
    pub member: MemberId,
    /// The incarnation of that controller's process.
    pub incarnation: Incarnation,
    /// The sequence number of the request within that process.
    pub counter: u64,
}

impl RequestKey {
    /// The id in a command that Biplane makes for itself, and whose outcome no client awaits.
    pub(crate) const OF_NO_CLIENT: Self = Self::new(MemberId(0), Incarnation(0), 0);

    /// Creates the id of a request without an idempotency key.
    pub const fn new(member: MemberId, incarnation: Incarnation, counter: u64) -> Self {
        Self { client: None, member, incarnation, counter }
    }
}

/// Hashes of a client's idempotency key and of its request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ClientKey {
    /// The hash of the principal and the key.
    pub(super) key: [u64; 2],
    /// The hash of the request body.
    pub(super) body: u64,
}

impl ClientKey {
    /// Hashes a key and its request. Keys are scoped to their principal.
    pub fn new(principal: &str, key: &str, body: &[u8]) -> Self {
        let word =
            |hash: &[u8]| hash[..8].iter().fold(0, |word, byte| word << 8 | u64::from(*byte));
        // The separator is unambiguous, because neither names nor keys contain a space.
        let name = Sha256::digest(format!("{principal} {key}"));
        Self { key: [word(&name), word(&name[8..])], body: word(&Sha256::digest(body)) }
    }
}
