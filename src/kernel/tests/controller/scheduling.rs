//! Tests that scheduled drills start on time and exactly once, across changes of leader.

use biplane_kernel::drill::DrillKind;
use biplane_kernel::ledger::{AlarmKind, Group};
use biplane_kernel::policy::{Demand, Rule};
use biplane_kernel::schedule::Window;
use biplane_model::{GroupName, RuleName, ServiceName, Verdict};

use super::alarms::skew_clock;
use super::settings::with_scheduled_drill;
use super::*;

const fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// Returns the scheduled time and verdict of each drill that was started.
fn begun(trio: &Trio) -> Vec<(String, Option<Verdict>)> {
    let view = trio.views().max_by_key(|view| view.applied).expect("somebody lives");
    let drills = view.ledger.drills().kept.values();
    let due =
        |at: Option<WallTime>| at.expect("nobody else wants any").to_string()[11..19].to_owned();
    drills.map(|drill| (due(drill.scheduled), drill.verdict)).collect()
}

fn skipped(trio: &Trio) -> Vec<String> {
    let view = trio.views().max_by_key(|view| view.applied).expect("somebody lives");
    let events = view.ledger.events().kept.iter();
    events.map(|event| event.text.legacy()).filter(|text| text.contains("skipped")).collect()
}

#[test]
fn scheduled_drill_starts_on_time_and_once_despite_leader_death() {
    let mut trio = Trio::of(with_scheduled_drill("*/2 * * * *", Vec::new()));
    trio.run_until("the configuration", Trio::configured);
    let next = trio.view(1).status(trio.now).groups[0].next_drill.clone().expect("there is one");
    assert_eq!(next.local, "Tue 2023-11-14 22:14 UTC");
    trio.run(secs(38));
    assert_eq!(begun(&trio), []);
    trio.run_until("the first", |t| !begun(t).is_empty());
    assert!((secs(41)..secs(43)).contains(&trio.now.since(Moment::ZERO)), "{:?}", trio.now);
    trio.run_until("its end", |t| begun(t)[0].1.is_some());
    assert_eq!(begun(&trio), [("22:14:00".to_owned(), Some(Verdict::Succeeded))]);
    // Two minutes later, kill the leader as soon as the second drill is in the log.
    trio.run(secs(116));
    trio.run_until("the second", |t| begun(t).len() == 2);
    let leader = trio.leader().expect("a leader");
    trio.kill(leader);
    trio.run(secs(60));
    let all = begun(&trio);
    assert_eq!(all.len(), 2, "{all:?}");
    assert_eq!(all[1].0, "22:16:00");
    assert_eq!(skipped(&trio), Vec::<String>::new());
}

#[test]
fn drill_due_without_leader_starts_late_or_is_skipped() {
    for (down, skips) in [(30, false), (150, true)] {
        let mut trio = Trio::of(with_scheduled_drill("15 22 * * *", Vec::new()));
        trio.run_until("the configuration", Trio::configured);
        trio.run(secs(94));
        let all = [1, 2, 3].map(MemberId);
        all.iter().for_each(|id| trio.kill(*id));
        trio.run(secs(down));
        for id in all {
            trio.restart(id);
            skew_clock(&mut trio, id, 0);
        }
        trio.run(secs(40));
        assert_eq!(
            (begun(&trio).len(), skipped(&trio).len()),
            (usize::from(!skips), usize::from(skips))
        );
        if skips {
            let output = &skipped(&trio)[0];
            assert!(
                output.contains("due on Tue 2023-11-14 22:15 UTC") && output.contains("within 1m"),
                "{output}"
            );
        }
    }
}

/// Only the minutes around each week's drills are simulated; the wall clock jumps over the rest.
#[test]
fn year_of_weekly_drills_is_retained_and_meets_drill_requirement() {
    const GROUPS: usize = 20;
    const DAY: u64 = 24 * 3_600_000;
    let mut cluster = with_scheduled_drill("0 3 * * tue", Vec::new());
    let shop = cluster.groups.get_mut(&group("shop")).expect("it is there");
    (shop.policy.mode, shop.policy.license) = (Mode::Auto, Some(secs(30 * 24 * 3_600)));
    let shop = shop.clone();
    let service = cluster.services.get_mut(&shop.services[0]).expect("it is there");
    // Check less often, to keep the test fast.
    service.checks.values_mut().for_each(|check| check.interval = secs(5));
    let service = service.clone();
    for n in 1..GROUPS {
        let own = ServiceName::new(&format!("s{n}")).expect("a good name");
        cluster.services.insert(own.clone(), service.clone());
        let like_shop = Group { services: vec![own], ..shop.clone() };
        cluster.groups.insert(group(&format!("g{n}")), like_shop);
    }
    let mut trio = Trio::steady_of(cluster);
    // Tuesday 2023-11-21, 02:59:30.
    let first = 1_700_535_570_000;
    for week in 0..52 {
        for id in [1, 2, 3].map(MemberId) {
            trio.inputs.push_back((id, Input::WallClock(WallTime(first + week * 7 * DAY))));
        }
        trio.run(secs(30));
        let due = GROUPS * usize::try_from(week + 1).expect("a few");
        trio.run_until("the drills of this week", |t| {
            let all = begun(t);
            all.len() == due && all.iter().all(|(_, verdict)| verdict.is_some())
        });
    }
    let all = begun(&trio);
    let well = ("03:00:00".to_owned(), Some(Verdict::Succeeded));
    assert!(all.len() == 52 * GROUPS && all.iter().all(|drill| *drill == well), "{all:?}");
    assert_eq!(skipped(&trio), Vec::<String>::new());
    let node = trio.nodes.values().next().expect("a node");
    let over: Vec<_> = node.controller.sizes().into_iter().filter(|s| s.is > s.at_most).collect();
    assert!(over.is_empty(), "{over:?}");
    let ledger = node.controller.ledger();
    let timed = |group: &GroupName| {
        let drills = ledger.drills().kept.values().filter(|drill| drill.group == *group);
        drills.filter(|drill| drill.took_ms.is_some()).count()
    };
    let last = first + 51 * 7 * DAY;
    for (name, state) in ledger.groups() {
        assert_eq!(timed(name), 52, "each time of {name} is kept for the trend");
        assert!(state.drilled.is_some_and(|at| at.0 > last), "{name}");
        assert!(ledger.licensed_at(name, WallTime(last + 29 * DAY)), "{name}");
        assert!(!ledger.licensed_at(name, WallTime(last + 31 * DAY)), "{name}");
    }
}

#[test]
fn no_drill_starts_in_excluded_window_or_with_disagreeing_clocks() {
    let window = Window { from: "2023-11-14".to_owned(), to: "2023-11-14T22:15".to_owned() };
    let mut trio = Trio::of(with_scheduled_drill("* * * * *", vec![window]));
    trio.run_until("the configuration", Trio::configured);
    let next = trio.view(1).status(trio.now).groups[0].next_drill.clone().expect("there is one");
    assert_eq!(next.local, "Tue 2023-11-14 22:15 UTC");
    trio.run(secs(50));
    trio.run_until("the first", |t| !begun(t).is_empty());
    assert_eq!(begun(&trio)[0].0, "22:15:00");
    let output = skipped(&trio);
    assert!(output.len() == 1 && output[0].contains("`except` has 2023-11-14 to"), "{output:?}");

    let mut trio = Trio::of(with_scheduled_drill("14 22 * * *", Vec::new()));
    trio.run_until("the configuration", Trio::configured);
    for (id, ahead) in [(1, 0), (2, 70_000), (3, 140_000)] {
        skew_clock(&mut trio, MemberId(id), ahead);
    }
    trio.run(secs(50));
    assert_eq!((begun(&trio), skipped(&trio)), (Vec::new(), Vec::new()));
}

#[test]
fn refused_scheduled_drill_raises_alarm_until_one_succeeds() {
    let mut trio = Trio::of(with_scheduled_drill("*/2 * * * *", Vec::new()));
    trio.run_until("the configuration", Trio::configured);
    let overdue = |trio: &Trio| {
        let view = trio.views().max_by_key(|view| view.applied).expect("somebody lives");
        let open = view.ledger.alarms_kept().open.values();
        let text = open
            .filter(|alarm| alarm.condition.kind == AlarmKind::Drill)
            .map(|alarm| alarm.condition.text.clone());
        text.collect::<Vec<_>>()
    };
    let freeze = |on| Action::Freeze {
        groups: vec![group("shop")],
        on,
        reason: "release".to_owned(),
        for_ms: None,
        abort: false,
    };
    trio.ask_action(1, freeze(true));
    trio.run_until("it is refused", |t| {
        begun(t).iter().any(|(_, it)| *it == Some(Verdict::Refused))
    });
    trio.run_until("people are told", |t| !overdue(t).is_empty());
    assert!(
        overdue(&trio)[0].legacy().starts_with("scheduled drill")
            && overdue(&trio)[0].legacy().contains(" refused: "),
        "{:?}",
        overdue(&trio)
    );
    trio.ask_action(1, freeze(false));
    trio.run(secs(90));
    trio.run_until("one succeeds", |t| {
        begun(t).iter().any(|(_, it)| *it == Some(Verdict::Succeeded))
    });
    trio.run_until("it is over", |t| overdue(t).is_empty());
}

#[test]
fn group_without_recent_drill_raises_alarm() {
    let mut cluster = settings::cluster(Mode::Ask);
    cluster.goals.drill = Some(secs(30 * 24 * 3_600));
    let mut trio = Trio::steady_of(cluster);
    let reported = |trio: &Trio| {
        let view = trio.views().max_by_key(|view| view.applied).expect("somebody lives");
        let mut open = view.ledger.alarms_kept().open.values();
        open.any(|alarm| {
            alarm.condition.text.legacy().contains("no drill of shop has succeeded within")
        })
    };
    trio.run_until("people are told", reported);
    assert!(trio.view(1).status(trio.now).groups[0].drill_overdue);
    let kind = DrillKind::Switch;
    let overrides = BTreeSet::new();
    let goal_ms = None;
    let stay_ms = 1_000;
    let reason = String::new();
    let drill = DrillRequest {
        fault: biplane_kernel::drill::FaultRequest::default(),
        group: group("shop"),
        kind,
        goal_ms,
        stay_ms,
        overrides,
        reason,
    };
    trio.ask_action(1, Action::Drill(drill));
    trio.run_until("it is over", |t| !reported(t));
    assert!(!trio.view(1).status(trio.now).groups[0].drill_overdue);
}

#[test]
fn dependent_groups_are_drilled_one_after_another() {
    let mut cluster = with_scheduled_drill("*/5 * * * *", Vec::new());
    let mut mail = cluster.groups[&group("shop")].clone();
    let service = cluster.services[&mail.services[0]].clone();
    mail.services = vec![ServiceName::new("imap").expect("a good name")];
    cluster.services.insert(mail.services[0].clone(), service);
    cluster.groups.insert(group("mail"), mail);
    let demand = Demand::After { groups: [group("shop")].into() };
    let rule = Rule { demand, of: [group("mail")].into(), on: None };
    cluster.rules.insert(RuleName::new("first").expect("a good name"), rule);
    let mut trio = Trio::steady_of(cluster);
    trio.run(secs(60));
    trio.run_until("both", |t| begun(t).iter().filter(|(_, it)| it.is_some()).count() == 2);
    let well = ("22:15:00".to_owned(), Some(Verdict::Succeeded));
    assert_eq!(begun(&trio), [well.clone(), well]);
}
