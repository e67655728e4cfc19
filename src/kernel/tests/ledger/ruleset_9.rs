//! Golden-file test of a log that begins under ruleset 8 and is upgraded to ruleset 9.

use biplane_model::reasons;

use super::golden::golden;
use super::*;

fn story() -> Vec<u8> {
    let mut book = TestLedger::empty();
    let mut log = Vec::new();
    let mut take = |make: &dyn Fn(&mut TestLedger) -> Command| {
        let command = make(&mut book);
        let entry = book.entry(vec![command]);
        assert!(refused(&book.log_bytes(&entry)).is_empty());
        log.extend(entry);
        log.push(b'\n');
        book.ledger.index()
    };
    take(&|_| Command::Raise { ruleset: 8 });
    take(&|_| Command::Configure(Box::new(cluster())));
    take(&|book| Command::Switch(book.switch_command(Kind::Forced, "mail", "west")));
    take(&|_| Command::Raise { ruleset: 9 });
    let why = reasons::suspected_by_leader;
    let index =
        take(&|_| Command::Question { groups: [group("shop")].into(), config: 1, why: why() });
    let question = QuestionId { term: 1, index };
    for observer in 1..=3 {
        take(&|book| book.ballot(question, observer, "web=du"));
    }
    let index = take(&|book| Command::Decide { question, moves: vec![book.to("shop", "west")] });
    let switchover = SwitchoverId { index, nth: 0 };
    for event in [Event::Route, Event::Verify] {
        take(&|_| advance(switchover, event, Some(question)));
    }
    take(&|_| Command::Advance {
        switchover,
        event: Event::Verified,
        question: None,
        proof: None,
        converging: vec![reasons::gateway(&"edge-1")],
        note: reasons::verified(&"west"),
        verification: None,
    });
    let alarm = Condition {
        text: reasons::budget_exhausted(&"shop"),
        ..condition(AlarmKind::Budget, "shop")
    };
    take(&|_| Command::Alarms { raised: vec![alarm.clone()], cleared: Vec::new() });
    take(&|book| book.freeze(true));
    take(&|book| book.drain("east", true));
    for kind in [Kind::Planned, Kind::Forced] {
        take(&|book| Command::Switch(book.switch_command(kind, "shop", "east")));
    }
    log
}

#[test]
fn golden_log_of_ruleset_9_ends_in_its_golden_snapshot() {
    let written = story();
    let log = golden("ruleset-9.log", &written);
    assert_eq!(log, written);
    let mut ledger = Ledger::default();
    for entry in log.trim_ascii_end().split(|byte| *byte == b'\n') {
        ledger.apply(ledger.index() + 1, 1, entry);
    }
    let kinds: Vec<_> = ledger.events().kept.iter().map(|event| event.text.kind()).collect();
    assert_eq!(kinds[..2], [None, Some("switchover_started")], "the older event stays text");
    let snapshot = golden("snapshot-9.json", &ledger.to_bytes());
    assert_eq!(snapshot, ledger.to_bytes());
    assert_eq!(Ledger::from_bytes(&snapshot), Ok(ledger));
}
