//! The cookies that hold a console's token or ticket. Controllers store no sessions, so the cookies
//! work at each of them, even without a quorum.

use std::time::Duration;

use axum::http::{HeaderMap, HeaderValue, header};
use cookie::{Cookie, SameSite};

use crate::limits::{COOKIE_BYTES, LOGIN_FLOW_LASTS, LOGIN_LASTS};
use crate::oidc::is_ticket;

/// The cookie name. With the `__Host-` prefix, browsers accept it only over TLS and never send it
/// to another host.
const NAME: &str = "__Host-biplane";
/// The cookies over which a long ticket is spread.
const TICKET_NAMES: [&str; 3] = [NAME, "__Host-biplane-2", "__Host-biplane-3"];
/// The cookie with the secret of a single sign-on login that is under way.
const FLOW_NAME: &str = "__Host-biplane-login";

fn value(headers: &HeaderMap, name: &str) -> Option<String> {
    // Other programs on this host may have set cookies that are not UTF-8.
    let lines = headers.get_all(header::COOKIE).iter();
    let cookies = lines.flat_map(|it| Cookie::split_parse(String::from_utf8_lossy(it.as_bytes())));
    let found = cookies.flatten().find(|cookie| cookie.name() == name)?;
    Some(found.value().to_owned()).filter(|value| !value.is_empty())
}

/// Returns the token or ticket in a request's cookies, if there is a readable one.
pub(crate) fn token(headers: &HeaderMap) -> Option<String> {
    let joined: String = TICKET_NAMES.iter().map_while(|name| value(headers, name)).collect();
    if is_ticket(&joined) {
        return Some(joined);
    }
    String::from_utf8(hex::decode(value(headers, NAME)?).ok()?).ok()
}

/// Returns the `Set-Cookie` header for this token. The token is hex-encoded, because it may contain
/// characters that cookies cannot.
pub(super) fn set(token: &str) -> HeaderValue {
    header_of(NAME, SameSite::Strict, &hex::encode(token), LOGIN_LASTS)
}

/// Returns the `Set-Cookie` headers for a valid ticket. They also remove the rest of a longer one.
pub(super) fn set_ticket(ticket: &str, lasts: Duration) -> [HeaderValue; 3] {
    let mut rest = ticket;
    TICKET_NAMES.map(|name| {
        let part;
        (part, rest) = rest.split_at(rest.len().min(COOKIE_BYTES));
        header_of(name, SameSite::Strict, part, lasts)
    })
}

/// Returns the `Set-Cookie` header that ends the login. The other cookies of a ticket are useless
/// without the first.
pub(crate) fn clear() -> HeaderValue {
    header_of(NAME, SameSite::Strict, "", Duration::ZERO)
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
    use crate::limits::TICKET_BYTES;

    fn read(line: &[u8]) -> Option<String> {
        token(&HeaderMap::from_iter([(header::COOKIE, HeaderValue::from_bytes(line).ok()?)]))
    }

    #[test]
    fn token_is_read_only_from_well_formed_cookie() {
        assert_eq!(read(b"a=\xff;__Host-biplane=6162 ; b=2").as_deref(), Some("ab"));
        for line in ["__Host-biplane=", "__Host-biplane=616", "__Host-biplane=zz", "biplane=61"] {
            assert_eq!(read(line.as_bytes()), None, "{line}");
        }
    }

    proptest! {
        #[test]
        fn ticket_of_any_length_fits_cookies_that_browsers_keep(length in 0..=TICKET_BYTES - 6) {
            let ticket = format!("bpt_a.{}", "b".repeat(length));
            let headers = set_ticket(&ticket, LOGIN_LASTS);
            prop_assert!(headers.iter().all(|header| header.len() <= 4_096));
            let cookies = headers.iter().map(|it| it.to_str().unwrap().split(';').next().unwrap());
            prop_assert_eq!(read(cookies.collect::<Vec<_>>().join("; ").as_bytes()), Some(ticket));
        }

        #[test]
        fn token_round_trips_and_arbitrary_cookie_does_not_panic(token in ".{1,80}", noise in any::<Vec<u8>>()) {
            let header = set(&token);
            let cookie = header.as_bytes().split(|byte| *byte == b';').next().unwrap();
            prop_assert_eq!(read(cookie), Some(token));
            read(&[b"__Host-biplane=", &noise[..]].concat());
        }
    }
}
