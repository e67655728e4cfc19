//! Programs of switchovers: the leader has them run on its own host, and logs what came of them. A new leader runs what has no
//! receipt again, so a program may be run twice for one switchover; its id says so.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::steps::Steps;
use crate::controller::lease::waits::LeaseWaits;
use crate::controller::retry::Retry;
use crate::controller::{Context, Sink, limits};
use crate::controller::{Effect, HookOrder, Level, Receipt, ReceiptOutcome};
use crate::domain::{Field, Moment, Reason, SwitchoverId, reasons};
use crate::ledger::{self, Command, HookReceipt, Ledger};
use crate::switchover::{Hook, Replication, State, Switchover, parse_lag};

/// One that runs, or was tried.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Running {
    hook: Hook,
    /// Of `replication`: the entry that fenced.
    fence: Option<u64>,
    retry: Retry,
    /// Whether it may run.
    ready: bool,
    /// Since when this leader has asked.
    since: Moment,
    /// Runs that failed, in a row or not.
    failures: u32,
}

/// Whether a target is near enough to be opened.
pub(crate) enum CatchUp {
    /// It is, or that is accepted.
    Near,
    /// It is not yet, or nobody has said: in words.
    Waiting(Reason),
    /// It was not in time: in words.
    Late(Reason),
}

/// The current hook of each switchover.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct RunningHooks {
    by_switchover: BTreeMap<SwitchoverId, Running>,
}

impl RunningHooks {
    pub(crate) fn next_due(&self) -> Moment {
        self.by_switchover.values().map(|it| it.retry.due()).min().unwrap_or(Moment::NEVER)
    }

    /// How many there are.
    pub(crate) fn size(&self) -> usize {
        self.by_switchover.len()
    }

    /// The program that comes after: it changes nothing, so it is tried a few times and then told of.
    pub(crate) fn run_after(&mut self, cx: &Context, out: &mut Sink, switchover: &Arc<Switchover>) {
        if wants_after(&cx.ledger, switchover) {
            self.run(cx, out, switchover, Hook::After, None);
        }
    }

    /// How near the target is to what the source wrote until it was fenced: asked anew until it is near enough.
    pub(crate) fn catch_up(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        switchover: &Arc<Switchover>,
        fence: u64,
    ) -> CatchUp {
        let Err(why) = ledger::caught_up(&cx.ledger, switchover) else { return CatchUp::Near };
        let Some(Replication { within, max_lag, .. }) =
            ledger::hooks_of(&cx.ledger, switchover).and_then(|hooks| hooks.replication.clone())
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

    /// What people are told when nobody acts on either plane.
    pub(crate) fn words_of_nobody(
        &self,
        cx: &Context,
        waits: &LeaseWaits,
        switchover: &Switchover,
        why: &Reason,
    ) -> Reason {
        let Switchover { id, group, from, to, .. } = switchover;
        let closed = cx.ledger.tenure(group).filter(|tenure| tenure.awaits_certificate());
        if let Some(fence) = closed.and_then(|tenure| tenure.fence_standing()) {
            return reasons::closed_by_restore(&group, &fence.plane);
        }
        let behind = ledger::caught_up(&cx.ledger, switchover).is_err()
            && self.by_switchover.get(id).is_some_and(|it| it.hook == Hook::Replication);
        let unsaid = cx.ledger.tenure(group).is_some_and(|tenure| tenure.keeps())
            && waits.fence_proof(cx, group).is_err();
        let way_out = if unsaid {
            reasons::advice_certify_fence(&group)
        } else if behind {
            reasons::advice_accept_loss(&to, &id)
        } else {
            reasons::advice_repair_target(&to, &from, &group)
        };
        reasons::no_active_plane(&group, &why, &way_out)
    }

    /// Runs one, unless it runs already or has just run.
    pub(crate) fn run(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        switchover: &Switchover,
        hook: Hook,
        fence: Option<u64>,
    ) {
        let (id, now) = (switchover.id, cx.now);
        let Some(settings) =
            ledger::hooks_of(&cx.ledger, switchover).and_then(|hooks| hooks.get(hook)).cloned()
        else {
            // A configuration took it away meanwhile: there is nothing to wait for.
            return no_such_hook(out, id, hook, fence);
        };
        let retry = Retry::at(Moment::NEVER);
        let fresh = Running { hook, fence, retry, ready: true, since: now, failures: 0 };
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

    /// What waits for a time that has come is looked at again.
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
                _ => None,
            };
            let hook = running.hook;
            let ended = hook != Hook::Replication && switchover.handover.hooks.contains_key(&hook);
            let goes_on = wanted == Some(hook) && !ended;
            if goes_on {
                steps.wake(*id);
            }
            goes_on
        });
    }

    /// Takes the receipt of a program; false when it is not one.
    pub(crate) fn on_receipt(&mut self, cx: &Context, out: &mut Sink, receipt: &Receipt) -> bool {
        let known = self.by_switchover.iter_mut().find(|(_, it)| it.retry.awaits(receipt));
        let Some((id, running)) = known else { return false };
        let (id, hook, fence) = (*id, running.hook, running.fence);
        running.retry.wait_until(cx.now + limits::HOOK_PAUSE);
        let said = receipt_of(hook, fence, &receipt.outcome);
        if !said.passed {
            running.failures = running.failures.saturating_add(1);
        }
        let again = !said.passed && hook == Hook::After && running.failures < limits::HOOK_TRIES;
        if !said.passed {
            let text = format!("{id} hook `{hook}`: {}", said.text);
            let group = cx.ledger.switchovers().get(&id).map(|s| s.group.clone());
            out.event(Level::Warn, "hook", group, text);
        }
        if !again && says_something_new(&cx.ledger, id, &said) {
            out.propose(Command::HookEnded { switchover: id, receipt: said });
        }
        true
    }
}

/// Whether a switchover that is done has a program to run that it has not run.
pub(crate) fn wants_after(ledger: &Ledger, switchover: &Switchover) -> bool {
    let last = ledger.groups().get(&switchover.group).and_then(|state| state.switchover);
    switchover.handover.owes_after
        && last == Some(switchover.id)
        && ledger::hooks_of(ledger, switchover).is_some_and(|hooks| hooks.after.is_some())
}

fn no_such_hook(out: &mut Sink, id: SwitchoverId, hook: Hook, fence: Option<u64>) {
    if hook == Hook::Before {
        let text = reasons::hook_removed();
        let receipt = HookReceipt { hook, passed: true, text, lag_ms: None, fence };
        out.propose(Command::HookEnded { switchover: id, receipt });
    }
}

/// Whether the record would be another with this; what is asked every second is not logged every second.
fn says_something_new(ledger: &Ledger, id: SwitchoverId, said: &HookReceipt) -> bool {
    let switchover = ledger.switchovers().get(&id);
    let note = switchover.and_then(|switchover| switchover.handover.hooks.get(&said.hook));
    note.is_none_or(|note| {
        (note.passed, note.lag_ms, note.fence) != (said.passed, said.lag_ms, said.fence)
            || !note.text.is(&said.text)
    })
}

/// What a program's end means.
pub(crate) fn receipt_of(
    hook: Hook,
    fence: Option<u64>,
    outcome: &Result<ReceiptOutcome, String>,
) -> HookReceipt {
    let failed = |text: Reason| HookReceipt { hook, passed: false, text, lag_ms: None, fence };
    let said = match outcome {
        Ok(ReceiptOutcome::Hook(said)) => said,
        Ok(_) => return failed(reasons::hook_receipt_mismatch()),
        Err(why) => return failed(why.as_str().into()),
    };
    let first = said.lines().next().unwrap_or("").trim();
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
    fn a_hook_whose_receipt_is_lost_runs_again_and_only_the_new_receipt_counts() {
        let (mut f, mut hooks) = (Fixture::new(hooked(shared(), false)), RunningHooks::default());
        let (it, mut steps) = (f.switch(Kind::Planned, State::Preparing), Steps::default());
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
    fn a_replication_hook_passes_only_if_it_prints_a_time() {
        for (text, lag) in [("350ms\nmore", Some(350)), ("soon", None)] {
            let said = receipt_of(Hook::Replication, None, &Ok(ReceiptOutcome::Hook(text.into())));
            assert_eq!((said.passed, said.lag_ms), (lag.is_some(), lag));
        }
    }
}
