//! Judges the paths through gateways and drivers' targets. Both are *carriers* of a route.

use std::collections::BTreeSet;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{Endpoint, Epoch, GatewayName, Reason, ServiceName, reasons};

use super::finding::{Finding, ReadinessResult, ReadinessTopic};
use super::location::Location;
use super::report::{CarrierKind, CarrierReport, PathResult, PlaneChecked, RoutePaths};
use super::survey::{Survey, Target};
use crate::controller::limits;
use crate::lease::Enforcement;
use crate::ledger::GatewayRoute;

pub(super) const NAME_THE_PLANE: &str = "use the address of a health check, or add an HTTP check whose answer names the plane: \
                                         body_contains = \"${plane}\"";
const CORRECT_UPSTREAM: &str = "correct `upstream` of the route in the cluster file";
const CORRECT_HOSTS: &str = "correct `addresses` or `aliases` in driver.toml";
const CHECK_THE_HOST: &str = "add a service whose endpoints have the hosts of `addresses` or \
                              `aliases` in driver.toml to the group";
const MATCH_THE_PLANE: &str =
    "check the route's `upstream`, and whether `proxy_protocol` and TLS are as the plane expects";
const OPEN_THE_PATH: &str =
    "check the firewalls between that host and the plane, and the route's `upstream` if it has one";

/// A gateway or a driver's target that follows a group.
pub(super) struct Carrier<'a> {
    pub(super) name: &'a GatewayName,
    pub(super) kind: CarrierKind,
    /// The epoch that the carrier follows.
    pub(super) epoch: Epoch,
    pub(super) silent: bool,
    /// The carrier's path report. `None` until its first report.
    pub(super) report: Option<&'a CarrierReport>,
}

impl Carrier<'_> {
    pub(super) fn topic(&self) -> ReadinessTopic {
        if self.kind == CarrierKind::Gateway {
            ReadinessTopic::Gateway
        } else {
            ReadinessTopic::Driver
        }
    }

    /// Returns the carrier's name for use in messages.
    pub(super) fn label(&self) -> Reason {
        label(self.kind, self.name)
    }
}

pub(super) fn label(kind: CarrierKind, name: &GatewayName) -> Reason {
    if kind == CarrierKind::Gateway { reasons::gateway(name) } else { reasons::driver_target(name) }
}

/// One route at one carrier.
#[derive(Clone, Copy)]
struct Leg<'a> {
    carrier: &'a Carrier<'a>,
    route: &'a GatewayRoute,
    upstream: &'a Endpoint,
    paths: &'a RoutePaths,
    /// The hosts of the group's gateways. Empty unless some target names hosts of its own.
    gateway_hosts: &'a BTreeSet<String>,
}

impl Survey<'_> {
    /// Returns the group's carriers, except those that are out of service.
    pub(super) fn carriers<'s>(&'s self, target: Target<'s>) -> impl Iterator<Item = Carrier<'s>> {
        self.all_carriers(target).filter(move |it| !self.is_out_of_service(target, it.name))
    }

    pub(super) fn all_carriers<'s>(
        &'s self,
        target: Target<'s>,
    ) -> impl Iterator<Item = Carrier<'s>> {
        self.gateways.iter().filter_map(move |(name, (groups, last_contact))| {
            Some(Carrier {
                name,
                epoch: *groups.get(target.group)?,
                kind: self.reports.last_of(name).map(|report| report.kind).unwrap_or_default(),
                silent: self.now.since(*last_contact) > limits::GATEWAY_LOST,
                report: self.reports.carrier(name, self.now),
            })
        })
    }

    /// Returns a text for each of the group's gateways that signed off and accepts users again
    /// without reporting.
    pub(super) fn unreported(&self, target: Target<'_>) -> Vec<Reason> {
        let carried = |report: &&CarrierReport| {
            target.wiring.routes.iter().any(|it| report.routes.contains_key(it))
        };
        let text = |report: &CarrierReport| {
            let at =
                self.controllers.iter().find_map(|(_, it)| it.unreported.get(&report.gateway))?;
            Some(reasons::gateway_unreported(&report.gateway, at))
        };
        if self.controllers.iter().all(|(_, it)| it.unreported.is_empty()) {
            return Vec::new();
        }
        self.reports.departed(&self.gateways).filter(carried).filter_map(text).collect()
    }

    /// Returns a finding for each listener or target that names an unknown route. Such a finding
    /// may concern any group.
    pub(super) fn without_route(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        for report in self.reports.carriers(self.now) {
            let unknown =
                report.routes.keys().filter(|route| !self.config.routes.contains_key(*route));
            findings.extend(unknown.map(|route| {
                let text =
                    reasons::listener_without_route(&label(report.kind, &report.gateway), route);
                let advice = "correct `route` in its file, or add the route to the cluster file";
                Finding::unproven(ReadinessTopic::Gateway, text, advice)
            }));
        }
        findings.truncate(limits::PATHS_NAMED);
        findings
    }

    /// Returns whether some carrier follows this route. One without a path report may follow any
    /// route of its groups.
    pub(super) fn is_carried(&self, target: Target<'_>, route: &ServiceName) -> bool {
        self.carriers(target).any(|carrier| {
            self.reports.last_of(carrier.name).is_none_or(|report| {
                report.routes.contains_key(route) || report.routes.len() >= limits::ROUTES_CHECKED
            })
        })
    }

    /// Judges whether each reporting carrier reaches the plane. After a switchover, only carriers
    /// that follow the new route are included.
    pub(super) fn carrier_paths(&self, target: Target<'_>) -> Vec<Finding> {
        let mut findings = Vec::new();
        // Collected once, because that visits every carrier, and a group can have hundreds.
        let names_hosts = |it: Carrier<'_>| it.report.is_some_and(|it| !it.hosts.is_empty());
        let gateway_hosts = &match self.carriers(target).any(names_hosts) {
            true => self.gateway_hosts(target),
            false => BTreeSet::new(),
        };
        for carrier in self.carriers(target).filter(|it| !it.silent && target.is_current(it.epoch))
        {
            let mut is_judged = false;
            // Readiness says `no` about such a target. That its upstream is right must not read as
            // an `ok` beside that.
            let is_failing = target.since.is_none() && self.is_failing_target(target, &carrier);
            for name in &target.wiring.routes {
                let paths = carrier.report.and_then(|report| report.routes.get(name));
                let Some((paths, route)) = paths.zip(self.config.routes.get(name)) else {
                    continue;
                };
                let Some(upstream) = route.upstream.get(target.plane) else { continue };
                let finding = self.judge_leg(
                    target,
                    &Leg { carrier: &carrier, route, upstream, paths, gateway_hosts },
                );
                is_judged = true;
                if !is_failing || finding.result != ReadinessResult::Ok {
                    findings.push(finding);
                }
            }
            if !is_judged {
                let text = reasons::path_not_checked(&carrier.label(), target.plane);
                findings.push(Finding::unproven(
                    carrier.topic(),
                    text,
                    "upgrade it to the controllers' version",
                ));
            }
        }
        findings
    }

    /// Returns whether a carrier is a driver's target that has a fault or lacks the current route.
    fn is_failing_target(&self, target: Target<'_>, carrier: &Carrier<'_>) -> bool {
        let route = self.ledger.routes().get(target.group);
        carrier.kind != CarrierKind::Gateway
            && (carrier.report.is_some_and(|report| report.fault.is_some())
                || route.is_some_and(|route| carrier.epoch < route.epoch))
    }

    fn judge_leg(&self, target: Target<'_>, leg: &Leg<'_>) -> Finding {
        let topic = leg.carrier.topic();
        let path = leg.carrier.label();
        let plane = target.plane;
        let checked = leg.paths.planes.get(plane);
        let checked =
            checked.filter(|it| it.upstream == *leg.upstream && target.is_current(it.epoch));
        let result = checked.map(|checked| &checked.result);
        let reaches = || Finding::ok(topic, format!("{path} reaches {plane} at {}", leg.upstream));
        if mutants::active(Mutant::M105PathsNotJudged) {
            return reaches();
        }
        if let Some(server) = self.stray_server(target, leg, checked) {
            let text = reasons::path_leads_to_other_plane(&path, plane, &server, target.other);
            return Finding::no(topic, text, CORRECT_UPSTREAM);
        }
        if result == Some(&PathResult::Identified) {
            return reaches();
        }
        if let Some(finding) = self.judge_hosts(target, leg) {
            return finding;
        }
        let location = self.locate_upstream(target, leg, checked);
        if location == Location::Other || result == Some(&PathResult::OtherPlane) {
            let text = reasons::path_leads_to_other_plane(&path, plane, leg.upstream, target.other);
            return Finding::no(topic, text, CORRECT_UPSTREAM);
        }
        let unknown = || {
            Finding::unproven(
                topic,
                reasons::path_plane_unknown(&path, leg.upstream, plane),
                NAME_THE_PLANE,
            )
        };
        match result {
            _ if leg.carrier.kind == CarrierKind::RemoteTarget && location == Location::Own => {
                self.by_health(target, topic, &path)
            }
            _ if leg.carrier.kind == CarrierKind::RemoteTarget => unknown(),
            None => Finding::unproven(topic, reasons::path_not_checked(&path, plane), "")
                .pending_if(true),
            Some(PathResult::Passed) if location == Location::Own => reaches(),
            Some(PathResult::Passed) => unknown(),
            Some(failure) => self.judge_failure(target, leg, failure),
        }
    }

    /// Returns a server in a gateway's list for the plane that belongs to the other plane.
    fn stray_server(
        &self,
        target: Target<'_>,
        leg: &Leg<'_>,
        checked: Option<&PlaneChecked>,
    ) -> Option<String> {
        let Target { plane, group, .. } = target;
        let more = leg.route.more_servers.get(plane);
        let more = more.filter(|_| leg.carrier.kind == CarrierKind::Gateway)?;
        let locator = self.locator(group);
        if let Some(peer) =
            checked.filter(|it| it.result == PathResult::OtherPlane).and_then(|it| it.peer)
        {
            let peer = peer.to_string();
            let server = leg.route.servers(plane).find(|it| locator.same_host(&it.host, &peer));
            return Some(server.map_or(peer, ToString::to_string));
        }
        let is_stray =
            |server: &&Endpoint| locator.endpoint(plane, server) == Some(Location::Other);
        more.iter().find(is_stray).map(ToString::to_string)
    }

    /// Judges the hosts that a driver's target gives users instead of the route's upstream. Returns
    /// `None` if it has none, or only gateways, which lead to the upstream.
    fn judge_hosts(&self, target: Target<'_>, leg: &Leg<'_>) -> Option<Finding> {
        let Target { plane, other, .. } = target;
        let Leg { carrier, gateway_hosts, .. } = *leg;
        let hosts = carrier.report?.hosts.get(plane)?;
        let (topic, path, locator) =
            (carrier.topic(), carrier.label(), &self.locator(target.group));
        let at = |location| hosts.iter().filter(move |it| locator.host(plane, it) == location);
        let is_direct =
            |host: &&String| !gateway_hosts.iter().any(|it| locator.same_host(it, host));
        if let Some(host) = at(Location::Other).find(is_direct) {
            let text = reasons::path_leads_to_other_plane(&path, plane, host, other);
            return Some(Finding::no(topic, text, CORRECT_HOSTS));
        }
        if let Some(host) =
            at(Location::Unknown).find(is_direct).or_else(|| at(Location::Other).next())
        {
            let text = reasons::path_plane_unknown(&path, host, plane);
            return Some(Finding::unproven(topic, text, CHECK_THE_HOST));
        }
        at(Location::Own).next().map(|_| self.by_health(target, topic, &path))
    }

    /// Determines from its address which plane the target plane's upstream leads to.
    fn locate_upstream(
        &self,
        target: Target<'_>,
        leg: &Leg<'_>,
        checked: Option<&PlaneChecked>,
    ) -> Location {
        let (locator, Leg { upstream, route, .. }) = (self.locator(target.group), *leg);
        let other = route.upstream.get(target.other);
        // The gateway may resolve a name differently than the controllers do.
        let peer = checked.and_then(|it| it.peer);
        let seen = peer.map(|ip| Endpoint { host: ip.to_string(), port: upstream.port });
        let exact = seen.and_then(|seen| locator.endpoint(target.plane, &seen));
        let exact = exact.or_else(|| locator.endpoint(target.plane, upstream));
        let other_peer = leg.paths.planes.get(target.other).and_then(|it| it.peer);
        let same_peer = peer.is_some()
            && peer == other_peer
            && other.is_some_and(|it| it.port == upstream.port);
        match exact {
            Some(Location::Unknown) | None if same_peer && self.is_standby(target) => {
                Location::Other
            }
            Some(location) => location,
            None => match locator.host(target.plane, &upstream.host) {
                // The host is this plane's, but no health check uses this port, although one does
                // on the other plane. The port may belong to another service.
                Location::Own
                    if other.is_some_and(|it| locator.endpoint(target.other, it).is_some()) =>
                {
                    Location::Unknown
                }
                location => location,
            },
        }
    }

    fn is_standby(&self, target: Target<'_>) -> bool {
        self.ledger.routes().get(target.group).is_some_and(|route| route.plane != *target.plane)
    }

    fn judge_failure(&self, target: Target<'_>, leg: &Leg<'_>, failure: &PathResult) -> Finding {
        let topic = leg.carrier.topic();
        let path = leg.carrier.label();
        let plane = target.plane;
        if self.is_stopped(target, leg, failure) {
            let text = reasons::standby_service_stopped(&path, plane);
            // It stays stopped, so no later evidence could be better than a drill's.
            if self.ledger.groups().get(target.group).is_some_and(|it| it.drilled.is_some()) {
                return Finding::note(topic, text);
            }
            return Finding::unproven(topic, text, "only a drill can prove this path");
        }
        let why = failure.to_string();
        let text = match failure {
            PathResult::Skipped(_) => {
                return Finding::unproven(
                    topic,
                    reasons::check_not_possible(&path, plane, &why),
                    "see its log",
                );
            }
            PathResult::Failed(_) => reasons::path_check_fails(&path, plane, leg.upstream, &why),
            _ => reasons::path_unreachable(&path, plane, leg.upstream, &why),
        };
        // A failure may be harmless: a plane may deny gateways its health page, a driver may be
        // blocked where its proxy is not, and a gateway without users may only exist to tell a
        // proxy the route.
        let users = leg.carrier.report.and_then(|report| report.users.get(target.group));
        let may_be_barred = match failure {
            _ if leg.carrier.kind != CarrierKind::Gateway => true,
            PathResult::Failed(_) if users.is_none_or(|it| it.planes.is_empty()) => true,
            PathResult::Failed(why) => {
                ["status 401", "status 403", "status 404"].iter().any(|it| why.starts_with(it))
            }
            _ => false,
        };
        if !may_be_barred || leg.paths.has_passed || !self.is_healthy(target.group, plane) {
            let advice = if matches!(failure, PathResult::Failed(_)) {
                MATCH_THE_PLANE
            } else {
                OPEN_THE_PATH
            };
            return Finding::no(topic, text, advice);
        }
        let advice = "the check passes on neither plane from that host: allow it there, or correct `upstream` or `proxy_protocol`";
        Finding::unproven(topic, reasons::check_not_possible(&path, plane, &why), advice)
    }

    /// Returns whether a failure is expected on the standby plane of an exclusive group, where the
    /// service is stopped or a packet filter blocks users. This does not apply to an upstream that
    /// the controllers' health checks cover.
    fn is_stopped(&self, target: Target<'_>, leg: &Leg<'_>, failure: &PathResult) -> bool {
        let exclusive = self.config.groups.get(target.group).and_then(|group| group.exclusive);
        let Some(exclusive) = exclusive.filter(|_| self.is_standby(target)) else { return false };
        let is_checked = self.locator(target.group).endpoint(target.plane, leg.upstream).is_some();
        match failure {
            PathResult::Skipped(_) => true,
            PathResult::Unreachable(_) => {
                !is_checked && exclusive.enforcement != Enforcement::Cooperative
            }
            _ => !is_checked,
        }
    }
}
