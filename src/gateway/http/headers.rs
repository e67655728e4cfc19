//! The headers that a proxy must remove or add.

use hyper::header::{
    CONNECTION, CONTENT_LENGTH, COOKIE, HeaderMap, HeaderName, HeaderValue, TE, TRANSFER_ENCODING,
    UPGRADE,
};

const KEEP_ALIVE: &str = "keep-alive";
/// The number of names that [`is_hop_by_hop`] knows.
const HOP_BY_HOP: usize = 6;

/// Returns whether a header is removed even if `Connection` does not name it (RFC 9110, section
/// 7.6.1).
pub(super) fn is_hop_by_hop(name: &HeaderName) -> bool {
    matches!(*name, CONNECTION | TE | TRANSFER_ENCODING | UPGRADE)
        || matches!(name.as_str(), KEEP_ALIVE | "proxy-connection")
}

/// Returns the items of a comma-separated header.
pub(super) fn items(
    headers: &HeaderMap,
    name: HeaderName,
) -> impl DoubleEndedIterator<Item = &[u8]> {
    let lines = headers.get_all(name).into_iter();
    lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b',')).map(<[u8]>::trim_ascii)
}

fn lists(headers: &HeaderMap, name: HeaderName, item: &str) -> bool {
    items(headers, name).any(|listed| listed.eq_ignore_ascii_case(item.as_bytes()))
}

/// The transfer codings of a message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Coding {
    /// None, or `chunked` once.
    #[default]
    Usual,
    /// `identity`, or `chunked` twice, as when an application and its server both add the header.
    Untidy,
    /// One that the gateway cannot remove.
    Unknown,
}

/// The information from a message's removed hop-by-hop headers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Hop {
    /// The value of `Upgrade`.
    pub(super) upgrade: Option<HeaderValue>,
    /// The sender will close the connection after this exchange.
    pub(super) closes: bool,
    /// The sender accepts trailers, which gRPC requires.
    pub(super) trailers: bool,
    pub(super) coding: Coding,
}

/// Removes the hop-by-hop headers.
pub(super) fn remove_hop_by_hop(headers: &mut HeaderMap) -> Hop {
    let mut hop = Hop::default();
    let mut named = Vec::new();
    let mut found = [const { None }; HOP_BY_HOP];
    for (name, place) in headers.keys().filter(|name| is_hop_by_hop(name)).zip(&mut found) {
        *place = Some(name.clone());
    }
    for name in found.iter_mut().map_while(Option::take) {
        match name {
            // Most servers send just this.
            CONNECTION
                if headers.len() == headers.keys_len() && headers[CONNECTION] == KEEP_ALIVE => {}
            CONNECTION => {
                for option in items(headers, CONNECTION) {
                    if option.eq_ignore_ascii_case(b"close") {
                        hop.closes = true;
                    } else if !option.eq_ignore_ascii_case(KEEP_ALIVE.as_bytes()) {
                        named.extend(HeaderName::from_bytes(option));
                    }
                }
            }
            UPGRADE => {
                join(headers, UPGRADE, b", ");
                hop.upgrade = headers.get(UPGRADE).cloned();
            }
            TE => hop.trailers = lists(headers, TE, "trailers"),
            TRANSFER_ENCODING => {
                hop.coding = coding(headers);
                named.push(CONTENT_LENGTH);
            }
            _ if name == KEEP_ALIVE => {
                hop.closes |=
                    ["timeout=0", "max=0"].iter().any(|it| lists(headers, name.clone(), it));
            }
            _ => {}
        }
        headers.remove(name);
    }
    for name in named {
        headers.remove(name);
    }
    hop
}

fn coding(headers: &HeaderMap) -> Coding {
    let all =
        |coding: &[u8]| items(headers, TRANSFER_ENCODING).all(|it| it.eq_ignore_ascii_case(coding));
    match items(headers, TRANSFER_ENCODING).count() {
        1 if all(b"chunked") => Coding::Usual,
        _ if all(b"chunked") || all(b"identity") => Coding::Untidy,
        _ => Coding::Unknown,
    }
}

/// Returns whether an upgrade would carry further HTTP requests. These would bypass the rules, and
/// could forge the headers that the gateway sets.
pub(super) fn tunnels_http(upgrade: &HeaderValue) -> bool {
    let words = upgrade.as_bytes().split(|byte| b", \t/".contains(byte));
    let mut words = words.map(<[u8]>::to_ascii_lowercase);
    words.any(|word| {
        matches!(&word[..], b"h2" | b"h2c" | b"http" | b"tls") || word.starts_with(b"h2c-")
    })
}

/// Adds the headers that request or accept an upgrade.
pub(super) fn add_upgrade(headers: &mut HeaderMap, protocol: Option<HeaderValue>) {
    headers.insert(CONNECTION, HeaderValue::from_static("upgrade"));
    headers.extend(protocol.map(|protocol| (UPGRADE, protocol)));
}

/// Removes repetitions of `Content-Length`, which many receivers reject. hyper has checked that they
/// agree, if the message has a body.
pub(super) fn deduplicate_length(headers: &mut HeaderMap) {
    let may_repeat = headers.len() > headers.keys_len()
        || headers
            .get(CONTENT_LENGTH)
            .is_some_and(|it| !it.as_bytes().iter().all(u8::is_ascii_digit));
    if !may_repeat {
        return;
    }
    let repeated = items(headers, CONTENT_LENGTH).nth(1).map(HeaderValue::from_bytes);
    if let Some(Ok(length)) = repeated {
        headers.insert(CONTENT_LENGTH, length);
    }
}

/// Joins the `Cookie` headers. HTTP/2 clients send each cookie separately, but HTTP/1 servers
/// expect one line (RFC 9113, section 8.2.3).
pub(super) fn join_cookies(headers: &mut HeaderMap) {
    join(headers, COOKIE, b"; ");
}

/// Joins the lines of a header into one.
pub(super) fn join(headers: &mut HeaderMap, name: HeaderName, separator: &[u8]) {
    let lines: Vec<&[u8]> = headers.get_all(&name).iter().map(HeaderValue::as_bytes).collect();
    if lines.len() > 1
        && let Ok(joined) = HeaderValue::from_bytes(&lines.join(separator))
    {
        headers.insert(name, joined);
    }
}
