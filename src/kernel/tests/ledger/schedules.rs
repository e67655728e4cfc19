//! Tests of scheduled drills, and of agents that never reported that they had stopped.

use biplane_kernel::drill::{DrillKind, RegularDrill};
use biplane_kernel::lease::Proof;
use biplane_kernel::ledger::SCHEDULE;
use biplane_kernel::ledger::testing::missing_stop_reports;
use biplane_kernel::schedule::ScheduleSpec;
use biplane_model::{HolderName, HostName};

use super::leases::holder;
use super::*;

pub(super) fn regular() -> RegularDrill {
    let at = "0 3 * * tue".to_owned();
    let zone = "Europe/Berlin".to_owned();
    let when = ScheduleSpec { at, zone, ..ScheduleSpec::default() };
    let kind = DrillKind::DryRun;
    let stay = Duration::ZERO;
    let late = Duration::from_secs(60);
    RegularDrill { when, kind, stay, goal: None, late, overrides: BTreeSet::new() }
}

#[test]
fn scheduled_time_is_handled_once_and_new_schedule_restarts() {
    let mut book = TestLedger::practising();
    let mut scheduled = cluster();
    scheduled.groups.get_mut(&group("shop")).expect("it is there").drill = Some(regular());
    book.configure(scheduled.clone());
    let done = |book: &TestLedger| book.ledger.groups()[&group("shop")].scheduled;
    let began = done(&book).expect("it has one");
    let due = |after: u64, skip: Option<&str>| Command::Scheduled {
        group: group("shop"),
        at: WallTime(began.0 + after),
        skip: skip.map(Reason::from),
    };
    let drills = book.ledger.drills().kept.len();
    assert_eq!(refused(&book.log(vec![due(0, None)])).len(), 1, "that was before");
    assert!(refused(&book.log(vec![due(5, None)])).is_empty());
    assert_eq!(refused(&book.log(vec![due(5, None), due(4, Some("late"))])).len(), 2);
    assert!(refused(&book.log(vec![due(9, Some("late"))])).is_empty());
    assert_eq!(book.ledger.drills().kept.len(), drills + 1);
    let last = book.ledger.drills().kept.values().next_back().expect("one");
    assert_eq!((last.by.as_str(), last.scheduled), (SCHEDULE, Some(WallTime(began.0 + 5))));
    // Changing the kind of drill does not change which scheduled times count as handled. Changing
    // the times restarts the schedule from the current time.
    let settings = scheduled.groups.get_mut(&group("shop")).and_then(|group| group.drill.as_mut());
    let settings = settings.expect("it is there");
    settings.kind = DrillKind::Switch;
    book.configure(scheduled.clone());
    assert_eq!(done(&book), Some(WallTime(began.0 + 9)));
    let settings = scheduled.groups.get_mut(&group("shop")).and_then(|group| group.drill.as_mut());
    settings.expect("it is there").when.at = "0 4 * * *".to_owned();
    book.configure(scheduled);
    assert_eq!(done(&book), Some(book.ledger.wall()));
    book.configure(cluster());
    assert_eq!(done(&book), None);
}

#[test]
fn lists_of_agents_without_stop_report_are_bounded() {
    let mut book = TestLedger::exclusive();
    book.log(vec![Command::Raise { ruleset: 5 }]);
    let shop = group("shop");
    for n in 0..limits::UNSAID_NAMED {
        let agent = holder(&format!("more-{n}"), 100 + n as u128);
        assert_eq!(
            book.register(&agent, "east", "shop"),
            Outcome::Leases { refused: BTreeMap::new() }
        );
    }
    let Outcome::Switchover(id, _) = book.switch(Kind::Forced, "shop", "west") else {
        panic!("accepted")
    };
    assert!(refused(&book.step(id, Event::Fence, None)).is_empty());
    let proof = Some(FenceProof { fence: book.ledger.index(), proof: Proof::Waited });
    let named = missing_stop_reports(&book.ledger, &shop, proof);
    assert_eq!(named.len(), limits::UNSAID_NAMED, "of one more");
    assert_eq!(named[0], "the word of agent-e on east-1 that it had stopped");
}

#[test]
fn unconfirmed_stop_ends_only_when_that_agent_registers_on_that_host() {
    let mut book = TestLedger::exclusive();
    book.log(vec![Command::Raise { ruleset: 5 }]);
    let at = |name, host| (HolderName::new(name).unwrap(), HostName::new(host).unwrap());
    let others = [at("other", "east-1"), at("returning", "east-2")];
    book.edit_snapshot(|state| {
        for (name, host) in others.iter().chain([&at("returning", "east-1")]) {
            state["unreturned"][host.as_str()][name.as_str()] =
                serde_json::json!({ "plane": "east", "groups": ["shop"] });
        }
    });
    book.register(&holder("returning", 7), "east", "shop");
    let left = book.ledger.unreturned().iter();
    let left = left.flat_map(|(host, here)| here.keys().map(|name| (name.clone(), host.clone())));
    assert_eq!(Vec::from_iter(left), others);
}

#[test]
fn stop_report_is_missing_only_if_the_fence_ended_by_waiting() {
    let (mut book, _, fence) = TestLedger::fencing();
    book.log(vec![Command::Raise { ruleset: 5 }]);
    let missing = |proof| {
        missing_stop_reports(&book.ledger, &group("shop"), Some(FenceProof { fence, proof })).len()
    };
    assert_eq!((missing(Proof::Waited), missing(Proof::Accounted)), (1, 0));
}
