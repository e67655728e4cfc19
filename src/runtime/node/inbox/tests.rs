//! Tests of how the inbox orders, merges and refuses inputs.
//!
//! The inbox is the kernel's input queue, with one bounded lane per kind of input. A receipt
//! reports how a disk write or an external action ended.

use std::time::Instant;

use biplane_kernel::controller::{Action, EffectId, RequestId};
use biplane_model::{Incarnation, MemberId, Moment, PlaneName, ProbeId, ServiceName};
use bytes::Bytes;

use super::*;

const PATIENCE: Duration = Duration::from_secs(20);

fn frame(bytes: usize) -> Input {
    Input::Peer { from: MemberId(2), frame: Bytes::from(vec![0; bytes]) }
}

fn request(id: u64) -> ClientRequest {
    ClientRequest::new(RequestId(id), "ann".to_owned(), Action::Read)
}

fn hint(route: &str) -> DataPlaneHint {
    DataPlaneHint {
        gateway: GatewayName::new("g").unwrap(),
        route: ServiceName::new(route).unwrap(),
        plane: PlaneName::new("east").unwrap(),
    }
}

fn result(id: u64) -> ProbeResult {
    let began = Moment::ZERO;
    let timings = Default::default();
    ProbeResult { id: ProbeId(id), began, outcome: Ok(()), timings }
}

fn take(inbox: &Inbox) -> Input {
    match inbox.take(Duration::ZERO) {
        InboxPoll::Input(input) => input,
        other => panic!("no input: {other:?}"),
    }
}

#[tokio::test]
async fn wall_clock_comes_first_and_disk_receipts_are_merged() {
    let inbox = Inbox::new();
    inbox.peer(frame(1)).await;
    inbox.persisted(1);
    inbox.persisted(3);
    inbox.persisted(2);
    inbox.stopping();
    inbox.wall_clock(WallTime(1));
    inbox.wall_clock(WallTime(2));
    assert_eq!(take(&inbox), Input::WallClock(WallTime(2)));
    assert_eq!(take(&inbox), Input::Persisted { number: 3 });
    assert_eq!(take(&inbox), Input::Stopping);
    assert_eq!(take(&inbox), frame(1));
    assert_eq!(inbox.take(Duration::ZERO), InboxPoll::Nothing);
}

#[tokio::test]
async fn flood_in_one_lane_does_not_starve_the_others() {
    let inbox = Inbox::new();
    for _ in 0..100 {
        inbox.peer(frame(1)).await;
    }
    inbox.probed(result(1)).await;
    assert!(inbox.request(request(1)));
    let first: Vec<Input> = (0..PEER_INPUTS_IN_ROW + 2).map(|_| take(&inbox)).collect();
    assert!(first[..PEER_INPUTS_IN_ROW].iter().all(|input| *input == frame(1)));
    assert!(first.contains(&Input::Probed(result(1))), "{first:?}");
    assert!(first.contains(&Input::Request(request(1))), "{first:?}");
}

#[tokio::test]
async fn waiting_probe_results_share_an_input_up_to_the_limit() {
    let inbox = Inbox::new();
    let last = PROBES_IN_TURN as u64;
    inbox.probed_many((0..=last).map(result)).await;
    assert_eq!(take(&inbox), Input::ProbedMany((0..last).map(result).collect()));
    assert_eq!(take(&inbox), Input::Probed(result(last)));
}

#[tokio::test]
async fn kernel_is_behind_until_it_has_emptied_the_inbox() {
    let inbox = Inbox::new();
    for _ in 0..3 {
        inbox.peer(frame(1)).await;
    }
    take(&inbox);
    let pause = Duration::from_millis(5);
    tokio::time::sleep(pause).await;
    take(&inbox);
    assert!(inbox.take_longest_behind() >= pause);
    take(&inbox);
    assert!(inbox.take_longest_behind() >= pause, "it ended since the last reading");
    assert_eq!(inbox.take_longest_behind(), Duration::ZERO);
}

#[tokio::test]
async fn full_peer_lane_blocks_producer_until_there_is_space() {
    let inbox = Inbox::new();
    for _ in 0..PEER_INPUTS {
        inbox.peer(frame(1)).await;
    }
    let source = tokio::spawn({
        let inbox = inbox.clone();
        async move { inbox.peer(frame(2)).await }
    });
    for _ in 0..10 {
        tokio::task::yield_now().await;
    }
    assert!(!source.is_finished(), "it must wait");
    take(&inbox);
    tokio::time::timeout(PATIENCE, source).await.expect("room was told").unwrap();
}

#[tokio::test]
async fn peer_lane_is_bounded_by_bytes_but_accepts_one_oversized_frame() {
    let inbox = Inbox::new();
    inbox.peer(frame(PEER_BYTES + 1)).await;
    let source = tokio::spawn({
        let inbox = inbox.clone();
        async move { inbox.peer(frame(1)).await }
    });
    for _ in 0..10 {
        tokio::task::yield_now().await;
    }
    assert!(!source.is_finished(), "it must wait");
    take(&inbox);
    tokio::time::timeout(PATIENCE, source).await.expect("room was told").unwrap();
    assert_eq!(take(&inbox), frame(1));
}

#[test]
fn requests_hints_and_gateways_are_refused_when_there_are_too_many() {
    let inbox = Inbox::new();
    let requests = (0..2 * REQUEST_INPUTS as u64).filter(|id| inbox.request(request(*id))).count();
    assert_eq!(requests, REQUEST_INPUTS);
    let hints = (0..2 * HINT_INPUTS).filter(|i| inbox.hint(hint(&format!("r{i}")))).count();
    assert_eq!(hints, HINT_INPUTS);
    let report = |i: usize| GatewayReport {
        gateway: GatewayName::new(&format!("g{i}")).unwrap(),
        incarnation: Incarnation(1),
        groups: BTreeMap::new(),
        connections_failed: 0,
        lost: BTreeMap::new(),
        traffic: BTreeMap::new(),
        users: BTreeMap::new(),
        served: BTreeMap::new(),
        credential: None,
        drained: BTreeMap::new(),
    };
    let reports = (0..2 * GATEWAY_INPUTS).filter(|i| inbox.gateway(report(*i))).count();
    assert_eq!(reports, GATEWAY_INPUTS);
    assert!(inbox.gateway(report(0)), "one that waits already is replaced");
}

#[test]
fn reports_of_two_processes_with_one_name_are_both_delivered() {
    let inbox = Inbox::new();
    let report = |process| GatewayReport {
        gateway: GatewayName::new("lb").unwrap(),
        incarnation: Incarnation(process),
        groups: BTreeMap::new(),
        connections_failed: 0,
        lost: BTreeMap::new(),
        traffic: BTreeMap::new(),
        users: BTreeMap::new(),
        served: BTreeMap::new(),
        credential: None,
        drained: BTreeMap::new(),
    };
    assert!(inbox.gateway(report(1)) && inbox.gateway(report(2)));
    assert_eq!(take(&inbox), Input::Gateway(report(1)));
    assert_eq!(take(&inbox), Input::Gateway(report(2)));
}

#[test]
fn duplicate_hint_is_queued_once() {
    let inbox = Inbox::new();
    assert!(inbox.hint(hint("shop")) && inbox.hint(hint("shop")));
    assert_eq!(take(&inbox), Input::Hint(hint("shop")));
    assert_eq!(inbox.take(Duration::ZERO), InboxPoll::Nothing);
}

#[test]
fn input_or_close_wakes_blocked_take() {
    let inbox = Inbox::new();
    let other = inbox.clone();
    let start = Instant::now();
    let waiter = std::thread::spawn(move || (other.take(PATIENCE), other.take(PATIENCE)));
    inbox.persisted(7);
    while !inbox.lock().is_empty() {
        std::thread::yield_now();
    }
    inbox.close();
    let (first, second) = waiter.join().unwrap();
    assert_eq!(first, InboxPoll::Input(Input::Persisted { number: 7 }));
    assert_eq!(second, InboxPoll::Closed);
    assert!(start.elapsed() < PATIENCE);
}

#[test]
fn take_times_out_without_input() {
    assert_eq!(Inbox::new().take(Duration::from_millis(5)), InboxPoll::Nothing);
}

/// Asserts that `source` is blocked, and that it continues once an input is taken.
async fn waits_for_room(inbox: &Inbox, source: tokio::task::JoinHandle<()>) {
    for _ in 0..10 {
        tokio::task::yield_now().await;
    }
    assert!(!source.is_finished(), "it must wait");
    take(inbox);
    tokio::time::timeout(PATIENCE, source).await.expect("room was told").unwrap();
}

#[tokio::test]
async fn full_probe_and_receipt_lanes_block_producers() {
    let inbox = Inbox::new();
    for id in 0..PROBE_INPUTS as u64 {
        inbox.probed(result(id)).await;
    }
    let source = inbox.clone();
    let one_more = tokio::spawn(async move { source.probed(result(0)).await });
    waits_for_room(&inbox, one_more).await;

    let inbox = Inbox::new();
    let receipt = |id: u64| Receipt { id: EffectId(id), outcome: Err("late".to_owned()) };
    for id in 0..RECEIPT_INPUTS as u64 {
        inbox.receipt(receipt(id)).await;
    }
    let source = inbox.clone();
    let one_more = tokio::spawn(async move { source.receipt(receipt(0)).await });
    waits_for_room(&inbox, one_more).await;
}
