//! Tests of authentication and authorization: each route with each role, over real sockets.
//!
//! A route here is a method and a path of the API. The role `proposer` may only propose a planned
//! switchover, for an operator to approve.

use std::collections::BTreeSet;
use std::sync::Arc;

use biplane_kernel::controller::*;
use biplane_kernel::ledger::{Command, Envelope, FORMAT, Ledger, RULESET, RequestKey, TokenChange};
use biplane_model::*;

use super::fixture::*;
use crate::{Limits, ROUTES, roles_page};

fn with_token(token: &str) -> String {
    format!("authorization: Bearer {token}")
}

/// Fills the parameters of a route's path with `shop`.
fn filled(path: &str) -> String {
    let parts = path.split('/').map(|part| if part.starts_with('{') { "shop" } else { part });
    parts.collect::<Vec<_>>().join("/")
}

#[tokio::test]
async fn each_route_allows_exactly_its_listed_roles() {
    let node = Node::with_table(4, "east");
    let limits = Limits { failed_logins: 1_000, ..Limits::default() };
    let server = start(&node, limits).await;
    for row in ROUTES.iter() {
        let path = filled(row.path);
        let ask = async |header: &str| raw_request(server.address, row.method, &path, header).await;
        let stranger = ask("x-none: 1").await;
        assert_eq!(stranger == 401, !row.roles.is_empty(), "{row:?} without a token: {stranger}");
        for role in AccessRole::ALL {
            let status = ask(&with_token(&format!("{role}-token"))).await;
            let may = row.roles.is_empty() || row.roles.contains(&role);
            assert_eq!(status != 403, may, "{row:?} as {role}: {status}");
            // The fixture has no single sign-on.
            let may_lack = row.path.contains('{')
                || (row.path.starts_with("/v1/login/") && row.problems.contains(&404));
            assert!(status != 401 && status != 404 || may_lack, "{row:?}: {status}");
            assert_ne!(status, 405, "{row:?} is not in the router");
        }
    }
}

/// After the role check of the route, the action itself is authorized. The API marks a request from
/// a proposer before it passes the request to the kernel.
#[tokio::test]
async fn proposer_cannot_force_or_override_and_is_marked_for_kernel() {
    let node = Node::with_table(4, "east");
    let server = start(&node, Limits::default()).await;
    let propose = async |token: &str, body: &str| {
        let headers = [&with_token(token), "content-type: application/json", "if-match: *"];
        bare_request(server.address, "POST", "/v1/groups/shop/propose", &headers, body.as_bytes())
            .await
    };
    for body in [r#"{"kind":"forced"}"#, r#"{"override":["rule"]}"#] {
        assert!(propose("proposer-token", body).await.problem(403).contains("planned switchover"));
    }
    propose("viewer-token", "[true]").await.problem(422);
    propose("viewer-token", r#"{"dry_run":true,"typo":1}"#).await.problem(422);
    assert!(node.asked.lock().unwrap().is_empty(), "nothing reached the kernel");
    for token in ["proposer-token", "operator-token"] {
        propose(token, "{}").await;
    }
    let marked =
        |(_, action): &(String, Action)| matches!(action, Action::Switch(it) if it.proposer);
    assert_eq!(node.asked.lock().unwrap().iter().map(marked).collect::<Vec<_>>(), [true, false]);
}

#[test]
fn roles_page_matches_route_table() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/roles.md");
    if std::env::var_os("REWRITE").is_some() {
        std::fs::write(path, roles_page()).expect("docs/reference can be written");
    }
    assert_eq!(std::fs::read_to_string(path).expect("the page"), roles_page());
}

#[tokio::test]
async fn scoped_token_acts_only_on_its_groups() {
    let node = Node::with_table(4, "east");
    let server = start(&node, Limits::default()).await;
    let token = with_token("shop-token");
    let headers = [token.as_str(), "content-type: application/json", "if-match: *"];
    let ask = async |path: &str, body: &[u8]| {
        bare_request(server.address, "POST", path, &headers, body).await
    };
    let on = br#"{"on":true}"#;
    assert_eq!(ask("/v1/groups/shop/freeze", on).await.status, 204);
    assert_ne!(ask("/v1/groups/shop/switch", b"{}").await.status, 403);
    for (path, body) in [
        ("/v1/groups/mail/freeze", &on[..]),
        ("/v1/groups/mail/switch", b"{}"),
        ("/v1/groups/m%61il/switch", b"{}"),
        ("/v1/freeze", on),
        ("/v1/planes/west/drain", on),
    ] {
        let problem = ask(path, body).await.problem(403);
        assert!(problem.contains("may act on shop only"), "{problem}");
    }
    for (_, action) in node.asked.lock().unwrap().iter() {
        assert!(!format!("{action:?}").contains("mail"), "{action:?}");
    }
}

/// Returns a view whose ledger has tokens: `op` may operate, `old` has expired, and `gone` and the
/// name `viewer` are revoked.
fn view_with_tokens() -> Arc<View> {
    let mut ledger = Ledger::default();
    let name = |name: &str| PrincipalName::new(name).unwrap();
    let create = |hash: &str, expires| TokenChange::Create {
        role: AccessRole::Operator,
        groups: BTreeSet::new(),
        teams: [].into(),
        hash: hash.to_owned(),
        expires,
    };
    let changes = [
        ("op", create("op-secret", Some(WallTime(1_000_001)))),
        ("old", create("old-secret", Some(WallTime(1_000_000)))),
        ("gone", create("gone-secret", None)),
        ("gone", TokenChange::Revoke {}),
        ("viewer", TokenChange::Revoke {}),
    ];
    let commands = changes.into_iter().zip(1..).map(|((whose, change), counter)| Command::Token {
        request: RequestKey::new(MemberId(1), Incarnation(1), counter),
        by: "ann".to_owned(),
        name: name(whose),
        change,
    });
    let commands = std::iter::once(Command::Raise { ruleset: RULESET }).chain(commands).collect();
    let envelope = Envelope {
        format: FORMAT,
        at: LedgerTime(1),
        wall: WallTime(5),
        by: MemberId(1),
        commands,
    };
    ledger.apply(1, 1, &envelope.encode());
    let mut view = view(4, true).as_ref().clone();
    view.ledger = Arc::new(ledger);
    Arc::new(view)
}

#[tokio::test]
async fn logged_token_is_accepted_until_expired_or_revoked() {
    let node = Node::with_table(4, "east");
    node.show(view_with_tokens());
    let server = start(&node, Limits::default()).await;
    let ask = async |token: &str| {
        bare_request(server.address, "GET", "/v1/routes", &[&with_token(token)], b"").await
    };
    assert_eq!(ask("op-secret").await.status, 200);
    for (token, why) in [
        ("old-secret", "has expired"),
        ("gone-secret", "was revoked"),
        ("viewer-token", "`viewer` was revoked"),
        ("nobody", "not known"),
        ("", "no bearer token"),
    ] {
        let problem = ask(token).await.problem(401);
        assert!(problem.contains(why), "{token}: {problem}");
    }
}

#[tokio::test]
async fn node_serves_only_stale_reads_until_caught_up() {
    let node = Node::with_table(4, "east");
    *node.behind.lock().unwrap() = true;
    let server = start(&node, Limits::default()).await;
    let ask = async |method: &str, path: &str| {
        bare_request(server.address, method, path, &[&with_token(TOKEN)], b"{}").await
    };
    let freeze = "/v1/groups/shop/freeze";
    let newest =
        [("POST", freeze), ("POST", &format!("{freeze}?stale=true")), ("GET", "/v1/status")];
    for (method, path) in newest {
        let problem = ask(method, path).await.problem(503);
        assert!(problem.contains("so it cannot check tokens"), "{problem}");
    }
    assert!(node.asked.lock().unwrap().is_empty(), "nothing reached the kernel");
    for path in ["/v1/status?stale=true", "/v1/routes"] {
        assert_eq!(ask("GET", path).await.status, 200, "{path}");
    }
    *node.behind.lock().unwrap() = false;
    assert_eq!(ask("GET", "/v1/status").await.status, 200);
}

#[tokio::test]
async fn failed_logins_are_limited_but_valid_token_is_accepted() {
    let node = Node::with_table(4, "east");
    let server = start(&node, Limits::default()).await;
    let ask = async |token: &str| {
        bare_request(server.address, "GET", "/v1/routes", &[&with_token(token)], b"").await
    };
    for _ in 0..Limits::default().failed_logins {
        assert_eq!(ask("guess").await.status, 401);
    }
    let answer = ask("guess").await;
    answer.problem(429);
    assert_eq!(answer.header("retry-after"), Some("60"));
    assert_eq!(ask(TOKEN).await.status, 200);
    let counted = *node.failed_logins.lock().unwrap();
    assert_eq!(counted, Limits::default().failed_logins + 1, "the alarm counts past the limit");
}

#[tokio::test]
async fn new_token_reaches_kernel_as_hash() {
    let node = Node::with_table(4, "east");
    let server = start(&node, Limits::default()).await;
    let hash = "0f".repeat(32);
    let body = format!(
        r#"{{"name":"ci","role":"operator","groups":["shop"],"hash":"{hash}","expires":9}}"#
    );
    assert_eq!(post(server.address, "/v1/tokens", &body).await.status, 204);
    assert_eq!(request(server.address, "DELETE", "/v1/tokens/ci", &[], b"").await.status, 204);
    let asked: Vec<Action> = node.asked.lock().unwrap().iter().map(|(_, a)| a.clone()).collect();
    let name = PrincipalName::new("ci").unwrap();
    let groups = [GroupName::new("shop").unwrap()].into();
    let role = AccessRole::Operator;
    let change = TokenChange::Create {
        role,
        groups,
        teams: [].into(),
        hash: hash.clone(),
        expires: Some(WallTime(9)),
    };
    let expected = [
        Action::Token { name: name.clone(), change },
        Action::Read,
        Action::Token { name, change: TokenChange::Revoke {} },
    ];
    assert_eq!(asked, expected);
    for bad in [hash.to_uppercase(), hash[1..].to_owned(), "x".repeat(64)] {
        let body = format!(r#"{{"name":"ci","role":"operator","hash":"{bad}"}}"#);
        post(server.address, "/v1/tokens", &body).await.problem(422);
    }
    post(server.address, "/v1/tokens", r#"{"name":"ci","role":"king","hash":""}"#)
        .await
        .problem(422);
    request(server.address, "DELETE", "/v1/tokens/Not%20a%20name", &[], b"").await.problem(404);
}
