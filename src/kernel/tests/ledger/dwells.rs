//! Tests of the cooldown (dwell). An automatic switchover starts it, and a manual one does not.

use biplane_kernel::policy::Hold;

use super::*;

const NOW: u32 = RULESET;

/// Returns a ledger in which `shop` has two critical services, `web` and `cart`, and has not moved
/// yet.
fn book(ruleset: u32) -> TestLedger {
    let mut cluster = cluster();
    cluster.services.insert(service("cart"), cluster.services[&service("web")].clone());
    let shop = cluster.groups.get_mut(&group("shop")).expect("a group");
    shop.services.push(service("cart"));
    shop.policy.dwell = secs(60);
    shop.policy.budget = Some(Budget::written(10, secs(3600)));
    let mut book = TestLedger::with(cluster);
    book.log(vec![Command::Raise { ruleset }]);
    book.all_report("web=uu cart=uu imap=uu");
    book
}

/// Completes the last switchover of `shop`. If no confirmation round is open, it runs one with the
/// votes in `said`.
fn carry(book: &mut TestLedger, output: &str) {
    let id = book.last("shop").expect("a switchover");
    if book.ledger.groups()[&group("shop")].question.is_none() {
        let round = book.ask("shop");
        book.all_vote(round, output);
    }
    for event in [Event::Route, Event::Verify, Event::Verified] {
        let applied = book.advance(id, event);
        assert!(refused(&applied).is_empty(), "{event}: {applied:?}");
    }
}

/// Attempts a failover of `shop` to `to`, and returns the conditions (holds) that block it. If
/// there are none, completes the failover.
fn try_failover(book: &mut TestLedger, to: &str, output: &str) -> Vec<Hold> {
    // Let the previous confirmation round close.
    book.pass(secs(6));
    let round = book.ask("shop");
    book.all_vote(round, output);
    let applied = book.decide(round, "shop", to);
    let held = match refused(&applied)[..] {
        [] => Vec::new(),
        [RefusalReason::Held(holds)] => holds.clone(),
        _ => panic!("{applied:?}"),
    };
    if held.is_empty() {
        carry(book, output);
    }
    held
}

#[test]
fn planned_switchover_starts_no_cooldown() {
    for (ruleset, held) in [(7, true), (NOW, false)] {
        let mut book = book(ruleset);
        assert!(matches!(book.switch(Kind::Planned, "shop", "west"), Outcome::Switchover(..)));
        carry(&mut book, "web=uu cart=uu");
        assert_eq!(book.ledger.dwells(), held);
        // Only one service fails, because a group may leave a completely failed plane during the
        // cooldown.
        let holds = try_failover(&mut book, "east", "web=ud cart=uu");
        assert_eq!(matches!(holds[..], [Hold::Dwell { .. }]), held, "{holds:?}");
        assert_eq!(book.on("shop"), if held { "west" } else { "east" });
    }
}

#[test]
fn cooldown_is_waived_once_and_only_for_total_failure() {
    let mut book = book(NOW);
    assert_eq!(try_failover(&mut book, "west", "web=du cart=uu"), []);
    let sick = try_failover(&mut book, "east", "web=ud cart=uu");
    assert!(matches!(sick[..], [Hold::Dwell { .. }]), "{sick:?}");
    assert_eq!(try_failover(&mut book, "east", "web=ud cart=ud"), []);
    let back = book.last("shop").expect("it was moved");
    let conditions = book.ledger.switchovers()[&back].guards.clone().expect("they are kept");
    assert!(conditions.dwell_waived && conditions.dwell_left_ms == 0, "{conditions:?}");
    let again = try_failover(&mut book, "west", "web=du cart=du");
    assert!(matches!(again[..], [Hold::Dwell { .. }]), "{again:?}");
    book.pass(secs(36));
    assert_eq!(try_failover(&mut book, "west", "web=du cart=du"), [], "a minute after the first");
}

#[test]
fn manual_switchover_ends_cooldown() {
    let mut book = book(NOW);
    assert_eq!(try_failover(&mut book, "west", "web=du cart=uu"), []);
    assert!(book.ledger.dwells());
    book.pass(secs(6));
    assert!(matches!(book.switch(Kind::Planned, "shop", "east"), Outcome::Switchover(..)));
    carry(&mut book, "web=uu cart=uu");
    assert!(!book.ledger.dwells());
    assert_eq!(try_failover(&mut book, "west", "web=du cart=uu"), []);
}

#[test]
fn ruleset_7_does_not_waive_cooldown_for_total_failure() {
    let mut book = book(7);
    assert_eq!(try_failover(&mut book, "west", "web=du cart=du"), []);
    let dead = try_failover(&mut book, "east", "web=ud cart=ud");
    assert!(matches!(dead[..], [Hold::Dwell { .. }]), "{dead:?}");
}
