//! Tests of a browser's login.

use std::net::SocketAddr;
use std::sync::Arc;

use biplane_kernel::controller::{Action, Response, View};
use biplane_kernel::ledger::{
    Cluster, Command, Envelope, FORMAT, Ledger, Member, RULESET, RequestKey, Role,
};
use biplane_model::{Incarnation, LedgerTime, MemberId, MemberName, SiteName, WallTime};

use super::fixture::*;
use crate::Limits;
use crate::limits::{LOGIN_LASTS, PASS_LASTS};
use crate::signing::after;

const JSON: &str = "content-type: application/json";
const BROWSER: &str = "sec-fetch-site: same-origin";

fn log(ledger: &mut Ledger, command: Command) {
    let (at, wall, by) = (LedgerTime(1), WallTime::of_date("2100-01-01").unwrap(), MemberId(1));
    ledger.apply(
        ledger.index() + 1,
        1,
        &Envelope { format: FORMAT, at, wall, by, commands: vec![command] }.encode(),
    );
}

fn show(node: &Node, ledger: &Ledger) {
    let (cluster, ledger) = (ledger.config().cloned(), Arc::new(ledger.clone()));
    node.show(Arc::new(View { cluster, ledger, ..View::clone(&view(4, true)) }));
}

/// Starts a server that signs as the only controller of its cluster.
async fn controller(limits: Limits) -> (Arc<Node>, Server, Ledger) {
    let member = Member {
        id: MemberId(1),
        name: MemberName::new("a").unwrap(),
        site: SiteName::new("a").unwrap(),
        role: Role::Controller,
        member_address: "192.0.2.1:1".to_owned().try_into().unwrap(),
        api_address: "192.0.2.1:2".to_owned().try_into().ok(),
        dns_address: None,
    };
    let cluster = Cluster {
        members: [(member.id, member)].into(),
        ..Cluster::clone(view(1, true).cluster.as_ref().unwrap())
    };
    let (node, mut ledger) = (Node::with_table(4, "east"), Ledger::default());
    log(&mut ledger, Command::Raise { ruleset: RULESET });
    log(&mut ledger, Command::Configure(Box::new(cluster)));
    *node.wall.lock().unwrap() = WallTime::of_date("2100-01-01").unwrap();
    show(&node, &ledger);
    let server = start(&node, limits).await;
    (node, server, ledger)
}

fn pass_time(node: &Node, span: std::time::Duration) {
    let mut wall = node.wall.lock().unwrap();
    *wall = after(*wall, span);
}

async fn log_in(address: SocketAddr, body: &str) -> RawResponse {
    bare_request(address, "POST", "/v1/login", &[JSON, BROWSER], body.as_bytes()).await
}

fn cookie_in(answer: &RawResponse) -> String {
    format!("cookie: other=1; {}", answer.header("set-cookie").unwrap().split_once(';').unwrap().0)
}

/// The headers that a console's page sends.
#[derive(Clone)]
struct Browser {
    cookie: String,
    key: String,
}

impl Browser {
    fn after(login: &RawResponse) -> Self {
        Self {
            cookie: cookie_in(login),
            key: format!("biplane-session-key: {}", login.header("biplane-session-key").unwrap()),
        }
    }

    async fn with(server: &Server, token: &str) -> Self {
        Self::after(&log_in(server.address, &format!(r#"{{"token": "{token}"}}"#)).await)
    }

    async fn ask(&self, server: &Server, method: &str, path: &str) -> RawResponse {
        bare_request(server.address, method, path, &[&self.cookie, &self.key, BROWSER], b"").await
    }
}

#[tokio::test]
async fn login_works_without_quorum_but_not_cross_site() {
    let (node, server, _) = controller(Limits::default()).await;
    *node.behind.lock().unwrap() = true;
    let login = log_in(server.address, r#"{"token": "\ufeffshop-token\r\n"}"#).await;
    assert!(
        login
            .header("set-cookie")
            .unwrap()
            .ends_with("; HttpOnly; SameSite=Strict; Secure; Path=/; Max-Age=43200")
    );
    let browser = Browser::after(&login);
    let who = browser.ask(&server, "GET", "/v1/login").await.json();
    assert_eq!((&who["role"], &who["groups"][0]), (&"operator".into(), &"shop".into()));
    *node.behind.lock().unwrap() = false;
    for (site, status) in [("same-site", 403), ("cross-site", 403), ("same-origin", 204)] {
        let headers = [&browser.cookie, &browser.key, JSON, &format!("sec-fetch-site: {site}")];
        let freeze = bare_request(
            server.address,
            "POST",
            "/v1/groups/shop/freeze",
            &headers,
            br#"{"on": true}"#,
        );
        assert_eq!(freeze.await.status, status);
        let logout = bare_request(server.address, "POST", "/v1/logout", &headers, b"").await;
        let cleared = logout.header("set-cookie").is_some_and(|it| it.ends_with("Max-Age=0"));
        assert_eq!((logout.status, cleared), (status, status == 204));
        let body = format!(r#"{{"token": "{TOKEN}"}}"#);
        let login = bare_request(server.address, "POST", "/v1/login", &headers, body.as_bytes());
        assert_eq!(login.await.status == 403, status == 403);
    }
}

#[tokio::test]
async fn cookie_without_its_key_opens_nothing() {
    let (_node, server, _) = controller(Limits::default()).await;
    let (own, other) =
        (Browser::with(&server, TOKEN).await, Browser::with(&server, "viewer-token").await);
    assert_eq!(own.ask(&server, "GET", "/v1/status").await.status, 200);
    let image = Browser { key: "x-key: none".to_owned(), ..own.clone() };
    assert_eq!(image.ask(&server, "GET", "/v1/status").await.header("set-cookie"), None);
    let session = own.cookie.rsplit_once('=').unwrap().1;
    for instead in ["x-key: none".to_owned(), other.key, format!("authorization: Bearer {session}")]
    {
        let thief = Browser { key: instead, ..own.clone() };
        for (method, path) in
            [("GET", "/v1/status"), ("GET", "/v1/login"), ("POST", "/v1/login/passes")]
        {
            assert_eq!(
                thief.ask(&server, method, path).await.status,
                401,
                "{path} with {}",
                thief.key
            );
        }
    }
}

#[tokio::test]
async fn session_expires_unless_it_is_a_viewers_and_is_renewed() {
    let (node, server, _) = controller(Limits::default()).await;
    let (mut viewer, operator) = (
        Browser::with(&server, "viewer-token").await,
        Browser::with(&server, "operator-token").await,
    );
    pass_time(&node, LOGIN_LASTS / 2);
    viewer.cookie = cookie_in(&viewer.ask(&server, "GET", "/v1/login").await);
    assert_eq!(operator.ask(&server, "GET", "/v1/login").await.header("set-cookie"), None);
    pass_time(&node, LOGIN_LASTS / 2);
    assert_eq!(viewer.ask(&server, "GET", "/v1/status").await.status, 200);
    assert!(operator.ask(&server, "GET", "/v1/status").await.problem(401).contains("has expired"));
}

#[tokio::test]
async fn logout_ends_one_session_at_once_and_elsewhere_when_there_is_a_quorum() {
    let ((node, server, mut ledger), (other_node, other, _)) =
        (controller(Limits::default()).await, controller(Limits::default()).await);
    let (leaves, stays) =
        (Browser::with(&server, TOKEN).await, Browser::with(&server, TOKEN).await);
    *node.replies.lock().unwrap() =
        vec![Some(Response::Done), Some(Response::Unknown { settle: String::new() })];
    assert_eq!(leaves.ask(&server, "POST", "/v1/logout").await.status, 204);
    assert!(leaves.ask(&server, "GET", "/v1/whoami").await.problem(401).contains("has logged out"));

    wait_until("a second attempt", async || node.asked.lock().unwrap().len() == 2).await;
    let Some((by, Action::Token { name, change })) = node.asked.lock().unwrap().pop() else {
        panic!("no logout")
    };
    log(
        &mut ledger,
        Command::Token {
            request: RequestKey::new(MemberId(1), Incarnation(1), 1),
            by,
            name,
            change,
        },
    );
    assert_eq!(leaves.ask(&other, "GET", "/v1/status").await.status, 200);
    show(&other_node, &ledger);
    assert_eq!(leaves.ask(&other, "GET", "/v1/status").await.status, 401);
    assert_eq!(stays.ask(&other, "GET", "/v1/status").await.status, 200);
}

#[tokio::test]
async fn pass_works_once_and_soon_and_ends_with_its_login() {
    let (node, server, _) = controller(Limits::default()).await;
    let browser = Browser::with(&server, TOKEN).await;
    let fetch = async || {
        format!(
            r#"{{"pass": {}}}"#,
            browser.ask(&server, "POST", "/v1/login/passes").await.json()["a"]
        )
    };
    let redeem = async |body: &str| {
        bare_request(server.address, "POST", "/v1/login/passes/redeem", &[JSON], body.as_bytes())
            .await
    };
    let (first, late) = (fetch().await, fetch().await);
    let carried = Browser::after(&redeem(&first).await);
    assert!(redeem(&first).await.problem(401).contains("already used"));
    pass_time(&node, PASS_LASTS);
    assert!(redeem(&late).await.problem(401).contains("has expired"));
    let unused = fetch().await;
    carried.ask(&server, "POST", "/v1/logout").await;
    assert!(redeem(&unused).await.problem(401).contains("has logged out"));
    assert_eq!(browser.ask(&server, "GET", "/v1/status").await.status, 401);
}

#[tokio::test]
async fn wrong_tokens_count_as_failed_logins_and_opening_the_page_does_not() {
    let (_node, server, _) = controller(Limits { failed_logins: 2, ..Limits::default() }).await;
    for _ in 0..3 {
        assert_eq!(bare_request(server.address, "GET", "/v1/login", &[], b"").await.status, 204);
    }
    log_in(server.address, r#"{"token": "gateway-token"}"#).await.problem(403);
    log_in(server.address, &format!(r#"{{"token": "{}"}}"#, "x".repeat(2_000))).await.problem(413);
    log_in(server.address, r#"{"token": "wrong"}"#).await.problem(401);
    let mut damaged = Browser::with(&server, TOKEN).await;
    damaged.cookie.truncate(60);
    let refused = damaged.ask(&server, "GET", "/v1/status").await;
    assert!(refused.status == 401 && refused.header("set-cookie").unwrap().ends_with("Max-Age=0"));
    log_in(server.address, r#"{"code": "wrong"}"#).await.problem(429);
    Browser::with(&server, TOKEN).await;
}

#[tokio::test]
async fn login_link_works_once_and_a_session_cannot_create_one() {
    let (_node, server, _) = controller(Limits::default()).await;
    let link = request(server.address, "POST", "/v1/login/links", &[], b"").await.json();
    let body = format!(r#"{{"code": {}}}"#, link["code"]);
    assert_eq!(log_in(server.address, &body).await.json()["name"], "ann");
    log_in(server.address, &body).await.problem(401);
    Browser::with(&server, TOKEN).await.ask(&server, "POST", "/v1/login/links").await.problem(422);
}
