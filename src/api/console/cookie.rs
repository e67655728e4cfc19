//! The cookies of a console.

use std::time::Duration;

use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderValue, header};
use cookie::{Cookie, SameSite};

use crate::limits::{COOKIE_BYTES, LOGIN_FLOW_LASTS};

/// With the `__Host-` prefix, browsers accept a cookie only over TLS and never send it to another host.
const NAME: &str = "__Host-biplane";
/// The cookie with the secret of a single sign-on login that is under way.
const FLOW_NAME: &str = "__Host-biplane-login";

fn value(headers: &HeaderMap, name: &str) -> Option<String> {
    // Other programs on this host may have set cookies that are not UTF-8.
    let lines = headers.get_all(header::COOKIE).iter();
    let cookies = lines.flat_map(|it| Cookie::split_parse(String::from_utf8_lossy(it.as_bytes())));
    let found = cookies.flatten().find(|cookie| cookie.name() == name)?;
    Some(found.value().to_owned()).filter(|value| !value.is_empty())
}

/// Returns the names of the cookies over which a session is spread. They have the port, so that two
/// consoles on one host do not replace each other's.
fn names(request: &HeaderMap) -> [String; 3] {
    let host = request.get(header::HOST).and_then(|it| Authority::try_from(it.as_bytes()).ok());
    let port = host.and_then(|it| it.port_u16()).unwrap_or(443);
    ["", "-2", "-3"].map(|part| format!("{NAME}-{port}{part}"))
}

/// Returns the text of the session in a request's cookies.
pub(crate) fn session(request: &HeaderMap) -> Option<String> {
    request.get(header::COOKIE)?;
    let joined: String = names(request).iter().map_while(|name| value(request, name)).collect();
    Some(joined).filter(|it| !it.is_empty())
}

/// Returns the `Set-Cookie` headers for a session. They also remove the rest of a longer one.
pub(super) fn set(request: &HeaderMap, session: &str, lasts: Duration) -> [HeaderValue; 3] {
    let mut rest = session;
    names(request).map(|name| {
        let part;
        (part, rest) = rest.split_at(rest.len().min(COOKIE_BYTES));
        header_of(&name, SameSite::Strict, part, lasts)
    })
}

/// Returns the `Set-Cookie` header that removes a session. Its other cookies are useless without the first.
pub(crate) fn clear(request: &HeaderMap) -> HeaderValue {
    header_of(&names(request)[0], SameSite::Strict, "", Duration::ZERO)
}

/// Returns the secret of the single sign-on login that this browser has begun.
pub(crate) fn flow(headers: &HeaderMap) -> Option<String> {
    value(headers, FLOW_NAME)
}

/// Returns the `Set-Cookie` header that stores or removes that secret. It is `Lax`, because the
/// browser returns from the provider's site.
pub(crate) fn set_flow(secret: Option<&str>) -> HeaderValue {
    header_of(FLOW_NAME, SameSite::Lax, secret.unwrap_or_default(), LOGIN_FLOW_LASTS)
}

/// Builds a `Set-Cookie` header. An empty value removes the cookie.
fn header_of(name: &str, same_site: SameSite, value: &str, lasts: Duration) -> HeaderValue {
    let seconds = if value.is_empty() { 0 } else { lasts.as_secs().cast_signed() };
    let cookie = Cookie::build((name, value)).secure(true).http_only(true).same_site(same_site);
    let text = cookie.path("/").max_age(cookie::time::Duration::seconds(seconds)).to_string();
    let mut header = HeaderValue::from_str(&text).expect("hex and base64 fit a header");
    header.set_sensitive(true);
    header
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::limits::{LOGIN_LASTS, TICKET_BYTES};

    fn at(host: &'static str) -> HeaderMap {
        HeaderMap::from_iter([(header::HOST, HeaderValue::from_static(host))])
    }

    fn read(host: &'static str, line: &[u8]) -> Option<String> {
        let mut request = at(host);
        request.insert(header::COOKIE, HeaderValue::from_bytes(line).ok()?);
        session(&request)
    }

    #[test]
    fn each_port_has_its_own_cookie() {
        let line = b"a=\xff;__Host-biplane-443=one ; __Host-biplane-7400=two; __Host-biplane-7401=";
        let found = ["a.test", "[::1]:7400", "a.test:7401"].map(|host| read(host, line));
        assert_eq!(found, [Some("one".to_owned()), Some("two".to_owned()), None]);
    }

    proptest! {
        #[test]
        fn session_of_any_length_fits_cookies_that_browsers_keep(length in 1..=TICKET_BYTES) {
            let text = "b".repeat(length);
            let headers = set(&at("a.test:65535"), &text, LOGIN_LASTS);
            prop_assert!(headers.iter().all(|header| header.len() <= 4_096));
            let cookies = headers.iter().map(|it| it.to_str().unwrap().split(';').next().unwrap());
            prop_assert_eq!(read("a.test:65535", cookies.collect::<Vec<_>>().join("; ").as_bytes()), Some(text));
        }
    }
}
