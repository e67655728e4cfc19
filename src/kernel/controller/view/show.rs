//! Renders the published state of a controller (`View`) as `status` and as the route table.

mod overview;
mod records;

use std::collections::BTreeMap;

use biplane_model::{
    Collect as _, Field as _, GroupName, HealthState, Isolation, MemberId, MemberName, Moment,
    OnSwitch, PlaneName, QuestionId, Reason, Reasons, RouteEntry, ServiceName, WallTime, reasons,
    whole_ms,
};

use super::database::DatabaseView;
use super::distance::short_group_timers;
use super::leases::no_running_agent_reason;
use super::published::{RouteTable, View};
use super::states::{ControllerState, ObserverKind};
use super::status::{
    GatewayStatus, GroupStatus, LagStatus, MemberStatus, PlaneStatus, ServiceOnPlane,
    ServiceStatus, Status,
};
use crate::controller::drill::next::next_drill;
use crate::controller::lease::contacts::HolderLiveness;
use crate::controller::member::expiries::Expiries;
use crate::controller::member::health::{CardWarnings, card_warnings, days_left};
use crate::controller::member::participation::{BEHIND, SLOW_DISK};
use crate::controller::paths::readiness::Inspector;
use crate::drill::SiteDrillKind;
use crate::lease::GroupLease;
use crate::ledger::{
    self, AlarmKind, ApprovalRequest, Attribution, Cluster, Evidence, GoesHome, GroupState,
    RestrictionAuthor, Role,
};
use crate::policy::Decision;
use crate::switchover::{State, Switchover};

impl View {
    /// Serves `GET /v1/status`, as of `now` on this node's clock.
    pub fn status(&self, now: Moment) -> Status {
        let mut status = Status { gateways: self.gateway_statuses(now), ..self.summary(now) };
        let Some(config) = &self.cluster else { return status };
        let inspector = self.inspector(now);
        status.groups = config
            .groups
            .keys()
            .filter_map(|group| self.group_status(config, group, inspector.as_ref(), now))
            .collect();
        status.warnings.extend(unchecked_groups_warning(&status.groups));
        status.warnings.extend(short_group_timers(config, &self.round_trips));
        status.warnings.extend(super::database::groups_apart(&self.ledger));
        status.warnings.extend(self.stuck());
        status.warnings.extend(self.waiting());
        status.warnings.extend(self.drilling());
        status.warnings.extend(crate::controller::drill::site::describe_running(&self.ledger));
        status.warnings.extend(self.shifting());
        status.warnings.extend(self.evacuating());
        status.warnings.extend(self.obstacles(now));
        status
    }

    /// Returns the status without groups and gateways, and with only the warnings about
    /// controllers, certificates and alarm receivers.
    pub(super) fn summary(&self, now: Moment) -> Status {
        let ledger = &self.ledger;
        let name = |id: MemberId| self.controller_name(id);
        let mut status = Status {
            cluster: String::new(),
            node: name(self.member),
            leader: self.leader.map(name),
            quorum: self.in_quorum,
            cut_off_ms: (!self.in_quorum).then(|| whole_ms(now.since(self.cut_off_since))),
            term: self.term,
            applied: self.applied,
            ledger_time: ledger.time(),
            ruleset: ledger.ruleset(),
            config_version: ledger.config_version(),
            warnings: self.warnings.clone(),
            planes: Vec::new(),
            members: Vec::new(),
            round_trips: self.round_trips.clone(),
            alarms: self.alarms_by_kind(),
            team_alarms: self.alarms_by_team(),
            open_questions: ledger.open_questions().count(),
            groups: Vec::new(),
            gateways: Vec::new(),
            reasons: Reasons::default(),
        };
        if !self.in_quorum {
            let warned = |of: &str| self.warnings.iter().any(|warning| warning == of);
            let warning: Reason = if warned(SLOW_DISK) {
                "ask another controller, and check the disk of this one: gateways do not use it until the write ends".into()
            } else if warned(BEHIND) {
                "ask another controller, and check whether large packets from the leader reach this one (`ping -M do -s \
                 1400`): gateways and agents do not use it until it has caught up".into()
            } else {
                reasons::no_quorum(
                    &"no switchover is possible; DNS and gateways keep the last routes. A majority of the controllers must \
                      run and reach each other",
                )
            };
            let earlier = self.warnings.iter().map(|text| text.reason());
            let structured: Vec<Reason> = earlier.chain([warning.clone()]).collect();
            status.reasons = Reasons::of("warnings", &structured);
            status.warnings.push(warning.to_string());
        }
        let Some(config) = &self.cluster else { return status };
        config.name.as_str().clone_into(&mut status.cluster);
        status.warnings.extend(config.sites_that_take_the_quorum());
        if ledger.member_sites() < 3 {
            status
                .warnings
                .push("automation is off: observers are at fewer than three sites".to_owned());
        }
        status.planes = config.planes.iter().map(|plane| plane_status(ledger, plane)).collect();
        status.members = self.controller_statuses(config, now, &mut status.warnings);
        for receiver in self.receivers(now) {
            status.warnings.extend(receiver.warnings());
        }
        status.warnings.extend(self.replacement(now).map(|it| {
            format!("controller {} is joining ({}): {}", it.name, it.step.as_str(), it.waits_for)
        }));
        status
    }

    /// Returns warnings about an unfinished upgrade and about anything that suspends automatic
    /// failover.
    fn obstacles(&self, now: Moment) -> Vec<String> {
        let mut warnings = Vec::from_iter(self.upgrading(now));
        if self.ledger.drained().len() > 1 {
            let text = "both planes are excluded as targets, so there is no automatic failover (`biplane include`)";
            warnings.push(text.to_owned());
        }
        warnings.extend(self.dependency_and_rule_warnings());
        warnings
    }

    /// Returns warnings about shared dependencies that are down and safety rules that are violated.
    fn dependency_and_rule_warnings(&self) -> Vec<String> {
        let shared = self.ledger.shared_down().into_iter();
        let shared = shared.map(|(service, groups)| {
            let groups: Vec<&str> = groups.into_iter().map(GroupName::as_str).collect();
            let groups = groups.join(", ");
            format!(
                "shared dependency `{service}` is down: automatic failover of {groups} is suspended, because both planes \
                 need it"
            )
        });
        let broken = self.ledger.broken_rules().into_iter();
        shared.chain(broken.map(|(rule, why)| format!("rule `{rule}` is broken: {why}"))).collect()
    }

    fn controller_name(&self, id: MemberId) -> MemberName {
        let known = self.cluster.as_ref().and_then(|config| config.name_of(id));
        let former = || self.ledger.restores().iter().find_map(|it| it.members.get(&id));
        known.or_else(former).cloned().unwrap_or_else(|| {
            MemberName::new(&format!("member-{id}")).expect("`member-` and digits are a name")
        })
    }

    /// Returns a warning for each stuck switchover.
    fn stuck(&self) -> impl Iterator<Item = String> {
        let last = self.ledger.groups().values().filter_map(|state| state.switchover);
        let last = last.filter_map(|id| self.ledger.switchovers().get(&id));
        last.filter(|s| s.state == State::Stuck)
            .map(|s| format!("switchover {} of {} is stuck: {}", s.id, s.group, s.outcome))
    }

    /// Returns whether this node has received nothing from a controller for too long.
    pub(crate) fn silent(&self, config: &Cluster, id: MemberId, now: Moment) -> bool {
        let last_contact = self.heard.get(&id).copied().unwrap_or(self.started);
        id != self.member && now.since(last_contact) > config.timing.observer_silence
    }

    fn controller_statuses(
        &self,
        config: &Cluster,
        now: Moment,
        warnings: &mut Vec<String>,
    ) -> Vec<MemberStatus> {
        let expiries =
            Expiries { config, reports: &self.paths, me: self.member, now, wall: self.wall };
        warnings.extend(expiries.others().into_values().map(|it| it.to_string()));
        let mut controllers = Vec::new();
        for (id, name, site) in config.all_observers() {
            let controller = config.members.get(&id);
            let kind = match controller.map(|controller| controller.role) {
                Some(Role::Controller) => ObserverKind::Controller,
                Some(Role::Witness) => ObserverKind::Witness,
                None => ObserverKind::Standalone,
            };
            warnings.extend(self.controller_warning(config, id, now));
            let card = self.cards.get(&id);
            let days = card.and_then(|card| days_left(self.wall, card.certificate_until?));
            let CardWarnings { clock, certificate } = card_warnings(name, card, self.wall);
            let certificate = expiries.of_controller(id, name, certificate);
            warnings.extend(clock.into_iter().chain(certificate).map(|it| it.to_string()));
            let state = self.ledger.observers().get(&id);
            let lost = self.silent(config, id, now) || state.is_some_and(|state| state.lost);
            let unreached = !lost && self.apart_alarm_text(name).is_some();
            let role = if self.apart.contains(&id) || unreached {
                ControllerState::Apart
            } else if lost {
                ControllerState::Lost
            } else if self.leader == Some(id) {
                ControllerState::Leader
            } else if kind == ObserverKind::Standalone {
                ControllerState::Observer
            } else {
                ControllerState::Follower
            };
            controllers.push(MemberStatus {
                id,
                name: name.clone(),
                site: site.clone(),
                role: role.to_string(),
                kind: kind.to_string(),
                isolated: state.is_some_and(|state| state.isolated),
                clock_ms: card.map(|card| card.clock_ms),
                lag: self.applied_by.get(&id).map(|applied| self.applied.saturating_sub(*applied)),
                certificate_days: days,
                api: controller.and_then(|it| it.api_address.as_ref()).map(ToString::to_string),
                dns: controller.and_then(|it| it.dns_address.as_ref()).map(ToString::to_string),
            });
        }
        controllers
    }

    /// Returns the text of the controller's `member-apart` alarm. Only the leader can detect that a
    /// controller sends heartbeats but takes no part in consensus.
    fn apart_alarm_text(&self, name: &MemberName) -> Option<String> {
        let alarm = self.ledger.alarms_kept().about(AlarmKind::MemberApart, name.as_str())?;
        Some(alarm.condition.shown_text())
    }

    /// Returns a warning about a controller or standalone observer, if it has a problem.
    fn controller_warning(&self, config: &Cluster, id: MemberId, now: Moment) -> Option<String> {
        let state = self.ledger.observers().get(&id);
        let voter = config.members.contains_key(&id);
        let what = if voter { "controller" } else { "standalone observer" };
        let name = self.controller_name(id);
        let silent = self.silent(config, id, now);
        if self.apart.contains(&id) && id != self.member {
            Some(format!(
                "{what} {name} runs, but takes no part in consensus, and its answers are outdated: its log says why"
            ))
        } else if silent && !self.heard.contains_key(&id) {
            let me = self.controller_name(self.member);
            Some(format!(
                "{what} {name} is unreachable: {me} has received nothing from it since starting"
            ))
        } else if silent || state.is_some_and(|state| state.lost) {
            Some(format!("{what} {name} is unreachable: it has stopped responding"))
        } else if let Some(text) = self.apart_alarm_text(&name) {
            Some(text)
        } else if state.is_some_and(|state| state.isolated) {
            Some(format!("{what} {name} is isolated: its votes do not count"))
        } else {
            None
        }
    }

    fn gateway_statuses(&self, now: Moment) -> Vec<GatewayStatus> {
        let survey = self.survey(now);
        self.gateways
            .iter()
            .map(|(name, (groups, at))| GatewayStatus {
                name: name.clone(),
                site: survey.as_ref().and_then(|it| it.placement(name).site().cloned()),
                silent_ms: whole_ms(now.since(*at)),
                groups: groups.clone(),
            })
            .collect()
    }

    /// Returns the evidence that counts for a group: the votes of its open confirmation round if
    /// there are any, or else the live reports.
    pub(crate) fn evidence(&self, group: &GroupName) -> Evidence {
        let round: Option<QuestionId> =
            self.ledger.groups().get(group).and_then(|state: &GroupState| state.question);
        let voted = round
            .filter(|id| self.ledger.questions().get(id).is_some_and(|q| !q.ballots.is_empty()));
        voted.map_or(Evidence::Reports, Evidence::Ballots)
    }

    pub(crate) fn group_status(
        &self,
        config: &Cluster,
        name: &GroupName,
        inspector: Option<&Inspector<'_>>,
        now: Moment,
    ) -> Option<GroupStatus> {
        let listener = HolderLiveness { contacts: &self.holders, since: self.started, now };
        let settings = config.groups.get(name)?;
        let route = self.ledger.routes().get(name)?;
        let state = self.ledger.groups().get(name)?;
        let decision = self.ledger.decision(name, self.evidence(name))?;
        let services =
            settings.services.iter().filter_map(|s| self.service_status(config, s)).collect();
        let because = self.because(name, &decision, &listener);
        Some(GroupStatus {
            name: name.clone(),
            team: settings.team.clone(),
            follows: settings.follows.clone(),
            plane: route.plane.clone(),
            epoch: route.epoch,
            mode: settings.policy.decides(self.ledger.licensed(name)),
            decision: decision.word().to_owned(),
            because: because.to_string(),
            frozen: state.frozen.as_ref().map(ToString::to_string),
            reasons: Reasons::of("frozen", &state.frozen).and("because", &because),
            frozen_by: state.frozen_by.as_ref().map(RestrictionAuthor::from),
            ask: state.ask.filter(|id| self.ask(*id).is_some_and(|ask| ask.left_ms.is_some())),
            drilled: state.drilled,
            drill_overdue: !self.ledger.drilled_lately(name, self.wall),
            tried: state.tried.as_ref().map(|tried| tried.shown()),
            drill: self.ledger.drills().live.get(name).copied(),
            next_drill: next_drill(&self.ledger, name),
            goes_home: self.ledger.goes_home(name),
            split: self.split_status(name),
            switchover: state
                .switchover
                .filter(|id| {
                    let last = self.ledger.switchovers().get(id);
                    last.is_some_and(|s| !s.state.ended() || s.state == State::Stuck)
                })
                .map(|id| id.to_string()),
            lease: listener.lease_status(&self.ledger, config, name),
            lag: self.ledger.known_lag(name).map(LagStatus::from),
            database: self.database(name, now).map(|it| it.summary()),
            comparison: self.comparison_summary(name),
            readiness: inspector.map(|it| it.summary(name)),
            services,
        })
    }

    /// Returns the group's database as of `now` on this node's clock.
    fn database<'a>(&'a self, group: &'a GroupName, now: Moment) -> Option<DatabaseView<'a>> {
        let wall = WallTime(self.wall.0.saturating_add(whole_ms(now.since(self.made))));
        DatabaseView::of(&self.ledger, group, wall)
    }

    /// Describes a fenced group whose switchover waits for the target's data, and not for hosts.
    fn waits_for_data(&self, group: &GroupName, lease: &GroupLease) -> Option<String> {
        let fence = lease.fence_standing().filter(|_| !lease.awaits_certificate())?;
        let last = self.ledger.switchovers().get(&self.ledger.groups().get(group)?.switchover?)?;
        let stopped = lease.wait_set(&fence.plane).next().is_none();
        let why = self.ledger.caught_up(last).err().filter(|_| last.state == State::Fencing)?;
        let hosts = if stopped { "" } else { ", and not every host has confirmed its stop" };
        Some(format!(
            "{group} has no active plane: {} is fenced{hosts}; {} waits for the data of {}: {}",
            fence.plane,
            last.id,
            last.to,
            why.reason()
        ))
    }

    /// Returns advice if a switchover got stuck because the service did not start on its target,
    /// and it has started since.
    fn users_are_elsewhere(&self, group: &GroupName, lease: &GroupLease) -> Option<String> {
        let last = self.ledger.groups().get(group)?.switchover?;
        let Switchover { id, state, to, from, .. } = &**self.ledger.switchovers().get(&last)?;
        let (active, epoch) = lease.active()?;
        let acts = *state == State::Stuck && active == to && lease.acting(to, epoch).1 > 0;
        let users = &self.ledger.routes().get(group)?.plane;
        (acts && users != to).then(|| {
            format!(
                "the service runs on {to}, but users are still sent to {from}: `biplane switchover retry {id}`"
            )
        })
    }

    /// Explains the decision. If its holds are all there is to say, they keep their kinds.
    fn because(
        &self,
        group: &GroupName,
        decision: &Decision,
        listener: &HolderLiveness<'_>,
    ) -> Reason {
        match decision {
            Decision::Hold(holds)
                if self.ledger.rehearsed(group).is_none()
                    && self.troubled_share(group).is_none()
                    && self.ledger.failing_users(group).is_none() =>
            {
                reasons::several(holds)
            }
            _ => self.describe_decision(group, decision, listener).into(),
        }
    }

    /// Describes the decision, with the operator's next step if one is needed.
    fn describe_decision(
        &self,
        group: &GroupName,
        decision: &Decision,
        listener: &HolderLiveness<'_>,
    ) -> String {
        let (asks, stays) = (*decision == Decision::Ask, *decision == Decision::Stay);
        let closed = self.ledger.closed_primary(group).filter(|_| stays).map(|it| it.to_string());
        if let Some(evidence) =
            self.ledger.failing_users(group).filter(|_| stays && closed.is_none())
        {
            return match self.ledger.trying(group) {
                Some(shift) => format!("{evidence}; {shift} is trying the other plane"),
                None => format!(
                    "{evidence}; the health checks pass, and `biplane alarms` says why nothing moves"
                ),
            };
        }
        let lease = self.ledger.tenure(group).filter(|_| *decision == Decision::Stay);
        let trouble = lease.and_then(|_| listener.trouble_on_active_plane(&self.ledger, group));
        let missing = || no_running_agent_reason(group, lease?);
        let unrouted = || self.users_are_elsewhere(group, lease?);
        let behind = || self.waits_for_data(group, lease?);

        if let Some(missing) = trouble.or_else(unrouted).or_else(behind).or_else(missing).or(closed)
        {
            return missing;
        }
        if let Some(text) = self.split_words(group).filter(|_| *decision == Decision::Stay) {
            return text;
        }
        if let Some(text) = self.sleep_words(group).filter(|_| *decision == Decision::Stay) {
            return format!("{decision}; {text}");
        }
        let home = self.ledger.goes_home(group).filter(|_| *decision == Decision::Stay);
        if let Some(GoesHome { plane, since, at }) = home {
            return format!(
                "{decision}; {plane} has been healthy since {since}, and the failback starts at {at}"
            );
        }
        let drill = self.ledger.rehearsed(group).filter(|_| *decision != Decision::Stay);
        let decision = drill.map_or_else(
            || format!("{}{decision}", self.troubled_share(group).unwrap_or_default()),
            |drill| format!("{drill} rehearses an outage: {}", decision.word()),
        );
        let decision = match self.ledger.failing_users(group) {
            Some(evidence) => format!("{evidence}; {decision}"),
            None => decision,
        };
        if !asks {
            return decision;
        }
        match self.ledger.denied(group) {
            None => format!("{decision}: `biplane approve {group}`"),
            Some((ask, done)) => denied(ask, done).to_string(),
        }
    }

    /// Describes a standby that is asleep or waking.
    fn sleep_words(&self, group: &GroupName) -> Option<String> {
        let standby = self.cluster.as_ref()?.other_plane(&self.routes.get(group)?.plane)?;
        let text = format!("{standby} is {}", self.ledger.sleep(group, standby)?);
        Some(match self.ledger.goes_home(group) {
            Some(GoesHome { at, .. }) => format!("{text}, and the failback wakes it at {at}"),
            None => text,
        })
    }

    fn service_status(&self, config: &Cluster, name: &ServiceName) -> Option<ServiceStatus> {
        let service = config.services.get(name)?;
        let sleep = |plane: usize| {
            let sleep =
                self.ledger.sleep(self.ledger.group_of(name)?, &config.planes[plane].name)?;
            let verdict = self.ledger.verdict(name, plane, Evidence::Reports);
            (verdict != crate::health::Verdict::Up).then_some(sleep)
        };
        let on_plane = |plane: usize| ServiceOnPlane {
            sleep: sleep(plane),
            verdict: self.ledger.verdict(name, plane, Evidence::Reports).to_string(),
            since: self.ledger.verdict_since(name, plane),
            reports: config
                .all_observers()
                .map(|(id, observer, _)| {
                    (observer.clone(), self.ledger.voice(id, name, plane, Evidence::Reports))
                })
                .collect_map(),
        };
        let planes = config.planes.iter().enumerate();
        Some(ServiceStatus {
            name: name.clone(),
            critical: service.critical,
            planes: planes.map(|(at, plane)| (plane.name.clone(), on_plane(at))).collect_map(),
        })
    }

    /// Returns whether a drill has moved the group to this plane and aborts when too many
    /// connections fail there.
    fn counted(&self, group: &GroupName, plane: &PlaneName) -> bool {
        let settings = self.cluster.as_ref().and_then(|config| config.groups.get(group));
        let wanted = settings.and_then(|settings| settings.abort.as_ref()?.failed).is_some();
        let epoch = self.routes.get(group).map(|route| route.epoch);
        let mut made = self.ledger.switchovers().values().rev();
        let mut by = || made.find(|s| s.group == *group && s.epoch == epoch)?.drill;
        let drill = |id| self.ledger.drills().kept.get(&id);
        wanted && by().and_then(drill).is_some_and(|drill| drill.to == *plane)
    }

    /// Returns the route table that gateways follow.
    pub fn route_table(&self) -> RouteTable {
        let leases = self.ledger.lease_entries();
        let revision = self.ledger.revision();
        let mut table = RouteTable { revision, routes: BTreeMap::new(), leases };
        let Some(config) = &self.cluster else { return table };
        let drill = self.ledger.site_drill().filter(|it| it.kind == SiteDrillKind::Isolation);
        let isolation =
            drill.and_then(|it| it.cut).map(|cut| Isolation { round: cut.made.map(|_| cut.round) });
        let holds = self.ledger.holds_for_moves();
        for (name, settings) in &config.routes {
            let (Some(route), Some(group), Some(state)) = (
                self.routes.get(&settings.group),
                config.groups.get(&settings.group),
                self.ledger.groups().get(&settings.group),
            ) else {
                continue;
            };
            let on_switch = if state.cut { OnSwitch::Cut } else { group.on_switch };
            let shifts = self.ledger.shifts();
            let shift = shifts.live.get(&settings.group).and_then(|id| shifts.kept.get(id));
            let entry = RouteEntry {
                group: settings.group.clone(),
                plane: route.plane.clone(),
                epoch: route.epoch,
                on_switch,
                upstream: settings.upstream.clone(),
                more_servers: settings.more_servers.clone(),
                down: self.ledger.planes_down(&settings.group),
                excluded: self.ledger.planes_excluded(),
                max_errors: group.policy.max_errors,
                fault: self.ledger.injected_fault(&settings.group),
                isolation,
                share: route.share,
                home: route.home.clone(),
                affinity: group.affinity.clone(),
                counted: self.counted(&settings.group, &route.plane)
                    || (route.home.is_some() && shift.is_some()),
                relief: route.share > 0 && shift.is_some_and(|it| it.relief.is_some()),
                exclusive: self.ledger.tenure(&settings.group).is_some(),
                proxy_protocol: settings.proxy_protocol,
                former_groups: state.former_names.clone(),
                hold: (holds.get(&settings.group).copied())
                    .or_else(|| self.ledger.hold_for_pause(&settings.group))
                    .or_else(|| self.ledger.hold_for_stop(&settings.group)),
                gateways: self.ledger.working_gateways(&settings.group),
                no_fallback: group.no_fallback,
                both_planes_write: group.both_planes_write,
                confirmers: group.database.as_ref().map(|it| it.confirmers()).unwrap_or_default(),
            };
            table.routes.insert(name.clone(), entry);
        }
        table
    }
}

/// Returns a warning if no observer can check some group on its active plane, so that an outage
/// would go undetected.
fn unchecked_groups_warning(groups: &[GroupStatus]) -> Option<String> {
    let unseen = |group: &&GroupStatus| {
        group.services.iter().filter(|service| service.critical).any(|service| {
            let here = service.planes.get(&group.plane);
            here.is_some_and(|here| {
                here.reports.values().all(|reported| *reported == HealthState::Unknown)
            })
        })
    };
    let all: Vec<&GroupStatus> = groups.iter().filter(unseen).collect();
    let first = all.first()?;
    let name = &first.name;
    let plane = &first.plane;
    let more = all.len() - 1;
    let others = if more > 0 {
        format!(" (and {more} more groups on their active planes)")
    } else {
        String::new()
    };
    Some(format!(
        "no observer can check {name} on {plane}{others}, so a failure would not be detected and there is no automatic \
         failover: `biplane explain {name}` says why"
    ))
}

/// Describes a denied approval request, and how to move the group anyway.
pub(crate) fn denied(ask: &ApprovalRequest, done: &Attribution) -> Reason {
    let ApprovalRequest { id, group, to, .. } = ask;
    reasons::move_denied(&done.by, &id, &group, &to)
}

fn plane_status(ledger: &ledger::Ledger, plane: &ledger::Plane) -> PlaneStatus {
    PlaneStatus {
        name: plane.name.clone(),
        site: plane.site.clone(),
        drained: ledger.drained().get(&plane.name).map(ToString::to_string),
        reasons: Reasons::of("drained", &ledger.drained().get(&plane.name)),
        drained_by: ledger.drains().get(&plane.name).map(RestrictionAuthor::from),
    }
}
