//! Opens confirmation rounds (questions). The leader proposes one while there is evidence against a
//! group's active plane and no round is open for that group.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use biplane_model::{GroupName, HealthState, MemberId, Moment, Reason, ServiceName, reasons};
use serde::{Deserialize, Serialize};

use super::times::AskTimes;
use crate::controller::{Context, Sink, limits};
use crate::ledger::{Command, Evidence, Ledger};
use crate::policy::Decision;

/// The backoff between one group's confirmation rounds.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Backoff {
    /// When the last round closed.
    closed: Moment,
    not_before: Moment,
    step: Duration,
}

/// The leader's schedule of confirmation rounds.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Questions {
    ask_at: AskTimes,
    backoff: BTreeMap<GroupName, Backoff>,
    /// The last failed check or gateway hint against each group's active plane. Neither is in the
    /// ledger.
    suspected: BTreeMap<GroupName, (Moment, Reason)>,
    /// The groups in a round that is proposed and not yet applied.
    asking: BTreeSet<GroupName>,
    /// The position in `backoff` at which the next search for ended holds begins.
    #[serde(default)]
    searched: usize,
}

impl Questions {
    pub(crate) fn next_due(&self) -> Moment {
        self.ask_at.next()
    }

    pub(crate) fn sizes(&self) -> [(&'static str, usize); 4] {
        [
            ("groups to ask about", self.ask_at.len()),
            ("pauses between questions", self.backoff.len()),
            ("suspected groups", self.suspected.len()),
            ("groups in a proposed question", self.asking.len()),
        ]
    }

    pub(crate) fn is_asking(&self, group: &GroupName) -> bool {
        self.asking.contains(group)
    }

    /// Returns the groups whose last round ended without a move.
    pub(crate) const fn paused(&self) -> &BTreeMap<GroupName, Backoff> {
        &self.backoff
    }

    /// Records a suspicion (a failed check or a gateway hint) against a service on a plane. It is
    /// ignored unless the service is critical and the plane is active.
    pub(crate) fn suspect(
        &mut self,
        cx: &Context,
        service: &ServiceName,
        plane: usize,
        why: Reason,
    ) {
        let Some(group) = cx.ledger.group_of(service).cloned() else { return };
        if carries_users(&cx.ledger, &group, service, plane) {
            self.suspected.insert(group.clone(), (cx.now, why));
            self.cut_backoff(&group);
            self.ask_soon(cx, &group);
        }
    }

    /// Handles changed reports of an observer, and schedules rounds for groups that they make
    /// suspect. Returns the groups of these services.
    pub(crate) fn on_reported(
        &mut self,
        cx: &Context,
        observer: MemberId,
        services: &[ServiceName],
    ) -> BTreeSet<GroupName> {
        let mut seen = BTreeSet::new();
        for service in services {
            let Some(group) = cx.ledger.group_of(service).cloned() else { continue };
            let reported = |plane| cx.ledger.voice(observer, service, plane, Evidence::Reports);
            let against =
                |plane| matches!(reported(plane), HealthState::Down | HealthState::Degraded);
            if (0..2)
                .any(|plane| against(plane) && carries_users(&cx.ledger, &group, service, plane))
            {
                self.cut_backoff(&group);
            }
            if seen.insert(group.clone()) {
                self.ask_if_suspect(cx, &group);
            }
        }
        seen
    }

    /// Schedules a round after the gateways' evidence about the group's users has changed, its
    /// standby has woken, or a freeze, an exclusion or its policy has changed.
    pub(crate) fn on_new_evidence(&mut self, cx: &Context, group: &GroupName) {
        self.cut_backoff(group);
        self.ask_if_suspect(cx, group);
    }

    /// Schedules a round for groups whose failover is no longer held. No event announces the end of
    /// a cooldown, for example, and users must not wait for the rest of the backoff. Each call looks
    /// at a bounded number of groups.
    pub(crate) fn ask_if_hold_ended(&mut self, cx: &Context) {
        if self.searched >= self.backoff.len() {
            self.searched = 0;
        }
        let batch = self.backoff.iter().skip(self.searched).take(limits::HELD_LOOKED_AT);
        let waiting = batch.filter(|(_, it)| it.not_before > cx.now).map(|(group, _)| group);
        let is_free = |group: &&GroupName| match cx.ledger.decision(group, Evidence::Reports) {
            Some(Decision::Ask) => {
                cx.ledger.groups().get(*group).is_some_and(|it| it.ask.is_none())
            }
            decision => decision == Some(Decision::Switch),
        };
        let free: Vec<GroupName> = waiting.filter(is_free).cloned().collect();
        self.searched += limits::HELD_LOOKED_AT;
        free.iter().for_each(|group| self.on_new_evidence(cx, group));
    }

    /// Shortens the backoff to its minimum. New evidence must not be delayed because earlier rounds
    /// were inconclusive.
    fn cut_backoff(&mut self, group: &GroupName) {
        if let Some(backoff) = self.backoff.get_mut(group) {
            backoff.not_before = backoff.not_before.min(backoff.closed + limits::ASK_BACKOFF_MIN);
        }
    }

    pub(crate) fn ask_soon(&mut self, cx: &Context, group: &GroupName) {
        let not_before = self.backoff.get(group).map_or(cx.now, |b| b.not_before);
        self.ask_at.add(group, not_before.max(cx.now));
    }

    /// Returns the current evidence against a group's active plane, if any.
    pub(crate) fn evidence_against_route(&self, cx: &Context, group: &GroupName) -> Option<Reason> {
        let window = cx.ledger.config()?.timing.question_window;
        if let Some((at, why)) = self.suspected.get(group)
            && cx.now.since(*at) < window
        {
            return Some(why.clone());
        }
        if cx.ledger.rehearsed(group).is_some() {
            return Some(reasons::suspected_by_drill());
        }
        if let Some(errors) = cx.ledger.user_errors(group)
            && cx.ledger.is_active(group, &errors.plane)
        {
            return Some(reasons::suspected_by_users());
        }
        if cx.ledger.dead_way_in(group).is_some_and(|it| cx.ledger.is_active(group, &it.plane)) {
            return Some(reasons::suspected_by_way_in());
        }
        (is_reported(&cx.ledger, group)
            || cx.ledger.failed_target(group, Evidence::Reports).is_some())
        .then(reasons::suspected_by_report)
    }

    /// Proposes rounds for all groups that are due, batched into as few commands as possible.
    pub(crate) fn propose_due_rounds(&mut self, cx: &Context, out: &mut Sink) {
        // The key determines the order of the rounds, so it is the reason's fixed wording
        // (`Reason::legacy`), which is the same in every version.
        let mut by_reason: BTreeMap<String, (Reason, BTreeSet<GroupName>)> = BTreeMap::new();
        while let Some(group) = self.ask_at.take_due(cx.now) {
            if self.is_busy(&cx.ledger, &group) {
                continue;
            }
            match self.evidence_against_route(cx, &group) {
                Some(_) if fails_on_both_planes(cx, &group) => {
                    self.ask_at.add(&group, cx.now + limits::ASK_BACKOFF_MIN);
                }
                Some(why) => {
                    by_reason
                        .entry(why.legacy())
                        .or_insert_with(|| (why, BTreeSet::new()))
                        .1
                        .insert(group);
                }
                None => {
                    self.backoff.remove(&group);
                    self.suspected.remove(&group);
                }
            }
        }
        for (why, mut groups) in by_reason.into_values() {
            // A group that yields may move only if the others do not need the room.
            let preferred: Vec<_> = groups.iter().flat_map(|it| cx.ledger.yields_to(it)).collect();
            let needs_votes =
                |it: &&GroupName| !self.is_busy(&cx.ledger, it) || cx.ledger.has_outdated_round(it);
            groups.extend(preferred.into_iter().filter(needs_votes).cloned());
            self.ask_about(&cx.ledger, out, groups, &why);
        }
    }

    /// Returns whether the group has a round or a switchover already, or no longer exists.
    fn is_busy(&self, ledger: &Ledger, group: &GroupName) -> bool {
        let open = ledger.groups().get(group).is_none_or(|state| state.question.is_some());
        open || self.asking.contains(group)
            || (ledger.in_flight(group) && !ledger.yields_to_failover(group))
    }

    pub(crate) fn ask_about(
        &mut self,
        ledger: &Ledger,
        out: &mut Sink,
        groups: BTreeSet<GroupName>,
        why: &Reason,
    ) {
        let config = ledger.config_version();
        let groups: Vec<GroupName> = groups.into_iter().collect();
        for chunk in groups.chunks(limits::ENTRY_WEIGHT) {
            let groups: BTreeSet<GroupName> = chunk.iter().cloned().collect();
            self.asking.extend(groups.iter().cloned());
            out.propose(Command::Question { groups, config, why: why.clone() });
        }
    }

    pub(crate) fn ask_if_suspect(&mut self, cx: &Context, group: &GroupName) {
        if self.evidence_against_route(cx, group).is_some() {
            self.ask_soon(cx, group);
        }
    }

    /// Proposes a round at once, ignoring the backoff, unless one is already proposed.
    pub(crate) fn ask_now(
        &mut self,
        ledger: &Ledger,
        out: &mut Sink,
        group: &GroupName,
        why: &Reason,
    ) {
        self.backoff.remove(group);
        self.ask_at.remove(group);
        if !self.asking.contains(group) {
            self.ask_about(ledger, out, [group.clone()].into(), why);
        }
    }

    pub(crate) fn on_asked(&mut self, group: &GroupName) {
        self.asking.remove(group);
    }

    pub(crate) fn on_refused(&mut self) {
        self.asking.clear();
    }

    /// Drops the suspicion and the backoff, which were about the plane that the group has left.
    pub(crate) fn on_routed(&mut self, group: &GroupName) {
        self.suspected.remove(group);
        self.backoff.remove(group);
    }

    /// Handles a closed round. If evidence against the active plane remains, schedules another with
    /// exponential backoff.
    pub(crate) fn on_closed(&mut self, cx: &Context, group: &GroupName) {
        self.asking.remove(group);
        if self.evidence_against_route(cx, group).is_none() {
            return;
        }
        let first = limits::ASK_BACKOFF_MIN;
        let step = self.backoff.get(group).map_or(first, |b| b.step * 2);
        let step = step.min(limits::ASK_BACKOFF_MAX);
        let closed = cx.now;
        let not_before = cx.now + step;
        self.backoff.insert(group.clone(), Backoff { closed, not_before, step });
        self.ask_soon(cx, group);
    }

    pub(crate) fn retain(&mut self, exists: impl Fn(&GroupName) -> bool) {
        self.ask_at.retain(&exists);
        self.backoff.retain(|group, _| exists(group));
        self.suspected.retain(|group, _| exists(group));
        self.asking.retain(exists);
    }
}

fn carries_users(ledger: &Ledger, group: &GroupName, service: &ServiceName, plane: usize) -> bool {
    let Some(config) = ledger.config() else { return false };
    ledger.is_active(group, &config.planes[plane].name)
        && config.services.get(service).is_some_and(|s| s.critical)
}

/// Returns whether planned work on the group's data fails its checks. They fall and rise on both
/// planes, but seconds apart, which would look like a reason to fail over. A lost site is still one.
fn fails_on_both_planes(cx: &Context, group: &GroupName) -> bool {
    cx.ledger.is_paused_as_planned(group, cx.wall_now())
        && cx.ledger.dead_way_in(group).is_none()
        && !cx.ledger.observers().values().any(|it| it.lost)
}

/// Returns whether any observer reports a critical service as down or degraded on an active plane
/// of the group.
fn is_reported(ledger: &Ledger, group: &GroupName) -> bool {
    let Some(config) = ledger.config() else { return false };
    let Some(settings) = config.groups.get(group) else { return false };
    let mut active = (0..2).filter(|plane| ledger.is_active(group, &config.planes[*plane].name));
    active.any(|active| {
        settings.services.iter().any(|service| {
            config.services.get(service).is_some_and(|s| s.critical)
                && config.all_observers().any(|(observer, ..)| {
                    let reported = ledger.voice(observer, service, active, Evidence::Reports);
                    matches!(reported, HealthState::Down | HealthState::Degraded)
                })
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;

    #[test]
    fn only_suspect_active_plane_opens_round_and_only_once() {
        let mut f = Fixture::new(shared());
        let mut rounds = Questions::default();
        for (plane, asked) in [(1, 0), (0, 1), (0, 1)] {
            rounds.suspect(&f.cx, &web(), plane, reasons::suspected_by_leader());
            rounds.propose_due_rounds(&f.cx, &mut f.out);
            assert_eq!(f.out.commands().len(), asked);
        }
    }

    #[test]
    fn backoff_doubles_after_each_round_without_move() {
        let mut f = Fixture::new(shared());
        let mut rounds = Questions::default();
        f.report([Down, Down]);
        for pause in [limits::ASK_BACKOFF_MIN, limits::ASK_BACKOFF_MIN * 2] {
            rounds.on_closed(&f.cx, &shop());
            assert_eq!(rounds.next_due(), f.cx.now + pause);
            f.pass(pause);
            rounds.propose_due_rounds(&f.cx, &mut f.out);
        }
    }

    #[test]
    fn groups_beyond_entry_limit_go_into_second_round() {
        let mut out = Sink::default();
        let groups = (0..=limits::ENTRY_WEIGHT).map(|at| group(&format!("g-{at}"))).collect();
        Questions::default().ask_about(&Ledger::default(), &mut out, groups, &"a test".into());
        let of = |command: &Command| match command {
            Command::Question { groups, .. } => Some(groups.len()),
            _ => None,
        };
        let asked: Vec<usize> = out.commands().iter().filter_map(of).collect();
        assert_eq!(asked, [limits::ENTRY_WEIGHT, 1]);
    }
}
