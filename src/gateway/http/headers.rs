//! The headers that a proxy must remove or add.

use hyper::header::{
    CONNECTION, CONTENT_LENGTH, COOKIE, HeaderMap, HeaderName, HeaderValue, TE, TRANSFER_ENCODING,
    UPGRADE,
};

const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
const FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");
/// The hop-by-hop headers, which are removed even if `Connection` does not name them (RFC 9110,
/// section 7.6.1).
const HOP_BY_HOP: [&str; 6] =
    ["connection", "keep-alive", "proxy-connection", "te", "transfer-encoding", "upgrade"];

/// Returns the items of a comma-separated header.
pub(super) fn items(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &[u8]> {
    let lines = headers.get_all(name).into_iter();
    lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b',')).map(<[u8]>::trim_ascii)
}

fn lists(headers: &HeaderMap, name: HeaderName, item: &str) -> bool {
    items(headers, name).any(|listed| listed.eq_ignore_ascii_case(item.as_bytes()))
}

/// The information from a message's removed hop-by-hop headers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Hop {
    /// The message requests or accepts a WebSocket. Other upgrades are dropped, because after `h2c`
    /// a client could bypass the routing by host and path.
    pub(super) websocket: bool,
    /// The sender accepts trailers, which gRPC requires.
    pub(super) trailers: bool,
    /// The body has a transfer coding that the gateway cannot remove.
    pub(super) unknown_coding: bool,
}

/// Removes the hop-by-hop headers.
pub(super) fn remove_hop_by_hop(headers: &mut HeaderMap) -> Hop {
    let found = headers.keys().filter(|name| HOP_BY_HOP.contains(&name.as_str()));
    let mut names: Vec<HeaderName> = found.cloned().collect();
    let mut hop = Hop::default();
    if names.contains(&UPGRADE) {
        hop.websocket =
            lists(headers, UPGRADE, "websocket") && lists(headers, CONNECTION, "upgrade");
    }
    hop.trailers = names.contains(&TE) && lists(headers, TE, "trailers");
    if names.contains(&TRANSFER_ENCODING) {
        let mut codings = items(headers, TRANSFER_ENCODING);
        let chunked = codings.next().is_some_and(|first| first.eq_ignore_ascii_case(b"chunked"));
        hop.unknown_coding = !chunked || codings.next().is_some();
        names.push(CONTENT_LENGTH);
    }
    if names.contains(&CONNECTION) {
        let usual = |item: &[u8]| {
            item.eq_ignore_ascii_case(b"keep-alive") || item.eq_ignore_ascii_case(b"close")
        };
        let named = items(headers, CONNECTION).filter(|item| !usual(item));
        names.extend(named.filter_map(|item| HeaderName::from_bytes(item).ok()));
    }
    for name in names {
        headers.remove(name);
    }
    hop
}

/// Adds the headers that request or accept a WebSocket.
pub(super) fn add_websocket(headers: &mut HeaderMap) {
    headers.insert(CONNECTION, HeaderValue::from_static("upgrade"));
    headers.insert(UPGRADE, HeaderValue::from_static("websocket"));
}

/// Adds `X-Forwarded-For` and `X-Forwarded-Proto`.
pub(super) fn add_forwarded(headers: &mut HeaderMap, client: &HeaderValue, tls: bool) {
    if headers.append(FORWARDED_FOR, client.clone()) {
        join(headers, FORWARDED_FOR, b", ");
    }
    headers.insert(FORWARDED_PROTO, HeaderValue::from_static(if tls { "https" } else { "http" }));
}

/// Joins the `Cookie` headers. HTTP/2 clients send each cookie separately, but HTTP/1 servers
/// expect one line (RFC 9113, section 8.2.3).
pub(super) fn join_cookies(headers: &mut HeaderMap) {
    join(headers, COOKIE, b"; ");
}

fn join(headers: &mut HeaderMap, name: HeaderName, separator: &[u8]) {
    let lines: Vec<&[u8]> = headers.get_all(&name).iter().map(HeaderValue::as_bytes).collect();
    if lines.len() > 1
        && let Ok(joined) = HeaderValue::from_bytes(&lines.join(separator))
    {
        headers.insert(name, joined);
    }
}
