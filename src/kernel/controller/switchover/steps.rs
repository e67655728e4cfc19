//! The work queue of switchovers. Each step is proposed once, until it is applied or refused.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::{GroupName, QuestionId, Reason, SwitchoverId, Verification};
use serde::{Deserialize, Serialize};

use crate::controller::Sink;
use crate::ledger::{Command, FenceProof, Ledger};
use crate::switchover::Event;

/// The result of a verification.
#[derive(Debug)]
pub(crate) struct Conclusion {
    pub(crate) event: Event,
    /// The DNS servers, gateways and public endpoints that do not follow the route yet.
    pub(crate) converging: Vec<Reason>,
    pub(crate) note: Reason,
    pub(crate) verification: Option<Verification>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Steps {
    /// Switchovers to drive in the next turn.
    due: BTreeSet<SwitchoverId>,
    proposed: BTreeMap<SwitchoverId, BTreeSet<Event>>,
}

impl Steps {
    pub(crate) fn size(&self) -> usize {
        self.proposed.len()
    }

    pub(crate) fn wake(&mut self, id: SwitchoverId) {
        self.due.insert(id);
    }

    /// Queues the last switchover of a group.
    pub(crate) fn wake_group(&mut self, ledger: &Ledger, group: &GroupName) {
        self.due.extend(ledger.groups().get(group).and_then(|state| state.switchover));
    }

    pub(crate) fn take_due(&mut self) -> BTreeSet<SwitchoverId> {
        std::mem::take(&mut self.due)
    }

    pub(crate) fn advance(&mut self, out: &mut Sink, id: SwitchoverId, event: Event, note: Reason) {
        self.advance_with(out, id, event, None, None, note);
    }

    /// Proposes a step that depends on health votes, or on proof that the source is fenced.
    pub(crate) fn advance_with(
        &mut self,
        out: &mut Sink,
        switchover: SwitchoverId,
        event: Event,
        question: Option<QuestionId>,
        proof: Option<FenceProof>,
        note: Reason,
    ) {
        if self.proposed.entry(switchover).or_default().insert(event) {
            let converging = Vec::new();
            let verification = None;
            out.propose(Command::Advance {
                switchover,
                event,
                question,
                proof,
                converging,
                note,
                verification,
            });
        }
    }

    /// Proposes the step that ends a verification.
    pub(crate) fn conclude(&mut self, out: &mut Sink, switchover: SwitchoverId, end: Conclusion) {
        let Conclusion { event, converging, note, verification } = end;
        if self.proposed.entry(switchover).or_default().insert(event) {
            let question = None;
            let proof = None;
            let verification = verification.map(Arc::new);
            out.propose(Command::Advance {
                switchover,
                event,
                question,
                proof,
                converging,
                note,
                verification,
            });
        }
    }

    /// Called when a step was applied. The switchover leaves the queue until it is woken again.
    pub(crate) fn on_step(&mut self, id: SwitchoverId) {
        self.proposed.remove(&id);
        self.due.remove(&id);
    }

    pub(crate) fn on_refused(&mut self, id: SwitchoverId, event: Event) {
        if let Some(events) = self.proposed.get_mut(&id) {
            events.remove(&event);
        }
        self.wake(id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;

    #[test]
    fn step_is_proposed_once_and_requeued_after_refusal() {
        let mut f = Fixture::new(shared());
        let mut steps = Steps::default();
        let id = SwitchoverId { index: 9, nth: 0 };
        steps.advance(&mut f.out, id, Event::Route, Reason::default());
        steps.advance(&mut f.out, id, Event::Route, Reason::default());
        assert_eq!(f.out.commands().len(), 1);
        steps.on_refused(id, Event::Route);
        assert_eq!(steps.take_due(), [id].into());
        steps.advance(&mut f.out, id, Event::Route, Reason::default());
        assert_eq!(f.out.commands().len(), 2);
    }
}
