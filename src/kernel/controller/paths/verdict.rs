//! Sums up the findings about a new route: verified, not verified, or broken.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{
    Epoch, GroupName, PlaneName, Reason, ServiceName, Verification, VerificationResult, reasons,
};

use super::carriers::{Carrier, NAME_THE_PLANE};
use super::finding::{Finding, ReadinessResult, ReadinessTopic};
use super::registry::own_requests;
use super::report::{GroupUsers, UserCounts};
use super::survey::{Survey, Target, texts};
use crate::controller::limits;
use crate::ledger::{Evidence, GatewayRoute, Member};
use crate::served::Share;
use crate::served::limits::FAILING_PERCENT;

/// A route whose paths are to be judged.
pub(crate) struct NewRoute<'a> {
    pub(crate) group: &'a GroupName,
    pub(crate) plane: &'a PlaneName,
    pub(crate) epoch: Epoch,
    /// The serials of the zones that hold the route.
    pub(crate) serials: &'a BTreeMap<String, u32>,
    /// The controllers whose DNS servers may still answer with the old route.
    pub(crate) late_dns_servers: Vec<LateDnsServer<'a>>,
    /// How long the verification has been waiting for evidence.
    pub(crate) age: Duration,
    /// Whether a path was broken a moment ago. A gateway restarts its counts of users at a repair,
    /// so its first users are awaited again.
    pub(crate) just_repaired: bool,
    /// Whether a drill made the route. A drill must show that the new plane serves all users, so
    /// any who stay on the old plane make it broken. Otherwise a minority of them only leaves it
    /// unverified.
    pub(crate) drill: bool,
}

/// A controller whose DNS server has not shown the new route.
pub(crate) struct LateDnsServer<'a> {
    pub(crate) controller: &'a Member,
    /// Whether the controller has answered no query, and has missed a heartbeat.
    pub(crate) is_silent: bool,
}

/// The interim result of a verification.
pub(crate) struct VerificationProgress {
    pub(crate) verification: Verification,
    /// The paths for which evidence is still expected.
    pub(crate) awaited: Vec<Reason>,
    /// Whether the plane is healthy but no path leads there, which only an operator can repair.
    pub(crate) cut_off: bool,
}

impl Survey<'_> {
    /// Judges a route that the public endpoints and enough DNS servers already follow.
    pub(crate) fn verify(&self, route: &NewRoute<'_>) -> VerificationProgress {
        let NewRoute { group, plane, epoch, .. } = *route;
        let target = self.target(group, plane).map(|it| Target { since: Some(epoch), ..it });
        let mut findings = target.map(|it| self.findings_since(it, route)).unwrap_or_default();
        if findings.iter().all(|it| it.result == ReadinessResult::Note) {
            findings.push(Finding::unproven(
                ReadinessTopic::Route,
                reasons::group_not_carried(group),
                "",
            ));
        }
        let with = |result| findings.iter().filter(move |it| it.result == result);
        let broken = texts(with(ReadinessResult::No));
        let unproven = texts(with(ReadinessResult::Unproven));
        let result = match (broken.is_empty(), unproven.is_empty()) {
            (false, _) => VerificationResult::Broken,
            (true, false) => VerificationResult::Unverified,
            (true, true) => VerificationResult::Verified,
        };
        let proven = u32::try_from(with(ReadinessResult::Ok).count()).unwrap_or(u32::MAX);
        let other = self.config.other_plane(plane);
        // A gateway counts users by the upstream that it chose, so its counts prove nothing unless
        // that upstream is the plane's.
        let mut gateways = findings.iter().filter(|it| it.topic == ReadinessTopic::Gateway);
        let arrives = gateways.all(|it| it.result == ReadinessResult::Ok);
        let verification = Verification {
            result,
            proven,
            users_served: arrives
                && target.is_some_and(|it| {
                    self.answered(it) > own_requests(self.config, &self.wiring, group)
                }),
            broken,
            unproven,
            source_served: other.and_then(|other| self.reports.served(group, other)),
            ..Verification::default()
        };
        let cut_off = verification.is_broken() && proven == 0 && self.is_healthy(group, plane);
        VerificationProgress {
            verification,
            awaited: texts(findings.iter().filter(|it| it.pending)),
            cut_off,
        }
    }

    /// Returns why a drill should not keep a group on `plane`: broken paths, or users that the
    /// plane did not serve.
    pub(crate) fn reason_to_end_drill(
        &self,
        group: &GroupName,
        plane: &PlaneName,
        epoch: Epoch,
    ) -> Option<Reason> {
        let target = self.target(group, plane).filter(|_| self.is_healthy(group, plane))?;
        let target = Target { since: Some(epoch), ..target };
        let mut findings = self.network_paths(target);
        let users = self.carriers(target).filter_map(|it| judge_users(target, &it, false, true));
        findings.extend(users);
        let broken = texts(findings.iter().filter(|it| it.is_no()));
        (!broken.is_empty()).then(|| reasons::route_broken(plane, &broken))
    }

    fn findings_since(&self, target: Target<'_>, route: &NewRoute<'_>) -> Vec<Finding> {
        let mut findings = self.address_paths(target);
        let mut through_carriers = self.carrier_paths(target);
        let mut failing = false;
        let overdue = route.drill && route.age >= self.config.timing.verify_timeout;
        let young = route.age < limits::USERS_AWAITED || route.just_repaired;
        for carrier in self.carriers(target) {
            let finding = if carrier.epoch < route.epoch {
                Some(not_following(&carrier, route.drill))
            } else if carrier.silent {
                Some(Finding::unproven(carrier.topic(), reasons::path_silent(&carrier.label()), ""))
            } else if carrier
                .report
                .and_then(|it| it.on_all_servers)
                .is_some_and(|it| it < route.epoch)
            {
                // The path report may only be later than the report of the epoch, so wait for it.
                Some(not_following(&carrier, overdue).pending_if(true))
            } else {
                judge_users(target, &carrier, young, route.drill)
            };
            failing |= finding.as_ref().is_some_and(Finding::is_no);
            findings.extend(finding);
        }
        if failing && self.answered(target) == 0 {
            // A health check that passes proves nothing where every user fails.
            through_carriers.retain(|it| it.result != ReadinessResult::Ok);
        }
        findings.extend(through_carriers);
        if !self.is_healthy(target.group, target.plane) {
            // A path that leads to the plane is of no use while another critical service is down
            // there.
            findings.push(self.by_health(target, ReadinessTopic::Standby, &"the route"));
        }
        findings.extend(self.uncarried_routes(target));
        let unreported = self.unreported(target).into_iter();
        findings
            .extend(unreported.map(|text| Finding::unproven(ReadinessTopic::Gateway, text, "")));
        findings.extend(self.without_route());
        findings.extend(self.secondaries_following(target, route.serials, overdue));
        let late = route.late_dns_servers.iter();
        findings.extend(late.filter_map(|server| self.late_dns_server(target, server)));
        findings
    }

    /// Returns `None` for a DNS server that was lost with the site that the group has left.
    fn late_dns_server(&self, target: Target<'_>, server: &LateDnsServer<'_>) -> Option<Finding> {
        let Member { name, site, .. } = server.controller;
        let source = self.config.plane_index(target.other)?;
        let may_be_lost = server.is_silent
            && self.config.planes[source].site == *site
            && self.ledger.sum(target.group, source, Evidence::Reports).down > 0;
        if may_be_lost && self.is_site_lost(target.group, site) {
            return None;
        }
        // A failover can be quicker than the finding that a site is lost.
        let text = reasons::dns_server_not_following(name);
        Some(Finding::unproven(ReadinessTopic::Dns, text, "").pending_if(may_be_lost))
    }

    /// Judges the routes that no gateway or driver reports on. Their public endpoint, if any, has
    /// already passed its check.
    fn uncarried_routes(&self, target: Target<'_>) -> Vec<Finding> {
        let uncarried = target.wiring.routes.iter().filter(|name| !self.is_carried(target, name));
        let judge = |name: &ServiceName| {
            let route = self.config.routes.get(name)?;
            let topic = ReadinessTopic::Endpoint;
            let plane = target.plane;
            Some(match &route.front_door {
                None => {
                    Finding::unproven(ReadinessTopic::Route, reasons::route_not_carried(name), "")
                }
                Some(endpoint) if self.endpoint_shows_plane(target, route) => {
                    Finding::ok(topic, format!("the public endpoint {endpoint} leads to {plane}"))
                }
                Some(endpoint) => Finding::unproven(
                    topic,
                    reasons::public_endpoint_plane_unknown(endpoint, plane),
                    NAME_THE_PLANE,
                ),
            })
        };
        uncarried.filter_map(judge).collect()
    }

    /// Returns whether only the target plane can have passed the check of a public endpoint: either
    /// the check names the plane, or the other plane is dead.
    fn endpoint_shows_plane(&self, target: Target<'_>, route: &GatewayRoute) -> bool {
        let [own, other] =
            [target.plane, target.other].map(|plane| self.config.door_checks(route, plane));
        let names_plane =
            own.iter().zip(&other).all(|(own, other)| own.kind.expects_other_answer(&other.kind));
        let source = self.config.plane_index(target.other).unwrap_or_default();
        let source_is_dead = self.ledger.sum(target.group, source, Evidence::Reports).dead();
        names_plane || (source_is_dead && route.door_check.is_none())
    }

    /// Returns the number of users that the target plane has served since the route changed, across
    /// all gateways.
    fn answered(&self, target: Target<'_>) -> u64 {
        let users = self.carriers(target).filter_map(|carrier| users_since(target, &carrier));
        users.fold(0, |sum, users| sum.saturating_add(counts(users, target.plane).answered))
    }
}

fn not_following(carrier: &Carrier<'_>, broken: bool) -> Finding {
    let topic = carrier.topic();
    let path = carrier.label();
    if carrier.silent {
        return Finding::unproven(topic, reasons::path_silent(&path), "");
    }
    let text = match carrier.report.and_then(|report| report.target_fault()) {
        Some(why) => reasons::driver_failing(&path, why),
        None => reasons::path_behind(&path, &carrier.epoch),
    };
    if broken { Finding::no(topic, text, "") } else { Finding::unproven(topic, text, "") }
}

fn users_since<'a>(target: Target<'_>, carrier: &Carrier<'a>) -> Option<&'a GroupUsers> {
    carrier.report?.users.get(target.group).filter(|users| target.since == Some(users.epoch))
}

fn counts(users: &GroupUsers, plane: &PlaneName) -> UserCounts {
    users.planes.get(plane).copied().unwrap_or_default()
}

/// Judges the responses that users got at one gateway since the route changed. Returns `None` if
/// there is no problem and nothing to wait for. The first users are awaited while `young` is set.
fn judge_users(
    target: Target<'_>,
    carrier: &Carrier<'_>,
    young: bool,
    drill: bool,
) -> Option<Finding> {
    let users = users_since(target, carrier)?;
    let topic = ReadinessTopic::Users;
    let path = carrier.label();
    let plane = target.plane;
    let UserCounts { answered, failed } = counts(users, plane);
    let fell_back = counts(users, target.other).answered;
    // A retry of an occasional error is no sign of a broken path.
    let retries = Share { requests: answered.saturating_add(failed), failed: fell_back };
    let is_occasional = fell_back <= failed && retries.ppm() < u64::from(FAILING_PERCENT) * 10_000;
    if fell_back > 0 && !is_occasional && !mutants::active(Mutant::M104FallbackIgnored) {
        let text = reasons::path_fell_back(&path, &fell_back, target.other, plane);
        let broken = drill || fell_back > answered;
        return Some(if broken {
            Finding::no(topic, text, "")
        } else {
            Finding::unproven(topic, text, "")
        });
    }
    let failing =
        || reasons::path_requests_fail(&path, &failed, &failed.saturating_add(answered), plane);
    if failed >= limits::USERS_FAILED && failed > answered {
        return Some(Finding::no(topic, failing(), ""));
    }
    if answered == 0 && failed > 0 {
        return Some(Finding::unproven(topic, failing(), "").pending_if(young));
    }
    let awaits_users = answered == 0 && users.busy && young;
    awaits_users
        .then(|| Finding::note(topic, format!("the first users at {path}")).pending_if(true))
}
