//! Tests that the cluster detects its own faults: checks that cannot run, and controllers that
//! receive nothing.

use biplane_kernel::ledger::AlarmKind;
use biplane_model::CheckName;

use super::*;

const ALL: [MemberId; 3] = [MemberId(1), MemberId(2), MemberId(3)];

fn alarm(trio: &Trio, kind: AlarmKind) -> Option<AlarmStatus> {
    let node = trio.nodes.keys().next()?.0;
    trio.view(node).alarms().into_iter().find(|alarm| alarm.kind == kind)
}

fn warnings(trio: &Trio, node: u64) -> String {
    trio.view(node).status(trio.now).warnings.join("\n")
}

fn says(trio: &Trio, observer: &str) -> HealthState {
    let status = trio.view(1).status(trio.now);
    let reports = &status.groups[0].services[0].planes[&plane("east")].reports;
    *reports.iter().find(|(name, _)| name.as_str() == observer).expect("an observer").1
}

#[test]
fn unrunnable_check_raises_alarm_and_other_observers_still_fail_over() {
    let mut trio = Trio::steady(Mode::Auto);
    let name = trio.cluster.members[&MemberId(2)].name.clone();
    trio.unable.insert(MemberId(2));
    trio.run_until("an alarm", |t| alarm(t, AlarmKind::Check).is_some());
    assert_eq!(says(&trio, name.as_str()), HealthState::Unknown);
    assert!(trio.all_on("east"));
    let text = alarm(&trio, AlarmKind::Check).expect("an alarm").text;
    for word in [name.as_str(), "web on east", "no name server answers"] {
        assert!(text.contains(word), "{text}");
    }
    for node in 1..=3 {
        assert!(warnings(&trio, node).contains(&text), "{}", warnings(&trio, node));
    }
    trio.set_plane("east", false);
    trio.run_until("the route on west", |t| t.all_on("west"));
    trio.unable.clear();
    trio.run_until("no alarm", |t| alarm(t, AlarmKind::Check).is_none());
    assert!(!warnings(&trio, 1).contains("cannot run"), "{}", warnings(&trio, 1));
}

#[test]
fn check_that_no_observer_can_run_alarms_and_holds_failover() {
    let mut trio = Trio::steady(Mode::Auto);
    trio.unable = ALL.into();
    trio.set_plane("east", false);
    trio.run_until("an alarm", |t| alarm(t, AlarmKind::Check).is_some());
    let status = trio.view(2).status(trio.now);
    assert_eq!(status.groups[0].decision, "hold", "{}", status.groups[0].because);
    let all = warnings(&trio, 2);
    assert!(all.contains("no observer can check shop on east"), "{all}");
    trio.run(Duration::from_secs(60));
    assert!(trio.all_on("east"), "nothing is known, so nothing moves");
    // Once the checks run again, they find the plane dead.
    trio.unable.clear();
    trio.run_until("the route on west", |t| t.all_on("west"));
}

#[test]
fn standalone_observer_reports_unrunnable_checks() {
    let mut trio = Trio::with_observers();
    trio.unable.insert(visitors::ONE);
    trio.run_until("an alarm", |t| alarm(t, AlarmKind::Check).is_some());
    let text = alarm(&trio, AlarmKind::Check).expect("an alarm").text;
    assert!(text.contains("cannot run on probe-1"), "{text}");
    trio.unable.clear();
    trio.run_until("no alarm", |t| alarm(t, AlarmKind::Check).is_none());
}

/// Returns a cluster whose only service has `count` checks, none of which controller 2 can run on
/// east.
fn with_checks(count: usize) -> Trio {
    let mut cluster = settings::cluster(Mode::Auto);
    for service in cluster.services.values_mut() {
        let check = service.checks.values().next().expect("one check").clone();
        let name = |n: usize| CheckName::new(&format!("c{n}")).expect("a good name");
        service.checks = (0..count).map(|n| (name(n), check.clone())).collect();
    }
    let mut trio = Trio::steady_of(cluster);
    trio.unable.insert(MemberId(2));
    trio.run_until("an alarm", |t| alarm(t, AlarmKind::Check).is_some());
    trio.run(Duration::from_secs(5));
    trio
}

#[test]
fn observer_with_many_unrunnable_checks_raises_single_alarm() {
    let count = |trio: &Trio| {
        let alarms = trio.view(1).alarms();
        alarms.iter().filter(|alarm| alarm.kind == AlarmKind::Check).count()
    };
    let one_less = with_checks(limits::UNRUNNABLE_CHECKS_REPORTED - 1);
    assert_eq!(count(&one_less), limits::UNRUNNABLE_CHECKS_REPORTED - 1);
    let blind = with_checks(limits::UNRUNNABLE_CHECKS_REPORTED);
    assert_eq!(count(&blind), 1);
    let text = alarm(&blind, AlarmKind::Check).expect("an alarm").text;
    assert!(text.contains("cannot run 20 or more of its checks"), "{text}");
}

#[test]
fn unrunnable_check_warnings_beyond_limit_are_counted() {
    let lines = |trio: &Trio| {
        let all = trio.view(1).status(trio.now).warnings;
        all.into_iter().filter(|text| text.contains("cannot run")).collect::<Vec<_>>()
    };
    assert_eq!(lines(&with_checks(limits::UNMADE_SHOWN)).len(), limits::UNMADE_SHOWN);
    let more = lines(&with_checks(limits::UNMADE_SHOWN + 1));
    assert_eq!(more.len(), limits::UNMADE_SHOWN + 1);
    assert!(more.last().is_some_and(|last| last.starts_with("1 more check")), "{more:?}");
}

#[test]
fn member_that_sends_but_receives_nothing_raises_alarm() {
    let mut trio = Trio::steady(Mode::Auto);
    let leader = trio.leader().expect("a leader");
    let shut = ALL.into_iter().find(|id| *id != leader).expect("three");
    let watcher = ALL.into_iter().find(|id| *id != leader && *id != shut).expect("three");
    // Nothing is logged meanwhile, so the controller cannot be detected by lagging behind.
    trio.run(Duration::from_secs(20));
    assert!(alarm(&trio, AlarmKind::MemberApart).is_none());
    trio.network.receives_nothing = Some(shut);
    let began = trio.now;
    let reported = |t: &Trio| {
        let alarms = t.view(leader.0).alarms();
        alarms.into_iter().find(|alarm| alarm.kind == AlarmKind::MemberApart)
    };
    trio.run_until("an alarm", |t| reported(t).is_some());
    assert!(trio.now.since(began) < Duration::from_secs(30));
    let text = reported(&trio).expect("an alarm").text;
    let name = &trio.cluster.members[&shut].name;
    let me = &trio.cluster.members[&leader].name;
    assert!(
        text.contains(&format!(
            "{me} receives messages from controller {name}, but cannot reach it at"
        )),
        "{text}"
    );
    for node in [leader, watcher] {
        let status = trio.view(node.0).status(trio.now);
        let shown =
            status.members.iter().find(|controller| controller.name == *name).expect("a member");
        assert_eq!(shown.role, "apart");
        assert!(status.warnings.contains(&text), "{:?}", status.warnings);
    }
    trio.network.receives_nothing = None;
    trio.run_until("no alarm", |t| reported(t).is_none());
}

#[test]
fn member_that_responds_but_gets_no_entries_raises_alarm() {
    let mut trio = Trio::steady(Mode::Auto);
    let leader = trio.leader().expect("a leader");
    let slow = ALL.into_iter().find(|id| *id != leader).expect("three");
    trio.network.narrow = Some(slow);
    let freeze = Action::Freeze {
        groups: Vec::new(),
        on: true,
        reason: "a reason that makes an entry of more than a few bytes".to_owned(),
        for_ms: None,
        abort: false,
    };
    assert!(matches!(trio.ask_action(leader.0, freeze), Response::Done));
    let reported = |t: &Trio| {
        let alarms = t.view(leader.0).alarms();
        alarms.into_iter().find(|alarm| alarm.kind == AlarmKind::MemberApart)
    };
    trio.run_until("an alarm", |t| reported(t).is_some());
    let text = reported(&trio).expect("an alarm").text;
    assert!(text.contains("entries behind the log"), "{text}");
    trio.network.narrow = None;
    trio.run_until("no alarm", |t| reported(t).is_none());
}
