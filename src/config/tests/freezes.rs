//! Tests for freeze windows, goals and shared services in the cluster file.
//!
//! Goals are target times for handling an outage.

use biplane_model::{FreezeName, GroupName};

use super::*;

fn with(lines: &str) -> Result<Checked, String> {
    check(&format!("{EXAMPLE}\n[freezes.release]\n{lines}\n"))
}

#[test]
fn freeze_window_is_parsed() {
    let lines =
        "at = \"0 18 * * fri\"\nzone = \"Europe/Berlin\"\nlasts = \"62h\"\ngroups = [\"shop\"]";
    let cluster = with(lines).unwrap().cluster;
    let window = &cluster.freezes[&FreezeName::new("release").unwrap()];
    assert_eq!(
        (window.when.at.as_str(), window.when.zone.as_str()),
        ("0 18 * * fri", "Europe/Berlin")
    );
    assert_eq!(window.lasts, Duration::from_secs(62 * 3_600));
    assert_eq!(window.groups, [GroupName::new("shop").unwrap()].into());
}

#[test]
fn freeze_window_errors_have_specific_messages() {
    for (lines, expected) in [
        ("at = \"0 18 * * fri\"", "how long the freeze lasts"),
        ("lasts = \"1h\"", "MINUTE HOUR DAY MONTH WEEKDAY"),
        ("at = \"0 18 30 2 *\"\nlasts = \"1h\"", "never comes"),
        ("at = \"0 18 * * *\"\nlasts = \"1s\"", "out of range"),
        ("at = \"0 18 * * *\"\nlasts = \"1h\"\ngroups = [\"shap\"]", "did you mean `shop`"),
    ] {
        let shown = with(lines).unwrap_err();
        assert!(shown.contains(expected), "{lines}: {shown}");
    }
}

#[test]
fn goals_and_shared_services_are_parsed_and_validated() {
    let usual = check(EXAMPLE).unwrap().cluster.goals;
    assert_eq!((usual.detect.as_secs(), usual.recover.as_secs()), (60, 600));
    let goals = |lines: &str| check(&format!("{EXAMPLE}\n[goals]\n{lines}\n"));
    assert_eq!(goals("detect = \"10s\"").unwrap().cluster.goals.detect.as_secs(), 10);
    assert!(goals("recover = \"2m\"").unwrap_err().contains("as long as the one before it"));
    let ldap = "[services.ldap]\nendpoints = { east = \"192.0.2.9:389\", west = \"192.0.2.9:389\" }\n\
                [services.ldap.checks.port]\nkind = \"tcp\"\n";
    let shared = |names: &str| {
        let line = format!("mode = \"auto\"\nshared = [{names}] ");
        check(&format!("{}\n{ldap}", edited("mode = \"auto\"", &line)))
    };
    let cluster = shared("\"ldap\"").unwrap().cluster;
    assert_eq!(cluster.groups[&GroupName::new("shop").unwrap()].shared.len(), 1);
    assert!(shared("\"search\"").unwrap_err().contains("is one of `services`"));
    let apart = ldap.replace("west = \"192.0.2.9", "west = \"192.0.2.10");
    let apart = check(&format!(
        "{}\n{apart}",
        edited("mode = \"auto\"", "mode = \"auto\"\nshared = [\"ldap\"] ")
    ));
    assert!(apart.unwrap_err().contains("a different endpoint on each plane"));
    assert!(shared("\"web\"").unwrap_err().contains("is one of `services`"));
    assert!(shared("\"ldab\"").unwrap_err().contains("did you mean `ldap`"));
}

#[test]
fn freeze_windows_over_the_limit_are_rejected() {
    let windows = |count: u64| -> String {
        let one = |n| format!("\n[freezes.f{n}]\nat = \"0 1 * * *\"\nlasts = \"1h\"\n");
        EXAMPLE.to_owned() + &(0..count).map(one).collect::<String>()
    };
    check(&windows(limits::FREEZES.max)).unwrap();
    let shown = check(&windows(limits::FREEZES.max + 1)).unwrap_err();
    assert!(shown.contains("there are 101 freeze windows, more than 100"), "{shown}");
}
