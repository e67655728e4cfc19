//! Counts the connections that gateways lost during a switchover.
//!
//! Gateway reports are not fully trusted, so the count is recorded but decides nothing. Every
//! controller receives every gateway's counts, so any leader can log the total when a switchover
//! has ended.

use std::collections::{BTreeMap, VecDeque};

use biplane_model::{GatewayName, GroupName, Incarnation, Moment, SwitchoverId};
use serde::{Deserialize, Serialize};

use crate::controller::gateway::registry::Gateways;
use crate::controller::peer::PeerMessage;
use crate::controller::{Context, GatewayReport, Sink, limits};
use crate::ledger::{Command, Ledger};

/// Samples of one group's total lost connections since this process started. The oldest sample
/// predates the last `LOSSES_BEFORE` (the window) and serves as its baseline.
type LossSamples = VecDeque<(Moment, u64)>;

/// A switchover whose losses are not in the ledger yet.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct UnloggedLosses {
    group: GroupName,
    /// The group's total shortly before the switchover began.
    before: u64,
    /// When this controller saw the switchover end.
    ended: Option<Moment>,
    /// Whether this leader has proposed the count.
    #[serde(rename = "told")]
    is_proposed: bool,
}

/// A gateway's latest loss counters.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct GatewayLossCounters {
    incarnation: Incarnation,
    lost: BTreeMap<GroupName, u64>,
}

/// The gateways' loss counters, and the switchovers for which they are being counted.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Losses {
    #[serde(rename = "said")]
    counters: BTreeMap<GatewayName, GatewayLossCounters>,
    counts: BTreeMap<GroupName, LossSamples>,
    open: BTreeMap<SwitchoverId, UnloggedLosses>,
    /// The time of the next expiry check.
    look_at: Moment,
}

impl Losses {
    /// Returns the number of groups with losses and of switchovers being counted.
    pub(crate) fn sizes(&self) -> (usize, usize) {
        (self.counts.len(), self.open.len())
    }

    /// Returns the largest number of samples stored for one group.
    pub(crate) fn longest(&self) -> usize {
        self.counts.values().map(VecDeque::len).max().unwrap_or_default()
    }

    /// Adds the increase since the gateway's previous report. Its first report only sets the
    /// baseline.
    fn add_report(&mut self, now: Moment, gateway: GatewayName, counters: GatewayLossCounters) {
        if self.counters.len() >= limits::GATEWAYS && !self.counters.contains_key(&gateway) {
            return;
        }
        let Some(before) = self.counters.insert(gateway, counters.clone()) else { return };
        for (group, lost) in &counters.lost {
            let known = before.lost.get(group).copied();
            let known = known.filter(|_| before.incarnation == counters.incarnation);
            let more = lost.saturating_sub(known.unwrap_or_default());
            if more > 0 {
                self.add(now, group, more);
            }
        }
    }

    fn add(&mut self, now: Moment, group: &GroupName, more: u64) {
        let counts = self.counts.entry(group.clone()).or_default();
        let total = counts.back().map_or(0, |(_, total)| *total).saturating_add(more);
        match counts.back_mut() {
            Some(last) if now.since(last.0) < limits::LOSSES_STEP => last.1 = total,
            _ => counts.push_back((now, total)),
        }
        // Keep one sample from before the window as the baseline.
        while counts.get(1).is_some_and(|(at, _)| now.since(*at) > limits::LOSSES_BEFORE) {
            counts.pop_front();
        }
    }

    pub(crate) fn so_far(&self, group: &GroupName) -> u64 {
        self.counts.get(group).and_then(VecDeque::back).map_or(0, |(_, total)| *total)
    }

    /// Returns the group's total as of `LOSSES_BEFORE` ago.
    pub(crate) fn before(&self, now: Moment, group: &GroupName) -> u64 {
        let old = |(at, _): &&(Moment, u64)| now.since(*at) > limits::LOSSES_BEFORE;
        let counts = self.counts.get(group).into_iter().flatten();
        counts.take_while(old).last().map_or(0, |(_, total)| *total)
    }

    /// Forgets a gateway that was removed.
    pub(crate) fn forget(&mut self, gateway: &GatewayName) {
        self.counters.remove(gateway);
    }

    /// Forgets the groups that were removed.
    pub(crate) fn keep(&mut self, ledger: &Ledger) {
        let there = |group: &GroupName| ledger.routes().contains_key(group);
        self.counts.retain(|group, _| there(group));
        self.counters
            .values_mut()
            .for_each(|counters| counters.lost.retain(|group, _| there(group)));
    }

    /// Forgets this leader's proposals when it steps down, so that counts missing from the ledger
    /// are proposed again.
    pub(crate) fn forget_proposals(&mut self) {
        self.open.values_mut().for_each(|open| open.is_proposed = false);
    }

    /// Records a gateway's counters and relays them to the other controllers, if they have changed.
    pub(crate) fn pass_on(&mut self, cx: &Context, out: &mut Sink, report: &GatewayReport) {
        let GatewayReport { gateway, incarnation, lost, .. } = report;
        let counters = self.counters.get(gateway);
        if counters
            .is_some_and(|counters| counters.incarnation == *incarnation && counters.lost == *lost)
        {
            return;
        }
        let losses = PeerMessage::Losses(gateway.clone(), *incarnation, lost.clone());
        out.broadcast(cx, &losses);
        self.on_losses(cx, gateway.clone(), *incarnation, lost.clone());
    }

    /// Records a gateway's counters. Unknown groups are dropped, to keep the table bounded.
    pub(crate) fn on_losses(
        &mut self,
        cx: &Context,
        gateway: GatewayName,
        incarnation: Incarnation,
        mut lost: BTreeMap<GroupName, u64>,
    ) {
        lost.retain(|group, _| cx.ledger.routes().contains_key(group));
        self.add_report(cx.now, gateway, GatewayLossCounters { incarnation, lost });
    }

    /// Starts counting for a new switchover, and notes when it ends.
    pub(crate) fn on_switchover(&mut self, cx: &Context, id: SwitchoverId) {
        let Some(switchover) = cx.ledger.switchovers().get(&id) else {
            return;
        };
        let group = &switchover.group;
        let ended = switchover.state.ended();
        let now = cx.now;
        if let Some(open) = self.open.get_mut(&id) {
            open.ended = open.ended.or_else(|| ended.then_some(now));
        } else if !ended {
            let before = self.before(now, group);
            let open =
                UnloggedLosses { group: group.clone(), before, ended: None, is_proposed: false };
            self.open.insert(id, open);
        }
    }

    /// Proposes the losses of recently ended switchovers. Scans all of them, so it should not be
    /// called after every input.
    pub(crate) fn propose(&mut self, cx: &Context, out: &mut Sink, gateways: &Gateways) {
        if self.open.is_empty() || gateways.last_reports().is_empty() {
            return;
        }
        let now = cx.now;
        let gateways = gateways.last_reports();
        let carried = |group| gateways.values().any(|it| it.report.groups.contains_key(group));
        let kept = cx.ledger.switchovers();
        let logged = |id| kept.get(id).is_none_or(|s| s.impact.connections_lost.is_some());
        let due = self.open.iter().filter(|(id, open)| {
            let late = open.ended.is_some_and(|ended| now.since(ended) >= limits::LOSSES_AFTER);
            late && !open.is_proposed && !logged(*id) && carried(&open.group)
        });
        let due: Vec<(SwitchoverId, u64)> = due
            .map(|(id, open)| (*id, self.so_far(&open.group).saturating_sub(open.before)))
            .collect();
        for (switchover, connections) in due {
            if let Some(open) = self.open.get_mut(&switchover) {
                open.is_proposed = true;
            }
            out.propose(Command::Lost { switchover, connections });
        }
    }

    /// Drops the entries that are too old to be logged. Runs on every controller.
    pub(crate) fn expire(&mut self, cx: &Context) {
        if self.open.is_empty() || cx.now < self.look_at {
            return;
        }
        self.look_at = cx.now + limits::LOSSES_STEP;
        let now = cx.now;
        let kept = cx.ledger.switchovers();
        let waits = |ended: Moment| now.since(ended) < limits::LOSSES_FORGOTTEN;
        self.open.retain(|id, open| kept.contains_key(id) && open.ended.is_none_or(waits));
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    fn shop() -> GroupName {
        GroupName::new("shop").expect("a name")
    }

    fn at(seconds: u64) -> Moment {
        Moment::ZERO + Duration::from_secs(100 + seconds)
    }

    impl Losses {
        fn says(&mut self, second: u64, incarnation: u64, lost: u64) {
            let gateway = GatewayName::new("edge-1").expect("a name");
            let output = GatewayLossCounters {
                incarnation: Incarnation(incarnation),
                lost: [(shop(), lost)].into(),
            };
            self.add_report(at(second), gateway, output);
        }
    }

    #[test]
    fn losses_are_counted_once_across_gateway_restart() {
        let mut losses = Losses::default();
        losses.says(0, 1, 7);
        assert_eq!(losses.so_far(&shop()), 0, "that was before anybody heard of it");
        losses.says(1, 1, 9);
        losses.says(2, 1, 9);
        assert_eq!(losses.so_far(&shop()), 2);
        losses.says(3, 2, 1);
        assert_eq!(losses.so_far(&shop()), 3);
    }

    #[test]
    fn baseline_excludes_recent_losses_and_samples_stay_bounded() {
        let mut losses = Losses::default();
        losses.says(0, 1, 0);
        for second in 0..60 {
            losses.says(second, 1, second + 1);
        }
        let span = limits::LOSSES_BEFORE.as_secs();
        // One loss per second: those of the last ten seconds are excluded.
        assert_eq!(losses.before(at(59), &shop()), 60 - span - 1);
        assert!(losses.longest() <= usize::try_from(span).expect("small") + 2, "{losses:?}");
        assert_eq!(losses.before(at(59 + span + 1), &shop()), 60);
    }
}
