//! Tests of `follows`. The group `mail` follows `shop`.

use biplane_kernel::drill::DrillKind;
use biplane_kernel::ledger::FOLLOWS;
use biplane_kernel::policy::{Decision, Hold};

use super::*;

fn following() -> Cluster {
    let mut cluster = cluster();
    cluster.groups.get_mut(&group("mail")).unwrap().follows = Some(group("shop"));
    cluster
}

fn healthy(cluster: Cluster) -> TestLedger {
    let mut book = TestLedger::new();
    book.log(vec![Command::Raise { ruleset: 12 }]);
    book.configure(cluster);
    book.all_report("web=uu imap=uu");
    book
}

/// Forces `shop` to `west`, up to its new route.
fn route_leader(book: &mut TestLedger) -> SwitchoverId {
    let Outcome::Switchover(id, _) = book.switch(Kind::Forced, "shop", "west") else { panic!() };
    assert_eq!(book.last("mail"), None, "the leader's route has not changed yet");
    book.advance(id, Event::Route);
    id
}

/// Completes the follower's switchover, and returns its plane.
fn finish_follower(book: &mut TestLedger) -> String {
    let id = book.last("mail").expect("it has begun");
    assert!(book.ledger.switchovers()[&id].by == FOLLOWS);
    for event in [Event::Route, Event::Verify, Event::Verified] {
        assert!(refused(&book.advance(id, event)).is_empty(), "{event}");
    }
    book.on("mail")
}

#[test]
fn follower_never_leaves_its_leader() {
    let mut book = healthy(following());
    let (mail, held) = (group("mail"), vec![Hold::Follows(group("shop"))]);
    for kind in [Kind::Planned, Kind::Forced] {
        let refusal = Outcome::Refused(RefusalReason::Held(held.clone()));
        assert_eq!(book.switch(kind, "mail", "west"), refusal);
    }
    let why = biplane_model::reasons::hold_follows(&group("shop"));
    let none = BTreeSet::new();
    assert!(book.ledger.drill_obstacles(&mail, DrillKind::Outage, &none).contains(&why));
    assert!(book.ledger.against_shift(&mail, &[50, 100]).contains(&why));
    book.all_report("web=uu imap=du");
    assert_eq!(book.ledger.decision(&mail, Evidence::Reports), Some(Decision::Hold(held)));
}

#[test]
fn unhealthy_follower_blocks_only_a_planned_move_and_follows_there_and_back() {
    let mut book = healthy(following());
    book.all_report("web=uu imap=ud");
    let planned = book.switch(Kind::Planned, "shop", "west");
    let Outcome::Refused(RefusalReason::Held(holds)) = planned else { panic!("{planned:?}") };
    assert!(matches!(holds[..], [Hold::FollowerNotUp(_)]), "{holds:?}");
    let leader = route_leader(&mut book);
    assert_eq!(finish_follower(&mut book), "west");
    book.advance(leader, Event::Verify);
    book.advance(leader, Event::Undo);
    assert_eq!(finish_follower(&mut book), "east");
    let last = book.last("mail");
    book.pass(secs(60));
    assert_eq!(book.last("mail"), last, "a follower on its leader's plane stays");
}

#[test]
fn follower_returns_if_its_leader_went_back_while_it_was_moving() {
    let mut book = healthy(following());
    let leader = route_leader(&mut book);
    let first = book.last("mail").unwrap();
    book.advance(leader, Event::Verify);
    book.advance(leader, Event::Undo);
    book.advance(first, Event::Route);
    book.advance(first, Event::Verify);
    assert_eq!(book.state(first), State::Overtaken);
    assert_eq!(finish_follower(&mut book), "east");
}

#[test]
fn new_follows_is_announced_and_moves_the_group() {
    let mut book = healthy(cluster());
    let leader = route_leader(&mut book);
    book.advance(leader, Event::Verify);
    book.advance(leader, Event::Verified);
    let effects = testing::effects_of(&book.ledger, &cluster(), &following());
    assert!(effects.removals[0].contains("moves at once to west"), "{:?}", effects.removals);
    book.configure(following());
    assert_eq!(finish_follower(&mut book), "west");
}

#[test]
fn evacuation_ends_whether_the_leader_leaves_or_stays() {
    for leaves in [true, false] {
        let mut book = healthy(following());
        assert!(book.ledger.evacuation_plan(&plane("east")).values().all(Option::is_none));
        let (by, reason) = ("ann".to_owned(), "fire".to_owned());
        let request = key(1, 1_000);
        let command = EvacuateCommand {
            request,
            by,
            plane: plane("east"),
            at_once: 1,
            watch_ms: None,
            reason,
        };
        let Outcome::Evacuation(id) = book.settle(Command::Evacuate(command)) else { panic!() };
        let leader = book.last("shop").expect("the leader goes first");
        if leaves {
            let round = book.ask("shop");
            book.all_vote(round, "web=uu");
            book.log(vec![advance(leader, Event::Route, Some(round))]);
            book.advance(leader, Event::Verify);
            book.advance(leader, Event::Verified);
            assert_eq!(book.ledger.evacuations()[&id].ended, None);
            assert_eq!(finish_follower(&mut book), "west");
        } else {
            book.advance(leader, Event::Abandon);
        }
        let evacuation = &book.ledger.evacuations()[&id];
        assert!(evacuation.ended.is_some());
        assert_eq!(evacuation.moved.len(), if leaves { 2 } else { 0 });
    }
}

#[test]
fn unhealthy_follower_does_not_hold_a_failover() {
    let mut book = healthy(following());
    book.all_report("web=du imap=ud");
    let round = book.ask("shop");
    book.all_vote(round, "web=du");
    book.decide(round, "shop", "west");
    book.advance(book.last("shop").unwrap(), Event::Route);
    assert_eq!(book.on("shop"), "west");
}
