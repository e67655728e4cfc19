//! Runs the hook `wake` for each waking that has no logged result. Like the hooks of a switchover,
//! it runs on the leader's host, and a new leader runs it again.

use std::collections::BTreeMap;

use biplane_model::{GroupName, Moment};
use serde::{Deserialize, Serialize};

use super::hooks::receipt_of;
use crate::controller::retry::Retry;
use crate::controller::{Context, Effect, HookOrder, Level, Receipt, Sink, limits};
use crate::ledger::{Command, Ledger};
use crate::switchover::Hook;

/// The runs of the hook for one waking.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct WakeRun {
    /// The index of the log entry that began the waking.
    waking: u64,
    retry: Retry,
}

/// The groups whose hook `wake` has yet to succeed.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct WakeHooks {
    by_group: BTreeMap<GroupName, WakeRun>,
}

impl WakeHooks {
    pub(crate) fn next_due(&self) -> Moment {
        self.by_group.values().map(|it| it.retry.due()).min().unwrap_or(Moment::NEVER)
    }

    pub(crate) fn size(&self) -> usize {
        self.by_group.len()
    }

    pub(crate) fn retain(&mut self, exists: impl Fn(&GroupName) -> bool) {
        self.by_group.retain(|group, _| exists(group));
    }

    /// Queues the group's hook if the ledger waits for its result, and forgets it otherwise.
    pub(crate) fn review(&mut self, cx: &Context, group: &GroupName) {
        let Some(waking) = cx.ledger.waking(group).filter(|it| it.hook.is_none()) else {
            self.by_group.remove(group);
            return;
        };
        if self.by_group.get(group).is_none_or(|it| it.waking != waking.index) {
            let run = WakeRun { waking: waking.index, retry: Retry::at(cx.now) };
            self.by_group.insert(group.clone(), run);
        }
    }

    /// Starts the hooks that are due, including those whose receipt is lost.
    pub(crate) fn run_due(&mut self, cx: &Context, out: &mut Sink) {
        self.by_group.retain(|group, run| {
            if run.retry.due() > cx.now {
                return true;
            }
            let Some((order, wake)) = order(&cx.ledger, group).zip(cx.ledger.wake_hook(group))
            else {
                return false;
            };
            run.retry.order(cx, out, Effect::Hook(Box::new(order)), wake.program.timeout);
            true
        });
    }

    /// Handles the runtime's result (receipt) of a hook. Returns false for any other result.
    pub(crate) fn on_receipt(&mut self, cx: &Context, out: &mut Sink, receipt: &Receipt) -> bool {
        let known = self.by_group.iter_mut().find(|(_, it)| it.retry.awaits(receipt));
        let Some((group, run)) = known else { return false };
        let receipt = receipt_of(Hook::Wake, None, &receipt.outcome);
        run.retry.finish(receipt.passed);
        if !receipt.passed {
            let text = format!("hook `wake`: {}", receipt.text);
            out.event(Level::Warn, "hook", Some(group.clone()), text);
        }
        if receipt.passed || run.retry.failures() >= limits::HOOK_TRIES {
            run.retry.wait_until(Moment::NEVER);
            out.propose(Command::WakeEnded { group: group.clone(), waking: run.waking, receipt });
        } else {
            run.retry.wait_until(cx.now + limits::HOOK_PAUSE);
        }
        true
    }
}

fn order(ledger: &Ledger, group: &GroupName) -> Option<HookOrder> {
    let waking = ledger.waking(group)?;
    Some(HookOrder {
        hook: Hook::Wake,
        program: ledger.wake_hook(group)?.program.program.clone(),
        switchover: waking.cause.switchover,
        group: group.to_string(),
        from: ledger.config()?.other_plane(&waking.plane)?.to_string(),
        to: waking.plane.to_string(),
        kind: waking.cause.kind.to_string(),
        epoch: waking.epoch,
        reason: waking.cause.reason.to_string(),
        drill: waking.cause.drill,
    })
}
