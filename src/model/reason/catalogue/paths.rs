//! Reasons about the paths by which users reach a plane, for verification and readiness.

use super::entry::{Entry, build, catalogue};

catalogue! {
    address_at_site(address, plane, site) = "the DNS address {address} of {plane} belongs to a gateway at site {site}, and would be lost with it";
    address_not_checked(address) = "the DNS address {address} has not been checked";
    address_of_other_plane(address, plane, other) = "the DNS address {address} of {plane} leads to {other}";
    address_plane_unknown(address, plane) = "the DNS address {address} answers, but no check shows that it leads to {plane}";
    address_unreachable(address, plane, why) = "the DNS address {address} of {plane} does not answer the controllers: {why}";
    carrier_without_route(path, route) =
        "{path} is set up for the route `{route}`, which the configuration lacks, so it follows no switchover: correct `route` \
         in its file and restart it, or add the route to the cluster file";
    check_not_possible(path, plane, why) = "{path} could not check {plane}: {why}";
    controllers_apart(from, to, address, why) = "controller {from} cannot connect to controller {to} at {address}: {why}";
    controllers_too_few(site, left, needed) =
        "without site {site}, {left} of the {needed} controllers that a decision needs would remain";
    dns_server_not_following(name) = "the DNS server of controller {name} has not shown the new route";
    dns_server_silent(name, why) = "the name server {name} does not answer: {why}";
    drill_ended_unverified(id, why) = "{id} ended: {why}";
    drill_switched(to) = "the switchover to {to} ended";
    drill_verified(to) = "every path to {to} was verified";
    driver_failing(path, why) = "{path} cannot follow the route: {why}";
    driver_target(name) = "driver target {name}";
    driver_target_failing(name, why) = "driver target {name} may not follow a switchover: {why}; `biplane driver --check driver.toml` tries it"
        => "driver target {name} may not follow a switchover: {why}; `biplane driver --check /etc/biplane/driver.toml` tries it";
    endpoints_equal(service, endpoint) = "both planes of {service} are checked at {endpoint}";
    failover_done_broken(group, from, to, why) =
        "the route of {group} has moved from {from} to {to}, but not all users arrive: {why:clauses}; see `biplane explain {group}`"
        => "the route of {group} has moved from {from} to {to}, but not all users are served: {why:clauses}; see `biplane explain {group}`";
    failover_done_unverified(group, from, to, why) = "the route of {group} has moved from {from} to {to}, not verified: {why:clauses}";
    failovers_not_verified(count, way, verified, unverified, broken, stuck, unfinished) =
        "the routes of {count} groups have moved from {way}, {verified} of them verified[; not verified: {unverified}][; not all \
         users arrive: {broken}][; {stuck}][; {unfinished}]; `biplane status` shows all"
        => "the routes of {count} groups have moved from {way}, {verified} of them verified[; not verified: {unverified}][; not all \
         users are served: {broken}][; {stuck}][; {unfinished}]; `biplane status` shows all";
    gateway_address_cut_off(plane) = "it cannot reach {plane}, while another gateway can";
    gateway_address_excluded(plane) = "{plane} is excluded";
    gateway_address_fails(address, why) = "the gateway at {address} fails the controllers' check: {why}";
    gateway_address_returned(address) = "the gateway at {address} is no longer withdrawn from DNS";
    gateway_address_stops() = "it was told to stop";
    gateway_address_withdrawn(address, why) = "the gateway at {address} is withdrawn from DNS: {why}";
    gateway_unreported(name, address) =
        "gateway {name} has signed off, but {address} accepts users again, and no gateway reports for it";
    group_not_carried(group) = "no DNS name, gateway or driver carries {group}";
    group_not_ready(group, plane, why) = "{group} could not fail over to {plane} now: {why:clauses}; `biplane ready {group}` says what to do"
        => "{group} is not ready to fail over to {plane}: {why:clauses}; `biplane ready {group}` says what to do";
    listener_without_route(path, route) = "{path} is set up for the route `{route}`, which the configuration lacks";
    more_paths(count) = "{count} more paths";
    name_servers_only_at_site(zone, site) = "{zone} has no working name server outside site {site}";
    no_agent_on_standby(group, plane) = "no agent of {group} is registered on {plane}";
    observers_miss_standby(observers, plane, site) =
        "{observers} cannot confirm that {plane} is up, so too few health votes would remain without site {site}";
    path_behind(path, epoch) = "{path} still follows epoch {epoch}";
    path_check_fails(path, plane, address, why) = "{path} reaches {plane} at {address}, but the health check fails there: {why}";
    path_fell_back(path, count, other, plane) = "{path} sent {count} requests or connections to {other}, because {plane} did not serve them";
    path_knows_one_site(path, site) = "{path} reaches only controllers at site {site}, and would get no new route if that site failed";
    path_leads_to_other_plane(path, plane, address, other) = "for {path}, the address {address} of {plane} leads to {other}";
    path_not_checked(path, plane) = "{path} has reported no check of {plane}";
    path_plane_unknown(path, address, plane) = "{path} sends users to {address}, but no check shows that this is {plane}";
    path_requests_fail(path, failed, total, plane) = "at {path}, {failed} of {total} requests or connections failed on {plane}";
    path_silent(path) = "{path} has stopped reporting";
    path_unreachable(path, plane, address, why) = "{path} cannot reach {plane} at {address}: {why}";
    plane_not_healthy(plane, health) = "{plane} is not healthy: {health}";
    precheck_unreachable(to, why) = "precheck: users cannot reach {to}: {why:clauses}";
    public_endpoint_fails(endpoint, why) = "the public endpoint {endpoint} fails its check: {why}";
    public_endpoint_plane_unknown(endpoint, plane) = "the public endpoint {endpoint} answers, but no check shows that it leads to {plane}";
    receiver_unusable(controller, receiver, why) = "controller {controller} cannot deliver alarms to `{receiver}`: {why}";
    receivers_only_at_site(site) = "every receiver of alarms is at site {site}, so nobody would hear of its loss";
    route_broken(to, why) = "route changed, but not all users reach {to}: {why:clauses}"
        => "route changed, but not all users are served on {to}: {why:clauses}";
    route_not_carried(route) = "no gateway or driver carries the route {route}";
    route_not_verified(why) = "route changed, not verified: {why:clauses}";
    route_only_at_site(path, site, route) = "{path} is at site {site}, and nothing at another site takes its place for the route {route}";
    secondary_behind(name, zone, serial) = "secondary {name} still has serial {serial} of {zone}";
    secondary_not_notified(name, controller, why) = "controller {controller} cannot notify secondary {name}: {why}";
    secondary_silent(name, why) = "secondary {name} does not tell its serial: {why}";
    site_doubted(path, named, likely) = "{path} names the site {named}, but seems to be at {likely}";
    site_unknown(path, site) = "the site of {path} is unknown, so it may be lost with site {site}";
    standby_lags(plane, lag_ms, max_ms) = "{plane} is {lag_ms:lag} behind, and max_lag is {max_ms:span}";
    standby_service_stopped(path, plane) = "{path} cannot check {plane} while the service is stopped or fenced there";
    traffic_vanished(group, plane, requests) =
        "no request for {group} has reached a gateway for 30 s, soon after its move to {plane}; the minute before the move had {requests}. Open the site as a user, and check its DNS answer and its certificate";
    users_cut_off(group, plane, why) = "not all users of {group} reach {plane}, its active plane: {why:clauses}; `biplane ready {group}` says what to do"
        => "a path to {plane}, the active plane of {group}, is broken: {why:clauses}; \
            `biplane ready {group}` says what to do";
    verification_skipped() = "an operator skipped the verification";
}
