//! Corrects the tokens that were created while the wall time was ahead.
//!
//! The ledger's *wall time* is the cluster time that its entries record. A *rewind* sets it back
//! when it is ahead of the clocks of a majority, and is undone if it proves wrong.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::{PrincipalName, WallTime, whole_ms};
use serde::{Deserialize, Serialize};

use crate::ledger::{Ledger, limits};

const DAY_MS: u64 = 86_400_000;

/// The creation time and expiry of a token before a rewind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TokenTimes {
    made: WallTime,
    expires: WallTime,
}

impl TokenTimes {
    /// Returns whether the expiry was counted from the creation time. The creator sends an absolute
    /// expiry, which `biplane token create` sets to whole days from the cluster time. Any other
    /// expiry may come from a correct clock, and must stay.
    fn share_clock(self) -> bool {
        let slack = whole_ms(limits::TIME_AHEAD);
        let lifetime = self.expires.0.saturating_add(slack).checked_sub(self.made.0);
        lifetime.is_some_and(|ms| ms >= DAY_MS && ms % DAY_MS <= 2 * slack)
    }
}

/// Corrects the tokens with an expiry that were created after the ledger's wall time, which has
/// just been set back from `from`. Returns their previous times.
pub(crate) fn rewind(ledger: &mut Ledger, from: WallTime) -> BTreeMap<PrincipalName, TokenTimes> {
    let now = ledger.wall;
    let earlier = |time: WallTime| WallTime(time.0.saturating_sub(from.0.abs_diff(now.0)));
    let mut replaced = BTreeMap::new();
    for (name, token) in Arc::make_mut(&mut ledger.access.tokens) {
        let Some(expires) = token.expires.filter(|_| token.made.at > now) else { continue };
        let was = TokenTimes { made: token.made.at, expires };
        let token = Arc::make_mut(token);
        if was.share_clock() {
            (token.made.at, token.expires) = (earlier(was.made), Some(earlier(expires)));
        } else {
            token.made.at = now;
        }
        replaced.insert(name.clone(), was);
    }
    replaced
}

/// Puts back the previous times of the tokens that still exist.
pub(crate) fn undo(
    ledger: &mut Ledger,
    replaced: &BTreeMap<PrincipalName, TokenTimes>,
    to: WallTime,
) {
    let tokens = Arc::make_mut(&mut ledger.access.tokens);
    for (name, was) in replaced {
        // A token that was created after the rewind only has the same name.
        if let Some(token) = tokens.get_mut(name).filter(|token| token.made.at <= to) {
            let token = Arc::make_mut(token);
            (token.made.at, token.expires) = (was.made, Some(was.expires));
        }
    }
}
