//! Tests of ruleset 12, which stores the result of path verification and adds two alarms about
//! paths.

use super::golden::golden;
use super::*;
use crate::domain::{Verification, VerificationResult, reasons};

/// Logs a forced switchover that ends with a broken path, and from ruleset 12 on an alarm about it.
/// Returns the ledger and its log.
fn broken_switchover(ruleset: u32) -> (TestLedger, Vec<u8>) {
    let mut book = TestLedger::empty();
    let mut written = Vec::new();
    let mut log = |book: &mut TestLedger, command| {
        let entry = book.entry(vec![command]);
        book.ledger.apply(book.ledger.index() + 1, 1, &entry);
        written.extend(entry.into_iter().chain([b'\n']));
    };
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
    if ruleset >= EVIDENCE_SINCE {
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
    let (book, written) = broken_switchover(12);
    assert_eq!(golden("ruleset-12.log", &written), written);
    let snapshot = golden("snapshot-12.json", &book.ledger.to_bytes());
    assert_eq!(snapshot, book.ledger.to_bytes());
    assert_eq!(Ledger::from_bytes(&snapshot), Ok(book.ledger));
}
