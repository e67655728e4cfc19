//! Collects the conditions for alarms: the problems that exist at present. The leader does this
//! once a second.

use std::collections::BTreeSet;

use biplane_model::{Field as _, GroupName, PlaneName, Reason, reasons};

use super::conditions::Conditions;
use super::database::conditions_of_databases;
use super::deadlines::conditions_of_deadlines;
use super::raise::Alarming;
use super::send::Notifying;
use super::site::with_site;
use crate::controller::compare::advice;
use crate::controller::drill::report::{left_away, overdue_drills};
use crate::controller::drill::site;
use crate::controller::gateway::duplicates::conditions_of_twins;
use crate::controller::gateway::newer::conditions_of_newer;
use crate::controller::gateway::silent::conditions_of_silent;
use crate::controller::lease::devices::Devices;
use crate::controller::lease::fence::Fencing;
use crate::controller::lease::lags::Lags;
use crate::controller::member::expiries::Expiries;
use crate::controller::member::health::card_warnings;
use crate::controller::member::identity::conditions_of_identity;
use crate::controller::member::reach::Reach;
use crate::controller::member::replacing::PeerStatus;
use crate::controller::paths::alarms::PathAlarms;
use crate::controller::paths::not_following::conditions_of_not_following;
use crate::controller::request::logins::conditions_of_tokens;
use crate::controller::round::ask::Questions;
use crate::controller::round::standby::{Standby, standby_down_reason};
use crate::controller::shift::report::waiting_shifts;
use crate::controller::soft_state::SoftState;
use crate::controller::switchover::decide::{Decisions, HeldDecision};
use crate::controller::switchover::dns_behind::DnsBehind;
use crate::controller::switchover::followers::gateway_behind_reason;
use crate::controller::switchover::hooks::RunningHooks;
use crate::controller::users::alarm::conditions_of_users;
use crate::controller::users::vanished::conditions_of_vanished;
use crate::controller::view::agent_problems::unproven_health;
use crate::controller::view::show::denied;
use crate::controller::{Context, limits};
use crate::ledger::{AlarmKind, AskState, Evidence, GroupState, Ledger};
use crate::policy::{Decision, Hold};
use crate::switchover::State;

/// Read access to every component that can report an alarm condition.
pub(crate) struct AlarmSources<'a> {
    pub(crate) cx: &'a Context,
    pub(crate) soft: &'a SoftState,
    pub(crate) questions: &'a Questions,
    pub(crate) decisions: &'a Decisions,
    pub(crate) standby: &'a Standby,
    pub(crate) fencing: &'a Fencing,
    pub(crate) hooks: &'a RunningHooks,
    pub(crate) reach: &'a Reach,
    pub(crate) alarming: &'a Alarming,
    pub(crate) devices: &'a Devices,
    pub(crate) lags: &'a Lags,
    pub(crate) dns_behind: &'a DnsBehind,
    pub(crate) notifying: &'a Notifying,
    pub(crate) path_alarms: &'a PathAlarms,
}

impl AlarmSources<'_> {
    pub(crate) fn conditions(&self) -> Conditions {
        let mut all = Conditions::default();
        self.conditions_of_groups(&mut all);
        conditions_of_deadlines(self.cx, &mut all);
        conditions_of_users(self.cx, &self.soft.served, &self.soft.users, &mut all);
        conditions_of_databases(&self.cx.ledger, self.cx.wall_now(), &mut all);
        self.conditions_of_controllers(&mut all);
        self.condition_of_replacement(&mut all);
        // This goes first, because its text for a token also names the token's users.
        self.soft.credentials.conditions(self.cx, &mut all);
        conditions_of_tokens(self.cx, &mut all);
        self.soft.unmade.conditions(self.cx, &self.soft.local, &mut all);
        self.conditions_of_others(&mut all);
        self.path_alarms.conditions(&mut all);
        if let Some(survey) = self.soft.survey(self.cx) {
            conditions_of_vanished(self.cx, &self.soft.served, &survey, &mut all);
            for (name, site) in survey.stopped_gateways() {
                all.add(
                    AlarmKind::NotReady,
                    &format!("gateway {name}"),
                    reasons::gateway_stays_away(name, site),
                );
            }
        }
        self.soft.upkeep.conditions(self.cx, &mut all);
        self.soft.raising.conditions(self.cx, &mut all);
        advice::conditions(&self.cx.ledger, self.soft.comparing.learned(), &mut all);
        all
    }

    fn conditions_of_groups(&self, all: &mut Conditions) {
        for ask in self.cx.ledger.asks().values().filter(|ask| ask.state == AskState::Open {}) {
            let group = &ask.group;
            // An operator's statement that a fenced plane has stopped, or a proposed switchover,
            // can only be approved by its id, not by group name.
            let by_name = ask.certifies.is_some() || ask.proposes.is_some();
            let which = if by_name { ask.id.to_string() } else { group.to_string() };
            let advice = advice::for_request(&self.cx.ledger, self.soft.comparing.learned(), ask);
            let mut text = reasons::approval_pending(&ask.question(), &which, &advice);
            if let Some(loss) = self.cx.ledger.data_loss(group, &ask.to)
                && ask.certifies.is_none()
            {
                text = reasons::data_approval_pending(&text, &loss);
            }
            // A drill's request gets its own subject, so that acknowledging it does not hide a real
            // outage.
            let drill = self.cx.ledger.rehearsed(group).map(|drill| format!("{group} for {drill}"));
            // The same goes for a proposed switchover, and for a shift away from a slow plane.
            let own = (ask.proposes.is_some() || ask.shifts.is_some()).then(|| ask.id.to_string());
            let subject = own.or(drill).unwrap_or_else(|| group.to_string());
            all.add(AlarmKind::Ask, &subject, text).group = Some(group.clone());
        }
        for group in held_groups(&self.cx.ledger, self.questions, self.decisions) {
            self.condition_of_held(group, all);
        }
        for group in groups_without_budget(&self.cx.ledger) {
            all.add_of_group(AlarmKind::Budget, group, reasons::budget_exhausted(&group));
        }
        for (group, plane) in self.cx.ledger.unstable_planes() {
            let text = reasons::plane_flapping(&plane, &group);
            let subject = format!("{group} on {plane}");
            let condition = all.add(AlarmKind::Unstable, &subject, text);
            condition.group = Some(group);
            condition.plane = Some(plane);
        }
        let stuck = self.cx.ledger.switchovers().values().filter(|s| s.state == State::Stuck);
        for switchover in stuck {
            let last = self.cx.ledger.groups().get(&switchover.group).and_then(|g| g.switchover);
            if last == Some(switchover.id) {
                let text = reasons::switchover_stuck(&switchover.id, &switchover.outcome);
                all.add_of_group(AlarmKind::Stuck, &switchover.group, text);
            }
        }
        for (group, route) in self.cx.ledger.routes().iter() {
            if let Some(text) = users_on_inactive_plane_reason(&self.cx.ledger, group, &route.plane)
            {
                let subject = format!("users of {group}");
                all.add(AlarmKind::Stuck, &subject, text).group = Some(group.clone());
            }
        }
        for (group, text) in self.cx.ledger.followers_apart() {
            let subject = format!("follower {group}");
            all.add(AlarmKind::Stuck, &subject, text).group = Some(group.clone());
        }
        for (group, text) in waiting_shifts(&self.cx.ledger) {
            let subject = format!("shift of {group}");
            all.add(AlarmKind::Stuck, &subject, text).group = Some(group);
        }
        // A standby that fails under a cut ends the drill, and that has an alarm of its own.
        let known = self.cx.ledger.site_drill().is_none_or(|it| it.cut.is_none());
        for group in self.standby.missing().iter().take(limits::HELD_LOOKED_AT) {
            if let Some(text) = standby_down_reason(&self.cx.ledger, group).filter(|_| known) {
                all.add_of_group(AlarmKind::Standby, group, text);
            }
        }
        for (group, text) in self.soft.waits.names_not_free(self.cx) {
            all.add(AlarmKind::Stuck, &format!("name of {group}"), text);
        }
        for (id, why) in self.fencing.long_without_active_plane(self.cx) {
            if let Some(switchover) = self.cx.ledger.switchovers().get(&id) {
                let text =
                    self.hooks.no_active_plane_reason(self.cx, &self.soft.waits, switchover, why);
                all.add_of_group(AlarmKind::Stuck, &switchover.group, text);
            }
        }
    }

    fn condition_of_held(&self, group: &GroupName, all: &mut Conditions) {
        if self.cx.ledger.rehearsed(group).is_some() {
            // The drill only simulates an outage; a real one would have ended it. The drill itself
            // reports what blocks the failover.
            return;
        }
        if let Some(text) = failed_waking_reason(&self.cx.ledger, group) {
            // The alarm `held` may be open and acknowledged since the waking began.
            let subject = format!("waking of {group}");
            all.add(AlarmKind::Stuck, &subject, text).group = Some(group.clone());
        }
        if let Some((ask, done)) = self.cx.ledger.denied(group) {
            let text = reasons::group_held(&group, &denied(ask, done));
            return all.add_of_group(
                AlarmKind::Held,
                group,
                with_cause(&self.cx.ledger, group, text),
            );
        }
        let Some(holds) = self.held_by(group) else { return };
        let is_open = self.cx.ledger.alarms_kept().about(AlarmKind::Held, group.as_str()).is_some();
        if !is_open && self.cx.ledger.is_paused_as_planned(group, self.cx.wall_now()) {
            return;
        }
        // These holds block only automatic failover; an operator can still switch.
        let own = |hold: &Hold| {
            matches!(hold, Hold::Dwell { .. } | Hold::TooFewSites | Hold::OneSiteVoted)
        };
        let why = reasons::several(&holds);
        let ledger = &self.cx.ledger;
        let lacks_data = |hold: &Hold| matches!(hold, Hold::TargetLacksData(_));
        let to = ledger.plane_to_switch_to(group);
        // A forced switch ignores the target's health, so it is no advice for a target that is down.
        let target_up =
            || ledger.facts(group, Evidence::Reports).is_some_and(|it| it.target.good());
        let leader =
            ledger.leader_of(group).filter(|it| holds.contains(&Hold::Follows((*it).clone())));
        let text = if let Some((leader, to)) = leader.zip(to) {
            reasons::follower_held(&group, leader, to)
        } else if holds.iter().all(own) {
            reasons::group_held_by_policy(&group, &why)
        } else if let Some(to) = to.filter(|_| {
            holds.iter().any(lacks_data)
                && ledger.maintenance_against_move(group).is_none()
                && target_up()
        }) {
            match ledger
                .config()
                .and_then(|it| it.other_plane(to))
                .filter(|_| ledger.needs_host_off(group, to))
            {
                Some(from) => reasons::data_held_by_lone_primary(
                    group,
                    &why,
                    &reasons::data_advice_host_off(group, from, to),
                ),
                None => reasons::data_group_held(&group, &why, &ledger.data_loss(group, to), &to),
            }
        } else {
            reasons::group_held(&group, &why)
        };
        all.add_of_group(AlarmKind::Held, group, with_cause(&self.cx.ledger, group, text));
    }

    /// Returns why a group is not moved although its plane is unhealthy. Confirmation rounds back
    /// off, so between rounds the observers' reports are used instead. This keeps the alarm open as
    /// long as its cause lasts.
    fn held_by(&self, group: &GroupName) -> Option<Vec<Hold>> {
        let state = self.cx.ledger.groups().get(group)?;
        let evidence = match state.question {
            Some(round) => {
                let logged = self.decisions.held().get(group)?;
                (!matches!(logged, HeldDecision::Voting(_))).then_some(Evidence::Ballots(round))?
            }
            None if self.cx.ledger.in_flight(group) => return None,
            None => {
                self.questions.evidence_against_route(self.cx, group)?;
                Evidence::Reports
            }
        };
        holds_to_report(&self.cx.ledger, group, evidence)
    }

    fn conditions_of_controllers(&self, all: &mut Conditions) {
        let Some(config) = self.cx.ledger.config() else { return };
        let cards = self.soft.cards.shown(self.cx);
        let wall = self.cx.wall_now();
        let reports = self.soft.paths.reports();
        let expiries = Expiries { config, reports, me: self.cx.me, now: self.cx.now, wall };
        expiries.conditions(all);
        for report in reports.carriers(self.cx.now).filter(|_| self.cx.ledger.knows_full_gateways())
        {
            if let Some(why) = &report.shortage {
                all.add(
                    AlarmKind::GatewayFull,
                    report.gateway.as_str(),
                    reasons::gateway_full(&report.gateway, why),
                );
            }
        }
        for (id, known, site) in config.all_observers() {
            let id = &id;
            let name = known.as_str();
            let voter = config.members.contains_key(id);

            let state = self.cx.ledger.observers().get(id);
            if self.soft.peers.apart().contains(id)
                && !self.soft.peers.has_fallen_silent(self.cx, *id)
            {
                let text = reasons::controller_apart(&name);
                all.add(AlarmKind::MemberApart, name, text);
            } else if state.is_some_and(|state| state.lost)
                || self.soft.peers.was_never_reached(self.cx, *id)
                // The log cannot mark one as lost that died before its first report.
                || (state.is_none() && self.soft.peers.has_fallen_silent(self.cx, *id))
            {
                let text = if voter {
                    reasons::controller_unreachable(&name)
                } else {
                    reasons::observer_unreachable(&name)
                };
                all.add(AlarmKind::MemberLost, name, with_site(&self.cx.ledger, site, text));
            } else if let Some(text) = self.reach.out_of_touch(self.cx, &self.soft.peers, *id) {
                all.add(AlarmKind::MemberApart, name, text);
            } else if state.is_some_and(|state| state.isolated) {
                let text = if voter {
                    reasons::controller_isolated(&name)
                } else {
                    reasons::observer_isolated(&name)
                };
                all.add(AlarmKind::MemberIsolated, name, text);
            }
            let card = cards.get(id);
            let shown = card_warnings(known, card, wall);
            if let Some(text) = shown.clock {
                all.add(AlarmKind::Clock, name, text);
            }
            if let Some(text) = expiries.of_controller(*id, known, shown.certificate) {
                all.add(AlarmKind::Certificate, name, text);
            }
            if self.alarming.logins_fail_at(self.cx, *id) {
                let text = reasons::invalid_tokens(&name);
                all.add(AlarmKind::Logins, name, text);
            }
        }
    }

    fn condition_of_replacement(&self, all: &mut Conditions) {
        let Some(change) = &self.cx.ledger.members().change else { return };
        let lasted = self.cx.wall_now().0.saturating_sub(change.at.0);
        if u128::from(lasted) >= limits::REPLACEMENT_OVERDUE.as_millis() {
            let cards = self.soft.cards.shown(self.cx);
            let why = PeerStatus::by(self.cx, &self.soft.peers, &cards)
                .with_reports(self.soft.paths.reports())
                .waits_for(&self.cx.ledger, change);
            let name = &change.new.name;
            all.add(
                AlarmKind::Stuck,
                &format!("replacement by {name}"),
                reasons::replacement_rests(name, &why),
            );
        }
    }

    fn conditions_of_others(&self, all: &mut Conditions) {
        conditions_of_identity(self.cx, self.soft.paths.reports(), all);
        conditions_of_twins(self.cx, &self.soft.gateways, all);
        conditions_of_silent(self.cx, &self.soft.gateways, all);
        conditions_of_newer(&self.cx.ledger, &self.soft.gateways, all);
        // This must precede the check for outdated epochs below. Both raise the same alarm, the
        // first text wins, and this one gives the cause.
        conditions_of_not_following(self.cx, self.soft.paths.reports(), &self.soft.gateways, all);
        for (name, last_report) in self.soft.gateways.last_reports() {
            if let Some(text) = gateway_behind_reason(self.cx, name, last_report) {
                all.add(AlarmKind::GatewayBehind, name.as_str(), text);
            }
        }
        for (device, host, groups, why) in self.devices.failing() {
            let text = reasons::device_failing(&device, &host, &groups, &why);
            let subject = format!("{host} by {device}");
            let condition = all.add(AlarmKind::DeviceFailed, &subject, text);
            condition.group = groups.first().map(|group| (*group).clone());
        }
        for (group, text) in self.lags.troubles(&self.cx.ledger) {
            all.add_of_group(AlarmKind::Lag, &group, text);
        }
        for (controller, group, text) in self.dns_behind.troubles(&self.cx.ledger) {
            all.add(AlarmKind::DnsBehind, &controller, text).group = Some(group);
        }
        let agents = self.soft.holders.listener(self.cx).agents_in_trouble(&self.cx.ledger);
        for (subject, (group, text)) in agents {
            all.add(AlarmKind::Agent, &subject, text).group = Some(group);
        }
        for group in self.cx.ledger.tenures().keys() {
            if let Some(text) = unproven_health(&self.cx.ledger, group) {
                all.add(AlarmKind::Check, &format!("health of {group}"), text).group =
                    Some(group.clone());
            }
        }
        for (group, text) in overdue_drills(self.cx) {
            all.add_of_group(AlarmKind::Drill, &group, text);
        }
        for (group, text) in left_away(&self.cx.ledger) {
            let subject = format!("{group} away");
            all.add(AlarmKind::Drill, &subject, text).group = Some(group);
        }
        site::conditions(&self.cx.ledger, all);
        for (name, text) in self.notifying.failing(self.cx.now) {
            all.add(AlarmKind::Notify, name.as_str(), text);
        }
    }
}

/// Returns the groups that would stay on a failed plane for lack of a budget.
fn groups_without_budget(ledger: &Ledger) -> impl Iterator<Item = &GroupName> {
    let has_moved = ledger.groups().iter().filter(|(_, state)| !state.automatic.is_empty());
    let is_used_up = |(group, state): &(&GroupName, &GroupState)| {
        let budget = ledger.config().and_then(|it| it.groups.get(*group)?.policy.budget);
        let standby = || ledger.config()?.other_plane(&ledger.routes().get(*group)?.plane);
        let holds = || standby().map(|to| ledger.holds_if_failed(group, to)).unwrap_or_default();
        budget.is_some_and(|it| state.automatic.len() as u64 >= u64::from(it.switches))
            && holds().iter().any(|it| matches!(it, Hold::Budget { .. }))
    };
    has_moved.filter(is_used_up).map(|(group, _)| group).take(limits::HELD_LOOKED_AT)
}

/// Returns the holds of a decision. An observer casts no vote while a check has failed fewer than
/// `fall` times, so missing votes count only if the reports do not explain them.
pub(crate) fn holds_to_report(
    ledger: &Ledger,
    group: &GroupName,
    evidence: Evidence,
) -> Option<Vec<Hold>> {
    let Decision::Hold(holds) = ledger.decision(group, evidence)? else { return None };
    if holds != [Hold::NoData] {
        return Some(holds);
    }
    match ledger.decision(group, Evidence::Reports)? {
        Decision::Stay => None,
        Decision::Hold(reported) => Some(reported),
        Decision::Switch | Decision::Ask => Some(holds),
    }
}

/// Returns an alarm text if the group's active plane has failed, and so has the waking of the other.
fn failed_waking_reason(ledger: &Ledger, group: &GroupName) -> Option<Reason> {
    ledger.groups().get(group)?.out_since?;
    let standby = ledger.config()?.other_plane(&ledger.routes().get(group)?.plane)?;
    Some(reasons::waking_alarm_in_outage(group, &ledger.waking_failure(group, standby)?, standby))
}

/// Appends the group's failed checks to `text`, those on the active plane first.
fn with_cause(ledger: &Ledger, group: &GroupName, text: Reason) -> Reason {
    let active = ledger.source_plane(group, Evidence::Reports).unwrap_or(0);
    let on = |plane| ledger.failed_checks(group, plane, Evidence::Reports);
    let standby = ledger.config().map(|config| &config.planes[1 - active].name);
    let sleeps = standby.is_some_and(|plane| ledger.sleep(group, plane).is_some());
    let on_standby = || if sleeps { Vec::new() } else { on(1 - active) };
    let checks = || [on(active), on_standby()].concat().reason();
    text.with_detail(ledger.failing_users(group).unwrap_or_else(checks))
}

/// Returns an alarm text if the users of an exclusive group are routed to a plane that may not run
/// it. A switchover that did not finish can leave this state behind.
fn users_on_inactive_plane_reason(
    ledger: &Ledger,
    group: &GroupName,
    users: &PlaneName,
) -> Option<Reason> {
    let lease = ledger.tenure(group)?;
    let acts = lease.active().map(|(plane, _)| plane);
    let last = ledger.groups().get(group).and_then(|state| state.switchover);
    let last = last.and_then(|id| ledger.switchovers().get(&id));
    // A running switchover will resolve this, and a stuck one has its own alarm.
    let has_own_alarm =
        last.is_some_and(|last| last.state.in_flight() || last.state == State::Stuck);
    if acts == Some(users) || has_own_alarm {
        return None;
    }
    Some(match acts {
        Some(plane) => reasons::users_on_inactive_plane(&group, &plane, &users),
        None => reasons::no_plane_may_run(&group),
    })
}

/// Returns the groups that may be held because a confirmation round is open or ended without a
/// move: all that have an open alarm, and a bounded number of others. Evaluating ten thousand
/// groups every second would be too costly.
pub(crate) fn held_groups<'a>(
    ledger: &'a Ledger,
    rounds: &'a Questions,
    decisions: &'a Decisions,
) -> BTreeSet<&'a GroupName> {
    let held = decisions.held();
    let backoff = rounds.paused();
    let open = ledger.alarms_kept().open.values();
    let open = open.filter_map(|alarm| {
        let group = alarm.condition.group.as_ref()?;
        (held.contains_key(group) || backoff.contains_key(group)).then_some(group)
    });
    let most = limits::HELD_LOOKED_AT;
    open.chain(held.keys().take(most)).chain(backoff.keys().take(most)).collect()
}
