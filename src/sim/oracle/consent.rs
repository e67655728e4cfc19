//! Oracle for permissions: wherever a record says that a person allowed something, the log holds
//! that person's command. Other oracles excuse a loss of data, a broken rule or a skipped step if
//! the record names a permission, so they depend on this one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_kernel::controller::View;
use biplane_kernel::lease::FencedBy;
use biplane_kernel::ledger::{
    ApprovalRequest, AskState, Command, FOLLOWS, InterveneCommand, SwitchCommand,
};
use biplane_kernel::switchover::{Intervention, Kind, Switchover};
use biplane_model::{AskId, GroupName, ReasonKind, RuleName, SwitchoverId};

use super::{Book, Committed, Finding, Oracle};
use crate::queue::Micros;

/// The steps that only an operator may take, each with the command for it.
const OPERATORS_STEPS: [(&str, Intervention); 4] = [
    ("accepted", Intervention::Skip),
    ("activating-again", Intervention::Retry),
    ("verifying-again", Intervention::Retry),
    ("paused", Intervention::Pause),
];

#[derive(Clone, Debug)]
struct Answer {
    by: String,
    approves: bool,
}

/// The commands of people, and the records that have been compared with them.
#[derive(Clone, Debug, Default)]
pub(super) struct Consent {
    /// The requests that may start a switchover, by the log index at which they would: their own,
    /// or that of an approval.
    requests: BTreeMap<u64, Vec<SwitchCommand>>,
    proposals: BTreeMap<u64, Vec<SwitchCommand>>,
    answers: BTreeMap<AskId, Vec<Answer>>,
    interventions: BTreeMap<SwitchoverId, Vec<InterveneCommand>>,
    /// The rules that each drill overrides, by its log index.
    drill_overrides: BTreeMap<u64, BTreeSet<RuleName>>,
    certifiers: BTreeSet<(GroupName, String)>,
    /// The log indexes of configuration changes.
    reconfigured: BTreeSet<u64>,
    checked: BTreeMap<SwitchoverId, Arc<Switchover>>,
    shown: u64,
}

impl Consent {
    fn requests_for<'a>(&'a self, s: &'a Switchover) -> impl Iterator<Item = &'a SwitchCommand> {
        let all = self.requests.get(&s.id.index).into_iter().flatten();
        all.filter(|it| it.moved.group == s.group && it.moved.to == s.to && it.kind == s.kind)
    }

    fn commands(&self, s: &Switchover, what: Intervention) -> Vec<&InterveneCommand> {
        self.interventions.get(&s.id).into_iter().flatten().filter(|it| it.what == what).collect()
    }

    fn has_answered(&self, ask: AskId, by: &str, approves: bool) -> bool {
        self.answers
            .get(&ask)
            .into_iter()
            .flatten()
            .any(|it| it.by == by && it.approves == approves)
    }

    /// Returns whether the switchover only gives a lease to the plane that has the users, because
    /// the group has become exclusive. It is forced, and has no data to wait for.
    fn opens_in_place(&self, s: &Switchover) -> bool {
        self.reconfigured.contains(&s.id.index) && s.cause.mentions(ReasonKind::MadeExclusive)
    }

    /// Returns what the record claims without a command, if anything.
    fn unfounded(&self, s: &Switchover) -> Option<String> {
        let skips = self.commands(s, Intervention::Skip);
        let requested = self.requests_for(s).next().is_some();
        if s.kind == Kind::Forced && !requested && s.by != FOLLOWS && !self.opens_in_place(s) {
            return Some("is forced".to_owned());
        }
        if let Some(loss) = s.handover.accepted_loss.filter(|_| !self.opens_in_place(s)) {
            let at_start = self.requests_for(s).any(|it| it.accept_loss == Some(loss));
            if !at_start && !skips.iter().any(|it| it.accept_loss == Some(loss)) {
                return Some(format!("accepts the loss of data ({loss})"));
            }
        }
        let hooks = s.handover.hooks.values().filter_map(|note| note.skipped_by.as_ref());
        let mut named = hooks.chain(&s.handover.accepted_by);
        if let Some(by) = named.find(|by| !skips.iter().any(|it| it.by == **by)) {
            return Some(format!("says that {by} skipped a wait"));
        }
        for (step, what) in OPERATORS_STEPS {
            // A database whose return cannot be proven safe goes on to its target by itself.
            let given_up =
                step == "activating-again" && s.steps.iter().any(|it| it.step == "undoing");
            if !given_up
                && s.steps.iter().filter(|it| it.step == step).count()
                    > self.commands(s, what).len()
            {
                return Some(format!("took the step `{step}`"));
            }
        }
        self.unfounded_override(s).or_else(|| self.unfounded_certificate(s))
    }

    fn unfounded_override(&self, s: &Switchover) -> Option<String> {
        let of_drill = s.drill.and_then(|id| self.drill_overrides.get(&id.index));
        let named = self.requests_for(s).flat_map(|it| &it.overrides);
        let named: Vec<&RuleName> = named.chain(of_drill.into_iter().flatten()).collect();
        s.skipped.iter().find_map(|skipped| {
            let rule = skipped.field_of(ReasonKind::SkippedRule, "rule")?;
            (!named.iter().any(|it| it.as_str() == rule)).then(|| format!("overrides rule {rule}"))
        })
    }

    fn unfounded_certificate(&self, s: &Switchover) -> Option<String> {
        s.fencing.iter().find_map(|attempt| {
            let FencedBy::People { certified, approved } = &attempt.by else { return None };
            let founded = certified != approved
                && self.certifiers.contains(&(s.group.clone(), certified.clone()))
                && self.answers.keys().any(|ask| self.has_answered(*ask, approved, true));
            (!founded).then(|| format!("says that {certified} and {approved} fenced a host"))
        })
    }

    fn check_ask(&self, ask: &ApprovalRequest) -> Finding {
        let founded = match &ask.state {
            AskState::Approved { done, .. }
            | AskState::Certified { done }
            | AskState::Shifted { done, .. } => self.has_answered(ask.id, &done.by, true),
            AskState::Denied { done } => self.has_answered(ask.id, &done.by, false),
            AskState::Switched { .. } => {
                self.answers.get(&ask.id).is_some_and(|all| all.iter().any(|it| it.approves))
            }
            AskState::Open {} | AskState::Over { .. } => true,
        };
        if founded {
            return Ok(());
        }
        Err(format!("{} is {}, but the log has no such answer", ask.id, ask.state.word()))
    }
}

impl Oracle for Consent {
    fn name(&self) -> &'static str {
        "consent"
    }

    fn committed(&mut self, _book: &Book, entry: &Committed) -> Finding {
        let index = entry.index;
        for command in entry.envelope.iter().flat_map(|envelope| &envelope.commands) {
            match command {
                Command::Switch(it) => self.requests.entry(index).or_default().push(it.clone()),
                Command::Propose(it) => self.proposals.entry(index).or_default().push(it.clone()),
                Command::Answer { by, ask, approve, .. } => {
                    let answer = Answer { by: by.clone(), approves: *approve };
                    self.answers.entry(*ask).or_default().push(answer);
                    let proposed = self.proposals.get(&ask.index).into_iter().flatten();
                    let approved = proposed.filter(|it| *approve && it.by != *by);
                    self.requests.entry(index).or_default().extend(approved.cloned());
                }
                Command::Intervene(it) => {
                    self.interventions.entry(it.switchover).or_default().push(it.clone());
                }
                Command::Drill(it) => {
                    self.drill_overrides.entry(index).or_default().extend(it.overrides.clone());
                }
                Command::Certify { by, group, .. } => {
                    self.certifiers.insert((group.clone(), by.clone()));
                }
                Command::Reconfigure(_) => {
                    self.reconfigured.insert(index);
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn published(&mut self, book: &Book, _at: Micros, _node: usize, view: &View) -> Finding {
        if view.applied <= self.shown || book.settings.blind() {
            return Ok(());
        }
        self.shown = view.applied;
        for (id, s) in view.ledger.switchovers() {
            if self.checked.get(id).is_some_and(|checked| Arc::ptr_eq(checked, s)) {
                continue;
            }
            self.checked.insert(*id, Arc::clone(s));
            if let Some(claim) = self.unfounded(s) {
                return Err(format!("{id} {claim}, but the log has no command for that"));
            }
        }
        view.ledger.asks().values().try_for_each(|ask| self.check_ask(ask))
    }
}
