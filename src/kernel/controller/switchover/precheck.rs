//! Prechecks: fresh health votes (ballots) must confirm the target before a switchover moves users.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use biplane_model::{GroupName, Moment, QuestionId, Reason, SwitchoverId, reasons};
use serde::{Deserialize, Serialize};

use super::silent_source::Source;
use crate::controller::round::ask::Questions;
use crate::controller::{Context, Sink, limits};
use crate::health::Verdict;
use crate::ledger::{Evidence, Ledger};
use crate::switchover::{HoldStage, Kind, Switchover};

/// The result of a switchover's precheck so far.
pub(crate) enum Precheck {
    Passed(QuestionId),
    Waiting,
    Failed(Reason),
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Prechecks {
    /// Switchovers for which this leader has requested a confirmation round.
    asked: BTreeSet<SwitchoverId>,
    /// Groups that need a confirmation round in this turn.
    to_ask: BTreeSet<GroupName>,
    /// When a path to the target of a switchover was first seen to be broken.
    #[serde(default)]
    unreachable: BTreeMap<SwitchoverId, Moment>,
    /// When a switchover began to wait for its standby to catch up.
    #[serde(default)]
    behind: BTreeMap<SwitchoverId, Moment>,
    /// The stages of each switchover's hold that this leader has proposed, and when it saw each begin.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    holds: BTreeMap<SwitchoverId, BTreeMap<HoldStage, Option<Moment>>>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    sources: BTreeMap<SwitchoverId, Source>,
}

impl Prechecks {
    pub(crate) fn size(&self) -> usize {
        self.asked.len()
    }

    pub(crate) fn forget(&mut self, id: SwitchoverId) {
        self.asked.remove(&id);
        self.unreachable.remove(&id);
        self.holds.remove(&id);
        self.behind.remove(&id);
        self.sources.remove(&id);
    }

    /// Returns what is known of the agents of a failover's source, which had failed by `failed_at`.
    pub(super) fn source(&mut self, id: SwitchoverId, failed_at: Moment) -> &mut Source {
        self.sources.entry(id).or_insert(Source::Unknown { failed_at })
    }

    /// Lets every switchover request another confirmation round.
    pub(crate) fn forget_rounds(&mut self) {
        self.asked.clear();
    }

    /// Returns whether this stage of the hold has yet to be proposed, and notes that it is.
    pub(crate) fn proposes_hold(&mut self, id: SwitchoverId, stage: HoldStage) -> bool {
        // The health votes may expire during the hold.
        self.asked.remove(&id);
        self.holds.entry(id).or_default().insert(stage, None).is_none()
    }

    pub(crate) fn hold_began(
        &mut self,
        cx: &Context,
        id: SwitchoverId,
        stage: HoldStage,
    ) -> Moment {
        self.asked.remove(&id);
        *self.holds.entry(id).or_default().entry(stage).or_default().get_or_insert(cx.now)
    }

    /// Notes that the standby has not caught up, and returns for how long that has been so.
    pub(crate) fn standby_is_behind(&mut self, cx: &Context, id: SwitchoverId) -> Duration {
        // The health votes may expire during the wait.
        self.asked.remove(&id);
        cx.now.since(*self.behind.entry(id).or_insert(cx.now))
    }

    pub(crate) fn standby_is_close(&mut self, id: SwitchoverId) {
        self.behind.remove(&id);
    }

    /// Notes that users cannot reach the target, and returns whether that has lasted for longer
    /// than a new check takes.
    pub(crate) fn gives_up_on_paths(&mut self, cx: &Context, id: SwitchoverId) -> bool {
        // Request a new confirmation round after the wait, because earlier health votes may have
        // expired by then.
        self.asked.remove(&id);
        cx.now.since(*self.unreachable.entry(id).or_insert(cx.now)) >= limits::PATHS_RECHECKED
    }

    pub(crate) fn want(&mut self, group: &GroupName) {
        self.to_ask.insert(group.clone());
    }

    /// Proposes one confirmation round for all groups queued in this turn.
    pub(crate) fn ask(&mut self, ledger: &Ledger, out: &mut Sink, rounds: &mut Questions) {
        if !self.to_ask.is_empty() {
            let groups = std::mem::take(&mut self.to_ask);
            rounds.ask_about(ledger, out, groups, &reasons::prechecks());
        }
    }

    pub(crate) fn judge(
        &mut self,
        ledger: &Ledger,
        rounds: &Questions,
        switchover: &Switchover,
    ) -> Precheck {
        let Switchover { id, group, kind, base, .. } = switchover;
        let current = ledger.routes().get(group).map(|route| route.epoch);
        if current != Some(*base) {
            return Precheck::Failed(reasons::precheck_route_changed(&base));
        }
        let Some(round) = ledger.groups().get(group).and_then(|state| state.question) else {
            return if rounds.is_asking(group) {
                Precheck::Waiting
            } else if self.asked.contains(id) {
                Precheck::Failed(reasons::precheck_timed_out())
            } else {
                self.asked.insert(*id);
                self.want(group);
                Precheck::Waiting
            };
        };
        let Some(facts) = ledger.facts(group, Evidence::Ballots(round)) else {
            return Precheck::Waiting;
        };
        let out = facts.source.out(facts.out_when, facts.policy.degraded_is_out);
        let enough = match kind {
            Kind::Planned | Kind::Forced => true,
            Kind::Approved => out,
            Kind::Automatic => out && facts.two_sites_voted,
        };
        if facts.target.good() && enough {
            return Precheck::Passed(round);
        }
        // If a majority calls the target down or degraded, waiting will not help.
        match &facts.target.first_not_up {
            Some((service, verdict @ (Verdict::Down | Verdict::Degraded))) => {
                Precheck::Failed(reasons::precheck_failed(&service, &verdict, &switchover.to))
            }
            _ => Precheck::Waiting,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;
    use crate::ledger::Command;
    use crate::switchover::State;

    #[test]
    fn precheck_opens_one_round_and_fails_if_it_closes_undecided() {
        let mut f = Fixture::new(shared());
        let mut checks = Prechecks::default();
        let mut rounds = Questions::default();
        let it = f.switch(Kind::Planned, State::Prechecking);
        for _ in 0..2 {
            assert!(matches!(checks.judge(&f.cx.ledger, &rounds, &it), Precheck::Waiting));
            checks.ask(&f.cx.ledger, &mut f.out, &mut rounds);
        }
        assert!(matches!(f.out.commands(), [Command::Question { .. }]));
        rounds.on_closed(&f.cx, &shop());
        assert!(matches!(checks.judge(&f.cx.ledger, &rounds, &it), Precheck::Failed(_)));
    }
}
