//! Switchover hooks. The leader runs them on its own host and logs their results. A new leader
//! reruns a hook that has no logged result, so a hook may run twice, with the same switchover id.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::{Field, GroupName, Moment, Reason, SwitchoverId, reasons};
use serde::{Deserialize, Serialize};

use super::steps::Steps;
use crate::controller::lease::waits::LeaseWaits;
use crate::controller::retry::Retry;
use crate::controller::{Context, Effect, HookOrder, Level, Receipt, ReceiptOutcome, Sink, limits};
use crate::ledger::{Command, HookReceipt, Ledger};
use crate::switchover::{Hook, Replication, State, Switchover, parse_lag};

/// A hook that is running or has been attempted.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct HookRun {
    hook: Hook,
    /// For the `replication` hook, the index of the log entry that revoked the source's lease (the
    /// fence).
    fence: Option<u64>,
    retry: Retry,
    /// Whether the next run may start.
    ready: bool,
    /// When this leader first ran the hook.
    since: Moment,
    /// The total number of failed runs.
    failures: u32,
}

/// Whether the target's replication has caught up enough for the target to run the group.
pub(crate) enum CatchUp {
    /// The target has caught up, or the data loss is accepted.
    Near,
    /// The target is still behind, or its lag is unknown.
    Waiting(Reason),
    /// The target did not catch up in time.
    Late(Reason),
}

/// The current hook of each switchover.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct RunningHooks {
    by_switchover: BTreeMap<SwitchoverId, HookRun>,
}

impl RunningHooks {
    pub(crate) fn next_due(&self) -> Moment {
        self.by_switchover.values().map(|it| it.retry.due()).min().unwrap_or(Moment::NEVER)
    }

    /// Returns the number of switchovers with a current hook.
    pub(crate) fn size(&self) -> usize {
        self.by_switchover.len()
    }

    /// Runs `after` or `undo` if it is due. It cannot affect the switchover, so it is tried a few
    /// times and then only reported as failed.
    pub(crate) fn run_last(&mut self, cx: &Context, out: &mut Sink, switchover: &Arc<Switchover>) {
        // An aborted switchover's `before` may still run, and `undo` must come after it.
        let is_preparing = !switchover.handover.hooks.contains_key(&Hook::Before)
            && self.by_switchover.get(&switchover.id).is_some_and(|it| it.hook == Hook::Before);
        match last_hook(&cx.ledger, switchover) {
            Some(Hook::Undo) if is_preparing => {}
            Some(hook) => self.run(cx, out, switchover, hook, None),
            None => {}
        }
    }

    /// Returns whether the target has the data that the source wrote before it was fenced. Reruns
    /// the replication hook until it has.
    pub(crate) fn catch_up(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        switchover: &Arc<Switchover>,
        fence: u64,
    ) -> CatchUp {
        let Err(why) = cx.ledger.caught_up(switchover) else { return CatchUp::Near };
        let Some(Replication { within, max_lag, .. }) =
            cx.ledger.hooks(switchover).and_then(|hooks| hooks.replication.clone())
        else {
            return CatchUp::Near;
        };
        self.run(cx, out, switchover, Hook::Replication, Some(fence));
        let since = self.by_switchover.get(&switchover.id).map_or(cx.now, |it| it.since);
        if cx.now.since(since) < within {
            return CatchUp::Waiting(why.reason());
        }

        CatchUp::Late(reasons::catch_up_timed_out(&within, &why, &max_lag))
    }

    /// Returns the alarm text for a group that runs on neither plane, with advice.
    pub(crate) fn no_active_plane_reason(
        &self,
        cx: &Context,
        waits: &LeaseWaits,
        switchover: &Switchover,
        why: &Reason,
    ) -> Reason {
        let Switchover { id, group, from, to, .. } = switchover;
        let closed = cx.ledger.tenure(group).filter(|lease| lease.awaits_certificate());
        if let Some(fence) = closed.and_then(|lease| lease.fence_standing()) {
            return reasons::closed_by_restore(&group, &fence.plane);
        }
        let measured = cx.ledger.database(group).is_some()
            || self.by_switchover.get(id).is_some_and(|it| it.hook == Hook::Replication);
        let behind = measured && cx.ledger.caught_up(switchover).is_err();
        let awaits_stop_report = cx.ledger.tenure(group).is_some_and(|lease| lease.keeps())
            && waits.fence_proof(cx, group).is_err();
        let failed = cx.ledger.tenure(group).and_then(|lease| lease.failed_fence());
        let way_out = if let Some(failed) = failed {
            reasons::advice_remove_agent(group, failed.host, failed.agent)
        } else if cx.ledger.needs_host_off(group, to) && !switchover.handover.is_host_off {
            let other = cx.ledger.config().and_then(|it| it.other_plane(to));
            reasons::data_advice_host_off(group, other.unwrap_or(from), to)
        } else if awaits_stop_report {
            reasons::advice_certify_fence(&group)
        } else if behind && cx.ledger.database(group).is_some() {
            // Without a guarantee the bound is unknown, or grows while the operator types.
            let given = cx.ledger.database(group).and_then(|(_, it)| it.replication.as_ref());
            let bound = cx.ledger.data_loss(group, to).and_then(|loss| loss.bound);
            let limit = bound.filter(|_| given.is_some_and(|it| it.report.guarantee.is_some()));
            let limit = limit.map_or_else(|| "any".to_owned(), |it| it.to_string());
            reasons::data_advice_accept_loss(&to, &id, &limit)
        } else if behind {
            reasons::advice_accept_loss(&to, &id)
        } else {
            reasons::advice_repair_target(&to, &from, &group)
        };
        reasons::no_active_plane(&group, &why, &way_out)
    }

    /// Starts a hook, unless it is running or has just run.
    pub(crate) fn run(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        switchover: &Switchover,
        hook: Hook,
        fence: Option<u64>,
    ) {
        let id = switchover.id;
        let now = cx.now;
        let Some(settings) = cx.ledger.hooks(switchover).and_then(|hooks| hooks.get(hook)).cloned()
        else {
            // A configuration change has removed the hook, so there is nothing to wait for.
            return no_such_hook(out, id, hook, fence);
        };
        let retry = Retry::at(Moment::NEVER);
        let fresh = HookRun { hook, fence, retry, ready: true, since: now, failures: 0 };
        let known = self.by_switchover.entry(id).or_insert_with(|| fresh.clone());
        if known.hook != hook || known.fence != fence {
            *known = fresh;
        }
        if !std::mem::take(&mut known.ready) {
            return;
        }
        let order = HookOrder {
            hook,
            program: settings.program,
            switchover: Some(id),
            group: switchover.group.to_string(),
            from: switchover.from.to_string(),
            to: switchover.to.to_string(),
            kind: switchover.kind.to_string(),
            epoch: switchover.epoch.unwrap_or(switchover.base),
            reason: switchover.cause.to_string(),
            drill: switchover.drill,
        };
        known.retry.order(cx, out, Effect::Hook(Box::new(order)), settings.timeout);
    }

    /// Queues the switchovers whose hook is due to run again, and forgets hooks that are finished.
    pub(crate) fn wake_due(&mut self, cx: &Context, steps: &mut Steps) {
        self.by_switchover.retain(|id, running| {
            if running.retry.due() > cx.now {
                return true;
            }
            running.retry.wait_until(Moment::NEVER);
            running.ready = true;
            let Some(switchover) = cx.ledger.switchovers().get(id) else { return false };
            let wanted = match switchover.state {
                State::Preparing => Some(Hook::Before),
                State::Fencing => Some(Hook::Replication),
                State::Done => Some(Hook::After),
                State::Undone | State::Overtaken => Some(Hook::Undo),
                _ => None,
            };
            let hook = running.hook;
            let ended = hook != Hook::Replication && switchover.handover.hooks.contains_key(&hook);
            let goes_on = wanted == Some(hook) && !ended;
            if goes_on || switchover.is_undo_due() {
                steps.wake(*id);
            }
            goes_on
        });
    }

    /// Handles the runtime's result (receipt) of a hook. Returns false for any other result.
    pub(crate) fn on_receipt(&mut self, cx: &Context, out: &mut Sink, receipt: &Receipt) -> bool {
        let known = self.by_switchover.iter_mut().find(|(_, it)| it.retry.awaits(receipt));
        let Some((id, running)) = known else { return false };
        let id = *id;
        let hook = running.hook;
        let fence = running.fence;
        running.retry.wait_until(cx.now + limits::HOOK_PAUSE);
        let result = receipt_of(hook, fence, &receipt.outcome);
        if !result.passed {
            running.failures = running.failures.saturating_add(1);
        }
        let again = !result.passed
            && matches!(hook, Hook::After | Hook::Undo)
            && running.failures < limits::HOOK_TRIES;
        if !result.passed {
            let text = format!("{id} hook `{hook}`: {}", result.text);
            let group = cx.ledger.switchovers().get(&id).map(|s| s.group.clone());
            out.event(Level::Warn, "hook", group, text);
        }
        if !again && changes_record(&cx.ledger, id, &result) {
            out.propose(Command::HookEnded { switchover: id, receipt: result });
        }
        true
    }
}

/// Returns the hook that a finished switchover still has to run.
pub(crate) fn last_hook(ledger: &Ledger, switchover: &Switchover) -> Option<Hook> {
    let last = ledger.groups().get(&switchover.group).and_then(|state| state.switchover);
    let after =
        (switchover.handover.owes_after && last == Some(switchover.id)).then_some(Hook::After);
    let hook = after.or_else(|| switchover.is_undo_due().then_some(Hook::Undo))?;
    ledger.hooks(switchover)?.get(hook).map(|_| hook)
}

pub(crate) fn owes_undo(ledger: &Ledger, group: &GroupName) -> bool {
    let mut own = ledger.switchovers().values().filter(|it| it.is_undo_due() && it.group == *group);
    own.any(|it| last_hook(ledger, it).is_some())
}

fn no_such_hook(out: &mut Sink, id: SwitchoverId, hook: Hook, fence: Option<u64>) {
    if hook == Hook::Before {
        let text = reasons::hook_removed();
        let receipt = HookReceipt { hook, passed: true, text, lag_ms: None, fence };
        out.propose(Command::HookEnded { switchover: id, receipt });
    }
}

/// Returns whether this result would change the record. A hook that runs every second must not be
/// logged every second.
fn changes_record(ledger: &Ledger, id: SwitchoverId, result: &HookReceipt) -> bool {
    let switchover = ledger.switchovers().get(&id);
    let note = switchover.and_then(|switchover| switchover.handover.hooks.get(&result.hook));
    note.is_none_or(|note| {
        (note.passed, note.lag_ms, note.fence) != (result.passed, result.lag_ms, result.fence)
            || !note.text.is(&result.text)
    })
}

/// Interprets the outcome of a hook's run.
pub(crate) fn receipt_of(
    hook: Hook,
    fence: Option<u64>,
    outcome: &Result<ReceiptOutcome, String>,
) -> HookReceipt {
    let failed = |text: Reason| HookReceipt { hook, passed: false, text, lag_ms: None, fence };
    let result = match outcome {
        Ok(ReceiptOutcome::Hook(result)) => result,
        Ok(_) => return failed(reasons::hook_receipt_mismatch()),
        Err(why) => return failed(why.as_str().into()),
    };
    let first = result.lines().next().unwrap_or("").trim();
    if hook != Hook::Replication {
        return HookReceipt { hook, passed: true, text: first.into(), lag_ms: None, fence };
    }
    match parse_lag(first) {
        Some(lag) => {
            HookReceipt { hook, passed: true, text: first.into(), lag_ms: Some(lag), fence }
        }
        None => failed(reasons::hook_output_invalid(&first)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;
    use crate::switchover::Kind;

    #[test]
    fn hook_with_lost_receipt_reruns_and_old_receipt_is_ignored() {
        let mut f = Fixture::new(hooked(shared(), false));
        let mut hooks = RunningHooks::default();
        let it = f.switch(Kind::Planned, State::Preparing);
        let mut steps = Steps::default();
        hooks.run(&f.cx, &mut f.out, &it, Hook::Before, None);
        hooks.run(&f.cx, &mut f.out, &it, Hook::Before, None);
        let [lost] = f.effects();
        f.cx.now = hooks.next_due();
        hooks.wake_due(&f.cx, &mut steps);
        assert_eq!(steps.take_due(), [it.id].into());
        hooks.run(&f.cx, &mut f.out, &it, Hook::Before, None);
        let [id] = f.effects();
        assert!(!hooks.on_receipt(&f.cx, &mut f.out, &failed(lost)));
        assert!(hooks.on_receipt(&f.cx, &mut f.out, &failed(id)));
        assert!(matches!(f.out.commands(), [Command::HookEnded { .. }]));
    }

    #[test]
    fn replication_hook_passes_only_if_it_prints_duration() {
        for (text, lag) in [("350ms\nmore", Some(350)), ("soon", None)] {
            let output =
                receipt_of(Hook::Replication, None, &Ok(ReceiptOutcome::Hook(text.into())));
            assert_eq!((output.passed, output.lag_ms), (lag.is_some(), lag));
        }
    }
}
