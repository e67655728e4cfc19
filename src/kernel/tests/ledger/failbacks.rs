//! Tests of automatic failback after a failover.

use biplane_kernel::ledger::FAILBACK;

use super::*;

/// Returns a cluster in which `shop` and `mail` fail back after a minute.
fn cluster_with_failback() -> Cluster {
    let mut cluster = cluster();
    for group in cluster.groups.values_mut() {
        group.policy.failback = Some(secs(60));
        group.policy.flap_limit = None;
    }
    cluster
}

/// Returns a ledger in which these groups have failed over to `west`. `east` is still down.
fn moved(names: &[(&str, &str)]) -> TestLedger {
    let mut book = TestLedger::with(cluster_with_failback());
    book.log(vec![Command::Raise { ruleset: 6 }]);
    book.all_report("web=uu imap=uu");
    for (name, expected) in names {
        book.all_report(expected);
        let round = book.ask(name);
        book.all_vote(round, expected);
        book.decide(round, name, "west");
        let id = book.last(name).expect("it is decided");
        for event in [Event::Route, Event::Verify, Event::Verified] {
            assert!(refused(&book.advance(id, event)).is_empty(), "{event}");
        }
        assert_eq!(book.on(name), "west");
    }
    book
}

/// Returns the group's last switchover if it is a failback.
fn goes_home(book: &TestLedger, name: &str) -> Option<SwitchoverId> {
    book.last(name).filter(|id| book.ledger.switchovers()[id].by == FAILBACK)
}

#[test]
fn failback_waits_until_preferred_plane_is_continuously_healthy() {
    let mut book = moved(&[("shop", "web=du")]);
    book.pass(secs(120));
    assert_eq!(goes_home(&book, "shop"), None, "it is out");
    book.all_report("web=uu");
    book.pass(secs(59));
    book.all_report("web=du");
    book.all_report("web=uu");
    book.pass(secs(59));
    assert_eq!(goes_home(&book, "shop"), None, "there was a break");
    let reported = book.ledger.goes_home(&group("shop")).expect("it is about to");
    assert_eq!((reported.plane.as_str(), reported.at.0 - reported.since.0), ("east", 60_000));
    book.pass(secs(2));
    let id = goes_home(&book, "shop").expect("it goes");
    let record = &book.ledger.switchovers()[&id];
    assert_eq!(
        (record.kind, record.cause.as_text().unwrap_or_default()),
        (Kind::Planned, "east has been well for 1 min")
    );
    let round = book.ask("shop");
    book.all_vote(round, "web=uu");
    book.log(vec![advance(id, Event::Route, Some(round))]);
    book.advance(id, Event::Verify);
    book.advance(id, Event::Verified);
    assert_eq!(book.on("shop"), "east");
    assert_eq!(book.ledger.goes_home(&group("shop")), None);
}

#[test]
fn groups_of_small_cluster_fail_back_one_at_a_time() {
    let mut book = moved(&[("shop", "web=du"), ("mail", "imap=du")]);
    book.all_report("web=uu imap=uu");
    book.pass(secs(61));
    assert_eq!(goes_home(&book, "shop"), None);
    let first = goes_home(&book, "mail").expect("the first by name");
    book.pass(secs(30));
    assert_eq!(goes_home(&book, "shop"), None, "one is on its way");
    book.advance(first, Event::Abandon);
    book.pass(secs(11));
    assert!(goes_home(&book, "shop").is_some());
    // After an abandoned failback, `mail` waits for the full delay again.
    assert_eq!(goes_home(&book, "mail"), Some(first));
}

#[test]
fn frozen_or_manually_moved_group_does_not_fail_back() {
    let mut book = moved(&[("shop", "web=du")]);
    book.all_report("web=uu");
    let freeze = book.freeze(true);
    book.log(vec![freeze]);
    book.pass(secs(200));
    assert_eq!(goes_home(&book, "shop"), None, "it is frozen");
    let thaw = book.freeze(false);
    book.log(vec![thaw]);
    book.pass(secs(11));
    let id = goes_home(&book, "shop").expect("it is thawed");
    book.advance(id, Event::Abandon);
    for to in ["east", "west"] {
        let Outcome::Switchover(by_hand, _) = book.switch(Kind::Forced, "shop", to) else {
            panic!("accepted")
        };
        for event in [Event::Route, Event::Verify, Event::Verified] {
            book.advance(by_hand, event);
        }
    }
    book.pass(secs(200));
    assert_eq!((book.on("shop").as_str(), goes_home(&book, "shop")), ("west", None));
}
