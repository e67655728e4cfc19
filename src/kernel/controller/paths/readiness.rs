//! Judges whether a group could fail over at present. This moves no users, and no failover decision
//! depends on it.

use std::time::Duration;

use biplane_model::{
    ConcernKind, Field, GroupName, HealthState, MaxLoss, MemberId, MemberName, PlaneName,
    ProbeKind, Reason, Reasons, ServiceName, SiteName, WallTime, reasons, spoken_span, whole_ms,
};
use serde::{Deserialize, Serialize};

use super::carriers::Carrier;
use super::dns::RUN_A_GATEWAY;
use super::finding::ReadinessTopic::{
    Agents, Database, Endpoint, Gateway, Policy, Quorum, Route, Standby, Users,
};
use super::finding::{Finding, ReadinessResult, ReadinessTopic};
use super::location::checks_of;
use super::survey::{Survey, Target, texts};
use super::wiring::names_plane;
use crate::controller::lease::contacts::HolderLiveness;
use crate::controller::limits;
use crate::controller::view::database::{DatabaseView, NoGuarantee, StoreSummary};
use crate::lease::RegistrationState;
use crate::ledger::{AlarmKind, Evidence, Group, Mode};
use crate::policy::Hold;
use crate::switchover::FailedCheck;

pub(crate) mod proof;
mod receivers;
mod site;
mod split;
mod users;
mod wake;

/// Whether a group could fail over now: `GET /v1/readiness/{name}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Readiness {
    /// The name of the group.
    pub group: GroupName,
    /// The active plane.
    pub active: PlaneName,
    /// The plane to which the group would fail over.
    pub standby: PlaneName,
    /// Whether both planes are active in a split. The checks then cover the failure of either.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub split: bool,
    /// Whether no check has the result `no`.
    pub ready: bool,
    /// When gateways last counted users served by the standby plane.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_served: Option<WallTime>,
    /// The checks, the worst results first.
    pub checks: Vec<ReadinessCheck>,
}

/// One precondition of a failover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ReadinessCheck {
    /// The subject of the check.
    pub topic: ReadinessTopic,
    /// The result of the check.
    pub result: ReadinessResult,
    /// A description of the finding.
    pub text: String,
    /// The recommended action.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub next: String,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

/// The readiness of a group in `status` and the console.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ReadinessSummary {
    /// Whether no check has the result `no`.
    pub ready: bool,
    /// The text of the first check with the result `no`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub because: Option<String>,
    /// The number of checks for which Biplane has no evidence.
    #[serde(default)]
    pub unproven: usize,
}

/// Judges the readiness of groups.
pub(crate) struct Inspector<'a> {
    pub(super) survey: Survey<'a>,
    agents: HolderLiveness<'a>,
    wall: WallTime,
    /// Whether this controller is in contact with a quorum.
    in_quorum: bool,
    /// The findings that are the same for every group.
    of_cluster: Vec<Finding>,
    receivers: Vec<receivers::CheckedReceiver<'a>>,
    name_servers: Vec<Finding>,
    /// The findings of drills about each plane, which are the same for every group.
    of_planes: [Vec<Finding>; 2],
}

/// The group being judged.
#[derive(Clone, Copy)]
struct Subject<'a> {
    name: &'a GroupName,
    settings: &'a Group,
    active: &'a PlaneName,
    standby: &'a PlaneName,
    /// The index of the standby plane in the configuration.
    standby_index: usize,
    /// The site whose loss the group must survive.
    active_site: &'a SiteName,
}

impl<'a> Inspector<'a> {
    pub(crate) fn new(
        survey: Survey<'a>,
        agents: HolderLiveness<'a>,
        wall: WallTime,
        in_quorum: bool,
    ) -> Self {
        let of_cluster = strays(&survey);
        let of_planes = [0, 1].map(|plane| proof::of_plane(&survey, plane, wall));
        Self {
            name_servers: survey.name_servers(),
            receivers: receivers::check_all(&survey),
            survey,
            agents,
            wall,
            in_quorum,
            of_cluster,
            of_planes,
        }
    }

    pub(crate) fn readiness(&self, name: &GroupName) -> Option<Readiness> {
        let group = self.subject(name)?;
        let mut findings = self.findings(name);
        let split = self.survey.ledger.is_split(name);
        let (last_served, history) = self.last_served(group);
        findings.extend((!split).then_some(history));
        findings.extend(self.split(group));
        // The checks of a database are built in, so the user could not follow the advice.
        let settings = self.survey.config.groups.get(name)?;
        let only_database = settings.database.is_some() && settings.services.len() == 1;
        if !only_database && !checks_of(self.survey.config, name).any(names_plane) {
            let text = "no check names the plane that answers, so Biplane trusts that each endpoint belongs to its plane";
            let advice = "let an HTTP check expect the plane's name: body_contains = \"${plane}\"";
            findings.push(Finding { advice, ..Finding::note(Standby, text) });
        }
        if !split {
            let on_active = self.survey.broken_paths(name, group.active).into_iter();
            findings.extend(on_active.map(|it| Finding { result: ReadinessResult::Note, ..it }));
        }
        findings.sort_by_key(|finding| finding.result);
        findings.dedup_by(|one, other| one.text == other.text);
        let check = |Finding { topic, result, text, advice, .. }| ReadinessCheck {
            topic,
            result,
            reasons: Reasons::of("text", &text),
            text: text.to_string(),
            next: advice.replace("GROUP", name.as_str()).replace("PLANE", group.standby.as_str()),
        };
        Some(Readiness {
            group: name.clone(),
            active: group.active.clone(),
            standby: group.standby.clone(),
            split,
            ready: !findings.iter().any(Finding::is_no),
            last_served,
            checks: findings.into_iter().map(check).collect(),
        })
    }

    pub(crate) fn summary(&self, name: &GroupName) -> ReadinessSummary {
        let findings = self.findings(name);
        let because = findings.iter().find(|it| it.is_no()).map(|it| it.text.to_string());
        let unproven = findings.iter().filter(|it| it.result == ReadinessResult::Unproven).count();
        ReadinessSummary { ready: because.is_none(), because, unproven }
    }

    /// Returns why a group is not ready, omitting causes that an operator chose or that have their
    /// own alarm.
    pub(crate) fn faults(&self, name: &GroupName) -> Vec<Reason> {
        texts(self.findings(name).iter().filter(|it| it.is_no() && !it.quiet))
    }

    fn subject<'s>(&'s self, name: &'s GroupName) -> Option<Subject<'s>> {
        let config = self.survey.config;
        let active_index = config.plane_index(&self.survey.ledger.routes().get(name)?.plane)?;
        let [active, standby] = [active_index, 1 - active_index].map(|index| &config.planes[index]);
        Some(Subject {
            name,
            settings: config.groups.get(name)?,
            active: &active.name,
            standby: &standby.name,
            standby_index: 1 - active_index,
            active_site: &active.site,
        })
    }

    fn findings(&self, name: &GroupName) -> Vec<Finding> {
        let Some(group) = self.subject(name) else { return Vec::new() };
        let mut all = self.findings_for(group);
        if let Some(reversed) = self.reversed(group) {
            let others = self.findings_for(reversed).into_iter();
            let others: Vec<_> =
                others.filter(|it| all.iter().all(|known| known.text != it.text)).collect();
            all.extend(others);
        }
        all
    }

    /// Judges a failover from the subject's active plane.
    fn findings_for(&self, group: Subject<'_>) -> Vec<Finding> {
        let name = group.name;
        let healthy = self.survey.is_healthy(name, group.standby);
        // The state of a database says more than the failed check that follows from it.
        let mut all = self.database(group);
        all.extend(self.last_waking(group));
        all.push(self.sleeping_standby(group).unwrap_or_else(|| self.standby(group)));
        all.extend(self.quorum(group, healthy));
        all.extend(self.policy(group));
        all.extend(self.users(group));
        all.extend(self.proof(group));
        all.extend(self.exclusive(group));
        match self.survey.target(name, group.standby) {
            None => {
                all.push(self.not_carried(group, reasons::group_not_carried(name), ADD_CARRIER))
            }
            Some(target) => {
                if healthy {
                    all.extend(self.survey.paths(target));
                }
                let gateways = self.survey.gateways_ready(target);
                // If all gateways fail, the paths name them too.
                all.retain(|known| gateways.iter().all(|it| it.text != known.text));
                all.extend(gateways);
                all.extend(self.survey.carriers(target).filter_map(|it| self.carrier(group, &it)));
                all.extend(
                    target.wiring.routes.iter().filter_map(|it| self.route(group, target, it)),
                );
                let advice = "check its log, its token and `controllers`; if another program has the address now: `biplane gateway remove NAME`";
                all.extend(
                    self.survey
                        .unreported(target)
                        .into_iter()
                        .map(|text| Finding::no(Gateway, text, advice)),
                );
                if !target.wiring.zones.is_empty() {
                    all.extend(self.name_servers.iter().cloned());
                    all.extend(self.survey.secondaries_ready(target));
                }
            }
        }
        all.extend(self.receivers_of(name));
        all.extend(self.of_cluster.iter().cloned());
        self.answer_for_site(group, &mut all);
        all
    }

    fn standby(&self, group: Subject<'_>) -> Finding {
        let Subject { name, standby, standby_index, settings, .. } = group;
        let ledger = self.survey.ledger;
        let config = self.survey.config;
        let health = ledger.sum(name, standby_index, Evidence::Reports);
        if !health.good() {
            let saw = ledger.failed_checks(name, standby_index, Evidence::Reports);
            let text = reasons::plane_not_healthy(standby, &health.reason())
                .with_detail(FailedCheck::brief(&saw));
            let advice = match health.users_fail {
                Some(_) if health.no_way_in => RUN_A_GATEWAY,
                Some(_) => "the log of PLANE shows the requests that fail: repair it",
                None if ledger.was_left_broken(name, standby) => {
                    "PLANE had failed when the group left it, so it does not count as asleep: repair it, and keep it up for a minute"
                }
                None => {
                    "`biplane explain GROUP` shows what the checks see: repair the plane, or correct its endpoints"
                }
            };
            return Finding::no(Standby, text, advice)
                .quiet_if(health.down > 0 || health.no_way_in);
        }
        let same_on_both = |service: &ServiceName| {
            let checks = &config.services.get(service).filter(|it| it.critical)?.checks;
            let same = |check: &crate::health::Check| {
                let [one, other] = [group.active, standby].map(|plane| check.targets.get(plane));
                // Equal endpoints on both planes are a mistake except in a Prometheus check. Even a
                // program check learns its plane only from the endpoint.
                one.filter(|it| one == other && !matches!(it.kind, ProbeKind::Prometheus(_)))
                    .cloned()
            };
            let all: Option<Vec<_>> = checks.values().map(same).collect();
            Some(reasons::endpoints_equal(service, &all?.first()?.endpoint))
        };
        match settings.services.iter().find_map(same_on_both) {
            Some(text) => {
                Finding::no(Standby, text, "give each plane its own address in `endpoints`")
            }
            None => Finding::ok(Standby, format!("{standby} is healthy")),
        }
    }

    /// Judges whether enough controllers and health votes would remain if the active plane's whole
    /// site failed.
    fn quorum(&self, group: Subject<'_>, healthy: bool) -> Option<Finding> {
        let Survey { ledger, config, .. } = self.survey;
        if !self.in_quorum {
            let advice = "a majority of the controllers must run and reach each other; the other checks may be outdated";
            return Some(
                Finding::no(Quorum, "this controller has no quorum".into(), advice).quiet_if(true),
            );
        }
        let site = group.active_site;
        let is_live = |id: MemberId| ledger.observers().get(&id).is_some_and(|state| !state.lost);
        let elsewhere = config.members.values().filter(|controller| controller.site != *site);
        let needed = config.voting().majority();
        let left = elsewhere.clone().filter(|controller| is_live(controller.id)).count();
        let too_few = || reasons::controllers_too_few(site, &left, &needed);
        if elsewhere.count() < needed {
            return Some(Finding::note(Quorum, too_few()));
        }
        if left < needed {
            let advice =
                "`biplane status` shows which controller is unreachable: start it, or replace it";
            return Some(Finding::no(Quorum, too_few(), advice).quiet_if(true));
        }
        let survivors: Vec<MemberId> = config
            .members
            .values()
            .filter(|it| it.site != *site && is_live(it.id))
            .map(|it| it.id)
            .collect();
        if let Some(cut) = self.cut_link(&survivors).filter(|_| left == needed) {
            return Some(cut);
        }
        let critical =
            |name: &&ServiceName| config.services.get(*name).is_some_and(|it| it.critical);
        let confirms = |id: MemberId| {
            let voice = |service| ledger.voice(id, service, group.standby_index, Evidence::Reports);
            group.settings.services.iter().filter(critical).all(|it| voice(it) == HealthState::Up)
        };
        let (seeing, blind): (Vec<_>, Vec<_>) = config
            .all_observers()
            .filter(|(.., at)| *at != site)
            .partition(|(id, ..)| confirms(*id));
        if healthy && !blind.is_empty() && seeing.len() < config.observing().majority() {
            let names: Vec<&MemberName> = blind.into_iter().map(|(_, name, _)| name).collect();
            let advice = "`biplane explain GROUP` shows what their checks see: open their paths to the plane";
            return Some(Finding::no(
                Quorum,
                reasons::observers_miss_standby(&names, group.standby, site),
                advice,
            ));
        }
        healthy.then(|| Finding::ok(Quorum, format!("a majority would remain without site {site}")))
    }

    /// Returns a finding for a broken link between two of the controllers in `among`. Such a link
    /// goes unnoticed otherwise, as long as a third controller is the leader.
    fn cut_link(&self, among: &[MemberId]) -> Option<Finding> {
        let Survey { ledger, config, controllers, .. } = &self.survey;
        let mut links = controllers.iter().flat_map(|(from, report)| {
            report.controllers.iter().map(move |(to, fault)| (from, to, fault))
        });
        let (from, to, why) = links.find_map(|(from, to, fault)| {
            (among.contains(from) && among.contains(to)).then_some((
                from,
                config.members.get(to)?,
                fault.as_ref()?,
            ))
        })?;
        let text =
            reasons::controllers_apart(&config.name_of(*from), &to.name, &to.member_address, why);
        let has_alarm =
            ledger.alarms_kept().about(AlarmKind::MemberApart, to.name.as_str()).is_some();
        Some(
            Finding::no(
                Quorum,
                text,
                "open that port between the two hosts: they need it to elect a leader",
            )
            .quiet_if(has_alarm),
        )
    }

    fn policy(&self, group: Subject<'_>) -> Vec<Finding> {
        let ledger = self.survey.ledger;
        let Some(facts) = ledger.facts_toward(group.name, group.standby, Evidence::Reports) else {
            return Vec::new();
        };

        if let Some(leader) = facts.follows {
            if ledger.groups().get(leader).is_some_and(|it| it.frozen.is_some()) {
                let text = format!("{leader}, which it follows, is frozen");
                let advice = "`biplane thaw` of that group allows a failover again";
                return vec![Finding::no(Policy, text.into(), advice).quiet_if(true)];
            }
            return vec![Finding::note(Policy, reasons::hold_follows(leader))];
        }
        let mode = facts.mode();
        let held = |hold: &Hold| {
            let advice = match hold {
                Hold::Frozen(_) => "`biplane thaw GROUP` allows a failover again",
                Hold::Observed => "set mode = \"auto\" or \"ask\" for the group",
                Hold::TargetDrained(_) if self.survey.ledger.is_split(group.name) => {
                    "`biplane status` shows the excluded plane, and `biplane include` allows it again"
                }
                Hold::TargetDrained(_) => "`biplane include PLANE` allows the plane again",
                Hold::TooFewSites => "run an observer at a third site, or set mode = \"ask\"",
                Hold::Unproven(_) => "`biplane explain GROUP` shows what the checks see",
                Hold::Budget { .. } => {
                    "acknowledge the alarm `budget`, whose id `biplane alarms` shows, or raise `budget`"
                }
                Hold::TargetUnstable => {
                    "repair the plane, and acknowledge the alarm `unstable`, whose id `biplane alarms` shows"
                }
                Hold::InFlight | Hold::Dwell { .. } => {
                    "wait for it to end; `biplane explain GROUP` shows the details"
                }
                _ => "`biplane explain GROUP` shows what must change",
            };
            Finding::no(Policy, hold.reason(), advice).quiet_if(!self.is_forgotten(group, hold))
        };
        let changed = ledger.first_unproven(group.name, 1 - group.standby_index);
        let mut holds = ledger.holds_if_failed(group.name, group.standby);
        holds.extend(changed.cloned().map(Hold::Unproven));
        // Missing data has a finding of its own.
        let others = holds.iter().filter(|hold| !matches!(hold, Hold::TargetLacksData(_)));
        let mut findings: Vec<Finding> = others.map(held).collect();
        if holds.is_empty() {
            findings.push(match mode {
                Mode::Auto => {
                    Finding::ok(Policy, "nothing holds back an automatic failover".to_owned())
                }
                _ => Finding::note(Policy, "a person must approve the failover"),
            });
        }
        findings
    }

    /// Returns whether a hold is an old freeze or exclusion without an end, which operators may
    /// have forgotten. Other holds are intended, temporary, or have their own alarm.
    fn is_forgotten(&self, group: Subject<'_>, hold: &Hold) -> bool {
        let ledger = self.survey.ledger;
        let placed = match hold {
            Hold::Frozen(_) => {
                ledger.groups().get(group.name).and_then(|state| state.frozen_by.as_ref())
            }
            Hold::TargetDrained(_) => ledger.drains().get(group.standby),
            _ => None,
        };
        let age_ms =
            placed.filter(|it| it.until.is_none()).map(|it| self.wall.0.saturating_sub(it.at.0));
        age_ms.is_some_and(|age| age >= whole_ms(limits::HOLD_FORGOTTEN))
    }

    fn exclusive(&self, group: Subject<'_>) -> Vec<Finding> {
        let Subject { name, standby, settings, .. } = group;
        let ledger = self.survey.ledger;
        let Some(lease) = ledger.tenure(name) else { return Vec::new() };
        let live =
            lease.seats().iter().filter(|(_, it)| it.standing == (RegistrationState::Live {}));
        let agents = live.filter(|(_, it)| !it.gateway);
        let standing_by = agents.clone().any(|(holder, known)| {
            holder.plane == *standby && self.agents.trouble(lease, holder, known).is_none()
        });
        let mut findings = Vec::new();
        if standing_by {
            findings.push(Finding::ok(Agents, format!("an agent stands by on {standby}")));
        } else if agents.count() > 0 || lease.seats().is_empty() {
            let advice = "start the agent's unit there; if it runs, its log says why the controllers do not hear it";
            let has_alarm = !lease.seats().is_empty();
            findings.push(
                Finding::no(Agents, reasons::no_agent_on_standby(name, standby), advice)
                    .quiet_if(has_alarm),
            );
        }
        let lag = ledger.known_lag(name).filter(|lag| lag.plane == *standby);
        if let Some((lag, hook)) = lag.zip(settings.hooks.replication.as_ref())
            && lag.lag_ms > whole_ms(hook.max_lag)
        {
            let text = reasons::standby_lags(standby, &lag.lag_ms, &hook.max_lag);
            findings.push(Finding::no(Agents, text, "repair the replication").quiet_if(true));
        } else if let Some(alarm) = ledger.alarms_kept().about(AlarmKind::Lag, name.as_str()) {
            let advice = "repair the replication or its program: a failover would wait for them";
            findings.push(Finding::no(Agents, alarm.condition.text.clone(), advice).quiet_if(true));
        }
        findings
    }

    /// Judges whether a failover would keep the data of the group's database.
    fn database(&self, group: Subject<'_>) -> Vec<Finding> {
        let Some(database) = DatabaseView::of(self.survey.ledger, group.name, self.wall) else {
            return Vec::new();
        };
        let DatabaseView { primary, standby, .. } = database;
        let role = |plane| database.fresh(plane).map_or("unknown", |server| server.role.as_str());
        let lag = database.lag_ms().map(|ms| spoken_span(Duration::from_millis(ms)));
        let roles = format!(
            "{} is {} on {primary} and {} on {standby}; the lag is {}",
            database.settings.name,
            role(primary),
            role(standby),
            lag.as_deref().unwrap_or("unknown")
        );
        let concerns =
            database.concerns().filter_map(|(plane, concern, text)| match concern.kind {
                // The lack of a guarantee names it.
                ConcernKind::Loss => None,
                ConcernKind::Error if plane == standby || concern.stays_behind => {
                    Some(Finding::no(Database, text, "").quiet_if(true))
                }
                // Any other fault of the primary is no reason against leaving it.
                ConcernKind::Error | ConcernKind::Backup | ConcernKind::Warning => {
                    Some(Finding::note(Database, text))
                }
            });
        let limit = match database.guarantee() {
            Ok(MaxLoss::None) => "a failover loses no acknowledged write".to_owned(),
            Ok(limit) => format!("a failover loses at most the writes of the last {limit}"),
            Err(NoGuarantee { why, advice }) => {
                let finding = Finding::no(Database, why, advice).quiet_if(true);
                return [finding, Finding::note(Database, roles)]
                    .into_iter()
                    .chain(concerns)
                    .collect();
            }
        };
        let mut promises = Vec::from_iter(database.stores().iter().map(StoreSummary::promise));
        if promises.is_empty() {
            promises.push(limit);
        }
        let passed = [roles].into_iter().chain(promises).map(|it| Finding::ok(Database, it));
        passed.chain(concerns).collect()
    }

    /// Returns a finding if a gateway or driver would not learn of a new route or not follow it.
    fn carrier(&self, group: Subject<'_>, carrier: &Carrier<'_>) -> Option<Finding> {
        let topic = carrier.topic();
        let path = carrier.label();
        if carrier.silent {
            let advice = "check its log and its token; if it is gone for good: `biplane gateway remove NAME`";
            return Some(Finding::no(topic, reasons::path_silent(&path), advice).quiet_if(true));
        }
        if let Some(why) = carrier.report.and_then(|report| report.target_fault()) {
            let advice = "repair the target, or correct it in driver.toml; `biplane driver --check /etc/biplane/driver.toml` tries it";
            return Some(
                Finding::no(topic, reasons::driver_failing(&path, why), advice).quiet_if(true),
            );
        }
        if self
            .survey
            .ledger
            .routes()
            .get(group.name)
            .is_some_and(|route| carrier.epoch < route.epoch)
        {
            let text = reasons::path_behind(&path, &carrier.epoch);
            return Some(Finding::no(topic, text, "if this lasts, check its log").quiet_if(true));
        }
        let reached = &carrier.report?.controllers;
        let is_live = |id| self.survey.ledger.observers().get(&id).is_some_and(|state| !state.lost);
        let mut survivors = self
            .survey
            .config
            .serving()
            .filter(|it| it.site != *group.active_site && is_live(it.id))
            .peekable();
        let cut_off = !reached.is_empty()
            && survivors.peek().is_some()
            && !survivors.any(|it| reached.contains(&it.name));
        let advice =
            "list every controller under `controllers` in its file, and open its paths to them";
        cut_off.then(|| {
            Finding::no(topic, reasons::path_knows_one_site(&path, group.active_site), advice)
        })
    }

    /// Judges a route's public endpoint or, if it has none, whether any gateway or driver follows
    /// the route.
    fn route(&self, group: Subject<'_>, target: Target<'_>, name: &ServiceName) -> Option<Finding> {
        let Some(endpoint) = &self.survey.config.routes.get(name)?.front_door else {
            let uncarried = !self.survey.is_carried(target, name);
            return uncarried
                .then(|| self.not_carried(group, reasons::route_not_carried(name), ADD_LISTENER));
        };
        let reports = self.survey.controllers.iter();
        let faults: Vec<_> = reports.filter_map(|(_, it)| it.public_endpoints.get(name)).collect();
        if faults.iter().any(|fault| fault.is_none()) {
            return Some(Finding::ok(
                Endpoint,
                format!("the public endpoint {endpoint} passes its check"),
            ));
        }
        // While the active plane is down, so is its public endpoint.
        let why = faults.first().filter(|_| self.survey.is_healthy(group.name, group.active))?;
        let advice = "a switchover would be rolled back: correct `public_endpoint` of the route, or open the controllers' path to it";
        Some(Finding::no(Endpoint, reasons::public_endpoint_fails(endpoint, why), advice))
    }

    /// Returns the finding for a group or route that nothing is known to carry. It is only
    /// `unproven` where hooks, agents or clients of pull interfaces may move users in ways that
    /// Biplane cannot see.
    fn not_carried(&self, group: Subject<'_>, text: Reason, advice: &'static str) -> Finding {
        let pulled = self.survey.controllers.iter().any(|(_, report)| report.serves_pull);
        let has_routes = self.survey.wiring.group(group.name).is_some();
        let by_programs = group.settings.exclusive.is_some() || !group.settings.hooks.is_empty();
        if pulled || (by_programs && !has_routes) {
            let advice = "if your own proxy or program moves its users, give it a route with a `public_endpoint`";
            return Finding::unproven(Route, text, advice);
        }
        Finding::no(Route, text, advice)
    }

    fn last_served(&self, group: Subject<'_>) -> (Option<WallTime>, Finding) {
        let Subject { name, standby, .. } = group;
        let ledger = self.survey.ledger;
        let newest_first = ledger.switchovers().values().rev();
        let mut departures = newest_first
            .filter(|it| it.group == *name && it.from == *standby && it.routed_in().is_some());
        let left = departures.next();
        let recorded = left.and_then(|it| it.impact.verification.as_ref()?.source_served);
        let tried = ledger.groups().get(name).and_then(|state| state.tried.as_ref());
        let tried = tried.filter(|it| it.well && it.plane == *standby).map(|it| it.at);
        let served = self.survey.reports.served(name, standby).max(recorded).max(tried);
        let text = match (served, left.and_then(|it| it.steps.last())) {
            (Some(at), _) => format!("{standby} last served users at {at}"),
            (None, Some(step)) => format!(
                "{standby} was active until {}, but no gateway counted users there",
                step.wall
            ),
            (None, None) => format!("Biplane has no record of users on {standby}"),
        };
        let advice = match (served, left) {
            (Some(_), _) => "",
            (None, Some(_)) => "run `biplane drill start GROUP` while it has users",
            (None, None) => "`biplane drill start GROUP` sends them there and back",
        };
        (served, Finding { advice, ..Finding::note(Users, text) })
    }
}

const ADD_CARRIER: &str =
    "add a DNS name for it, or a route and a gateway or driver for that route";
const ADD_LISTENER: &str = "add a [[listen]] table for it to gateway.toml, or a target to driver.toml; if there is one, check the log, \
                            token and `controllers` of that process";

/// Returns findings for gateways and drivers that cannot be assigned to a group, and so may affect
/// any.
fn strays(survey: &Survey<'_>) -> Vec<Finding> {
    let mut findings = survey.without_route();
    let alarms = survey.ledger.alarms_kept();
    let lost = alarms.of_kind(AlarmKind::GatewayLost);
    let silent =
        lost.filter(|alarm| !survey.gateways.contains_key(alarm.condition.subject.as_str()));
    findings
        .extend(silent.map(|alarm| Finding::unproven(Gateway, alarm.condition.text.clone(), "")));
    findings.extend(alarms.of_kind(AlarmKind::Logins).take(1).map(|alarm| {
        let advice =
            "if a gateway, driver or agent has a wrong token, it will not follow a failover";
        Finding::unproven(Gateway, alarm.condition.text.clone(), advice)
    }));
    findings.truncate(limits::PATHS_NAMED);
    findings
}
