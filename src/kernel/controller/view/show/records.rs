//! Records of switchovers, for people and the API.

use std::collections::BTreeMap;

use crate::kernel::controller::view::guards::guard_words;
use crate::kernel::controller::view::published::View;
use crate::kernel::controller::{
    FencingRecord, HookRecord, LagStatus, StepRecord, SwitchoverRecord,
};
use crate::kernel::domain::{HealthState, PlaneName, ServiceName, StatePair, SwitchoverId};
use crate::kernel::ledger;
use crate::kernel::switchover::{Hook, HookNote, Switchover};

impl View {
    /// The switchovers that the ledger still holds, newest first.
    pub fn switchovers(&self) -> impl Iterator<Item = SwitchoverRecord> {
        self.ledger.switchovers().values().rev().map(|s| self.record(s))
    }

    /// One of them.
    pub fn switchover(&self, id: &str) -> Option<SwitchoverRecord> {
        let id: SwitchoverId = id.parse().ok()?;
        self.ledger.switchovers().get(&id).map(|s| self.record(s))
    }

    pub(crate) fn record(&self, s: &Switchover) -> SwitchoverRecord {
        let planes = self.cluster.as_ref().map(|config| config.planes.each_ref().map(|p| &p.name));
        let by_plane = |pair: &StatePair| -> BTreeMap<PlaneName, HealthState> {
            let names = planes.into_iter().flatten();
            names.zip(pair.0).map(|(plane, state)| (plane.clone(), state)).collect()
        };
        let by_service = |states: &BTreeMap<ServiceName, StatePair>| {
            states.iter().map(|(service, pair)| (service.clone(), by_plane(pair))).collect()
        };
        SwitchoverRecord {
            id: s.id.to_string(),
            group: s.group.clone(),
            from: s.from.clone(),
            to: s.to.clone(),
            kind: s.kind.to_string(),
            state: s.state.to_string(),
            base: s.base,
            epoch: s.epoch,
            by: s.by.clone(),
            cause: s.cause.clone(),
            ballots: s
                .ballots
                .iter()
                .map(|(member, states)| (self.member_name(*member), by_service(states)))
                .collect(),
            ruleset: s.guards.as_ref().map(|guards| guards.ruleset),
            config_version: s.guards.as_ref().map(|guards| guards.config),
            guards: s.guards.as_ref().map(|guards| guard_words(guards)).unwrap_or_default(),
            enforcement: s.enforcement.map(|enforcement| enforcement.as_str().to_owned()),
            hooks: s.hooks.iter().map(|(hook, note)| hook_record(*hook, note)).collect(),
            known_lag: s.known_lag.as_ref().map(LagStatus::from),
            accepted_loss: s.accepted_loss.map(|loss| loss.to_string()),
            drill: s.drill,
            shift: s.shift,
            evacuation: s.evacuation,
            connections_lost: s.connections_lost,
            delayed: s.delayed.clone(),
            seen_within_ms: ledger::seen_within_ms(&self.ledger, &s.group),
            stuck_in: s.stuck_in.map(|state| state.to_string()),
            fencing: s.fencing.iter().map(FencingRecord::from).collect(),
            skipped: s.skipped.clone(),
            passed_over: s.passed_over.clone(),
            steps: s
                .steps
                .iter()
                .map(|step| StepRecord { step: step.step.clone(), at: step.at, wall: step.wall })
                .collect(),
            converging: s.converging.clone(),
            outcome: s.outcome.clone(),
        }
    }
}

fn hook_record(hook: Hook, note: &HookNote) -> HookRecord {
    let HookNote { passed, text, lag_ms, fence: _, skipped_by, at, wall } = note.clone();
    HookRecord { hook, passed, text, lag_ms, skipped_by, at, wall }
}
