//! Tests of the summary in states that are slow or hard to reach with real processes.

use biplane_kernel::controller::{Counts, GoalsShown};
use biplane_model::{Reason, Reasons, reasons};
use serde_json::{Value, json};

use super::*;

fn row(name: &str, east: &str, west: &str) -> Value {
    let health = |verdict| json!({ "verdict": verdict, "services": 1, "up": 0, "votes": 0 });
    json!({
        "name": name, "plane": "east", "epoch": "1.1", "share": 0, "mode": "auto", "exclusive": false,
        "unhealthy": east != "up", "decision": if east == "up" { "stay" } else { "hold" }, "because": "a reason",
        "drill_overdue": false, "health": { "east": health(east), "west": health(west) },
    })
}

fn with(mut row: Value, field: &str, value: impl Into<Value>) -> Value {
    row[field] = value.into();
    row
}

fn overview(rows: &[Value]) -> Overview {
    let unhealthy = rows.iter().filter(|it| it["unhealthy"] == true).count();
    let counts =
        Counts { groups: rows.len(), matching: rows.len(), unhealthy, ..Counts::default() };
    serde_json::from_value(json!({
        "cluster": "prod", "node": "a", "quorum": true, "config_version": 1, "goals": GoalsShown::default(),
        "planes": [{ "name": "east", "site": "paris" }, { "name": "west", "site": "rome" }],
        "warnings": [], "members": [], "gateways": [], "asks": [], "alarms": [], "switchovers": [], "events": [],
        "counts": counts, "groups": rows,
    }))
    .unwrap()
}

fn alarm(kind: AlarmKind, subject: &str, text: &str) -> AlarmStatus {
    let group = (kind != AlarmKind::SiteLost).then_some(subject);
    let id = format!("a9-{}", kind as u8);
    let alarm = json!({ "id": id, "kind": kind, "subject": subject, "group": group, "text": text, "at": 1 });
    serde_json::from_value(alarm).unwrap()
}

fn summary(overview: &Overview, alarms: &[AlarmStatus]) -> Summary {
    Summary::of(&Facts::new(overview, alarms.to_vec(), Scope::Cluster))
}

fn next(row: Value, alarms: &[AlarmStatus]) -> String {
    summary(&overview(&[row]), alarms).problems.remove(0).next
}

fn titles(summary: &Summary) -> Vec<&str> {
    summary.problems.iter().map(|it| it.title.as_str()).collect()
}

#[test]
fn next_step_names_the_command_an_operator_can_run() {
    let down = || row("shop", "down", "up");
    let by_hand = "`biplane switch shop` moves it now";
    let held = alarm(AlarmKind::Held, "shop", &format!("shop is not moved: dwell; {by_hand}"));
    assert_eq!(next(down(), &[held]), by_hand);
    assert_eq!(next(with(down(), "decision", "ask"), &[]), by_hand, "the request was denied");
    assert_eq!(next(with(down(), "mode", "observe"), &[]), by_hand);
    assert!(next(with(down(), "frozen", ""), &[]).starts_with("`biplane thaw shop`"));
    assert!(next(down(), &[]).contains("`biplane explain shop`"));
    assert!(next(row("shop", "down", "degraded"), &[]).contains("repair one of the planes"));
}

#[test]
fn forced_switch_is_not_advised_during_a_maintenance_which_would_refuse_it() {
    let mut database = json!({
        "name": "orders", "engine": "postgresql", "max_loss": "none", "adopted": true, "servers": {},
    });
    let advice = |database: &Value| {
        let mut row = row("shop", "down", "up");
        row["database"] = database.clone();
        next(row, &[])
    };
    assert!(advice(&database).contains("--accept-loss"));
    database["order"] = json!({
        "kind": "maintenance", "by": "ann", "reason": "", "until": 0, "unconfirmed": [],
    });
    assert!(advice(&database).ends_with("`biplane database maintain orders --end`"));
}

#[test]
fn retry_is_suggested_only_for_a_stuck_switchover() {
    let moving = || with(row("shop", "up", "up"), "switchover", "s9-0");
    let stuck = [alarm(AlarmKind::Stuck, "shop", "s9-0 is stuck: not verified in time")];
    assert!(next(moving(), &stuck).contains("switchover retry s9-0"));
    assert!(!next(row("shop", "up", "up"), &stuck).contains("retry"), "it has ended");
    let fencing = [alarm(AlarmKind::Stuck, "shop", "an agent has not stopped yet")];
    assert!(!next(moving(), &fencing).contains("retry"));
}

#[test]
fn sleeping_standby_and_waiting_shift_are_no_problem() {
    let mut sleeps = row("shop", "up", "down");
    sleeps["health"]["west"]["sleep"] = "asleep".into();
    let waits = with(row("pay", "up", "up"), "decision", "hold");
    let found = summary(&overview(&[sleeps, waits]), &[]);
    assert_eq!((found.severity, &*found.headline), (Severity::Ok, "All 2 groups are healthy"));
}

#[test]
fn lost_site_explains_only_the_faults_of_its_own_plane() {
    let rows = [row("shop", "down", "up"), row("pay", "up", "down")];
    let alarms = [alarm(AlarmKind::SiteLost, "paris", ""), alarm(AlarmKind::Held, "shop", "")];
    let found = summary(&overview(&rows), &alarms);
    assert_eq!(titles(&found), ["Site paris is unreachable", "pay has no healthy standby"]);
    assert_eq!(found.headline, "Site paris is unreachable: shop is down on east");
    assert_eq!(found.problems[0].alarms, alarms.map(|it| it.id));
}

#[test]
fn groups_that_need_different_commands_are_not_joined() {
    let [one, two, three] = ["a", "b", "c"].map(|name| row(name, "down", "up"));
    let found = summary(&overview(&[one, with(two, "frozen", ""), three]), &[]);
    assert_eq!(titles(&found), ["2 groups are down on east", "b is down on east"]);
}

#[test]
fn full_page_of_troubled_groups_is_a_lower_bound() {
    let mut page = overview(&[row("a", "down", "up"), row("b", "down", "up")]);
    page.counts = Counts { groups: 900, matching: 900, unhealthy: 700, ..page.counts };
    let found = summary(&page, &[]);
    assert_eq!(found.headline, "2 or more groups are down on east");
    assert!(found.users.starts_with("700 of 900 groups may be without service."), "{found:?}");
}

#[test]
fn no_open_alarm_leaves_the_headline_healthy() {
    let healthy = overview(&[row("shop", "up", "up")]);
    for kind in AlarmKind::ALL {
        let found = summary(&healthy, &[alarm(kind, "shop", "")]);
        assert!(found.severity <= Severity::Warning, "{found:?}");
        assert_eq!(found.problems[0].alarms.len(), 1, "{found:?}");
    }
    let all = summary(&healthy, &AlarmKind::ALL.map(|kind| alarm(kind, "shop", "")));
    assert!(all.problems.len() == PROBLEMS_SHOWN && all.more_problems > 0);
}

#[test]
fn users_are_described_only_on_evidence() {
    let rates = json!({ "per_minute": 600, "failed_per_minute": 150, "saved_per_minute": 1 });
    let mut page =
        overview(&[with(row("shop", "up", "up"), "users", rates), row("pay", "up", "up")]);
    assert!(summary(&page, &[]).users.ends_with("what users get is unknown."));
    page.users.insert(page.groups[0].plane.clone(), page.groups[0].users.unwrap());
    let found = summary(&page, &[]);
    assert_eq!(found.headline, "Requests of shop failed in the last 10 s");
    assert!(found.users.ends_with("10 requests/s, 25 % failing, under 1 % saved by retries."));
    (page.groups[1].unhealthy, page.counts.unhealthy) = (true, 1);
    let users = summary(&page, &[]).users;
    assert!(users.contains("No gateway reports requests for it"), "only `shop` has any: {users}");
    page.quorum = false;
    let found = summary(&page, &[]);
    assert_eq!(titles(&found), ["No quorum: nothing can be switched"]);
    assert!(found.users.starts_with("What users get is unknown"));
}

#[test]
fn summary_of_one_group_leaves_out_the_others() {
    let page = overview(&[row("shop", "up", "up"), row("shop-2", "down", "up")]);
    let alarms = vec![alarm(AlarmKind::Held, "shop-2", "")];
    let found = Summary::of(&Facts::new(&page, alarms, Scope::Group(&page.groups[0].name)));
    assert_eq!((found.severity, &*found.headline), (Severity::Ok, "shop is healthy"));
    assert!(!found.users.contains("without service"), "{found:?}");
}

/// Returns a switchover of `db` whose only step was at second 100.
fn switchover(state: &str, step: &str) -> SwitchoverRecord {
    serde_json::from_value(json!({
        "id": "s9-0", "group": "db", "from": "east", "to": "west", "kind": "planned", "state": state,
        "base": "1.1", "by": "admin", "cause": "", "ballots": {}, "skipped": [], "converging": [],
        "steps": [{ "step": step, "at": 1, "wall": 100_000 }], "outcome": "",
    }))
    .unwrap()
}

#[test]
fn switchover_that_its_precheck_refused_is_no_rollback() {
    let mut page = overview(&[row("db", "up", "up"), row("shop", "up", "down")]);
    let no_standby = "shop has no healthy standby";
    page.switchovers = vec![switchover("undone", "prechecking")];
    assert_eq!(titles(&summary(&page, &[])), [no_standby]);
    page.switchovers = vec![switchover("undone", "fencing")];
    assert_eq!(
        titles(&summary(&page, &[])),
        [no_standby, "The last switchover of db was rolled back"]
    );
}

#[test]
fn recent_move_says_if_it_may_have_lost_writes() {
    let mut page = overview(&[row("db", "up", "up")]);
    for (bound, may_have_lost) in [(json!({ "at_most_ms": 10_000 }), true), (json!("none"), false)]
    {
        let mut moved = switchover("done", "fencing");
        moved.handover.data = serde_json::from_value(json!({ "bound": bound })).unwrap();
        page.switchovers = vec![moved];
        let facts = Facts::new(&page, Vec::new(), Scope::Cluster);
        let users = Summary::of(&Facts { now: Some(WallTime(105_000)), ..facts }).users;
        assert!(users.contains("db moved to west"), "{users}");
        assert_eq!(users.contains("`biplane report s9-0`"), may_have_lost, "{users}");
    }
}

#[test]
fn failures_during_a_switchover_do_not_suggest_another_one() {
    let rates = json!({ "per_minute": 600, "failed_per_minute": 150, "saved_per_minute": 0 });
    let mut page = overview(&[with(row("shop", "up", "up"), "users", rates)]);
    page.switchovers = vec![switchover("done", "fencing")];
    for (now, advice) in [(105_000, "the switchover of db"), (120_000, "read the logs on east")] {
        let facts = Facts::new(&page, Vec::new(), Scope::Cluster);
        let found = Summary::of(&Facts { now: Some(WallTime(now)), ..facts });
        assert!(found.problems[0].next.contains(advice), "{found:?}");
    }
}

#[test]
fn dead_dns_address_is_named_although_the_checks_behind_it_fail_too() {
    let rates = json!({ "per_minute": 600, "failed_per_minute": 0, "saved_per_minute": 0 });
    let mut shop = with(row("shop", "up", "down"), "users", rates);
    shop["health"]["west"]["no_way_in"] = true.into();
    shop["health"]["west"]["users_fail"] = "port 443 is refused".into();
    let mut page = overview(&[shop]);
    page.users.insert(page.groups[0].plane.clone(), page.groups[0].users.unwrap());
    let found = summary(&page, &[]);
    assert_eq!(found.problems[0].details, ["port 443 is refused"]);
    assert!(found.problems[0].next.contains("start the gateway"), "{found:?}");
    assert!(found.users.ends_with("address of west are not counted."), "{found:?}");
}

#[test]
fn site_is_back_only_when_its_controller_and_a_group_run() {
    for (role, west, title) in [
        ("follower", "up", "Site rome answers again"),
        ("follower", "down", "Site rome is unreachable"),
        ("lost", "up", "Site rome is unreachable"),
    ] {
        let mut page = overview(&[row("shop", "up", west)]);
        let controller =
            json!({ "id": 2, "name": "b", "site": "rome", "role": role, "isolated": false });
        page.members.push(serde_json::from_value(controller).unwrap());
        assert_eq!(summary(&page, &[alarm(AlarmKind::SiteLost, "rome", "")]).headline, title);
    }
}

/// Returns an alarm that has no group, with the fields of its text.
fn alarm_saying(kind: AlarmKind, subject: &str, text: &Reason) -> AlarmStatus {
    let (subject, reasons) = (subject.to_owned(), Reasons::of("text", text));
    AlarmStatus { subject, group: None, reasons, ..alarm(kind, "any", &text.to_string()) }
}

#[test]
fn announced_work_explains_the_missing_standby_but_no_outage() {
    let text = reasons::work_lasts(&"rome", &"ann", &WallTime(1), &None::<Reason>);
    let titles = |east| {
        let overview = overview(&[row("shop", east, "down")]);
        let alarms = vec![alarm_saying(AlarmKind::Work, "rome", &text)];
        let problems = Summary::of(&Facts::new(&overview, alarms, Scope::Cluster)).problems;
        assert!(problems.last().unwrap().next.contains("`biplane work rome --end`"));
        Vec::from_iter(problems.into_iter().map(|it| it.title))
    };
    assert_eq!(titles("up"), ["Work is announced at site rome"]);
    assert_eq!(titles("down"), ["shop is down on both planes", "Work is announced at site rome"]);
}

#[test]
fn files_that_are_set_aside_are_no_fault_of_replication() {
    let overview = overview(&[row("shop", "up", "up")]);
    let text = reasons::store_files_wait(&"files", &"east", &45_u64);
    let alarms = vec![alarm_saying(AlarmKind::Database, "fork of files on east", &text)];
    let problems = Summary::of(&Facts::new(&overview, alarms, Scope::Cluster)).problems;
    assert_eq!(problems[0].title, "Files set aside: fork of files on east");
}

#[test]
fn stopped_gateway_is_the_headline() {
    let overview = overview(&[row("shop", "up", "up")]);
    let text = reasons::gateway_stays_away(&"front", &"rome");
    let alarms = vec![
        alarm(AlarmKind::NotReady, "shop", "no gateway"),
        alarm_saying(AlarmKind::NotReady, "gateway front", &text),
    ];
    let summary = Summary::of(&Facts::new(&overview, alarms, Scope::Cluster));
    assert_eq!(summary.headline, "Gateway front is stopped");
}

#[test]
fn alarm_from_before_a_finished_move_gives_no_advice() {
    let mut page = overview(&[row("db", "up", "up")]);
    page.switchovers = vec![switchover("done", "fencing")];
    let mut held =
        alarm(AlarmKind::Held, "db", "db is not moved: `biplane switch db` moves it now");
    assert_eq!(titles(&summary(&page, std::slice::from_ref(&held))), [""; 0]);
    held.at = WallTime(100_001);
    assert_eq!(titles(&summary(&page, &[held])), ["Failover blocked: db"]);
}
