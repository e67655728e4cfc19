//! The leader watches the groups that drills have moved, and ends a drill whose conditions say so: the log holds that, and why.

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};

use crate::controller::retry::Retry;
use crate::controller::shift::compare::Shifting;
use crate::controller::switchover::losses::Losses;
use crate::controller::{Context, Effect, Receipt, Sink, limits};
use crate::domain::{DrillId, GroupName, Moment, Reason, reasons};
use crate::drill::{AbortRule, State};
use crate::ledger::Command;

/// What a leader remembers of one drill that is away.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Watched {
    /// What gateways had lost of its group when it was first seen there.
    lost: u64,
    /// How many connections had failed there, and how many there had been, at moments of the last ten seconds.
    failed: VecDeque<(Moment, u64, u64)>,
    /// The runs of its check.
    retry: Retry,
    /// What speaks against it; proposed once.
    against: Option<Reason>,
    told: bool,
}

impl Watched {
    /// How many connections failed, and how many there were, since ten seconds before now.
    fn lately(&mut self, now: Moment, failed: u64, all: u64) -> (u64, u64) {
        let last = self.failed.back().map(|(at, ..)| *at);
        if last.is_none_or(|last| now.since(last) >= limits::LOSSES_STEP) {
            self.failed.push_back((now, failed, all));
        }
        // One that is older than all that is asked about says how many there were before.
        let old = |(at, ..): &(Moment, u64, u64)| now.since(*at) >= limits::LOSSES_BEFORE;
        while self.failed.get(1).is_some_and(old) {
            self.failed.pop_front();
        }
        // What was there before this leader looked for the first time may be old.
        let (_, then, there) = self.failed.front().copied().unwrap_or_default();
        (failed.saturating_sub(then), all.saturating_sub(there))
    }
}

/// The drills that are away and have abort conditions.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Watching(BTreeMap<DrillId, Watched>);

impl Watching {
    /// How many drills are watched.
    pub(crate) fn size(&self) -> usize {
        self.0.len()
    }

    /// Looks at each drill that is away and has conditions.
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
        let away = live.filter(|drill| drill.state == State::Away);
        let away = away.filter(|drill| abort_rule(cx, &drill.group).is_some());
        let away: BTreeMap<_, _> = away.map(|drill| (drill.id, &drill.group)).collect();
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
        let (now, lost) = (cx.now, losses.so_far(group));
        let recent = losses.before(now, group);
        let watched = self.0.entry(id).or_insert_with(|| Watched { lost, ..Watched::default() });
        // What was lost on the way there is the switchover's.
        let new = lost.saturating_sub(recent.max(watched.lost));
        if rule.losses.is_some_and(|most| new > most) {
            let seconds = limits::LOSSES_BEFORE.as_secs();
            watched.against = Some(reasons::drill_connections_lost(&new, &seconds));
        }
        let there = cx.ledger.routes().get(group).map(|route| shifting.tally_of(group, route));
        if let (Some(most), Some(there)) = (rule.failed, there) {
            let (failed, all) = watched.lately(now, there.failed, there.all());
            if all >= limits::ABORT_COUNTED
                && u128::from(failed) * 100 > u128::from(most) * u128::from(all)
            {
                let seconds = limits::LOSSES_BEFORE.as_secs();
                let why = reasons::drill_connections_failed(&failed, &all, &seconds);
                watched.against = Some(why);
            }
        }
        watched.retry.expire(now);
        if let Some(why) = watched.against.clone().filter(|_| !watched.told) {
            watched.told = true;
            out.propose(Command::CutShort { drill: id, why });
        } else if let Some(check) = &rule.check
            && watched.retry.due() <= now
        {
            // The check keeps its own time, and says then how far it came.
            let timeout = check.timeout + limits::ABORT_PAUSE;
            watched.retry.wait_until(now + limits::ABORT_PAUSE);
            watched.retry.order(cx, out, Effect::Check(check.clone()), timeout);
        }
    }

    /// Takes the receipt of such a check; false when it is not one.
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
    fn what_failed_before_a_leader_looked_or_long_ago_does_not_count() {
        let at = |seconds| Moment::ZERO + Duration::from_secs(100 + seconds);
        let mut watched = Watched::default();
        assert_eq!(watched.lately(at(0), 400, 2_000), (0, 0), "nobody knows when that was");
        assert_eq!(watched.lately(at(5), 410, 2_100), (10, 100));
        for second in 6..=16 {
            watched.lately(at(second), 410, 2_100 + second);
        }
        assert_eq!(watched.lately(at(16), 410, 2_116), (0, 10));
        assert!(watched.failed.len() <= 12, "{}", watched.failed.len());
    }

    #[test]
    fn a_check_that_keeps_failing_ends_the_drill() {
        let mut cluster = shared();
        let (losses, shifting) = (Losses::default(), Shifting::default());
        let targets = &cluster.services[&web()].checks.values().next().unwrap().targets;
        let check = Some(targets[&plane("west")].as_ref().clone());
        let rule = AbortRule { within: None, losses: None, failed: None, check };
        cluster.groups.get_mut(&shop()).unwrap().abort = Some(rule);
        let (mut f, mut watching) = (Fixture::new(cluster), Watching::default());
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
