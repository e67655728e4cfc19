//! Finds the value that identifies the user of a request.

use biplane_model::StickyKey;
use hyper::HeaderMap;
use hyper::header::{COOKIE, HeaderValue};

/// Returns the first value of the cookie or header, unless it is missing or empty.
pub(super) fn value<'a>(key: &StickyKey, headers: &'a HeaderMap) -> Option<&'a [u8]> {
    let value = match key {
        StickyKey::Header(name) => headers.get(name.as_str())?.as_bytes().trim_ascii(),
        StickyKey::Cookie(name) => {
            let lines = headers.get_all(COOKIE).into_iter().map(HeaderValue::as_bytes);
            let mut pairs = lines.flat_map(|line| line.split(|byte| *byte == b';'));
            pairs.find_map(|pair| cookie_value(pair, name))?
        }
    };
    (!value.is_empty()).then_some(value)
}

/// Returns the value of `NAME=VALUE` without its optional quotes (RFC 6265, section 4.1.1).
fn cookie_value<'a>(pair: &'a [u8], name: &str) -> Option<&'a [u8]> {
    let rest = pair.trim_ascii().strip_prefix(name.as_bytes())?;
    let value = rest.trim_ascii_start().strip_prefix(b"=")?.trim_ascii_start();
    Some(value.strip_prefix(b"\"").and_then(|it| it.strip_suffix(b"\"")).unwrap_or(value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cookie_is_found_by_its_whole_name_in_any_line() {
        let key = StickyKey::Cookie("uid".to_owned());
        for (lines, found) in [
            (&["uid=ann"][..], Some("ann")),
            (&["a=b; uid=\"ann\"; uid=bob"], Some("ann")),
            (&["uid2=bob; xuid=bob", "uid=a=b"], Some("a=b")),
            (&["UID=ann; x=uid=bob; uid"], None),
            (&["uid="], None),
        ] {
            let headers = lines.iter().map(|line| (COOKIE, HeaderValue::from_static(line)));
            assert_eq!(value(&key, &headers.collect()), found.map(str::as_bytes), "{lines:?}");
        }
    }
}
