//! A controller's checks other than plane health: addresses in DNS answers, public endpoints, name
//! servers, secondaries, notification receivers, the other controllers, and gateways that have
//! deregistered.
//!
//! Each kind has its own loop, so that a silent host delays no other kind.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use biplane_io::dns::{Transfers, ask_serial};
use biplane_io::probe::{PathProber, unconnected};
use biplane_kernel::controller::{
    AddressCheck, AddressChecked, ControllerReport, HttpCheck, PathCheck, PathResult, View,
};
use biplane_kernel::ledger::Cluster;
use biplane_model::{Address, Endpoint, Epoch, GroupName};
use biplane_net::names::{Names, knock};
use futures_util::future::{join_all, select_ok};
use futures_util::{FutureExt as _, StreamExt as _, stream};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::{certificates, secondaries, ways_in};
use crate::limits::{
    CERTIFICATE_ENDS_EVERY, PATH_CHECK_EVERY, PATH_FAILURES, PATH_QUERY, PATH_RECHECK, PATH_RETRY,
    PATHS_AT_ONCE, PUBLIC_ENDPOINTS_CHECKED, RARE_CHECK_EVERY,
};
use crate::node::effects::{Tools, run_endpoint_checks as check_public_endpoint};
use crate::node::inbox::Inbox;

pub(super) type Views = watch::Receiver<Option<Arc<View>>>;

/// The state shared by one controller's check loops.
pub(crate) struct ControllerChecks {
    views: Views,
    tools: Tools,
    transfers: Option<Arc<Transfers>>,
    report: watch::Sender<ControllerReport>,
}

impl ControllerChecks {
    pub(crate) fn new(
        views: Views,
        tools: Tools,
        transfers: Option<Arc<Transfers>>,
        serves_pull: bool,
    ) -> Self {
        let report =
            watch::Sender::new(ControllerReport { serves_pull, ..ControllerReport::default() });
        Self { views, tools, transfers, report }
    }

    /// Returns the report, so that other tasks can add to it.
    pub(crate) fn report(&self) -> watch::Sender<ControllerReport> {
        self.report.clone()
    }

    /// Runs all checks and reports to the kernel until the future is dropped.
    pub(crate) async fn run(self, inbox: Inbox) {
        tokio::join!(
            self.report_to_kernel(inbox),
            self.addresses(),
            ways_in::watch(self.views.clone(), &self.tools.names, &self.report),
            self.host_names(),
            self.public_endpoints(),
            self.name_servers(),
            self.certificates(),
            self.receivers(),
            self.controllers(),
            self.departed_gateways(),
            secondaries::watch(self.transfers.as_deref(), self.views.clone(), &self.report),
        );
    }

    async fn report_to_kernel(&self, inbox: Inbox) {
        let mut report = self.report.subscribe();
        loop {
            inbox.own_paths(report.borrow_and_update().clone());
            // This cannot fail, because `self` owns the sender.
            let _ = timeout(PATH_CHECK_EVERY, report.changed()).await;
            // Many checks end together, so batch their results.
            sleep(Duration::from_millis(10)).await;
        }
    }

    /// Waits until the kernel publishes a state (view) with a configuration, and returns both.
    async fn configured(&self) -> (Arc<View>, Arc<Cluster>) {
        let mut views = self.views.clone();
        let found =
            views.wait_for(|view| view.as_ref().is_some_and(|view| view.cluster.is_some())).await;
        match found.ok().and_then(|view| Some((view.clone()?, view.as_ref()?.cluster.clone()?))) {
            Some(found) => found,
            None => std::future::pending().await,
        }
    }

    /// Sleeps for `span`, or until the configuration differs from that of `last`.
    async fn pause(&self, last: &View, span: Duration) {
        let mut views = self.views.clone();
        let version = last.ledger.config_version();
        let other = views.wait_for(|view| {
            view.as_ref().is_some_and(|view| view.ledger.config_version() != version)
        });
        if timeout(span, other).await.is_ok_and(|changed| changed.is_err()) {
            sleep(span).await;
        }
    }

    fn set<T: PartialEq>(&self, field: fn(&mut ControllerReport) -> &mut T, value: T) {
        self.report.send_if_modified(|report| {
            let changed = *field(report) != value;
            *field(report) = value;
            changed
        });
    }

    async fn addresses(&self) {
        let prober = PathProber::default();
        loop {
            let (view, _) = self.configured().await;
            let checks = &view.address_checks();
            self.report.send_if_modified(|report| forget_addresses(report, checks));
            let round = async {
                let alike = by_request(checks);
                let each = alike.iter().map(|checks| self.address(&prober, checks, &view));
                let all_pass = join_all(each).await.into_iter().all(|passed| passed);
                self.pause(&view, if all_pass { PATH_CHECK_EVERY } else { PATH_RECHECK }).await;
            };
            // A verification needs checks that began after its route changed, so restart the round.
            let mut views = self.views.clone();
            let moved = |now: &Option<Arc<View>>| {
                now.as_ref().is_some_and(|now| {
                    checks.iter().any(|it| epoch(now, &it.group) != epoch(&view, &it.group))
                })
            };
            tokio::select! {
                () = round => {}
                true = views.wait_for(moved).map(|moved| moved.is_ok()) => {}
            }
        }
    }

    /// Runs one check for several that are `alike`, and reports its result for each. Returns whether
    /// it passed.
    async fn address(&self, prober: &PathProber, alike: &[&AddressCheck], view: &View) -> bool {
        let attempt = || async {
            let result = check_address(prober, &self.tools.names, alike[0]).await;
            if result.passed() { Ok(result) } else { Err(result) }
        };
        let result = confirmed(attempt).await.unwrap_or_else(|failure| failure);
        self.report.send_if_modified(|report| {
            let mut changed = false;
            for check in alike {
                changed |= record_address(report, check, epoch(view, &check.group), &result);
            }
            changed
        });
        result.passed()
    }

    async fn host_names(&self) {
        loop {
            let (view, _) = self.configured().await;
            let resolve = |host: String| async move {
                let endpoint = Endpoint { host, port: 0 };
                let found = self
                    .tools
                    .names
                    .addresses(&endpoint, Instant::now() + PATH_QUERY)
                    .await
                    .ok()?;
                let ips: BTreeSet<IpAddr> = found.iter().map(SocketAddr::ip).collect();
                Some((endpoint.host, ips.into_iter().collect::<Vec<_>>()))
            };
            let hosts: Vec<String> = view.wiring.host_names().iter().cloned().collect();
            let found: Vec<_> =
                stream::iter(hosts).map(resolve).buffer_unordered(PATHS_AT_ONCE).collect().await;
            self.set(|report| &mut report.resolved, found.into_iter().flatten().collect());
            self.pause(&view, RARE_CHECK_EVERY).await;
        }
    }

    /// Checks the public endpoints. These checks pass through gateways like users, so they run
    /// rarely while they succeed.
    async fn public_endpoints(&self) {
        loop {
            let (view, config) = self.configured().await;
            let routes = config.routes.iter().filter(|(_, route)| route.front_door.is_some());
            let check = |(name, route)| {
                let (config, route): (&Cluster, &biplane_kernel::ledger::GatewayRoute) =
                    (&config, route);
                // During a shift, either plane may answer.
                let checks: Vec<_> = match view.routes.get(&route.group) {
                    Some(active) if active.share == 0 => config.door_checks(route, &active.plane),
                    _ => config
                        .planes
                        .iter()
                        .flat_map(|plane| config.door_checks(route, &plane.name))
                        .collect(),
                };
                let fault = confirmed(move || {
                    check_public_endpoint(checks.clone(), &self.tools.front_door)
                });
                fault.map(move |fault| (Clone::clone(name), fault.err()))
            };
            let faults: BTreeMap<_, _> = join_all(routes.take(PUBLIC_ENDPOINTS_CHECKED).map(check))
                .await
                .into_iter()
                .collect();
            let pause = pause_after(faults.values());
            self.set(|report| &mut report.public_endpoints, faults);
            self.pause(&view, pause).await;
        }
    }

    async fn certificates(&self) {
        loop {
            let (view, config) = self.configured().await;
            let ending = certificates::ending(&self.tools.names, &config).await;
            self.set(|report| &mut report.ending_certificates, ending);
            self.pause(&view, CERTIFICATE_ENDS_EVERY).await;
        }
    }

    async fn name_servers(&self) {
        loop {
            let (view, config) = self.configured().await;
            let ask = |(server, origin): (Address, String)| async move {
                let attempt = || async {
                    let socket =
                        self.tools.names.socket(&server, Instant::now() + PATH_QUERY).await;
                    let socket = socket.map_err(|error| error.to_string())?;
                    ask_serial(socket, &origin, PATH_QUERY).await.map_err(|error| error.to_string())
                };
                (server.to_string(), confirmed(attempt).await.err())
            };
            let faults: BTreeMap<_, _> =
                join_all(name_servers(&config).into_iter().map(ask)).await.into_iter().collect();
            let pause = pause_after(faults.values());
            self.set(|report| &mut report.name_servers, faults);
            self.pause(&view, pause).await;
        }
    }

    async fn controllers(&self) {
        loop {
            let (view, config) = self.configured().await;
            let others = config.members.values().filter(|controller| controller.id != view.member);
            let each = others.map(|controller| async {
                let endpoint = controller.member_address.endpoint();
                let knocked = confirmed(|| knock(&self.tools.names, &endpoint, PATH_QUERY)).await;
                let fault = knocked.err().filter(|error| !error.is_own());
                (controller.id, fault.map(|error| unconnected(&error).to_string()))
            });
            let faults: BTreeMap<_, _> = join_all(each).await.into_iter().collect();
            let pause = pause_after(faults.values());
            self.set(|report| &mut report.controllers, faults);
            self.pause(&view, pause).await;
        }
    }

    async fn departed_gateways(&self) {
        loop {
            let (view, _) = self.configured().await;
            let each = view.departed_listeners().into_iter().map(|(name, at)| async move {
                knock(&self.tools.names, &at, PATH_QUERY).await.ok().map(|_| (name, at))
            });
            self.set(
                |report| &mut report.unreported,
                join_all(each).await.into_iter().flatten().collect(),
            );
            self.pause(&view, PATH_CHECK_EVERY).await;
        }
    }

    async fn receivers(&self) {
        loop {
            let (view, config) = self.configured().await;
            let notifier = &self.tools.notifier();
            let each = config.notify.iter().map(|(name, settings)| {
                confirmed(move || notifier.preflight(name, settings))
                    .map(move |fault| (name.clone(), fault.err().map(|error| error.to_string())))
            });
            let faults: BTreeMap<_, _> = join_all(each).await.into_iter().collect();
            let pause = pause_after(faults.values());
            self.set(|report| &mut report.receivers, faults);
            self.set(|report| &mut report.receivers_version, view.ledger.config_version());
            self.pause(&view, pause).await;
        }
    }
}

fn epoch(view: &View, group: &GroupName) -> Epoch {
    view.routes.get(group).map_or(Epoch { generation: 0, counter: 0 }, |route| route.epoch)
}

/// Returns the pause before the next round. It is short after a failure, so that a repair shows
/// soon.
fn pause_after<'a>(mut faults: impl Iterator<Item = &'a Option<String>>) -> Duration {
    if faults.any(Option::is_some) { 2 * PATH_RECHECK } else { RARE_CHECK_EVERY }
}

/// Retries a failed attempt, so that one lost packet does not make a group "not ready".
pub(super) async fn confirmed<T, E, F: Future<Output = Result<T, E>>>(
    attempt: impl Fn() -> F,
) -> Result<T, E> {
    for _ in 1..PATH_FAILURES {
        if let Ok(passed) = attempt().await {
            return Ok(passed);
        }
        sleep(PATH_RETRY).await;
    }
    attempt().await
}

/// Sorts the checks by what they send. Many groups have the address of one load balancer.
fn by_request(checks: &[AddressCheck]) -> Vec<Vec<&AddressCheck>> {
    let mut all: Vec<Vec<&AddressCheck>> = Vec::new();
    for check in checks {
        let is_alike = |it: &AddressCheck| {
            (&it.host, &it.ports, &it.check) == (&check.host, &check.ports, &check.check)
        };
        match all.iter_mut().find(|alike| is_alike(alike[0])) {
            Some(alike) => alike.push(check),
            None => all.push(vec![check]),
        }
    }
    all
}

/// Puts the result of a check into the report. Returns whether that has changed.
fn record_address(
    report: &mut ControllerReport,
    check: &AddressCheck,
    epoch: Epoch,
    result: &PathResult,
) -> bool {
    let all = report.addresses.entry(check.group.clone()).or_default();
    let place = all.iter().position(|it| it.plane == check.plane && it.host == check.host);
    let before = place.map(|place| all.remove(place));
    let has_passed = result.passed()
        || *result == PathResult::OtherPlane
        || before.as_ref().is_some_and(|it| it.has_passed);
    let (plane, host, result) = (check.plane.clone(), check.host.clone(), result.clone());
    let checked = AddressChecked { plane, host, epoch, result, has_passed };
    all.insert(place.unwrap_or(all.len()), checked.clone());
    before != Some(checked)
}

/// Drops the results of addresses that are not published. Returns whether there were any.
fn forget_addresses(report: &mut ControllerReport, checks: &[AddressCheck]) -> bool {
    let before = report.addresses.clone();
    report.addresses.retain(|group, all| {
        all.retain(|it| {
            checks.iter().any(|check| {
                check.group == *group && check.plane == it.plane && check.host == it.host
            })
        });
        !all.is_empty()
    });
    before != report.addresses
}

/// Tries every port at which users may connect, and returns the most conclusive result.
async fn check_address(prober: &PathProber, names: &Names, address: &AddressCheck) -> PathResult {
    let at = |port: &u16| Endpoint { host: address.host.clone(), port: *port };
    let endpoints: Vec<Endpoint> = address.ports.iter().map(at).collect();
    if address.check.http.is_none() {
        let knocks = endpoints.iter().map(|endpoint| knock(names, endpoint, PATH_QUERY).boxed());
        return select_ok(knocks).await.map_or_else(
            |error| at_ports(unconnected(&error), &address.ports),
            |_| PathResult::Passed,
        );
    }
    let ask = |endpoint| {
        async move {
            let (result, peer) =
                prober.check(names, endpoint, &on_port(&address.check, endpoint)).await;
            (result, peer.is_some())
        }
        .boxed()
    };
    let mut results: stream::FuturesUnordered<_> = endpoints.iter().map(ask).collect();
    let mut failure = PathResult::Refused;
    let mut connects = false;
    while let Some((result, connected)) = results.next().await {
        if matches!(result, PathResult::Identified | PathResult::OtherPlane) {
            return result;
        }
        (failure, connects) = (result, connects || connected);
    }
    // A load balancer may hide the health page. It then responds without revealing which plane it
    // leads to.
    if connects { PathResult::Passed } else { at_ports(failure, &address.ports) }
}

/// Adapts a check to the protocol of a well-known port: TLS on 443 and plain HTTP on 80, whatever
/// the health port uses.
fn on_port(check: &PathCheck, endpoint: &Endpoint) -> PathCheck {
    let adapt = |http: &HttpCheck| HttpCheck {
        tls: endpoint.port == 443 || (http.tls && endpoint.port != 80),
        ..http.clone()
    };
    PathCheck {
        http: check.http.as_ref().map(adapt),
        other_plane: check.other_plane.as_ref().map(adapt),
    }
}

fn at_ports(failure: PathResult, ports: &[u16]) -> PathResult {
    if let PathResult::Skipped(_) = failure {
        return failure;
    }
    let ports: Vec<String> = ports.iter().map(u16::to_string).collect();
    PathResult::Unreachable(format!("{failure} (ports {})", ports.join(", ")))
}

/// Returns the controllers' DNS servers and the zones' other name server addresses, each with a
/// zone to query.
fn name_servers(config: &Cluster) -> BTreeMap<Address, String> {
    let mut servers = BTreeMap::new();
    let own = || config.serving().filter_map(|controller| controller.dns_address.clone());
    // Resolvers query only port 53. Controllers on other ports are behind a forwarder that a check
    // cannot know about.
    let public = own().all(|address| address.to_string().ends_with(":53"));
    for (origin, zone) in &config.zones {
        let published =
            zone.name_servers.iter().flat_map(|server| &server.addresses).filter(|_| public);
        for server in own().chain(published.map(|ip| Address::Socket(SocketAddr::new(*ip, 53)))) {
            if servers.len() < PATHS_AT_ONCE {
                servers.entry(server).or_insert_with(|| origin.clone());
            }
        }
    }
    servers
}

#[cfg(test)]
mod tests {
    use biplane_model::PlaneName;

    use super::*;

    #[test]
    fn groups_share_an_address_check_only_if_it_sends_the_same() {
        let check = |group: &str, host: &str, port: u16, path: Option<&str>| AddressCheck {
            group: GroupName::new(group).unwrap(),
            plane: PlaneName::new("east").unwrap(),
            host: host.to_owned(),
            ports: vec![port],
            check: PathCheck {
                http: path.map(|it| HttpCheck { path: it.to_owned(), ..HttpCheck::default() }),
                other_plane: None,
            },
        };
        let checks = [
            check("shop", "192.0.2.1", 443, None),
            check("other-host", "192.0.2.2", 443, None),
            check("other-port", "192.0.2.1", 80, None),
            check("other-page", "192.0.2.1", 443, Some("/healthz")),
            check("mail", "192.0.2.1", 443, None),
        ];
        let groups: Vec<Vec<&str>> = by_request(&checks)
            .iter()
            .map(|alike| alike.iter().map(|it| it.group.as_str()).collect())
            .collect();
        assert_eq!(
            groups,
            [&["shop", "mail"][..], &["other-host"], &["other-port"], &["other-page"]]
        );
    }
}
