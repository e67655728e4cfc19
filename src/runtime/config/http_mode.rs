//! Parses the keys of `gateway.toml` for `mode = "http"`: those in `[[listen]]`, and
//! `[upstreams.ROUTE]`.

mod headers;
mod upstreams;

use std::collections::BTreeMap;
use std::num::NonZeroU16;
use std::path::Path;

use biplane_config::cluster::read_networks;
use biplane_config::host::{in_ascii, request_host};
use biplane_config::limits::{self, NumberLimit};
use biplane_config::reader::{Section, path};
use biplane_gateway::{HostPattern, HttpMode, Rule, RuleSettings};
use biplane_model::ServiceName;
use biplane_net::identity::CompanyFiles;

pub(super) use self::upstreams::Upstreams;
use super::AcmeSettings;
use super::files::path_or_none;

/// The keys of a listener that need `http` mode. `headers::KEYS` lists the others.
const KEYS: [&str; 10] = [
    "acme",
    "http2",
    "rules",
    "certificates",
    "idle_timeout",
    "trusted_proxies",
    "redirect_to_https",
    "acme_webroot",
    "error_page",
    "request_id",
];

/// Reads the settings of an `http` listener, without its upstreams. Returns `None` for a `tcp`
/// listener.
pub(super) fn read_http(
    file: &Path,
    listen: &Section<'_>,
    upstreams: &Upstreams<'_>,
    acme: &mut AcmeSettings,
) -> Option<HttpMode> {
    if !listen.choice("mode", &[("tcp", false), ("http", true)]) {
        for key in KEYS.into_iter().chain(headers::KEYS).filter(|key| listen.has(key)) {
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
        rules: read_rules(listen, upstreams),
        certificates: certificates.iter().filter_map(certificate).collect(),
        idle_timeout: listen.time("idle_timeout", &limits::IDLE_TIMEOUT),
        upstreams: BTreeMap::new(),
        trusted_proxies: read_networks(listen, "trusted_proxies", &limits::TRUSTED_PROXIES),
        redirect_to_https: read_redirect(listen),
        acme_webroot: path_or_none(file, listen, "acme_webroot"),
        error_page: path_or_none(file, listen, "error_page"),
        request_id: listen.boolean("request_id", false),
        headers: headers::read(listen),
        http1_only: !read_http2(listen),
        acme_files: acme.read_names(listen),
    })
}

fn read_http2(listen: &Section<'_>) -> bool {
    if listen.has("http2") && !listen.has("certificates") && !listen.has("acme") {
        let what =
            "has no effect: only a listener with TLS offers protocols to its clients".to_owned();
        listen.fault(
            &listen.place_of("http2"),
            "http2",
            what,
            "move it to the HTTPS listener, or for a plane write `protocol` in [upstreams.ROUTE]",
        );
    }
    listen.boolean("http2", true)
}

/// Reads the port to which the listener redirects.
fn read_redirect(listen: &Section<'_>) -> Option<u16> {
    const KEY: &str = "redirect_to_https";
    let port = if listen.is_boolean(KEY) {
        listen.boolean(KEY, false).then_some(443)?
    } else {
        let parse = |text: &str| text.parse().map_err(|_| format!("`{text}` is not a port"));
        listen
            .scalar_or_none(KEY, "true, or the port of the HTTPS listener", parse)
            .map(NonZeroU16::get)?
    };
    // Behind a trusted proxy, one listener gets users with and without TLS.
    if !listen.is_empty("trusted_proxies") {
        return Some(port);
    }
    if let Some(key) = ["certificates", "acme"].into_iter().find(|key| listen.has(key)) {
        let what = format!("has no effect, because this listener has `{key}`");
        listen.fault(
            &listen.place_of(KEY),
            KEY,
            what,
            "move it to a second [[listen]], for port 80",
        );
        return None;
    }
    let unused =
        ["rules", "error_page", "proxy_protocol", "set_request_headers", "remove_request_headers"];
    for key in unused.into_iter().filter(|key| listen.has(key)) {
        let what = "has no effect, because this listener redirects every request".to_owned();
        listen.fault(&listen.place_of(key), key, what, "move it to the HTTPS listener");
    }
    Some(port)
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

fn read_rules(listen: &Section<'_>, upstreams: &Upstreams<'_>) -> Vec<Rule> {
    let mut rules = Vec::new();
    let mut lines = BTreeMap::new();
    for table in tables(listen, "rules", &limits::LISTEN_RULES) {
        let host = table.parsed_or_none("host", "a host name, or *.NAME", host_pattern);
        let path = table.parsed_or_none("path", "the start of a path, such as /api", str::parse);
        let route = table.parsed("route", "the name of a route", ServiceName::new);
        let inherited = route.as_ref().map(|route| upstreams.of(route)).unwrap_or_default();
        let settings = RuleSettings {
            headers: headers::read(&table),
            priority: super::in_flight::read_priority(&table),
            unjudged: !table.boolean("judge", true),
            ..upstreams::read_retries(&table, &inherited)
        };
        table.finish();
        if host.is_some() != table.has("host") || path.is_some() != table.has("path") {
            continue;
        }
        let Some(route) = route else { continue };
        let rule = Rule {
            host: host.unwrap_or(HostPattern::Any),
            path: path.unwrap_or_default(),
            route,
            settings,
        };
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
pub(super) fn host_name(text: &str) -> Result<String, String> {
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

#[cfg(test)]
mod tests {
    use biplane_gateway::{PlaneHost, Reuse, UpstreamSettings};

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
    fn rule_with_judge_false_is_unjudged() {
        let text = "name = 'g'\ncontrollers = ['192.0.2.1:7400']\nca = 'ca'\ntoken = 't'\n\
                    [[listen]]\naddress = '192.0.2.9:80'\nroute = 'web'\nmode = 'http'\n\
                    rules = [{ path = '/a', route = 'web' }, { path = '/b', route = 'web', judge = false }]";
        let file = parse_gateway(Path::new("gateway.toml"), text);
        let rules = file
            .expect("it is whole")
            .listen
            .into_iter()
            .flat_map(|it| it.http)
            .flat_map(|it| it.rules);
        let paths = rules.filter(|rule| rule.settings.unjudged).map(|rule| rule.path.to_string());
        assert_eq!(Vec::from_iter(paths), ["/b"]);
    }

    #[test]
    fn rule_overrides_its_upstream_and_redirect_takes_a_port() {
        let mode = read(
            "mode = 'http'\nrules = [{ path = '/poll', route = 'web', response_timeout = '5m' }]\n\
             [upstreams.web]\nhedge_after = '1s'\nreuse = 'safe'\nhost = 'a.test'",
        );
        let mode = mode.expect("it is whole");
        let poll = mode.rules[0].settings.over(mode.upstreams["web"].clone());
        assert_eq!((poll.response_timeout.as_secs(), poll.hedge_after), (300, None));
        assert!(
            poll.reuse == Reuse::Safe && matches!(poll.host, PlaneHost::Same(it) if it == "a.test")
        );
        for (value, port) in [("true", Some(443)), ("8443", Some(8443)), ("false", None)] {
            let mode = read(&format!("mode = 'http'\nredirect_to_https = {value}")).expect(value);
            assert_eq!(mode.redirect_to_https, port);
        }
    }

    #[test]
    fn http_mode_errors_name_their_line() {
        let rule = |keys: &str| format!("mode = 'http'\nrules = [{{ route = 'api', {keys} }}]");
        let listener = |keys: &str| format!("mode = 'http'\n{keys}");
        let upstream = |keys: &str| format!("mode = 'http'\n[upstreams.web]\n{keys}");
        for (text, line, expected) in [
            ("idle_timeout = '1s'".to_owned(), 8, "only for a listener in `http` mode"),
            ("[upstreams.web]".to_owned(), 8, "no listener in `http` mode uses"),
            ("mode = 'http'\ncertificates = []".to_owned(), 9, "is empty"),
            ("request_id = true".to_owned(), 8, "only for a listener in `http` mode"),
            (listener("redirect_to_https = 0"), 9, "`0` is not a port"),
            (listener("redirect_to_https = true\nerror_page = 'a'"), 10, "redirects every request"),
            (listener("trusted_proxies = ['cdn']"), 9, "not an IP address"),
            (listener("set_request_headers.Host = 'a'"), 9, "`host` in [upstreams.ROUTE]"),
            (listener("set_request_headers.X = '$remote_addr'"), 9, "not one of ${client}"),
            (listener("set_response_headers.X = \"a\\r\\nb: c\""), 9, "line break"),
            (listener("set_response_headers = { X = 'a', x = 'b' }"), 9, "changed twice"),
            (listener("remove_response_headers = ['Content-Length']"), 9, "manages"),
            (
                rule("path = '/a', hedge_after = '1s'") + "\n[upstreams.api]\nretry = false",
                9,
                "without retry",
            ),
            (upstream("host.east = 'https://a.test'"), 10, "not the name of a host"),
            (rule(""), 9, "neither `host` nor `path`"),
            (rule("host = 'https://a.test/x'"), 9, "its host is `a.test`"),
            (rule("host = 'a.test:443'"), 9, "has a port"),
            (rule("host = 'a.*.test'"), 9, "first label"),
            (rule("path = 'api'"), 9, "must begin with `/`"),
            (rule("path = '/api/*'"), 9, "leave out `*`"),
            (rule("path = '/a' }, { route = 'b', path = '/a/'"), 9, "same host and path"),
            (upstream("mirror = { percent = 5 }"), 10, "names no path"),
            (upstream("mirror = { paths = ['api'] }"), 10, "must begin with `/`"),
            (upstream("mirror = { paths = ['/'], percent = 0 }"), 10, "from 1 to 100"),
            (upstream("ca = 'x'"), 10, "without tls = true"),
            (upstream("hedge_after = '1s'\nretry = false"), 10, "without retry = true"),
            (upstream("hedge_after = '2m'"), 10, "not shorter than"),
            (upstream("retry_statuses = [200]"), 10, "`200` is not an error status"),
        ] {
            let faults = read(&text).expect_err(&text);
            assert!(faults.contains(expected) && faults.contains(&format!(":{line}")), "{faults}");
        }
    }
}
