//! Tests which ruleset each setting needs. A released number never changes, or a stored log would
//! be applied differently.

use super::*;

const BASE: &str = "cluster = 'x'
planes = { x.site = 'x', y.site = 'y' }
controllers.x = { id = 1, site = 'x', peer = '192.0.2.1:1', api = '192.0.2.1:2', dns = '192.0.2.1:3' }
services.x = { endpoints = { x = '192.0.2.2:1', y = '192.0.2.3:1' }, checks.x.kind = 'tcp' }
groups.x.services = ['x']
routes.x.group = 'x'
zones.x.name_servers.'ns.example' = []
";

/// Lines to add to `BASE`, with the ruleset that they need.
const SETTINGS: &[(&str, u32)] = &[
    ("groups.x.cooldown = '5m'", 1),
    ("groups.x.abort.within = '1m'", 1),
    ("groups.x.ask_expires = '7m'", 3),
    ("groups.x.abort.check = { kind = 'tls', endpoint = '192.0.2.4:1' }", 3),
    ("notify.a.webhook = 'https://a.example/'", 3),
    ("observers.y = { id = 2, site = 'y' }", 3),
    (
        "controllers.v = { id = 3, site = 'y', peer = '192.0.2.8:1', role = 'witness' }
         controllers.w = { id = 4, site = 'z', peer = '192.0.2.9:1', role = 'witness' }",
        3,
    ),
    ("groups.x.kind = 'exclusive'", 4),
    ("groups.x.hooks.after = ['/after']", 4),
    ("groups.x.drill_requirement = '30d'", 5),
    ("groups.x.drill.at = '0 3 * * *'", 5),
    ("groups.x.two_persons = true", 6),
    ("freezes.x = { at = '0 3 * * *', lasts = '1h' }", 6),
    ("rules.x = { of = ['x'], at_most = 1 }", 6),
    ("goals.detect = '30s'", 6),
    ("goals.drill = '30d'", 7),
    ("groups.x.abort.failed = 5", 7),
    ("notify.b = { webhook = 'https://b.example/', format = 'slack' }", 8),
    ("routes.x.proxy_protocol = 'v2'", 8),
    ("routes.x.public_endpoint = { endpoint = '192.0.2.5:1', kind = 'tcp' }", 8),
    ("zones.x.records.x.txt = ['x']", 8),
    ("zones.x.names.'*.x'.group = 'x'", 8),
    ("comparison.window = '20s'", 11),
    ("groups.x.max_errors = 5", 12),
    ("groups.x.when_slow = 'ask'", 12),
    ("groups.x.sticky.cookie = 'user'", 12),
    ("groups.x.split = { x = 50, y = 50 }", 12),
    ("groups.x.renamed_from = 'y'", 12),
    ("groups.x.hooks.wake = ['/wake']", 12),
    ("notify.c = { webhook = 'https://c.example/', format = 'teams' }", 12),
    ("notify.d = { webhook = 'https://d.example/', console = 'https://console.example' }", 12),
    ("routes.x.upstream = { x = ['192.0.2.2:1', '192.0.2.2:2'], y = '192.0.2.3:1' }", 12),
];

fn ruleset(lines: &[&str]) -> Result<u32, String> {
    Ok(check(&format!("{BASE}{}", lines.join("\n")))?.cluster.needs_ruleset())
}

#[test]
fn each_setting_needs_the_ruleset_that_introduced_it() {
    let found = SETTINGS.iter().map(|(line, expected)| (line, ruleset(&[line]), expected));
    let wrong: Vec<_> = found.filter(|(_, found, expected)| *found != Ok(**expected)).collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn two_settings_need_the_newer_ruleset() {
    let pairs = SETTINGS.iter().flat_map(|one| SETTINGS.iter().map(move |other| (one, other)));
    let mut valid = 0;
    for ((one, needs), (other, other_needs)) in pairs.filter(|(one, other)| one < other) {
        // Some settings exclude each other.
        let Ok(found) = ruleset(&[one, other]) else { continue };
        assert_eq!(found, *needs.max(other_needs), "{one}, {other}");
        valid += 1;
    }
    assert!(valid > 400, "only {valid} pairs are valid");
}
