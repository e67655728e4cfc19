//! Polls the replication lag of exclusive groups while no switchover is running. Once the source
//! has failed, the lag may be impossible to measure, and operators can only go by the last value.
//!
//! The runtime runs each poll, and reports the outcome in a *receipt*.

use std::collections::{BTreeMap, BTreeSet};

use biplane_model::{GroupName, Moment, PlaneName, Reason, reasons};
use serde::{Deserialize, Serialize};

use crate::controller::retry::Retry;
use crate::controller::switchover::hooks::receipt_of;
use crate::controller::{Context, Effect, HookOrder, Receipt, Sink, limits};
use crate::ledger::{Command, Ledger};
use crate::switchover::{Hook, Replication};

/// The polling state of one group.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct LagPoll {
    retry: Retry,
    /// The plane whose lag the current run measures.
    plane: Option<PlaneName>,
    /// The error of the last run, or empty if it succeeded.
    why: Reason,
}

/// Polls the replication lag of each group that has a program for it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Lags {
    by_group: BTreeMap<GroupName, LagPoll>,
    look_at: Moment,
}

impl Lags {
    pub(crate) fn next_due(&self) -> Moment {
        // With no group to poll, no timer is needed. This runs again after each input, and then
        // notices a change.
        if self.by_group.is_empty() { Moment::NEVER } else { self.look_at }
    }

    /// Returns the number of polled groups.
    pub(crate) fn size(&self) -> usize {
        self.by_group.len()
    }

    /// Returns the number of polls in flight.
    pub(crate) fn under_way(&self) -> usize {
        self.by_group.values().filter(|asked| asked.retry.is_under_way()).count()
    }

    /// Starts the polls that are due, at most `LAGS_AT_ONCE` at a time.
    pub(crate) fn ask(&mut self, cx: &Context, out: &mut Sink) {
        if cx.now < self.look_at {
            return;
        }
        let groups = groups_with_replication(&cx.ledger);
        let asked: BTreeSet<&GroupName> = groups.iter().map(|(name, ..)| name).collect();
        self.by_group.retain(|group, _| asked.contains(group));
        self.look_at = cx.now + limits::LAG_CHECK_INTERVAL;
        let mut room = limits::LAGS_AT_ONCE.saturating_sub(self.under_way());
        for (group, from, to) in groups {
            let asked = self.by_group.entry(group.clone()).or_default();
            room += usize::from(asked.retry.expire(cx.now));
            if room == 0 || cx.now < asked.retry.due() {
                continue;
            }
            // A running switchover measures the lag itself.
            if !cx.ledger.in_flight(&group) {
                room -= 1;
                self.ask_one(cx, out, &group, from, to);
            }
        }
    }

    fn ask_one(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        group: &GroupName,
        from: PlaneName,
        to: PlaneName,
    ) {
        let Some(settings) = replication(&cx.ledger, group).cloned() else { return };
        let Some(route) = cx.ledger.routes().get(group) else { return };
        let order = HookOrder {
            hook: Hook::Replication,
            program: settings.program.program,
            switchover: None,
            group: group.to_string(),
            from: from.to_string(),
            to: to.to_string(),
            kind: String::new(),
            epoch: route.epoch,
            reason: String::new(),
            drill: None,
        };
        let asked = self.by_group.entry(group.clone()).or_default();
        asked.plane = Some(to);
        asked.retry.wait_until(cx.now + settings.every);
        asked.retry.order(cx, out, Effect::Hook(Box::new(order)), settings.program.timeout);
    }

    /// Handles the receipt of a poll. Returns false for any other receipt.
    pub(crate) fn on_receipt(
        &mut self,
        ledger: &Ledger,
        out: &mut Sink,
        receipt: &Receipt,
    ) -> bool {
        let found = self.by_group.iter_mut().find(|(_, asked)| asked.retry.awaits(receipt));
        let Some((group, asked)) = found else { return false };
        let Some(plane) = asked.plane.take() else { return false };
        let group = group.clone();
        let result = receipt_of(Hook::Replication, None, &receipt.outcome);
        asked.retry.finish(result.lag_ms.is_some());
        let Some(lag_ms) = result.lag_ms else {
            asked.why = result.text;
            return true;
        };
        asked.why.clear();
        let known = ledger.known_lag(&group);
        let fresh = known.is_some_and(|known| {
            (known.lag_ms, &known.plane) == (lag_ms, &plane)
                && ledger.time().since(known.at) < limits::LAG_KEPT
        });
        if !fresh {
            out.propose(Command::Lag { group, plane, lag_ms });
        }
        true
    }

    /// Returns an alarm text for each group whose lag cannot be measured, or is more than a planned
    /// switchover would wait for.
    pub(crate) fn troubles(&self, ledger: &Ledger) -> Vec<(GroupName, Reason)> {
        let failing = self.by_group.iter().filter_map(|(group, asked)| {
            let settings = replication(ledger, group)?;
            if asked.retry.failures() >= limits::LAG_FAILURES {
                let why = &asked.why;
                let text = reasons::lag_unmeasured(&group, &why);
                return Some((group.clone(), text));
            }
            let known = ledger.known_lag(group)?;
            let most = settings.max_lag + settings.within;
            (u128::from(known.lag_ms) > most.as_millis()).then(|| {
                let text =
                    reasons::lag_too_high(&known.plane, &known.lag_ms, &group, &settings.max_lag);
                (group.clone(), text)
            })
        });
        failing.collect()
    }
}

/// Returns each group that has a replication hook, with its active and standby plane.
fn groups_with_replication(ledger: &Ledger) -> Vec<(GroupName, PlaneName, PlaneName)> {
    let Some(config) = ledger.config() else { return Vec::new() };
    let with = config.groups.iter().filter(|(_, group)| group.hooks.replication.is_some());
    let planes = with.filter_map(|(name, _)| {
        let from = &ledger.routes().get(name)?.plane;
        Some((name.clone(), from.clone(), config.other_plane(from)?.clone()))
    });
    planes.collect()
}

fn replication<'a>(ledger: &'a Ledger, group: &GroupName) -> Option<&'a Replication> {
    ledger.config()?.groups.get(group)?.hooks.replication.as_ref()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;
    use crate::controller::{EffectId, ReceiptOutcome};

    fn poll(f: &mut Fixture, lags: &mut Lags, text: &str) {
        f.pass(MS * 2_000);
        lags.ask(&f.cx, &mut f.out);
        let [id] = f.effects();
        assert!(lags.on_receipt(
            &f.cx.ledger,
            &mut f.out,
            &passed(id, ReceiptOutcome::Hook(text.into()))
        ));
    }

    #[test]
    fn unchanged_lag_is_not_logged_again() {
        let mut f = Fixture::new(hooked(exclusive(), true));
        let mut lags = Lags::default();
        for (text, logged) in [("10ms", 1), ("10ms", 0), ("20ms", 1)] {
            poll(&mut f, &mut lags, text);
            assert_eq!(f.out.commands().len(), logged);
            f.commit();
        }
    }

    #[test]
    fn consecutive_poll_failures_are_reported_until_one_succeeds() {
        let mut f = Fixture::new(hooked(exclusive(), true));
        let mut lags = Lags::default();
        for _ in 0..limits::LAG_FAILURES {
            assert_eq!(lags.troubles(&f.cx.ledger), []);
            poll(&mut f, &mut lags, "no time");
        }
        assert_eq!(lags.troubles(&f.cx.ledger).len(), 1);
        poll(&mut f, &mut lags, "10ms");
        assert_eq!(lags.troubles(&f.cx.ledger), []);
    }

    #[test]
    fn receipt_of_another_effect_is_no_lag() {
        let mut f = Fixture::new(hooked(exclusive(), true));
        let mut lags = Lags::default();
        lags.ask(&f.cx, &mut f.out);
        let [id] = f.effects();
        let other = passed(EffectId(id.0 + 1), ReceiptOutcome::Hook("0ms".to_owned()));
        assert!(!lags.on_receipt(&f.cx.ledger, &mut f.out, &other));
        assert_eq!(f.out.commands(), []);
    }
}
