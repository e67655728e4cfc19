//! Tests of the bound on the loss while a crashed primary tries to start.

use super::*;

/// Returns the report of east's stopped server: without a guarantee before a start, with one after a start
/// that wrote nothing.
fn stopped(guarantee: Option<MaxLoss>) -> DatabaseReport {
    let replication = ReplicationReport {
        epoch: Epoch { generation: 1, counter: 1 },
        guarantee,
        history: String::new(),
        position: 0,
        lag_ms: None,
        age_ms: None,
        is_partial: false,
    };
    DatabaseReport { replication: Some(replication), ..server("east", DatabaseRole::Stopped, 100) }
}

fn restarting() -> TestLedger {
    let mut book = TestLedger::replicating(Rejoin::Ask);
    book.log(vec![Command::Raise { ruleset: 14 }]);
    assert_eq!(book.tell(stopped(None)), None);
    book
}

pub(in super::super) fn story_of_failed_restart(mut each: impl FnMut(&str, Vec<u8>)) {
    let mut book = restarting();
    let commands = [
        ("slow", Command::Slow { allowance_ms: 4_000 }),
        ("database-vouches", book.report_command(stopped(Some(FIVE_SECONDS)))),
    ];
    for (file, command) in commands {
        let bytes = golden(&format!("{file}.json"), &book.entry(vec![command]));
        each(file, bytes.clone());
        book.ledger.apply(book.ledger.index() + 1, 1, &bytes);
    }
    assert!(book.may_fence(None));
    assert_eq!(Ledger::from_bytes(&book.ledger.to_bytes()), Ok(book.ledger));
}

#[test]
fn failover_keeps_its_bound_after_any_number_of_failed_starts() {
    let mut book = restarting();
    for guarantee in [Some(FIVE_SECONDS), None, Some(FIVE_SECONDS)] {
        book.pass(secs(30));
        assert_eq!(book.tell(stopped(guarantee)), None);
    }
    let (id, fence) = book.fence_east(Kind::Forced);
    book.after_fence(fence, server("west", DatabaseRole::Standby, 95));
    assert!(book.promotes(id, fence));
    let data = book.ledger.switchovers()[&id].handover.data.clone().unwrap();
    assert_eq!(data.bound, Some(FIVE_SECONDS));
}

#[test]
fn start_that_a_fence_interrupts_must_be_vouched_for_before_the_promotion() {
    let mut book = restarting();
    let (id, fence) = book.fence_east(Kind::Forced);
    book.after_fence(fence, server("west", DatabaseRole::Standby, 95));
    assert!(!book.promotes(id, fence), "the server may have written");
    book.after_fence(fence, stopped(Some(FIVE_SECONDS)));
    assert!(book.promotes(id, fence));
}

#[test]
fn bound_does_not_return_after_the_server_has_run_alone() {
    let mut book = restarting();
    book.tell(primary(None, 30_000));
    book.tell(stopped(Some(FIVE_SECONDS)));
    assert!(!book.may_fence(None));
}
