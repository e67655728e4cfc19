//! Tests the four pull interfaces for each group state and each freshness of the routes.

mod haproxy;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use biplane_kernel::ledger::GatewayRoute;
use biplane_model::{Endpoint, Epoch, GroupName, PlaneName, Route, ServiceName};
use biplane_net::names::Names;
use proptest::prelude::*;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use super::limits::{MAX_PER_ADDRESS, SUSPENSION_GAP};
use super::server::{Outcome, ServedRoutes};
use super::*;

const OVERLAP: Duration = Duration::from_secs(3);
const LEASE: Duration = Duration::from_secs(5);

fn plane(name: &str) -> PlaneName {
    PlaneName::new(name).unwrap()
}

fn shared(on: &str, counter: u64, share: u8) -> Placement {
    let route = Route { share, ..Route::whole(plane(on), Epoch { generation: 1, counter }) };
    Placement { route, lease: None, cut: false }
}

fn exclusive(on: &str, counter: u64, lease: Option<&str>) -> Placement {
    let lease = Lease { plane: lease.map(plane), length: Some(LEASE) };
    Placement { lease: Some(lease), ..shared(on, counter, 0) }
}

/// Returns a table with the group `shop` and the route `web`, in configuration 4.
fn table_with(group: Placement, west: &str) -> Table {
    let endpoint = |text: &str| Endpoint::try_from(text.to_owned()).unwrap();
    let shop = GroupName::new("shop").unwrap();
    let upstream = [(plane("east"), endpoint("192.0.2.20:443")), (plane("west"), endpoint(west))];
    let route = GatewayRoute {
        group: shop.clone(),
        upstream: upstream.into(),
        front_door: None,
        more_servers: BTreeMap::new(),
        proxy_protocol: None,
        door_check: None,
    };
    let routes = Arc::new(BTreeMap::from([(ServiceName::new("web").unwrap(), route)]));
    Table::new([plane("east"), plane("west")], (4, routes), [(shop, group)].into())
}

fn table(group: Placement) -> Table {
    table_with(group, "[2001:db8::20]:8080")
}

fn known(table: Table, stale: Option<Duration>) -> ServedRoutes {
    ServedRoutes { table: Arc::new(table), stale }
}

fn agent_says(known: &ServedRoutes, now: Instant) -> [String; 2] {
    ["shop/east", " Shop/WEST\r"].map(|line| agent::answer(Some(known), line, OVERLAP, now).1)
}

fn statuses(known: &ServedRoutes) -> [u16; 2] {
    ["shop/east", "shop/west"].map(|path| health::answer(known, path).unwrap().status().as_u16())
}

fn traefik_gets(known: &ServedRoutes, query: &str) -> Result<Value, u16> {
    let answer = traefik::Options::parse(query).and_then(|it| traefik::answer(known, &it));
    answer.map_err(|refusal| refusal.0.as_u16())
}

async fn envoy_gets(table: &Table, request: Value) -> Result<Value, u16> {
    let dir = tempfile::tempdir().unwrap();
    let hosts = dir.path().join("hosts");
    let resolv = dir.path().join("resolv.conf");
    std::fs::write(&hosts, "198.51.100.1 west.test\n198.51.100.2 west.test\n").unwrap();
    let names = Names::of_files(hosts, resolv, 0);
    let request = envoy::Request::parse(request.to_string().as_bytes());
    let request = request.map_err(|refusal| refusal.0.as_u16())?;
    envoy::answer(table, &request, &names).await.map_err(|refusal| refusal.0.as_u16())
}

#[test]
fn group_state_determines_health_status_and_agent_reply() {
    let cut = Placement { cut: true, ..shared("west", 7, 0) };
    for (group, status, words) in [
        (shared("east", 7, 0), [200, 503], ["up ready 100%", "up drain"]),
        (shared("east", 7, 25), [200, 200], ["up ready 75%", "up ready 25%"]),
        (cut, [503, 200], ["down", "up ready 100%"]),
        (exclusive("east", 7, Some("east")), [200, 503], ["up ready 100%", "down"]),
        (exclusive("east", 7, None), [503, 503], ["down", "down"]),
        (exclusive("east", 7, Some("west")), [503, 503], ["down", "down"]),
    ] {
        let known = known(table(group), None);
        assert_eq!(statuses(&known), status, "{known:?}");
        assert_eq!(agent_says(&known, Instant::now()), words.map(|it| format!("{it} #epoch 1.7")));
    }
}

#[test]
fn haproxy_keeps_old_plane_of_shared_group_during_overlap() {
    let now = Instant::now();
    let before = table(shared("east", 7, 0));
    let moved = table(shared("west", 8, 0)).after(&before, Some(now));
    let moved = known(table(shared("west", 8, 0)).after(&moved, Some(now + OVERLAP)), None);
    assert_eq!(agent_says(&moved, now), ["up ready 1% #epoch 1.8", "up ready 100% #epoch 1.8"]);
    assert_eq!(agent_says(&moved, now + OVERLAP)[0], "up drain #epoch 1.8");
    let caught_up = known(table(shared("west", 8, 0)).after(&before, None), None);
    assert_eq!(agent_says(&caught_up, now)[0], "up drain #epoch 1.8");
    let exclusive =
        known(table(exclusive("west", 8, Some("west"))).after(&before, Some(now)), None);
    assert_eq!(agent_says(&exclusive, now)[0], "down #epoch 1.8");
}

#[test]
fn keep_maint_replies_have_no_administrative_state() {
    let now = Instant::now();
    let before = table(shared("east", 7, 0));
    for (table, words) in [
        (before.clone(), ["up 100%", "up 0%"]),
        (table(shared("east", 7, 25)), ["up 75%", "up 25%"]),
        (table(shared("west", 7, 0)).after(&before, Some(now)), ["up 1%", "up 100%"]),
        (table(exclusive("east", 7, Some("east"))), ["up 100%", "down"]),
    ] {
        let known = known(table, None);
        let output = ["shop/east keep-maint", "shop/west  Keep-Maint\r"]
            .map(|line| agent::answer(Some(&known), line, OVERLAP, now).1);
        assert_eq!(output, words.map(|it| format!("{it} #epoch 1.7")));
    }
}

#[test]
fn table_never_returns_to_older_epoch() {
    let table = table(shared("east", 7, 0)).after(&table(shared("west", 8, 0)), None);
    assert_eq!(statuses(&known(table, None)), [503, 200]);
}

#[test]
fn stale_controller_withholds_routes_but_keeps_health_url_up() {
    let stale = known(table(shared("east", 7, 0)), Some(Duration::MAX));
    assert_eq!(statuses(&stale), [200, 503]);
    assert!(agent_says(&stale, Instant::now()).iter().all(|words| words.starts_with('#')));
    assert_eq!(traefik_gets(&stale, ""), Err(503));
    assert!(traefik_gets(&stale, "stale=true").is_ok());
}

#[test]
fn stale_controller_reports_exclusive_plane_up_only_within_lease() {
    let mut group = exclusive("east", 7, Some("east"));
    assert_eq!(statuses(&known(table(group.clone()), Some(LEASE))), [200, 503]);
    assert_eq!(statuses(&known(table(group.clone()), Some(2 * LEASE))), [503, 503]);
    group.lease = Some(Lease { plane: Some(plane("east")), length: None });
    assert_eq!(statuses(&known(table(group), Some(Duration::MAX))), [200, 503]);
}

#[test]
fn traefik_gets_weights_schemes_and_the_epoch() {
    let shifted = known(table(shared("east", 7, 25)), None);
    let all = traefik_gets(&shifted, "").unwrap();
    let weights =
        json!([{ "name": "web_east", "weight": 75 }, { "name": "web_west", "weight": 25 }]);
    assert_eq!(all["http"]["services"]["web"]["weighted"]["services"], weights);
    assert_eq!(all["tcp"]["services"]["web"]["weighted"]["services"], weights);
    let balancer = |all: &Value, name: &str| all["http"]["services"][name]["loadBalancer"].clone();
    assert_eq!(balancer(&all, "web_east")["servers"][0]["url"], "https://192.0.2.20:443");
    assert_eq!(balancer(&all, "web_west")["servers"][0]["url"], "http://[2001:db8::20]:8080");
    let headers = &all["http"]["middlewares"]["web_epoch"]["headers"]["customRequestHeaders"];
    assert_eq!(headers["Biplane-Epoch"], "1.7");
    let tls = traefik_gets(&shifted, "routes=web&https=Web&transport=planes%40file").unwrap();
    let server = json!({ "url": "https://[2001:db8::20]:8080" });
    let due = json!({ "servers": [server], "serversTransport": "planes@file" });
    assert_eq!(balancer(&tls, "web_west"), due);
    for (query, status) in [("routes=wbe", 404), ("https=", 404), ("route=web", 400)] {
        assert_eq!(traefik_gets(&shifted, query), Err(status), "{query}");
    }
    let empty = Table { routes: Arc::default(), ..table(shared("east", 7, 0)) };
    assert_eq!(traefik_gets(&known(empty, None), ""), Err(404));
}

#[tokio::test]
async fn envoy_and_traefik_keep_one_plane_of_a_fenced_group() {
    let fenced = known(table(exclusive("east", 7, None)), None);
    let services = &traefik_gets(&fenced, "").unwrap()["tcp"]["services"]["web"]["weighted"];
    assert_eq!(services["services"], json!([{ "name": "web_east", "weight": 100 }]));
    let answer = envoy_gets(&fenced.table, json!({ "resource_names": ["web"] })).await.unwrap();
    assert_eq!(answer["resources"][0]["endpoints"].as_array().unwrap().len(), 1);
}

#[tokio::test]
async fn envoy_never_gets_older_version_than_it_has() {
    let table = table(shared("east", 10, 0));
    for (has, answered) in [
        ("", true),
        ("of another server", true),
        ("web:1.9:9", true),
        ("web:1.10:4", true),
        ("web-2:3.1:1", true),
        ("web:1.10:5", false),
        ("api:1.1:1,web:1.11:4", false),
        ("web:2.1:1", false),
        ("web:1.11:3,web=shop", false),
        ("web:1.10:4,web=shop", true),
        // Envoy has the route with another group. The generation and the configuration decide then,
        // and the epoch's counter does not.
        ("web:1.393:3,web=api", true),
        ("web:1.2:5,web=api", false),
        ("web:2.1:1,web=api", false),
        ("web-2:1.1:3,web-2=api,web:1.11:3,web=shop", false),
    ] {
        let answer =
            envoy_gets(&table, json!({ "versionInfo": has, "resourceNames": ["web"] })).await;
        let due = if answered { Ok(json!("web:1.10:4,web=shop")) } else { Err(503) };
        assert_eq!(answer.map(|answer| answer["version_info"].clone()), due, "{has}");
    }
    assert_eq!(envoy_gets(&table, json!({ "resource_names": ["web", "api"] })).await, Err(404));
    assert_eq!(envoy_gets(&table, json!({})).await, Err(400));
}

#[tokio::test]
async fn plane_share_is_split_among_resolved_addresses() {
    let table = table_with(shared("east", 7, 25), "west.test:443");
    let answer = envoy_gets(&table, json!({ "resource_names": ["web"] })).await.unwrap();
    let mut found = Vec::new();
    for locality in answer["resources"][0]["endpoints"].as_array().unwrap() {
        for endpoint in locality["lb_endpoints"].as_array().unwrap() {
            let address = &endpoint["endpoint"]["address"]["socket_address"]["address"];
            found.push(json!([
                locality["load_balancing_weight"],
                address,
                endpoint["load_balancing_weight"]
            ]));
        }
    }
    let due = json!([[75, "192.0.2.20", 150], [25, "198.51.100.1", 25], [25, "198.51.100.2", 25]]);
    assert_eq!(Value::from(found), due);
}

fn snapshot(on: &str, standing: Standing) -> Snapshot {
    Snapshot { table: Some(Arc::new(table(shared(on, 7, 0)))), standing, taken: Instant::now() }
}

async fn agent_listener(first: Snapshot, allows: bool) -> (watch::Sender<Snapshot>, SocketAddr) {
    let (sender, snapshots) = watch::channel(first);
    let allows = Box::new(move |_| allows);
    let interfaces = Interfaces::new(snapshots, allows, OVERLAP, Names::of_servers(&[]));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(interfaces.serve_agent_check(listener));
    (sender, address)
}

async fn ask(address: SocketAddr, line: &str) -> String {
    let mut stream = TcpStream::connect(address).await.unwrap();
    let mut answer = String::new();
    // A refused connection may be reset.
    let _ = stream.write_all(line.as_bytes()).await;
    let _ = stream.read_to_string(&mut answer).await;
    answer
}

#[tokio::test]
async fn request_after_suspension_waits_for_confirmed_route() {
    let suspended =
        Snapshot { taken: Instant::now() - SUSPENSION_GAP, ..snapshot("east", Standing::Current) };
    let (sender, address) = agent_listener(suspended, true).await;
    // Omit the line break, as many `agent-send` settings do.
    let asked = tokio::spawn(ask(address, "shop/west"));
    for next in [snapshot("east", Standing::Checking), snapshot("west", Standing::Current)] {
        tokio::time::sleep(Duration::from_millis(100)).await;
        sender.send_replace(Snapshot { taken: Instant::now(), ..next });
    }
    assert_eq!(asked.await.unwrap(), "up ready 100% #epoch 1.7\n");
}

#[tokio::test]
async fn disallowed_or_over_limit_client_is_disconnected() {
    let (_sender, closed) = agent_listener(snapshot("east", Standing::Current), false).await;
    assert_eq!(ask(closed, "shop/east\n").await, "");
    let (_sender, open) = agent_listener(snapshot("east", Standing::Current), true).await;
    let mut idle = Vec::new();
    for _ in 0..MAX_PER_ADDRESS {
        idle.push(TcpStream::connect(open).await.unwrap());
        tokio::task::yield_now().await;
    }
    assert_eq!(ask(open, "shop/east\n").await, "");
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: proptest::test_runner::RngSeed::Fixed(35),
        ..ProptestConfig::default()
    })]

    #[test]
    fn invalid_agent_line_gets_comment_only_reply(line in "(shop|east|up|[/ #%\r]|\\PC){0,8}") {
        let known = known(table(shared("east", 7, 0)), None);
        let (outcome, words) = agent::answer(Some(&known), &line, OVERLAP, Instant::now());
        prop_assert_eq!(outcome == Outcome::Invalid, words.starts_with('#'));
        prop_assert_eq!(outcome == Outcome::Answered, line.trim().trim_matches('/') == "shop/east");
        prop_assert!(!words.contains(['\r', '\n']));
    }

    #[test]
    fn any_traefik_query_is_refused_or_includes_service(query in "(routes|https|stale|transport|web|true|[=&,%]|\\PC){0,8}") {
        if let Ok(all) = traefik_gets(&known(table(shared("east", 7, 0)), None), &query) {
            prop_assert!(all["http"]["services"]["web"].is_object());
        }
    }
}

#[test]
fn traefik_gets_every_server_of_a_plane() {
    let mut table = table(shared("east", 1, 0));
    let second = Endpoint { host: "192.0.2.21".to_owned(), port: 80 };
    let route = Arc::make_mut(&mut table.routes).get_mut("web").unwrap();
    route.more_servers.insert(plane("east"), vec![second]);
    let answer = traefik_gets(&known(table, None), "").unwrap();
    let servers = |kind: &str| &answer[kind]["services"]["web_east"]["loadBalancer"]["servers"];
    assert_eq!(servers("http")[1]["url"], "http://192.0.2.21:80");
    assert_eq!(servers("tcp")[1]["address"], "192.0.2.21:80");
}
