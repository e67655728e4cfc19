//! Renders the records of switchovers for the API.

use std::collections::BTreeMap;

use biplane_model::{
    Collect as _, HealthState, PlaneName, Reason, ReasonKind, Reasons, ServiceName, StatePair,
    SwitchoverId, reasons,
};

use crate::controller::compare::advice;
use crate::controller::view::conditions::condition_statuses;
use crate::controller::view::published::View;
use crate::controller::{
    DecisionRecord, FencingRecord, HandoverRecord, HookRecord, ImpactRecord, LagStatus, StepRecord,
    SwitchoverRecord,
};
use crate::switchover::{Delay, Hook, HookNote, State, Switchover};

impl View {
    /// Returns the switchovers that the ledger retains, newest first.
    pub fn switchovers(&self) -> impl Iterator<Item = SwitchoverRecord> {
        self.ledger.switchovers().values().rev().map(|s| self.record(s))
    }

    /// Returns one switchover, or `None` if `id` is malformed or unknown.
    pub fn switchover(&self, id: &str) -> Option<SwitchoverRecord> {
        let id: SwitchoverId = id.parse().ok()?;
        self.ledger.switchovers().get(&id).map(|s| self.record(s))
    }

    fn handover(&self, s: &Switchover) -> HandoverRecord {
        HandoverRecord {
            enforcement: s.handover.enforcement.map(|enforcement| enforcement.as_str().to_owned()),
            hooks: s.handover.hooks.iter().map(|(hook, note)| hook_record(*hook, note)).collect(),
            known_lag: s.handover.known_lag.as_ref().map(LagStatus::from),
            accepted_loss: s.handover.accepted_loss.map(|loss| loss.to_string()),
            accepted_by: accepted_by(s),
            data: s.handover.data.clone(),
            waiting_for: (self.awaited.get(&s.id).filter(|_| s.state == State::Verifying))
                .cloned()
                .unwrap_or_default(),
        }
    }

    pub(crate) fn record(&self, s: &Switchover) -> SwitchoverRecord {
        let planes = self.cluster.as_ref().map(|config| config.planes.each_ref().map(|p| &p.name));
        let by_plane = |pair: &StatePair| -> BTreeMap<PlaneName, HealthState> {
            let names = planes.into_iter().flatten();
            names.zip(pair.0).map(|(plane, state)| (plane.clone(), state)).collect_map()
        };
        let by_service = |states: &BTreeMap<ServiceName, StatePair>| {
            states.iter().map(|(service, pair)| (service.clone(), by_plane(pair))).collect_map()
        };
        SwitchoverRecord {
            id: s.id.to_string(),
            group: s.group.clone(),
            from: s.from.clone(),
            to: s.to.clone(),
            kind: s.kind.to_string(),
            origin: s.origin,
            state: s.state.to_string(),
            base: s.base,
            epoch: s.epoch,
            by: s.by.to_string(),
            cause: s.cause.to_string(),
            ballots: s
                .ballots
                .iter()
                .map(|(controller, states)| (self.controller_name(*controller), by_service(states)))
                .collect_map(),
            decided: DecisionRecord {
                ruleset: s.guards.as_ref().map(|conditions| conditions.ruleset),
                config_version: s.guards.as_ref().map(|conditions| conditions.config),
                guards: s
                    .guards
                    .as_ref()
                    .map(|conditions| condition_statuses(conditions))
                    .unwrap_or_default(),
            },
            handover: self.handover(s),
            drill: s.drill,
            shift: s.shift,
            evacuation: s.evacuation,
            impact: ImpactRecord {
                connections_lost: s.impact.connections_lost,
                delayed: s.impact.delayed.as_ref().map(Delay::shown),
                advice: advice::in_retrospect(s),
                verification: s.impact.verification.as_ref().map(|it| it.shown()),
                failed_checks: s.impact.failed_checks.clone(),
                seen_within_ms: s
                    .impact
                    .seen_within_ms
                    .or_else(|| self.ledger.seen_within_ms(&s.group)),
                users: s.impact.users.as_deref().cloned(),
            },
            stuck_in: s.stuck_in.map(|state| state.to_string()),
            fencing: s.fencing.iter().map(FencingRecord::from).collect(),
            skipped: s.skipped.iter().map(ToString::to_string).collect(),
            passed_over: s.passed_over.iter().map(ToString::to_string).collect(),
            steps: s
                .steps
                .iter()
                .map(|step| StepRecord { step: step.step.clone(), at: step.at, wall: step.wall })
                .collect(),
            converging: s.converging.iter().map(converging_name).collect(),
            outcome: s.outcome.to_string(),
            reasons: Reasons::of("by", &s.by)
                .and("cause", &s.cause)
                .and("skipped", &s.skipped)
                .and("passed_over", &s.passed_over)
                .and("converging", &s.converging)
                .and("outcome", &s.outcome),
        }
    }
}

/// Returns the operator who accepted a loss: with `switchover skip`, or else with the switch itself.
fn accepted_by(s: &Switchover) -> Option<String> {
    let later = reasons::loss_accepted(&s.handover.accepted_loss?);
    let at_start = !s.skipped.iter().any(|skipped| skipped.is(&later));
    s.handover.accepted_by.clone().or_else(|| at_start.then(|| s.by.to_string()))
}

fn hook_record(hook: Hook, note: &HookNote) -> HookRecord {
    let HookNote { passed, text, lag_ms, fence: _, skipped_by, at, wall } = note.clone();
    let reasons = Reasons::of("text", &text);
    let text = text.to_string();
    HookRecord { hook, passed, text, lag_ms, skipped_by, at, wall, reasons }
}

/// Programs match the entries of `converging`, so a controller stays `member NAME` there.
fn converging_name(who: &Reason) -> String {
    if who.is_kind(ReasonKind::Member) { who.legacy() } else { who.to_string() }
}
