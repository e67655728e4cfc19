//! Tests the warnings about settings that are valid but probably a mistake.

use super::*;

fn warnings(text: &str) -> String {
    check(text).unwrap().warnings.join("\n")
}

#[test]
fn one_endpoint_for_both_planes_is_suspect_unless_the_probes_differ() {
    let same = format!(
        "{EXAMPLE}\n[groups.twin]\nservices = ['twin']\n[services.twin]\n\
         endpoints = {{ east = '192.0.2.9:80', west = '192.0.2.9:80' }}\n\
         checks.page = {{ kind = 'http', body_contains = 'SAME' }}\n"
    );
    assert!(warnings(&same).contains("services.twin is checked at 192.0.2.9:80 for both planes"));
    assert!(!warnings(&same.replace("SAME", "${plane}")).contains("for both planes"));
}

#[test]
fn site_of_a_plane_is_suspect_only_if_it_resembles_another() {
    let at = |site: &str| edited("site = \"east\"", &format!("site = \"{site}\""));
    assert!(warnings(&at("eats")).contains("did you mean `east`?"));
    for site in ["paris", "east2", "wests"] {
        assert!(!warnings(&at(site)).contains("did you mean"), "{site}");
    }
}

#[test]
fn protocol_must_suit_a_well_known_port() {
    let plain = format!("{EXAMPLE}\n[services.web.checks.more]\nkind = 'http'\n");
    assert!(warnings(&plain).contains("checks.more sends plain HTTP to 192.0.2.20:443"));
    let secure = edited("192.0.2.20:443", "192.0.2.20:80");
    assert!(warnings(&secure).contains("checks.page uses TLS at 192.0.2.20:80"));
}
