//! Oracle for pauses: a paused switchover takes no step until an operator resumes it, ends it, or
//! starts another one.

use std::collections::BTreeMap;

use biplane_kernel::controller::View;
use biplane_kernel::ledger::Command;
use biplane_kernel::switchover::{Intervention, Step, StepTime, Switchover};
use biplane_model::SwitchoverId;

use super::{Book, Committed, Finding, Oracle};
use crate::queue::Micros;

/// The steps that may follow `paused`.
const ENDS: [&str; 3] = ["resumed", "abandoned", "overtaken"];

/// How often operators resumed each switchover.
#[derive(Clone, Debug, Default)]
pub(super) struct Paused {
    resumed: BTreeMap<SwitchoverId, usize>,
    shown: u64,
}

impl Paused {
    fn judge(&self, s: &Switchover) -> Finding {
        // A leader change is recorded among the steps, but is no progress.
        let steps = s.steps.iter().filter(|step| step.step != Step::LeaderChanged);
        let steps: Vec<&StepTime> = steps.collect();
        for pair in steps.windows(2) {
            if let [paused, next] = pair
                && paused.step == Step::Paused
                && !ENDS.contains(&next.step.as_str())
            {
                return Err(format!("{} was paused, but continued to `{}`", s.id, next.step));
            }
        }
        let went_on = steps.iter().filter(|step| step.step == Step::Resumed).count();
        let wanted = self.resumed.get(&s.id).copied().unwrap_or_default();
        if went_on > wanted {
            return Err(format!(
                "{} continued {went_on} times after a pause, but operators resumed it {wanted} times",
                s.id
            ));
        }
        Ok(())
    }
}

impl Oracle for Paused {
    fn name(&self) -> &'static str {
        "paused"
    }

    fn committed(&mut self, _book: &Book, entry: &Committed) -> Finding {
        for command in entry.envelope.iter().flat_map(|envelope| &envelope.commands) {
            if let Command::Intervene(it) = command
                && it.what == Intervention::Resume
            {
                *self.resumed.entry(it.switchover).or_default() += 1;
            }
        }
        Ok(())
    }

    fn published(&mut self, book: &Book, _at: Micros, _node: usize, view: &View) -> Finding {
        if view.applied <= self.shown || book.settings.blind() {
            return Ok(());
        }
        self.shown = view.applied;
        let all = view.ledger.switchovers().values();
        let paused = all.filter(|s| s.steps.iter().any(|step| step.step == Step::Paused));
        paused.map(AsRef::as_ref).try_for_each(|s| self.judge(s))
    }
}
