//! Runs experiments on modelled traffic, and judges them once a second as the leader does.

use std::collections::BTreeMap;

use biplane_model::bits::next_splitmix;
use biplane_model::{GatewayName, Moment, PlaneName};

use super::{EAST, ERROR, WEST, attempt, name_of, read, route_to};
use crate::experiment::{Arm, Count, Observation, Plan, Proof, Results, judge, judge_further};
use crate::served::{self, Answer, Record};

/// The second at which the faults of the tests begin.
const ONSET: u64 = 10;
const MAX_ERRORS: u8 = 5;

/// An attempt, as the model of the planes sees it.
#[derive(Clone, Copy)]
struct Attempt {
    gateway: usize,
    client: u64,
    east: bool,
    /// Milliseconds since the onset.
    ms: u64,
    /// A random number below 100 that is the same for all attempts of a request.
    page: u64,
    /// A random number below 100 for this attempt.
    luck: u64,
}

struct Traffic {
    gateways: usize,
    clients: u64,
    /// Whether client 0 sends every other request.
    flood: bool,
    seconds: u64,
    /// The seconds after the onset before which no proof counts, as in a freeze.
    judged_from: u64,
}

const USUAL: Traffic =
    Traffic { gateways: 2, clients: 40, flood: false, seconds: 300, judged_from: 0 };

const fn fails(if_so: bool) -> Answer {
    if if_so { ERROR } else { Answer::Success }
}

/// Sends 50 requests a second through each gateway, half of them safe. Returns the seconds from
/// the onset until a proof, and the proof.
fn run(traffic: &Traffic, seed: u64, planes: impl Fn(Attempt) -> Answer) -> Option<(u64, Proof)> {
    let mut state = seed;
    let mut below = |bound: u64| next_splitmix(&mut state) % bound;
    let entry = route_to(EAST, 1);
    let start = |gateway| Record::new(&entry, seed << 8 | gateway << 4);
    let mut gateways: Vec<Record> = (0..traffic.gateways as u64).map(start).collect();
    for ms in (0..(ONSET + traffic.seconds) * 1_000).step_by(20) {
        let now = Moment::from_micros(ms * 1_000);
        for (gateway, record) in gateways.iter_mut().enumerate() {
            let client = if traffic.flood && below(2) == 0 { 0 } else { below(traffic.clients) };
            let (safe, page) = (below(2) == 0, below(100));
            let plan = if safe { record.plan(now, EAST) } else { Plan::default() };
            let mut request = served::Request {
                plan,
                is_write: !safe,
                is_from_proxy: traffic.clients == 1,
                ..read(&entry, client, 0)
            };
            let mut fails_on = |plane| {
                let east = plane == EAST;
                let answer = ms.checked_sub(ONSET * 1_000).map_or(Answer::Success, |ms| {
                    planes(Attempt { gateway, client, east, ms, page, luck: below(100) })
                });
                attempt(&mut request, plane, answer) == ERROR
            };
            if plan.arm == Some(Arm::There)
                || (fails_on(EAST) && safe && (!plan.control || fails_on(EAST)))
            {
                fails_on(WEST);
            }
            record.add(now, request, || name_of(0));
        }
        if ms % 1_000 == 0
            && ms / 1_000 >= ONSET + traffic.judged_from
            && let Some(proof) = judge(&observe(&mut gateways, now), MAX_ERRORS)
        {
            return Some((ms / 1_000 - ONSET, proof));
        }
    }
    None
}

fn observe(gateways: &mut [Record], now: Moment) -> BTreeMap<GatewayName, Observation> {
    let observed = gateways.iter_mut().enumerate().filter_map(|(number, record)| {
        let observation = record.observe(now).pop()?;
        Some((GatewayName::new(&format!("edge-{number}")).unwrap(), observation))
    });
    observed.collect()
}

fn assert_proven_within(seconds: u64, traffic: &Traffic, planes: impl Fn(Attempt) -> Answer) {
    for seed in 0..5 {
        let took = run(traffic, seed, &planes).map(|(took, _)| took);
        assert!(took.is_some_and(|took| took <= seconds), "seed {seed}: {took:?}");
    }
}

fn assert_never_proven(traffic: &Traffic, planes: impl Fn(Attempt) -> Answer) {
    for seed in 0..3 {
        assert_eq!(run(traffic, seed, &planes), None, "seed {seed}");
    }
}

#[test]
fn plane_that_fails_everybody_is_proven_within_three_seconds() {
    assert_proven_within(3, &USUAL, |it| fails(it.east));
    assert_proven_within(3, &Traffic { clients: 1, ..USUAL }, |it| fails(it.east));
}

#[test]
fn plane_that_fails_a_fifth_is_proven_by_request_page_or_client() {
    assert_proven_within(14, &USUAL, |it| fails(it.east && it.luck < 20));
    assert_proven_within(14, &USUAL, |it| fails(it.east && it.page < 20));
    assert_proven_within(14, &USUAL, |it| fails(it.east && it.client < 8));
}

#[test]
fn record_counts_retries_controls_and_samples() {
    let (_, proof) = run(&USUAL, 1, |it| fails(it.east)).unwrap();
    let [east, west] = ["east", "west"].map(|name| PlaneName::new(name).unwrap());
    let Results { here, there, retried, control } = proof.results;
    let expected = format!(
        "users fail on east: {0} of {0} requests that failed on east passed on west; 0 of {1} \
         passed on east again; in a random sample, {2} of {2} failed on east and 0 of {3} on west \
         (gateways: edge-0, edge-1)",
        retried.requests, control.requests, here.requests, there.requests
    );
    assert_eq!(proof.reason(&east, &west).to_string(), expected);
}

#[test]
fn fault_that_both_planes_share_proves_nothing() {
    for percent in [2, 10, 30, 100] {
        assert_never_proven(&USUAL, |it| fails(it.luck < percent));
    }
    assert_never_proven(&USUAL, |it| fails(it.page < 30));
    assert_never_proven(&USUAL, |it| fails(it.ms % 7_000 < 3_000));
    assert_never_proven(&USUAL, |it| fails(it.luck < 7 || it.ms % 40_000 > 30_000));
}

#[test]
fn plane_that_fails_other_requests_is_no_better() {
    assert_never_proven(&USUAL, |it| fails(if it.east { it.page < 20 } else { it.page >= 70 }));
}

#[test]
fn proof_ends_soon_after_the_other_plane_has_become_the_worse() {
    let planes =
        |it: Attempt| fails(if it.east { it.page < 35 } else { it.ms >= 20_000 && it.page >= 40 });
    assert_proven_within(10, &USUAL, planes);
    assert_never_proven(&Traffic { judged_from: 25, seconds: 60, ..USUAL }, planes);
}

#[test]
fn plane_that_answers_404_is_no_better() {
    assert_never_proven(&USUAL, |it| if it.east { fails(it.luck < 50) } else { Answer::Refusal });
}

#[test]
fn errors_below_the_threshold_or_for_a_moment_prove_nothing() {
    assert_never_proven(&USUAL, |it| fails(it.east && it.luck < 2));
    assert_never_proven(&USUAL, |it| fails(it.east && it.ms % 20_000 < 1_400));
}

#[test]
fn minority_of_gateways_proves_nothing() {
    assert_never_proven(&Traffic { gateways: 1, ..USUAL }, |it| fails(it.east));
    assert_never_proven(&USUAL, |it| fails((it.east && it.gateway == 0) || it.luck < 2));
    assert_never_proven(&Traffic { gateways: 4, ..USUAL }, |it| fails(it.east && it.gateway < 2));
    assert_proven_within(3, &Traffic { gateways: 3, ..USUAL }, |it| {
        fails(it.east && it.gateway < 2)
    });
}

#[test]
fn one_client_neither_causes_nor_prevents_a_proof() {
    let flood = Traffic { flood: true, ..USUAL };
    assert_never_proven(&flood, |it| fails((it.east && it.client == 0) || it.luck < 2));
    assert_proven_within(5, &flood, |it| fails(it.east || it.client == 0));
}

#[test]
fn twice_the_limit_is_proven_although_the_rate_dips() {
    assert_proven_within(45, &USUAL, |it| fails(it.east && it.luck < 10));
}

#[test]
fn trickle_of_users_at_a_second_gateway_prevents_no_proof() {
    let count = |requests, failed| Count { requests, failed, rejected: 0 };
    let (here, there) = (count(300, 36), count(300, 0));
    let results = Results { here, there, retried: count(50, 0), control: count(6, 6) };
    let (plane, epoch) = (PlaneName::new("east").unwrap(), route_to(EAST, 1).epoch);
    let busy = Observation { plane, epoch, recent: count(200, 24), failing_ms: 20_000, results };
    for (requests, is_proven) in [(12, true), (200, false)] {
        let (recent, results) = (count(requests, 0), Results::default());
        let other = Observation { recent, failing_ms: 0, results, ..busy.clone() };
        let named = [("busy", busy.clone()), ("other", other)];
        let gateways = named.map(|(name, it)| (GatewayName::new(name).unwrap(), it)).into();
        let proof = judge_further(&gateways, &BTreeMap::new(), false, MAX_ERRORS);
        assert_eq!(proof.map(|it| it.basis.is_unconfirmed), is_proven.then_some(true));
    }
}
