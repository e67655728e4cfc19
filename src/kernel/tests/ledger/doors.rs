//! Tests of the health checks for public endpoints (front doors). A gateway route either configures
//! its own check, or inherits the checks of its upstream service.

use biplane_kernel::health::Check;
use biplane_kernel::ledger::{GatewayRoute, PublicEndpointCheck};
use biplane_model::{CheckName, Endpoint, ExecProbe, HttpProbe, ProbeKind, ProbeTarget, TlsProbe};

use super::*;

fn at(host: &str, port: u16) -> Endpoint {
    Endpoint { host: host.to_owned(), port }
}

/// Returns a health check of `web` on both planes.
fn check(port: u16, kind: &ProbeKind) -> Check {
    let target = |host: &str| {
        std::sync::Arc::new(ProbeTarget {
            endpoint: at(host, port),
            kind: kind.clone(),
            timeout: Duration::from_millis(200),
        })
    };
    Check {
        targets: [(plane("east"), target("10.0.0.1")), (plane("west"), target("10.0.0.2"))].into(),
        interval: secs(1),
        fast_interval: secs(1),
        fall: 3,
        rise: 2,
        slow: None,
        keep_alive: false,
    }
}

fn cluster_with_checks(checks: &[(&str, u16, ProbeKind)], require: Require) -> Cluster {
    let mut cluster = cluster();
    let web = cluster.services.get_mut("web").expect("it is there");
    let named = |(name, port, kind): &(&str, u16, ProbeKind)| {
        (CheckName::new(name).expect("a name"), check(*port, kind))
    };
    (web.checks, web.require) = (checks.iter().map(named).collect(), require);
    cluster
}

fn route(public_endpoint: Endpoint) -> GatewayRoute {
    GatewayRoute {
        group: group("shop"),
        upstream: [(plane("east"), at("10.0.0.1", 443)), (plane("west"), at("10.0.0.2", 443))]
            .into(),
        front_door: Some(public_endpoint),
        door_check: None,
        more_servers: Default::default(),
        proxy_protocol: None,
    }
}

fn page(host: &str) -> ProbeKind {
    let path = "/healthz".to_owned();
    let host = host.to_owned();
    let status = (200, 299);
    ProbeKind::Http(HttpProbe {
        path,
        host,
        tls: true,
        tls_verify: true,
        status,
        ..HttpProbe::default()
    })
}

fn kinds(cluster: &Cluster, route: &GatewayRoute) -> Vec<ProbeKind> {
    let checks = cluster.door_checks(route, &plane("west"));
    assert!(checks.iter().all(|check| Some(&check.endpoint) == route.front_door.as_ref()));
    assert!(checks.iter().all(|check| check.timeout >= secs(1)), "the way is longer");
    checks.into_iter().map(|check| check.kind).collect()
}

#[test]
fn public_endpoint_inherits_checks_of_its_service() {
    let exec = ProbeKind::Exec(ExecProbe { program: "/c/x".to_owned(), args: Vec::new() });
    let tls = |days| TlsProbe {
        host: "shop.test".to_owned(),
        tls_verify: true,
        days,
        ..TlsProbe::default()
    };
    let all = [
        ("a", 443, ProbeKind::Tcp),
        ("b", 443, page("www.shop.test")),
        ("c", 443, ProbeKind::Tls(tls(14))),
        ("d", 443, exec.clone()),
        ("e", 9000, page("admin.test")),
    ];
    let public_endpoint = route(at("203.0.113.80", 443));
    assert_eq!(
        kinds(&cluster_with_checks(&all, Require::All), &public_endpoint),
        [page("www.shop.test")]
    );
    // With `Require::Any` the service is up although some checks fail, so any of them may be the
    // one that passes.
    let any = [page("www.shop.test"), ProbeKind::Tls(tls(0)), ProbeKind::Tcp];
    assert_eq!(kinds(&cluster_with_checks(&all, Require::Any), &public_endpoint), any);
    // Checks that run a program or use another port do not apply, which leaves a plain TCP check.
    let others = [("d", 443, exec), ("e", 9000, page("admin.test"))];
    assert_eq!(
        kinds(&cluster_with_checks(&others, Require::All), &public_endpoint),
        [ProbeKind::Tcp]
    );
}

#[test]
fn check_without_host_uses_public_name_and_plane_address() {
    let cluster = cluster_with_checks(&[("page", 443, page(""))], Require::All);
    let name = cluster
        .zones
        .values()
        .flat_map(|zone| &zone.names)
        .find(|name| name.group == group("shop"));
    let name = &name.expect("it has one").name;
    assert_eq!(kinds(&cluster, &route(at("203.0.113.80", 443))), [page(name), page("10.0.0.2")]);
    let public_endpoint = route(at("door.test", 8443));
    assert_eq!(kinds(&cluster, &public_endpoint), [page("door.test:8443"), page("10.0.0.2")]);
}

#[test]
fn explicit_public_endpoint_check_takes_precedence_and_needs_ruleset_8() {
    let mut cluster = cluster_with_checks(&[("page", 443, page(""))], Require::All);
    let own = PublicEndpointCheck { kind: page("own.test"), timeout: secs(3) };
    let public_endpoint =
        GatewayRoute { door_check: Some(Box::new(own)), ..route(at("203.0.113.80", 443)) };
    assert_eq!(kinds(&cluster, &public_endpoint), [page("own.test")]);
    let none = GatewayRoute { front_door: None, ..public_endpoint.clone() };
    assert!(cluster.door_checks(&none, &plane("west")).is_empty());
    let json = serde_json::to_string(&route(at("203.0.113.80", 443))).expect("writes");
    assert!(!json.contains("door_check"), "{json}");
    let needed = cluster.needs_ruleset();
    cluster.routes.insert(service("web"), route(at("203.0.113.80", 443)));
    assert_eq!(cluster.needs_ruleset(), needed);
    cluster.routes.insert(service("web"), public_endpoint);
    assert_eq!(cluster.needs_ruleset(), 8);
}

#[test]
fn plane_that_goes_down_or_up_revises_the_route_table_from_ruleset_12() {
    for (ruleset, reported) in [(11, false), (12, true)] {
        let mut cluster = cluster();
        cluster.routes.insert(service("web"), route(at("203.0.113.80", 443)));
        let mut book = TestLedger::with(cluster);
        book.forms.stop();
        book.log(vec![Command::Raise { ruleset }]);
        book.all_report("web=uu");
        for (observer, report, down, changes) in [
            (1, "web=ud", false, false),
            (2, "web=ud", true, true),
            (3, "web=ud", true, false),
            (1, "web=uu", true, false),
            (2, "web=uu", false, true),
        ] {
            let before = book.ledger.revision();
            book.report(observer, report);
            let expected = Vec::from_iter((down && reported).then(|| plane("west")));
            assert_eq!(testing::planes_down(&book.ledger, &group("shop")), expected);
            assert_eq!(book.ledger.revision() > before, changes && reported);
        }
    }
}
