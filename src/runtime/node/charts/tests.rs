//! Tests of the history behind the charts, with a clock that the test moves.

use std::sync::Arc;
use std::time::Duration;

use biplane_api::{ChartHealth, ChartSeries, Period, Recorded};
use biplane_kernel::ledger::Cluster;
use biplane_kernel::shift::{Tally, Traffic};
use biplane_model::{
    Epoch, GatewayName, GroupName, Incarnation, MemberId, Moment, PlaneName, WallTime,
};

use super::checks::CheckedPlane;
use super::gateways::{GroupCounts, Process};
use super::health::HealthLog;
use super::history::History;
use super::limits::{CHARTED_GROUPS, HEALTH_CHANGES_KEPT, STEPS_KEPT, UNKNOWN_PERIODS_KEPT};
use super::tap::Sample;

/// The start of the tests in seconds since 1970. It is the start of a coarse step.
const START: u64 = 1_800_000_000;
const HOUR: u64 = 3_600;
const DAY: u64 = 24 * HOUR;

fn group(name: &str) -> GroupName {
    GroupName::new(name).unwrap()
}

fn east() -> PlaneName {
    PlaneName::new("east").unwrap()
}

fn wall(second: u64) -> WallTime {
    WallTime((START + second) * 1_000)
}

fn period(from: u64, until: u64) -> Period {
    Period { from: wall(from), until: wall(until) }
}

/// Returns a configuration with the group `shop`, and with `more` copies of it: `g0`, `g1` and so on.
fn config(more: usize) -> Arc<Cluster> {
    let mut config = crate::fixture::cluster(&[([127, 0, 0, 1], 1).into(); 3]);
    let shop = config.groups[&group("shop")].clone();
    config.groups.extend((0..more).map(|number| (group(&format!("g{number}")), shop.clone())));
    Arc::new(config)
}

/// Returns a gateway's counts of requests to east, each of which took 10 ms.
fn counts(name: &str, epoch: u64, answered: u64) -> GroupCounts {
    let mut tally = Tally { answered, ..Tally::default() };
    (0..answered.min(10)).for_each(|_| tally.waits.add(Duration::from_millis(10)));
    let epoch = Epoch { generation: 1, counter: epoch };
    [(group(name), Traffic { epoch, planes: [(east(), tally)].into() })].into()
}

/// A history, and the seconds since the start of the test.
struct Recording {
    history: History,
    second: u64,
}

impl Recording {
    fn new(config: &Arc<Cluster>) -> Self {
        let mut history = History::default();
        history.advance(wall(0), true);
        history.configure(config);
        Self { history, second: 0 }
    }

    fn at(&mut self, second: u64) -> &mut Self {
        self.second = second;
        self.history.advance(wall(second), true);
        self
    }

    fn moment(&self) -> Moment {
        Moment::from_micros(self.second * 1_000_000)
    }

    fn report(&mut self, gateway: &str, incarnation: u64, counts: GroupCounts) {
        let gateway = GatewayName::new(gateway).unwrap();
        let process = Process { gateway, incarnation: Incarnation(incarnation) };
        self.history.add(Sample::Report { at: self.moment(), process, counts });
    }

    /// Adds a check of a group on east that took `ms`, or failed.
    fn probe(&mut self, name: &str, ms: Option<u64>) {
        let planes = [CheckedPlane { group: group(name), plane: 0 }].into();
        self.history.add(Sample::Probed { planes, took: ms.map(Duration::from_millis) });
    }

    fn of(&self, name: &str, from: u64, until: u64) -> Recorded {
        self.history.recorded(&group(name), period(from, until))
    }

    /// Returns the start and the requests on east of each step of `shop` in the first hour.
    fn requests(&self) -> Vec<(u64, u32)> {
        steps(&self.of("shop", 0, HOUR).gateways.unwrap())
    }
}

fn steps(series: &ChartSeries) -> Vec<(u64, u32)> {
    let seconds = series.at.iter().map(|at| at.0 / 1_000 - START);
    seconds.zip(series.planes[&east()].requests.iter().copied()).collect()
}

#[test]
fn gateways_add_up_and_rate_does_not_depend_on_when_they_report() {
    let mut it = Recording::new(&config(0));
    for second in 0..20 {
        it.at(second).report("one", 1, counts("shop", 1, 9_000 + 10 * second));
        if second % 2 == 0 {
            it.report("two", 1, counts("shop", 1, 3 * second));
        }
    }
    assert_eq!(it.requests(), [(0, 52), (5, 62), (10, 68), (15, 62)]);
    let series = it.of("shop", 0, HOUR).gateways.unwrap();
    assert_eq!(series.planes[&east()].per_second, [13.0; 4]);
    let day = it.of("shop", 0, DAY).gateways.unwrap();
    assert_eq!((steps(&day), &day.planes[&east()].per_second), (vec![(0, 244)], &vec![13.0]));
}

#[test]
fn idle_gateway_counts_zero_and_silent_gateway_leaves_a_gap() {
    let mut it = Recording::new(&config(0));
    it.at(0).report("one", 1, GroupCounts::new());
    assert_eq!(it.of("shop", 0, HOUR).gateways, None);
    it.at(1).report("one", 1, counts("shop", 1, 7));
    it.at(6).report("one", 1, GroupCounts::new());
    it.at(31).report("one", 1, counts("shop", 1, 500));
    it.at(36).report("one", 1, counts("shop", 1, 503));
    assert_eq!(it.requests(), [(0, 7), (5, 0), (35, 3)]);
}

#[test]
fn new_epoch_second_process_and_late_report_count_each_request_once() {
    let mut it = Recording::new(&config(0));
    it.at(0).report("one", 1, counts("shop", 1, 1_000));
    it.at(1).report("one", 1, counts("shop", 1, 1_004));
    it.report("one", 1, counts("shop", 1, 1_002));
    it.at(2).report("one", 1, counts("shop", 1, 1_005));
    it.at(5).report("one", 1, counts("shop", 2, 2_000));
    it.report("one", 1, counts("shop", 1, 1_006));
    it.at(10).report("one", 2, GroupCounts::new());
    it.report("one", 1, counts("shop", 2, 2_001));
    it.at(11).report("one", 2, counts("shop", 2, 30));
    it.report("one", 1, counts("shop", 2, 2_002));
    assert_eq!(it.requests(), [(0, 5), (5, 2_000), (10, 32)]);
}

#[test]
fn group_that_a_full_report_had_no_room_for_is_not_counted_from_zero() {
    let mut it = Recording::new(&config(CHARTED_GROUPS));
    let full = || (0..CHARTED_GROUPS).flat_map(|number| counts(&format!("x{number}"), 1, 1));
    it.at(0).report("one", 1, full().collect());
    it.at(1).report("one", 1, counts("shop", 1, 80_000));
    it.at(2).report("one", 1, counts("shop", 1, 80_004));
    it.at(3).report("one", 1, full().collect());
    it.at(6).report("one", 1, full().collect());
    assert_eq!(it.requests(), [(0, 4)]);
}

#[test]
fn malformed_frames_and_counts_without_a_sender_are_ignored() {
    let mut it = Recording::new(&config(0));
    let relay = |it: &mut Recording, frame: Vec<u8>| {
        it.history.add(Sample::Relayed { at: it.moment(), from: MemberId(2), frame: frame.into() });
    };
    let sender = || postcard::to_vec(&(1_u8, 4_u8, "one", 1_u64, 0_u8, 0_u8)).unwrap();
    let counted = |count| postcard::to_vec(&(1_u8, 15_u8, "one", counts("shop", 1, count)));
    for frame in [sender(), vec![1, 4], vec![1, 15, 255], counted(50).unwrap()] {
        relay(it.at(0), frame);
    }
    assert_eq!(it.of("shop", 0, HOUR).gateways, None);
    for frame in [sender(), counted(6).unwrap(), counted(90).unwrap()] {
        relay(it.at(1), frame);
    }
    assert_eq!(it.requests(), [(0, 6)]);
}

#[test]
fn coarse_step_has_the_percentiles_of_all_its_checks() {
    let mut it = Recording::new(&config(0));
    (0..90).for_each(|_| it.at(1).probe("shop", Some(2)));
    (1..10).for_each(|step| it.at(5 * step).probe("shop", Some(400)));
    it.at(60).probe("shop", None);
    let fine = it.of("shop", 0, HOUR).checks.unwrap().planes.remove(&east()).unwrap();
    assert_eq!((fine.failed[10], fine.median_us[10], fine.per_second.len()), (1, None, 0));
    let day = it.at(400).of("shop", 0, DAY).checks.unwrap().planes.remove(&east()).unwrap();
    assert_eq!((day.requests, day.failed), (vec![100], vec![1]));
    assert!((2_000..2_200).contains(&day.median_us[0].unwrap()), "{:?}", day.median_us);
    assert!((400_000..440_000).contains(&day.p99_us[0].unwrap()), "{:?}", day.p99_us);
}

#[test]
fn data_older_than_a_day_is_dropped_with_its_memory() {
    let mut it = Recording::new(&config(0));
    (0..30).for_each(|hour| it.at(hour * HOUR).probe("shop", Some(1)));
    let recorded = it.of("shop", 0, 2 * DAY);
    assert_eq!(recorded.since, wall(5 * HOUR));
    let kept: Vec<_> = (5..30).map(|hour| (hour * HOUR, 1)).collect();
    assert_eq!(steps(&recorded.checks.unwrap()), kept);
    assert_eq!(it.of("shop", 6 * HOUR, 6 * HOUR + 60).checks.unwrap().step_ms, 5_000);
    assert_eq!(it.at(3 * DAY).of("shop", 0, 3 * DAY).checks, None);
    assert_eq!(it.history.capacity(), 0);
}

#[test]
fn many_groups_share_a_fixed_number_of_steps() {
    let mut it = Recording::new(&config(CHARTED_GROUPS + 50));
    let names: Vec<String> = (0..CHARTED_GROUPS + 50).map(|number| format!("g{number}")).collect();
    // Fill the coarse steps of a day, and then more fine steps than there is room for.
    for second in (0..DAY).step_by(300).chain((DAY..DAY + HOUR).step_by(5)) {
        it.at(second);
        names.iter().for_each(|name| it.probe(name, None));
    }
    let capacity = it.history.capacity();
    assert!((STEPS_KEPT * 9 / 10..STEPS_KEPT * 21 / 20).contains(&capacity), "{capacity}");
    let step_ms = |from| it.of("g0", from, DAY + HOUR).checks.unwrap().step_ms;
    assert_eq!([step_ms(DAY), step_ms(DAY + HOUR - 600)], [300_000, 5_000]);
    let left_out = names.iter().map(|name| it.of(name, DAY, DAY + 1)).filter(|it| it.over_limit);
    assert_eq!(left_out.filter(|it| it.checks.is_none()).count(), 50);
}

#[test]
fn traffic_of_a_limited_number_of_groups_is_recorded() {
    let mut it = Recording::new(&config(CHARTED_GROUPS + 5));
    let names: Vec<String> = (0..CHARTED_GROUPS + 5).map(|number| format!("g{number}")).collect();
    for second in [0, 1] {
        names.iter().for_each(|name| it.at(second).report(name, 1, counts(name, 1, second)));
    }
    let recorded = names.iter().filter(|name| it.of(name, 0, HOUR).gateways.is_some());
    assert_eq!(recorded.count(), CHARTED_GROUPS);
}

#[test]
fn clock_that_is_set_back_drops_only_what_lies_in_its_future() {
    let mut it = Recording::new(&config(0));
    [10, 400, 700, 698].into_iter().for_each(|second| it.at(second).probe("shop", Some(1)));
    let checks = |it: &Recording, until| steps(&it.of("shop", 0, until).checks.unwrap());
    assert_eq!(checks(&it, HOUR), [(10, 1), (400, 1), (700, 2)], "a small correction");
    it.at(350).probe("shop", Some(1));
    assert_eq!(checks(&it, HOUR), [(10, 1), (350, 1)]);
    assert_eq!(checks(&it, DAY), [(0, 1), (300, 1)]);
}

#[test]
fn health_is_unknown_without_a_quorum_and_across_a_jump_of_the_clock() {
    let mut it = Recording::new(&config(0));
    it.at(4).history.advance(wall(6), false);
    it.history.advance(wall(8), false);
    it.at(10).at(100).at(103);
    let known = it.of("shop", 0, HOUR).health.remove(&east()).unwrap();
    let known: Vec<Period> = known.into_iter().map(|it| it.period).collect();
    assert_eq!(known, [period(0, 4), period(8, 10), period(100, 103)]);
}

#[test]
fn removed_group_is_forgotten_and_starts_empty_when_it_returns() {
    let mut it = Recording::new(&config(1));
    for second in [0, 1] {
        it.at(second).report("one", 1, counts("g0", 1, second));
        ["g0", "shop"].into_iter().for_each(|name| it.probe(name, Some(1)));
    }
    it.at(2).history.configure(&config(0));
    it.probe("g0", Some(1));
    it.report("one", 1, counts("g0", 1, 9));
    it.at(3).history.configure(&config(1));
    let Recorded { gateways, checks, health, .. } = it.at(4).of("g0", 0, HOUR);
    assert_eq!((gateways, checks), (None, None));
    assert_eq!(health[&east()].iter().map(|it| it.period).collect::<Vec<_>>(), [period(3, 4)]);
    assert_eq!(steps(&it.of("shop", 0, HOUR).checks.unwrap()), [(0, 2)]);
}

#[test]
fn each_plane_has_its_own_periods_of_health() {
    use ChartHealth::{Degraded, Down, Up};
    let mut log = HealthLog::default();
    for (second, health) in
        [(10, [Down, Up]), (15, [Down, Up]), (20, [Down, Degraded]), (30, [Up; 2])]
    {
        log.set(wall(second), &group("shop"), health);
    }
    let shown = |name, plane, from, until| {
        let periods = log.shown(&group(name), plane, period(from, until)).into_iter();
        periods.map(|it| (it.period, it.health)).collect::<Vec<_>>()
    };
    let all = [(period(0, 10), Up), (period(10, 30), Down), (period(30, 40), Up)];
    assert_eq!(shown("shop", 0, 0, 40), all);
    assert_eq!(shown("shop", 1, 12, 25), [(period(12, 20), Up), (period(20, 25), Degraded)]);
    assert_eq!(shown("other", 0, 0, 40), [(period(0, 40), Up)]);
}

#[test]
fn health_before_dropped_changes_is_unknown() {
    let start = |log: &HealthLog| log.shown(&group("shop"), 0, period(0, DAY))[0].period.from;
    let mut log = HealthLog::default();
    for second in 0..HEALTH_CHANGES_KEPT as u64 + 8 {
        let health = if second % 2 == 0 { ChartHealth::Down } else { ChartHealth::Up };
        log.set(wall(second), &group("other"), [health; 2]);
    }
    assert_eq!(start(&log), wall(7));
    for number in 0..=UNKNOWN_PERIODS_KEPT as u64 {
        log.add_unknown(period(100 + 10 * number, 105 + 10 * number));
    }
    assert_eq!(start(&log), wall(105));
}
