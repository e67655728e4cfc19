//! Tests for the text output of `status`, `explain` and switchovers.

use std::collections::BTreeMap;

use biplane_kernel::controller::{Explanation, SwitchoverRecord};
use biplane_model::MemberName;

use super::*;

fn status_of_a_cluster() -> Status {
    serde_json::from_value(serde_json::json!({
        "cluster": "demo", "node": "one", "leader": "two", "quorum": true, "term": 3, "applied": 41,
        "ledger_time": 1200, "config_version": 1, "warnings": ["only two sites"],
        "planes": [{"name": "east", "site": "a", "drained": null},
                   {"name": "west", "site": "b", "drained": "repairs"}],
        "members": [{"id": 1, "name": "one", "site": "a", "role": "follower", "isolated": false}],
        "groups": [{"name": "shop", "plane": "east", "epoch": "1.7", "mode": "auto",
            "decision": "stay", "because": "all is well", "frozen": "night", "switchover": "s9-0",
            "services": [{"name": "web", "critical": true, "planes": {
                "east": {"verdict": "up", "reports": {"one": "up", "two": "unknown"}},
                "west": {"verdict": "down", "reports": {"one": "down"}}}}]}],
        "round_trips": [{"from": "a", "to": "b", "round_trip_ms": 183}],
        "gateways": [{"name": "edge", "silent_ms": 400, "groups": {"shop": "1.7"}}],
    }))
    .unwrap()
}

fn record() -> SwitchoverRecord {
    serde_json::from_value(serde_json::json!({
        "id": "s9-0", "group": "shop", "from": "east", "to": "west", "kind": "automatic",
        "state": "done", "base": "1.7", "epoch": "1.8", "by": "policy", "cause": "web is down on east",
        "ballots": {"one": {"web": {"east": "down", "west": "up"}},
                    "two": {"web": {"east": "down", "west": "unknown"}}}, "enforcement": "cooperative", "skipped": ["drain"],
        "ruleset": 3, "config_version": 2,
        "guards": [{"guard": "dwell", "open": true, "value": "60s have passed"}],
        "steps": [{"step": "detected", "at": 100, "wall": 951_827_696_789_u64},
                  {"step": "decided", "at": 1350, "wall": 951_827_698_039_u64}],
        "converging": ["three"], "outcome": "verified",
    }))
    .unwrap()
}

#[test]
fn status_shows_the_group_its_plane_and_every_verdict() {
    let text = status(&status_of_a_cluster());
    for part in [
        "cluster demo: quorum, leader two",
        "warning: only two sites",
        "shop   east   1.7    auto  stay      all is well [frozen: night] [switchover s9-0]",
        "one up, two unknown",
        "repairs",
        "a        b    183 ms",
        "400 ms ago",
    ] {
        assert!(text.contains(part), "`{part}` is missing:\n{text}");
    }
}

#[test]
fn lost_quorum_shows_missing_controllers_and_next_steps() {
    let mut lost = status_of_a_cluster();
    assert!(!status(&lost).contains("NO QUORUM"));
    (lost.quorum, lost.leader, lost.cut_off_ms) = (false, None, Some(35_000));
    lost.warnings.push("no quorum: no switchover is possible".to_owned());
    let controller = |id: u64, name: &str, kind: &str, role: &str| {
        serde_json::from_value(serde_json::json!({
            "id": id, "name": name, "site": "b", "kind": kind, "role": role, "isolated": false,
        }))
        .unwrap()
    };
    lost.members.push(controller(2, "two", "controller", "lost"));
    lost.members.push(controller(3, "three", "witness", "apart"));
    lost.members.push(controller(101, "probe", "observer", "lost"));
    let text = status(&lost);
    for part in [
        "cluster demo: no quorum, leader none",
        "NO QUORUM for 35 s: one reaches 1 of 3 controllers, including itself, and 2 are needed",
        "no switchover or configuration change is possible",
        "DNS and gateways continue with the routes below",
        "missing:    two (site b), three (site b, detached: its log says why)\n",
        "1. run `systemctl start biplane-controller` on their hosts: 1 of them is enough",
        "warning: only two sites",
    ] {
        assert!(text.contains(part), "`{part}` is missing:\n{text}");
    }
    assert!(!text.contains("warning: no quorum"), "the output has it once:\n{text}");
    // No controller is missing, but there is no leader.
    lost.members.retain(|controller| controller.role != "lost");
    lost.members[1].role = "follower".to_owned();
    let text = status(&lost);
    assert!(text.contains("one reaches 2 of 2 controllers"), "{text}");
    assert!(text.contains("none, but there is no leader"), "{text}");
    // The controller has never had contact with a leader, so it knows no members.
    lost.members.clear();
    let text = status(&lost);
    assert!(text.contains("one has never had contact with a leader"), "{text}");
}

#[test]
fn switchover_shows_its_steps_with_the_time_between_them() {
    let text = switchover(&record());
    for part in [
        "switchover s9-0: shop from east to west, automatic: done",
        "epoch 1.7 → 1.8",
        "because: web is down on east",
        "decided   +1.2 s  2000-02-29T12:34:58.039Z",
        "VOTE OF  SERVICE  EAST  WEST",
        "two      web      down  unknown",
        "not updated yet: three",
        "enforcement: cooperative",
        "skipped: drain",
        "conditions of the decision, by ruleset 3 and configuration 2:",
        "cooldown   yes  60s have passed",
    ] {
        assert!(text.contains(part), "`{part}` is missing:\n{text}");
    }
}

#[test]
fn switch_plan_lists_its_obstacles() {
    let mut shown = Plan {
        advice: None,
        group: biplane_model::GroupName::new("shop").unwrap(),
        epoch: "1.7".parse().unwrap(),
        from: "east".to_owned(),
        to: "west".to_owned(),
        steps: vec!["route".to_owned()],
        obstacles: Vec::new(),
        warnings: Vec::new(),
    };
    assert!(plan(&shown).contains("\nno obstacles now\n"));
    shown.obstacles.push("west is drained".to_owned());
    let text = plan(&shown);
    assert!(text.contains("obstacle: west is drained") && !text.contains("no obstacles"), "{text}");
}

#[test]
fn explanation_shows_conditions_checks_and_the_last_switchover() {
    let mut explained = Explanation {
        comparison: None,
        group: status_of_a_cluster().groups.remove(0),
        guards: vec![GuardStatus {
            reasons: Default::default(),
            guard: "dwell".to_owned(),
            open: false,
            value: "20 s left".to_owned(),
        }],
        would_switch_if: vec!["east is down".to_owned()],
        last: Some(record()),
        question: None,
        sums: BTreeMap::new(),
        observers: BTreeMap::new(),
        probes: BTreeMap::new(),
    };
    let text = explanation(&explained, false);
    for part in ["cooldown   no   20 s left", "  - east is down", "switchover s9-0"] {
        assert!(text.contains(part), "`{part}` is missing:\n{text}");
    }
    // Passing checks are listed only with `--samples`.
    let check = |state: &str, error: Option<&str>| {
        let sample = serde_json::json!({ "ago_ms": 20, "took_us": 300, "error": error });
        serde_json::json!({
            "state": state, "streak": 4, "fall": 2, "rise": 2, "interval_ms": 500, "timeout_ms": 300,
            "samples": [sample],
        })
    };
    let page = check("up", None);
    let port = check("down", Some("refused"));
    let observer = serde_json::json!({
        "site": "third", "counts": true, "reports": {},
        "checks": { "web": { "east": { "page": page, "port": port } } },
    });
    let observer = serde_json::from_value(observer).expect("an observer");
    explained.observers.insert(MemberName::new("two").expect("a name"), observer);
    let short = explanation(&explained, false);
    assert!(short.contains("refused 20 ms ago") && !short.contains("passed 20 ms ago"), "{short}");
    assert!(short.contains("1 checks pass; --samples lists their results too"), "{short}");
    assert!(explanation(&explained, true).contains("passed 20 ms ago"));

    // The summary has one row for a failure, however many observers see it.
    let same = explained.observers.values().next().expect("one was added").clone();
    explained.observers.insert(MemberName::new("one").expect("a name"), same);
    let summary = explanation_summary(&explained, "");
    for part in
        ["web      east   port   one, two   refused\n", "cooldown   no", "last switchover: s9-0"]
    {
        assert!(summary.contains(part), "`{part}` is missing:\n{summary}");
    }
    assert!(!summary.contains("page") && !summary.contains("VOTE"), "{summary}");
}
