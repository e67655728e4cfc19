//! Parses the keys of `gateway.toml` for `mode = "http"`: those in `[[listen]]`, and
//! `[upstreams.ROUTE]`.

use std::collections::BTreeMap;
use std::path::Path;

use biplane_edge::identity::CompanyFiles;
use biplane_gateway::{HostPattern, HttpMode, Listen, Rule, UpstreamSettings, UpstreamTls};
use biplane_kernel::domain::ServiceName;

use super::cluster::named_sections;
use super::files::{path, path_or_none};
use super::host::{in_ascii, request_host};
use super::limits::{self, NumberLimit};
use super::reader::{Placed, Section};

/// Reads the settings of an `http` listener, without its upstreams. Returns `None` for a `tcp`
/// listener.
pub(super) fn read_http(file: &Path, listen: &Section<'_>) -> Option<HttpMode> {
    if !listen.choice("mode", &[("tcp", false), ("http", true)]) {
        for key in
            ["rules", "certificates", "idle_timeout"].into_iter().filter(|key| listen.has(key))
        {
            let what = "is only for a listener in `http` mode".to_owned();
            listen.fault(
                &listen.place_of(key),
                key,
                what,
                "write mode = \"http\", or remove this key",
            );
        }
        return None;
    }
    let certificate = |table: &Section<'_>| {
        let certificate = path(file, table, "certificate", "the path of a certificate in PEM");
        let key = path(file, table, "key", "the path of its key in PEM");
        table.finish();
        Some(CompanyFiles { certificate: certificate?, key: key? })
    };
    let certificates = tables(listen, "certificates", &limits::LISTEN_CERTIFICATES);
    if listen.has("certificates") && listen.is_empty("certificates") {
        let what = "is empty".to_owned();
        let place = listen.place_of("certificates");
        listen.fault(
            &place,
            "certificates",
            what,
            "add a certificate, or remove this key for plain HTTP",
        );
    }
    Some(HttpMode {
        rules: read_rules(listen),
        certificates: certificates.iter().filter_map(certificate).collect(),
        idle_timeout: listen.time("idle_timeout", &limits::IDLE_TIMEOUT),
        upstreams: BTreeMap::new(),
    })
}

fn tables<'a>(listen: &Section<'a>, key: &'static str, limit: &NumberLimit) -> Vec<Section<'a>> {
    let tables = listen.tables(key);
    if tables.len() as u64 > limit.max {
        let what = format!("has {} entries; the limit is {}", tables.len(), limit.max);
        listen.fault(&listen.place_of(key), key, what, "use wildcards, or another listener");
        return Vec::new();
    }
    tables
}

fn read_rules(listen: &Section<'_>) -> Vec<Rule> {
    let mut rules = Vec::new();
    let mut lines = BTreeMap::new();
    for table in tables(listen, "rules", &limits::LISTEN_RULES) {
        let host = table.parsed_or_none("host", "a host name, or *.NAME", host_pattern);
        let path = table.parsed_or_none("path", "the start of a path, such as /api", str::parse);
        let route = table.parsed("route", "the name of a route", ServiceName::new);
        table.finish();
        if host.is_some() != table.has("host") || path.is_some() != table.has("path") {
            continue;
        }
        let Some(route) = route else { continue };
        let rule =
            Rule { host: host.unwrap_or(HostPattern::Any), path: path.unwrap_or_default(), route };
        let line = table.line_of(&table.place);
        if !table.has("host") && !table.has("path") {
            let what = "has neither `host` nor `path`".to_owned();
            table.fault(
                &table.place,
                "",
                what,
                "write one; the listener's `route` gets all other requests",
            );
        } else if let Some(first) = lines.insert((rule.host.clone(), rule.path.clone()), line) {
            let what = format!("has the same host and path as the rule in line {first}");
            table.fault(&table.place, "", what, "remove one of them");
        }
        rules.push(rule);
    }
    rules
}

/// Parses a host without a port, and normalises it to lower-case ASCII.
fn host_name(text: &str) -> Result<String, String> {
    if let Some((_, rest)) = text.split_once("://") {
        let host = rest.split(['/', ':']).next().unwrap_or(rest);
        return Err(format!("`{text}` is a URL; its host is `{host}`"));
    }
    if text.contains('/') {
        return Err(format!("`{text}` has a path, which belongs in `path` of a rule"));
    }
    if text.contains('*') {
        return Err(format!(
            "`{text}` has a `*`, which is allowed only in a rule, as its first label"
        ));
    }
    let host = request_host(&in_ascii(text)?)?;
    if host.contains(':') && !host.ends_with(']') {
        return Err(format!("`{text}` has a port, which is not compared"));
    }
    Ok(host.trim_end_matches('.').to_ascii_lowercase())
}

fn host_pattern(text: &str) -> Result<HostPattern, String> {
    match text.strip_prefix("*.") {
        _ if text == "*" => Ok(HostPattern::Any),
        Some(parent) => host_name(parent).map(HostPattern::Below),
        None => host_name(text).map(HostPattern::Exact),
    }
}

/// Reads `[upstreams.ROUTE]`, and attaches each to the `http` listeners that use its route. `whole`
/// says whether all listeners could be parsed; only then is an unused table reported.
pub(super) fn read_upstreams(
    file: &Path,
    top: &Section<'_>,
    listeners: &mut [Listen],
    whole: bool,
) {
    for (route, section) in named_sections(top, "upstreams", ServiceName::new) {
        let settings = read_upstream(file, &section);
        let mut used = false;
        for listen in listeners.iter_mut().filter(|it| it.routes().any(|it| *it == route.value)) {
            if let Some(http) = &mut listen.http {
                http.upstreams.insert(route.value.clone(), settings.clone());
                used = true;
            }
        }
        if whole && !used {
            let what = "is for a route that no listener in `http` mode uses".to_owned();
            section.fault(
                &route.place,
                "",
                what,
                "correct the name, or write mode = \"http\" in its [[listen]]",
            );
        }
    }
}

fn read_upstream(file: &Path, section: &Section<'_>) -> UpstreamSettings {
    let only_with = |keys: [&'static str; 2], setting: &str| {
        for key in keys.into_iter().filter(|key| section.has(key)) {
            let what = format!("has no effect without {setting}");
            section.fault(
                &section.place_of(key),
                key,
                what,
                &format!("write {setting}, or remove this key"),
            );
        }
    };
    let server_name = |text: &str| host_name(text).map(|name| name.replace(['[', ']'], ""));
    let tls = UpstreamTls {
        ca: path_or_none(file, section, "ca"),
        server_name: section.parsed_or_none(
            "server_name",
            "a name in the planes' certificates",
            server_name,
        ),
    };
    let settings = UpstreamSettings {
        http2: section.choice("protocol", &[("http1", false), ("http2", true)]),
        tls: section.boolean("tls", false).then_some(tls),
        response_timeout: section.time("response_timeout", &limits::RESPONSE_TIMEOUT),
        retry: section.boolean("retry", true),
        retry_statuses: read_statuses(section),
        hedge_after: section.time_or_none("hedge_after", &limits::HEDGE_AFTER),
    };
    if settings.tls.is_none() {
        only_with(["ca", "server_name"], "tls = true");
    }
    if !settings.retry {
        only_with(["retry_statuses", "hedge_after"], "retry = true");
    }
    if settings.hedge_after.is_some_and(|hedge| hedge >= settings.response_timeout) {
        let what = "is not shorter than `response_timeout`".to_owned();
        section.fault(
            &section.place_of("hedge_after"),
            "hedge_after",
            what,
            "write a shorter time",
        );
    }
    section.finish();
    settings
}

fn read_statuses(section: &Section<'_>) -> Vec<u16> {
    if !section.has("retry_statuses") {
        return UpstreamSettings::default().retry_statuses;
    }
    let write = "a list of statuses from 400 to 599, for example [502, 503]";
    let status = |item: Placed<String>| {
        let status = item.value.parse().ok().filter(|status| (400..600).contains(status));
        if status.is_none() {
            let what = format!("`{}` is not an error status", item.value);
            section.fault(&item.place, "retry_statuses", what, &format!("write {write}"));
        }
        status
    };
    let mut statuses: Vec<u16> =
        section.scalars("retry_statuses", write).into_iter().filter_map(status).collect();
    statuses.sort();
    statuses.dedup();
    statuses
}

#[cfg(test)]
mod tests {
    use super::super::parse_gateway;
    use super::*;

    /// Parses a gateway file with one listener. `rest` begins on line 8.
    fn read(rest: &str) -> Result<HttpMode, String> {
        let text = format!(
            "name = \"g\"\ncontrollers = [\"192.0.2.1:7400\"]\nca = \"ca\"\ntoken = \"t\"\n\
             [[listen]]\naddress = \"192.0.2.9:443\"\nroute = \"web\"\n{rest}\n"
        );
        let settings = parse_gateway(Path::new("etc/gateway.toml"), &text);
        let mut settings = settings.map_err(|faults| faults.to_string())?;
        settings.listen.remove(0).http.ok_or_else(|| "tcp".to_owned())
    }

    #[test]
    fn rule_hosts_are_normalised_and_upstreams_attach_to_listeners() {
        let mode = read(
            "mode = 'http'\ncertificates = [{ certificate = 'a.crt', key = 'a.key' }]\n\
             rules = [{ host = '*.Bücher.Example.', route = 'api' }]\n\
             [upstreams.api]\ntls = true\nca = 'planes.crt'\nretry_statuses = [503, '502']\n[upstreams.web]",
        );
        let mode = mode.expect("it is whole");
        assert_eq!(mode.rules[0].host, HostPattern::Below("xn--bcher-kva.example".to_owned()));
        let files: Vec<_> = mode.files().map(|file| file.display().to_string()).collect();
        assert_eq!(files, ["etc/a.crt", "etc/a.key", "etc/planes.crt"]);
        assert_eq!(mode.upstreams["api"].retry_statuses, [502, 503]);
        assert_eq!(mode.upstreams["web"], UpstreamSettings::default());
    }

    #[test]
    fn http_mode_errors_name_their_line() {
        let rule = |keys: &str| format!("mode = 'http'\nrules = [{{ route = 'api', {keys} }}]");
        let upstream = |keys: &str| format!("mode = 'http'\n[upstreams.web]\n{keys}");
        for (text, line, says) in [
            ("idle_timeout = '1s'".to_owned(), 8, "only for a listener in `http` mode"),
            ("[upstreams.web]".to_owned(), 8, "no listener in `http` mode uses"),
            ("mode = 'http'\ncertificates = []".to_owned(), 9, "is empty"),
            (rule(""), 9, "neither `host` nor `path`"),
            (rule("host = 'https://a.test/x'"), 9, "its host is `a.test`"),
            (rule("host = 'a.test:443'"), 9, "has a port"),
            (rule("host = 'a.*.test'"), 9, "first label"),
            (rule("path = 'api'"), 9, "must begin with `/`"),
            (rule("path = '/api/*'"), 9, "leave out `*`"),
            (rule("path = '/a' }, { route = 'b', path = '/a/'"), 9, "same host and path"),
            (upstream("ca = 'x'"), 10, "without tls = true"),
            (upstream("hedge_after = '1s'\nretry = false"), 10, "without retry = true"),
            (upstream("hedge_after = '2m'"), 10, "not shorter than"),
            (upstream("retry_statuses = [200]"), 10, "`200` is not an error status"),
        ] {
            let faults = read(&text).expect_err(&text);
            assert!(faults.contains(says) && faults.contains(&format!(":{line}")), "{faults}");
        }
    }
}
