//! Finds the secrets of a request, and redacts them from a server's text. Error pages often quote the
//! request, and their text reaches alarms, chats and the audit log.

use hyper::header::HeaderMap;
use percent_encoding::percent_decode_str;

const MASK: &str = "***";
/// Ends a text that a size limit has cut.
const ELLIPSIS: char = '…';
/// Redacting a shorter value would garble the error, and no service issues one.
const SHORTEST_KEY: usize = 6;
/// A shorter part of a path is not taken for a key.
const SHORTEST_KEY_IN_PATH: usize = 16;
/// A longer run of letters and digits is not taken for a word of a name.
const LONGEST_WORD: usize = 12;
/// This many characters from the start of a secret are redacted wherever they stand, because a server
/// may cut its quote without marking the cut.
const TELLING_PREFIX: usize = 12;
/// A query parameter is secret if its name contains one of these.
const SECRET_NAMES: &[&str] =
    &["auth", "code", "credential", "hmac", "jwt", "key", "pass", "pwd", "secret", "sig", "token"];

/// Returns the keys and signatures in the path and query of a URL, as written and percent-decoded.
pub(crate) fn in_target(target: &str) -> Vec<String> {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
    let values = pairs.filter_map(|(name, value)| {
        let name = name.to_ascii_lowercase();
        let is_secret = name != "author" && SECRET_NAMES.iter().any(|word| name.contains(word));
        is_secret.then_some(value)
    });
    let feishu_key = path.split_once("/bot/v2/hook/").map(|(_, key)| key.trim_end_matches('/'));
    let keys = values.chain(feishu_key).chain(path.split('/').filter(|part| is_random(part)));
    keys.filter(|key| key.len() >= SHORTEST_KEY)
        .flat_map(|key| [key.to_owned(), percent_decode_str(key).decode_utf8_lossy().into()])
        .collect()
}

fn is_random(part: &str) -> bool {
    let has = |class: fn(&u8) -> bool| part.as_bytes().iter().any(class);
    let mixes_cases = has(u8::is_ascii_uppercase) && has(u8::is_ascii_lowercase);
    let mixes_digits = has(u8::is_ascii_digit) && has(u8::is_ascii_alphabetic);
    part.len() >= SHORTEST_KEY_IN_PATH && (mixes_cases || mixes_digits && !is_name(part))
}

/// Returns whether a part of a path reads like `k8s-frontend-eu1`, which an error must be able to name.
fn is_name(part: &str) -> bool {
    let words = || part.split(['-', '_', '.']);
    let is_plain = |word: &str| {
        word.len() > 4
            && word.bytes().all(|byte| byte.is_ascii_lowercase())
            && !word.bytes().all(|byte| byte.is_ascii_hexdigit())
    };
    words().all(|word| word.len() <= LONGEST_WORD) && words().any(is_plain)
}

/// Returns the credentials in `Authorization` and in headers such as `X-Amz-Security-Token`, without
/// a scheme in front of them.
pub(crate) fn in_headers(headers: &HeaderMap) -> Vec<String> {
    let carries_one = |name: &str| name == "authorization" || name.ends_with("-token");
    let values = headers.iter().filter(|(name, _)| carries_one(name.as_str()));
    let last_words = values.filter_map(|(_, value)| value.to_str().ok()?.rsplit(' ').next());
    last_words.map(str::to_owned).collect()
}

/// Replaces `secret` with `***`, also where the server has escaped some of its characters for a URL,
/// JSON or HTML, and where the text was cut in the middle of it.
pub(crate) fn redact(text: &str, secret: &str) -> String {
    if secret.is_empty() {
        return text.to_owned();
    }
    // The search below would take a `%25` that is a part of the secret for an escaped `%`.
    let text = text.replace(secret, MASK);
    let mut redacted = String::with_capacity(text.len());
    let mut rest = text.as_str();
    while let Some(first) = rest.chars().next() {
        if let Some(after) = strip_secret(rest, secret) {
            redacted.push_str(MASK);
            rest = after;
        } else {
            redacted.push(first);
            rest = &rest[first.len_utf8()..];
        }
    }
    redacted
}

/// Returns the text after `secret`, if the text begins with it, or with as much of it as was not cut
/// off.
fn strip_secret<'a>(text: &'a str, secret: &str) -> Option<&'a str> {
    let mut rest = text;
    for (matched, wanted) in secret.chars().enumerate() {
        match strip_escape(rest, wanted).or_else(|| rest.strip_prefix(wanted)) {
            Some(after) => rest = after,
            None if matched == 0 => return None,
            None if matched >= TELLING_PREFIX => return strip_to_ellipsis(rest).or(Some(rest)),
            None if matched >= SHORTEST_KEY && rest.starts_with("...") => return Some(rest),
            None => return strip_to_ellipsis(rest),
        }
    }
    Some(rest)
}

/// Returns the final ellipsis, if nothing or only the start of an escape comes before it.
fn strip_to_ellipsis(text: &str) -> Option<&str> {
    let before = text.strip_suffix(ELLIPSIS)?;
    let is_cut_escape = before.len() < "&#x2F;".len() && before.starts_with(['%', '\\', '&']);
    (before.is_empty() || is_cut_escape).then(|| &text[before.len()..])
}

/// Returns the text after an escaped form of `wanted`, if the text begins with one.
fn strip_escape(text: &str, wanted: char) -> Option<&str> {
    let code = u32::from(wanted);
    let strip = |escape: &str| {
        let (start, rest) = text.split_at_checked(escape.len())?;
        start.eq_ignore_ascii_case(escape).then_some(rest)
    };
    match text.bytes().next()? {
        b'%' => {
            strip(&wanted.to_string().bytes().map(|it| format!("%{it:02x}")).collect::<String>())
        }
        b'+' if wanted == ' ' => strip("+"),
        b'\\' if wanted == '\\' => strip("\\\\").or_else(|| strip("\\u005c")),
        b'\\' => {
            // JSON that is quoted in JSON has several backslashes.
            let escaped = text.trim_start_matches('\\');
            let unicode = format!("u{code:04x}");
            let by_code = escaped.split_at_checked(unicode.len());
            let by_code = by_code.filter(|(start, _)| start.eq_ignore_ascii_case(&unicode));
            let plain = escaped.strip_prefix(wanted).filter(|_| matches!(wanted, '/' | '"' | '\''));
            plain.or_else(|| by_code.map(|(_, rest)| rest))
        }
        b'&' => {
            let entities = [('&', "&amp;"), ('<', "&lt;"), ('>', "&gt;"), ('"', "&quot;")];
            let named = entities.into_iter().find(|(character, _)| *character == wanted);
            named
                .and_then(|(_, entity)| strip(entity))
                .or_else(|| strip(&format!("&#{code};")))
                .or_else(|| strip(&format!("&#x{code:x};")))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn secret_is_redacted_even_when_truncated() {
        for (text, expected) in [
            ("token s3cr3t is not known, s3cr3t!", "token *** is not known, ***!"),
            ("nothing", "nothing"),
            ("the token s3cr…", "the token ***…"),
            ("the token s3%6…", "the token ***…"),
            ("the tokens…", "the token***…"),
            ("the token…", "the token…"),
        ] {
            assert_eq!(redact(text, "s3cr3t"), expected);
        }
        assert_eq!(redact("text", ""), "text");
        for (text, expected) in [
            ("bad: abcdef... (cut)", "bad: ***... (cut)"),
            ("bad: abcdefghijkl [cut]", "bad: *** [cut]"),
            ("bad: abc... and abcdefgh", "bad: abc... and abcdefgh"),
        ] {
            assert_eq!(redact(text, "abcdefghijklmnop"), expected);
        }
    }

    #[test]
    fn secret_is_redacted_in_the_escapes_of_urls_json_and_html() {
        for quoted in [
            "k3/y+a&b",
            "k3%2Fy%2Ba%26b",
            "k3%2fy%2ba%26b",
            "k3/y%2Ba%26b",
            r"k3\/y+a&b",
            r"k3\\\/y\\u002ba&b",
            r"k3/y\u002Ba\u0026b",
            "k3&#x2F;y&#43;a&amp;b",
        ] {
            assert_eq!(redact(&format!("bad key {quoted}."), "k3/y+a&b"), "bad key ***.");
        }
        assert_eq!(redact("a%25b or a%2525b", "a%25b"), "*** or ***");
    }

    #[test]
    fn keys_in_a_url_are_found_and_its_other_parts_are_not() {
        for (target, secrets) in [
            ("/hook?plane=west-site&apiKey=a%2Bb123", &["a%2Bb123", "a+b123"][..]),
            ("/services/T01/0123456789abcdefghij", &["0123456789abcdefghij"; 2]),
            ("/open-apis/bot/v2/hook/abcdef/", &["abcdef"; 2]),
            ("/hook?jwt=abc.def&author=biplane", &["abc.def"; 2]),
            ("/hook/aBcDeFgHiJkLmNoP", &["aBcDeFgHiJkLmNoP"; 2]),
            ("/3f2b1c4d-abcd-4e5f-8a9b-deadbeefcafe", &["3f2b1c4d-abcd-4e5f-8a9b-deadbeefcafe"; 2]),
            ("/pools/k8s-frontend-balancer-eu1", &[]),
            ("/api/v2/alerts-of-the-platform-team?key=short", &[]),
        ] {
            assert_eq!(in_target(target), secrets, "{target}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: proptest::test_runner::RngSeed::Fixed(1),
            ..ProptestConfig::default()
        })]
        #[test]
        fn no_text_keeps_the_secret(
            before in "[a%&#;\\\\u2é… ]{0,12}",
            secret in "k[a%&/\"\\\\2é ]{1,8}",
            after in "[a%&#;\\\\u2é… ]{0,12}",
        ) {
            let json = serde_json::to_string(&secret).unwrap();
            for quoted in [&secret, &crate::headers::escaped(&secret), &json] {
                let redacted = redact(&format!("{before}{quoted}{after}"), &secret);
                prop_assert!(!redacted.contains('k'), "{redacted}");
            }
        }
    }
}
