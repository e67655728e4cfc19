//! The sessions of consoles that a logout has ended. Since ruleset 15.

use std::sync::Arc;

use biplane_model::{PrincipalName, WallTime, whole_ms};
use serde::{Deserialize, Serialize};

use crate::ledger::{Ledger, limits};

/// Identifies a browser's session. It stays the same at every controller, and through renewals.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SessionId {
    pub began: WallTime,
    pub random: u64,
}

/// The logouts under one name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Logouts {
    /// The ended sessions, in the order in which they began.
    sessions: Vec<SessionId>,
    /// The last session that had no room there. It has ended, and so have all before it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    all_up_to: Option<SessionId>,
    /// When the last of them would have expired.
    until: WallTime,
}

impl Logouts {
    pub fn has_ended(&self, session: SessionId) -> bool {
        Some(session) <= self.all_up_to || self.sessions.contains(&session)
    }

    /// Ends a session that would otherwise last `until` then at most.
    pub fn add(&mut self, session: SessionId, until: WallTime) {
        self.until = self.until.max(until);
        if self.has_ended(session) {
            return;
        }
        self.sessions.insert(self.sessions.partition_point(|it| *it < session), session);
        if self.sessions.len() > limits::LOGOUTS {
            self.all_up_to = Some(self.sessions.remove(0));
        }
    }

    /// Returns whether all these sessions have expired anyway. The log's time may be ahead.
    pub fn are_needless(&self, now: WallTime) -> bool {
        self.until.0.saturating_add(whole_ms(limits::EXPIRED_FOR)) <= now.0
    }
}

impl Ledger {
    pub fn has_logged_out(&self, name: &PrincipalName, session: SessionId) -> bool {
        self.access.logouts().get(name).is_some_and(|it| it.has_ended(session))
    }
}

pub(super) fn log_out(
    ledger: &mut Ledger,
    name: PrincipalName,
    session: SessionId,
    until: WallTime,
) {
    let logouts = Arc::make_mut(&mut ledger.access.logouts);
    logouts.retain(|_, it| !it.are_needless(ledger.wall));
    logouts.entry(name).or_default().add(session, until);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ended_session_stays_ended_however_many_follow() {
        let session = |began| SessionId { began: WallTime(began), random: 7 };
        let (mut logouts, many) = (Logouts::default(), 3 * limits::LOGOUTS as u64);
        logouts.add(session(2), WallTime(9));
        assert_eq!([1, 2, 3].map(|it| logouts.has_ended(session(it))), [false, true, false]);
        (4..many).rev().for_each(|it| logouts.add(session(it), WallTime(9)));
        assert!((4..many).chain([2]).all(|it| logouts.has_ended(session(it))));
        assert!(!logouts.has_ended(session(many)));
        assert_eq!(logouts.sessions.len(), limits::LOGOUTS);
    }
}
