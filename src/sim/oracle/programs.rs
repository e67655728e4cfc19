//! Oracle for switchover hooks:
//!
//! - A planned switchover continues only after its `before` hook has passed, or an operator has
//!   skipped it.
//! - The target plane of an exclusive group becomes active only if its replication lag is within
//!   the limit, or an operator has accepted the data loss.
//! - The `after` hook of a completed switchover has been started, or is still queued.

use std::collections::BTreeSet;

use biplane_kernel::controller::{Effect, View};
use biplane_kernel::switchover::{Hook, Hooks, Kind, State, Switchover};
use biplane_model::SwitchoverId;

use super::{Book, Finding, Oracle};
use crate::queue::Micros;

/// The switchovers already checked: `left` for the `before` hook, and `opened` for the replication
/// lag.
#[derive(Clone, Debug, Default)]
pub(super) struct Programs {
    left: BTreeSet<SwitchoverId>,
    opened: BTreeSet<SwitchoverId>,
    /// Switchovers whose hook `after` a controller has started.
    ran_after: BTreeSet<SwitchoverId>,
    shown: u64,
}

fn has(s: &Switchover, steps: &[&str]) -> bool {
    s.steps.iter().any(|step| steps.contains(&step.step.as_str()))
}

fn check_before_hook(s: &Switchover) -> Finding {
    let note = s.handover.hooks.get(&Hook::Before);
    if note.is_some_and(|note| note.passed || note.skipped_by.is_some()) {
        return Ok(());
    }
    Err(format!("{} continued, although its hook `before` had not succeeded", s.id))
}

fn check_replication_lag(s: &Switchover, hooks: &Hooks) -> Finding {
    let Some(replication) = &hooks.replication else { return Ok(()) };
    let lag = s.handover.hooks.get(&Hook::Replication).and_then(|note| note.lag_ms);
    let near = lag.is_some_and(|lag| u128::from(lag) <= replication.max_lag.as_millis());
    if near || s.handover.accepted_loss.is_some_and(|loss| loss.covers(lag)) {
        return Ok(());
    }
    Err(format!(
        "{} opened {}, which is {lag:?} ms behind, although no data loss was accepted",
        s.id, s.to
    ))
}

impl Oracle for Programs {
    fn name(&self) -> &'static str {
        "programs"
    }

    fn performed(&mut self, _node: usize, _view: Option<&View>, effect: &Effect) -> Finding {
        if let Effect::Hook(order) = effect
            && order.hook == Hook::After
        {
            self.ran_after.extend(order.switchover);
        }
        Ok(())
    }

    fn published(&mut self, book: &Book, _at: Micros, _node: usize, view: &View) -> Finding {
        if view.applied <= self.shown {
            return Ok(());
        }
        self.shown = view.applied;
        for s in view.ledger.switchovers().values() {
            // Check a hook only if it is configured both at the decision and in this published
            // state. One that was added or removed in between proves nothing.
            let of = |cluster: &biplane_kernel::ledger::Cluster| {
                cluster.groups.get(&s.group).map(|group| group.hooks.clone())
            };
            let then = || book.settings.at(s.id.index).and_then(|cluster| of(cluster));
            let now = || view.cluster.as_deref().and_then(of);
            let leaves = s.kind == Kind::Planned && has(s, &["routed", "fencing"]);
            if leaves && self.left.insert(s.id) {
                let both = [then(), now()];
                if both.iter().all(|it| it.as_ref().is_some_and(|hooks| hooks.before.is_some())) {
                    check_before_hook(s)?;
                }
            }
            if has(s, &["fenced"])
                && self.opened.insert(s.id)
                && let Some(hooks) = then().filter(|then| now().as_ref() == Some(then))
            {
                check_replication_lag(s, &hooks)?;
            }
            if s.state == State::Done
                && !s.handover.owes_after
                && !self.ran_after.contains(&s.id)
                && book.settings.number_at(s.id.index) == view.ledger.config_version()
                && now().is_some_and(|hooks| hooks.after.is_some())
            {
                return Err(format!(
                    "{} is done, but its hook `after` is neither run nor queued",
                    s.id
                ));
            }
        }
        Ok(())
    }
}
