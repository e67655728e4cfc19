//! The cookie that holds a console's token. Controllers store no sessions, so the cookie works at
//! each of them, even without a quorum.

use axum::http::{HeaderMap, HeaderValue, header};
use biplane_kernel::domain::bits::hex;

use crate::api::limits::LOGIN_LASTS;

/// The cookie name. With the `__Host-` prefix, browsers accept it only over TLS and never send it
/// to another host.
const NAME: &str = "__Host-biplane";

/// Returns the token in a request's cookie, if there is a readable one.
pub(in crate::api) fn token(headers: &HeaderMap) -> Option<String> {
    // Other programs on this host may have set cookies that are not ASCII.
    let lines = headers.get_all(header::COOKIE).iter();
    let mut cookies = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    let value =
        cookies.find_map(|it| it.trim_ascii().strip_prefix(NAME.as_bytes())?.strip_prefix(b"="))?;
    let digit = |byte: &u8| char::from(*byte).to_digit(16);
    let bytes =
        value.chunks(2).map(|pair| u8::try_from(digit(&pair[0])? * 16 + digit(pair.get(1)?)?).ok());
    String::from_utf8(bytes.collect::<Option<_>>()?).ok().filter(|token| !token.is_empty())
}

/// Returns the `Set-Cookie` header for this token. The token is hex-encoded, because it may contain
/// characters that cookies cannot.
pub(super) fn set(token: &str) -> HeaderValue {
    header_of(&hex(token.as_bytes()), LOGIN_LASTS.as_secs())
}

/// Returns the `Set-Cookie` header that removes the cookie.
pub(in crate::api) fn clear() -> HeaderValue {
    header_of("", 0)
}

fn header_of(value: &str, seconds: u64) -> HeaderValue {
    let text =
        format!("{NAME}={value}; Secure; HttpOnly; SameSite=Strict; Path=/; Max-Age={seconds}");
    let mut header = HeaderValue::from_str(&text).expect("hex digits fit a header");
    header.set_sensitive(true);
    header
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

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
        fn token_round_trips_and_arbitrary_cookie_does_not_panic(token in ".{1,80}", noise in any::<Vec<u8>>()) {
            let header = set(&token);
            let cookie = header.as_bytes().split(|byte| *byte == b';').next().unwrap();
            prop_assert_eq!(read(cookie), Some(token));
            read(&[b"__Host-biplane=", &noise[..]].concat());
        }
    }
}
