//! Parses the settings of each kind of health check: its request and the expected response.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use biplane_kernel::health::limits::BODY_BYTES;
use biplane_model::{
    DnsProbe, DnsType, ExecProbe, GrpcProbe, HttpProbe, ProbeKind, PrometheusProbe, TlsProbe,
};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};

use super::super::host::{in_ascii, request_host};
use super::super::limits;
use super::super::reader::Section;
use super::requests;
use super::zones::domain_name;

/// The default path of the Prometheus API for instant queries.
const QUERY_PATH: &str = "/api/v1/query";

#[derive(Clone, Copy)]
enum Kind {
    Http,
    Tcp,
    Tls,
    Dns,
    Grpc,
    Prometheus,
    Exec,
}

const KINDS: &[(&str, Kind)] = &[
    ("http", Kind::Http),
    ("tcp", Kind::Tcp),
    ("tls", Kind::Tls),
    ("dns", Kind::Dns),
    ("grpc", Kind::Grpc),
    ("prometheus", Kind::Prometheus),
    ("exec", Kind::Exec),
];

pub(super) fn read(section: &Section<'_>) -> Option<ProbeKind> {
    read_keys_of(read_kind(section), section)
}

/// Like `read`, for the check of a service. Also returns `keep_alive`, which only an HTTP check has.
pub(super) fn read_with_keep_alive(section: &Section<'_>) -> (Option<ProbeKind>, bool) {
    let kind = read_kind(section);
    let probe = read_keys_of(kind, section);
    let keep_alive = matches!(kind, Kind::Http) && section.boolean("keep_alive", false);
    if keep_alive && matches!(&probe, Some(ProbeKind::Http(http)) if http.http2 == Some(true)) {
        let (place, what) = (section.place_of("keep_alive"), "works only with HTTP/1.1".to_owned());
        section.fault(&place, "keep_alive", what, "remove this key, or `http2`");
    }
    (probe, keep_alive)
}

fn read_kind(section: &Section<'_>) -> Kind {
    let kind = section.choice("kind", KINDS);
    if !section.has("kind") {
        let what = "is missing".to_owned();
        section.fault(
            &section.place,
            "kind",
            what,
            "write the kind of the check, for example kind = \"http\" or kind = \"tcp\"",
        );
    }
    kind
}

fn read_keys_of(kind: Kind, section: &Section<'_>) -> Option<ProbeKind> {
    match kind {
        Kind::Tcp => Some(ProbeKind::Tcp),
        Kind::Http => read_http(section).map(ProbeKind::Http),
        Kind::Tls => read_tls(section).map(ProbeKind::Tls),
        Kind::Dns => read_dns(section).map(ProbeKind::Dns),
        Kind::Grpc => Some(ProbeKind::Grpc(read_grpc(section))),
        Kind::Prometheus => read_prometheus(section).map(ProbeKind::Prometheus),
        Kind::Exec => read_exec(section).map(ProbeKind::Exec),
    }
}

pub(super) fn one_line(text: &str) -> Result<String, &'static str> {
    let sound = !text.is_empty() && text.chars().all(|c| !c.is_control());
    if sound { Ok(text.to_owned()) } else { Err("is empty or has control characters") }
}

/// Validates a path with an optional query, and percent-encodes non-ASCII and unsafe characters
/// (RFC 3986, section 2.1).
fn url_path(text: &str) -> Result<String, &'static str> {
    if !text.starts_with('/') || text.chars().any(|c| c.is_whitespace() || c.is_control()) {
        return Err("must start with / and contain no spaces");
    }
    if text.contains('#') {
        return Err("contains a #, and requests never include the part after it");
    }
    const ESCAPED: &AsciiSet = &CONTROLS.add(b'<').add(b'>').add(b'`').add(b'"');
    Ok(utf8_percent_encode(text, ESCAPED).to_string())
}

fn read_host(section: &Section<'_>) -> String {
    section.parsed_or_none("host", "a host name", request_host).unwrap_or_default()
}

/// The TLS settings of a check.
struct Transport {
    tls: bool,
    /// Whether the server's certificate is verified.
    tls_verify: bool,
    ca: String,
}

fn read_transport(section: &Section<'_>) -> Transport {
    let tls = section.boolean("tls", false);
    let tls_verify = tls && section.boolean("tls_verify", true);
    if !tls && section.has("tls_verify") {
        let what = "does nothing: this check does not use TLS";
        section.idle("tls_verify", what, "write tls = true, or remove tls_verify");
    }
    Transport { tls, tls_verify, ca: requests::read_ca(section, tls_verify) }
}

fn read_http(section: &Section<'_>) -> Option<HttpProbe> {
    let path = section.parsed_or_none("path", "a path, for example \"/healthz\"", url_path);
    let path = path.or_else(|| (!section.has("path")).then(|| "/".to_owned()));
    let statuses = requests::read_statuses(section);
    let host = read_host(section);
    let body_contains = section
        .text_or_none("body_contains", "a text that the body must contain")
        .map_or_else(String::new, |text| text.value);
    let Transport { tls, tls_verify, ca } = read_transport(section);
    let http2 = section.has("http2").then(|| section.boolean("http2", true));
    let fields = requests::read(section);
    let header = section.section("header").and_then(|header| {
        let name = header.parsed("name", "a header's name", |text| {
            let sound = !text.is_empty()
                && text.chars().all(|c| c.is_ascii_alphanumeric() || c == '-' || c == '_');
            if sound { Ok(text.to_ascii_lowercase()) } else { Err("is not a header's name") }
        });
        let value = header.text_or_none("value", "the value it must have");
        header.finish();
        Some((name?, value.map_or_else(String::new, |value| value.value)))
    });
    let (status, also) = statuses?;
    // 101 is a final response; all other statuses below 200 are interim.
    let bodies = |range: &(u16, u16)| range.1 >= 200 && !matches!(range, (204, 204) | (304, 304));
    let all = || std::iter::once(&status).chain(&also);
    if all().all(|range| range.1 < 200 && !(range.0..=range.1).contains(&101)) {
        section.idle("status", "no final response has such a status", "write 200 or more");
    } else if !body_contains.is_empty() && !all().any(bodies) {
        let what = "a response with this `status` has no body";
        section.idle("body_contains", what, "remove it, or allow another status");
    } else if body_contains.len() > BODY_BYTES {
        let what = "is longer than the part of a body that is read (64 KiB)";
        section.idle("body_contains", what, "write a shorter text");
    }
    let unseen = |value: &str| value.trim() != value || value.chars().any(char::is_control);
    if header.as_ref().is_some_and(|(_, value)| unseen(value)) {
        let what =
            "the value of a header cannot begin or end with a space, or contain a line break";
        section.idle("header", what, "write only the value");
    }
    Some(HttpProbe {
        path: path?,
        host,
        tls,
        tls_verify,
        status,
        body_contains,
        header,
        also,
        http2,
        ca,
        fields,
    })
}

fn read_tls(section: &Section<'_>) -> Option<TlsProbe> {
    let host = section.parsed_or_none("host", "the name in the certificate", |text| {
        if text.parse::<IpAddr>().is_ok() { Ok(text.to_owned()) } else { full_name(text) }
    });
    let host = host.unwrap_or_default();
    let tls_verify = section.boolean("tls_verify", true);
    let days = section.number("days", &limits::CERTIFICATE_DAYS);
    let ca = requests::read_ca(section, tls_verify);
    Some(TlsProbe { host, tls_verify, days: u32::try_from(days?).ok()?, ca })
}

/// Parses a full DNS name, converting it to ASCII.
fn full_name(text: &str) -> Result<String, String> {
    domain_name(&in_ascii(text)?)
}

fn read_dns(section: &Section<'_>) -> Option<DnsProbe> {
    let name = section.parsed("name", "the full name to look up", full_name);
    let words = DnsType::ALL.map(|(word, _)| format!("\"{word}\"")).join(" or ");
    let record = section.parsed_or_none("type", &words, |text| {
        let known = DnsType::ALL.iter().find(|(word, _)| word.eq_ignore_ascii_case(text));
        known.map(|(_, record)| *record).ok_or_else(|| format!("`{text}` is not known here"))
    });
    let record = record.or_else(|| (!section.has("type")).then_some(DnsType::A));
    let write = "the address or text that one of the records must have";
    let contains =
        section.parsed_or_none("contains", write, |text| expected_record_data(text, record));
    Some(DnsProbe { name: name?, record: record?, contains: contains.unwrap_or_default() })
}

/// Parses the value of `contains`. An address must be complete, because as a substring, 192.0.2.1
/// would also match 192.0.2.10.
fn expected_record_data(text: &str, record: Option<DnsType>) -> Result<String, String> {
    let no_address = |what: &str| format!("`{text}` is not {what}");
    match record {
        Some(DnsType::A) => text
            .parse::<Ipv4Addr>()
            .map(|ip| ip.to_string())
            .map_err(|_| no_address("an IPv4 address, which an A record needs")),
        Some(DnsType::Aaaa) => text
            .parse::<Ipv6Addr>()
            .map(|ip| ip.to_string())
            .map_err(|_| no_address("an IPv6 address, which an AAAA record needs")),
        _ => one_line(text).map_err(str::to_owned),
    }
}

fn read_grpc(section: &Section<'_>) -> GrpcProbe {
    let most = limits::CHECK_TEXT.max;
    let service = section.parsed_or_none("service", "the full name of the gRPC service", |text| {
        short_line(text, most)
    });
    let host = read_host(section);
    let Transport { tls, tls_verify, ca } = read_transport(section);
    let fields = requests::read(section);
    GrpcProbe { service: service.unwrap_or_default(), host, tls, tls_verify, ca, fields }
}

fn read_prometheus(section: &Section<'_>) -> Option<PrometheusProbe> {
    let most = limits::CHECK_TEXT.max;
    let write = "a query in PromQL, for example \"sum(up{job=\\\"web\\\"})\"";
    let query = section.parsed("query", write, |text| short_line(text, most));
    let bound = |key| section.decimal_or_none(key, "a number, for example 0.95");
    let above = bound("above");
    let below = bound("below");
    if !section.has("above") && !section.has("below") {
        let what = "is missing, and so is `below`: the check needs at least one of them".to_owned();
        section.fault(&section.place, "above", what, "write above = NUMBER or below = NUMBER");
    }
    if let (Some(above), Some(below)) = (above, below)
        && above >= below
    {
        let what = format!("no number is above {above} and below {below}");
        section.fault(&section.place_of("below"), "below", what, "write a greater number");
    }
    let request = read_query_request(section);
    Some(PrometheusProbe { query: query?, above, below, ..request? })
}

/// Reads how to reach the Prometheus query API: everything but the query and its bounds.
pub(super) fn read_query_request(section: &Section<'_>) -> Option<PrometheusProbe> {
    let path = section.parsed_or_none(
        "path",
        "the path of the query API, for example \"/api/v1/query\"",
        url_path,
    );
    let path = path.or_else(|| (!section.has("path")).then(|| QUERY_PATH.to_owned()));
    let host = read_host(section);
    let Transport { tls, tls_verify, ca } = read_transport(section);
    let fields = requests::read(section);
    let none = PrometheusProbe::default();
    Some(PrometheusProbe { path: path?, host, tls, tls_verify, ca, fields, ..none })
}

pub(super) fn short_line(text: &str, most: u64) -> Result<String, String> {
    let line = one_line(text)?;
    let length = u64::try_from(line.len()).unwrap_or(u64::MAX);
    if length > most {
        return Err(format!("has {length} bytes; the limit is {most}"));
    }
    Ok(line)
}

/// Validates the absolute path of a program, and returns it unchanged.
pub(super) fn absolute(text: &str) -> Result<String, String> {
    let line = short_line(text, limits::CHECK_TEXT.max)?;
    let parts = line.strip_prefix('/').map(|rest| rest.split('/'));
    let sound = parts.is_some_and(|mut parts| parts.all(|part| !matches!(part, "" | "." | "..")));
    if sound { Ok(line) } else { Err("is not an absolute path without `.` and `..`".to_owned()) }
}

fn read_exec(section: &Section<'_>) -> Option<ExecProbe> {
    let program = section.parsed("program", "the absolute path of a program", absolute);
    let write = "a list of texts, for example [\"--timeout\", \"1\"]";
    let list = section.list("args", write);
    let most = limits::EXEC_ARGS.max;
    if u64::try_from(list.len()).unwrap_or(u64::MAX) > most {
        let what = format!("has {} arguments; the limit is {most}", list.len());
        section.fault(&section.place_of("args"), "args", what, "move arguments into a script");
    }
    let mut args = Vec::new();
    for item in list {
        let length = u64::try_from(item.value.len()).unwrap_or(u64::MAX);
        if length > limits::CHECK_TEXT.max || item.value.contains('\0') {
            let most = limits::CHECK_TEXT.max;
            let what = format!("is longer than {most} bytes or has a zero byte");
            section.fault(&item.place, "args", what, "write a shorter text");
        }
        args.push(item.value);
    }
    Some(ExecProbe { program: program?, args })
}
