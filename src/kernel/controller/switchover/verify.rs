//! Verifies a new route from outside, in two stages.
//!
//! First the route must have spread: to at least half of the controllers' DNS servers, to the
//! gateways that still report, and to the public endpoints. Half is enough, because with a witness
//! there is one DNS server at each of two sites. Gateways are awaited until `verify_timeout`; if
//! none follows, the switchover is stuck. Only what controllers saw themselves rolls it back: see
//! `docs/development/design-decisions.md#13-gateways-do-not-roll-back`.
//!
//! Then the paths of users are judged by `paths::verdict`. The switchover is verified only if each
//! has shown that the new plane serves.
//!
//! Each query is an *effect*: work for the runtime, which reports the result in a *receipt*. The
//! number in flight is limited, and each takes one *slot*.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{
    Collect as _, Endpoint, GroupName, MemberId, Moment, Pairs, ProbeTarget, Quorum, Reason,
    SwitchoverId, Verification, VerificationResult, reasons,
};
use serde::{Deserialize, Serialize};

use super::awaited::AwaitedShown;
use super::followers::{Followers, followers};
use super::steps::{Conclusion, Steps};
use super::witnesses::RouteEvidence;
use crate::controller::member::peers::Peers;
use crate::controller::paths::survey::Survey;
use crate::controller::paths::verdict::{LateDnsServer, NewRoute, VerificationProgress};
use crate::controller::round::standby::is_up_by_reports;
use crate::controller::{Context, Effect, EffectId, Receipt, ReceiptOutcome, Sink, limits};
use crate::health::limits::TRAVEL;
use crate::ledger::{Cluster, Ledger};
use crate::switchover::{Event, Kind, State, Switchover};

/// A place at which the new route is checked: one name at a DNS server, or a public endpoint (front
/// door).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Vantage {
    Dns(MemberId, String),
    FrontDoor(Endpoint),
}

/// The state of one switchover's verification.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct RunningVerification {
    /// The leader's applied index when verification began. A controller that has reached it has
    /// applied the route.
    since: u64,
    /// When the first vantage was queried. Time spent queued behind other verifications does not
    /// count.
    started: Option<Moment>,
    /// When a path was last found broken.
    #[serde(default)]
    last_broken: Option<Moment>,
    /// All vantages to query.
    vantages: Arc<[Vantage]>,
    /// The vantages that have confirmed the new route.
    good: BTreeSet<Vantage>,
    /// The serials of the group's zones, which secondaries must reach.
    #[serde(default)]
    serials: BTreeMap<String, u32>,
    /// The controllers at whose DNS address nothing listens. They send no user anywhere.
    #[serde(default)]
    absent: BTreeSet<MemberId>,
    /// The controllers whose DNS servers have answered, with any route.
    #[serde(default)]
    answered: BTreeSet<MemberId>,
    /// The last error of each public endpoint.
    shut: BTreeMap<String, String>,
    /// The earliest time for the next query of each vantage.
    #[serde(with = "Pairs")]
    not_before: BTreeMap<Vantage, Moment>,
    /// The effect in flight for each vantage.
    #[serde(with = "Pairs")]
    asked_by: BTreeMap<Vantage, EffectId>,
}

/// The switchovers that are being verified.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Verifying {
    running: BTreeMap<SwitchoverId, RunningVerification>,
    /// The verifications with new evidence to evaluate.
    touched: BTreeSet<SwitchoverId>,
    /// The verifications that wait for a free effect slot.
    starved: BTreeSet<SwitchoverId>,
    /// When all verifications are next evaluated.
    round: Option<Moment>,
    /// A configuration version, and its vantages by group.
    vantages: (u64, BTreeMap<GroupName, Arc<[Vantage]>>),
    effects: BTreeMap<EffectId, (SwitchoverId, Vantage)>,
}

/// The progress of a route's propagation.
struct Propagation<'a> {
    /// Whether enough controllers serve the new epoch and all public endpoints pass.
    shown: bool,
    followers: Followers<'a>,
    /// Descriptions of the parties that do not follow the new epoch.
    missing: Vec<Reason>,
    /// Whether any DNS server is missing. Verification then lingers, so that a server that follows
    /// a moment later is not reported as late.
    dns_missing: bool,
    /// The controllers whose DNS servers may still answer with the old route.
    late_dns_servers: Vec<LateDnsServer<'a>>,
}

impl Verifying {
    /// Returns the number of effects in flight.
    pub(crate) fn effects(&self) -> usize {
        self.effects.len()
    }

    /// Returns the number of running verifications.
    pub(crate) fn size(&self) -> usize {
        self.running.len()
    }

    pub(crate) fn forget(&mut self, id: SwitchoverId) {
        if let Some(running) = self.running.remove(&id) {
            for effect in running.asked_by.values() {
                self.effects.remove(effect);
            }
        }
        self.touched.remove(&id);
        self.starved.remove(&id);
    }

    /// Marks a verification for evaluation, because new evidence may complete it.
    pub(crate) fn touch(&mut self, id: SwitchoverId) {
        if self.running.contains_key(&id) {
            self.touched.insert(id);
        }
    }

    pub(crate) fn next_due(&self) -> Moment {
        if self.touched.is_empty() { self.round.unwrap_or(Moment::NEVER) } else { Moment::ZERO }
    }

    pub(crate) fn begin(
        &mut self,
        cx: &Context,
        witnesses: &RouteEvidence<'_>,
        switchover: &Switchover,
    ) {
        let id = switchover.id;
        if self.running.contains_key(&id) {
            return;
        }
        let vantages = self.vantages(&cx.ledger, &switchover.group);
        let wiring = witnesses.paths.wiring(&cx.ledger);
        let zones = wiring.group(&switchover.group).into_iter().flat_map(|group| &group.zones);
        let serial = |zone: &String| Some((zone.clone(), *cx.ledger.serials().get(zone)?));
        let running = RunningVerification {
            serials: zones.filter_map(serial).collect_map(),
            absent: BTreeSet::new(),
            answered: BTreeSet::new(),
            since: cx.ledger.index(),
            started: vantages.is_empty().then_some(cx.now),
            last_broken: None,
            vantages,
            good: BTreeSet::new(),
            shut: BTreeMap::new(),
            not_before: BTreeMap::new(),
            asked_by: BTreeMap::new(),
        };
        self.running.insert(id, running);
        self.touch(id);
    }

    /// Returns the vantages of a group. They are computed once per configuration, for all groups.
    fn vantages(&mut self, ledger: &Ledger, group: &GroupName) -> Arc<[Vantage]> {
        let version = ledger.config_version();
        if self.vantages.0 != version
            && let Some(config) = ledger.config()
        {
            self.vantages = (version, all_vantages(config));
        }
        self.vantages.1.get(group).cloned().unwrap_or_else(|| Arc::new([]))
    }

    pub(crate) fn on_receipt(&mut self, cx: &Context, receipt: Receipt) {
        let Some((id, vantage)) = self.effects.remove(&receipt.id) else { return };
        if let Some(running) = self.running.get_mut(&id) {
            running.asked_by.remove(&vantage);
        }
        self.touch(id);
        // Hand the freed effect slot to the next waiting verification.
        if let Some(next) = self.starved.pop_first() {
            self.touch(next);
        }
        let Some(switchover) = cx.ledger.switchovers().get(&id).cloned() else { return };
        let Some(running) = self.running.get_mut(&id) else { return };
        running.not_before.insert(vantage.clone(), cx.now + limits::VERIFY_PAUSE);
        if let (Vantage::FrontDoor(endpoint), Err(why)) = (&vantage, &receipt.outcome) {
            running.shut.insert(endpoint.to_string(), why.clone());
        }
        if let Vantage::Dns(controller, _) = vantage {
            if receipt.outcome == Ok(ReceiptOutcome::Absent) {
                running.absent.insert(controller);
            } else {
                running.absent.remove(&controller);
            }
            if matches!(receipt.outcome, Ok(ReceiptOutcome::Dns(_))) {
                running.answered.insert(controller);
            }
        }
        let shows = match receipt.outcome {
            Ok(ReceiptOutcome::Dns(record)) => {
                record.group == switchover.group
                    && switchover.epoch.is_some_and(|epoch| record.epoch >= epoch)
            }
            Ok(ReceiptOutcome::FrontDoor) => true,
            Ok(
                ReceiptOutcome::Told
                | ReceiptOutcome::Refused(_)
                | ReceiptOutcome::Busy { .. }
                | ReceiptOutcome::Absent
                | ReceiptOutcome::Samples(_)
                | ReceiptOutcome::CutOff { .. }
                | ReceiptOutcome::Hook(_)
                | ReceiptOutcome::Passed,
            )
            | Err(_) => false,
        };
        let public_endpoint = matches!(vantage, Vantage::FrontDoor(_));
        if shows || (public_endpoint && mutants::active(Mutant::M78AnyWordOfDoor)) {
            running.good.insert(vantage);
        }
    }

    pub(crate) fn verify(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        witnesses: &RouteEvidence<'_>,
        steps: &mut Steps,
    ) {
        let all = self.round.is_none_or(|round| round <= cx.now);
        let ids = if all {
            self.touched.clear();
            self.running.keys().copied().collect()
        } else {
            std::mem::take(&mut self.touched)
        };
        if ids.is_empty() {
            self.round = self.round.filter(|_| !all);
            return;
        }
        let survey = witnesses.survey(cx);
        for id in ids {
            // Thousands may wait for their first query. Until then, they have nothing to conclude from.
            let is_full = self.effects.len() >= limits::EFFECTS;
            if is_full && self.running.get(&id).is_some_and(|it| it.started.is_none()) {
                self.starved.insert(id);
                continue;
            }
            let Some(switchover) = cx.ledger.switchovers().get(&id).cloned() else {
                self.forget(id);
                continue;
            };
            let Some((config, running)) = cx.ledger.config().zip(self.running.get_mut(&id)) else {
                continue;
            };
            let standing = standing(cx, witnesses, survey.as_ref(), config, &switchover, running);
            let end = conclusion(cx, survey.as_ref(), &switchover, running, standing);
            match end.and_then(|end| with_followers(&cx.ledger, &switchover, end)) {
                Some(end) => steps.conclude(out, id, end),
                None => self.ask_vantages(cx, out, config, &switchover),
            }
        }
        if all {
            self.round = Some(cx.now + limits::VERIFY_PAUSE);
        }
    }

    /// Returns what the oldest verifications are waiting for, skipping those that have only just
    /// begun.
    pub(crate) fn awaited(&self, cx: &Context, witnesses: &RouteEvidence<'_>) -> AwaitedShown {
        let survey = (!self.running.is_empty()).then(|| witnesses.survey(cx)).flatten();
        let of = |(id, running): (&SwitchoverId, &RunningVerification)| {
            running.started.filter(|at| cx.now.since(*at) >= limits::VERIFY_LINGERS)?;
            let config = cx.ledger.config()?;
            let switchover = cx.ledger.switchovers().get(id)?;
            let mut missing =
                standing(cx, witnesses, survey.as_ref(), config, switchover, running).missing;
            if let Some(judged) =
                survey.as_ref().and_then(|it| judge(cx, it, switchover, running, Vec::new()))
            {
                missing.extend(judged.verification.broken.into_iter().chain(judged.awaited));
            }
            Some((*id, missing.iter().map(ToString::to_string).collect()))
        };
        self.running.iter().take(limits::AWAITED_TOLD).filter_map(of).collect_map()
    }

    fn ask_vantages(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        config: &Cluster,
        switchover: &Switchover,
    ) {
        let now = cx.now;
        let Some(running) = self.running.get_mut(&switchover.id) else { return };
        for vantage in running.vantages.iter().cloned() {
            let waiting = running.not_before.get(&vantage).is_some_and(|at| *at > now);
            if waiting || running.good.contains(&vantage) {
                continue;
            }
            // The previous query's receipt is lost. Free its slot, or it would stay occupied for
            // ever.
            if let Some(lost) = running.asked_by.remove(&vantage) {
                self.effects.remove(&lost);
            }
            if self.effects.len() >= limits::EFFECTS {
                self.starved.insert(switchover.id);
                return;
            }
            running.started.get_or_insert(now);
            // A receipt normally arrives within the effect's timeout. Set a deadline in case it is
            // lost.
            running.not_before.insert(vantage.clone(), now + limits::RECEIPT_LOST);
            let mut timeout = config.timing.verify_timeout.min(Duration::from_secs(1));
            let effect = match &vantage {
                Vantage::Dns(controller, name) => {
                    let settings = cx.roster().get(*controller);
                    let server = settings.and_then(|of| of.dns_address.clone());
                    let Some(server) = server else { continue };
                    Effect::AskDns { member: *controller, server, name: name.clone() }
                }
                Vantage::FrontDoor(endpoint) => {
                    let checks = door_checks(config, switchover, endpoint);
                    let longest = checks.iter().map(|check| check.timeout).max();
                    timeout = longest.unwrap_or(timeout).min(config.timing.verify_timeout);
                    let lost = limits::RECEIPT_LOST.max(timeout * 2 + TRAVEL);
                    running.not_before.insert(vantage.clone(), now + lost);
                    Effect::KnockFrontDoor { endpoint: endpoint.clone(), checks }
                }
            };
            let id = out.perform(effect, timeout);
            running.asked_by.insert(vantage.clone(), id);
            self.effects.insert(id, (switchover.id, vantage));
        }
    }
}

impl RunningVerification {
    fn age(&self, now: Moment) -> Duration {
        self.started.map(|at| now.since(at)).unwrap_or_default()
    }

    fn was_just_broken(&self, now: Moment) -> bool {
        self.last_broken.is_some_and(|at| now.since(at) < limits::USERS_AWAITED)
    }
}

/// Returns the result of a verification, or `None` while evidence is still awaited.
fn conclusion(
    cx: &Context,
    survey: Option<&Survey<'_>>,
    switchover: &Switchover,
    running: &mut RunningVerification,
    standing: Propagation<'_>,
) -> Option<Conclusion> {
    let Propagation { shown, followers, missing, dns_missing, late_dns_servers } = standing;
    let age = running.age(cx.now);
    let late =
        running.started.is_some() && age >= cx.timing().verify_timeout + cx.speeds.allowance();
    let worst = followers.worst().filter(|_| !mutants::active(Mutant::M79NoGatewayWaited));
    // A far DNS server learns of the route later than the leader, and each query to it takes a
    // round trip.
    let lingers = limits::VERIFY_LINGERS + cx.distances.allowance() * 3;
    let to = &switchover.to;
    let end =
        |event, note| Conclusion { event, converging: missing.clone(), note, verification: None };
    if let Some(target) = survey.and_then(|it| it.unconfirmed_required_target(switchover)) {
        let overdue = age >= cx.timing().verify_timeout + target.extra_time;
        return overdue.then(|| end(Event::Strand, target.why));
    }
    let spread = match worst {
        None if shown && (late || age >= lingers || !dns_missing) => {
            end(Event::Verified, reasons::verified(to))
        }
        Some(worst) if shown && late && followers.showing > 0 => {
            end(Event::Verified, reasons::verified_with_late_gateways(to, &worst))
        }
        Some(worst) if shown && late => {
            return Some(end(Event::Strand, reasons::no_gateway_follows(to, &worst)));
        }
        _ if late => {
            let (event, note) = after_failure(&cx.ledger, switchover, &missing);
            return Some(end(event, note));
        }
        _ => return None,
    };
    let Some(judged) = survey.and_then(|it| judge(cx, it, switchover, running, late_dns_servers))
    else {
        return Some(spread);
    };
    if judged.verification.is_broken() {
        running.last_broken = Some(cx.now);
    } else if running.was_just_broken(cx.now) && !judged.awaited.is_empty() {
        // Even after the timeout: a check that passes again does not show that users are served.
        return None;
    }
    // A broken path may recover, for example when a service that has just started begins to listen.
    // A drill of a shared group does not make users wait for that.
    let shared_drill = switchover.drill.is_some() && cx.ledger.tenure(&switchover.group).is_none();
    let gives_up =
        late || (shared_drill && age >= limits::PATHS_RECHECKED && judged.verification.is_broken());
    if !gives_up && (judged.verification.is_broken() || !judged.awaited.is_empty()) {
        return None;
    }
    let Verification { result, broken, unproven, .. } = &judged.verification;
    let note = match result {
        VerificationResult::Verified => reasons::verified(to),
        VerificationResult::Unverified => reasons::route_not_verified(unproven),
        VerificationResult::Broken => reasons::route_broken(to, broken),
    };
    // A drill switches back by itself, and an operator who forced a switchover has accepted the
    // risk, so neither is marked as stuck.
    let stuck = judged.cut_off && switchover.drill.is_none() && switchover.kind != Kind::Forced;
    let event = if stuck { Event::Strand } else { Event::Verified };
    Some(Conclusion { event, note, verification: Some(judged.verification), ..spread })
}

/// Adds the results of the groups that follow to that of their leader. Returns `None` while one is still on its way.
fn with_followers(ledger: &Ledger, leader: &Switchover, mut end: Conclusion) -> Option<Conclusion> {
    let is_done = end.event == Event::Verified;
    for follower in ledger.moves_of_followers(leader).filter(|_| is_done) {
        // One that waits for its data may never arrive.
        if !follower.state.ended() && !leader.is_overdue(ledger.time()) {
            return None;
        }
        if follower.state != State::Done || follower.is_broken() {
            let verification = end.verification.get_or_insert_default();
            verification.result = VerificationResult::Broken;
            verification
                .broken
                .push(reasons::application_follower_failed(&follower.group, &follower.outcome));
            end.note = reasons::route_broken(&leader.to, &verification.broken);
        }
    }
    Some(end)
}

fn judge(
    cx: &Context,
    survey: &Survey<'_>,
    switchover: &Switchover,
    running: &RunningVerification,
    late_dns_servers: Vec<LateDnsServer<'_>>,
) -> Option<VerificationProgress> {
    Some(survey.verify(&NewRoute {
        group: &switchover.group,
        plane: &switchover.to,
        epoch: switchover.epoch?,
        serials: &running.serials,
        late_dns_servers,
        age: running.age(cx.now),
        just_repaired: running.was_just_broken(cx.now),
        drill: switchover.drill.is_some(),
    }))
}

/// Returns the step and note for a route that too few DNS servers or public endpoints have
/// confirmed.
fn after_failure(ledger: &Ledger, switchover: &Switchover, missing: &[Reason]) -> (Event, Reason) {
    let Switchover { group, from, to, .. } = switchover;
    if ledger.tenure(group).is_some() {
        return (Event::Strand, reasons::unverified_exclusive(&missing, to));
    }
    if let Some(leader) = ledger.leader_of(group) {
        // A rollback would take a follower away from its leader.
        return (Event::Strand, reasons::follower_unverified(&missing, leader));
    }
    if is_up_by_reports(ledger, group, from) || mutants::active(Mutant::M80WayBackNotLookedAt) {
        return (Event::Undo, reasons::unverified(&missing));
    }
    (Event::Strand, reasons::unverified_source_down(&missing, from))
}

/// Determines which controllers, gateways and public endpoints follow the new epoch.
fn standing<'a>(
    cx: &Context,
    witnesses: &RouteEvidence<'a>,
    survey: Option<&Survey<'_>>,
    config: &'a Cluster,
    switchover: &Switchover,
    running: &RunningVerification,
) -> Propagation<'a> {
    let RouteEvidence { peers, gateways, .. } = *witnesses;
    let mut missing = Vec::new();
    let mut late_dns_servers = Vec::new();
    let vantages = &running.vantages;
    let named = vantages.iter().any(|vantage| matches!(vantage, Vantage::Dns(..)));
    let mut showing = 0;
    let mut serving = 0;
    for settings in config.serving() {
        serving += 1;
        let controller = &settings.id;
        let shows = vantages
            .iter()
            .filter(|vantage| matches!(vantage, Vantage::Dns(of, _) if of == controller))
            .all(|vantage| running.good.contains(vantage));
        if shows && (named || has_applied(cx, peers, *controller, running.since)) {
            showing += 1;
        } else {
            missing.push(reasons::member(&settings.name));
            if named && !running.absent.contains(controller) {
                let heard = peers.last_contact().get(controller);
                let is_silent = *controller != cx.me
                    && !running.answered.contains(controller)
                    && heard.is_none_or(|at| cx.now.since(*at) > limits::HEARTBEAT);
                late_dns_servers.push(LateDnsServer { controller: settings, is_silent });
            }
        }
    }
    let mut shown = showing >= dns_servers_needed(serving);
    let dns_missing = named && showing < serving;
    if shown && !named {
        // Users of a group without a DNS name query no DNS server.
        missing.clear();
    }
    let in_time = config.timing.verify_timeout;
    let followers =
        switchover.epoch.map(|new| followers(cx, gateways, &switchover.group, new, in_time));
    let mut followers = followers.unwrap_or_default();
    if let Some(survey) = survey {
        let matters = |name| !survey.is_out_of_service_for(&switchover.group, name);
        followers.behind.retain(|(name, _)| matters(name));
        followers.silent.retain(|name| matters(name));
    }
    missing.extend(followers.missing());
    for vantage in vantages.iter() {
        if let Vantage::FrontDoor(endpoint) = vantage
            && !running.good.contains(vantage)
        {
            let why = running.shut.get(&endpoint.to_string());

            missing.push(reasons::front_door(&endpoint, &why));
            shown = false;
        }
    }
    Propagation { shown, followers, missing, dns_missing, late_dns_servers }
}

/// Returns whether a controller has applied the log up to `since`. This replaces the DNS query for
/// a group without DNS names.
fn has_applied(cx: &Context, peers: &Peers, controller: MemberId, since: u64) -> bool {
    controller == cx.me || peers.applied().get(&controller).is_some_and(|at| *at >= since)
}

/// Returns the checks for a public endpoint of the switchover's group, as it should respond from
/// the target plane.
fn door_checks(
    config: &Cluster,
    switchover: &Switchover,
    public_endpoint: &Endpoint,
) -> Vec<ProbeTarget> {
    let mut routes = config.routes.values();
    let route = routes.find(|route| {
        route.group == switchover.group && route.front_door.as_ref() == Some(public_endpoint)
    });
    route.map(|route| config.door_checks(route, &switchover.to)).unwrap_or_default()
}

/// Returns how many of the `serving` DNS controllers must serve a new epoch: at least half.
fn dns_servers_needed(serving: usize) -> usize {
    let majority = Quorum::of(serving).majority();
    if serving.is_multiple_of(2) { majority - 1 } else { majority }
}

/// Returns the vantages of each group: its names at each controller that serves DNS, and the public
/// endpoints of its routes.
fn all_vantages(config: &Cluster) -> BTreeMap<GroupName, Arc<[Vantage]>> {
    let mut names: BTreeMap<&GroupName, Vec<&String>> = BTreeMap::new();
    for name in config.zones.values().flat_map(|zone| &zone.names) {
        let names = names.entry(&name.group).or_default();
        if names.len() < limits::VERIFY_NAMES {
            names.push(&name.name);
        }
    }
    let mut vantages: BTreeMap<GroupName, Vec<Vantage>> = BTreeMap::new();
    for (group, names) in names {
        let of = |name: &String| {
            config.serving().map(|controller| Vantage::Dns(controller.id, name.clone())).collect()
        };
        let of_group = names.into_iter().flat_map(|name| -> Vec<Vantage> { of(name) });
        vantages.entry(group.clone()).or_default().extend(of_group);
    }
    for route in config.routes.values() {
        let public_endpoint = route.front_door.clone().map(Vantage::FrontDoor);
        vantages.entry(route.group.clone()).or_default().extend(public_endpoint);
    }
    vantages.into_iter().map(|(group, vantages)| (group, vantages.into())).collect_map()
}

#[cfg(test)]
mod tests {
    use biplane_model::{Epoch, GatewayName, Incarnation};

    use super::*;
    use crate::controller::tests::fixture::*;
    use crate::controller::{
        CarrierKind, CarrierReport, GatewayReport, RequiredTarget, RoutePaths,
    };
    use crate::ledger::{Command, GatewayRoute};
    use crate::switchover::State;

    fn begun(cluster: Cluster) -> (Fixture, Verifying) {
        let mut f = Fixture::new(cluster);
        let mut verifying = Verifying::default();
        let switchover = f.switch(Kind::Planned, State::Verifying);
        verifying.begin(&f.cx, &RouteEvidence::of(&f.soft), &switchover);
        (f, verifying)
    }

    fn verify(f: &mut Fixture, verifying: &mut Verifying, peers: &Peers) -> Option<Event> {
        let witnesses = RouteEvidence { peers, ..RouteEvidence::of(&f.soft) };
        verifying.verify(&f.cx, &mut f.out, &witnesses, &mut Steps::default());
        let [Command::Advance { event, .. }] = f.out.commands() else { return None };
        Some(*event)
    }

    #[test]
    fn two_of_three_dns_servers_verify_a_route_and_one_does_not() {
        for (answers, step) in [(2, Event::Verified), (1, Event::Undo)] {
            let (mut f, mut verifying) = begun(shared());
            assert_eq!(verify(&mut f, &mut verifying, &Peers::default()), None);
            for id in &f.effects::<3>()[..answers] {
                verifying.on_receipt(&f.cx, passed(*id, f.dns()));
            }
            f.pass(f.cx.timing().verify_timeout);
            assert_eq!(verify(&mut f, &mut verifying, &Peers::default()), Some(step));
        }
    }

    /// Delivers the reports of one driver's required target `db`, which follows `epoch` and may take
    /// a minute for a write.
    fn required_target_reports(f: &mut Fixture, driver: &str, epoch: Epoch) {
        let name = GatewayName::new(&format!("{driver}-db")).unwrap();
        let kind = CarrierKind::RemoteTarget;
        let follows = GatewayReport {
            gateway: name.clone(),
            incarnation: Incarnation(1),
            groups: BTreeMap::from([(shop(), epoch)]),
            connections_failed: 0,
            lost: BTreeMap::new(),
            traffic: BTreeMap::new(),
            users: BTreeMap::new(),
            served: BTreeMap::new(),
            credential: None,
            drained: BTreeMap::new(),
        };
        f.soft.gateways.on_report(&f.cx, &mut f.out, follows, kind);
        let report = CarrierReport {
            sequence: f.cx.now.as_micros(),
            routes: BTreeMap::from([(web(), RoutePaths::default())]),
            required: Some(RequiredTarget { name: "db".to_owned(), timeout_ms: 60_000 }),
            ..CarrierReport::new(name, Incarnation(1), kind)
        };
        f.soft.paths.on_carrier(&f.cx, &mut f.out, report);
        f.commit();
    }

    /// Returns a verification that only the required target, which is on the old route, delays.
    fn begun_with_required_target() -> (Fixture, Verifying, Peers) {
        let at = |host: &str| Endpoint { host: host.to_owned(), port: 80 };
        let route = GatewayRoute {
            group: shop(),
            upstream: [(plane("east"), at("10.0.0.1")), (plane("west"), at("10.0.0.2"))].into(),
            front_door: None,
            more_servers: BTreeMap::new(),
            proxy_protocol: None,
            door_check: None,
        };
        let routes = BTreeMap::from([(web(), route)]);
        let (mut f, verifying) = begun(Cluster { routes, zones: BTreeMap::new(), ..shared() });
        let old = f.switchover().base;
        required_target_reports(&mut f, "one", old);
        let mut peers = Peers::default();
        peers.on_heartbeat(MemberId(2), f.cx.ledger.index(), 1);
        (f, verifying, peers)
    }

    #[test]
    fn required_target_is_awaited_for_its_own_timeout_and_any_driver_may_confirm_it() {
        for (confirms, step) in [(true, Event::Verified), (false, Event::Strand)] {
            let (mut f, mut verifying, peers) = begun_with_required_target();
            let (old, new) = (f.switchover().base, f.switchover().epoch.unwrap());
            f.pass(f.cx.timing().verify_timeout);
            required_target_reports(&mut f, "one", old);
            assert_eq!(verify(&mut f, &mut verifying, &peers), None);
            f.pass(Duration::from_secs(60));
            required_target_reports(&mut f, "two", if confirms { new } else { old });
            assert_eq!(verify(&mut f, &mut verifying, &peers), Some(step));
        }
    }

    #[test]
    fn silent_required_target_strands_a_switchover_and_blocks_a_planned_one() {
        let (mut f, mut verifying, peers) = begun_with_required_target();
        let obstacle = |f: &Fixture| {
            RouteEvidence::of(&f.soft).survey(&f.cx).unwrap().unreachable(&shop(), &plane("east"))
        };
        assert_eq!(obstacle(&f), None);
        f.pass(f.cx.timing().verify_timeout + limits::PATH_REPORT_LIFE);
        assert!(obstacle(&f).unwrap().to_string().contains("one-db has no driver that reports"));
        assert_eq!(verify(&mut f, &mut verifying, &peers), Some(Event::Strand));
        f.commit();
        assert!(f.switchover().outcome.to_string().contains("one-db has not confirmed"));
    }

    #[test]
    fn member_counts_only_after_applying_the_route_entry() {
        let (mut f, mut verifying) = begun(Cluster { zones: BTreeMap::new(), ..shared() });
        let id = f.switchover().id;
        let mut peers = Peers::default();
        for (applied, step) in [(id.index + 1, None), (f.cx.ledger.index(), Some(Event::Verified))]
        {
            peers.on_heartbeat(MemberId(2), applied, 1);
            peers.on_heartbeat(MemberId(3), applied, 1);
            verifying.touch(id);
            assert_eq!(verify(&mut f, &mut verifying, &peers), step);
        }
    }
}
