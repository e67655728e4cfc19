//! Tests what a public site needs: proxies in front, redirects, headers, error pages and the access
//! log.

use serde_json::{Value, json};

use super::*;
use crate::{AccessLogTarget, HeaderChange, PlaneHost};

impl World {
    /// Sends one request with these header lines. Returns the response, whose body shows the request
    /// that the plane got.
    async fn fetch(&self, line: &str, headers: &str) -> String {
        self.exchange(&format!(
            "{line} HTTP/1.1\r\nhost: shop.test:80\r\nconnection: close\r\n{headers}\r\n"
        ))
        .await
    }
}

fn set(name: &str, value: &str) -> HeaderChange {
    HeaderChange::set(name, value).expect("a valid header")
}

fn rule(path: &str, settings: RuleSettings) -> Rule {
    let route = name(ServiceName::new("web"));
    Rule { host: HostPattern::Any, path: path.parse().expect("a path"), route, settings }
}

#[tokio::test]
async fn only_trusted_proxy_names_the_user_scheme_and_request_id() {
    let sent = "x-forwarded-for: 192.0.2.1, [2001:db8::7]:80\r\nx-forwarded-for: 127.0.0.9\r\n\
                x-forwarded-proto: https\r\nx-request-id: given\r\nx-user: forged\r\n";
    for (network, user, scheme) in
        [("127.0.0.0/8", "2001:db8::7", "https"), ("127.0.0.9", "127.0.0.1", "http")]
    {
        let site = Site::start_with(|mode, _| {
            mode.trusted_proxies = vec![name(network.parse())];
            mode.request_id = true;
            mode.headers.request = vec![set("x-user", "${client}")];
        });
        let answer = site.await.world.fetch("GET /", sent).await;
        assert_contains(
            &answer,
            &[&format!("x-user: {user}\n"), &format!("x-forwarded-proto: {scheme}\n")],
        );
        let ids: Vec<_> =
            answer.lines().filter_map(|it| it.strip_prefix("x-request-id: ")).collect();
        assert_eq!((ids[0], ids[0].len()), (ids[1], if scheme == "https" { 5 } else { 32 }));
        assert!(!answer.contains("forged"));
    }
}

#[tokio::test]
async fn visitor_cannot_name_another_client() {
    let names = [
        "X-Real-IP",
        "X_Real_IP",
        "X.Forwarded.For",
        "WL-Proxy-Client-IP",
        "Forwarded",
        "X-Forwarded-For",
        "X-Forwarded-Host",
        "CF-Connecting-IP",
    ];
    let sent = String::from_iter(names.map(|it| format!("{it}: 192.0.2.66\r\n")));
    let answer = Site::start().await.world.fetch("GET /", &(sent + "x-real: kept\r\n")).await;
    assert!(!answer.contains("192.0.2.66") && answer.contains("x-real: kept"), "{answer}");

    let site =
        Site::start_with(|mode, _| mode.trusted_proxies = vec![name("127.0.0.1".parse())]).await;
    let answer =
        site.world.fetch("GET /", "x-real-ip: 192.0.2.66\r\nx-forwarded-for: 192.0.2.1\r\n").await;
    assert_contains(
        &answer,
        &["x-real-ip: 192.0.2.1\n", "x-forwarded-for: 192.0.2.1, 127.0.0.1\n"],
    );
}

#[tokio::test]
async fn plane_gets_every_cookie_but_the_consoles() {
    let site = Site::start().await;
    let sent = "cookie: a=1;__Host-biplane=x\r\ncookie: __Host-biplane-2=y; b=__Host-biplane\r\n";
    assert_contains(&site.world.fetch("GET /", sent).await, &["cookie: a=1; b=__Host-biplane\n"]);
    let answer = site.world.fetch("GET /", "cookie: __Host-biplane=x\r\n").await;
    assert!(!answer.contains("cookie"), "{answer}");
}

#[tokio::test]
async fn shift_divides_the_users_behind_one_proxy() {
    let site =
        Site::start_with(|mode, _| mode.trusted_proxies = vec![name("127.0.0.1".parse())]).await;
    site.world.publish_entry(2, "east", |entry| entry.share = 50).await;
    for user in 0..60 {
        site.world.fetch("GET /", &format!("x-forwarded-for: 198.51.100.{user}\r\n")).await;
    }
    assert!((15..=45).contains(&site.west.requests()), "{}", site.west.requests());
}

#[tokio::test]
async fn redirect_spares_acme_challenges_and_users_of_https() {
    let dir = tempfile::tempdir().expect("a directory");
    let challenges = dir.path().join(".well-known/acme-challenge");
    std::fs::create_dir_all(&challenges).expect("created");
    std::fs::write(challenges.join("a-_1"), "proof").expect("written");
    let site = Site::start_with(|mode, _| {
        mode.redirect_to_https = Some(443);
        mode.acme_webroot = Some(dir.path().to_owned());
        mode.trusted_proxies = vec![name("127.0.0.1".parse())];
    })
    .await;
    for (line, headers, parts) in [
        ("GET /a?b=c", "", [" 301 ", "location: https://shop.test/a?b=c\r"]),
        ("GET /tür", "", [" 301 ", "location: https://shop.test/tür\r"]),
        ("POST //other.test", "", [" 308 ", "location: https://shop.test//other.test\r"]),
        ("GET /", "x-forwarded-proto: https\r\n", [" 200 ", "plane: east"]),
        ("GET /.well-known/acme-challenge/a-_1", "", [" 200 ", "\r\n\r\nproof"]),
        ("GET /.well-known/acme-challenge/../acme-challenge/a-_1", "", [" 404 ", "no such"]),
    ] {
        assert_contains(&site.world.fetch(line, headers).await, &parts);
    }
}

#[tokio::test]
async fn retry_gets_the_host_and_headers_of_its_plane() {
    let site = Site::start_with(|mode, upstream| {
        let host =
            |plane| (name(PlaneName::new(plane)), name(format!("{plane}.cloud.test").parse()));
        upstream.host = PlaneHost::ByPlane([host("east"), host("west")].into());
        mode.headers.response = vec![name(HeaderChange::remove("Plane")), set("by", "listener")];
        let mut own = RuleSettings::default();
        own.headers.response = vec![set("by", "rule on ${plane}")];
        mode.rules = vec![rule("/own", own)];
    })
    .await;
    assert_contains(
        &site.world.fetch("GET /", "").await,
        &["by: listener", "\nhost: east.cloud.test"],
    );
    site.east.set(Behaviour::Status(500));
    let answer = site.world.fetch("GET /own", "x-forwarded-host: forged\r\n").await;
    assert_contains(
        &answer,
        &["by: rule on west", "\nhost: west.cloud.test", "x-forwarded-host: shop.test:80"],
    );
    assert!(!answer.contains("plane:") && !answer.contains("forged"), "{answer}");
}

#[tokio::test]
async fn probe_is_served_but_does_not_count_as_a_user() {
    let site = Site::start().await;
    for (agent, counted) in [("biplane-probe/0.1.0", false), ("curl/8", true)] {
        let request = format!("GET / HTTP/1.0\r\nUser-Agent: {agent}\r\n\r\n");
        assert_contains(&site.world.exchange(&request).await, &[" 200 "]);
        assert_eq!(!site.world.gateway().report().traffic.is_empty(), counted, "{agent}");
    }
}

#[tokio::test]
async fn rule_has_its_own_timeout_and_retries() {
    let brief = Some(Duration::from_millis(50));
    let own =
        RuleSettings { response_timeout: brief, retry: Some(false), ..RuleSettings::default() };
    let site = Site::start_with(|mode, _| mode.rules = vec![rule("/export", own)]).await;
    let mut client = site.world.client().await;
    site.east.set(Behaviour::Hang);
    assert_eq!(client.ask("GET /export/1", "").await, "504 gateway");
    site.east.set(Behaviour::Status(500));
    assert_eq!(client.get().await, "200 west");
}

#[tokio::test]
async fn error_page_is_shown_for_outages_only() {
    let dir = tempfile::tempdir().expect("a directory");
    let page = dir.path().join("sorry.html");
    std::fs::write(&page, "\u{feff}<p>Sorry: ${status} ${request_id}").expect("written");
    let mode = mode(|mode, _| {
        mode.error_page = Some(page);
        mode.trusted_proxies = vec![name("127.0.0.1".parse())];
    });
    let world = http_world([closed_port(); 2], mode).await;
    let answer = world.fetch("GET /", "x-request-id: 7\r\n").await;
    assert_contains(&answer, &[" 502 ", "text/html", "no-store", "\r\n\r\n<p>Sorry: 502 7"]);
    assert!(!world.fetch("GET /", "x-request-id: <script>\r\n").await.contains("script"));
    assert_contains(&world.fetch("GET /", "host: twice\r\n").await, &[" 400 ", "one valid Host"]);
}

#[tokio::test]
async fn access_log_shows_retries_errors_and_connections_across_a_rotation() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("access.log");
    let (east, west) = (Server::start("east", None).await, Server::start("west", None).await);
    let world = World::start_with([east.address, west.address], |settings| {
        settings.listeners[0].http = Some(mode(|_, _| {}));
        settings.access_log = Some(AccessLogTarget::File(path.clone()));
    });
    world.publish(1, "east", OnSwitch::Drain).await;
    let next_line = async |keys: &[&str]| -> Value {
        let text = || std::fs::read_to_string(&path).unwrap_or_default();
        until(|| text().ends_with('\n')).await;
        let line: Value = serde_json::from_str(&text()).expect("one line of JSON");
        std::fs::rename(&path, path.with_extension("1")).expect("rotated");
        keys.iter().map(|key| line.pointer(key).cloned()).collect()
    };
    east.set(Behaviour::Status(503));
    let answer = world.fetch("GET /a?b", "user-agent: \"\\\r\n").await;
    let bytes = answer.split_once("\r\n\r\n").expect("a body").1.len();
    let keys =
        ["/target", "/user_agent", "/status", "/bytes", "/plane", "/retries", "/attempts/0/status"];
    assert_eq!(next_line(&keys).await, json!(["/a?b", "\"\\", 200, bytes, "west", 1, 503]));

    world.exchange("nonsense\r\n\r\n").await;
    assert_eq!(next_line(&["/status", "/error"]).await, json!([400, "malformed"]));

    east.set(Behaviour::Hang);
    world.connect().await.write_all(b"GET / HTTP/1.0\r\n\r\n").await.expect("sends");
    assert_eq!(next_line(&["/status", "/attempts/0/plane"]).await, json!([499, "east"]));
    assert_eq!(
        world.requests("east").await["failed"],
        1,
        "a client that left at once is no failure"
    );

    drop(TcpStream::connect(world.gateway().listening()[1].0).await);
    assert_eq!(next_line(&["/route", "/plane"]).await, json!(["tables", "east"]));
}
