//! Builds the explanation of a group: why it is on its plane, and what would have to change for a
//! switchover.

use std::collections::{BTreeMap, BTreeSet};

use biplane_model::{
    CheckName, Collect as _, Field as _, GroupName, HealthState, MemberId, MemberName, Moment,
    PlaneName, Reasons, RuleName, ServiceName, SiteName, StatePair,
};

use super::conditions::condition_statuses;
use super::database::DatabaseView;
use super::published::View;
use super::states::ConditionName;
use crate::controller::drill::next::next_freeze;
use crate::controller::{Explanation, GuardStatus, ObserverExplained, QuestionStatus};
use crate::ledger::Cluster;
use crate::policy::{Facts, Hold, holds};
use crate::served::Share;
use crate::shift::TrialResult;
use crate::switchover::{Guards, State};

/// Descriptions of check results, by service, plane and check.
type ProbeWords = BTreeMap<ServiceName, BTreeMap<PlaneName, BTreeMap<CheckName, String>>>;
/// Health states, by service and plane.
type States = BTreeMap<ServiceName, BTreeMap<PlaneName, HealthState>>;

impl View {
    /// Serves `GET /v1/explain/{group}`. Returns `None` for an unknown group.
    pub fn explain(&self, now: Moment, group: &GroupName) -> Option<Explanation> {
        let config = self.cluster.as_ref()?;
        let status = self.group_status(config, group, self.inspector(now).as_ref(), now)?;
        let facts = self.ledger.facts(group, self.evidence(group))?;
        let conditions = self.ledger.guards(group, self.evidence(group))?;
        let last = self.ledger.groups().get(group)?.switchover;
        let last = last.and_then(|id| self.ledger.switchovers().get(&id));
        Some(Explanation {
            guards: self.all_conditions(&conditions, group),
            would_switch_if: self.would_switch_if(&facts, group),
            last: last.map(|switchover| self.record(switchover)),
            question: self.round_status(group),
            sums: self.sums(config, group),
            observers: self.observers_explained(config, group, now),
            probes: self.probe_words(config, group),
            comparison: self.group_comparison(group),
            group: status,
        })
    }

    /// Returns the conditions (guards), with additions that an operator should know before moving
    /// the group.
    fn all_conditions(&self, conditions: &Guards, group: &GroupName) -> Vec<GuardStatus> {
        let mut all = condition_statuses(conditions);
        let coming = next_freeze(&self.ledger, group);
        if let (Some(freeze), Some((name, next))) =
            (all.iter_mut().find(|condition| condition.guard == ConditionName::Freeze), coming)
        {
            let when = next.local;
            freeze.value = format!("{}; freeze window {name} begins on {when}", freeze.value);
        }
        let moving = self.ledger.groups().get(group).and_then(|state| state.switchover);
        let moving = moving.and_then(|id| self.ledger.switchovers().get(&id));
        if let (Some(in_flight), Some(switchover)) = (
            all.iter_mut()
                .find(|condition| condition.guard == ConditionName::InFlight && condition.open),
            moving
                .filter(|switchover| !switchover.state.ended() || switchover.state == State::Stuck),
        ) {
            let id = switchover.id;
            let state = switchover.state;
            in_flight.value = format!("{id} is {state}, which does not prevent another one");
        }
        if let Some(target) =
            all.iter_mut().find(|condition| condition.guard == ConditionName::Target)
            && let Some(facts) = self.ledger.facts(group, self.evidence(group))
            && let Some(why) = facts.target_asleep.filter(|_| !target.open)
        {
            target.open = facts.source.good() && self.ledger.is_asleep(group, &facts.target_name);
            (target.value, target.reasons) = (why.to_string(), Reasons::of("value", &why));
        }
        all.extend(self.data_condition(group));
        all.extend(self.trial_words(group));
        all
    }

    /// Returns the data check of a group with a database as a condition.
    fn data_condition(&self, group: &GroupName) -> Option<GuardStatus> {
        let to = DatabaseView::of(&self.ledger, group, self.wall).filter(|it| it.leased)?.standby;
        let against = self.ledger.against_fence(group, to, None);
        let open = against.is_none();
        let why = against.or_else(|| Some(self.ledger.data_loss(group, to)?.reason()))?;
        let reasons = Reasons::of("value", &why);
        Some(GuardStatus { guard: "data".to_owned(), open, value: why.to_string(), reasons })
    }

    /// Returns the result of the last trial or gradual shift as a condition. Only a trial's setback
    /// blocks anything, namely the next trial.
    fn trial_words(&self, group: &GroupName) -> Option<GuardStatus> {
        if let Some(why) = self.ledger.against_trial(group, Share::default()) {
            let (value, reasons) = (why.to_string(), Reasons::of("value", &why));
            return Some(GuardStatus { guard: "trial".to_owned(), open: false, value, reasons });
        }
        let tried = self.ledger.groups().get(group)?.tried.as_ref()?;
        let TrialResult { shift, plane, at, well, why, .. } = tried.as_ref();
        let verdict = if *well { "well" } else { "not well" };
        let value = format!("{plane} served users {verdict} on {at}: {why} ({shift})");
        Some(GuardStatus {
            guard: "trial".to_owned(),
            open: true,
            value,
            reasons: Reasons::default(),
        })
    }

    fn would_switch_if(&self, facts: &Facts<'_>, group: &GroupName) -> Vec<String> {
        let forecast = self.ledger.holds_if_failed(group, &facts.target_name);
        let barring = forecast.iter().filter_map(|hold| match hold {
            Hold::Rule(rule, _) => Some(rule),
            _ => None,
        });
        would_switch_if(facts, &barring.collect_set())
    }

    fn probe_words(&self, config: &Cluster, group: &GroupName) -> ProbeWords {
        let (Some(details), Some(settings)) = (&self.details, config.groups.get(group)) else {
            return BTreeMap::new();
        };
        let mut words = BTreeMap::new();
        for service in &settings.services {
            let Some([first, second]) = details.prober.describe(service) else { continue };
            let [one, two] = &config.planes;
            let planes = [(one.name.clone(), first), (two.name.clone(), second)];
            words.insert(service.clone(), planes.into_iter().collect_map());
        }
        words
    }

    fn round_status(&self, group: &GroupName) -> Option<QuestionStatus> {
        let id = self.ledger.groups().get(group)?.question?;
        let round = self.ledger.questions().get(&id)?;
        let why = round.why.to_string();
        let asked = round.asked_wall;
        Some(QuestionStatus {
            id: id.to_string(),
            why,
            asked,
            reasons: Reasons::of("why", &round.why),
        })
    }

    fn sums(&self, config: &Cluster, group: &GroupName) -> BTreeMap<PlaneName, String> {
        let evidence = self.evidence(group);
        let sum = |at: usize| match self.ledger.sleep(group, &config.planes[at].name) {
            Some(sleep) => sleep.to_string(),
            None => self.ledger.sum(group, at, evidence).words(),
        };
        let planes = config.planes.iter().enumerate();
        planes.map(|(at, plane)| (plane.name.clone(), sum(at))).collect_map()
    }

    fn observers_explained(
        &self,
        config: &Cluster,
        group: &GroupName,
        now: Moment,
    ) -> BTreeMap<MemberName, ObserverExplained> {
        let one = |id: MemberId, name: &MemberName, site: &SiteName| {
            (name.clone(), self.observer_explained(config, group, now, (id, site)))
        };
        config.all_observers().map(|(id, name, site)| one(id, name, site)).collect_map()
    }

    fn observer_explained(
        &self,
        config: &Cluster,
        group: &GroupName,
        now: Moment,
        (id, site): (MemberId, &SiteName),
    ) -> ObserverExplained {
        let state = self.ledger.observers().get(&id);
        let why = match state {
            _ if self.silent(config, id, now) => Some("it is unreachable"),
            None => Some("it has not reported yet"),
            Some(state) if state.lost => Some("it is unreachable"),
            Some(state) if state.isolated => Some("it cannot reach other sites"),
            Some(_) => None,
        };
        let services = config.groups.get(group).map_or(&[][..], |group| &group.services);
        let by_plane = |pair: StatePair| -> BTreeMap<PlaneName, HealthState> {
            let planes = config.planes.each_ref().map(|plane| plane.name.clone());
            planes.into_iter().zip(pair.0).collect_map()
        };
        let of = |states: &BTreeMap<ServiceName, StatePair>| -> States {
            let state = |service| states.get(service).copied().unwrap_or_default();
            services.iter().map(|service| (service.clone(), by_plane(state(service)))).collect_map()
        };
        let round = self.ledger.groups().get(group).and_then(|state| state.question);
        let round = round.and_then(|id| self.ledger.questions().get(&id));
        let vote = round.and_then(|round| round.ballots.get(&id));
        ObserverExplained {
            site: site.clone(),
            counts: why.is_none(),
            why: why.map(str::to_owned),
            reports: of(state.map_or(&BTreeMap::new(), |state| &state.states)),
            ballot: vote.map(|vote| of(&vote.states)),
            checks: self.seen.get(&id).map(|seen| seen.as_ref().clone()),
        }
    }
}

/// Returns what would have to be true for a switchover, as sentences; empty if nothing is missing.
/// `barring` lists the safety rules (`[rules.NAME]`) that hold the group even in an outage.
fn would_switch_if(facts: &Facts<'_>, barring: &BTreeSet<&RuleName>) -> Vec<String> {
    let mut remedies: Vec<String> = Vec::new();
    if facts.source.good() {
        let errors = facts.policy.max_errors.map(|percent| {
            format!(", or gateways prove that {percent} % of the requests fail there and pass on the other plane")
        });
        let errors = errors.unwrap_or_default();
        remedies.push(format!("a critical service is down on the active plane{errors}"));
    }
    // A healthy plane has no votes against it, so holds about those votes are irrelevant.
    let moot = |hold: &Hold| match hold {
        Hold::NoData
        | Hold::Partial
        | Hold::Degraded
        | Hold::NotEnoughDown
        | Hold::OneSiteVoted => facts.source.good(),
        Hold::Rule(rule, _) => !barring.contains(rule),
        _ => false,
    };
    for hold in holds(facts).iter().filter(|hold| !moot(hold)) {
        let remedy = match hold {
            Hold::Rule(rule, _) => format!(
                "rule `{rule}` allows it, or an operator switches and names it (--override {rule})"
            ),
            Hold::Dwell { .. } if facts.left_at_once && !facts.source.serves_nobody() => {
                "the cooldown ends, or every critical service is down, or an operator switches"
                    .to_owned()
            }
            _ => hold.remedy().to_owned(),
        };
        if !remedies.contains(&remedy) {
            remedies.push(remedy);
        }
    }
    remedies
}
