//! Tests of the conditions (guards) for a failover. Every controller checks (ratifies) the leader's
//! decision, and must refuse it if any one condition is not met.

use biplane_kernel::policy::Hold;

use super::*;

/// Returns the condition (hold) that blocked the decision. Panics unless there is exactly one.
fn only_hold(applied: &[Applied]) -> Hold {
    match &refused(applied)[..] {
        [RefusalReason::Held(holds)] if holds.len() == 1 => holds[0].clone(),
        other => panic!("one hold was expected: {other:?}"),
    }
}

fn with_policy(change: impl FnOnce(&mut Policy)) -> (TestLedger, QuestionId) {
    let mut cluster = cluster();
    change(&mut cluster.groups.get_mut(&group("shop")).expect("a group").policy);
    let mut book = TestLedger::with(cluster);
    let round = book.ask("shop");
    book.all_vote(round, "web=du");
    (book, round)
}

#[test]
fn failover_is_accepted_when_all_conditions_are_met() {
    let (mut book, round) = TestLedger::ready();
    let applied = book.decide(round, "shop", "west");
    assert!(refused(&applied).is_empty(), "{applied:?}");
    let id = book.last("shop").expect("a switchover");
    let made = &book.ledger.switchovers()[&id];
    assert_eq!(
        (made.kind, made.state, made.question),
        (Kind::Automatic, State::Prechecking, Some(round))
    );
    assert_eq!(made.ballots.len(), 3);
    assert_eq!(book.on("shop"), "east", "the route changes at the step Route only");
    book.advance(id, Event::Route);
    assert_eq!(
        (book.on("shop").as_str(), book.epoch("shop").to_string().as_str()),
        ("west", "1.2")
    );
}

#[test]
fn stale_epoch_is_refused() {
    let (mut book, question) = TestLedger::ready();
    let mut moved = book.to("shop", "west");
    for counter in [0, 2] {
        moved.base.counter = counter;
        let applied = book.log(vec![Command::Decide { question, moves: vec![moved.clone()] }]);
        assert!(matches!(refused(&applied)[..], [RefusalReason::StaleEpoch { .. }]), "{applied:?}");
    }
}

#[test]
fn decision_on_closed_round_is_refused() {
    let (mut book, round) = TestLedger::ready();
    book.pass(secs(5));
    let applied = book.decide(round, "shop", "west");
    assert_eq!(refused(&applied), [&RefusalReason::QuestionClosed(round)]);
}

#[test]
fn decision_on_unknown_round_or_round_of_other_group_is_refused() {
    let (mut book, round) = TestLedger::ready();
    let other = book.ask("mail");
    book.all_vote(other, "web=du imap=du");
    let applied = book.decide(other, "shop", "west");
    assert_eq!(refused(&applied), [&RefusalReason::QuestionClosed(other)]);
    let never = QuestionId { index: 999, ..round };
    let applied = book.decide(never, "shop", "west");
    assert_eq!(refused(&applied), [&RefusalReason::QuestionClosed(never)]);
}

#[test]
fn round_for_other_configuration_version_is_not_opened() {
    let mut book = TestLedger::new();
    let groups = BTreeSet::from([group("shop")]);
    let applied = book.log(vec![Command::Question { groups, config: 2, why: "test".into() }]);
    assert_eq!(refused(&applied), [&RefusalReason::OtherConfiguration(2)]);
    assert!(book.ledger.questions().is_empty());
    assert_eq!(book.ledger.groups()[&group("shop")].question, None);
}

#[test]
fn decision_on_round_of_older_configuration_is_refused() {
    let (mut book, round) = TestLedger::ready();
    let state = String::from_utf8(book.ledger.to_bytes()).expect("JSON");
    let state = state.replace(r#""config_version":1"#, r#""config_version":2"#);
    book.ledger = Ledger::from_bytes(state.as_bytes()).expect("a snapshot");
    let applied = book.decide(round, "shop", "west");
    assert_eq!(refused(&applied), [&RefusalReason::QuestionClosed(round)]);
}

#[test]
fn freeze_blocks_failover_until_thawed() {
    let (mut book, round) = TestLedger::ready();
    let freeze = book.freeze(true);
    book.log(vec![freeze]);
    let applied = book.decide(round, "shop", "west");
    assert_eq!(only_hold(&applied), Hold::Frozen("release".into()));
    let thaw = book.freeze(false);
    book.log(vec![thaw]);
    assert!(refused(&book.decide(round, "shop", "west")).is_empty());
}

#[test]
fn excluded_target_blocks_failover() {
    let (mut book, round) = TestLedger::ready();
    let drain = book.drain("west", true);
    book.log(vec![drain]);
    let applied = book.decide(round, "shop", "west");
    assert_eq!(only_hold(&applied), Hold::TargetDrained("works".into()));
}

#[test]
fn cooldown_and_then_budget_block_failover() {
    let (mut book, round) = TestLedger::ready();
    let mut round = round;
    let mut decided = 0;
    for (from, to) in [("east", "west"), ("west", "east")] {
        assert!(refused(&book.decide(round, "shop", to)).is_empty(), "{from} → {to}");
        decided += 1;
        let id = book.last("shop").expect("a switchover");
        for event in [Event::Route, Event::Verify, Event::Verified] {
            assert!(refused(&book.advance(id, event)).is_empty(), "{event}");
        }
        let output = if to == "west" { "web=ud" } else { "web=du" };
        book.pass(secs(5));
        round = book.ask("shop");
        book.all_vote(round, output);
        let applied = book.decide(round, "shop", from);
        let Hold::Dwell { left_ms } = (if decided == 1 {
            only_hold(&applied)
        } else {
            match &refused(&applied)[..] {
                [RefusalReason::Held(holds)] => holds[0].clone(),
                other => panic!("{other:?}"),
            }
        }) else {
            panic!("dwell was expected: {applied:?}")
        };
        assert_eq!(left_ms, 5_000);
        book.pass(secs(5));
        round = book.ask("shop");
        book.all_vote(round, output);
    }
    let applied = book.decide(round, "shop", "west");
    assert!(matches!(only_hold(&applied), Hold::Budget { used: 2, .. }), "{applied:?}");
}

#[test]
fn large_budget_is_enforced_exactly() {
    let switches = 40;
    let mut cluster = cluster();
    let policy = &mut cluster.groups.get_mut(&group("shop")).expect("a group").policy;
    policy.dwell = Duration::ZERO;
    policy.budget = Some(Budget::written(switches, secs(3600)));
    let mut book = TestLedger::with(cluster);
    for turn in 0..=switches {
        let (to, output) = if turn % 2 == 0 { ("west", "web=du") } else { ("east", "web=ud") };
        let round = book.ask("shop");
        book.all_vote(round, output);
        let applied = book.decide(round, "shop", to);
        if turn == switches {
            assert!(matches!(only_hold(&applied), Hold::Budget { used: 40, .. }), "{applied:?}");
            return;
        }
        assert!(refused(&applied).is_empty(), "{turn}: {applied:?}");
        let id = book.last("shop").expect("a switchover");
        for event in [Event::Route, Event::Verify, Event::Verified] {
            assert!(refused(&book.advance(id, event)).is_empty(), "{turn} {event}");
        }
        book.pass(secs(5));
    }
}

#[test]
fn flapping_target_blocks_failover_until_stable() {
    let mut book = TestLedger::new();
    book.all_report("web=uu");
    for output in ["web=ud", "web=uu", "web=ud", "web=uu"] {
        book.all_report(output);
    }
    let round = book.ask("shop");
    book.all_vote(round, "web=du");
    let applied = book.decide(round, "shop", "west");
    assert_eq!(only_hold(&applied), Hold::TargetUnstable);
    book.pass(secs(60));
    let round = book.ask("shop");
    book.all_vote(round, "web=du");
    assert!(refused(&book.decide(round, "shop", "west")).is_empty());
}

#[test]
fn observer_restarts_do_not_count_as_flapping() {
    let mut book = TestLedger::new();
    for observer in [1, 2] {
        book.report(observer, "web=ud");
    }
    for incarnation in 2..6 {
        book.log(vec![report(1, (incarnation, 1), false, "web=??")]);
        book.log(vec![report(1, (incarnation, 2), false, "web=ud")]);
    }
    assert!(!book.ledger.unstable(&group("shop"), &plane("west")));
}

#[test]
fn down_votes_from_one_site_are_not_enough() {
    let mut cluster = cluster();
    let site = SiteName::new("west").expect("a good name");
    for id in [2, 3] {
        cluster.members.get_mut(&MemberId(id)).expect("a member").site = site.clone();
    }
    for (id, name) in [(4, "third"), (5, "east")] {
        let mut more = cluster.members[&MemberId(1)].clone();
        (more.id, more.site) = (MemberId(id), SiteName::new(name).expect("a good name"));
        cluster.members.insert(more.id, more);
    }
    cluster.members.get_mut(&MemberId(4)).expect("a member").site = site;
    let third = cluster.members.get_mut(&MemberId(5)).expect("a member");
    third.site = SiteName::new("third").expect("a good name");
    let mut book = TestLedger::with(cluster);
    let round = book.ask("shop");
    // Three of five observers are a majority, but all of them are at the target's site.
    for observer in [2, 3, 4] {
        let output = book.ballot(round, observer, "web=du");
        book.log(vec![output]);
    }
    let applied = book.decide(round, "shop", "west");
    assert_eq!(only_hold(&applied), Hold::OneSiteVoted);
    let output = book.ballot(round, 5, "web=du");
    book.log(vec![output]);
    assert!(refused(&book.decide(round, "shop", "west")).is_empty());
}

#[test]
fn unhealthy_target_blocks_failover() {
    for (output, hold) in
        [("web=dd", Hold::BothDown), ("web=dg", Hold::TargetNotGood(Reason::default()))]
    {
        let mut book = TestLedger::new();
        let round = book.ask("shop");
        book.all_vote(round, output);
        let applied = book.decide(round, "shop", "west");
        let found = only_hold(&applied);
        assert_eq!(std::mem::discriminant(&found), std::mem::discriminant(&hold), "{found:?}");
    }
}

#[test]
fn ask_and_observe_modes_block_automatic_failover() {
    for (mode, hold) in [(Mode::Ask, Hold::Asks), (Mode::Observe, Hold::Observed)] {
        let (mut book, round) = with_policy(|policy| policy.mode = mode);
        assert_eq!(only_hold(&book.decide(round, "shop", "west")), hold);
    }
}

#[test]
fn switchover_in_flight_blocks_second_move_in_same_command() {
    let (mut book, question) = TestLedger::ready();
    let moved = book.to("shop", "west");
    let moves = vec![moved.clone(), moved];
    let applied = book.log(vec![Command::Decide { question, moves }]);
    assert_eq!(only_hold(&applied), Hold::InFlight);
    assert_eq!(book.ledger.switchovers().len(), 1);
}

#[test]
fn failover_needs_majority_of_configured_observers() {
    let mut book = TestLedger::new();
    let round = book.ask("shop");
    let output = book.ballot(round, 3, "web=du");
    book.log(vec![output]);
    let applied = book.decide(round, "shop", "west");
    let [RefusalReason::Held(holds)] = &refused(&applied)[..] else { panic!("{applied:?}") };
    assert_eq!(holds[0], Hold::NoData);
    let output = book.ballot(round, 1, "web=uu");
    book.log(vec![output]);
    let applied = book.decide(round, "shop", "west");
    let [RefusalReason::Held(holds)] = &refused(&applied)[..] else { panic!("{applied:?}") };
    assert_eq!(holds[0], Hold::Partial);
}

#[test]
fn move_to_active_plane_or_of_unknown_group_is_refused() {
    let (mut book, question) = TestLedger::ready();
    let applied = book.decide(question, "shop", "east");
    assert_eq!(refused(&applied), [&RefusalReason::AlreadyThere(plane("east"))]);
    let moved = Move { group: group("nothing"), ..book.to("shop", "west") };
    let applied = book.log(vec![Command::Decide { question, moves: vec![moved] }]);
    assert_eq!(refused(&applied), [&RefusalReason::NoSuchGroup(group("nothing"))]);
}

#[test]
fn outage_drill_needs_health_votes_from_two_sites() {
    let mut cluster = cluster();
    for id in [4, 5].map(MemberId) {
        cluster.members.insert(id, Member { id, ..cluster.members[&MemberId(2)].clone() });
    }
    let mut book = TestLedger::with(cluster);
    book.log(vec![Command::Raise { ruleset: 5 }]);
    book.all_report("web=uu");
    book.start(biplane_kernel::drill::DrillKind::Outage, "shop");
    let round = book.ask("shop");
    let votes = [2, 4, 5].map(|observer| book.ballot(round, observer, "web=uu"));
    book.log(votes.into());
    assert_eq!(only_hold(&book.decide(round, "shop", "west")), Hold::OneSiteVoted);
}
