//! Tests of the scenario language. They also check that every scenario in `simulations/` passes,
//! and that each of its expectations can fail.
//!
//! A file's matrix is the set of runs that its `each` lines expand to. A verb is the keyword of an
//! action, and a trigger starts an action when an event first occurs. The production store is the
//! controllers' real on-disk store, used in place of a simulated one.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use super::*;
use crate::campaign::{Options, drawn};

fn scenarios() -> Vec<(String, Scenario)> {
    let dir = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../simulations");
    let files = std::fs::read_dir(dir).expect("the directory of scenarios");
    let mut paths: Vec<PathBuf> = files
        .map(|file| file.expect("a file").path())
        .filter(|path| path.extension().is_some_and(|e| e == "txt"))
        .collect();
    paths.sort();
    let read = |path: PathBuf| {
        let text = std::fs::read_to_string(&path).expect("a scenario");
        let all = Scenario::parse_all(&text)
            .unwrap_or_else(|errors| panic!("{}: {errors:#?}", path.display()));
        let name = path.file_stem().expect("a name").to_string_lossy().into_owned();
        all.into_iter().map(move |(run, scenario)| {
            (if run.is_empty() { name.clone() } else { format!("{name} ({run})") }, scenario)
        })
    };
    paths.into_iter().flat_map(read).collect()
}

/// Returns a sample of each file's runs, spread over its matrix, because all runs take minutes in a
/// debug build. `biplane simulate simulations/*.txt` runs all of them.
fn some_of_each() -> Vec<(String, Scenario)> {
    let mut files: BTreeMap<String, Vec<(String, Scenario)>> = BTreeMap::new();
    for (name, scenario) in scenarios() {
        let file = name.split(' ').next().unwrap_or_default().to_owned();
        files.entry(file).or_default().push((name, scenario));
    }
    let spread = |runs: Vec<(String, Scenario)>| {
        let step = runs.len().div_ceil(RUNS_PER_FILE);
        runs.into_iter().step_by(step)
    };
    files.into_values().flat_map(spread).collect()
}

/// Maximum number of sampled runs per file.
const RUNS_PER_FILE: usize = 1;
/// One in this many runs is repeated on the production store.
const SHARE: usize = 8;
/// If this environment variable is set, only one file in [`SHARE`] runs.
const FEWER: &str = "BIPLANE_FEWER_SCENARIOS";
/// Minimum total number of runs, and minimum number of files.
const RUNS: usize = 150;
const FILES: usize = 45;

fn on(scenario: &Scenario, redb: bool) -> Scenario {
    let mut scenario = scenario.clone();
    scenario.params.redb = redb;
    scenario
}

fn assert_no_violation(report: &Report, name: &str) {
    let Report { violation, events, .. } = report;
    assert_eq!(*violation, None, "{name}\n{}", events.join("\n"));
}

#[test]
fn every_scenario_passes_and_each_expectation_can_fail() {
    let all = scenarios();
    assert!(all.len() >= RUNS, "{} runs", all.len());
    let troubles: BTreeSet<&str> =
        all.iter().map(|(name, _)| name.split(' ').next().unwrap_or_default()).collect();
    assert!(troubles.len() >= FILES, "{} troubles", troubles.len());
    let some = some_of_each();
    for (name, scenario) in &some {
        for claim in [Claim::Hold, Claim::Never] {
            let output = scenario.expectations.iter().any(|(_, demand)| demand.claim == claim);
            assert!(output, "{name} has no {claim:?}");
        }
    }
    let share = if std::env::var_os(FEWER).is_some() { SHARE } else { 1 };
    let (one, other): (Vec<_>, Vec<_>) =
        some.into_iter().step_by(share).enumerate().partition(|(nth, _)| nth % 2 == 0);
    std::thread::scope(|scope| {
        for half in [one, other] {
            scope.spawn(|| {
                for (_, (name, scenario)) in half {
                    each_demand_and_its_opposite(&name, scenario);
                }
            });
        }
    });
}

/// Runs the scenario with the negation of each expectation added, and checks that exactly the
/// negations fail.
fn each_demand_and_its_opposite(name: &str, mut scenario: Scenario) {
    let opposites: Vec<(usize, Expectation)> =
        scenario.expectations.iter().map(|(line, demand)| (*line, demand.negated())).collect();
    let wanted: Vec<String> = opposites.iter().map(|(_, demand)| demand.to_string()).collect();
    scenario.expectations.extend(opposites);
    let report = scenario.run(false);
    assert_no_violation(&report, name);
    let unmet: Vec<String> = report.unmet.into_iter().map(|unmet| unmet.demand).collect();
    assert_eq!(unmet, wanted, "{name}");
}

#[test]
fn sample_of_scenarios_passes_on_production_store() {
    for (name, scenario) in some_of_each().into_iter().step_by(SHARE) {
        let report = on(&scenario, true).run(false);
        assert_no_violation(&report, &name);
        assert_eq!(report.unmet, [], "{name}");
    }
}

#[test]
fn scenario_is_deterministic_on_each_store() {
    let (_, scenario) = scenarios().remove(0);
    let digest = |trace, redb| on(&scenario, redb).run(trace).digest;
    assert_eq!(digest(false, false), digest(true, false));
    assert_eq!(digest(false, true), digest(false, true));
}

#[test]
fn reports_all_parse_errors_with_their_lines() {
    let text =
        "seed x\nat 3 plane east dead\nat 3s plane north dead\nat 1s dance\nmust hold crash\n";
    let errors = Scenario::parse(text).expect_err("five faults");
    let lines: Vec<usize> = errors.iter().map(|error| error.line).collect();
    assert_eq!(lines, [1, 2, 3, 4, 5]);
    assert!(errors[1].to_string().contains("write 300ms or 2s"));
    assert!(Scenario::parse("run 1s\n").is_err(), "it demands nothing");
}

#[test]
fn rejects_lines_that_would_prove_nothing() {
    let refused = |text: &str, why: &str| {
        let errors = Scenario::parse_all(text).expect_err(text);
        assert!(errors.iter().any(|error| error.to_string().contains(why)), "{errors:?}");
    };
    refused(
        "run 60s\nat 60001ms crash leader\nmust hold a leader",
        "line 2: the run is over after 60s",
    );
    refused("never shop on west after 31s", "line 1: the run is over after 30s");
    refused("on elected to west heal\nmust hold a leader", "leave `to` out");
    refused("on routed after 9s before 9s heal\nmust hold a leader", "there is no such time");
    refused("on routed after 29s plus 2s heal\nmust hold a leader", "the run is over");
    refused("on switchover heal\nmust hold a leader", "switchover fencing");
    refused("at 3s receiver pager fails\nmust hold a leader", "`cluster receivers 2`");
    refused("must hold shop on west before 9s", "`must hold` looks at the end");
    refused("at 3s $what leader\nmust hold a leader", "write `each what A | B` above");
    refused("at 3s cut off leader for good\nmust hold a leader", "`good` is not a time");
    refused("at 3s cut off leader softly\nmust hold a leader", "write cut off WHO [in|out]");
    assert!(Scenario::parse("run 60s\nat 60s crash leader\nmust hold a leader").is_ok());
}

#[test]
fn rejects_scenario_with_too_many_lines() {
    let file = |lines: usize| "at 1s read east\n".repeat(lines - 1) + "must keep every promise\n";
    let fits = Scenario::parse(&file(parse::LINES)).expect("it fits");
    assert_eq!((fits.actions.len(), fits.promises), (parse::LINES - 1, true));
    let errors = Scenario::parse(&file(parse::LINES + 1)).expect_err("one line too many");
    assert_eq!(errors[0].line, parse::LINES + 1);
    assert!(errors[0].what.contains("no more than 10000 lines"), "{errors:?}");
}

#[test]
fn manual_documents_every_verb() {
    let path =
        PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../docs/development/scenarios.md");
    let page = std::fs::read_to_string(path).expect("the page about scenarios");
    // Table cells escape a bar with a backslash, and lines may wrap anywhere.
    let plain =
        |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ").replace("\\|", "|");
    let page = plain(&page).replace('`', "");
    for verb in &verb::VERBS {
        // Each form of a verb may have its own row.
        for form in verb.usage.split(" · ") {
            assert!(page.contains(&plain(form)), "the page lacks: {form}");
        }
    }
}

#[test]
fn manual_documents_every_moment() {
    let path =
        PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../docs/development/scenarios.md");
    let page = std::fs::read_to_string(path).expect("the page about scenarios");
    for trigger in Trigger::all() {
        let name = trigger.to_string();
        let last = name.rsplit(' ').next().unwrap_or_default();
        assert!(page.contains(&format!("`{last}`")), "the page lacks: {name}");
    }
}

#[test]
fn reaction_waits_for_its_plane_and_time_and_then_for_its_delay() {
    let text = "at 5s switch shop to west\nat 8s switch shop to east\nat 11s switch shop to west\n\
                on switchover done to east plus 1s configure 1\non switchover done to west after 6s configure 2\n\
                on routed before 5s crash all\nrun 13s\nmust hold shop on west";
    let report = Scenario::parse(text).expect("as written").run(false);
    let second_of = |action: &str| -> Vec<&str> {
        let lines = report.story.iter().filter(|line| line.ends_with(action));
        lines.filter_map(|line| line.trim().split('.').next()).collect()
    };
    assert_eq!((second_of("configure 1"), second_of("configure 2")), (vec!["9"], vec!["11"]));
    assert_eq!(report.waited, ["on routed before 5s crash all"]);
}

#[test]
fn generated_run_round_trips_through_text() {
    for seed in 1..=600 {
        let (mut scenario, _) = drawn(seed, &Options::default());
        scenario.promises = seed % 2 == 0;
        let text = scenario.text(&["of a test\nnothing".to_owned()]);
        let again = Scenario::parse(&text).unwrap_or_else(|errors| panic!("{errors:?}\n{text}"));
        assert_eq!(again.actions, scenario.actions, "seed {seed}");
        assert_eq!(again.on_lines(), scenario.on_lines(), "seed {seed}");
        assert_eq!(again.text(&["of a test\nnothing".to_owned()]), text);
        if seed <= 3 {
            assert_eq!(again.run(false).digest, scenario.run(false).digest, "seed {seed}");
        }
    }
}

#[test]
fn expectations_and_triggers_round_trip_through_text() {
    for (name, scenario) in scenarios() {
        let text = scenario.text(&[]);
        let again = Scenario::parse(&text).unwrap_or_else(|errors| panic!("{errors:?}\n{text}"));
        let demands = |scenario: &Scenario| -> Vec<Expectation> {
            scenario.expectations.iter().map(|(_, demand)| demand.clone()).collect()
        };
        assert_eq!(demands(&again), demands(&scenario), "{name}");
        assert_eq!(again.on_lines(), scenario.on_lines(), "{name}");
        assert_eq!(again.actions, scenario.actions, "{name}");
    }
}

/// The scenarios whose trace is stored in `simulations/traces/`, so that a change of behaviour
/// shows in the diff and is explained in its commit.
const TRACED: [&str; 12] = [
    "plane-dies",
    "plane-and-leader-die-together",
    "full-restart-in-mid-switch",
    "leader-cut-off-in-mid-switch",
    "one-observer-blind",
    "both-planes-sick",
    "flapping-plane",
    "site-of-the-active-plane-cut-off",
    "one-of-three-services-dies",
    "operator-switches-there-and-back",
    "frozen-group-stays",
    "an-ask-is-approved",
];

/// `REWRITE=1 cargo test --lib recorded_traces` regenerates the files.
#[test]
fn recorded_traces_match_current_behaviour() {
    let dir = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../simulations/traces");
    let all = scenarios();
    for traced in TRACED {
        let (_, scenario) = all.iter().find(|(name, _)| name == traced).expect("a scenario");
        let story = scenario.run(false).story.join("\n") + "\n";
        let path = dir.join(format!("{traced}.txt"));
        if std::env::var_os("REWRITE").is_some() {
            std::fs::create_dir_all(&dir).expect("simulations can be written");
            std::fs::write(&path, &story).expect("simulations can be written");
        }
        let kept = std::fs::read_to_string(&path).unwrap_or_default();
        assert_eq!(kept, story, "{traced}: explain it in the commit that changes it");
    }
}

#[test]
fn report_explains_unmet_expectations_and_lists_unfired_triggers() {
    let text = "at 10s plane east dead\non crash configure 1\non decided configure 1\nrun 20s\n\
                must see shop on west before 5s\nmust see crash\nnever question\nmust hold shop on east";
    let report = Scenario::parse(text).expect("it is one").run(false);
    let reported: Vec<String> = report.unmet.iter().map(ToString::to_string).collect();
    let starts = [
        "line 5: must see shop on west before 5s: it was seen at 10.",
        "line 6: must see crash: it was never seen",
        "line 7: never question: it was seen at 10.0",
        "line 8: must hold shop on east: it does not hold at the end",
    ];
    assert_eq!(reported.len(), starts.len(), "{reported:#?}");
    for (reported, start) in reported.iter().zip(starts) {
        assert!(reported.starts_with(start), "{reported}");
    }
    assert_eq!(report.waited, ["on crash ask follower configure 1"]);
    let story = report.story.join("\n");
    assert!(story.contains(" 10.000 > plane east dead\n"), "{story}");
    assert!(
        story.contains("> ask follower configure 1") && story.contains("third shows"),
        "{story}"
    );
}

#[test]
fn actions_without_effect_are_reported_with_reason() {
    let text = "at 3s crash third\nat 4s crash third for 1s\nat 4s pause third for 1s\nat 4s retire third for 1s\n\
                at 5s start east\nat 5s gateway up\nat 6s doom west after vote for 1s\nat 7s lose snapshots 900\nat 7s hold heartbeats 1ms\nat 8s lose snapshots 0\n\
                at 7500ms heal\nat 7500ms open west to door\nat 7500ms see west to east\nat 7500ms smooth west to east\n\
                at 7500ms smooth west to clients\nat 7s pause west for 100ms\nat 7s pause west for 200ms\nrun 10s\nmust hold a leader\n";
    let scenario = Scenario::parse(text).expect("as written");
    let report = scenario.run(false);
    assert!(report.passed(), "{report:?}");
    assert_eq!(
        report.in_vain,
        [
            "`crash third for 1s`: it was dead",
            "`pause third for 1s`: it was dead or paused",
            "`retire third for 1s`: it was dead or paused",
            "`start east`: it ran",
            "`gateway up`: it was up",
            "`pause west for 200ms`: it was dead or paused",
            "`heal`: nothing was cut",
            "`open west to door`: that way was open",
            "`see west to east`: that way was open",
            "`smooth west to east`: that way was smooth",
            "`smooth west to clients`: that way was smooth",
            "`doom west after vote for 1s`: that moment never came",
            "`lose snapshots 900`: no such frame travelled",
        ]
    );
}

#[test]
fn rejects_missing_parts_and_bad_values_with_their_line() {
    let refused = |text: &str, line: usize, why: &str| {
        let errors = Scenario::parse_all(&format!("{text}\nmust hold a leader")).expect_err(text);
        let found = errors.iter().any(|e| e.line == line && e.to_string().contains(why));
        assert!(found, "{text}: {errors:?}");
    };
    let observers = "write `cluster observers N`";
    for what in [
        "crash far",
        "start near",
        "cut off far",
        "blind far to east",
        "cut east from far",
        "hold briefs 1s to near",
        "clock of far runs 9",
        "wall clock of far steps 9",
    ] {
        refused(&format!("seed 1\nat 5s {what}"), 2, observers);
        let there = format!("cluster observers 2\nat 5s {what}\nmust hold a leader");
        Scenario::parse(&there).unwrap_or_else(|errors| panic!("{there}: {errors:?}"));
    }
    refused("cluster observers 1\non routed crash near", 2, observers);
    refused("at 5s gateway back down", 1, "write `world gateways 2`");
    refused("at 5s service web-mail on east dead", 1, "write `cluster groups 2`");
    refused("at 5s freeze mail", 1, "write `cluster groups 2`");
    refused("never gateway mail on west", 1, "write `cluster groups 2`");
    refused("at 5s disk of east rots", 1, "write `world storage redb`");
    refused("at 5s switch extra to east", 1, "without `configure 3`");
    refused("at 5s configure 2\nnever extra on west", 2, "without `configure 3`");
    refused("at 5s configure 7\nat 6s freeze spare", 2, "without `configure 8`");
    refused("at 5s configure 7\nnever spare on west", 2, "without `configure 8`");
    refused("at 5s configure 9", 1, "configurations are 0 to 8");
    refused("at 5s cut east from east", 1, "a member has no link to itself");
    refused("at 5s clock of leader runs -1000000", 1, "at most");
    refused("world drift 2000000", 1, "drifts by 0 to 100000");
    refused("never question after 3s before 3s", 1, "there is no such time");
    refused("never question after 3s after 4s", 1, "appears twice");
    refused("must rest far", 1, "is an observer, not a member");
    refused("must rest east\nmust rest west", 2, "appears twice");
    refused("seed 1\nseed 2", 2, "appears twice");
    refused(&"#".repeat(1 << 20), 1, "the file has more than 1048576 bytes");
    refused("at 5s clock of leader runs -9223372036854775808", 1, "at most");
    refused("cluster fall 0 rise 1", 1, "before anything is seen");
    refused("cluster election 1us", 1, "too short");
    refused("each s 1 | 2\n# only here: $s", 1, "`$s` stands nowhere");
    let bomb: String = ('a'..'y')
        .map(|name| {
            format!("each {name} {}\n", format!("${}", char::from(name as u8 + 1)).repeat(10))
        })
        .collect();
    refused(&format!("{bomb}each y x\nat 1s $a"), 6, "bytes");
}

#[test]
fn simulator_panic_is_reported_as_violation() {
    // The parser rejects this action. If one like it ever gets through, it must not abort a
    // campaign over many seeds.
    let mut scenario = Scenario { promises: true, ..Scenario::default() };
    scenario.actions.push((SECOND, Action::Cut { from: 0, to: 9, one_way: true, span: None }));
    let violation = scenario.run(false).violation.expect("it panics");
    assert_eq!(violation.oracle, "panic");
    assert!(
        violation.what.starts_with("the simulator itself: index out of bounds"),
        "{violation:?}"
    );
}

#[test]
fn oracle_detects_two_writers_when_drift_exceeds_its_bound() {
    let text = |ppm: u32| {
        format!(
            "world drift 19900\ncluster mode ask\ncluster exclusive 10s\nat 5s clock of all runs {ppm}\n\
             at 5s agent 1 clock-is-slow for 30s\nat 9s agent 1 hooks-last for 30s\n\
             at 10s agent 1 hears-late for 14s\nat 10100ms ask leader switch shop to west forced\nrun 30s\nmust rest\n\
             never leader change before 9s"
        )
    };
    let violation = |ppm| {
        let scenario = Scenario::parse(&text(ppm)).expect("a good scenario");
        scenario.run(false).violation.map(|violation| violation.oracle)
    };
    assert_eq!(violation(19_900), None);
    assert_eq!(violation(200_000), Some("single_writer"));
}

/// Fencing assumes that no device falsely reports success. Controllers cannot detect that, but the
/// oracle does.
#[test]
fn oracle_detects_two_writers_when_fencing_device_lies() {
    let text = |device: &str| {
        format!(
            "cluster mode ask\ncluster exclusive 10s\ncluster devices\nat 9s agent 1 is-cut-off for 20s\n\
             at 9s agent 3 is-cut-off for 20s\n{device}at 10s ask leader switch shop to west forced\nrun 20s\nmust rest\n\
             never switchover of shop to west before 12s"
        )
    };
    let violation = |device: &str| {
        let scenario = Scenario::parse(&text(device)).expect("a good scenario");
        scenario.run(false).violation.map(|violation| violation.oracle)
    };
    assert_eq!(violation(""), None);
    let lies = "at 9s device of agent 1 lies for 20s\nat 9s device of agent 3 lies for 20s\n";
    assert_eq!(violation(lies), Some("single_writer"));
}

#[test]
fn must_hold_not_requires_fact_false_on_every_running_node() {
    let held = |text: &str| {
        let scenario = Scenario::parse(&format!("{text}\nmust hold not shop on east\n"));
        scenario.expect("it is understood").run(false).unmet.is_empty()
    };
    assert!(held("at 9s plane east dead\nrun 30s"), "all have heard of the move");
    assert!(!held("at 9s cut off third\nat 10s plane east dead\nrun 30s"), "third has not");
    assert!(!held("at 5s crash all\nrun 20s"), "nobody is there");
}
