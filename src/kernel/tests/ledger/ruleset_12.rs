//! Tests of ruleset 12, which stores the result of path verification, adds two alarms about paths,
//! remembers renamed and removed groups and changed checks, and can set the wall time back.

use biplane_model::{Verification, VerificationResult, reasons};

use super::golden::golden;
use super::succession::{checking, shop_as};
use super::*;

/// Applies a command, and adds its entry to `written`.
fn append(book: &mut TestLedger, written: &mut Vec<u8>, command: Command) {
    let entry = book.entry(vec![command]);
    book.ledger.apply(book.ledger.index() + 1, 1, &entry);
    written.extend(entry.into_iter().chain(*b"\n"));
}

fn rewind_by_a_day(book: &TestLedger) -> Command {
    Command::RewindTime { to: WallTime(book.ledger.wall().0 - 86_400_000) }
}

pub(super) fn story_of_rewinds(mut each: impl FnMut(&str, Vec<u8>)) {
    let (mut book, _) = broken_switchover(12);
    let bytes = golden("rewind-time.json", &book.entry(vec![rewind_by_a_day(&book)]));
    each("rewind-time", bytes.clone());
    book.ledger.apply(book.ledger.index() + 1, 1, &bytes);
    assert!(testing::has_rewind(&book.ledger));
}

/// Logs a forced switchover that ends with a broken path, and from ruleset 12 on an alarm about it.
/// Returns the ledger and its log.
fn broken_switchover(ruleset: u32) -> (TestLedger, Vec<u8>) {
    let mut book = TestLedger::empty();
    let mut written = Vec::new();
    let mut log = |book: &mut TestLedger, command| append(book, &mut written, command);
    log(&mut book, Command::Raise { ruleset });
    log(&mut book, Command::Configure(Box::new(cluster())));
    let switch = book.switch_command(Kind::Forced, "shop", "west");
    log(&mut book, Command::Switch(switch));
    let id = book.last("shop").unwrap();
    for event in [Event::Precheck, Event::Route, Event::Verify] {
        log(&mut book, advance(id, event, None));
    }
    let broken = vec![reasons::path_unreachable(
        &reasons::gateway(&"edge-1"),
        &"west",
        &"10.0.0.2:8",
        &"connection refused",
    )];
    let text = reasons::users_cut_off(&"shop", &"west", &broken);
    let verification =
        Verification { result: VerificationResult::Broken, broken, ..Verification::default() };
    log(
        &mut book,
        Command::Advance {
            switchover: id,
            event: Event::Verified,
            question: None,
            proof: None,
            converging: Vec::new(),
            note: reasons::route_broken(&"west", &verification.broken),
            verification: Some(verification.into()),
        },
    );
    if ruleset >= 12 {
        let raised = vec![Condition { text, ..condition(AlarmKind::PathBroken, "shop") }];
        log(&mut book, Command::Alarms { raised, cleared: Vec::new() });
    }
    (book, written)
}

#[test]
fn verification_is_stored_only_from_ruleset_12() {
    for (ruleset, step, stored) in [(11, "verified", false), (12, "broken", true)] {
        let (book, _) = broken_switchover(ruleset);
        let record = book.ledger.switchovers().values().next().unwrap();
        assert_eq!((record.state, record.impact.verification.is_some()), (State::Done, stored));
        assert_eq!(record.done_step().unwrap().step, step);
    }
}

#[test]
fn golden_log_of_ruleset_12_ends_in_its_golden_snapshot() {
    let (mut book, mut written) = broken_switchover(12);
    let mut changed = shop_as("store", true, checking(80));
    changed.groups.remove("mail");
    changed.zones.remove("mail.test");
    let change = Command::Reconfigure(book.config_command(1, changed));
    for command in [change, rewind_by_a_day(&book)] {
        append(&mut book, &mut written, command);
    }
    assert!(!testing::removed_groups(&book.ledger).is_empty());
    assert!(testing::has_unproven_checks(&book.ledger) && testing::has_rewind(&book.ledger));
    assert_eq!(golden("ruleset-12.log", &written), written);
    let snapshot = golden("snapshot-12.json", &book.ledger.to_bytes());
    assert_eq!(snapshot, book.ledger.to_bytes());
    assert_eq!(Ledger::from_bytes(&snapshot), Ok(book.ledger));
}
