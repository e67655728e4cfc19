//! Tests of the log and the metrics.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use biplane_kernel::controller::{
    Event, GroupStatus, Level, PlaneStatus, ServiceOnPlane, ServiceStatus, Status,
};
use biplane_kernel::ledger::Mode;
use biplane_model::{
    Epoch, GroupName, LedgerTime, MemberName, PlaneName, Reasons, ServiceName, SiteName,
};

use super::logging::capture::logged;
use super::metrics::local;
use super::*;

fn decision_event(level: Level) -> Event {
    let group = Some(GroupName::new("shop").unwrap());
    Event { level, kind: "decision", text: "switch shop to west".to_owned(), group }
}

#[test]
fn event_is_logged_at_its_level_with_fields() {
    let lines = logged("warn,biplane=debug", || {
        for level in [Level::Debug, Level::Info, Level::Warn, Level::Error] {
            record_event(&decision_event(level));
        }
        record_event(&Event { group: None, ..decision_event(Level::Info) });
    });
    let levels: Vec<_> = lines.iter().map(|line| line["level"].as_str().unwrap()).collect();
    assert_eq!(levels, ["DEBUG", "INFO", "WARN", "ERROR", "INFO"]);
    assert_eq!(lines[0]["kind"], "decision");
    assert_eq!(lines[0]["group"], "shop");
    assert_eq!(lines[0]["message"], "switch shop to west");
    assert!(lines[4].get("group").is_none(), "{}", lines[4]);
}

#[test]
fn event_is_counted_by_kind_and_level() {
    let (recorder, metrics) = local();
    ::metrics::with_local_recorder(&recorder, || {
        record_event(&decision_event(Level::Info));
        record_event(&decision_event(Level::Info));
    });
    let text = metrics.render();
    assert!(text.contains("biplane_events_total{kind=\"decision\",level=\"info\"} 2"), "{text}");
}

#[test]
fn finished_switchover_is_counted_by_result() {
    let (recorder, metrics) = local();
    ::metrics::with_local_recorder(&recorder, || {
        record_event(&Event { kind: "switchover-done", ..decision_event(Level::Info) });
        record_event(&Event { kind: "switchover", ..decision_event(Level::Info) });
    });
    let text = metrics.render();
    assert!(text.contains("biplane_switchovers_total{result=\"done\"} 1\n"), "{text}");
    assert_eq!(text.matches("biplane_switchovers_total{").count(), 1, "{text}");
}

fn status(groups: usize) -> Status {
    let east = PlaneName::new("east").unwrap();
    let west = PlaneName::new("west").unwrap();
    let site = SiteName::new("north").unwrap();
    let plane = |name: &PlaneName| PlaneStatus {
        reasons: Reasons::default(),
        name: name.clone(),
        site: site.clone(),
        drained: None,
        drained_by: None,
    };
    let on = |verdict: &str| ServiceOnPlane {
        verdict: verdict.to_owned(),
        since: None,
        sleep: None,
        reports: BTreeMap::new(),
    };
    let group = |number: usize| GroupStatus {
        comparison: None,
        reasons: Reasons::default(),
        name: GroupName::new(&format!("g{number}")).unwrap(),
        plane: west.clone(),
        epoch: Epoch { generation: 1, counter: 9 },
        mode: Mode::Auto,
        decision: "stay".to_owned(),
        because: String::new(),
        frozen: None,
        frozen_by: None,
        ask: None,
        drilled: None,
        drill_overdue: false,
        tried: None,
        drill: None,
        next_drill: None,
        goes_home: None,
        split: None,
        switchover: None,
        lease: None,
        lag: None,
        database: None,
        services: vec![ServiceStatus {
            name: ServiceName::new(&format!("s{number}")).unwrap(),
            critical: true,
            planes: [(east.clone(), on("down")), (west.clone(), on("up"))].into(),
        }],
        readiness: None,
        team: None,
        follows: None,
    };
    Status {
        reasons: Reasons::default(),
        cluster: "test".to_owned(),
        node: MemberName::new("a").unwrap(),
        leader: Some(MemberName::new("a").unwrap()),
        quorum: true,
        cut_off_ms: None,
        term: 3,
        applied: 77,
        ledger_time: LedgerTime(0),
        ruleset: 1,
        config_version: 1,
        warnings: Vec::new(),
        planes: vec![plane(&east), plane(&west)],
        members: Vec::new(),
        alarms: [("held".to_owned(), 2)].into(),
        open_questions: 1,
        groups: (0..groups).map(group).collect(),
        round_trips: Vec::new(),
        gateways: Vec::new(),
        team_alarms: BTreeMap::new(),
    }
}

fn record_status(status: &Status) {
    StatusGauges::default().record(status, &Default::default());
}

#[test]
fn status_is_exported_as_gauges() {
    let (recorder, metrics) = local();
    ::metrics::with_local_recorder(&recorder, || record_status(&status(1)));
    let text = metrics.render();
    for line in [
        "biplane_leader 1",
        "biplane_quorum 1",
        "biplane_term 3",
        "biplane_applied_index 77",
        "biplane_route_epoch{group=\"g0\"} 9",
        "biplane_alarms{kind=\"held\"} 2",
        "biplane_alarms{kind=\"stuck\"} 0",
        "biplane_open_questions 1",
        "biplane_active_plane{group=\"g0\",plane=\"east\"} 0",
        "biplane_active_plane{group=\"g0\",plane=\"west\"} 1",
        "biplane_verdict{service=\"s0\",plane=\"east\"} 1",
        "biplane_verdict{service=\"s0\",plane=\"west\"} 4",
    ] {
        assert!(text.lines().any(|l| l == line), "{line}: {text}");
    }
}

#[test]
fn database_is_exported_with_roles_lag_and_guarantee() {
    let mut status = status(1);
    let database = serde_json::json!({
        "name": "orders", "engine": "mysql", "max_loss": "none", "adopted": true, "lag_ms": 2_500,
        "servers": {
            "east": { "role": "standby", "streaming": true, "synchronous": false, "stale_since": 1 },
            "west": { "role": "primary", "streaming": false, "synchronous": false },
        },
    });
    status.groups[0].database = serde_json::from_value(database).unwrap();
    let (recorder, metrics) = local();
    ::metrics::with_local_recorder(&recorder, || record_status(&status));
    let text = metrics.render();
    for line in [
        "biplane_database_guarantee{group=\"g0\"} 0",
        "biplane_database_role{group=\"g0\",plane=\"west\",role=\"primary\"} 1",
        "biplane_database_role{group=\"g0\",plane=\"east\",role=\"standby\"} 0",
        "biplane_database_role{group=\"g0\",plane=\"east\",role=\"unknown\"} 1",
        "biplane_replication_lag_seconds{group=\"g0\",plane=\"east\"} 2.5",
        "biplane_replication_lag_seconds{group=\"g0\",plane=\"west\"} 0",
    ] {
        assert!(text.lines().any(|l| l == line), "{line}: {text}");
    }
}

#[test]
fn number_of_groups_with_gauges_is_limited() {
    for groups in [LABELLED_GROUPS, LABELLED_GROUPS + 1, 10_000] {
        let (recorder, metrics) = local();
        ::metrics::with_local_recorder(&recorder, || record_status(&status(groups)));
        let shown = metrics.render().matches("biplane_route_epoch{").count();
        assert_eq!(shown, LABELLED_GROUPS, "of {groups}");
    }
}

#[test]
fn further_groups_share_their_worst_verdict_and_removed_services_have_none() {
    use biplane_kernel::controller::FurtherGroups;
    use biplane_kernel::health::Verdict;

    let (recorder, metrics) = local();
    let mut gauges = StatusGauges::default();
    let verdicts = [(PlaneName::new("east").unwrap(), [Verdict::Up, Verdict::Down].into())].into();
    let further = FurtherGroups { count: 9, drilled: 0, verdicts };
    let steps = [(2, further, "1"), (1, FurtherGroups::default(), "NaN")];
    for (groups, further, value) in steps {
        ::metrics::with_local_recorder(&recorder, || gauges.record(&status(groups), &further));
        let text = metrics.render();
        for service in ["(others)", "s1"] {
            let line = format!("biplane_verdict{{service=\"{service}\",plane=\"east\"}} {value}\n");
            assert!(text.contains(&line), "{line}: {text}");
        }
    }
}

#[test]
fn gauges_of_a_group_that_leaves_the_status_are_nan() {
    let (recorder, metrics) = local();
    let mut gauges = StatusGauges::default();
    for (groups, gone) in [(2, false), (1, true), (2, false)] {
        let status = status(groups);
        ::metrics::with_local_recorder(&recorder, || gauges.record(&status, &Default::default()));
        let text = metrics.render();
        for (group, nan) in [("group=\"g0\"", false), ("group=\"g1\"", gone)] {
            let lines = text.lines().filter(|line| line.contains(group));
            let nans: Vec<bool> = lines.map(|line| line.ends_with(" NaN")).collect();
            assert_eq!(nans, [nan; 4], "{text}");
        }
    }
}

#[test]
fn every_metric_renders_with_its_help_and_type() {
    let (recorder, metrics) = local();
    ::metrics::with_local_recorder(&recorder, || {
        describe_all();
        for row in METRICS {
            match row.kind {
                MetricKind::Counter => ::metrics::counter!(row.name).increment(1),
                MetricKind::Gauge => ::metrics::gauge!(row.name).set(1.0),
                MetricKind::Histogram => ::metrics::histogram!(row.name).record(0.004),
            }
        }
    });
    metrics.run_upkeep();
    let text = metrics.render();
    for row in METRICS {
        let kind = format!("{:?}", row.kind).to_lowercase();
        assert!(text.contains(&format!("# TYPE {} {kind}\n", row.name)), "{}: {text}", row.name);
        assert!(text.contains(&format!("# HELP {} {}\n", row.name, row.help)), "{}", row.name);
    }
    assert!(text.contains("biplane_persist_seconds_bucket{le=\"0.005\"} 1"), "{text}");
}

#[test]
fn metric_names_are_unique_and_follow_conventions() {
    let names: Vec<_> = METRICS.iter().map(|row| row.name).collect();
    let unique: BTreeSet<_> = names.iter().collect();
    assert_eq!(unique.len(), names.len());
    for row in METRICS {
        assert!(row.name.starts_with("biplane_"), "{}", row.name);
        assert_eq!(row.name.ends_with("_total"), row.kind == MetricKind::Counter, "{}", row.name);
        let timed = row.kind == MetricKind::Histogram;
        assert!(!timed || row.name.ends_with("_seconds"), "{}", row.name);
        assert!(!row.name.ends_with("_seconds") || row.unit == "seconds", "{}", row.name);
        assert!(metrics_markdown().contains(&format!("| `{}` |", row.name)));
    }
}

/// Returns the string literals in a source text that look like metric names.
fn quoted_names(text: &str) -> impl Iterator<Item = &str> {
    text.split('"').skip(1).filter(|quoted| {
        quoted.starts_with("biplane_")
            && ["_total", "_seconds", "_bytes"].iter().any(|end| quoted.ends_with(end))
            && quoted.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'_')
    })
}

fn visit(folder: &Path, see: &mut dyn FnMut(&Path, &str)) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            visit(&path, see);
        } else if path.extension().is_some_and(|end| end == "rs") {
            see(&path, &std::fs::read_to_string(&path).unwrap());
        }
    }
}

#[test]
fn every_metric_in_sources_is_in_table() {
    let known: BTreeSet<_> = METRICS.iter().map(|row| row.name).collect();
    let mut seen = 0;
    let mut strangers = Vec::new();
    visit(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../../src"), &mut |path, text| {
        for name in quoted_names(text) {
            seen += 1;
            if !known.contains(name) {
                strangers.push(format!("{}: {name}", path.display()));
            }
        }
    });
    assert!(seen >= METRICS.len() / 2, "the search finds names: {seen}");
    assert!(strangers.is_empty(), "put these into io/telemetry/names.rs: {strangers:#?}");
}

#[test]
fn metrics_page_matches_table() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/metrics.md");
    let page = metrics_markdown();
    if std::env::var_os("REWRITE").is_some() {
        std::fs::write(path, &page).unwrap();
    }
    let committed = std::fs::read_to_string(path).unwrap_or_default();
    assert!(committed == page, "run the tests with REWRITE=1 and look at the difference");
}
