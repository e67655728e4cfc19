//! Pure parsers for the data of one DNS record, as typed or pasted from a provider's control panel.

use biplane_kernel::zone::{Caa, DomainName, Mx, Srv};

/// Maximum length of a name in a DNS record, without its final dot (RFC 1035, section 2.3.4).
const NAME_LEN: usize = 253;

/// Parses the full target name of a record. A single label needs a final dot, because it could
/// otherwise be relative to the zone or to the root.
pub(super) fn target(text: &str, origin: &str) -> Result<DomainName, String> {
    let name = text.strip_suffix('.').unwrap_or(text).to_ascii_lowercase();
    if !text.contains('.') && is_name(&name) {
        return Err(format!(
            "`{text}` has no dot: it could be `{text}.{origin}`, or the top-level name `{text}.`"
        ));
    }
    if is_name(&name) {
        Ok(name)
    } else if text.is_ascii() {
        Err(format!("`{text}` is not a domain name"))
    } else {
        Err(format!("`{text}` is not a domain name in ASCII: other letters are written as xn--…"))
    }
}

/// Like `target`, but also accepts `.`, which means no host.
fn target_or_none(text: &str, origin: &str) -> Result<DomainName, String> {
    if text == "." { Ok(String::new()) } else { target(text, origin) }
}

fn is_name(name: &str) -> bool {
    let sign = |b: u8| b.is_ascii_alphanumeric() || b == b'-' || b == b'_';
    let label = |label: &str| (1..=63).contains(&label.len()) && label.bytes().all(sign);
    // An all-digit last label indicates a mistyped IP address.
    let last = name.rsplit('.').next().unwrap_or_default();
    name.len() <= NAME_LEN
        && name.split('.').all(label)
        && !last.bytes().all(|b| b.is_ascii_digit())
}

/// Returns whether a value that may be an address or a name looks like a name.
pub(super) fn is_meant_as_name(text: &str) -> bool {
    is_name(&text.strip_suffix('.').unwrap_or(text).to_ascii_lowercase())
}

/// Parses an MX record, such as `10 mail.example.`.
pub(super) fn mx(text: &str, origin: &str) -> Result<Mx, String> {
    let words: Vec<&str> = text.split_whitespace().collect();
    let [preference, exchange] = words[..] else {
        return Err(format!("`{text}` is not a preference and a host"));
    };
    Ok(Mx { preference: number(preference)?, exchange: target_or_none(exchange, origin)? })
}

/// Parses an SRV record, such as `10 60 5060 sip.example.`.
pub(super) fn srv(text: &str, origin: &str) -> Result<Srv, String> {
    let words: Vec<&str> = text.split_whitespace().collect();
    let [priority, weight, port, target] = words[..] else {
        return Err(format!("`{text}` is not a priority, a weight, a port and a host"));
    };
    Ok(Srv {
        priority: number(priority)?,
        weight: number(weight)?,
        port: number(port)?,
        target: target_or_none(target, origin)?,
    })
}

fn number(text: &str) -> Result<u16, String> {
    text.parse().map_err(|_| format!("`{text}` is not a whole number from 0 to 65535"))
}

/// Parses a CAA record, such as `0 issue "letsencrypt.org"`. The quotes are optional.
pub(super) fn caa(text: &str) -> Result<Caa, String> {
    let not = || format!("`{text}` is not flags, a tag and a value");
    let (flags, rest) = text.trim().split_once(char::is_whitespace).ok_or_else(not)?;
    let (tag, value) = rest.trim_start().split_once(char::is_whitespace).ok_or_else(not)?;
    let flags = flags.parse().map_err(|_| format!("`{flags}` is not a number from 0 to 255"))?;
    if tag.len() > 15 || !tag.bytes().all(|b| b.is_ascii_alphanumeric()) {
        return Err(format!("the tag `{tag}` must have at most 15 letters and digits"));
    }
    match &txt(value)?[..] {
        [value] => Ok(Caa { flags, tag: tag.to_ascii_lowercase(), value: value.clone() }),
        _ => Err(not()),
    }
}

/// Parses the strings of a TXT record. Quoted text follows zone file syntax: one or more strings,
/// with the escapes `\"`, `\\` and `\DDD`. Any other text is taken literally as one string.
pub(super) fn txt(text: &str) -> Result<Vec<String>, String> {
    let text = text.trim();
    if text.starts_with(['“', '”', '„', '«']) {
        return Err("begins with a typographic quote, which would be part of the text".to_owned());
    }
    if !text.starts_with('"') {
        return Ok(vec![text.to_owned()]);
    }
    let mut strings = Vec::new();
    let mut rest = text;
    while let Some(inside) = rest.strip_prefix('"') {
        let (string, behind) = quoted(inside)?;
        strings.push(string);
        rest = behind.trim_start();
    }
    if rest.is_empty() {
        Ok(strings)
    } else {
        Err(format!("has text after its closing quote: `{}`", shortened(rest)))
    }
}

fn shortened(text: &str) -> String {
    text.chars().take(40).collect()
}

/// Parses a string up to its closing quote, and returns it with the remaining text.
fn quoted(text: &str) -> Result<(String, &str), String> {
    let mut octets = Vec::new();
    let mut rest = text;
    loop {
        let plain = rest.find(['"', '\\']).ok_or("has an opening quote and no closing one")?;
        octets.extend_from_slice(&rest.as_bytes()[..plain]);
        let escaped = rest[plain..].strip_prefix('\\');
        let Some(escaped) = escaped else {
            let string = String::from_utf8(octets);
            let string = string.map_err(|_| "has a \\DDD that is not valid UTF-8".to_owned())?;
            return Ok((string, &rest[plain + 1..]));
        };
        let digits = escaped.get(..3).filter(|all| all.bytes().all(|b| b.is_ascii_digit()));
        rest = if let Some(digits) = digits {
            octets
                .push(digits.parse().map_err(|_| format!("has \\{digits}, but the limit is 255"))?);
            &escaped[3..]
        } else {
            let sign = escaped.chars().next().ok_or("ends in a backslash")?;
            octets.extend_from_slice(sign.encode_utf8(&mut [0; 4]).as_bytes());
            &escaped[sign.len_utf8()..]
        };
    }
}

#[cfg(test)]
mod tests {
    use biplane_kernel::zone::FixedData;
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn txt_is_parsed_literally_or_in_zone_file_syntax() {
        let table: [(&str, &[&str]); 9] = [
            ("v=spf1 mx -all", &["v=spf1 mx -all"]),
            ("  v=spf1 mx -all\n", &["v=spf1 mx -all"]),
            ("\"v=spf1 mx -all\"", &["v=spf1 mx -all"]),
            ("\"v=DKIM1; k=rsa; \" \"p=MIIB\"", &["v=DKIM1; k=rsa; ", "p=MIIB"]),
            ("\"a\"\t\"b\"\"c\"", &["a", "b", "c"]),
            ("\"say \\\"yes\\\" \\\\ \\059\"", &["say \"yes\" \\ ;"]),
            ("key=\"value\" \\ ", &["key=\"value\" \\"]),
            ("\"\"", &[""]),
            ("\"gr\\195\\188n\"", &["grün"]),
        ];
        for (text, strings) in table {
            assert_eq!(txt(text).unwrap(), strings, "{text}");
        }
        for (text, why) in [
            ("\"open", "no closing"),
            ("\"a\" b", "after its closing quote: `b`"),
            ("\"\\999\"", "the limit is 255"),
            ("\"\\195\"", "not valid UTF-8"),
            ("\"\\", "backslash"),
            ("“v=spf1 -all”", "typographic"),
        ] {
            assert!(txt(text).unwrap_err().contains(why), "{text}: {:?}", txt(text));
        }
    }

    #[test]
    fn target_must_be_a_full_name_not_a_lone_label() {
        let read = |text| target(text, "shop.test");
        assert_eq!(read("LB-1.Cloud.example.").unwrap(), "lb-1.cloud.example");
        assert_eq!(read("lb-1.cloud.example").unwrap(), "lb-1.cloud.example");
        assert_eq!(read("localhost.").unwrap(), "localhost");
        assert!(read("lb-1").unwrap_err().contains("could be `lb-1.shop.test`"));
        assert!(read("bücher.example").unwrap_err().contains("xn--"));
        for text in ["", ".", "..", "a..b", "https://a.b", "a.b:443", "192.0.2.7", "*.a.b", "a b.c"]
        {
            assert!(read(text).is_err(), "{text}");
        }
    }

    #[test]
    fn mx_caa_and_srv_records_are_parsed() {
        let read = mx("10  mail.example.", "shop.test").unwrap();
        assert_eq!((read.preference, read.exchange.as_str()), (10, "mail.example"));
        assert_eq!(mx("0 .", "shop.test").unwrap().exchange, "");
        assert!(mx("mail.example.", "shop.test").unwrap_err().contains("a preference and a host"));
        assert!(mx("10 mail", "shop.test").unwrap_err().contains("has no dot"));
        for text in ["0 issue \"ca.example; a=b\"", "0 ISSUE ca.example; a=b"] {
            let read = caa(text).unwrap();
            let read = (read.flags, read.tag.as_str(), read.value.as_str());
            assert_eq!(read, (0, "issue", "ca.example; a=b"));
        }
        assert!(caa("issue \"ca.example\"").is_err() && caa("0 issue").is_err());
        let read = srv("10 60 5060 sip.example.", "shop.test").unwrap();
        assert_eq!((read.priority, read.weight, read.port), (10, 60, 5060));
        assert!(srv("10 5060 sip.example.", "shop.test").is_err());
    }

    proptest! {
        #[test]
        fn record_parsers_never_panic(text in "[\\PC\"\\\\ 0-9.]{0,40}") {
            let _ = (txt(&text), caa(&text), mx(&text, "a.b"), srv(&text, "a.b"), target(&text, "a.b"));
        }

        #[test]
        fn formatted_records_round_trip(
            strings in prop::collection::vec("[\\PC\"\\\\\t ]{0,300}", 1..4),
            numbers: [u16; 3],
            host in "([a-z0-9_-]{1,20}\\.){1,4}[a-z]{2,5}",
        ) {
            let shown = |data: FixedData| data.to_texts().remove(0);
            prop_assert_eq!(txt(&shown(FixedData::Txt(vec![strings.clone()]))), Ok(strings.clone()));
            let known = Caa { flags: 128, tag: "iodef".into(), value: strings[0].clone() };
            prop_assert_eq!(caa(&shown(FixedData::Caa(vec![known.clone()]))), Ok(known));
            let [priority, weight, port] = numbers;
            let known = Srv { priority, weight, port, target: host.clone() };
            prop_assert_eq!(srv(&shown(FixedData::Srv(vec![known.clone()])), "a.b"), Ok(known));
            let known = Mx { preference: port, exchange: host.clone() };
            prop_assert_eq!(mx(&shown(FixedData::Mx(vec![known.clone()])), "a.b"), Ok(known));
            prop_assert_eq!(target(&shown(FixedData::Cname(host.clone())), "a.b"), Ok(host));
        }
    }
}
