//! Tests that a `gateway` token that is limited to `shop` has no say about the group `mail`.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_kernel::controller::*;
use biplane_kernel::ledger::{Cluster, GatewayRoute, Member, Role};
use biplane_kernel::zone::{CutOff, Fixed, Soa, ZoneName, ZoneSettings};
use biplane_model::*;
use serde_json::{Value, json};

use super::fixture::*;
use crate::Limits;

const LIMITED: &str = "shop-gateway-token";
const UNLIMITED: &str = "gateway-token";

fn zone(groups: &[&str]) -> ZoneSettings {
    let name = |group: &&str| ZoneName {
        name: format!("{group}.test"),
        group: GroupName::new(group).unwrap(),
        addresses: BTreeMap::new(),
        aliases: BTreeMap::new(),
        all_gateways: false,
    };
    let (mname, rname) = ("ns.test".to_owned(), "ops.test".to_owned());
    ZoneSettings {
        origin: "test".to_owned(),
        ttl: 5,
        soa: Soa { mname, rname, refresh: 60, retry: 10, expire: 3600, negative_ttl: 2 },
        name_servers: Vec::new(),
        names: groups.iter().map(name).collect(),
        fixed: Fixed::default(),
        cut_off: CutOff::ServeStale,
    }
}

/// Returns a node with a route for each of `shop` and `mail`, and DNS names for the groups `named`.
/// The gateway `mail-edge` carries `mail`.
fn node(named: &[&str]) -> Arc<Node> {
    let mut view = Arc::unwrap_or_clone(view(4, true));
    let mut cluster = Cluster::clone(view.cluster.as_ref().unwrap());
    let controller = Member {
        id: view.member,
        name: MemberName::new("a").unwrap(),
        site: SiteName::new("east").unwrap(),
        role: Role::default(),
        member_address: std::net::SocketAddr::from(([127, 0, 0, 1], 7410)).into(),
        api_address: None,
        dns_address: None,
    };
    cluster.members.insert(controller.id, controller);
    for name in ["shop", "mail"] {
        let route = GatewayRoute {
            group: GroupName::new(name).unwrap(),
            upstream: BTreeMap::new(),
            more_servers: BTreeMap::new(),
            front_door: None,
            proxy_protocol: None,
            door_check: None,
        };
        cluster.routes.insert(ServiceName::new(name).unwrap(), route);
    }
    cluster.zones.insert("test".to_owned(), zone(named));
    view.cluster = Some(Arc::new(cluster));
    let carried = [(GroupName::new("mail").unwrap(), Epoch { generation: 1, counter: 1 })].into();
    view.gateways =
        Arc::new([(GatewayName::new("mail-edge").unwrap(), (carried, Moment::ZERO))].into());
    let node = Node::new();
    node.show(Arc::new(view));
    node
}

async fn send(server: &Server, token: &str, method: &str, path: &str, body: &Value) -> RawResponse {
    let headers = [&format!("authorization: Bearer {token}"), "content-type: application/json"];
    bare_request(server.address, method, path, &headers, body.to_string().as_bytes()).await
}

/// Returns a report that says the same about each of `groups`.
fn report(gateway: &str, groups: &[&str]) -> Value {
    json!({
        "gateway": gateway, "incarnation": 1, "connections_failed": 0,
        "groups": each(groups, json!("1.1")),
        "lost": each(groups, json!(2)),
        "traffic": each(groups, json!({ "epoch": "1.1", "planes": {} })),
        "users": each(groups, json!([])),
    })
}

/// Returns a path report that says the same about each of `groups` and its route.
fn path_report(gateway: &str, groups: &[&str]) -> Value {
    let totals = json!({ "epoch": "1.1", "planes": {} });
    json!({
        "gateway": gateway, "incarnation": 1, "sequence": 1, "kind": "gateway",
        "routes": each(groups, json!({ "planes": {}, "has_passed": true })),
        "http_routes": groups,
        "users": each(groups, json!({ "epoch": "1.1", "busy": true, "planes": {} })),
        "mirrored": each(groups, json!({ "totals": totals, "recent": CopyCounts::default() })),
    })
}

fn each(keys: &[&str], value: Value) -> Value {
    keys.iter().map(|key| (*key, value.clone())).collect()
}

#[tokio::test]
async fn reports_keep_only_groups_of_token() {
    let both = ["shop", "mail"];
    for (token, kept) in [(LIMITED, &both[..1]), (UNLIMITED, &both[..])] {
        let node = node(&[]);
        let server = start(&node, Limits::default()).await;
        let put = async |path, body| send(&server, token, "PUT", path, &body).await.status;
        assert_eq!(put("/v1/gateways/gw", report("gw", &both)).await, 204);
        assert_eq!(put("/v1/gateways/gw/paths", path_report("gw", &both)).await, 200);
        for route in both {
            let hint = json!({ "gateway": "gw", "route": route, "plane": "east" });
            assert_eq!(send(&server, token, "POST", "/v1/hints", &hint).await.status, 204);
        }
        let expected: GatewayReport = serde_json::from_value(report("gw", kept)).unwrap();
        let credential = PrincipalName::new(token.trim_end_matches("-token")).ok();
        let expected = GatewayReport { credential: credential.clone(), ..expected };
        assert_eq!(*node.reports.lock().unwrap(), [expected]);
        let expected: CarrierReport = serde_json::from_value(path_report("gw", kept)).unwrap();
        assert_eq!(*node.paths.lock().unwrap(), [CarrierReport { credential, ..expected }]);
        let hints = node.hints.lock().unwrap();
        assert_eq!(hints.iter().map(|hint| hint.route.as_str()).collect::<Vec<_>>(), kept);
    }
}

#[tokio::test]
async fn limited_token_cannot_report_under_name_of_another_groups_gateway() {
    let node = node(&[]);
    let server = start(&node, Limits::default()).await;
    for (path, body) in [
        ("/v1/gateways/mail-edge", report("mail-edge", &[])),
        ("/v1/gateways/mail-edge/paths", path_report("mail-edge", &["shop"])),
    ] {
        let problem = send(&server, LIMITED, "PUT", path, &body).await.problem(403);
        assert!(problem.contains("carries the group `mail`"), "{problem}");
    }
    assert!(node.reports.lock().unwrap().is_empty() && node.paths.lock().unwrap().is_empty());
    let signs_off = report("mail-edge", &[]);
    assert_eq!(
        send(&server, UNLIMITED, "PUT", "/v1/gateways/mail-edge", &signs_off).await.status,
        204
    );
}

#[tokio::test]
async fn name_table_is_relayed_only_by_token_for_all_named_groups() {
    for (token, named, is_taken) in [
        (LIMITED, &["shop"][..], true),
        (LIMITED, &["shop", "mail"], false),
        (UNLIMITED, &["shop", "mail"], true),
    ] {
        let node = node(named);
        let server = start(&node, Limits::default()).await;
        let body = json!({ "revision": 9, "table": NameTable::default() });
        let answer = send(&server, token, "PUT", "/v1/gateways/gw/names", &body).await;
        assert_eq!(answer.json()["wanted"], is_taken, "{token}, {named:?}");
        assert_eq!(node.relayed.lock().unwrap().len(), usize::from(is_taken));
    }
}
