//! Runs HAProxy and nginx with the snippets of the guides on separate hosts, and checks that they
//! follow a switchover.

use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Do, InputOf, Page, Until};
use super::tour::run_tour;

const START: Step = Do(". \"$TESTS/shop.sh\" && . \"$TESTS/proxies.sh\" && create_cluster");

/// HAProxy on `front` follows the route through a local gateway. HAProxy on `balancer` is in front
/// of the gateways `edge-1` and `edge-2`.
pub(super) const HAPROXY: &[&[Step]] = &[&[
    START,
    Do("connect_hosts east=192.0.2.20 west=198.51.100.20 front=203.0.113.70 \
        balancer=203.0.113.80 edge-1=203.0.113.81 edge-2=203.0.113.82"),
    Page("gateways"),
    InputOf("frontend web", "start_haproxy_planes"),
    Do("route_to_https 443 443 && start_controllers"),
    Do("start_gateway front web 127.0.0.1:7480 && front=$!"),
    Do("start_gateway edge-1 web 0.0.0.0:443 'proxies = [\"203.0.113.80/32\"]' && edge=$!"),
    Do("start_gateway edge-2 web 0.0.0.0:443 'proxies = [\"203.0.113.80/32\"]'"),
    Until("healthy 1"),
    InputOf(
        "backend web",
        "sed '1 i frontend users\\nbind :443\\ndefault_backend web' | start_haproxy front tcp",
    ),
    InputOf("listen web", "start_haproxy balancer tcp"),
    Until("servers 203.0.113.70 'east UP L7OK west DOWN L7STS'"),
    Until("servers 203.0.113.80 'edge-1 UP L7OK edge-2 UP L7OK'"),
    Until("answers https://203.0.113.70 'east 203.0.113.70'"),
    Until("answers https://203.0.113.80 \"east $client\""),
    Do("biplane switch shop"),
    Until("answers https://203.0.113.70 'west 203.0.113.70'"),
    Until("answers https://203.0.113.80 \"west $client\""),
    Do("kill $edge $front"),
    Until("servers 203.0.113.70 'east DOWN L4CON west DOWN L4CON'"),
    Until("servers 203.0.113.80 'edge-1 DOWN L4CON edge-2 UP L7OK'"),
    Until("answers https://203.0.113.80 \"west $client\""),
]];

#[test]
#[ignore = "needs namespaces, haproxy, curl and openssl"]
fn haproxy_follows_switchover_and_receives_client_address() {
    in_own_namespaces(|| run_tour(HAPROXY, &["haproxy", "curl", "openssl"]));
}

/// nginx on `front` sends requests to a local gateway. nginx on `by-name` resolves the group's name
/// at the controllers.
pub(super) const NGINX: &[&[Step]] = &[&[
    START,
    Do("connect_hosts east=192.0.2.20 west=198.51.100.20 front=203.0.113.70 \
        by-name=203.0.113.71 edge-1=203.0.113.81"),
    Page("dns"),
    InputOf("name_servers", "sed '/^name_servers/ a ttl = 1' >> prod/cluster.toml"),
    Page("gateways"),
    InputOf("real_ip_header", "start_nginx_planes"),
    Do("route_to_https 8443 8443 && add_route plain 80 && start_controllers"),
    Do("start_gateway front plain 127.0.0.1:7480 && start_gateway edge-1 web 0.0.0.0:443"),
    InputOf("127.0.0.1:7480", "start_nginx front <<< \"server { listen 80; $(cat) }\""),
    InputOf("set $active", "start_nginx by-name <<< \"server { listen 80; $(cat) }\""),
    Until("healthy 1"),
    Until("answers https://203.0.113.81 \"east $client\""),
    Until("answers http://203.0.113.70 'east 203.0.113.70'"),
    Until("answers http://203.0.113.71 'east 203.0.113.71'"),
    Do("biplane switch shop"),
    Until("answers https://203.0.113.81 \"west $client\""),
    Until("answers http://203.0.113.70 'west 203.0.113.70'"),
    Until("answers http://203.0.113.71 'west 203.0.113.71'"),
]];

#[test]
#[ignore = "needs namespaces, nginx, curl and openssl"]
fn nginx_follows_switchover_and_receives_client_address() {
    in_own_namespaces(|| run_tour(NGINX, &["nginx", "curl", "openssl"]));
}
