//! Tests that all errors of a file are reported at once with their positions.

mod addresses;
mod bounds;
mod checks;
mod comparison;
mod databases;
mod devices;
mod freezes;
mod hooks;
mod mistakes;
mod public;
mod records;
mod rules;
mod rulesets;
mod split;

use std::time::Duration;

use proptest::prelude::*;

use super::*;

const EXAMPLE: &str = include_str!("../../config/cluster.toml");

fn check(text: &str) -> Result<Checked, String> {
    parse_cluster("cluster.toml", text).map_err(|faults| faults.to_string())
}

fn edited(from: &str, to: &str) -> String {
    assert!(EXAMPLE.contains(from), "the example has no `{from}`");
    EXAMPLE.replacen(from, to, 1)
}

#[test]
fn error_shows_line_caret_and_correction() {
    let shown = check(&edited("mode = \"auto\" ", "mode = \"atuo\"")).unwrap_err();
    let expected = "\
cluster.toml:70:8: `groups.shop.mode`: `atuo` is not known here
 70 | mode = \"atuo\"                # \"auto\": Biplane fails over; \"ask\": a person approves; \"observe\": Biplane only reports
    |        ^^^^^^
    = write \"ask\" or \"auto\" or \"observe\"
cluster.toml: 1 error";
    assert_eq!(shown, expected);
}

#[test]
fn all_errors_are_reported_at_once_in_file_order() {
    let text = edited("id = 1 ", "id = 0 ")
        .replace("site = \"third\"", "sight = \"third\"")
        .replace("interval = \"1s\"", "interval = \"1 x\"")
        .replace("fall = 3", "fall = 0")
        .replacen("mode = \"auto\"", "mode = 3", 1)
        .replace("[\"192.0.2.10\"]", "[\"192.0.2.256\"]")
        .replace("election_max = \"1s\"", "election_max = \"500ms\"");
    let faults = parse_cluster("c", &text).unwrap_err();
    let paths: Vec<&str> = faults.list().iter().map(|fault| fault.path.as_str()).collect();
    for path in [
        "controllers.a.id",
        "controllers.c.sight",
        "controllers.c.site",
        "services.web.checks.page.interval",
        "services.web.checks.page.fall",
        "groups.shop.mode",
        "timing.election_max",
    ] {
        assert!(paths.contains(&path), "{path} is not among {paths:?}");
    }
    let places: Vec<usize> = faults.list().iter().map(|fault| fault.place.start).collect();
    assert!(places.is_sorted());
}

#[test]
fn one_error_does_not_make_other_keys_unknown() {
    let home =
        edited("preferred_plane = \"east\"", "preferred_plane = \"north\"\ntwo_persons = true");
    let name = edited("\"shop-prod\"", "\"Shop\"") + "[goals]\ndetect = \"30s\"\n";
    for text in [home, name] {
        let faults = parse_cluster("c", &text).unwrap_err();
        assert_eq!(faults.count(), 1, "{faults}");
    }
}

#[test]
fn each_mistake_gets_a_specific_message() {
    let cases: &[(&str, &str, &str)] = &[
        ("cluster = \"shop-prod\"", "cluster = \"Shop\"", "is not a name"),
        ("cluster = \"shop-prod\"", "", "`cluster`: is missing"),
        ("[planes.west]\nsite = \"west\"", "", "and the file has 1"),
        ("id = 2", "id = 1", "`controllers.b.id`: 1 is the id of controller `a` too (line 18)"),
        (
            "\"198.51.100.10:7410\"",
            "\"192.0.2.10:7410\"",
            "is `peer` of controller `a` too (line 20)",
        ),
        (
            "\"198.51.100.10:7410\"",
            "\"192.0.2.10:7400\"",
            "is `api` of controller `a` too (line 21)",
        ),
        (
            "\"192.0.2.10:7400\"",
            "\"192.0.2.10:7410\"",
            "`controllers.a.api`: 192.0.2.10:7410 is `peer` too (line 20)",
        ),
        ("\"192.0.2.10:7410\"", "\"192.0.2.10\"", "is not HOST:PORT"),
        ("critical = true ", "critical = \"yes\" ", "wrong type"),
        ("require = \"all\" ", "require = \"most\" ", "`most` is not known here"),
        ("require = \"all\" ", "require = { at_least = 3 } ", "the number of checks is 2"),
        ("kind = \"http\" ", "kind = \"htp\" ", "`htp` is not known here"),
        ("path = \"/healthz\"", "path = \"healthz\"", "must start with /"),
        ("status = \"200-299\"", "status = \"99\"", "is not an HTTP status"),
        ("interval = \"1s\"", "intervall = \"1s\"", "did you mean `interval`?"),
        ("timeout = \"500ms\"", "timeout = \"5h\"", "out of range"),
        ("fast_interval = \"200ms\"", "fast_interval = \"2s\"", "longer than interval (1s)"),
        ("slow = \"400ms\"", "slow = \"600ms\"", "not shorter than timeout (500ms)"),
        ("services = [\"web\", \"search\"]", "services = [\"wob\"]", "there is no service `wob`"),
        ("services = [\"web\", \"search\"]", "services = [\"search\"]", "has no critical service"),
        ("preferred_plane = \"east\"", "preferred_plane = \"north\"", "not one of the two planes"),
        (
            "out_when = \"any_critical\"",
            "out_when = { at_least = 2 }",
            "the number of critical services is 1",
        ),
        ("# budget = { switches = 3,", "budget = { switches = 0,", "0 is out of range"),
        ("[groups.shop]", "[groups.last]", "means the last switchover"),
        ("names.\"www.gslb.example.com\"]", "names.\"www.other.example\"]", "not inside the zone"),
        ("names.\"www.gslb.example.com\"]", "names.\"ns1.gslb.example.com\"]", "is a name server"),
        (
            "service = \"web\"",
            "est = [\"192.0.2.20\"]",
            "`zones.gslb.example.com.names.www.gslb.example.com.est`: is not known",
        ),
        ("service = \"web\"", "east = [\"192.0.2.20\"]\nwest = []", "the answer would be empty"),
        ("cut_off = \"serve-stale\"", "cut_off = { servfail = \"1ms\" }", "out of range"),
        (
            "public_endpoint = \"203.0.113.80:443\"",
            "public_endpoint = \"203.0.113.80\"",
            "is not HOST:PORT",
        ),
        ("heartbeat = \"100ms\"", "heartbeat = \"120ms\"", "not a multiple of tick (50ms)"),
        ("election_min = \"500ms\"", "election_min = \"200ms\"", "shorter than three heartbeats"),
        (
            "question_window = \"6s\"",
            "question_window = \"5s\"",
            "5500ms = 3 × 1s + 500ms + 2 × 1s",
        ),
        ("observer_silence = \"3s\"", "observer_silence = \"1s\"", "shorter than two elections"),
        ("[timing]", "[timing", "not TOML"),
        ("cluster = \"shop-prod\"", "cluster = \"a\"\ncluster = 1", "`cluster` is defined twice"),
    ];
    for (from, to, words) in cases {
        let shown = check(&edited(from, to)).unwrap_err();
        assert!(shown.contains(words), "{from} → {to}: expected `{words}` in\n{shown}");
    }
}

#[test]
fn group_kind_and_lease_errors_show_the_numbers() {
    let cases = [
        ("kind = \"shared\"", "kind = \"exclusiv\"", "`exclusiv` is not known here"),
        (
            "kind = \"shared\"",
            "kind = \"exclusive\"\nlease = { length = \"2s\" }",
            "length − stop = 1s is less than renew + 2 × election_max + 3 × timeout = 3.1s",
        ),
        (
            "kind = \"shared\"",
            "kind = \"exclusive\"\nlease = { stop = \"5s\" }",
            "length must be more than stop",
        ),
        ("kind = \"shared\"", "kind = \"shared\"\nlease = {}", "a shared group has no lease"),
        (
            "kind = \"shared\"",
            "kind = \"exclusive\"\nlease = { lenght = \"5s\" }",
            "did you mean `length`?",
        ),
    ];
    for (from, to, words) in cases {
        let shown = check(&edited(from, to)).unwrap_err();
        assert!(shown.contains(words), "{from} → {to}: expected `{words}` in\n{shown}");
    }
}

#[test]
fn question_window_defaults_to_the_shortest_valid_value() {
    let checked = check(&edited("question_window = \"6s\"", "")).unwrap();
    assert_eq!(checked.cluster.timing.question_window, Duration::from_millis(5500));
}

fn with_witnesses(names: &[&str]) -> String {
    let mut text = EXAMPLE.to_owned();
    for name in names {
        let (before, after) = text.split_once(&format!("[controllers.{name}]")).unwrap();
        let lines = after.lines();
        let mut left = 2;
        let kept = lines.filter(|line| {
            let served = left > 0 && (line.starts_with("api = ") || line.starts_with("dns = "));
            left -= i32::from(served);
            !served
        });
        let kept: Vec<&str> = kept.collect();
        text = format!("{before}[controllers.{name}]\nrole = \"witness\"{}\n", kept.join("\n"));
    }
    text
}

#[test]
fn witnesses_serve_nothing_and_cannot_be_the_only_members() {
    let checked = check(&with_witnesses(&["c"])).unwrap();
    assert_eq!(checked.warnings, Vec::<String>::new());
    let cluster = checked.cluster;
    let serving: Vec<&str> = cluster.serving().map(|controller| controller.name.as_str()).collect();
    assert_eq!((serving, cluster.voters().len()), (vec!["a", "b"], 3));
    assert_eq!(cluster.needs_ruleset(), 3, "older members would misread it");
    let alone = check(&with_witnesses(&["b", "c"])).unwrap();
    assert!(alone.warnings[0].contains("only one controller answers DNS"), "{:?}", alone.warnings);
    let shown = check(&with_witnesses(&["a", "b", "c"])).unwrap_err();
    assert!(shown.contains("all controllers are witnesses"), "{shown}");
    assert!(shown.contains("remove `role` from at least one"), "{shown}");
    for (key, address) in [("api", "203.0.113.10:7400"), ("dns", "203.0.113.10:53")] {
        let line = format!("role = \"witness\"\n{key} = \"{address}\"\n");
        let shown = check(&with_witnesses(&["c"]).replacen("role = \"witness\"", &line, 1));
        let shown = shown.unwrap_err();
        assert!(shown.contains(&format!("`controllers.c.{key}`: a witness votes")), "{shown}");
        assert!(shown.contains(&format!("remove {key}, or leave `role` out")), "{shown}");
    }
}

#[test]
fn standalone_observers_join_the_quorum_and_must_be_unique() {
    let with = |more: &str| check(&format!("{EXAMPLE}\n{more}"));
    let one = "[observers.probe-1]\nid = 101\nsite = \"fourth\"\n";
    let two = "[observers.probe-2]\nid = 102\nsite = \"fourth\"\n";
    let cluster = with(&format!("{one}{two}")).unwrap().cluster;
    assert_eq!((cluster.voting().majority(), cluster.observing().majority()), (2, 3));
    assert_eq!((cluster.voters().len(), cluster.needs_ruleset()), (3, 3));
    assert_eq!(cluster.sites().len(), 4);
    let faults = [
        (one.replace("101", "2"), "2 is the id of controller `b` too (line 24)"),
        (format!("{one}{}", two.replace("102", "101")), "101 is the id of observer `probe-1` too"),
        (one.replace("probe-1", "a"), "`a` is the name of a controller"),
        (one.replace("site = \"fourth\"", ""), "`observers.probe-1.site`: is missing"),
    ];
    for (text, words) in faults {
        let shown = with(&text).unwrap_err();
        assert!(shown.contains(words), "{shown}");
    }
    let many = |count: u64| -> String {
        let one = |n| format!("[observers.p{n}]\nid = {}\nsite = \"s{n}\"\n", 100 + n);
        (0..count).map(one).collect()
    };
    with(&many(limits::OBSERVERS.max)).unwrap();
    let shown = with(&many(limits::OBSERVERS.max + 1)).unwrap_err();
    assert!(shown.contains("there are 17 observers; the limit is 16"), "{shown}");
    // With half of all observers at one site, losing that site ends their quorum.
    let crowd = format!("{one}{two}[observers.probe-3]\nid = 103\nsite = \"fourth\"\n");
    let warned = with(&crowd).unwrap().warnings.join("\n");
    assert!(warned.contains("end the quorum of observers"), "{warned}");
}

#[test]
fn two_sites_cause_quorum_and_automation_warnings() {
    let checked = check(&edited("site = \"third\"", "site = \"west\"")).unwrap();
    let all = checked.warnings.join("\n");
    assert!(all.contains("the loss of site west would end the quorum"), "{all}");
    assert!(all.contains("automation is off"), "{all}");
}

#[test]
fn ten_thousand_services_parse_unless_probe_load_is_too_high() {
    use std::fmt::Write as _;
    let with = |endpoints: u32| {
        let mut text = EXAMPLE.to_owned();
        for n in 0..10_000 {
            let high = n % endpoints / 250;
            let low = n % endpoints % 250;
            let _ = writeln!(
                text,
                "[services.s{n}]\nendpoints = {{ east = \"10.1.{high}.{low}:80\", west = \"10.2.{high}.{low}:80\" }}\n\
                 [services.s{n}.checks.port]\nkind = \"tcp\""
            );
        }
        check(&text)
    };
    assert_eq!(with(50).unwrap().cluster.services.len(), 10_002);
    let shown = with(10_000).unwrap_err();
    assert!(shown.contains("would start up to 1000"), "{shown}");
}

#[test]
fn probe_rate_is_accepted_up_to_its_limit() {
    use std::fmt::Write as _;
    // The example itself has six service targets and four reference targets (addresses that show
    // whether an observer reaches other sites), each probed five times a second.
    let mut text = EXAMPLE.to_owned();
    let mut add = |name: String, endpoints: [u32; 2], interval: &str| {
        let [east, west] = endpoints.map(|port| format!("10.1.0.1:{}", 1 + port));
        let _ = writeln!(
            text,
            "[services.{name}]\nendpoints = {{ east = \"{east}\", west = \"{west}\" }}\n\
             [services.{name}.checks.port]\nkind = \"tcp\"\ninterval = \"{interval}\"\nfast_interval = \"{interval}\""
        );
        text.clone()
    };
    for n in 0..498 {
        add(format!("s{n}"), [2 * n, 2 * n + 1], "50ms");
    }
    add("t".to_owned(), [2_000, 2_001], "100ms");
    let at_the_limit = add("u".to_owned(), [2_002, 2_003], "200ms");
    assert_eq!(limits::PROBE_RATE.max, 50 + 498 * 40 + 20 + 10);
    check(&at_the_limit).unwrap();
    // The same endpoint on both planes is one target, and each target counts as at least one probe
    // a second.
    let shown = check(&add("v".to_owned(), [2_004, 2_004], "1h")).unwrap_err();
    assert!(shown.contains("would start up to 20001 probes a second"), "{shown}");
    assert!(shown.contains("the limit is 20000"), "{shown}");
}

#[test]
fn routes_sharing_a_public_endpoint_cause_a_warning() {
    let more = "[routes.web2]\ngroup = \"shop\"\nservice = \"search\"\n\
                public_endpoint = \"203.0.113.80:443\"\n";
    let warnings = check(&format!("{EXAMPLE}\n{more}")).unwrap().warnings;
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    assert!(
        warnings[0]
            .starts_with("routes.web.public_endpoint and routes.web2.public_endpoint are both"),
        "{warnings:?}"
    );
}

#[test]
fn public_endpoint_equal_to_an_upstream_causes_a_warning() {
    let upstream = "public_endpoint = \"192.0.2.20:443\"";
    let checked = check(&edited("public_endpoint = \"203.0.113.80:443\"", upstream)).unwrap();
    let all = checked.warnings.join("\n");
    assert!(all.contains("is the upstream of plane east"), "{all}");
}

#[test]
fn configuration_larger_than_a_log_entry_is_rejected() {
    use std::fmt::Write as _;
    let with = |groups: usize| {
        let mut text = EXAMPLE.to_owned();
        let header = "x".repeat(4_000);
        for n in 0..groups {
            let _ = writeln!(
                text,
                "[services.s{n}]\nendpoints = {{ east = \"10.1.0.1:80\", west = \"10.2.0.1:80\" }}\n\
                 [services.s{n}.checks.page]\nkind = \"http\"\nbody_contains = \"{header}\""
            );
        }
        check(&text)
    };
    with(2_500).unwrap();
    let shown = with(3_500).unwrap_err();
    assert!(shown.contains("as one log entry; the limit is"), "{shown}");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(150))]
    #[test]
    fn mutated_example_file_never_panics(at in 0..EXAMPLE.len(), byte in any::<char>(), cut in any::<bool>()) {
        let mut text: String = EXAMPLE.chars().collect();
        let at = (at..text.len()).find(|at| text.is_char_boundary(*at)).unwrap_or(0);
        if cut { text.truncate(at) } else { text.insert(at, byte) }
        if let Err(faults) = parse_cluster("c", &text) {
            let _ = faults.to_string();
        }
    }
}

#[test]
fn member_address_with_a_host_name_needs_ruleset_8() {
    let named = edited("\"192.0.2.10:7410\"", "\"A.example:7410\"");
    let cluster = parse_cluster("c", &named).unwrap().cluster;
    let first = cluster.members.values().next().unwrap();
    assert_eq!(first.member_address.to_string(), "a.example:7410");
    assert_eq!(cluster.needs_ruleset(), 8);
}
