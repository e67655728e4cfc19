//! The progress of an upgrade.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::{Collect as _, MemberName, Moment, spoken_span, whole_ms};
use serde::{Deserialize, Serialize};

use super::published::View;
use crate::controller::versions::{Raise, UpgradeShown};
use crate::ledger::PREVIOUS_RULESET;

/// The response of `GET /v1/upgrade`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct UpgradeStatus {
    /// The active ruleset.
    pub ruleset: u32,
    /// The newest ruleset that each controller supports. Null if the responding node does not know
    /// it.
    pub known: BTreeMap<MemberName, Option<u32>>,
    /// A newer ruleset that every controller supports.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ready: Option<u32>,
    /// The milliseconds until the responding node would activate that ruleset, if it were the
    /// leader. Absent if it waits for an operator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub raise_in_ms: Option<u64>,
}

impl View {
    /// Serves `GET /v1/upgrade`, as of `now` on this node's clock.
    pub fn upgrade_status(&self, now: Moment) -> UpgradeStatus {
        let UpgradeShown { known, raise, ready } = &self.upgrade;
        let ruleset = self.ledger.ruleset();
        let ready = ready.filter(|(ready, _)| *ready > ruleset);
        let left = ready.and_then(|(_, since)| match raise {
            Raise::AtOnce => Some(Duration::ZERO),
            Raise::After(wait) => Some(wait.saturating_sub(now.since(since))),
            Raise::ByHand => None,
        });
        let controllers = self.cluster.iter().flat_map(|cluster| cluster.members.values());
        UpgradeStatus {
            ruleset,
            known: controllers
                .map(|it| (it.name.clone(), known.get(&it.id).copied()))
                .collect_map(),
            ready: ready.map(|(ready, _)| ready),
            raise_in_ms: left.map(whole_ms),
        }
    }

    /// Returns the warning in `status` about an unfinished upgrade.
    pub(super) fn upgrading(&self, now: Moment) -> Option<String> {
        let UpgradeStatus { ruleset, known, ready, raise_in_ms } = self.upgrade_status(now);
        if let Some(ready) = ready {
            let by_itself = raise_in_ms.map_or_else(String::new, |ms| {
                format!(", or it happens in {}", spoken_span(Duration::from_millis(ms)))
            });
            let state = if ruleset == PREVIOUS_RULESET {
                "are upgraded, and can still go back to 0.4.0"
            } else {
                "know a newer ruleset"
            };
            return Some(format!(
                "all controllers {state}. `biplane upgrade finish` raises the ruleset from {ruleset} to {ready}{by_itself}"
            ));
        }
        let newest = known.values().flatten().copied().max().filter(|_| self.cluster.is_some())?;
        let behind = known.iter().filter(|(_, known)| **known != Some(newest));
        let behind: Vec<&str> = behind.map(|(name, _)| name.as_str()).collect();
        (newest > ruleset && !behind.is_empty()).then(|| {
            let behind = behind.join(", ");
            format!("an upgrade is in progress: ruleset {newest} waits for {behind} (`biplane upgrade check`)")
        })
    }
}
