//! Tests of failovers on the gateways' evidence (`max_errors`), and of shifts away from a slow
//! plane (`when_slow`).

use biplane_kernel::experiment::{Count, Observation, Results};
use biplane_kernel::policy::{Decision, Hold};
use biplane_kernel::shift::{Compared, PlaneTrafficSummary, Relief, StepComparisonResult};
use biplane_model::{GatewayName, ShiftId, Verdict};

use super::golden::golden;
use super::*;

/// Returns a healthy ledger of ruleset 12 in which `shop` has both keys, and then `change`.
fn watching(change: impl FnOnce(&mut Policy)) -> TestLedger {
    let mut cluster = cluster();
    let policy = &mut cluster.groups.get_mut(&group("shop")).unwrap().policy;
    (policy.max_errors, policy.when_slow) = (Some(5), Some(WhenSlow::Auto));
    (policy.dwell, policy.failback) = (secs(3_600), Some(secs(60)));
    change(policy);
    let mut book = TestLedger::empty();
    book.log(vec![Command::Raise { ruleset: 12 }, Command::Configure(Box::new(cluster))]);
    book.all_report("web=uu imap=uu");
    book
}

/// Returns the command for `gateways` that each see every request fail on `failing`.
pub(super) fn users_fail(book: &TestLedger, failing: &str, gateways: usize) -> Command {
    let count = |requests, failed| Count { requests, failed, rejected: 0 };
    let observation = Observation {
        plane: plane(failing),
        epoch: book.epoch("shop"),
        recent: count(100, 100),
        failing_ms: 2_000,
        results: Results {
            here: count(40, 40),
            there: count(20, 0),
            retried: count(50, 1),
            control: count(5, 5),
        },
    };
    let named =
        |number| (GatewayName::new(&format!("edge-{number}")).unwrap(), observation.clone());
    let gateways = (0..gateways).map(named).collect();
    Command::UsersFail { group: group("shop"), plane: plane(failing), gateways, context: None }
}

pub(super) fn decision(book: &TestLedger) -> Decision {
    book.ledger.decision(&group("shop"), Evidence::Reports).unwrap()
}

/// Runs a confirmation round with these votes, and returns the holds of the decided move.
pub(super) fn decide(book: &mut TestLedger, votes: &str, to: &str) -> Vec<Hold> {
    let round = book.ask("shop");
    book.all_vote(round, votes);
    match refused(&book.decide(round, "shop", to))[..] {
        [RefusalReason::Held(holds)] => holds.clone(),
        ref others => {
            assert!(others.is_empty(), "{others:?}");
            Vec::new()
        }
    }
}

fn failed_over() -> TestLedger {
    let mut book = watching(|_| {});
    book.log(vec![users_fail(&book, "east", 2)]);
    assert_eq!(decide(&mut book, "web=uu", "west"), []);
    let id = book.last("shop").unwrap();
    for event in [Event::Route, Event::Verify, Event::Verified] {
        book.advance(id, event);
    }
    book
}

fn relieve(book: &TestLedger, controllers: u64) -> Command {
    Command::Relieve(ReliefCommand {
        group: group("shop"),
        base: book.epoch("shop"),
        members: (1..=controllers).map(MemberId).collect(),
        finding: "web takes 90 ms on east".into(),
        capacity_proven: true,
        drill: None,
    })
}

pub(super) fn live_shift(book: &TestLedger) -> Option<ShiftId> {
    book.ledger.shifts().live.get(&group("shop")).copied()
}

fn open_request(book: &TestLedger) -> Option<AskId> {
    testing::live_reliefs(&book.ledger).next().map(|ask| ask.id)
}

pub(super) fn story_of_users(mut each: impl FnMut(&str, Vec<u8>)) {
    let mut book = watching(|_| {});
    for (name, command) in
        [("relieve", relieve(&book, 2)), ("users-fail", users_fail(&book, "east", 2))]
    {
        let bytes = golden(&format!("{name}.json"), &book.entry(vec![command]));
        each(name, bytes.clone());
        book.ledger.apply(book.ledger.index() + 1, 1, &bytes);
    }
    assert!(live_shift(&book).is_some());
}

#[test]
fn two_gateways_move_a_group_whose_checks_pass() {
    let book = failed_over();
    let record = &book.ledger.switchovers()[&book.last("shop").unwrap()];
    assert_eq!((book.on("shop").as_str(), record.kind), ("west", Kind::Automatic));
    let cause = record.cause.to_string();
    assert!(cause.contains("98 of 100 requests that failed on east passed on west"), "{cause}");
    assert_eq!(book.ledger.groups()[&group("shop")].automatic.len(), 1);
}

#[test]
fn members_refuse_evidence_that_proves_nothing() {
    let mut book = watching(|_| {});
    book.log(vec![users_fail(&book, "east", 1)]);
    assert_eq!(decision(&book), Decision::Stay, "one gateway");
    let stale = users_fail(&book, "east", 2);
    book.log(vec![relieve(&book, 2), stale]);
    assert_eq!(decision(&book), Decision::Stay, "an earlier epoch");
    let mut book = watching(|policy| policy.max_errors = None);
    book.log(vec![users_fail(&book, "east", 2)]);
    assert_eq!(decision(&book), Decision::Stay, "not turned on");
}

#[test]
fn evidence_expires_and_does_not_decide_in_a_later_term() {
    let mut book = watching(|_| {});
    book.log(vec![users_fail(&book, "east", 2)]);
    assert_eq!(decision(&book), Decision::Switch);
    book.term += 1;
    assert_ne!(decide(&mut book, "web=uu", "west"), []);
    book.pass(limits::USER_ERRORS_LAST);
    assert_eq!(decision(&book), Decision::Stay);
    assert_eq!(book.ledger.groups()[&group("shop")].outage, None);
}

#[test]
fn guards_hold_a_failover_on_users_evidence() {
    let mut book = watching(|_| {});
    book.log(vec![users_fail(&book, "east", 2)]);
    assert_eq!(decide(&mut book, "web=ud", "west"), [Hold::BothDown]);
    let freeze = book.freeze(true);
    book.log(vec![freeze]);
    assert!(
        matches!(decision(&book), Decision::Hold(holds) if matches!(holds[..], [Hold::Frozen(_)]))
    );
    let mut book = watching(|policy| policy.mode = Mode::Ask);
    book.log(vec![users_fail(&book, "east", 2)]);
    assert_eq!(decision(&book), Decision::Ask);
}

#[test]
fn plane_left_for_errors_gets_no_failback_but_takes_over_from_a_dead_one() {
    let mut book = failed_over();
    book.pass(secs(30));
    book.log(vec![users_fail(&book, "west", 2)]);
    assert!(matches!(decide(&mut book, "web=uu", "east")[..], [Hold::Dwell { .. }]));
    book.pass(secs(100));
    book.pass(secs(100));
    assert_eq!((book.ledger.goes_home(&group("shop")), book.ledger.switchovers().len()), (None, 1));
    assert!(testing::not_known_repaired(&book.ledger, &group("shop"), &plane("east")).is_some());
    assert_eq!(decide(&mut book, "web=ud", "east"), []);
}

#[test]
fn relief_needs_a_majority_and_counts_for_cooldown_and_budget() {
    let mut book = watching(|_| {});
    book.log(vec![relieve(&book, 1)]);
    assert_eq!(live_shift(&book), None);
    book.log(vec![relieve(&book, 2)]);
    let id = live_shift(&book).unwrap();
    book.compare(id, StepComparisonResult::Fit, 10);
    book.compare(id, StepComparisonResult::Fit, 10);
    book.carry_out("web=uu");
    let state = &book.ledger.groups()[&group("shop")];
    assert_eq!((book.on("shop").as_str(), state.automatic.len()), ("west", 1));
    book.pass(secs(1_000));
    book.log(vec![relieve(&book, 3)]);
    assert_eq!(live_shift(&book), None);
    let cause = book.ledger.asks()[&open_request(&book).unwrap()].cause.to_string();
    assert!(cause.contains("it does not start by itself: cooldown"), "{cause}");
}

#[test]
fn relief_that_is_not_better_returns_its_users_and_is_not_repeated_soon() {
    let mut book = watching(|_| {});
    book.log(vec![relieve(&book, 2)]);
    let id = live_shift(&book).unwrap();
    book.compare(id, StepComparisonResult::Unsure, 10);
    assert_eq!(book.ledger.shifts().kept[&id].verdict, Some(Verdict::Failed));
    assert_eq!(book.ledger.routes()[&group("shop")].share, 0);
    book.pass(secs(600));
    book.log(vec![relieve(&book, 3)]);
    assert_eq!((live_shift(&book), open_request(&book)), (None, None));
}

#[test]
fn relief_returns_when_its_key_is_removed() {
    let mut book = watching(|_| {});
    book.log(vec![relieve(&book, 2)]);
    let id = live_shift(&book).unwrap();
    let mut cluster = Cluster::clone(book.ledger.config().unwrap());
    cluster.groups.get_mut(&group("shop")).unwrap().policy.when_slow = None;
    book.configure(cluster);
    assert_eq!(book.ledger.shifts().kept[&id].verdict, Some(Verdict::Interrupted));
}

#[test]
fn approval_starts_the_relief_and_does_not_block_a_failover_request() {
    let mut book =
        watching(|policy| (policy.mode, policy.when_slow) = (Mode::Ask, Some(WhenSlow::Ask)));
    book.log(vec![relieve(&book, 2)]);
    let ask = open_request(&book).unwrap();
    assert_eq!((live_shift(&book), book.ledger.groups()[&group("shop")].ask), (None, None));
    let approve = book.answer(ask, true);
    assert_eq!(book.settle(approve), Outcome::Done {});
    let shift = &book.ledger.shifts().kept[&live_shift(&book).unwrap()];
    assert_eq!((shift.relief, shift.share()), (Some(Relief::Approved), 10));
    assert_eq!(book.ledger.asks()[&ask].state.word(), "shifted");
}

#[test]
fn frozen_or_observed_group_gets_no_relief() {
    let mut frozen = watching(|_| {});
    let freeze = frozen.freeze(true);
    frozen.log(vec![freeze]);
    for mut book in [frozen, watching(|policy| policy.mode = Mode::Observe)] {
        book.log(vec![relieve(&book, 3)]);
        assert!(book.ledger.shifts().kept.is_empty() && book.ledger.asks().is_empty());
    }
}

#[test]
fn few_requests_suffice_to_show_that_a_shift_target_still_fails() {
    let mut book = watching(|_| {});
    book.log(vec![relieve(&book, 2)]);
    let shift = &book.ledger.shifts().kept[&live_shift(&book).unwrap()];
    let seen = |answered, failed| PlaneTrafficSummary { answered, failed, ..Default::default() };
    let fails = |home, to| {
        let (found, why, reasons) =
            (StepComparisonResult::Unsure, Reason::default(), Reasons::default());
        testing::too_many_errors(&book.ledger, shift, &Compared { found, why, home, to, reasons })
            .is_some()
    };
    assert!(fails(seen(59, 0), seen(12, 8)));
    assert!(!fails(seen(59, 0), seen(18, 2)) && !fails(seen(40, 19), seen(12, 8)));
}

#[test]
fn evidence_ends_at_once_when_gateways_refute_it() {
    let mut book = watching(|_| {});
    let mut command = users_fail(&book, "east", 2);
    book.log(vec![command.clone()]);
    let Command::UsersFail { gateways, .. } = &mut command else { panic!("{command:?}") };
    gateways.values_mut().for_each(|it| it.results.there.failed = it.results.there.requests);
    book.log(vec![command]);
    assert_eq!(decision(&book), Decision::Stay);
}

#[test]
fn gateways_with_one_credential_are_one_witness() {
    for (tokens, expected) in
        [(["east", "west"], Decision::Switch), (["edge", "edge"], Decision::Ask)]
    {
        let mut book = watching(|_| {});
        book.log(vec![Command::Raise { ruleset: 13 }]);
        let mut command = users_fail(&book, "east", 2);
        let Command::UsersFail { gateways, context, .. } = &mut command else { unreachable!() };
        let names = tokens.map(|it| PrincipalName::new(it).unwrap());
        let credentials = gateways.keys().cloned().zip(names).collect();
        *context = Some(ErrorContext { credentials, ..ErrorContext::default() });
        book.log(vec![command]);
        assert_eq!(decision(&book), expected, "{tokens:?}");
    }
}
