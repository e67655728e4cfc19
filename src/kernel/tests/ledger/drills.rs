//! Tests of drills: the move to the standby plane, the return, and interruptions. A switch drill
//! moves the group by a planned switchover. An outage drill simulates a failure of the active
//! plane, so that the quorum moves the group.

mod faults;

use biplane_kernel::drill::{self, Drill, DrillKind, FaultRequest};
use biplane_kernel::switchover::Intervention;
use biplane_model::{DrillId, Verdict};

use super::golden::golden;
use super::schedules::regular;
use super::*;

impl TestLedger {
    /// Returns a ledger whose ruleset supports drills and whose planes are both healthy.
    pub(super) fn practising() -> Self {
        let mut book = Self::with(cluster());
        book.log(vec![Command::Raise { ruleset: 5 }]);
        book.all_report("web=uu imap=uu");
        book
    }

    pub(super) fn drill_command(&mut self, kind: DrillKind, name: &str) -> DrillCommand {
        self.counter += 1;
        DrillCommand {
            fault: FaultRequest::default(),
            request: key(1, self.counter),
            by: "ann".to_owned(),
            kind,
            group: group(name),
            goal_ms: Some(3_000),
            stay_ms: 60_000,
            overrides: BTreeSet::new(),
            reason: "weekly".to_owned(),
        }
    }

    pub(super) fn start(&mut self, kind: DrillKind, name: &str) -> DrillId {
        let command = self.drill_command(kind, name);
        match self.settle(Command::Drill(command)) {
            Outcome::Drill(id) => id,
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn drilled(&self, id: DrillId) -> &Drill {
        &self.ledger.drills().kept[&id]
    }

    pub(super) fn verdict(&self, id: DrillId) -> (Option<Verdict>, &str) {
        let drill = self.drilled(id);
        (drill.verdict, drill.why.as_text().expect("a ruleset below 9"))
    }

    /// Drives the last switchover of `shop` to its end, as a leader would. All observers vote as
    /// `said` specifies.
    pub(super) fn carry_out(&mut self, output: &str) -> SwitchoverId {
        let id = self.last("shop").expect("a switchover");
        self.ask("shop");
        let round = self.ledger.groups()[&group("shop")].question.expect("a round is open");
        self.all_vote(round, output);
        let route = advance(id, Event::Route, Some(round));
        assert_eq!(refused(&self.log(vec![route])), Vec::<&RefusalReason>::new());
        self.at += 700;
        self.advance(id, Event::Verify);
        self.advance(id, Event::Verified);
        self.at += 5_000;
        self.log(vec![Command::Tick {}]);
        id
    }
}

fn abort_command(book: &mut TestLedger, drill: DrillId) -> Command {
    book.counter += 1;
    let request = key(1, book.counter);
    let by = "bob".to_owned();
    let reason = "enough".to_owned();
    Command::AbortDrill { request, by, drill, reason }
}

#[test]
fn switch_drill_moves_group_waits_and_moves_it_back() {
    let mut book = TestLedger::practising();
    let id = book.start(DrillKind::Switch, "shop");
    assert_eq!(book.drilled(id).state, drill::State::Leaving);
    let away = book.carry_out("web=uu");
    assert_eq!((book.on("shop").as_str(), book.drilled(id).state), ("west", drill::State::Away));
    assert_eq!(book.drilled(id).took_ms, Some(700));
    assert_eq!(book.ledger.switchovers()[&away].drill, Some(id));
    assert!(!book.ledger.dwells(), "a drill makes no real outage wait");
    book.pass(secs(50));
    assert_eq!(book.drilled(id).state, drill::State::Away);
    assert!(book.ledger.next_timer().is_some());
    book.pass(secs(10));
    assert_eq!(book.drilled(id).state, drill::State::Returning);
    book.carry_out("web=uu");
    assert_eq!(book.on("shop"), "east");
    assert_eq!(
        book.verdict(id),
        (Some(Verdict::Succeeded), "users were served by west after 700 ms")
    );
    assert!(book.ledger.drills().live.is_empty());
    assert_eq!(book.ledger.next_timer(), None);
    let reported: Vec<&str> = book
        .ledger
        .events()
        .kept
        .iter()
        .map(|event| event.text.as_text().unwrap_or_default())
        .collect();
    assert!(reported.iter().any(|text| text.contains("succeeded")), "{reported:?}");
}

#[test]
fn refused_drill_lists_every_reason_and_moves_nothing() {
    let mut book = TestLedger::practising();
    book.all_report("web=ud");
    let freeze = book.freeze(true);
    book.log(vec![freeze]);
    let id = book.start(DrillKind::Switch, "shop");
    let (verdict, why) = book.verdict(id);
    assert_eq!(verdict, Some(Verdict::Refused));
    assert!(why.contains("not known to be good") && why.contains("frozen: release"), "{why}");
    assert_eq!(book.last("shop"), None);
    let thaw = book.freeze(false);
    book.log(vec![thaw]);
    book.all_report("web=du");
    let id = book.start(DrillKind::DryRun, "shop");
    assert!(
        book.verdict(id).1.starts_with("the active plane is not well"),
        "{:?}",
        book.verdict(id)
    );
    book.all_report("web=uu");
    let id = book.start(DrillKind::DryRun, "shop");
    assert_eq!((book.verdict(id).0, book.last("shop")), (Some(Verdict::Succeeded), None));
    let command = book.drill_command(DrillKind::Switch, "nothing");
    let refused = Outcome::Refused(RefusalReason::NoSuchGroup(group("nothing")));
    assert_eq!(book.settle(Command::Drill(command)), refused);
}

#[test]
fn concurrent_drills_are_limited_per_group_and_in_total() {
    let names: Vec<String> = (0..=limits::DRILLS_AT_ONCE).map(|n| format!("g-{n}")).collect();
    let mut cluster = cluster();
    for name in &names {
        cluster.services.insert(service(name), cluster.services[&service("web")].clone());
        cluster.groups.insert(group(name), settings(&[name]));
    }
    let mut book = TestLedger::with(cluster);
    book.log(vec![Command::Raise { ruleset: 5 }]);
    let output: Vec<String> = names.iter().map(|name| format!("{name}=uu")).collect();
    book.all_report(&output.join(" "));
    for (count, name) in names.iter().enumerate() {
        let id = book.start(DrillKind::Switch, name);
        let begun = book.verdict(id).0.is_none();
        assert_eq!(begun, count < limits::DRILLS_AT_ONCE, "{:?}", book.verdict(id));
    }
    let again = book.start(DrillKind::Switch, &names[0]);
    assert!(book.verdict(again).1.contains("goes on"), "{:?}", book.verdict(again));
}

#[test]
fn finished_drills_are_retained_up_to_the_limit() {
    let mut book = TestLedger::practising();
    let first = book.start(DrillKind::DryRun, "shop");
    for _ in 1..limits::DRILLS_KEPT {
        book.start(DrillKind::DryRun, "shop");
    }
    assert!(book.ledger.drills().kept.contains_key(&first));
    book.start(DrillKind::DryRun, "shop");
    assert_eq!(book.ledger.drills().kept.len(), limits::DRILLS_KEPT);
    assert!(!book.ledger.drills().kept.contains_key(&first));
}

#[test]
fn automatic_failover_interrupts_drill() {
    let mut book = TestLedger::practising();
    let id = book.start(DrillKind::Switch, "shop");
    book.carry_out("web=uu");
    let round = book.ask("shop");
    book.all_vote(round, "web=ud");
    book.decide(round, "shop", "east");
    let (verdict, why) = book.verdict(id);
    assert_eq!(verdict, Some(Verdict::Interrupted));
    assert!(why.contains("(automatic) came in between"), "{why}");
    assert!(book.last("shop").is_some_and(|last| book.ledger.switchovers()[&last].drill.is_none()));
}

#[test]
fn drill_returns_early_if_group_is_unhealthy_on_target() {
    let mut book = TestLedger::practising();
    let id = book.start(DrillKind::Switch, "shop");
    book.carry_out("web=uu");
    book.all_report("web=ud");
    assert_eq!(book.drilled(id).state, drill::State::Away, "the quorum moves it, as in any outage");
    book.pass(drill::limits::HOME_PAUSE);
    assert_eq!(book.drilled(id).state, drill::State::Returning, "or else the drill does");
    book.carry_out("web=ud");
    let (verdict, why) = book.verdict(id);
    assert_eq!((verdict, book.on("shop").as_str()), (Some(Verdict::Interrupted), "east"));
    assert!(why.contains("not well on west"), "{why}");
    let state = &book.ledger.groups()[&group("shop")];
    assert!(state.cut && state.changed_at.is_some(), "west was out: that was no exercise");
}

#[test]
fn drill_in_ask_mode_returns_unhealthy_group_without_approval() {
    let mut book = TestLedger::with(asking());
    book.log(vec![Command::Raise { ruleset: 5 }]);
    book.all_report("web=uu imap=uu");
    let id = book.start(DrillKind::Switch, "shop");
    book.carry_out("web=uu");
    book.all_report("web=ud");
    assert_eq!(book.drilled(id).state, drill::State::Returning);
    // A failed attempt to move the group back is retried after a pause, not on every log entry.
    let back = book.last("shop").expect("a switchover");
    book.advance(back, Event::Abandon);
    (0..5).for_each(|_| book.all_report("web=ud"));
    assert_eq!((book.drilled(id).state, book.drilled(id).missed), (drill::State::Away, 1));
}

#[test]
fn undone_or_aborted_drill_return_is_not_retried() {
    for stopped in [false, true] {
        let mut book = TestLedger::practising();
        let id = book.start(DrillKind::Switch, "shop");
        book.carry_out("web=uu");
        book.pass(secs(60));
        let back = book.last("shop").expect("a switchover");
        if stopped {
            let abort = book.intervene_command(back, Intervention::Abort, None);
            assert_eq!(book.settle(abort), Outcome::Done {});
        } else {
            let round = book.ask("shop");
            book.all_vote(round, "web=uu");
            for event in [Event::Route, Event::Verify, Event::Undo, Event::UndoRouted] {
                let applied = book.log(vec![advance(back, event, Some(round))]);
                assert_eq!(refused(&applied), Vec::<&RefusalReason>::new(), "{event}");
            }
        }
        let (verdict, why) = book.verdict(id);
        let expected = if stopped { Verdict::Interrupted } else { Verdict::Failed };
        assert_eq!((verdict, book.on("shop").as_str()), (Some(expected), "west"));
        assert!(why.ends_with("shop is on west"), "{why}");
    }
}

#[test]
fn real_outage_after_outage_drill_gets_new_approval_request() {
    for denied in [false, true] {
        let mut book = TestLedger::with(asking());
        book.log(vec![Command::Raise { ruleset: 5 }]);
        book.all_report("web=uu imap=uu");
        let id = book.start(DrillKind::Outage, "shop");
        let request_approval = |book: &mut TestLedger, output: &str| {
            let question = book.ask("shop");
            book.all_vote(question, output);
            let moves = vec![book.to("shop", "west")];
            book.log(vec![Command::Ask { question, moves }]);
            book.ledger.groups()[&group("shop")].ask
        };
        let rehearsed = request_approval(&mut book, "web=uu").expect("people are asked");
        assert!(book.ledger.asks()[&rehearsed].cause.legacy().contains("an outage is rehearsed"));
        book.pass(drill::limits::DECIDED_WITHIN * 2);
        assert_eq!(book.verdict(id).0, None, "who is asked has his time");
        if denied {
            let deny = book.answer(rehearsed, false);
            book.log(vec![deny]);
        } else {
            book.all_report("web=du");
        }
        assert_eq!(book.verdict(id).0, Some(Verdict::Interrupted), "{:?}", book.verdict(id));
        let real = request_approval(&mut book, "web=du").expect("people are asked anew");
        assert_ne!(real, rehearsed);
        assert!(!book.ledger.asks()[&real].cause.legacy().contains("rehearsed"));
    }
}

#[test]
fn drill_does_not_return_group_to_failed_plane() {
    let mut book = TestLedger::practising();
    let id = book.start(DrillKind::Switch, "shop");
    book.carry_out("web=uu");
    book.all_report("web=du");
    let why = book.verdict(id).1;
    assert!(why.starts_with("east is out") && why.ends_with("shop is on west"), "{why}");
    assert_eq!(
        (book.verdict(id).0, book.on("shop").as_str()),
        (Some(Verdict::Interrupted), "west")
    );
}

#[test]
fn drill_return_is_retried_a_limited_number_of_times() {
    let mut book = TestLedger::practising();
    let id = book.start(DrillKind::Switch, "shop");
    book.carry_out("web=uu");
    book.pass(secs(60));
    for tried in 1..=drill::limits::HOME_TRIES {
        assert_eq!(book.drilled(id).state, drill::State::Returning, "{tried}");
        let back = book.last("shop").expect("a switchover");
        book.advance(back, Event::Abandon);
        assert_eq!(book.drilled(id).missed, tried);
        book.pass(drill::limits::HOME_PAUSE);
    }
    let (verdict, why) = book.verdict(id);
    assert_eq!((verdict, book.on("shop").as_str()), (Some(Verdict::Failed), "west"));
    assert!(why.starts_with("it could not be brought home"), "{why}");
    assert!(why.ends_with("shop is on west"), "{why}");
}

#[test]
fn freeze_or_excluded_plane_delays_drill_return() {
    let mut book = TestLedger::practising();
    let id = book.start(DrillKind::Switch, "shop");
    book.carry_out("web=uu");
    let freeze = book.freeze(true);
    book.log(vec![freeze]);
    book.pass(secs(600));
    assert_eq!((book.drilled(id).state, book.drilled(id).missed), (drill::State::Away, 0));
    let drain = book.drain("east", true);
    let thaw = book.freeze(false);
    book.log(vec![drain, thaw]);
    assert_eq!((book.drilled(id).state, book.drilled(id).missed), (drill::State::Away, 1));
    let undrain = book.drain("east", false);
    book.log(vec![undrain]);
    book.pass(drill::limits::HOME_PAUSE);
    assert_eq!(book.drilled(id).state, drill::State::Returning);
}

#[test]
fn aborted_drill_leaves_group_on_original_plane() {
    // Abort before the group has moved.
    let mut book = TestLedger::practising();
    let id = book.start(DrillKind::Switch, "shop");
    let abort = abort_command(&mut book, id);
    assert_eq!(book.settle(abort), Outcome::Done {});
    assert_eq!(book.verdict(id), (Some(Verdict::Interrupted), "aborted by bob: enough"));
    assert_eq!(book.on("shop"), "east");
    // Abort while the group is on the standby plane.
    let id = book.start(DrillKind::Switch, "shop");
    book.carry_out("web=uu");
    let abort = abort_command(&mut book, id);
    book.settle(abort);
    assert_eq!(book.drilled(id).state, drill::State::Returning);
    book.carry_out("web=uu");
    assert_eq!(book.verdict(id), (Some(Verdict::Interrupted), "aborted by bob: enough"));
    assert_eq!(book.on("shop"), "east");
    let abort = abort_command(&mut book, id);
    assert_eq!(book.settle(abort), Outcome::Refused(RefusalReason::DrillEnded(id)));
    let none = DrillId { index: 1, nth: 9 };
    let abort = abort_command(&mut book, none);
    assert_eq!(book.settle(abort), Outcome::Refused(RefusalReason::NoSuchDrill(none)));
}

#[test]
fn outage_drill_needs_quorum_and_does_not_count_as_real_outage() {
    let mut book = TestLedger::practising();
    let id = book.start(DrillKind::Outage, "shop");
    assert_eq!(book.ledger.rehearsed(&group("shop")), Some(id));
    assert_eq!(book.ledger.rehearsed(&group("mail")), None);
    let round = book.ask("shop");
    assert!(!refused(&book.decide(round, "shop", "west")).is_empty(), "nobody has voted");
    book.all_vote(round, "web=uu");
    assert_eq!(refused(&book.decide(round, "shop", "west")), Vec::<&RefusalReason>::new());
    let away = carry_out_on(&mut book, round);
    let record = &book.ledger.switchovers()[&away];
    assert_eq!((record.kind, record.drill), (Kind::Automatic, Some(id)));
    assert!(record.cause.legacy().contains("an outage is rehearsed"), "{}", record.cause);
    let state = &book.ledger.groups()[&group("shop")];
    assert!(state.automatic.is_empty(), "it takes nothing of the budget");
    assert!(!state.cut, "connections to a plane that is well are not cut");
    assert_eq!(book.ledger.rehearsed(&group("shop")), None, "west does not count as out");
    book.pass(secs(60));
    book.carry_out("web=uu");
    assert_eq!((book.verdict(id).0, book.on("shop").as_str()), (Some(Verdict::Succeeded), "east"));
}

#[test]
fn failover_needs_approval_unless_drill_requirement_is_met() {
    let mut is_drilled = cluster();
    let requirement = secs(30 * 24 * 3600);
    for group in is_drilled.groups.values_mut() {
        group.policy.license = Some(requirement);
    }
    assert_eq!(is_drilled.needs_ruleset(), 5);
    let mut book = TestLedger::with(is_drilled);
    book.log(vec![Command::Raise { ruleset: 5 }]);
    book.all_report("web=uu imap=uu");
    let decision = |book: &mut TestLedger| {
        let round = book.ask("shop");
        book.all_vote(round, "web=du");
        let decision = book.ledger.decision(&group("shop"), Evidence::Ballots(round));
        book.pass(secs(5));
        decision.expect("a group").word()
    };
    assert_eq!(decision(&mut book), "ask", "nobody has shown that moving works");
    let id = book.start(DrillKind::DryRun, "shop");
    assert_eq!((book.verdict(id).0, decision(&mut book)), (Some(Verdict::Succeeded), "ask"));
    let id = book.start(DrillKind::Switch, "shop");
    book.carry_out("web=uu");
    book.pass(secs(60));
    book.carry_out("web=uu");
    assert_eq!(book.verdict(id).0, Some(Verdict::Succeeded));
    let ended = book.drilled(id).ended.expect("it has ended").at.0;
    assert_eq!(decision(&mut book), "switch");
    book.at = ended;
    book.pass(requirement);
    assert!(book.ledger.licensed(&group("shop")));
    book.pass(Duration::from_millis(1));
    assert_eq!((book.ledger.licensed(&group("shop")), decision(&mut book)), (false, "ask"));
}

#[test]
fn real_outage_during_outage_drill_counts_as_real() {
    let mut book = TestLedger::practising();
    let id = book.start(DrillKind::Outage, "shop");
    let round = book.ask("shop");
    book.all_vote(round, "web=du");
    book.decide(round, "shop", "west");
    let last = &book.ledger.switchovers()[&book.last("shop").expect("a switchover")];
    assert_eq!((last.kind, last.drill), (Kind::Automatic, None));
    assert_eq!(book.verdict(id).0, Some(Verdict::Interrupted));
    assert_eq!(book.ledger.groups()[&group("shop")].automatic.len(), 1);
}

#[test]
fn freeze_ends_outage_drill_before_group_moves() {
    let mut book = TestLedger::practising();
    let id = book.start(DrillKind::Outage, "shop");
    let question = book.ask("shop");
    book.all_vote(question, "web=uu");
    // The freeze also applies to later commands of the same entry.
    let freeze = book.freeze(true);
    let moves = vec![book.to("shop", "west")];
    let applied = book.log(vec![freeze, Command::Decide { question, moves }]);
    assert_eq!((refused(&applied).len(), book.last("shop")), (1, None));
    assert_eq!(book.verdict(id), (Some(Verdict::Interrupted), "the group is frozen: release"));
}

#[test]
fn outage_drill_without_decision_times_out() {
    let mut book = TestLedger::practising();
    let id = book.start(DrillKind::Outage, "shop");
    book.pass(drill::limits::DECIDED_WITHIN - Duration::from_millis(1));
    assert_eq!(book.verdict(id).0, None);
    book.pass(Duration::from_millis(1));
    assert!(book.verdict(id).1.starts_with("nobody was moved"), "{:?}", book.verdict(id));
    let id = book.start(DrillKind::Outage, "shop");
    let abort = abort_command(&mut book, id);
    book.settle(abort);
    assert_eq!(book.verdict(id).0, Some(Verdict::Interrupted));
}

/// Like [`TestLedger::carry_out`], but uses the votes already cast in `question`.
fn carry_out_on(book: &mut TestLedger, round: QuestionId) -> SwitchoverId {
    let id = book.last("shop").expect("a switchover");
    for event in [Event::Route, Event::Verify, Event::Verified] {
        let step = advance(id, event, Some(round));
        assert_eq!(refused(&book.log(vec![step])), Vec::<&RefusalReason>::new(), "{event}");
    }
    id
}

/// Applies each kind of command of ruleset 5 from its golden file, and passes the name and bytes to
/// `each`. Setup commands have no golden file.
pub(super) fn story_5(mut each: impl FnMut(&str, Vec<u8>)) -> TestLedger {
    let mut book = TestLedger::new();
    let mut take = |book: &mut TestLedger, name: &str, command: Command| {
        let bytes = golden(&format!("{name}.json"), &book.entry(vec![command]));
        each(name, bytes.clone());
        let applied = book.log_bytes(&bytes);
        assert_eq!(refused(&applied), Vec::<&RefusalReason>::new(), "{name}");
        book.ledger.index()
    };
    take(&mut book, "raise-5", Command::Raise { ruleset: 5 });
    book.all_report("web=uu imap=uu");
    let command = book.drill_command(DrillKind::Switch, "shop");
    let index = take(&mut book, "drill", Command::Drill(command));
    let command = abort_command(&mut book, DrillId { index, nth: 0 });
    take(&mut book, "abort-drill", command);
    let command = book.drill_command(DrillKind::Outage, "mail");
    take(&mut book, "drill-outage", Command::Drill(command));
    let mut scheduled = cluster();
    scheduled.groups.get_mut(&group("shop")).expect("it is there").drill = Some(regular());
    book.configure(scheduled);
    let at =
        WallTime(book.ledger.groups()[&group("shop")].scheduled.expect("it has one").0 + 60_000);
    take(&mut book, "scheduled", Command::Scheduled { group: group("shop"), at, skip: None });
    let switchover = *book.ledger.switchovers().keys().next().expect("the drill's");
    let drill = *book.ledger.drills().live.values().next().expect("one goes on");
    take(&mut book, "cut-short", Command::CutShort { drill, why: "errors".into() });
    take(&mut book, "lost", Command::Lost { switchover, connections: 3 });
    book
}

#[test]
fn ruleset_5_snapshot_round_trips_and_keeps_drill_timer() {
    let book = story_5(|_, _| {});
    assert_eq!(book.ledger.drills().live.len(), 1);
    let bytes = golden("snapshot-5.json", &book.ledger.to_bytes());
    let ledger = Ledger::from_bytes(&bytes).expect("a golden snapshot");
    assert_eq!((&ledger, ledger.to_bytes()), (&book.ledger, bytes));
    assert!(ledger.next_timer().is_some(), "a rehearsed outage has its time");
}
