//! Tests of the leader's comparison of the planes in a gradual shift, based on gateway counters.

use biplane_kernel::shift::{Shift, State, Tally, Traffic, Waits, limits as of_shifts};
use biplane_model::{Epoch, Verdict};

use super::*;

const BAKE: Duration = Duration::from_secs(10);

/// Returns a trio in which `shop` is being shifted in steps of 10 %, 50 % and all.
fn shifting() -> Trio {
    admitting(None)
}

/// Like `shifting`, with a minimum success rate for west, in thousandths.
fn admitting(admit_permille: Option<u16>) -> Trio {
    let mut trio = Trio::steady(Mode::Ask);
    let shift = ShiftRequest {
        group: group("shop"),
        steps: vec![10, 50],
        bake_ms: u64::try_from(BAKE.as_millis()).expect("short"),
        answers: 1_000,
        admit_permille,
        trial: false,
        reason: String::new(),
    };
    let reply = trio.ask_action(1, Action::Shift(shift));
    assert!(matches!(reply, Response::Shift { .. }), "{reply:?}");
    trio.run_until("it has begun", |t| {
        t.views().all(|view| view.routes[&group("shop")].share == 10)
    });
    trio
}

fn shifted(trio: &Trio) -> Shift {
    let view = trio.views().max_by_key(|view| view.applied).expect("somebody lives");
    let newest = view.ledger.shifts().kept.values().next_back();
    newest.expect("it was begun").as_ref().clone()
}

impl Trio {
    fn epoch(&self) -> Epoch {
        let view = self.views().max_by_key(|view| view.applied).expect("somebody lives");
        view.routes[&group("shop")].epoch
    }

    /// Delivers a gateway's report for `epoch`, with `answered` successes on each plane and
    /// `failed` failures on west.
    pub(super) fn counts(&mut self, gateway: &str, epoch: Epoch, answered: u64, failed: u64) {
        self.counted(gateway, epoch, answered, [0, failed]);
    }

    /// Like `counts`, with the same number of failures on east.
    fn counts_of_both(&mut self, gateway: &str, epoch: Epoch, (answered, failed): (u64, u64)) {
        self.counted(gateway, epoch, answered, [failed, failed]);
    }

    fn counted(&mut self, gateway: &str, epoch: Epoch, answered: u64, [east, west]: [u64; 2]) {
        let tally = |failed| {
            let mut waits = Waits::default();
            waits.put(60, answered);
            Tally { answered, failed, waits }
        };
        let planes = [("east", east), ("west", west)].map(|(name, bad)| (plane(name), tally(bad)));
        let traffic = Traffic { epoch, planes: planes.into() };
        self.all_hear(&GatewayReport {
            gateway: GatewayName::new(gateway).expect("a good name"),
            incarnation: Incarnation(1),
            groups: [(group("shop"), epoch)].into(),
            connections_failed: 0,
            lost: BTreeMap::new(),
            traffic: [(group("shop"), traffic)].into(),
            users: BTreeMap::new(),
            served: BTreeMap::new(),
            credential: None,
            drained: BTreeMap::new(),
        });
    }
}

#[test]
fn step_ends_after_bake_time_and_enough_samples_across_leaders() {
    let mut trio = shifting();
    let epoch = trio.epoch();
    trio.counts("edge-1", epoch, 500, 0);
    trio.run(BAKE + Duration::from_secs(2));
    assert_eq!(shifted(&trio).share(), 10, "too few were answered");
    let leader = trio.leader().expect("a leader");
    trio.kill(leader);
    trio.counts("edge-1", epoch, 500, 0);
    trio.counts("edge-2", epoch, 499, 0);
    trio.run(Duration::from_secs(5));
    assert_eq!(shifted(&trio).share(), 10, "one too few");
    trio.counts("edge-2", epoch, 500, 0);
    trio.run_until("the next step", |t| shifted(t).share() == 50);
    // Counters from the previous step do not count for this one.
    let epoch = trio.epoch();
    trio.counts("edge-1", epoch, 1, 0);
    trio.run(BAKE + Duration::from_secs(2));
    assert_eq!(shifted(&trio).state, State::Comparing);
    trio.counts("edge-1", epoch, 1_000, 0);
    trio.run_until("all go", |t| t.all_on("west"));
    let epoch = trio.epoch();
    trio.counts("edge-1", epoch, 0, 0);
    trio.counts("edge-2", epoch, 0, 0);
    trio.run_until("it is over", |t| shifted(t).state == State::Ended);
    assert_eq!(shifted(&trio).verdict, Some(Verdict::Succeeded), "{}", shifted(&trio).why);
    assert!(trio.all_on("west"));
}

#[test]
fn shift_ends_early_if_target_fails_many_connections() {
    let mut trio = shifting();
    let epoch = trio.epoch();
    trio.counts("edge-1", epoch, 200, 40);
    trio.run_until("it is over", |t| shifted(t).state == State::Ended);
    let why = shifted(&trio).why;
    assert!(why.legacy().contains("40 of 240 failed, 0 of 200 where they come from"), "{why}");
    assert!(trio.all_on("east"));
}

#[test]
fn shift_pauses_with_no_or_too_few_samples() {
    let mut trio = shifting();
    trio.run_until("it waits", |t| shifted(t).state == State::Paused);
    let why = shifted(&trio).paused.expect("it says why");
    assert!(why.legacy().contains("no gateway counts"), "{why}");
    let mut trio = shifting();
    let epoch = trio.epoch();
    trio.counts("edge-1", epoch, 999, 0);
    trio.run(BAKE * of_shifts::BAKES - Duration::from_secs(1));
    assert_eq!(shifted(&trio).state, State::Comparing);
    trio.run(Duration::from_secs(4));
    let why = shifted(&trio).paused.expect("it waits");
    assert!(why.legacy().contains("999 and 999 connections, and 1000"), "{why}");
}

#[test]
fn shift_advances_only_if_success_rate_is_met() {
    for (failed, goes) in [(201, false), (200, true)] {
        let mut trio = admitting(Some(980));
        let epoch = trio.epoch();
        // Both planes fail equally often, so neither is worse.
        trio.counts_of_both("edge-1", epoch, (10_000 - failed, failed));
        trio.run(BAKE * 2);
        assert_eq!(shifted(&trio).share() == 50, goes, "{failed}");
        if !goes {
            trio.run_until("it waits", |t| shifted(t).state == State::Paused);
            let why = shifted(&trio).paused.expect("it says why");
            assert!(
                why.legacy().contains("9799 of 10000 connections successfully")
                    && why.legacy().contains("98.0 %"),
                "{why}"
            );
        }
    }
}
