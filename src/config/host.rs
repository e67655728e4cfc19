//! Parses hosts and ports. Values that no health check could use are rejected, with a suggested
//! correction.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use biplane_model::Endpoint;

/// Maximum length of a DNS name, and of one label (RFC 1035, section 2.3.4).
const NAME: usize = 253;
const LABEL: usize = 63;

/// Well-known service names and their ports, used for suggestions.
const PORTS: [(&str, u16); 14] = [
    ("http", 80),
    ("https", 443),
    ("ssh", 22),
    ("smtp", 25),
    ("domain", 53),
    ("dns", 53),
    ("imap", 143),
    ("imaps", 993),
    ("ldap", 389),
    ("ldaps", 636),
    ("mysql", 3306),
    ("postgresql", 5432),
    ("postgres", 5432),
    ("redis", 6379),
];

/// Converts an internationalised name to A-labels (RFC 5890). An ASCII name is returned unchanged.
pub fn in_ascii(name: &str) -> Result<String, String> {
    if name.is_ascii() {
        return Ok(name.to_owned());
    }
    idna::domain_to_ascii(name).map_err(|_| format!("`{name}` cannot be a name in DNS"))
}

/// Validates a host: an IP address without brackets, or a DNS name.
fn host(text: &str) -> Result<String, String> {
    if text.parse::<IpAddr>().is_ok() {
        return Ok(text.to_owned());
    }
    let name = in_ascii(text)?;
    let bare = name.strip_suffix('.').unwrap_or(&name);
    let known = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_');
    if let Some(other) = bare.chars().find(|c| !known(*c) && *c != '.') {
        return Err(match other {
            '*' => "`*` matches many names, but a check needs one host".to_owned(),
            _ => format!("`{other}` is not allowed in a host name"),
        });
    }
    let labels = bare.split('.');
    if bare.is_empty() || labels.clone().any(str::is_empty) {
        return Err("a part of the host's name is missing".to_owned());
    }
    if bare.len() > NAME || labels.clone().any(|label| label.len() > LABEL) {
        return Err(format!(
            "a host's name has at most {NAME} characters, and {LABEL} between two dots"
        ));
    }
    if bare.rsplit('.').next().is_some_and(|last| last.bytes().all(|b| b.is_ascii_digit())) {
        return Err(format!(
            "`{bare}` is not an IPv4 address, and a host name cannot end with a number"
        ));
    }
    if bare.starts_with('-') {
        return Err("a host name cannot begin with `-`".to_owned());
    }
    Ok(name)
}

/// Returns an error for mistakes that do not depend on the port: spaces, URLs, users, paths and
/// scope ids.
fn host_syntax_error(text: &str) -> Option<String> {
    if text.chars().any(char::is_whitespace) {
        let without: String = text.chars().filter(|c| !c.is_whitespace()).collect();
        return Some(format!("it contains a space; write `{without}`"));
    }
    if let Some((scheme, rest)) = text.split_once("://") {
        return Some(url_advice(scheme, rest));
    }
    if text.contains('@') {
        return Some("write the user in `basic_auth` of the check".to_owned());
    }
    if let Some((before, path)) = text.split_once('/') {
        return Some(format!("write `{before}`, and path = \"/{path}\" in its check"));
    }
    text.contains('%').then(|| {
        "a scope id (`%…`) names an interface of one machine, but every observer uses this address: write one that all of them can reach"
            .to_owned()
    })
}

/// Suggests what to write instead of a URL.
fn url_advice(scheme: &str, rest: &str) -> String {
    let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
    let authority = authority.rsplit_once('@').map_or(authority, |(_, host)| host);
    let has_port = authority.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    let port = PORTS.iter().find(|(name, _)| name.eq_ignore_ascii_case(scheme));
    let authority = match port {
        Some((_, port)) if !has_port => format!("{authority}:{port}"),
        _ => authority.to_owned(),
    };
    let path = (!path.is_empty()).then(|| format!("path = \"/{path}\""));
    let tls = scheme.eq_ignore_ascii_case("https").then(|| "tls = true".to_owned());
    let of_check: Vec<String> = path.into_iter().chain(tls).collect();
    if of_check.is_empty() {
        return format!("it is a URL: write `{authority}`");
    }
    format!("it is a URL: write `{authority}`, and {} in its check", of_check.join(" and "))
}

/// Parses `HOST:PORT`.
pub(super) fn endpoint(text: &str) -> Result<Endpoint, String> {
    let wrong = |why: String| format!("`{text}` is not HOST:PORT: {why}");
    if let Some(why) = host_syntax_error(text) {
        return Err(wrong(why));
    }
    if let Ok(address) = text.parse::<Ipv6Addr>() {
        // An IPv6 address followed by a port also parses as a plain address.
        let why = match text.rsplit_once(':') {
            Some((before, port)) if before.parse::<Ipv6Addr>().is_ok() => {
                format!("an IPv6 address needs brackets, as in `[{before}]:{port}`")
            }
            _ => format!("its port is missing, as in `[{address}]:443`"),
        };
        return Err(wrong(why));
    }
    let Some((before, port)) = text.rsplit_once(':').filter(|(_, port)| !port.ends_with(']'))
    else {
        let usual = if text.is_empty() { "www.shop.example" } else { text };
        return Err(wrong(format!("its port is missing, as in `{usual}:443`")));
    };
    let number = match port.parse::<u16>() {
        Ok(number) if number > 0 && port.bytes().all(|b| b.is_ascii_digit()) => number,
        _ => return Err(wrong(no_port(before, port))),
    };
    let inside = before.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    let host = match inside {
        Some(inside) if inside.parse::<Ipv6Addr>().is_ok() => inside.to_owned(),
        Some(inside) if inside.parse::<Ipv4Addr>().is_ok() => {
            let why = format!("brackets are for IPv6 addresses: write `{inside}:{port}`");
            return Err(wrong(why));
        }
        Some(inside) => return Err(wrong(format!("`{inside}` is not an IPv6 address"))),
        None if before.is_empty() => return Err(wrong("its host is missing".to_owned())),
        None if before.parse::<Ipv6Addr>().is_ok() => {
            let why = format!("an IPv6 address needs brackets, as in `[{before}]:{port}`");
            return Err(wrong(why));
        }
        None => host(before).map_err(wrong)?,
    };
    if host.parse::<IpAddr>().is_ok_and(|ip| ip.is_multicast() || ip == Ipv4Addr::BROADCAST) {
        return Err(wrong(format!(
            "{host} is an address of many hosts, but a check needs one host"
        )));
    }
    Ok(Endpoint { host, port: number })
}

fn no_port(host: &str, port: &str) -> String {
    match PORTS.iter().find(|(name, _)| name.eq_ignore_ascii_case(port)) {
        Some((_, number)) => format!("a port is a number: `{host}:{number}`"),
        None if port.is_empty() => format!("its port is missing, as in `{host}:443`"),
        None => format!("`{port}` is not a port: write a number from 1 to 65535"),
    }
}

/// Parses the host that a check names in its request: `HOST` or `HOST:PORT`.
pub fn request_host(text: &str) -> Result<String, String> {
    let wrong = |why: String| format!("`{text}` is not the name of a host: {why}");
    if let Some(why) = host_syntax_error(text) {
        return Err(wrong(why));
    }
    if let Ok(address) = text.parse::<Ipv6Addr>() {
        return Ok(format!("[{address}]"));
    }
    if let Some(inside) = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'))
        && inside.parse::<Ipv6Addr>().is_ok()
    {
        return Ok(text.to_owned());
    }
    if text.contains(':') {
        return endpoint(text).map(|endpoint| endpoint.to_string());
    }
    host(text).map_err(wrong)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn usable_endpoints_are_accepted_and_converted_to_ascii() {
        for (text, taken) in [
            ("192.0.2.1:80", "192.0.2.1:80"),
            ("[2001:db8::1]:443", "[2001:db8::1]:443"),
            ("www.shop.test:443", "www.shop.test:443"),
            ("WWW.Shop.Test:443", "WWW.Shop.Test:443"),
            ("web_1:8080", "web_1:8080"),
            ("localhost:80", "localhost:80"),
            ("web.shop.svc.:8080", "web.shop.svc.:8080"),
            ("bücher.example:443", "xn--bcher-kva.example:443"),
            ("例え.テスト:443", "xn--r8jz45g.xn--zckzah:443"),
        ] {
            let endpoint = endpoint(text).unwrap_or_else(|why| panic!("{why}"));
            assert_eq!(endpoint.to_string(), taken);
            assert_eq!(Endpoint::try_from(endpoint.to_string()), Ok(endpoint), "as the log has it");
        }
    }

    #[test]
    fn unusable_endpoints_are_rejected_with_a_correction() {
        let long = format!("{}.test:80", "x".repeat(64));
        for (text, words) in [
            ("", "its port is missing"),
            ("www.shop.test", "its port is missing, as in `www.shop.test:443`"),
            ("www.shop.test:", "its port is missing, as in `www.shop.test:443`"),
            ("2001:db8::1", "`[2001:db8::1]:443`"),
            ("2001:db8::1:443", "needs brackets, as in `[2001:db8::1]:443`"),
            ("2001:db8:0:0:0:0:0:1:443", "needs brackets, as in `[2001:db8:0:0:0:0:0:1]:443`"),
            ("[2001:db8::1]", "its port is missing, as in `[2001:db8::1]:443`"),
            ("[192.0.2.1]:443", "write `192.0.2.1:443`"),
            ("[www.shop.test]:443", "`www.shop.test` is not an IPv6 address"),
            (
                "https://www.shop.test/healthz",
                "write `www.shop.test:443`, and path = \"/healthz\" and tls = true in its check",
            ),
            ("http://www.shop.test:8080/a/b", "write `www.shop.test:8080`, and path = \"/a/b\""),
            ("https://www.shop.test", "write `www.shop.test:443`, and tls = true in its check"),
            ("tcp://db.test:5432", "it is a URL: write `db.test:5432`"),
            ("www.shop.test:443/healthz", "write `www.shop.test:443`, and path = \"/healthz\""),
            ("probe@www.shop.test:443", "`basic_auth`"),
            ("192.0.2.1:https", "a port is a number: `192.0.2.1:443`"),
            ("192.0.2.1: 443", "write `192.0.2.1:443`"),
            ("192.0.2.1\u{a0}:443", "write `192.0.2.1:443`"),
            ("224.0.0.1:80", "224.0.0.1 is an address of many hosts"),
            ("255.255.255.255:80", "255.255.255.255 is an address of many hosts"),
            ("[ff02::1]:80", "ff02::1 is an address of many hosts"),
            ("192.0.2.1:0", "1 to 65535"),
            ("192.0.2.1:+80", "1 to 65535"),
            ("192.0.2.1:65536", "1 to 65535"),
            ("[fe80::1%eth0]:443", "a scope id"),
            ("192.0.2.300:443", "`192.0.2.300` is not an IPv4 address"),
            ("192.0.2:443", "`192.0.2` is not an IPv4 address"),
            (":443", "its host is missing"),
            ("www..test:443", "a part of the host's name is missing"),
            ("*.shop.test:443", "matches many names"),
            ("www.shop.test,west.test:443", "`,` is not allowed in a host name"),
            ("-x.test:80", "cannot begin with `-`"),
            (&long, "63 between two dots"),
        ] {
            let reported = endpoint(text).expect_err(text);
            assert!(reported.contains(words), "{text}: {reported}");
            assert!(reported.starts_with(&format!("`{text}` is not HOST:PORT: ")), "{reported}");
        }
    }

    #[test]
    fn request_host_may_have_a_port() {
        for (text, taken) in [
            ("www.shop.test", "www.shop.test"),
            ("www.shop.test:8443", "www.shop.test:8443"),
            ("Bücher.example", "xn--bcher-kva.example"),
            ("2001:db8::1", "[2001:db8::1]"),
            ("[2001:db8::1]", "[2001:db8::1]"),
            ("192.0.2.1", "192.0.2.1"),
        ] {
            assert_eq!(request_host(text).as_deref(), Ok(taken));
        }
        for bad in ["", "https://www.shop.test", "www shop", "www.shop.test/x", "a:b"] {
            assert!(request_host(bad).is_err(), "{bad}");
        }
    }
}
