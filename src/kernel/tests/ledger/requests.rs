//! Tests of operators' requests: validation, and that a repeated request takes effect only once.

use biplane_kernel::policy::{Hold, WhenBothDown};

use super::*;

fn keyed(book: &mut TestLedger, by: &str, body: &str) -> Command {
    let command = book.switch_command(Kind::Forced, "shop", "west");
    let idempotency = Some(("k".to_owned(), body.to_owned()));
    Command::Switch(SwitchCommand { by: by.to_owned(), idempotency, ..command })
}

#[test]
fn duplicate_request_gets_same_outcome_and_runs_once() {
    let mut book = TestLedger::new();
    let command = Command::Switch(book.switch_command(Kind::Forced, "shop", "west"));
    let first = book.settle(command.clone());
    let id = book.last("shop").expect("a switchover");
    assert_eq!(first, Outcome::Switchover(id, false));
    book.advance(id, Event::Route);
    assert_eq!(book.settle(command), first);
    assert_eq!(book.ledger.switchovers().len(), 1);
    let freeze = book.freeze(true);
    let thaw = book.freeze(false);
    for command in [freeze.clone(), thaw, freeze] {
        assert_eq!(book.settle(command), Outcome::Done {});
    }
    assert_eq!(
        book.ledger.groups()[&group("shop")].frozen,
        None,
        "a late repetition of an old request"
    );
}

#[test]
fn idempotency_key_replays_same_body_and_refuses_other_body() {
    let mut book = TestLedger::new();
    let command = keyed(&mut book, "ann", "body");
    let Outcome::Switchover(id, false) = book.settle(command) else { panic!("accepted") };
    book.advance(id, Event::Route);
    let again = keyed(&mut book, "ann", "body");
    assert_eq!(book.settle(again), Outcome::Switchover(id, true));
    let other = keyed(&mut book, "ann", "another body");
    assert_eq!(book.settle(other), Outcome::Refused(RefusalReason::KeyReused("k".to_owned())));
}

#[test]
fn idempotency_keys_are_scoped_to_principal() {
    let mut book = TestLedger::new();
    let command = keyed(&mut book, "ann", "body");
    assert!(matches!(book.settle(command), Outcome::Switchover(_, false)));
    let command = keyed(&mut book, "bob", "body");
    let held = RefusalReason::Held(vec![Hold::InFlight]);
    assert_eq!(book.settle(command), Outcome::Refused(held));
}

#[test]
fn refused_request_does_not_consume_idempotency_key() {
    let mut book = TestLedger::new();
    let Command::Switch(mut command) = keyed(&mut book, "ann", "body") else { panic!("a switch") };
    command.moved.base.counter = 9;
    let stale = book.settle(Command::Switch(command));
    assert!(matches!(stale, Outcome::Refused(RefusalReason::StaleEpoch { .. })));
    let command = keyed(&mut book, "ann", "body");
    assert!(matches!(book.settle(command), Outcome::Switchover(_, false)));
}

#[test]
fn invalid_switch_requests_are_refused_with_reason() {
    let mut book = TestLedger::new();
    let outcome = book.switch(Kind::Planned, "shop", "east");
    assert_eq!(outcome, Outcome::Refused(RefusalReason::AlreadyThere(plane("east"))));
    let outcome = book.switch(Kind::Forced, "shop", "north");
    assert_eq!(outcome, Outcome::Refused(RefusalReason::NoSuchPlane(plane("north"))));
    let drain = book.drain("west", true);
    assert_eq!(book.settle(drain), Outcome::Done {});
    let outcome = book.switch(Kind::Planned, "shop", "west");
    let held = RefusalReason::Held(vec![Hold::TargetDrained("works".into())]);
    assert_eq!(outcome, Outcome::Refused(held));
    let outcome = book.switch(Kind::Forced, "shop", "west");
    assert!(matches!(outcome, Outcome::Switchover(..)));
    let drain = book.drain("north", true);
    assert_eq!(book.settle(drain), Outcome::Refused(RefusalReason::NoSuchPlane(plane("north"))));
}

#[test]
fn freeze_naming_unknown_group_freezes_nothing() {
    let mut book = TestLedger::new();
    let Command::Freeze { request, by, on, reason, .. } = book.freeze(true) else {
        panic!("a freeze")
    };
    let groups = BTreeSet::from([group("shop"), group("nothing")]);
    let outcome = book.settle(Command::Freeze {
        request,
        by,
        groups,
        on,
        reason,
        for_ms: None,
        abort: false,
    });
    assert_eq!(outcome, Outcome::Refused(RefusalReason::NoSuchGroup(group("nothing"))));
    assert_eq!(book.ledger.groups()[&group("shop")].frozen, None);
}

#[test]
fn freeze_and_switch_are_refused_before_configuration() {
    let mut book = TestLedger::new();
    book.ledger = Ledger::default();
    let freeze = book.freeze(true);
    assert_eq!(book.settle(freeze), Outcome::Refused(RefusalReason::NotConfigured));
    let moved =
        Move { group: group("shop"), to: plane("west"), base: Epoch { generation: 1, counter: 1 } };
    let request = key(1, 77);
    let by = String::new();
    let reason = String::new();
    let command = SwitchCommand {
        request,
        by,
        kind: Kind::Forced,
        moved,
        reason,
        idempotency: None,
        accept_loss: None,
        host_is_off: false,
        overrides: BTreeSet::new(),
        proposer: false,
    };
    let outcome = book.settle(Command::Switch(command));
    assert_eq!(outcome, Outcome::Refused(RefusalReason::NotConfigured));
}

#[test]
fn second_configuration_is_refused() {
    let mut book = TestLedger::new();
    let before = book.ledger.routes().clone();
    let applied = book.log(vec![Command::Configure(Box::new(cluster()))]);
    assert_eq!(refused(&applied), [&RefusalReason::AlreadyConfigured]);
    assert_eq!(*book.ledger.routes(), before);
}

#[test]
fn policy_can_refuse_planned_switch_when_both_planes_are_down() {
    for (rule, refused) in [(WhenBothDown::Keep, false), (WhenBothDown::Refuse, true)] {
        let mut cluster = cluster();
        for settings in cluster.groups.values_mut() {
            settings.policy.when_both_down = rule;
        }
        let mut book = TestLedger::with(cluster);
        book.all_report("web=dd");
        let planned = book.switch(Kind::Planned, "shop", "west");
        let held = Outcome::Refused(RefusalReason::Held(vec![Hold::BothDown]));
        assert_eq!(planned == held, refused, "{planned:?}");
    }
}

#[test]
fn forced_switch_is_accepted_when_both_planes_are_down() {
    let mut cluster = cluster();
    for settings in cluster.groups.values_mut() {
        settings.policy.when_both_down = WhenBothDown::Refuse;
    }
    let mut book = TestLedger::with(cluster);
    book.all_report("web=dd");
    assert!(matches!(book.switch(Kind::Forced, "shop", "west"), Outcome::Switchover(..)));
}
