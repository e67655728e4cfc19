//! Pure functions that format configuration values, given as JSON, in TOML syntax.

use biplane_kernel::ledger::key_as_written;
use serde_json::{Map, Value};

/// Formats a value on one line: `"5s"`, `["web", "cart"]`, `{ switches = 3, window = "1h" }`.
pub(crate) fn value(value: &Value) -> String {
    match value {
        // TOML accepts JSON's escapes, but also requires DEL to be escaped.
        Value::String(text) => Value::from(text.as_str()).to_string().replace('\u{7f}', "\\u007f"),
        Value::Array(list) => {
            let items: Vec<String> = list.iter().map(self::value).collect();
            format!("[{}]", items.join(", "))
        }
        Value::Object(table) if table.is_empty() => "{}".to_owned(),
        Value::Object(table) => {
            let pair = |(key, value): (&String, &Value)| {
                format!("{} = {}", key_as_written(key), self::value(value))
            };
            let pairs: Vec<String> = table.iter().map(pair).collect();
            format!("{{ {} }}", pairs.join(", "))
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => value.to_string(),
    }
}

/// Formats a table with one key per line. Nested tables use dotted keys.
pub(crate) fn lines(table: &Map<String, Value>) -> Vec<String> {
    let mut lines = Vec::new();
    for (key, value) in table {
        let key = key_as_written(key);
        match value {
            Value::Object(inner) if inner.values().any(Value::is_object) => {
                lines.extend(self::lines(inner).iter().map(|line| format!("{key}.{line}")));
            }
            // A health check has too many keys for one line.
            Value::Object(inner) if inner.contains_key("kind") => {
                lines.extend(self::lines(inner).iter().map(|line| format!("{key}.{line}")));
            }
            _ => lines.push(format!("{key} = {}", self::value(value))),
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use biplane_config::parse_cluster;
    use biplane_kernel::ledger::as_written;
    use serde_json::json;

    use super::*;

    /// Pairs of a default in the example file and a different value to replace it with.
    const EDITS: &[(&str, &str)] = &[
        ("require = \"all\"", "require = { at_least = 2 }"),
        ("tls_verify = true", "tls_verify = false"),
        ("status = \"200-299\"", "status = 204"),
        ("fast_interval = \"200ms\"", "fast_interval = \"150ms\""),
        ("header = { name = \"x-plane\" }", "header = { name = \"x-plane\", value = \"a b\" }"),
        ("mode = \"auto\"", "ask_expires = \"7m\"\nmode = \"observe\""),
        ("out_when = \"any_critical\"", "out_when = { at_least = 1 }"),
        ("cooldown = \"60s\"", "cooldown = \"90s\""),
        ("switches = 3, window = \"1h\"", "switches = 4, window = \"2h\""),
        ("downs = 3, window = \"10m\"", "downs = 4, window = \"11m\""),
        ("when_both_down = \"keep\"", "when_both_down = \"refuse\""),
        ("degraded_is_out = false", "degraded_is_out = true"),
        ("on_switch = \"drain\"", "on_switch = \"cut\""),
        ("ttl = 5", "ttl = 6\nfixed_ttl = 7"),
        ("service = \"web\"", "east = [\"192.0.2.20\"]\nwest = [\"lb-1.cloud.example.\"]"),
        ("refresh = 60", "refresh = 61"),
        ("retry = 10", "retry = 11"),
        ("expire = 3600", "expire = 3601"),
        ("negative_ttl = 5", "negative_ttl = 6"),
        ("cut_off = \"serve-stale\"", "cut_off = { servfail = \"5m\" }"),
        ("question_window = \"6s\"", "question_window = \"7s\""),
        ("observer_silence = \"3s\"", "observer_silence = \"4s\""),
        ("reference_interval = \"1s\"", "reference_interval = \"2s\""),
        ("verify_timeout = \"10s\"", "verify_timeout = \"11s\""),
        ("request_timeout = \"5s\"", "request_timeout = \"6s\""),
    ];

    /// Settings that the example omits.
    const MORE: &str = r#"
[zones."gslb.example.com".records]
"*.gslb.example.com" = { txt = ["plain", '"a\"b" "c"', "é"], mx = ["0 ."], ttl = 9 }
"a.gslb.example.com" = { a = "192.0.2.1", aaaa = ["::1"], caa = ['128 iodef "mailto:a@b.c"'] }
"b.gslb.example.com" = { cname = { ttl = 8, data = ["a.gslb.example.com."] } }
"c.gslb.example.com" = { ns = ["ns.elsewhere.example."] }
"_sip._tcp.gslb.example.com" = { srv = ["1 2 3 a.gslb.example.com."] }
[services.web.checks.certificate]
kind = "tls"
host = "www.shop.example"
tls_verify = false
days = 3
[services.web.checks.name]
kind = "dns"
name = "www.shop.example"
type = "AAAA"
contains = "2001:db8::1"
[services.web.checks.named]
kind = "http"
path = "/"
body_contains = "east or ${plane}: ${plane}"
header = { name = "x-plane", value = "${plane}" }
[services.web.checks.rpc]
kind = "grpc"
service = "a.B"
host = "h"
tls = true
tls_verify = true
[services.web.checks.samples]
kind = "prometheus"
query = "sum(up{job=\"web\"})"
above = 0.95
below = 123456789012345678.123456789
path = "/q"
host = "h"
[services.web.checks.program]
kind = "exec"
program = "/usr/lib/x"
args = ["-v", "1"]
endpoints = { east = "[2001:db8::2]:1", west = "b:2" }
[controllers.d]
id = 4
site = "third"
role = "witness"
peer = "203.0.113.11:7410"
[controllers.e]
id = 5
site = "third"
peer = "203.0.113.12:7410"
api = "203.0.113.12:7400"
dns = "203.0.113.12:53"
[observers.o]
id = 101
site = "fourth"
[notify.pager]
webhook = "https://pager.example/x"
timeout = "3s"
alive = "2m"
site = "third"
[notify.mail]
program = true
"#;

    fn everything() -> String {
        let mut text = include_str!("../../../config/cluster.toml").to_owned();
        for (from, to) in EDITS {
            assert!(text.contains(from), "{from}");
            text = text.replacen(from, to, 1);
        }
        text + MORE
    }

    #[test]
    fn all_settings_round_trip_through_toml() {
        for text in [include_str!("../../../config/cluster.toml"), &everything()] {
            let cluster = parse_cluster("first.toml", text).unwrap().cluster;
            let words = as_written(&cluster);
            let line = |(key, table): (&String, &Value)| format!("{key} = {}\n", value(table));
            let again: String = words.iter().map(line).collect();
            // This number is rendered as a string, because JSON would round it.
            let rounded = "\"123456789012345678.123456789\"";
            let again = again.replace(rounded, rounded.trim_matches('"'));
            let read = parse_cluster("again.toml", &again).unwrap().cluster;
            assert_eq!(read, cluster, "{again}");
            assert_eq!(as_written(&read), words);
        }
    }

    #[test]
    fn values_are_formatted_as_inline_toml() {
        let budget = json!({ "switches": 3, "window": "1h" });
        assert_eq!(value(&budget), "{ switches = 3, window = \"1h\" }");
        assert_eq!(value(&json!(["a", "b"])), "[\"a\", \"b\"]");
        assert_eq!(value(&json!({ "a.b": {} })), "{ \"a.b\" = {} }");
        let hard = Value::from("a\"\\\n\u{7f}\u{1}é");
        let read: toml::Table = toml::from_str(&format!("it = {}", value(&hard))).unwrap();
        assert_eq!(read["it"].as_str(), hard.as_str());
    }

    #[test]
    fn table_is_formatted_with_one_key_per_line() {
        let service = json!({
            "checks": { "page": { "kind": "http", "header": { "name": "x" } }, "port": { "kind": "tcp" } },
            "critical": true,
            "endpoints": { "east": "a:1", "west": "b:1" },
        });
        let expected = [
            "checks.page.header = { name = \"x\" }",
            "checks.page.kind = \"http\"",
            "checks.port.kind = \"tcp\"",
            "critical = true",
            "endpoints = { east = \"a:1\", west = \"b:1\" }",
        ];
        assert_eq!(lines(service.as_object().unwrap()), expected);
    }
}
