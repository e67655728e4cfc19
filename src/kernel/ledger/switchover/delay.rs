//! Tracks the reasons that keep a group on a failed plane. The longest delay goes into the record
//! of the switchover that follows.
//!
//! The reasons are evaluated when the plane fails, and whenever a confirmation round ends without a
//! move. Many groups that move at once therefore cost one evaluation each.

use biplane_model::{Field, GroupName, Reason, Reasons, reasons};

use super::kept::{FailoverDelay, SwitchoverKey};
use crate::ledger::outage::records::keep_delays;
use crate::ledger::{Evidence, Ledger, Ruleset, limits};
use crate::policy::{Decision, Hold};
use crate::switchover::{Delay, Switchover};

/// Resets a group's delays when its plane fails or recovers, because they belong to the previous
/// outage.
pub(crate) fn begin_delays(ledger: &mut Ledger, group: &GroupName) {
    let known = ledger.groups().get(group).is_some_and(|state| !state.delays.is_empty());
    keep_delays(ledger, group);
    if known && let Some(state) = ledger.groups.switchover_mut(group, SwitchoverKey(())) {
        state.delays.clear();
    }
    look_at_delays(ledger, group);
}

/// Records the reasons that currently block the group's failover, and ends those that have cleared.
pub(crate) fn look_at_delays(ledger: &mut Ledger, group: &GroupName) {
    let out = ledger.groups().get(group).is_some_and(|state| state.out_since.is_some());
    if !ledger.has(Ruleset::V8) || !out || ledger.rehearsed(group).is_some() {
        return;
    }
    let found: Vec<Reason> = match ledger.decision(group, Evidence::Reports) {
        Some(Decision::Hold(holds)) => {
            let others = holds.iter().filter(|hold| !matches!(hold, Hold::InFlight));
            others.map(Field::reason).collect()
        }
        Some(Decision::Ask) => vec![reasons::awaiting_approval()],
        _ => Vec::new(),
    };
    let now = ledger.time;
    let form = ledger.form();
    let Some(state) = ledger.groups.switchover_mut(group, SwitchoverKey(())) else { return };
    for known in state.delays.iter_mut().filter(|known| known.until.is_none()) {
        if !found.iter().any(|why| known.why.is_like(why)) {
            known.until = Some(now);
        }
    }
    for why in found {
        let known =
            state.delays.iter().any(|known| known.until.is_none() && known.why.is_like(&why));
        if !known && state.delays.len() < limits::DELAYS_KEPT {
            state.delays.push(FailoverDelay { why: form.of(why), since: now, until: None });
        }
    }
}

/// Returns the longest delay of a switchover that is starting, unless it is shorter than
/// `DELAY_TOLD`.
pub(super) fn delayed(ledger: &Ledger, switchover: &Switchover) -> Option<Delay> {
    if !switchover.kind.by_ballots() || switchover.drill.is_some() {
        return None;
    }
    let delays = &ledger.groups().get(&switchover.group)?.delays;
    let longest = delays.iter().max_by_key(|kept| kept.ms(ledger.time))?;
    let ms = longest.ms(ledger.time);
    let is_notable = u128::from(ms) >= limits::DELAY_TOLD.as_millis();
    is_notable.then(|| Delay { why: longest.why.clone(), ms, reasons: Reasons::default() })
}
