//! Tests of the finding that a plane's way in is dead, which ruleset 13 adds.

use biplane_kernel::policy::Hold;
use biplane_kernel::switchover::HoldStage;

use super::golden::golden;
use super::users::decide;
use super::*;

fn healthy(ruleset: u32) -> TestLedger {
    let mut cluster = cluster();
    cluster.groups.get_mut(&group("shop")).unwrap().policy.dwell = secs(3_600);
    let mut book = TestLedger::empty();
    book.log(vec![Command::Raise { ruleset }, Command::Configure(Box::new(cluster))]);
    book.pass(secs(60));
    book.all_report("web=uu imap=uu");
    book
}

fn dead(on: &str, controllers: &[u64]) -> Command {
    let votes = WayInVotes {
        plane: plane(on),
        controllers: controllers.iter().copied().map(MemberId).collect(),
        address: "192.0.2.10".to_owned(),
        why: "connection refused".to_owned(),
    };
    Command::WayIn { group: group("shop"), votes: Some(votes) }
}

fn fail_over(book: &mut TestLedger, to: &str) {
    assert_eq!(decide(book, "web=uu", to), []);
    let id = book.last("shop").unwrap();
    for event in [Event::Route, Event::Verify, Event::Verified] {
        book.advance(id, event);
    }
    assert_eq!(book.on("shop"), to);
}

pub(super) fn story_of_ways_in(mut each: impl FnMut(&str, Vec<u8>)) {
    let mut book = healthy(13);
    let bytes = golden("way-in.json", &book.entry(vec![dead("east", &[2, 3])]));
    each("way-in", bytes.clone());
    book.ledger.apply(book.ledger.index() + 1, 1, &bytes);
    let snapshot = golden("snapshot-13.json", &book.ledger.to_bytes());
    assert_eq!(snapshot, book.ledger.to_bytes());
    assert_eq!(Ledger::from_bytes(&snapshot), Ok(book.ledger));
}

pub(super) fn story_of_all_gateways(mut each: impl FnMut(&str, Vec<u8>)) {
    let [east, west] = [10, 20].map(|last| std::net::IpAddr::from([192, 0, 2, last]));
    let mut cluster = cluster();
    cluster.groups.get_mut(&group("shop")).unwrap().gateways =
        [(plane("east"), vec![east]), (plane("west"), vec![west])].into();
    let mut book = TestLedger::empty();
    book.log(vec![Command::Raise { ruleset: 14 }, Command::Configure(Box::new(cluster))]);
    book.all_report("web=uu imap=uu");
    let cause = WithdrawalCause::Dead {
        controllers: [2, 3].map(MemberId).into(),
        why: "refused".to_owned(),
    };
    let addresses = vec![
        Withdrawal { address: east, cause },
        Withdrawal { address: west, cause: WithdrawalCause::Stops },
    ];
    let bytes = golden(
        "withdraw.json",
        &book.entry(vec![Command::Withdraw { group: group("shop"), addresses }]),
    );
    book.log_bytes(&bytes);
    each("withdraw", bytes);
    assert_eq!(book.ledger.working_gateways(&group("shop")), [west], "the last one stays");

    book.switch(Kind::Planned, "shop", "west");
    let hold = Command::HoldUsers { switchover: book.last("shop").unwrap(), stage: HoldStage::Own };
    let bytes = golden("hold-users.json", &book.entry(vec![hold]));
    book.log_bytes(&bytes);
    each("hold-users", bytes);
    assert_eq!(Ledger::from_bytes(&book.ledger.to_bytes()), Ok(book.ledger));
}

#[test]
fn majority_of_controllers_moves_a_group_whose_checks_pass() {
    let mut book = healthy(13);
    book.log(vec![dead("east", &[2, 9])]);
    assert!(book.ledger.dead_way_in(&group("shop")).is_none(), "one controller is no majority");
    book.log(vec![dead("east", &[2, 3])]);
    let state = &book.ledger.groups()[&group("shop")];
    assert_eq!(state.out_since.unwrap().at.since(state.outage.unwrap().at), limits::WAY_IN_DEAD);
    fail_over(&mut book, "west");
    let cause = testing::last_switchover(&book.ledger, &group("shop")).unwrap().cause.to_string();
    assert!(cause.contains("192.0.2.10 of east does not answer"), "{cause}");
}

#[test]
fn cooldown_keeps_nobody_at_a_dead_way_in() {
    let mut book = healthy(13);
    for (from, to) in [("east", "west"), ("west", "east")] {
        book.log(vec![dead(from, &[1, 2, 3])]);
        fail_over(&mut book, to);
        book.pass(secs(60));
    }
}

#[test]
fn plane_is_no_target_until_the_finding_is_withdrawn() {
    let mut book = healthy(13);
    book.log(vec![dead("west", &[1, 3])]);
    book.term += 1;
    assert!(matches!(decide(&mut book, "web=du", "west")[..], [Hold::TargetNotGood(_)]));
    book.log(vec![Command::WayIn { group: group("shop"), votes: None }]);
    book.pass(secs(60));
    assert_eq!(decide(&mut book, "web=du", "west"), []);
}

#[test]
fn finding_of_an_earlier_leader_moves_nobody() {
    let mut book = healthy(13);
    book.log(vec![dead("east", &[2, 3])]);
    book.term += 1;
    assert_ne!(decide(&mut book, "web=uu", "west"), []);
    book.pass(secs(60));
    book.log(vec![dead("east", &[2, 3])]);
    fail_over(&mut book, "west");
}

#[test]
fn finding_needs_ruleset_13() {
    let applied = healthy(12).log(vec![dead("east", &[2, 3])]);
    assert!(matches!(refused(&applied)[..], [RefusalReason::Unknown(_)]));
}
