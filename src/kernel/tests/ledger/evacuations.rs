//! Tests of evacuations: all groups leave a plane, a limited number at a time, and the result for
//! each group is recorded.

use biplane_kernel::shift::StepComparisonResult;
use biplane_model::EvacuationId;

use super::golden::golden;
use super::*;

pub(super) fn evacuate_command(book: &mut TestLedger, at_once: u32) -> EvacuateCommand {
    book.counter += 1;
    let request = key(1, book.counter);
    let by = "ann".to_owned();
    EvacuateCommand {
        request,
        by,
        plane: plane("east"),
        at_once,
        watch_ms: None,
        reason: "fire".to_owned(),
    }
}

fn evacuate(book: &mut TestLedger, at_once: u32) -> EvacuationId {
    let command = evacuate_command(book, at_once);
    match book.settle(Command::Evacuate(command)) {
        Outcome::Evacuation(id) => id,
        other => panic!("{other:?}"),
    }
}

fn abort_evacuation_command(book: &mut TestLedger) -> Command {
    book.counter += 1;
    let request = key(1, book.counter);
    let by = "bob".to_owned();
    let reason = "no fire".to_owned();
    Command::AbortEvacuation(AbortEvacuationCommand { request, by, back: false, reason })
}

fn evacuation_of(book: &TestLedger, id: EvacuationId) -> &Evacuation {
    &book.ledger.evacuations()[&id]
}

/// Drives a group's switchover to its end, as a leader would.
pub(super) fn complete_switchover(book: &mut TestLedger, name: &str, output: &str) {
    let id = book.last(name).expect("a switchover");
    let round = book.ask(name);
    book.all_vote(round, output);
    book.log(vec![advance(id, Event::Route, Some(round))]);
    book.advance(id, Event::Verify);
    book.advance(id, Event::Verified);
}

pub(super) fn names<'a>(groups: impl IntoIterator<Item = &'a GroupName>) -> Vec<&'a str> {
    groups.into_iter().map(GroupName::as_str).collect()
}

#[test]
fn evacuation_moves_groups_in_turn_and_leaves_plane_excluded() {
    let mut book = TestLedger::practising();
    let id = evacuate(&mut book, 1);
    assert!(book.ledger.drained().contains_key(&plane("east")));
    assert_eq!(names(evacuation_of(&book, id).moving.keys()), ["mail"]);
    assert_eq!(names(&evacuation_of(&book, id).waiting), ["shop"], "one at a time");
    complete_switchover(&mut book, "mail", "imap=uu");
    assert_eq!(names(evacuation_of(&book, id).moving.keys()), ["shop"]);
    complete_switchover(&mut book, "shop", "web=uu");
    let over = evacuation_of(&book, id);
    assert!(over.ended.is_some() && over.left.is_empty(), "{over:?}");
    assert_eq!(names(&over.moved), ["mail", "shop"]);
    assert_eq!((book.on("mail"), book.on("shop")), ("west".to_owned(), "west".to_owned()));
    assert!(book.ledger.drained().contains_key(&plane("east")));
    let last = book.last("shop").expect("it moved");
    assert_eq!(book.ledger.switchovers()[&last].evacuation, Some(id));
    let again = evacuate(&mut book, 1);
    assert!(evacuation_of(&book, again).ended.is_some(), "nobody is there any more");
}

#[test]
fn group_that_cannot_move_is_recorded_and_does_not_block_evacuation() {
    let mut book = TestLedger::practising();
    let drain = book.drain("west", true);
    book.log(vec![drain]);
    let id = evacuate(&mut book, 5);
    let over = evacuation_of(&book, id);
    assert!(over.ended.is_some() && over.moved.is_empty());
    assert!(over.left[&group("shop")].legacy().contains("drained"), "{:?}", over.left);
}

#[test]
fn group_with_stuck_switchover_does_not_count_as_evacuated() {
    let mut book = TestLedger::practising();
    let id = evacuate(&mut book, 5);
    let last = book.last("shop").expect("a switchover");
    let round = book.ask("shop");
    book.all_vote(round, "web=uu");
    book.log(vec![advance(last, Event::Route, Some(round))]);
    book.advance(last, Event::Verify);
    book.advance(last, Event::Strand);
    assert!(evacuation_of(&book, id).left[&group("shop")].legacy().contains("a person has to act"));
}

#[test]
fn second_evacuation_is_refused_and_abort_starts_no_more_moves() {
    let mut book = TestLedger::practising();
    let id = evacuate(&mut book, 1);
    let second = evacuate_command(&mut book, 1);
    assert_eq!(
        book.settle(Command::Evacuate(second)),
        Outcome::Refused(RefusalReason::Evacuating(id))
    );
    let abort = abort_evacuation_command(&mut book);
    assert_eq!(book.settle(abort), Outcome::Done {});
    assert!(evacuation_of(&book, id).ended.is_none(), "mail is on its way");
    complete_switchover(&mut book, "mail", "imap=uu");
    let over = evacuation_of(&book, id);
    assert_eq!((names(&over.moved), over.ended.is_some()), (vec!["mail"], true));
    assert!(over.left[&group("shop")].legacy().contains("aborted by bob: no fire"));
    let abort = abort_evacuation_command(&mut book);
    assert_eq!(book.settle(abort), Outcome::Refused(RefusalReason::NoEvacuation));
}

#[test]
fn evacuation_waits_for_switchover_in_progress() {
    let mut book = TestLedger::practising();
    book.switch(Kind::Planned, "mail", "west");
    let id = evacuate(&mut book, 5);
    assert_eq!(names(evacuation_of(&book, id).moving.keys()), ["mail", "shop"]);
    // The earlier switchover is abandoned, so the evacuation starts its own.
    let other = book.last("mail").expect("it was ordered");
    book.advance(other, Event::Abandon);
    assert_ne!(book.last("mail"), Some(other));
    complete_switchover(&mut book, "mail", "imap=uu");
    complete_switchover(&mut book, "shop", "web=uu");
    assert_eq!(names(&evacuation_of(&book, id).moved), ["mail", "shop"]);
}

#[test]
fn evacuation_concurrency_and_history_are_bounded() {
    let all: Vec<String> = (0..=limits::EVACUATED_AT_ONCE).map(|n| format!("g-{n}")).collect();
    let mut cluster = cluster();
    for name in &all {
        cluster.services.insert(service(name), cluster.services[&service("web")].clone());
        cluster.groups.insert(group(name), settings(&[name]));
    }
    let mut book = TestLedger::with(cluster);
    book.log(vec![Command::Raise { ruleset: 5 }]);
    let first = evacuate(&mut book, u32::MAX);
    assert_eq!(evacuation_of(&book, first).moving.len(), 500);
    let mut book = TestLedger::practising();
    let drain = book.drain("west", true);
    book.log(vec![drain]);
    let first = evacuate(&mut book, 1);
    for _ in 1..limits::EVACUATIONS_KEPT {
        evacuate(&mut book, 1);
    }
    assert!(book.ledger.evacuations().contains_key(&first));
    evacuate(&mut book, 1);
    assert_eq!(book.ledger.evacuations().len(), limits::EVACUATIONS_KEPT);
    assert!(!book.ledger.evacuations().contains_key(&first));
}

/// Applies each evacuation command from its golden file, and passes the name and bytes to `each`.
pub(super) fn story_of_evacuations(mut each: impl FnMut(&str, Vec<u8>)) {
    let mut book = TestLedger::practising();
    let mut take = |book: &mut TestLedger, name: &str, command: Command| {
        let bytes = golden(&format!("{name}.json"), &book.entry(vec![command]));
        each(name, bytes.clone());
        assert_eq!(refused(&book.log_bytes(&bytes)), Vec::<&RefusalReason>::new(), "{name}");
    };
    let command = evacuate_command(&mut book, 1);
    take(&mut book, "evacuate", Command::Evacuate(command));
    let command = abort_evacuation_command(&mut book);
    take(&mut book, "abort-evacuation", command);
    let bytes = golden("snapshot-evacuation.json", &book.ledger.to_bytes());
    let ledger = Ledger::from_bytes(&bytes).expect("a golden snapshot");
    assert_eq!((&ledger, ledger.to_bytes()), (&book.ledger, bytes));
}

#[test]
fn evacuation_moves_shifted_users_back_unless_group_is_frozen() {
    for frozen in [false, true] {
        let mut book = TestLedger::practising();
        book.log(vec![Command::Raise { ruleset: 7 }]);
        let Outcome::Shift(shift) = ({
            let command = book.shift_command("shop");
            book.settle(Command::Shift(command))
        }) else {
            panic!("a shift")
        };
        book.compare(shift, StepComparisonResult::Fit, 60);
        if frozen {
            let freeze = book.freeze(true);
            book.log(vec![freeze]);
        }
        let command = EvacuateCommand { plane: plane("west"), ..evacuate_command(&mut book, 10) };
        let Outcome::Evacuation(id) = book.settle(Command::Evacuate(command)) else {
            panic!("an evacuation")
        };
        assert_eq!(
            evacuation_of(&book, id).ended.is_some(),
            frozen,
            "{:?}",
            evacuation_of(&book, id)
        );
        book.pass(secs(10));
        book.pass(secs(1));
        let over = evacuation_of(&book, id);
        assert!(over.ended.is_some(), "{over:?}");
        let named = if frozen { names(over.left.keys()) } else { names(&over.moved) };
        assert_eq!(named, ["shop"]);
    }
}
