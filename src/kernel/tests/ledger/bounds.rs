//! Tests that the state is bounded. Each limit is tested at its value and one beyond.

use biplane_kernel::policy::Hold;

use super::*;

#[test]
fn old_switchovers_are_pruned_except_the_latest_of_each_group() {
    let mut book = TestLedger::new();
    let Outcome::Switchover(mail, _) = book.switch(Kind::Forced, "mail", "west") else {
        panic!("accepted")
    };
    book.advance(mail, Event::Abandon);
    let mut made = vec![mail];
    let groups = book.ledger.groups().len();
    let most = groups + 2 * limits::SWITCHOVERS_KEPT;
    while made.len() <= most {
        let Outcome::Switchover(id, _) = book.switch(Kind::Forced, "shop", "west") else {
            panic!("accepted")
        };
        made.push(id);
        let all = made.len() == book.ledger.switchovers().len();
        assert_eq!(all, made.len() <= most, "up to the limit all are kept, and no more");
        book.advance(id, Event::Abandon);
    }
    let kept = book.ledger.switchovers();
    assert_eq!(kept.len(), groups + limits::SWITCHOVERS_KEPT);
    assert!(kept.contains_key(&mail), "the last of its group");
    assert!(!kept.contains_key(&made[made.len() - kept.len()]), "the oldest go");
    assert!(kept.contains_key(&made[made.len() - kept.len() + 1]));
}

#[test]
fn closed_confirmation_rounds_are_retained_up_to_the_limit() {
    let mut book = TestLedger::new();
    let mut asked = Vec::new();
    for _ in 0..limits::QUESTIONS_KEPT {
        asked.push(book.ask("shop"));
        book.pass(secs(5));
    }
    assert!(book.ledger.questions().contains_key(&asked[0]));
    asked.push(book.ask("shop"));
    assert_eq!(book.ledger.questions().len(), limits::QUESTIONS_KEPT);
    assert!(!book.ledger.questions().contains_key(&asked[0]));
    assert!(book.ledger.questions().contains_key(&asked[1]));
}

/// Returns [`cluster`] with `count` extra groups of one service each, and their names.
fn with_many(count: usize) -> (Cluster, Vec<String>) {
    let mut cluster = cluster();
    let names: Vec<String> = (0..count).map(|number| format!("svc-{number}")).collect();
    for name in &names {
        cluster.services.insert(service(name), cluster.services[&service("web")].clone());
        cluster.groups.insert(group(name), settings(&[name]));
    }
    (cluster, names)
}

#[test]
fn confirmation_round_stays_open_longer_for_each_group_beyond_the_threshold() {
    let (cluster, names) = with_many(limits::ASKED_EASILY + 10);
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let (easily, further) = names.split_at(limits::ASKED_EASILY);
    let closed =
        |book: &TestLedger| book.ledger.questions().values().all(|question| !question.open);
    for (ruleset, asked, more) in [
        (4, vec![easily], Duration::ZERO),
        (4, vec![easily, further], limits::ASKED_GROUP * 10),
        (12, vec![easily, further], limits::ROUND_TIME_PER_GROUP * 10),
        (3, vec![easily, further], Duration::ZERO),
    ] {
        let mut book = TestLedger::with(cluster.clone());
        book.log(vec![Command::Raise { ruleset }]);
        asked.iter().for_each(|names| drop(book.log(vec![question(names)])));
        book.pass(secs(5) + more - Duration::from_millis(1));
        assert!(!closed(&book), "ruleset {ruleset}, {} questions", asked.len());
        book.pass(Duration::from_millis(1));
        assert!(closed(&book), "ruleset {ruleset}, {} questions", asked.len());
    }
}

#[test]
fn rounds_that_close_together_are_all_reported_with_their_groups() {
    let many = limits::QUESTIONS_KEPT + 10;
    let (cluster, names) = with_many(many);
    let mut book = TestLedger::with(cluster);
    let asked: Vec<_> = names.iter().map(|name| book.ask(name)).collect();
    assert_eq!(book.ledger.questions().len(), many, "an open question is never forgotten");
    let applied = book.pass(secs(5));
    let reported = |change: &Applied| match change {
        Applied::Closed(id, groups) => Some((*id, groups.len())),
        _ => None,
    };
    let closed: Vec<_> = applied.iter().filter_map(reported).collect();
    assert_eq!(closed, asked.iter().map(|id| (*id, 1)).collect::<Vec<_>>());
    assert_eq!(book.ledger.questions().len(), limits::QUESTIONS_KEPT);
}

fn drain_of(controller: u64, counter: u64) -> Command {
    let by = "operator".to_owned();
    let reason = String::new();
    Command::Drain {
        request: key(controller, counter),
        by,
        plane: plane("west"),
        on: true,
        reason,
        for_ms: None,
    }
}

#[test]
fn oldest_request_outcome_is_evicted_at_the_limit() {
    let mut book = TestLedger::new();
    let full = u64::try_from(limits::OUTCOMES_KEPT).expect("a small limit");
    book.log((1..=full).map(|counter| drain_of(2, counter)).collect());
    assert!(book.ledger.outcome(&key(2, 1)).is_some(), "at the limit all are kept");
    book.pass(secs(1));
    // The newest outcome has the smallest key, and must not be the one that is evicted.
    book.log(vec![drain_of(1, 1)]);
    assert!(book.ledger.outcome(&key(1, 1)).is_some(), "the newest is kept");
    assert!(book.ledger.outcome(&key(2, 1)).is_none(), "the oldest is forgotten");
    assert!(book.ledger.outcome(&key(2, 2)).is_some());
    assert_eq!(book.ledger.outcomes_kept(), limits::OUTCOMES_KEPT);
}

#[test]
fn request_outcomes_are_kept_for_a_day() {
    let mut book = TestLedger::new();
    book.log(vec![drain_of(1, 1)]);
    book.pass(limits::OUTCOMES_KEPT_FOR);
    assert!(book.ledger.outcome(&key(1, 1)).is_some());
    book.pass(Duration::from_millis(1));
    assert!(book.ledger.outcome(&key(1, 1)).is_none());
}

#[test]
fn flap_times_are_retained_only_up_to_the_flap_limit() {
    let mut book = TestLedger::new();
    let downs = 2;
    for _ in 0..5 {
        book.pass(secs(1));
        book.all_report("web=uu");
        book.pass(secs(1));
        book.all_report("web=du");
    }
    let times = &testing::flaps(&book.ledger, &service("web"))[0];
    assert_eq!(times.len(), downs);
    assert_eq!(times.last(), Some(&book.ledger.time()));
}

#[test]
fn long_reason_is_truncated_by_characters() {
    let mut book = TestLedger::new();
    for (given, kept) in
        [(limits::REASON_MAX, limits::REASON_MAX), (limits::REASON_MAX + 1, limits::REASON_MAX)]
    {
        let mut command = book.drain("west", true);
        if let Command::Drain { reason, .. } = &mut command {
            *reason = "ä".repeat(given);
        }
        book.log(vec![command]);
        assert_eq!(book.ledger.drained()[&plane("west")].legacy().chars().count(), kept);
    }
}

#[test]
fn latest_audit_links_survive_a_snapshot() {
    let mut book = TestLedger::new();
    for _ in 0..40 {
        book.pass(secs(1));
    }
    let again = Ledger::from_bytes(&book.ledger.to_bytes()).expect("a snapshot");
    assert_eq!(again.audit(), book.ledger.audit());
    assert_eq!((again.audit().count, again.audit().recent.len()), (41, limits::AUDIT_LINKS));
}

#[test]
fn times_of_automatic_switchovers_are_kept_up_to_the_limit() {
    let mut cluster = cluster();
    let policy = &mut cluster.groups.get_mut(&group("shop")).expect("a group").policy;
    policy.dwell = Duration::ZERO;
    policy.budget = Some(Budget::written(u32::MAX, secs(3600)));
    let mut book = TestLedger::with(cluster);
    let mut first = LedgerTime(0);
    for made in 1..=limits::AUTOMATIC_TIMES_KEPT + 1 {
        book.pass(secs(5));
        let round = book.ask("shop");
        book.all_vote(round, "web=du");
        let decided = book.decide(round, "shop", "west");
        assert!(refused(&decided).is_empty(), "{made}: {decided:?}");
        let id = book.last("shop").expect("a switchover");
        book.advance(id, Event::Abandon);
        let times = &book.ledger.groups()[&group("shop")].automatic;
        if made == 1 {
            first = times[0];
        }
        assert_eq!(times.len(), made.min(limits::AUTOMATIC_TIMES_KEPT));
        assert_eq!(times[0] == first, made <= limits::AUTOMATIC_TIMES_KEPT, "the oldest goes");
    }
}

/// A larger budget must count switchovers that an earlier, smaller budget did not need to remember.
#[test]
fn enlarged_budget_counts_earlier_switchovers() {
    let mut cluster = cluster();
    let with = |cluster: &mut Cluster, switches| {
        let policy = &mut cluster.groups.get_mut(&group("shop")).expect("a group").policy;
        policy.dwell = Duration::ZERO;
        let window = if switches == 1 { secs(1) } else { secs(3600) };
        policy.budget = Some(Budget::written(switches, window));
    };
    with(&mut cluster, 1);
    let mut book = TestLedger::with(cluster.clone());
    book.log(vec![Command::Raise { ruleset: 3 }]);
    let decide = |book: &mut TestLedger| {
        book.pass(secs(5));
        let round = book.ask("shop");
        book.all_vote(round, "web=du");
        book.decide(round, "shop", "west")
    };
    for _ in 0..2 {
        let decided = decide(&mut book);
        assert!(refused(&decided).is_empty(), "{decided:?}");
        let id = book.last("shop").expect("a switchover");
        book.advance(id, Event::Abandon);
    }
    with(&mut cluster, 2);
    let command = book.config_command(1, cluster);
    assert_eq!(book.settle(Command::Reconfigure(command)), Outcome::Configured(2));
    let decided = decide(&mut book);
    let [RefusalReason::Held(holds)] = &refused(&decided)[..] else { panic!("{decided:?}") };
    assert!(matches!(holds[..], [Hold::Budget { used: 2, .. }]), "{holds:?}");
}

#[test]
fn recorded_leader_changes_leave_room_for_switchover_steps() {
    let mut book = TestLedger::new();
    let Outcome::Switchover(id, _) = book.switch(Kind::Forced, "shop", "west") else {
        panic!("accepted")
    };
    let steps = |book: &TestLedger| book.ledger.switchovers()[&id].steps.len();
    while steps(&book) < limits::STEPS_BEFORE_MARKS {
        let before = steps(&book);
        book.term += 1;
        book.log(vec![Command::Tick {}]);
        assert_eq!(steps(&book), before + 1, "below the limit each new leader is marked");
    }
    book.term += 1;
    book.log(vec![Command::Tick {}]);
    assert_eq!(steps(&book), limits::STEPS_BEFORE_MARKS);
    assert!(refused(&book.advance(id, Event::Route)).is_empty());
    assert_eq!(steps(&book), limits::STEPS_BEFORE_MARKS + 1, "a step of its own has room");
}

#[test]
fn diff_lists_changes_up_to_the_limit_and_counts_all() {
    let old = cluster();
    let mut new = cluster();
    for number in 0..limits::CHANGES_SHOWN {
        new.services
            .insert(service(&format!("svc-{number}")), old.services[&service("web")].clone());
    }
    let (shown, all) = changes(&old, &new);
    assert_eq!((shown.len(), all), (limits::CHANGES_SHOWN, limits::CHANGES_SHOWN));
    new.services.insert(service("one-more"), old.services[&service("web")].clone());
    let (shown, all) = changes(&old, &new);
    assert_eq!((shown.len(), all), (limits::CHANGES_SHOWN, limits::CHANGES_SHOWN + 1));
}

#[test]
fn address_of_a_failed_login_is_truncated() {
    let mut book = TestLedger::new();
    book.log(vec![Command::Raise { ruleset: 3 }]);
    for (seq, given) in [(1, limits::ADDRESS_CHARS), (2, limits::ADDRESS_CHARS + 1)] {
        book.log(vec![Command::LoginsFailed {
            member: MemberId(2),
            incarnation: Incarnation(1),
            seq,
            count: 7,
            from: "ä".repeat(given),
        }]);
        let last = &book.ledger.events().kept.back().expect("an event").text;
        let reported = last.legacy().chars().filter(|letter| *letter == 'ä').count();
        assert_eq!(reported, limits::ADDRESS_CHARS, "{last}");
    }
}
