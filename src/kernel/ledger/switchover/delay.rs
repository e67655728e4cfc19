//! What keeps a group on a plane that is out, at apply: the longest of it goes into the record of the move that follows. It is looked
//! at when the plane goes out and whenever a question ends without a move, so a crowd that moves at once costs one look each.

use super::kept::{KeptBack, SwitchoverKey};
use crate::domain::{Field, GroupName, Reason, Reasons, reasons};
use crate::ledger::drill::status::rehearsed;
use crate::ledger::outage::records::keep_delays;
use crate::ledger::{Evidence, Ledger, WATCHED_SINCE, limits};
use crate::policy::{Decision, Hold};
use crate::switchover::{Delay, Switchover};

/// The plane of a group has gone out, or is not out any more: what was noted is of another outage.
pub(crate) fn begin_delays(ledger: &mut Ledger, group: &GroupName) {
    let known = ledger.groups().get(group).is_some_and(|state| !state.delays.is_empty());
    keep_delays(ledger, group);
    if known && let Some(state) = ledger.groups.switchover_mut(group, SwitchoverKey(())) {
        state.delays.clear();
    }
    look_at_delays(ledger, group);
}

/// Notes what keeps a group back now, and what does not any more.
pub(crate) fn look_at_delays(ledger: &mut Ledger, group: &GroupName) {
    let out = ledger.groups().get(group).is_some_and(|state| state.out_since.is_some());
    if ledger.ruleset() < WATCHED_SINCE || !out || rehearsed(ledger, group).is_some() {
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
    let (now, form) = (ledger.time, ledger.form());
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
            state.delays.push(KeptBack { why: form.of(why), since: now, until: None });
        }
    }
}

/// What delayed a switchover that begins now for longest, if it did so for long.
pub(super) fn delayed(ledger: &Ledger, switchover: &Switchover) -> Option<Delay> {
    if !switchover.kind.by_ballots() || switchover.drill.is_some() {
        return None;
    }
    let delays = &ledger.groups().get(&switchover.group)?.delays;
    let longest = delays.iter().max_by_key(|kept| kept.ms(ledger.time))?;
    let ms = longest.ms(ledger.time);
    let told = u128::from(ms) >= limits::DELAY_TOLD.as_millis();
    told.then(|| Delay { why: longest.why.clone(), ms, reasons: Reasons::default() })
}
