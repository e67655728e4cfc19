//! Tests that the linearizability checker accepts valid histories and catches each kind of
//! violation.

use super::linear::*;

/// The model of a single read/write register.
struct Register;

#[derive(Clone, Copy, Debug)]
enum Op {
    Read(u8),
    Write(u8),
}

impl Model for Register {
    type State = u8;
    type Op = Op;

    fn step(&self, state: &u8, op: &Op) -> Option<u8> {
        match op {
            Op::Read(value) => (value == state).then_some(*state),
            Op::Write(value) => Some(*value),
        }
    }

    fn by_itself(&self, _: &u8) -> Vec<u8> {
        Vec::new()
    }
}

fn timed(call: u64, answer: impl Into<Option<u64>>, op: Op) -> Timed<Op> {
    Timed { call, answer: answer.into(), op, words: format!("{op:?}") }
}

#[test]
fn overlapping_operations_may_take_effect_in_either_order() {
    let history = [
        timed(0, 10, Op::Write(1)),
        timed(5, 15, Op::Write(2)),
        timed(16, 17, Op::Read(1)),
        timed(1, 9, Op::Read(0)),
    ];
    assert_eq!(check(&Register, 0, &history), Ok(()));
}

#[test]
fn stale_read_is_named_in_the_error() {
    let history = [timed(0, 1, Op::Write(1)), timed(2, 3, Op::Read(0))];
    let output = check(&Register, 0, &history).unwrap_err();
    assert!(output.contains("after 1 of 2") && output.contains("Read(0)"), "{output}");
}

#[test]
fn readers_must_agree_on_order_of_concurrent_writes() {
    let both = |second: [u8; 2]| {
        [
            timed(0, 100, Op::Write(1)),
            timed(0, 100, Op::Write(2)),
            timed(10, 20, Op::Read(1)),
            timed(30, 40, Op::Read(2)),
            timed(10, 20, Op::Read(second[0])),
            timed(30, 40, Op::Read(second[1])),
        ]
    };
    assert_eq!(check(&Register, 0, &both([1, 2])), Ok(()));
    assert!(check(&Register, 0, &both([2, 1])).is_err());
}

#[test]
fn write_with_unknown_outcome_applies_after_its_call_or_never() {
    let unknown = timed(10, None, Op::Write(7));
    let late = [unknown.clone(), timed(20, 21, Op::Read(0)), timed(90, 91, Op::Read(7))];
    assert_eq!(check(&Register, 0, &late), Ok(()));
    let never = [unknown.clone(), timed(20, 21, Op::Read(0))];
    assert_eq!(check(&Register, 0, &never), Ok(()));
    let early = [unknown.clone(), timed(5, 6, Op::Read(7))];
    assert!(check(&Register, 0, &early).is_err());
    let twice = [unknown, timed(20, 21, Op::Read(7)), timed(22, 23, Op::Read(0))];
    assert!(check(&Register, 0, &twice).is_err());
}

#[test]
fn long_history_with_lost_responses_stays_within_search_limit() {
    let mut history = Vec::new();
    for at in 0..2_000_u64 {
        let value = u8::try_from(at / 2 % 200).expect("small");
        let op = if at % 2 == 0 { Op::Write(value) } else { Op::Read(value) };
        history.push(timed(at * 10, at * 10 + 9, op));
        if at % 100 == 1 {
            history.push(timed(at * 10, None, Op::Write(250)));
        }
    }
    assert_eq!(check(&Register, 0, &history), Ok(()));
}
