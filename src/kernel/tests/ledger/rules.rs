//! Tests of safety rules, which restrict where groups may run relative to each other. They apply to
//! every move of a healthy group, and a switchover's record names the rules that an operator
//! overrode.
//!
//! A group that yields stays on a failed plane if an `at_most` rule leaves no room on the other. A
//! `gate` rule lets groups move to a plane only if certain others are already there. A switch drill
//! moves a group by a planned switchover.

use biplane_kernel::drill::DrillKind;
use biplane_kernel::ledger::{InterveneCommand, RULESET};
use biplane_kernel::policy::{Demand, Hold, Rule};
use biplane_kernel::switchover::Intervention;
use biplane_model::{RuleName, Verdict};

use super::*;

/// Returns a ledger in which `shop` and `mail` are on `east` and this rule is configured.
fn book_with_rule(demand: Demand, of: &[&str]) -> TestLedger {
    let mut cluster = cluster();
    let of = of.iter().map(|name| group(name)).collect();
    cluster.rules.insert(name(), Rule { demand, of, on: None });
    let mut book = TestLedger::with(cluster);
    book.log(vec![Command::Raise { ruleset: 6 }]);
    book.all_report("web=uu imap=uu");
    book
}

fn name() -> RuleName {
    RuleName::new("both").unwrap()
}

fn forbids(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Refused(RefusalReason::Held(holds)) if matches!(holds[..], [Hold::Rule(..)]))
}

/// Completes the switchover that `outcome` began.
fn arrive(book: &mut TestLedger, outcome: &Outcome) {
    let Outcome::Switchover(id, _) = outcome else { panic!("accepted, not {outcome:?}") };
    for event in [Event::Route, Event::Verify, Event::Verified] {
        assert!(refused(&book.advance(*id, event)).is_empty(), "{event}");
    }
}

fn at_most_one(yields: &[&str]) -> Demand {
    Demand::AtMost { count: 1, yields: yields.iter().map(|name| group(name)).collect() }
}

#[test]
fn move_that_breaks_rule_needs_override_which_is_recorded() {
    let mut book = book_with_rule(at_most_one(&["mail"]), &["shop", "mail"]);
    let first = book.switch(Kind::Forced, "mail", "west");
    // A moving group counts on both planes, because its switchover may still be undone.
    assert!(forbids(&book.switch(Kind::Forced, "shop", "west")));
    arrive(&mut book, &first);
    for kind in [Kind::Planned, Kind::Forced] {
        let refusal = book.switch(kind, "shop", "west");
        assert!(forbids(&refusal), "{refusal:?}");
    }
    let mut command = book.switch_command(Kind::Planned, "shop", "west");
    let other = RuleName::new("bath").unwrap();
    command.overrides.insert(other.clone());
    let unknown = Outcome::Refused(RefusalReason::NoSuchRule(other));
    assert_eq!(book.settle(Command::Switch(command)), unknown);
    let mut command = book.switch_command(Kind::Planned, "shop", "west");
    command.overrides.insert(name());
    let Outcome::Switchover(id, _) = book.settle(Command::Switch(command)) else {
        panic!("a person has named it")
    };
    assert_eq!(book.ledger.switchovers()[&id].skipped, ["rule both"]);
    assert_eq!(book.ledger.broken_rules(), []);
}

#[test]
fn rule_does_not_block_failover_unless_group_yields() {
    for (first, then, held) in [("mail", "shop", false), ("shop", "mail", true)] {
        let mut book = book_with_rule(at_most_one(&["mail"]), &["shop", "mail"]);
        let there = book.switch(Kind::Forced, first, "west");
        arrive(&mut book, &there);
        let output = if then == "shop" { "web=du imap=uu" } else { "web=uu imap=du" };
        book.all_report(output);
        let round = book.ask(then);
        book.all_vote(round, output);
        let decided = book.decide(round, then, "west");
        let refusal = format!("{:?}", refused(&decided));
        assert_eq!(refusal.contains("Rule("), held, "{refusal}");
        let asked = book.switch(Kind::Forced, then, "west");
        assert_eq!(forbids(&asked), held, "a person is told the same: {asked:?}");
        if let Some(id) = book.last(then).filter(|_| !held) {
            arrive(&mut book, &Outcome::Switchover(id, false));
            let [(_, how)] = book.ledger.broken_rules().try_into().expect("it is broken now");
            assert_eq!(how, "2 of mail, shop are on west, and at most 1 may be");
        }
    }
}

/// Opens a round about `mail`, which yields, and `shop`, as the leader does.
fn ask_about_both(book: &mut TestLedger) -> QuestionId {
    book.log(vec![question(&["mail", "shop"])]);
    book.ledger.groups()[&group("mail")].question.expect("a round has opened")
}

#[test]
fn room_is_kept_for_a_preferred_group_whose_open_round_predates_the_failure() {
    let mut book = book_with_rule(at_most_one(&["mail"]), &["shop", "mail"]);
    book.log(vec![Command::Raise { ruleset: RULESET }]);
    let old = book.ask("shop");
    book.all_vote(old, "web=uu");
    let new = ask_about_both(&mut book);
    book.all_vote(new, "imap=du");
    let held = format!("{:?}", refused(&book.decide(new, "mail", "west")));
    assert!(held.contains("Rule("), "{held}");
    book.all_vote(old, "web=du");
    assert_eq!(refused(&book.decide(old, "shop", "west")), [&RefusalReason::QuestionClosed(old)]);
    book.all_vote(new, "web=uu");
    assert!(refused(&book.decide(new, "mail", "west")).is_empty());
}

#[test]
fn preferred_group_stays_in_a_round_that_may_still_move_it() {
    for (votes, is_late, stays) in
        [("web=du", true, true), ("web=?u", false, true), ("web=?u", true, false)]
    {
        let mut book = book_with_rule(at_most_one(&["mail"]), &["shop", "mail"]);
        book.log(vec![Command::Raise { ruleset: RULESET }]);
        let old = book.ask("shop");
        book.all_vote(old, votes);
        if is_late {
            book.pass(cluster().timing.question_window / 2);
        }
        let new = ask_about_both(&mut book);
        let round = book.ledger.groups()[&group("shop")].question;
        assert_eq!(round, Some(if stays { old } else { new }), "{votes}, late: {is_late}");
    }
}

#[test]
fn dependent_groups_cannot_be_drilled_at_the_same_time() {
    let mut book = book_with_rule(Demand::Gate { groups: [group("mail")].into() }, &["shop"]);
    book.start(DrillKind::Outage, "mail");
    let obstacles =
        book.ledger.drill_obstacles(&group("shop"), DrillKind::Controllers, &BTreeSet::new());
    assert!(obstacles[0].legacy().contains("shop and mail depend on each other"), "{obstacles:?}");
}

#[test]
fn failed_shared_dependency_blocks_failover() {
    for (output, held) in [("web=du imap=dd", true), ("web=du imap=uu", false)] {
        let mut cluster = cluster();
        cluster.groups.get_mut(&group("shop")).unwrap().shared = vec![service("imap")];
        let mut book = TestLedger::with(cluster);
        book.log(vec![Command::Raise { ruleset: 6 }]);
        book.all_report(output);
        let round = book.ask("shop");
        book.all_vote(round, output);
        let refusal = format!("{:?}", refused(&book.decide(round, "shop", "west")));
        assert_eq!(refusal.contains("SharedDown"), held, "{refusal}");
        assert_eq!(book.ledger.shared_down().contains_key(&service("imap")), held);
        assert_eq!(book.last("shop").is_none(), held, "{refusal}");
    }
}

#[test]
fn at_least_rule_keeps_last_group_on_plane_and_gate_rule_orders_moves() {
    let mut book = book_with_rule(Demand::AtLeast { count: 1 }, &["shop", "mail"]);
    let first = book.switch(Kind::Forced, "mail", "west");
    arrive(&mut book, &first);
    assert!(forbids(&book.switch(Kind::Forced, "shop", "west")));
    let back = book.switch(Kind::Forced, "mail", "east");
    assert!(forbids(&back), "one is to stay on west, too: {back:?}");

    let mut book = book_with_rule(Demand::Gate { groups: [group("mail")].into() }, &["shop"]);
    assert!(forbids(&book.switch(Kind::Forced, "shop", "west")));
    let first = book.switch(Kind::Forced, "mail", "west");
    assert!(forbids(&book.switch(Kind::Forced, "shop", "west")), "it has not arrived");
    arrive(&mut book, &first);
    let next = book.switch(Kind::Forced, "shop", "west");
    arrive(&mut book, &next);
}

#[test]
fn switch_drill_can_override_named_rule_and_records_it() {
    let both = Demand::AtLeast { count: 2 };
    let mut book = book_with_rule(both, &["shop", "mail"]);
    let refusal = book.start(DrillKind::Switch, "shop");
    assert!(
        book.drilled(refusal).why.legacy().contains("rule `both`"),
        "{}",
        book.drilled(refusal).why
    );
    let with = |book: &mut TestLedger, kind, rule: &str| {
        let mut command = book.drill_command(kind, "shop");
        command.overrides.insert(RuleName::new(rule).unwrap());
        match book.settle(Command::Drill(command)) {
            Outcome::Drill(id) => id,
            other => panic!("{other:?}"),
        }
    };
    let mut unknown = book.drill_command(DrillKind::Switch, "shop");
    let bath = RuleName::new("bath").unwrap();
    unknown.overrides.insert(bath.clone());
    let refusal = Outcome::Refused(RefusalReason::NoSuchRule(bath));
    assert_eq!(book.settle(Command::Drill(unknown)), refusal, "and no record is kept of it");
    let outage = with(&mut book, DrillKind::Outage, "both");
    let why = &book.drilled(outage).why;
    assert!(why.legacy().contains("overrides no rule"), "the quorum moves it, by its rules: {why}");
    let drill = with(&mut book, DrillKind::Switch, "both");
    let away = book.drilled(drill).away.expect("it has begun");
    assert_eq!(book.ledger.switchovers()[&away].skipped, ["rule both"]);
    book.carry_out("web=uu");
    book.pass(secs(61));
    book.carry_out("web=uu");
    assert_eq!(
        book.drilled(drill).verdict,
        Some(Verdict::Succeeded),
        "{}",
        book.drilled(drill).why
    );
}

#[test]
fn paused_switchover_is_not_resumed_against_a_rule_or_by_one_person() {
    let intervene = |book: &mut TestLedger, switchover, what| {
        book.counter += 1;
        let (request, by, reason) = (key(1, book.counter), "ann".to_owned(), String::new());
        let it = InterveneCommand { request, by, switchover, what, accept_loss: None, reason };
        book.settle(Command::Intervene(it))
    };
    let paused = |book: &mut TestLedger, name| {
        let Outcome::Switchover(id, _) = book.switch(Kind::Planned, name, "west") else {
            panic!("nothing is against it yet")
        };
        assert_eq!(intervene(book, id, Intervention::Pause), Outcome::Done {});
        id
    };
    for (ruleset, rechecks) in [(11, false), (12, true)] {
        // The group that does not yield fails over, and takes the room.
        let mut book = book_with_rule(at_most_one(&["mail"]), &["shop", "mail"]);
        book.forms.stop();
        book.log(vec![Command::Raise { ruleset }]);
        let id = paused(&mut book, "mail");
        book.all_report("web=du imap=uu");
        let failover = book.switch(Kind::Forced, "shop", "west");
        arrive(&mut book, &failover);
        assert_eq!(forbids(&intervene(&mut book, id, Intervention::Resume)), rechecks);
        assert_eq!(book.state(id) == State::Paused, rechecks);

        // One person may move a group that has failed. Then it recovers.
        let mut cluster = cluster();
        cluster.groups.get_mut(&group("shop")).unwrap().two_persons = true;
        let mut book = TestLedger::with(cluster);
        book.forms.stop();
        book.log(vec![Command::Raise { ruleset }]);
        book.all_report("web=du imap=uu");
        let id = paused(&mut book, "shop");
        book.all_report("web=uu imap=uu");
        let needs_two = Outcome::Refused(RefusalReason::TwoPersons(group("shop")));
        assert_eq!(intervene(&mut book, id, Intervention::Resume) == needs_two, rechecks);
    }
}

#[test]
fn room_is_not_kept_for_a_preferred_group_that_cannot_move() {
    for (output, is_held) in [("web=du imap=du", true), ("web=dd imap=du", false)] {
        let mut book = book_with_rule(at_most_one(&["mail"]), &["shop", "mail"]);
        book.log(vec![Command::Raise { ruleset: RULESET }]);
        book.all_report(output);
        let round = ask_about_both(&mut book);
        book.all_vote(round, output);
        assert_eq!(!refused(&book.decide(round, "mail", "west")).is_empty(), is_held, "{output}");
    }
}

#[test]
fn overridden_rule_does_not_stop_the_switchover_before_users_move() {
    let mut book = book_with_rule(Demand::Gate { groups: [group("mail")].into() }, &["shop"]);
    book.log(vec![Command::Raise { ruleset: RULESET }]);
    let mut command = book.switch_command(Kind::Planned, "shop", "west");
    command.overrides.insert(name());
    let outcome = book.settle(Command::Switch(command));
    let round = book.ask("shop");
    book.all_vote(round, "web=uu");
    arrive(&mut book, &outcome);
    assert_eq!(book.on("shop"), "west");
}

#[test]
fn drill_may_override_a_rule() {
    let mut book = book_with_rule(Demand::Gate { groups: [group("mail")].into() }, &["shop"]);
    let mut command = book.drill_command(DrillKind::Switch, "shop");
    command.overrides.insert(name());
    book.settle(Command::Drill(command));
    let id = book.last("shop").expect("the drill has begun its switchover");
    assert_eq!(book.ledger.switchovers()[&id].skipped, ["rule both"]);
}

#[test]
fn group_whose_switchover_is_stuck_has_not_arrived() {
    let mut book = book_with_rule(Demand::Gate { groups: [group("mail")].into() }, &["shop"]);
    let Outcome::Switchover(id, _) = book.switch(Kind::Forced, "mail", "west") else {
        panic!("accepted")
    };
    for event in [Event::Route, Event::Verify, Event::Strand] {
        assert!(refused(&book.advance(id, event)).is_empty(), "{event}");
    }
    assert!(forbids(&book.switch(Kind::Planned, "shop", "west")));
}

#[test]
fn drill_returns_although_a_rule_would_hold_another_move() {
    let mut book = book_with_rule(Demand::Gate { groups: [group("mail")].into() }, &["shop"]);
    book.log(vec![Command::Raise { ruleset: RULESET }]);
    let first = book.switch(Kind::Forced, "mail", "west");
    arrive(&mut book, &first);
    book.start(DrillKind::Switch, "shop");
    book.carry_out("web=uu");
    assert_eq!(book.on("shop"), "west");
    book.pass(secs(60));
    book.carry_out("web=uu");
    assert_eq!(book.on("shop"), "east");
}

#[test]
fn room_is_kept_from_ruleset_12_and_only_for_groups_that_will_fail_over() {
    for (ruleset, mode, is_kept) in
        [(12, Mode::Auto, true), (11, Mode::Auto, false), (12, Mode::Observe, false)]
    {
        // The third group, `files`, is on west already.
        let mut cluster = wider();
        cluster.groups.get_mut(&group("shop")).unwrap().policy.mode = mode;
        let demand = Demand::AtMost { count: 2, yields: [group("mail")].into() };
        let of = cluster.groups.keys().cloned().collect();
        cluster.rules.insert(name(), Rule { demand, of, on: None });
        let mut book = TestLedger::with(cluster);
        book.log(vec![Command::Raise { ruleset }]);
        book.all_report("web=du imap=du dav=du");
        let west = plane("west");
        let kept =
            testing::rules_keeping_room(&book.ledger, &group("mail"), &west, Evidence::Reports);
        let why = biplane_model::reasons::rule_room_kept(&west, &vec![group("shop")]);
        assert_eq!(kept, Vec::from_iter(is_kept.then_some((&name(), why))), "{ruleset} {mode:?}");
    }
}
