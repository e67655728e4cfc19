//! Tests the client statistics of the comparison with other products (`tests/campaigns/peers`). The
//! comparison needs root and takes minutes, but its statistics can be tested alone.

#[path = "../campaigns/peers/figures.rs"]
mod figures;

use figures::{Figures, Request, judge};

/// Nanoseconds per millisecond.
const MS: u64 = 1_000_000;

/// Returns the requests of a client that sends one every 10 ms from `from_ms` to `to_ms`. `plane`
/// responds after 1 ms, and with `None` the requests fail.
fn asks(client: usize, from_ms: u64, to_ms: u64, plane: Option<usize>) -> Vec<Request> {
    let at = (from_ms..to_ms).step_by(10).map(|ms| ms * MS);
    let ask = |asked| Request { client, asked, answer: plane.map(|plane| (asked + MS, plane)) };
    at.map(ask).collect()
}

fn judged(requests: &[Vec<Request>]) -> Figures {
    judge(&requests.concat(), 0, 1_000 * MS, 0)
}

#[test]
fn clients_that_move_together_count_no_time_on_both_planes() {
    let stayed = judged(&[asks(0, 0, 1_000, Some(0)), asks(1, 0, 1_000, Some(0))]);
    assert_eq!(stayed, Figures { requests: 200, idle_ms: 10, ..Figures::default() });
    // Both clients move to the other plane between two requests, and later move back.
    let moved = |client| {
        [
            asks(client, 0, 400, Some(0)),
            asks(client, 400, 700, Some(1)),
            asks(client, 700, 1_000, Some(0)),
        ]
        .concat()
    };
    let figures = judged(&[moved(0), moved(1)]);
    assert_eq!((figures.elsewhere, figures.both_ms, figures.failed), (60, 0, 0));
}

#[test]
fn time_with_clients_on_both_planes_is_counted_in_milliseconds() {
    let second = [asks(1, 0, 500, Some(0)), asks(1, 500, 1_000, Some(1))].concat();
    let figures = judged(&[asks(0, 0, 1_000, Some(0)), second]);
    assert_eq!((figures.elsewhere, figures.both_ms), (50, 490));
    let once = asks(1, 500, 510, Some(1));
    assert_eq!(judged(&[asks(0, 0, 1_000, Some(0)), once]).both_ms, 1);
}

#[test]
fn outage_is_reported_for_worst_and_best_client() {
    let second = [asks(1, 0, 300, Some(0)), asks(1, 300, 800, None), asks(1, 800, 1_000, Some(0))];
    let figures = judged(&[asks(0, 0, 1_000, Some(0)), second.concat()]);
    assert_eq!((figures.failed, figures.worst_ms, figures.best_ms), (50, 510, 0));
}
