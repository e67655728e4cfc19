//! What the cluster sees of its own faults: checks that cannot run, and members that nothing gets to.

use super::*;
use crate::domain::CheckName;
use crate::ledger::AlarmKind;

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
fn a_check_that_one_observer_cannot_make_is_told_and_the_others_still_move_the_group() {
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
fn when_no_observer_can_look_nothing_moves_and_everybody_is_told() {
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
    // Who sees it again sees it dead.
    trio.unable.clear();
    trio.run_until("the route on west", |t| t.all_on("west"));
}

#[test]
fn an_observer_beside_the_members_tells_what_it_cannot_make() {
    let mut trio = Trio::with_observers();
    trio.unable.insert(visitors::ONE);
    trio.run_until("an alarm", |t| alarm(t, AlarmKind::Check).is_some());
    let text = alarm(&trio, AlarmKind::Check).expect("an alarm").text;
    assert!(text.contains("cannot run on probe-1"), "{text}");
    trio.unable.clear();
    trio.run_until("no alarm", |t| alarm(t, AlarmKind::Check).is_none());
}

/// A cluster whose one service has so many checks; the second member can make none of them on east.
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
fn an_observer_that_can_make_hardly_any_check_is_one_alarm() {
    let count = |trio: &Trio| {
        let alarms = trio.view(1).alarms();
        alarms.iter().filter(|alarm| alarm.kind == AlarmKind::Check).count()
    };
    let one_less = with_checks(limits::UNMADE_TOLD - 1);
    assert_eq!(count(&one_less), limits::UNMADE_TOLD - 1);
    let blind = with_checks(limits::UNMADE_TOLD);
    assert_eq!(count(&blind), 1);
    let text = alarm(&blind, AlarmKind::Check).expect("an alarm").text;
    assert!(text.contains("cannot run 20 or more of its checks"), "{text}");
}

#[test]
fn so_many_checks_are_warned_of_one_by_one_and_further_ones_are_counted() {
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
fn a_member_that_nothing_gets_to_is_an_alarm_though_it_is_heard() {
    let mut trio = Trio::steady(Mode::Auto);
    let leader = trio.leader().expect("a leader");
    let shut = ALL.into_iter().find(|id| *id != leader).expect("three");
    let watcher = ALL.into_iter().find(|id| *id != leader && *id != shut).expect("three");
    // Nothing is logged meanwhile: it lags behind nothing.
    trio.run(Duration::from_secs(20));
    assert!(alarm(&trio, AlarmKind::MemberApart).is_none());
    trio.network.shut = Some(shut);
    let began = trio.now;
    let told = |t: &Trio| {
        let alarms = t.view(leader.0).alarms();
        alarms.into_iter().find(|alarm| alarm.kind == AlarmKind::MemberApart)
    };
    trio.run_until("an alarm", |t| told(t).is_some());
    assert!(trio.now.since(began) < Duration::from_secs(30));
    let text = told(&trio).expect("an alarm").text;
    let (name, me) = (&trio.cluster.members[&shut].name, &trio.cluster.members[&leader].name);
    assert!(
        text.contains(&format!(
            "{me} receives messages from controller {name}, but cannot reach it at"
        )),
        "{text}"
    );
    for node in [leader, watcher] {
        let status = trio.view(node.0).status(trio.now);
        let shown = status.members.iter().find(|member| member.name == *name).expect("a member");
        assert_eq!(shown.role, "apart");
        assert!(status.warnings.contains(&text), "{:?}", status.warnings);
    }
    trio.network.shut = None;
    trio.run_until("no alarm", |t| told(t).is_none());
}

#[test]
fn a_member_that_answers_and_does_not_get_the_log_is_an_alarm() {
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
    let told = |t: &Trio| {
        let alarms = t.view(leader.0).alarms();
        alarms.into_iter().find(|alarm| alarm.kind == AlarmKind::MemberApart)
    };
    trio.run_until("an alarm", |t| told(t).is_some());
    let text = told(&trio).expect("an alarm").text;
    assert!(text.contains("entries behind the log"), "{text}");
    trio.network.narrow = None;
    trio.run_until("no alarm", |t| told(t).is_none());
}
