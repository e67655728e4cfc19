//! The leader compares the planes of a shift by what gateways counted.

use super::*;
use crate::domain::{Epoch, Verdict};
use crate::shift::{Shift, State, Tally, Traffic, Waits, limits as of_shifts};

const BAKE: Duration = Duration::from_secs(10);

/// `shop` is shifted: a tenth of its users, half, and all.
fn shifting() -> Trio {
    admitting(None)
}

/// The same, while west answers so many of a thousand connections well.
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

    /// A gateway has counted so many answers of each plane since this epoch, and so many failures of west.
    pub(super) fn counts(&mut self, gateway: &str, epoch: Epoch, answered: u64, failed: u64) {
        self.counted(gateway, epoch, answered, [0, failed]);
    }

    /// The same, and as many failures of east.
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
        });
    }
}

#[test]
fn a_step_is_over_when_its_time_is_and_all_gateways_together_counted_enough_whoever_leads() {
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
    // What was counted before says nothing of this step.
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
fn a_plane_that_fails_many_is_left_before_the_step_is_over() {
    let mut trio = shifting();
    let epoch = trio.epoch();
    trio.counts("edge-1", epoch, 200, 40);
    trio.run_until("it is over", |t| shifted(t).state == State::Ended);
    let why = shifted(&trio).why;
    assert!(why.legacy().contains("40 of 240 failed, 0 of 200 where they come from"), "{why}");
    assert!(trio.all_on("east"));
}

#[test]
fn where_nobody_counts_or_too_little_is_answered_a_person_is_waited_for() {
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
fn more_users_are_admitted_only_while_so_many_are_answered_well() {
    for (failed, goes) in [(201, false), (200, true)] {
        let mut trio = admitting(Some(980));
        let epoch = trio.epoch();
        // Both planes fail as many: neither is worse.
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
