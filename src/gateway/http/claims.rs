//! Removes from a request what a plane must not believe, and what it must not see.

use hyper::header::{COOKIE, HeaderMap, HeaderName, HeaderValue};

/// The headers by which proxies and CDNs name a client, besides those that begin with `x-forwarded`.
const NAME_A_CLIENT: [&str; 25] = [
    "cf-connecting-ip",
    "cf-connecting-ipv6",
    "client-ip",
    "cloudfront-viewer-address",
    "fastly-client-ip",
    "fly-client-ip",
    "forwarded",
    "forwarded-for",
    "proxy-client-ip",
    "remote-addr",
    "remote-host",
    "true-client-ip",
    "wl-proxy-client-ip",
    "x-appengine-user-ip",
    "x-azure-clientip",
    "x-azure-socketip",
    "x-client-ip",
    "x-cluster-client-ip",
    "x-envoy-external-address",
    "x-original-forwarded-for",
    "x-originating-ip",
    "x-proxyuser-ip",
    "x-real-ip",
    "x-remote-addr",
    "x-remote-ip",
];
const OF_A_PROXY: &str = "x-forwarded";
/// The beginning of the names of the console's cookies. Browsers send them to every port of its host.
const OF_THE_CONSOLE: &[u8] = b"__Host-biplane";

/// CGI and its heirs read `_` in a name as `-`, and PHP also `.`.
fn begins_with(name: &str, known: &str) -> bool {
    name.len() >= known.len()
        && name
            .bytes()
            .zip(known.bytes())
            .all(|(is, known)| is == known || (known == b'-' && matches!(is, b'_' | b'.')))
}

fn is_of_a_proxy(name: &HeaderName) -> bool {
    let name = name.as_str();
    // Most requests have no name that begins so.
    matches!(name.as_bytes()[0], b'c' | b'f' | b'p' | b'r' | b't' | b'w' | b'x')
        && (begins_with(name, OF_A_PROXY)
            || NAME_A_CLIENT.iter().any(|it| it.len() == name.len() && begins_with(name, it)))
}

/// Removes the headers that only a trusted proxy may set.
pub(super) fn remove_proxy_headers(headers: &mut HeaderMap) {
    for name in Vec::from_iter(headers.keys().filter(|it| is_of_a_proxy(it)).cloned()) {
        headers.remove(name);
    }
}

pub(super) fn remove_console_cookies(headers: &mut HeaderMap) {
    let cookies = || {
        let lines = headers.get_all(COOKIE).into_iter();
        lines.flat_map(|it| it.as_bytes().split(|byte| *byte == b';')).map(<[u8]>::trim_ascii)
    };
    if !cookies().any(|it| it.starts_with(OF_THE_CONSOLE)) {
        return;
    }
    let others =
        Vec::from_iter(cookies().filter(|it| !it.starts_with(OF_THE_CONSOLE))).join(&b"; "[..]);
    headers.remove(COOKIE);
    headers.extend(
        HeaderValue::from_bytes(&others).ok().filter(|it| !it.is_empty()).map(|it| (COOKIE, it)),
    );
}
