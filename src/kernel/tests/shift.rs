//! Monte Carlo tests of how often the comparison rolls back a shift between simulated planes.
//!
//! A bucket of the latency histogram is 9 % slower than the previous one. A tick is one connection
//! to the target. Interim checks compare the planes while a step of the shift is still running.

use std::time::Duration;

use biplane_kernel::shift::{ComparisonStage, Tally, Waits, Windows, required_answers, worse};
use biplane_model::bits::next_splitmix;

/// A deterministic pseudo-random generator (Steele and Vigna's `SplitMix64`).
struct Dice(u64);

impl Dice {
    fn next(&mut self) -> u64 {
        next_splitmix(&mut self.0)
    }

    /// Simulates one connection to a plane that fails `fails` of 10,000 and is `later` buckets
    /// slower. Latencies are roughly log-normal, like real ones, with the 95th percentile at three
    /// times the median.
    fn answer(&mut self, tally: &mut Tally, fails: u64, later: u8) {
        let drawn = self.next();
        if drawn % 10_000 < fails {
            tally.failed += 1;
            return;
        }
        tally.answered += 1;
        // Unoptimised, an iterator would cost more than all else in this loop.
        let part = |shift: u32| ((drawn >> shift) % 4_096 * 14) >> 12;
        let spread = part(16) + part(28) + part(40) + part(52);
        tally.waits.put(60 + u8::try_from(spread).expect("small") + later, 1);
    }
}

/// The failure model of a plane: a base rate of `of` in 10,000, plus occasional bursts.
#[derive(Clone, Copy, Default)]
struct FailureModel {
    of: u64,
    /// Probability per tick that a burst begins, in millionths.
    bursts: u64,
    /// Mean length of a burst, in ticks.
    last: u64,
    /// Failures per 10,000 connections during a burst.
    hit: u64,
    left: u64,
}

impl FailureModel {
    const fn one_by_one(of: u64) -> Self {
        Self { of, bursts: 0, last: 0, hit: 0, left: 0 }
    }

    /// Advances one tick and returns its failures per 10,000 connections.
    fn next(&mut self, dice: &mut Dice) -> u64 {
        if self.left > 0 {
            self.left -= 1;
        } else if self.bursts > 0 && dice.next() % 1_000_000 < self.bursts {
            self.left = 1 + dice.next() % (2 * self.last);
        }
        if self.left > 0 { self.hit } else { self.of }
    }
}

/// Number of connections to the target in one time window.
const WINDOW: u64 = 20;

/// Simulates a shift of four steps with interim checks. The source gets more of the connections in
/// early steps. Returns the step in which the shift was rolled back, if any.
fn simulate_shift(
    dice: &mut Dice,
    fails: (FailureModel, FailureModel),
    later: u8,
) -> Option<usize> {
    (0..4).find(|step| {
        let stay = [9, 9, 3, 1][*step];
        let mut home = Tally::default();
        let mut target = Tally::default();
        let (mut here, mut there) = fails;
        let mut windows = Windows::default();
        let mut before = [(0, 0); 2];
        for answered in 1_u64.. {
            let at_home = here.next(dice);
            let at_target = there.next(dice);
            dice.answer(&mut target, at_target, later);
            (0..stay).for_each(|_| dice.answer(&mut home, at_home, 0));
            if answered % WINDOW == 0 {
                let now = [&home, &target].map(|it| (it.all(), it.failed));
                let [home, target] =
                    [0, 1].map(|it: usize| (now[it].0 - before[it].0, now[it].1 - before[it].1));
                windows.add(home, target);
                before = now;
            }
            if answered % 50 == 0
                && worse(&home, &target, &windows, ComparisonStage::Early).is_some()
            {
                return true;
            }
            if answered >= required_answers(1_000, &home) {
                break;
            }
        }
        worse(&home, &target, &windows, ComparisonStage::Last).is_some()
    })
}

/// Returns windows without bursts.
fn even() -> Windows {
    let mut windows = Windows::default();
    (0..20).for_each(|_| windows.add((100, 1), (100, 1)));
    windows
}

/// Returns how many of 1,000 shifts are rolled back, counting only the first step if `at_once`.
/// Runs with a high failure rate are slow, so only 100 of those are simulated and the count is
/// scaled.
fn rollbacks_per_thousand(fails: (u64, u64), later: u8, at_once: bool) -> usize {
    let mut dice = Dice(7);
    let each = if fails.0 < 100 { 1 } else { 10 };
    let fails = (FailureModel::one_by_one(fails.0), FailureModel::one_by_one(fails.1));
    let runs = (0..1_000 / each).map(|_| simulate_shift(&mut dice, fails, later));
    runs.filter(|turned| turned.is_some_and(|step| step == 0 || !at_once)).count() * each
}

#[test]
fn shifts_between_equal_planes_are_rarely_rolled_back() {
    for fails in [0, 20, 100, 500] {
        let turned = rollbacks_per_thousand((fails, fails), 0, false);
        assert!(turned <= 50, "{fails} of 10,000 fail: {turned}");
    }
}

/// A pause of the plane or a retrying client causes many failures, but is only one incident.
#[test]
fn bursty_failures_on_equal_planes_rarely_cause_rollback() {
    for (bursts, last, hit) in [(1_000, 5, 10_000), (1_000, 20, 10_000), (300, 20, 6_000)] {
        let fails = FailureModel { of: 5, bursts, last, hit, left: 0 };
        let mut dice = Dice(9);
        let turned =
            (0..200).filter(|_| simulate_shift(&mut dice, (fails, fails), 0).is_some()).count();
        assert!(turned <= 6, "{bursts} of a million, {last} long: {turned}");
    }
}

#[test]
fn interim_check_detects_target_that_degrades_during_step() {
    let mut home = Tally::default();
    let mut target = Tally::default();
    let mut windows = Windows::default();
    let turned = (0_u64..300).find(|second| {
        let failed = if *second < 60 { 0 } else { 10 };
        home.answered += 100;
        (target.answered, target.failed) = (target.answered + 100 - failed, target.failed + failed);
        windows.add((100, 0), (100, failed));
        worse(&home, &target, &windows, ComparisonStage::Early).is_some()
    });
    assert!(turned.is_some_and(|second| (65..150).contains(&second)), "{turned:?}");
}

#[test]
fn two_percent_more_failures_are_detected_in_first_step() {
    for fails in [0, 20, 100, 500] {
        let turned = rollbacks_per_thousand((fails, fails + 200), 0, true);
        assert!(turned >= 950, "{fails} of 10,000 fail: {turned}");
    }
}

#[test]
fn thirty_percent_more_latency_is_detected_in_first_step() {
    // Three buckets equal 30 %.
    let turned = rollbacks_per_thousand((20, 20), 3, true);
    assert!(turned >= 950, "{turned}");
}

#[test]
fn small_differences_are_tolerated_at_any_sample_size() {
    let plane = |failed: u64, bucket: u8| {
        let mut waits = Waits::default();
        (0..10).for_each(|further| waits.put(bucket + further, 1_000_000));
        Tally { answered: 10_000_000, failed, waits }
    };
    let home = plane(10_000, 60);
    for look in [ComparisonStage::Early, ComparisonStage::Last] {
        assert_eq!(worse(&home, &plane(30_000, 61), &even(), look), None);
        assert!(worse(&home, &plane(80_000, 60), &even(), look).is_some());
        assert!(worse(&home, &plane(10_000, 63), &even(), look).is_some());
        assert_eq!(worse(&plane(80_000, 63), &home, &even(), look), None, "the other way round");
    }
}

#[test]
fn negligible_latencies_count_as_equal() {
    let plane = |us: u64| {
        let mut tally = Tally { answered: 10_000, ..Tally::default() };
        (0..10_000).for_each(|n| tally.waits.add(Duration::from_micros(us + n % 100)));
        tally
    };
    for look in [ComparisonStage::Early, ComparisonStage::Last] {
        assert_eq!(worse(&plane(300), &plane(1_800), &even(), look), None);
        assert!(worse(&plane(300), &plane(4_000), &even(), look).is_some());
    }
}

#[test]
fn dead_plane_is_detected_at_minimum_failure_count() {
    let home = Tally { answered: 100, ..Tally::default() };
    let dead = |failed| Tally { failed, ..Tally::default() };
    assert_eq!(worse(&home, &dead(4), &even(), ComparisonStage::Last), None);
    assert!(worse(&home, &dead(5), &even(), ComparisonStage::Last).is_some());
    assert_eq!(worse(&home, &dead(9), &even(), ComparisonStage::Early), None);
    assert!(worse(&home, &dead(10), &even(), ComparisonStage::Early).is_some());
    assert_eq!(
        worse(&Tally::default(), &dead(10), &even(), ComparisonStage::Last),
        None,
        "nothing to compare with"
    );
}

#[test]
fn reason_for_slower_target_states_its_median() {
    let mut home = Tally::default();
    let mut target = Tally::default();
    for ms in 0..1_000 {
        home.waits.add(Duration::from_millis(10 + ms % 7));
        target.waits.add(Duration::from_millis(20 + ms % 7));
    }
    (home.answered, target.answered) = (1_000, 1_000);
    let why = worse(&home, &target, &even(), ComparisonStage::Last).expect("it is twice as late");
    assert!(why.legacy().contains("up to 23 ms") || why.legacy().contains("up to 24 ms"), "{why}");
}
