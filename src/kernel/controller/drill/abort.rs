//! Checks the abort conditions of drills that have moved a group or inject a fault. When one is met, the leader logs
//! the abort with its reason.

use std::collections::{BTreeMap, VecDeque};

use biplane_model::{Collect as _, DrillId, GroupName, Moment, Reason, reasons};
use serde::{Deserialize, Serialize};

use crate::controller::retry::Retry;
use crate::controller::shift::compare::Shifting;
use crate::controller::switchover::losses::Losses;
use crate::controller::{Context, Effect, Receipt, Sink, limits};
use crate::drill::{AbortRule, State};
use crate::ledger::Command;

/// The leader's abort state for one drill whose group is on the other plane.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct DrillAbortState {
    /// The group's count of lost connections when the leader first saw it on the other plane.
    lost: u64,
    /// Samples of (time, failed connections, all connections) on the other plane, covering the last
    /// ten seconds.
    failed: VecDeque<(Moment, u64, u64)>,
    /// The schedule of the abort rule's health check.
    retry: Retry,
    /// The reason to abort, if any. It is proposed once, which sets `told`.
    against: Option<Reason>,
    #[serde(rename = "told")]
    is_proposed: bool,
}

impl DrillAbortState {
    /// Records the counters and returns the failed and total connections of the last ten seconds.
    fn recent_connections(&mut self, now: Moment, failed: u64, all: u64) -> (u64, u64) {
        let last = self.failed.back().map(|(at, ..)| *at);
        if last.is_none_or(|last| now.since(last) >= limits::LOSSES_STEP) {
            self.failed.push_back((now, failed, all));
        }
        // Keep one sample from before the window as the baseline.
        let old = |(at, ..): &(Moment, u64, u64)| now.since(*at) >= limits::LOSSES_BEFORE;
        while self.failed.get(1).is_some_and(old) {
            self.failed.pop_front();
        }
        // Counts from before this leader's first sample may be old, so they are excluded.
        let (_, then, there) = self.failed.front().copied().unwrap_or_default();
        (failed.saturating_sub(then), all.saturating_sub(there))
    }
}

/// The abort state of all drills that have abort conditions and whose group is on the other plane.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct DrillAborts(BTreeMap<DrillId, DrillAbortState>);

impl DrillAborts {
    /// Returns the number of watched drills.
    pub(crate) fn size(&self) -> usize {
        self.0.len()
    }

    /// Evaluates the abort conditions of each drill that injects a fault, or whose group is on the
    /// other plane.
    pub(crate) fn watch(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        losses: &Losses,
        shifting: &Shifting,
    ) {
        let drills = cx.ledger.drills();
        if drills.live.is_empty() {
            return self.0.clear();
        }
        let live = drills.running();
        let away = live.filter(|drill| drill.state == State::Away || drill.live_fault().is_some());
        let away = away.filter(|drill| abort_rule(cx, &drill.group).is_some());
        let away: BTreeMap<_, _> = away.map(|drill| (drill.id, &drill.group)).collect_map();
        self.0.retain(|id, _| away.contains_key(id));
        for (id, group) in away {
            self.watch_drill(cx, out, losses, shifting, id, group);
        }
    }

    fn watch_drill(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        losses: &Losses,
        shifting: &Shifting,
        id: DrillId,
        group: &GroupName,
    ) {
        let Some(rule) = abort_rule(cx, group) else { return };
        let now = cx.now;
        let lost = losses.so_far(group);
        let recent = losses.before(now, group);
        let watched = self
            .0
            .entry(id)
            .or_insert_with(|| DrillAbortState { lost, ..DrillAbortState::default() });
        // Connections lost during the move are attributed to the switchover.
        let new = lost.saturating_sub(recent.max(watched.lost));
        if rule.losses.is_some_and(|most| new > most) {
            let seconds = limits::LOSSES_BEFORE.as_secs();
            watched.against = Some(reasons::drill_connections_lost(&new, &seconds));
        }
        // `failed` is about the other plane, not about the failures that the drill injects.
        let route = cx.ledger.routes().get(group).filter(|_| cx.ledger.injecting(group).is_none());
        let there = route.map(|route| shifting.tally_of(group, route));
        if let (Some(most), Some(there)) = (rule.failed, there) {
            let (failed, all) = watched.recent_connections(now, there.failed, there.all());
            if all >= limits::ABORT_COUNTED
                && u128::from(failed) * 100 > u128::from(most) * u128::from(all)
            {
                let seconds = limits::LOSSES_BEFORE.as_secs();
                let why = reasons::drill_connections_failed(&failed, &all, &seconds);
                watched.against = Some(why);
            }
        }
        watched.retry.expire(now);
        if let Some(why) = watched.against.clone().filter(|_| !watched.is_proposed) {
            watched.is_proposed = true;
            out.propose(Command::CutShort { drill: id, why });
        } else if let Some(check) = &rule.check
            && watched.retry.due() <= now
        {
            // Allow extra time: the check enforces its own timeout and then reports how far it got.
            let timeout = check.timeout + limits::ABORT_PAUSE;
            watched.retry.wait_until(now + limits::ABORT_PAUSE);
            watched.retry.order(cx, out, Effect::Check(check.clone()), timeout);
        }
    }

    /// Handles the runtime's report (receipt) on the abort rule's health check. Returns false for
    /// any other receipt.
    pub(crate) fn on_receipt(&mut self, receipt: &Receipt) -> bool {
        let Some(watched) = self.0.values_mut().find(|watched| watched.retry.awaits(receipt))
        else {
            return false;
        };
        watched.retry.finish(receipt.outcome.is_ok());
        if let Err(why) = &receipt.outcome
            && watched.retry.failures() >= limits::ABORT_FAILURES
        {
            watched.against = Some(reasons::drill_check_failed(&why));
        }
        true
    }
}

fn abort_rule<'a>(cx: &'a Context, group: &GroupName) -> Option<&'a AbortRule> {
    cx.ledger.config()?.groups.get(group)?.abort.as_ref()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::controller::tests::fixture::*;
    #[test]
    fn failures_before_first_sample_or_window_are_ignored() {
        let at = |seconds| Moment::ZERO + Duration::from_secs(100 + seconds);
        let mut watched = DrillAbortState::default();
        assert_eq!(
            watched.recent_connections(at(0), 400, 2_000),
            (0, 0),
            "nobody knows when that was"
        );
        assert_eq!(watched.recent_connections(at(5), 410, 2_100), (10, 100));
        for second in 6..=16 {
            watched.recent_connections(at(second), 410, 2_100 + second);
        }
        assert_eq!(watched.recent_connections(at(16), 410, 2_116), (0, 10));
        assert!(watched.failed.len() <= 12, "{}", watched.failed.len());
    }

    #[test]
    fn repeatedly_failing_check_aborts_drill() {
        let mut cluster = shared();
        let losses = Losses::default();
        let shifting = Shifting::default();
        let targets = &cluster.services[&web()].checks.values().next().unwrap().targets;
        let check = Some(targets[&plane("west")].as_ref().clone());
        let rule = AbortRule { within: None, losses: None, failed: None, check };
        cluster.groups.get_mut(&shop()).unwrap().abort = Some(rule);
        let mut f = Fixture::new(cluster);
        let mut watching = DrillAborts::default();
        let id = DrillId { index: 9, nth: 0 };
        for _ in 0..limits::ABORT_FAILURES {
            watching.watch_drill(&f.cx, &mut f.out, &losses, &shifting, id, &shop());
            let [effect] = f.effects();
            assert!(watching.on_receipt(&failed(effect)));
            f.pass(limits::ABORT_PAUSE);
        }
        assert_eq!(f.out.commands(), []);
        watching.watch_drill(&f.cx, &mut f.out, &losses, &shifting, id, &shop());
        assert!(matches!(f.out.commands(), [Command::CutShort { .. }]));
    }
}
