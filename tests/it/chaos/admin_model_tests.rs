//! Tests the sequential model of the admin API, by which the chaos suite checks linearizability, on
//! valid and invalid histories of requests.

use super::admin_model::*;
use super::linear::Timed;

fn timed(call: u64, answer: impl Into<Option<u64>>, op: GroupOp) -> Timed<GroupOp> {
    let words = format!("{op:?}");
    Timed { call, answer: answer.into(), op, words }
}

fn read(epoch: u64, plane: &str) -> GroupOp {
    GroupOp::Read { epoch, plane: plane.to_owned(), frozen: None }
}

fn switched(base: u64, to: &str, id: &str) -> GroupOp {
    GroupOp::Switched { base, to: to.to_owned(), id: id.to_owned() }
}

fn first() -> Group {
    Group { epoch: 1, frozen: None, pending: None }
}

/// Returns the records of a group that starts on east, moves to west by switchover `s1`, and
/// returns by `s2`.
fn truth() -> GroupRecords {
    let planes = [(1, "east"), (2, "west"), (3, "east")];
    let fate = |base, to: &str| SwitchoverOutcome { base, to: to.to_owned(), made: Some(base + 1) };
    GroupRecords {
        planes: planes.map(|(epoch, plane)| (epoch, plane.to_owned())).into(),
        switchovers: [("s1".to_owned(), fate(1, "west")), ("s2".to_owned(), fate(2, "east"))]
            .into(),
    }
}

#[test]
fn history_with_manual_and_automatic_switchovers_is_valid() {
    let history = [
        timed(0, 1, read(1, "east")),
        timed(2, 5, switched(1, "west", "s1")),
        timed(6, 7, read(1, "east")),
        timed(8, 9, read(2, "west")),
        timed(10, 11, GroupOp::Stale { base: 1 }),
        timed(12, 13, GroupOp::There { base: 2, to: "west".to_owned() }),
        // The cluster made switchover `s2` on its own.
        timed(14, 15, read(3, "east")),
    ];
    assert_eq!(check_group(&truth(), &first(), &history), Ok(()));
}

#[test]
fn stale_read_is_caught() {
    let history = [timed(0, 1, read(3, "east")), timed(2, 3, read(2, "west"))];
    assert!(check_group(&truth(), &first(), &history).unwrap_err().contains("no order"));
    let wrong = [timed(0, 1, read(2, "east"))];
    assert!(check_group(&truth(), &first(), &wrong).is_err(), "an epoch has one plane");
}

#[test]
fn lost_acknowledged_switch_is_caught() {
    let history = [timed(2, 5, switched(3, "west", "s3"))];
    let output = check_group(&truth(), &first(), &history).unwrap_err();
    assert!(output.contains("lost"), "{output}");
}

#[test]
fn two_successes_of_one_compare_and_set_are_caught() {
    let mut both = truth();
    let fate = SwitchoverOutcome { base: 1, to: "west".to_owned(), made: Some(2) };
    both.switchovers.insert("s9".to_owned(), fate.clone());
    assert!(check_group(&both, &first(), &[]).unwrap_err().contains("both made"));
    // Also caught if the record of the second switchover says that it had no effect.
    both.switchovers.insert("s9".to_owned(), SwitchoverOutcome { made: None, ..fate });
    let history = [
        timed(0, 1, switched(1, "west", "s1")),
        timed(2, 3, read(2, "west")),
        timed(4, 5, switched(1, "west", "s9")),
    ];
    assert!(check_group(&both, &first(), &history).unwrap_err().contains("no order"));
    // No switchover may be accepted while another is in progress.
    let history = [timed(0, 1, switched(1, "west", "s1")), timed(2, 3, switched(1, "west", "s9"))];
    assert!(check_group(&both, &first(), &history).is_err());
    // Valid if the first switchover ended without effect before the second was requested.
    let history = [timed(0, 1, switched(1, "west", "s9")), timed(2, 3, switched(1, "west", "s1"))];
    assert_eq!(check_group(&both, &first(), &history), Ok(()));
}

#[test]
fn route_change_before_its_request_is_caught() {
    let history = [timed(0, 1, read(2, "west")), timed(2, 3, switched(1, "west", "s1"))];
    assert!(check_group(&truth(), &first(), &history).is_err());
}

#[test]
fn freeze_is_checked_as_a_separate_register() {
    let freeze = |why: &str| GroupOp::Freeze { reason: Some(why.to_owned()) };
    let seen = |why: &str| GroupOp::Read {
        epoch: 1,
        plane: "east".to_owned(),
        frozen: Some(why.to_owned()),
    };
    let good = [
        timed(0, 1, freeze("a")),
        timed(2, None, freeze("b")),
        timed(3, 4, seen("a")),
        timed(5, 6, seen("b")),
        timed(7, 8, GroupOp::Freeze { reason: None }),
        timed(9, 10, read(1, "east")),
    ];
    assert_eq!(check_group(&truth(), &first(), &good), Ok(()));
    let bad = [timed(0, 1, freeze("a")), timed(2, 3, read(1, "east"))];
    assert!(check_group(&truth(), &first(), &bad).is_err());
}

#[test]
fn acknowledged_drain_must_be_visible_to_reads() {
    let timed = |call, op: DrainOp| {
        let words = format!("{op:?}");
        Timed { call, answer: Some(call + 1), op, words }
    };
    let on = || Some("works".to_owned());
    let good = [timed(0, DrainOp::Set(on())), timed(2, DrainOp::Read(on()))];
    assert_eq!(check_drain(&good), Ok(()));
    let bad = [timed(0, DrainOp::Set(on())), timed(2, DrainOp::Read(None))];
    assert!(check_drain(&bad).is_err());
}
