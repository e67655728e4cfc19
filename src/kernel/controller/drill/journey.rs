//! Runs the hook `journey` on the leader, and logs each result. A new leader repeats a call that has none.

use std::collections::BTreeMap;

use biplane_model::{DrillId, Moment};
use serde::{Deserialize, Serialize};

use crate::controller::retry::Retry;
use crate::controller::{Context, Effect, HookOrder, Receipt, Sink, limits};
use crate::ledger::Command;
use crate::switchover::Hook;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct RunningCall {
    /// The number of calls that have succeeded before it.
    passed: u8,
    retry: Retry,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Journeys(BTreeMap<DrillId, RunningCall>);

impl Journeys {
    pub(crate) fn size(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn next_due(&self) -> Moment {
        self.0.values().map(|it| it.retry.due()).min().unwrap_or(Moment::NEVER)
    }

    pub(crate) fn run_due(&mut self, cx: &Context, out: &mut Sink) {
        let mut known = std::mem::take(&mut self.0);
        for drill in cx.ledger.drills().running() {
            let (Some(call), Some(journey), Some(hook), Some(route)) = (
                cx.ledger.due_call(drill),
                &drill.journey,
                cx.ledger.journey_hook(&drill.group),
                cx.ledger.routes().get(&drill.group),
            ) else {
                continue;
            };
            let passed = journey.passed;
            let running = known.remove(&drill.id).filter(|it| it.passed == passed);
            let mut running =
                running.unwrap_or_else(|| RunningCall { passed, retry: Retry::default() });
            if running.retry.due() <= cx.now {
                let order = HookOrder {
                    hook: Hook::Journey,
                    program: hook.program.iter().cloned().chain(call.arguments(drill.id)).collect(),
                    switchover: None,
                    group: drill.group.to_string(),
                    from: drill.home.to_string(),
                    to: drill.to.to_string(),
                    kind: drill.kind.to_string(),
                    epoch: route.epoch,
                    reason: drill.reason.clone(),
                    drill: Some(drill.id),
                };
                running.retry.order(cx, out, Effect::Hook(Box::new(order)), hook.timeout);
            }
            self.0.insert(drill.id, running);
        }
    }

    /// Handles the result of a call. Returns false for any other receipt.
    pub(crate) fn on_receipt(&mut self, cx: &Context, out: &mut Sink, receipt: &Receipt) -> bool {
        let Some((drill, running)) = self.0.iter_mut().find(|(_, it)| it.retry.awaits(receipt))
        else {
            return false;
        };
        running.retry.finish(receipt.outcome.is_ok());
        let failure = receipt.outcome.as_ref().err().map(|why| why.as_str().into());
        // A resolver may still have the old answer just after a move.
        if failure.is_some() && running.retry.failures() < limits::HOOK_TRIES {
            running.retry.wait_until(cx.now + limits::HOOK_PAUSE);
        } else {
            running.retry.wait_until(cx.now + limits::RECEIPT_LOST);
            out.propose(Command::JourneyCalled { drill: *drill, passed: running.passed, failure });
        }
        true
    }
}
