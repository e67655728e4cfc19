//! Tests how requests are rewritten for a plane, and which ones are refused.

use super::super::super::limits::HEAD_BYTES;
use super::*;

#[tokio::test]
async fn hop_by_hop_headers_are_removed_and_forwarded_headers_added() {
    let site = Site::start().await;
    let request = "GET /hop?a=%20 HTTP/1.1\r\nHost: Shop.test:80\r\nConnection: close, X-Own, upgrade, host\r\nX-Own: 1\r\n\
        Upgrade: h2c\r\nKeep-Alive: 5\r\nX-Forwarded-For: 192.0.2.7\r\nX-Forwarded-Proto: https\r\nAccept: a\r\n\r\n";
    let answer = site.world.exchange(request).await;
    let (head, seen) = answer.split_once("\r\n\r\n").expect("a body");
    assert!(head.starts_with("HTTP/1.1 200 OK") && !head.contains("secret"), "{head}");
    let mut seen: Vec<&str> = seen.trim().lines().collect();
    seen.sort_unstable();
    let forwarded = ["x-forwarded-for: 127.0.0.1", "x-forwarded-proto: http"];
    assert_eq!(seen[..3], ["GET /hop?a=%20 HTTP/1.1", "accept: a", "host: Shop.test:80"]);
    assert_eq!(seen[3..], forwarded);
}

#[tokio::test]
async fn ambiguous_framing_and_host_are_normalised() {
    let site = Site::start().await;
    let chunked = "transfer-encoding: chunked\r\n\r\n2\r\nab\r\n0\r\n\r\n";
    let endpoint = site.east.address;
    for (request, has, lacks) in [
        (format!("GET / HTTP/1.1\r\nhost: a\r\n{chunked}"), "\n\nab", "content-length"),
        (format!("PUT / HTTP/1.1\r\nhost: a\r\ncontent-length: 1\r\n{chunked}"), "\n\nab", "content-length"),
        (format!("PUT / HTTP/1.1\r\nhost: a\r\nexpect: 100-continue\r\n{chunked}"), "\n\nab", "content-length"),
        ("PUT / HTTP/1.1\r\nhost: a\r\nconnection: content-length\r\ncontent-length: 2\r\n\r\nab".into(), "\n\nab", "chunked"),
        ("GET http://real.test/x HTTP/1.1\r\nhost: other.test\r\n\r\n".into(), "host: real.test", "other"),
        ("GET / HTTP/1.0\r\n\r\n".into(), &format!("host: {endpoint}"), "HTTP/1.0"),
        ("OPTIONS * HTTP/1.1\r\nhost: a\r\n\r\n".into(), "OPTIONS * HTTP/1.1", "OPTIONS /"),
    ] {
        let answer = site.world.exchange(&request.replacen("\r\n", "\r\nconnection: close\r\n", 1)).await;
        let (_, seen) = answer.rsplit_once("\r\n\r\n").expect("a body");
        assert!(seen.contains(has) && !seen.contains(lacks), "{request}: {answer}");
    }
    let head = site.world.exchange("HEAD / HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n").await;
    assert!(head.ends_with("\r\n\r\n") && head.contains("content-length: 7"), "{head}");
}

#[tokio::test]
async fn invalid_request_is_refused_without_reaching_plane() {
    let site = Site::start().await;
    let large = format!("GET / HTTP/1.1\r\nhost: a\r\nx: {}", "x".repeat(HEAD_BYTES as usize));
    for (head, status) in [
        ("GET / HTTP/1.1", 400),
        ("GET / HTTP/1.1\r\nhost: a\r\nhost: b", 400),
        ("GET / HTTP/1.1\r\nhost: a@b", 400),
        ("GET / HTTP/1.1\r\nhost: a/b", 400),
        ("PUT / HTTP/1.1\r\nhost: a\r\ncontent-length: 1\r\ncontent-length: 2", 400),
        ("PUT / HTTP/1.1\r\nhost: a\r\ntransfer-encoding: gzip, chunked", 501),
        ("CONNECT a:1 HTTP/1.1\r\nhost: a:1", 501),
        (&large, 431),
    ] {
        let answer = site.world.exchange(&format!("{head}\r\nconnection: close\r\n\r\n")).await;
        assert!(answer.starts_with(&format!("HTTP/1.1 {status} ")), "{head:.80}: {answer}");
        assert!(answer.ends_with(".\n"), "it has no text: {answer}");
    }
    assert_eq!(site.east.connections(), 0);
}

#[tokio::test]
async fn host_and_path_select_the_route() {
    let rule = |host, path: &str| Rule {
        host,
        path: path.parse().expect("a path"),
        route: name(ServiceName::new("tables")),
        settings: RuleSettings::default(),
    };
    let rules =
        vec![rule(HostPattern::Any, "/api"), rule(HostPattern::Exact("api.test".into()), "/")];
    let site = Site::start_with(|it, _| it.rules = rules).await;
    // Only the route `web` sends all its users to west.
    site.world.publish_entry(2, "east", |entry| entry.share = 100).await;
    for (host, path, plane) in [
        ("shop.test", "/", "west"),
        ("shop.test", "/api?v=1", "east"),
        ("API.test:8080", "/", "east"),
        ("shop.test", "http://api.test/", "east"),
    ] {
        let request = format!("GET {path} HTTP/1.1\r\nhost: {host}\r\nconnection: close\r\n\r\n");
        let answer = site.world.exchange(&request).await;
        assert!(answer.contains(&format!("plane: {plane}")), "{host} {path}: {answer}");
    }
}
