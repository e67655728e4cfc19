//! Who wanted something, and in which words.

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::limits;
use crate::domain::{Incarnation, MemberId, Reason, WallTime};

/// What a person wants of a freeze or a drain.
#[derive(Debug)]
pub(crate) struct OperatorChange {
    /// On or off.
    pub(super) on: bool,
    /// Why.
    pub(super) reason: Reason,
    /// For how long, in milliseconds.
    pub(super) for_ms: Option<u64>,
}

/// A person's reason, cut to its limit at a character.
pub(super) fn shortened(reason: String) -> String {
    if reason.chars().count() <= limits::REASON_MAX {
        return reason;
    }
    reason.chars().take(limits::REASON_MAX).collect()
}

/// Who did something, and when by the wall clock of the leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Done {
    /// Who.
    pub by: String,
    /// When.
    pub at: WallTime,
}

/// Names one request of one process for ever: (member, incarnation, counter).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RequestKey {
    /// The idempotency key that its client gave. It comes first, so that requests with one key sort together. Since ruleset 10.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<ClientKey>,
    /// The member that took it.
    pub member: MemberId,
    /// Of that member's process.
    pub incarnation: Incarnation,
    /// Counts that process's requests.
    pub counter: u64,
}

impl RequestKey {
    /// Of a request without an idempotency key.
    pub const fn new(member: MemberId, incarnation: Incarnation, counter: u64) -> Self {
        Self { client: None, member, incarnation, counter }
    }
}

/// A client's idempotency key and its request, as hashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ClientKey {
    /// Of the principal and the key.
    pub(super) key: [u64; 2],
    /// Of what the request asks for.
    pub(super) body: u64,
}

impl ClientKey {
    /// Each principal has keys of its own.
    pub fn new(principal: &str, key: &str, body: &[u8]) -> Self {
        let word =
            |hash: &[u8]| hash[..8].iter().fold(0, |word, byte| word << 8 | u64::from(*byte));
        // Neither names nor keys contain a space.
        let name = Sha256::digest(format!("{principal} {key}"));
        Self { key: [word(&name), word(&name[8..])], body: word(&Sha256::digest(body)) }
    }
}
