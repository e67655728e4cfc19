//! Tests of `/v1/config` over real sockets.

use biplane_kernel::controller::*;
use biplane_kernel::ledger::Change;

use super::fixture::*;
use crate::Limits;
use crate::limits::{CONFIG_BYTES, CONFIG_DIFF_BYTES};

const PATH: &str = "/v1/config";
const JSON: &str = "content-type: application/json";
const MATCH: &str = "if-match: \"3\"";

fn plan() -> ConfigPlan {
    let is = Some("west".into());
    let change = Change { path: "groups.shop.home".to_owned(), is, ..Change::default() };
    ConfigPlan {
        version: 3,
        changes: vec![change],
        all: 1,
        removals: Some(vec!["service cart".to_owned()]),
        notes: Vec::new(),
        in_force: false,
        obstacle: None,
    }
}

#[tokio::test]
async fn configuration_reaches_kernel_intact_and_version_is_returned() {
    let node = Node::with_table(4, "east");
    node.reply(Some(Response::Configured { version: 4, changed: true }));
    let server = start(&node, Limits::default()).await;
    let body = br#"{"text":"good","reason":"a new shop"}"#;
    let answer = request(server.address, "PUT", PATH, &[JSON, MATCH], body).await;
    assert_eq!(answer.status, 200, "{answer:?}");
    assert_eq!(answer.header("etag"), Some("\"4\""));
    assert_eq!(answer.json(), serde_json::json!({"version": 4, "changed": true}));
    let (principal, action) = node.asked.lock().unwrap().remove(0);
    let Action::Configure(operation) = action else { panic!("{action:?}") };
    assert_eq!(
        (principal.as_str(), operation.text.as_str(), operation.base),
        ("ann", "good", Some(3))
    );
    assert_eq!((operation.dry_run, operation.reason.as_str()), (false, "a new shop"));
}

#[tokio::test]
async fn config_dry_run_needs_no_if_match_and_returns_changes() {
    let node = Node::with_table(4, "east");
    node.reply(Some(Response::ConfigPlan(plan())));
    let server = start(&node, Limits::default()).await;
    let body = br#"{"text":"good","dry_run":true}"#;
    let answer = request(server.address, "PUT", PATH, &[JSON], body).await;
    assert_eq!(answer.status, 200, "{answer:?}");
    assert_eq!(serde_json::from_str::<ConfigPlan>(&answer.body).unwrap(), plan());
}

#[tokio::test]
async fn config_change_requires_if_match_with_version() {
    let node = Node::with_table(4, "east");
    let server = start(&node, Limits::default()).await;
    let good = br#"{"text":"good"}"#;
    let problem = request(server.address, "PUT", PATH, &[JSON], good).await.problem(428);
    assert!(problem.contains("ETag"), "{problem}");
    request(server.address, "PUT", PATH, &[JSON, "if-match: *"], good).await.problem(428);
    for bad in ["if-match: 3", "if-match: \"x\"", "if-match: \"1.7\"", "if-match: \"-1\""] {
        request(server.address, "PUT", PATH, &[JSON, bad], good).await.problem(400);
    }
    assert!(node.asked.lock().unwrap().is_empty());
}

#[tokio::test]
async fn non_canonical_config_version_is_rejected() {
    let server = start(&Node::with_table(4, "east"), Limits::default()).await;
    for tag in ["\"03\"", "\"+3\"", "3", "\"3.0\""] {
        let header = format!("if-match: {tag}");
        let body = br#"{"text":"good"}"#;
        request(server.address, "PUT", PATH, &[JSON, &header], body).await.problem(400);
    }
}

#[tokio::test]
async fn invalid_configuration_is_rejected_with_its_errors() {
    let node = Node::with_table(4, "east");
    let server = start(&node, Limits::default()).await;
    let put = async |body: &[u8]| request(server.address, "PUT", PATH, &[JSON, MATCH], body).await;
    let problem = put(br#"{"text":"bad"}"#).await.problem(422);
    assert!(problem.contains("`bad` is not good"), "{problem}");
    put(b"{}").await.problem(422);
    put(br#"{"text":"good","reason":"two\nlines"}"#).await.problem(422);
    put(br#"{"text":"good","force":true}"#).await.problem(422);
    assert!(node.asked.lock().unwrap().is_empty());
}

#[tokio::test]
async fn config_body_size_limit_is_exact() {
    let node = Node::with_table(4, "east");
    node.reply(Some(Response::Configured { version: 4, changed: true }));
    let server = start(&node, Limits::default()).await;
    let text = br#"{"text":"good"}"#;
    let mut body = vec![b' '; CONFIG_BYTES];
    body[..text.len()].copy_from_slice(text);
    assert_eq!(request(server.address, "PUT", PATH, &[JSON, MATCH], &body).await.status, 200);
    body.push(b' ');
    request(server.address, "PUT", PATH, &[JSON, MATCH], &body).await.problem(413);
}

#[tokio::test]
async fn stale_configuration_refusal_returns_412() {
    let node = Node::with_table(4, "east");
    let server = start(&node, Limits::default()).await;
    let why = "because so".to_owned();
    let next = "do this".to_owned();
    let kind = RefusalKind::StaleConfiguration;
    node.reply(Some(Response::Refused(Refusal { kind, why: why.into(), next })));
    let answer = request(server.address, "PUT", PATH, &[JSON, MATCH], br#"{"text":"good"}"#).await;
    answer.problem(412);
    assert_eq!(answer.json()["type"], "urn:biplane:problem:stale-configuration");
}

#[tokio::test]
async fn config_reads_fail_while_cluster_has_no_configuration() {
    let node = Node::with_table(4, "east");
    let server = start(&node, Limits::default()).await;
    request(server.address, "GET", PATH, &[], b"").await.problem(503);
    request(server.address, "GET", "/v1/config/7", &[], b"").await.problem(404);
    request(server.address, "GET", "/v1/config/x", &[], b"").await.problem(404);
}

#[tokio::test]
async fn readers_may_compare_a_configuration_but_not_apply_it() {
    let node = Node::with_table(4, "east");
    node.reply(Some(Response::ConfigPlan(plan())));
    let server = start(&node, Limits::default()).await;
    let put = async |role: &str, body: &[u8]| {
        let token = format!("authorization: Bearer {role}-token");
        bare_request(server.address, "PUT", PATH, &[&token, JSON, MATCH], body).await
    };
    let mut dry = br#"{"text":"good","dry_run":true}"#.to_vec();
    put("gateway", &dry).await.problem(403);
    dry.resize(CONFIG_DIFF_BYTES, b' ');
    for role in ["viewer", "proposer", "operator"] {
        put(role, br#"{"text":"good"}"#).await.problem(403);
        put(role, br#"{"text":"good","dry_run":true,"dry_run":false}"#).await.problem(403);
        assert!(node.asked.lock().unwrap().is_empty());
        assert_eq!(put(role, &dry).await.status, 200);
        node.asked.lock().unwrap().clear();
    }
    dry.push(b' ');
    put("viewer", &dry).await.problem(413);
}
