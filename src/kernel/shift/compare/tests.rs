//! A thousand shifts between planes that are drawn: how often one is turned back.

use std::time::Duration;

use super::*;
use crate::domain::bits::next_splitmix;

/// Numbers that look like chance, and are the same each time (Steele and Vigna's `SplitMix64`).
struct Dice(u64);

impl Dice {
    fn next(&mut self) -> u64 {
        next_splitmix(&mut self.0)
    }

    /// A connection to a plane that fails so many of 10,000 and answers so many buckets later. Waits are spread as real ones are:
    /// like a bell over their logarithm, the 95th of a hundred three times as long as the middle one.
    fn answer(&mut self, tally: &mut Tally, fails: u64, later: u8) {
        let drawn = self.next();
        if drawn % 10_000 < fails {
            tally.failed += 1;
            return;
        }
        tally.answered += 1;
        let spread: u64 = (0..4).map(|part| ((drawn >> (16 + 12 * part)) % 4_096 * 14) >> 12).sum();
        tally.waits.put(60 + u8::try_from(spread).expect("small") + later, 1);
    }
}

/// How a plane fails: so many of 10,000, and now and then all at once.
#[derive(Clone, Copy, Default)]
struct Fails {
    of: u64,
    /// Of a million moments so many begin a burst.
    bursts: u64,
    /// For so many moments on average.
    last: u64,
    /// In which it fails so many of 10,000.
    hit: u64,
    left: u64,
}

impl Fails {
    const fn one_by_one(of: u64) -> Self {
        Self { of, bursts: 0, last: 0, hit: 0, left: 0 }
    }

    /// How many of 10,000 fail at the next moment.
    fn next(&mut self, dice: &mut Dice) -> u64 {
        if self.left > 0 {
            self.left -= 1;
        } else if self.bursts > 0 && dice.next() % 1_000_000 < self.bursts {
            self.left = 1 + dice.next() % (2 * self.last);
        }
        if self.left > 0 { self.hit } else { self.of }
    }
}

/// Answers of the other plane in one window of time.
const WINDOW: u64 = 20;

/// A whole shift: four steps, each looked at as it goes. The smaller a step, the more connections stay where they come from. In which
/// one it turned back, if it did.
fn shifted(dice: &mut Dice, fails: (Fails, Fails), later: u8) -> Option<usize> {
    (0..4).find(|step| {
        let stay = [9, 9, 3, 1][*step];
        let (mut home, mut target) = (Tally::default(), Tally::default());
        let (mut here, mut there) = fails;
        let (mut windows, mut before) = (Windows::default(), [(0, 0); 2]);
        for answered in 1_u64.. {
            let (at_home, at_target) = (here.next(dice), there.next(dice));
            dice.answer(&mut target, at_target, later);
            (0..stay).for_each(|_| dice.answer(&mut home, at_home, 0));
            if answered % WINDOW == 0 {
                let now = [&home, &target].map(|it| (it.all(), it.failed));
                let [home, target] =
                    [0, 1].map(|it: usize| (now[it].0 - before[it].0, now[it].1 - before[it].1));
                windows.add(home, target);
                before = now;
            }
            if answered % 50 == 0 && worse(&home, &target, &windows, Look::Early).is_some() {
                return true;
            }
            if answered >= needed(1_000, &home) {
                break;
            }
        }
        worse(&home, &target, &windows, Look::Last).is_some()
    })
}

/// Nothing clumps.
fn even() -> Windows {
    let mut windows = Windows::default();
    (0..20).for_each(|_| windows.add((100, 1), (100, 1)));
    windows
}

/// Of a thousand; where many fail anyway each of them takes long, and ten are counted for each that is gone through.
fn turned_back(fails: (u64, u64), later: u8, at_once: bool) -> usize {
    let mut dice = Dice(7);
    let each = if fails.0 < 100 { 1 } else { 10 };
    let fails = (Fails::one_by_one(fails.0), Fails::one_by_one(fails.1));
    let runs = (0..1_000 / each).map(|_| shifted(&mut dice, fails, later));
    runs.filter(|turned| turned.is_some_and(|step| step == 0 || !at_once)).count() * each
}

#[test]
fn of_a_thousand_shifts_between_equal_planes_few_are_turned_back() {
    for fails in [0, 20, 100, 500] {
        let turned = turned_back((fails, fails), 0, false);
        assert!(turned <= 50, "{fails} of 10,000 fail: {turned}");
    }
}

/// A pause of the plane, or a client that tries again and again: many failures, and one mishap.
#[test]
fn of_two_hundred_shifts_between_equal_planes_that_fail_in_bursts_six_are_turned_back_at_the_most()
{
    for (bursts, last, hit) in [(1_000, 5, 10_000), (1_000, 20, 10_000), (300, 20, 6_000)] {
        let fails = Fails { of: 5, bursts, last, hit, left: 0 };
        let mut dice = Dice(9);
        let turned = (0..200).filter(|_| shifted(&mut dice, (fails, fails), 0).is_some()).count();
        assert!(turned <= 6, "{bursts} of a million, {last} long: {turned}");
    }
}

#[test]
fn a_plane_that_becomes_worse_in_the_middle_of_a_step_is_left_before_its_end() {
    let (mut home, mut target) = (Tally::default(), Tally::default());
    let mut windows = Windows::default();
    let turned = (0_u64..300).find(|second| {
        let failed = if *second < 60 { 0 } else { 10 };
        home.answered += 100;
        (target.answered, target.failed) = (target.answered + 100 - failed, target.failed + failed);
        windows.add((100, 0), (100, failed));
        worse(&home, &target, &windows, Look::Early).is_some()
    });
    assert!(turned.is_some_and(|second| (65..150).contains(&second)), "{turned:?}");
}

#[test]
fn of_a_thousand_shifts_to_a_plane_that_fails_two_percent_more_nearly_all_are_turned_back_at_the_first_step()
 {
    for fails in [0, 20, 100, 500] {
        let turned = turned_back((fails, fails + 200), 0, true);
        assert!(turned >= 950, "{fails} of 10,000 fail: {turned}");
    }
}

#[test]
fn of_a_thousand_shifts_to_a_plane_that_answers_thirty_percent_later_nearly_all_are_turned_back_at_the_first_step()
 {
    // Three buckets are 30 %.
    let turned = turned_back((20, 20), 3, true);
    assert!(turned >= 950, "{turned}");
}

#[test]
fn a_plane_that_is_a_little_later_or_fails_a_little_more_is_not_worse_however_many_it_answered() {
    let plane = |failed: u64, bucket: u8| {
        let mut waits = crate::shift::Waits::default();
        (0..10).for_each(|further| waits.put(bucket + further, 1_000_000));
        Tally { answered: 10_000_000, failed, waits }
    };
    let home = plane(10_000, 60);
    for look in [Look::Early, Look::Last] {
        assert_eq!(worse(&home, &plane(30_000, 61), &even(), look), None);
        assert!(worse(&home, &plane(80_000, 60), &even(), look).is_some());
        assert!(worse(&home, &plane(10_000, 63), &even(), look).is_some());
        assert_eq!(worse(&plane(80_000, 63), &home, &even(), look), None, "the other way round");
    }
}

#[test]
fn waits_that_nobody_feels_are_all_the_same() {
    let plane = |us: u64| {
        let mut tally = Tally { answered: 10_000, ..Tally::default() };
        (0..10_000).for_each(|n| tally.waits.add(Duration::from_micros(us + n % 100)));
        tally
    };
    for look in [Look::Early, Look::Last] {
        assert_eq!(worse(&plane(300), &plane(1_800), &even(), look), None);
        assert!(worse(&plane(300), &plane(4_000), &even(), look).is_some());
    }
}

#[test]
fn a_few_connections_prove_nothing_and_a_dead_plane_is_seen_at_once() {
    let home = Tally { answered: 100, ..Tally::default() };
    let dead = |failed| Tally { failed, ..Tally::default() };
    assert_eq!(worse(&home, &dead(4), &even(), Look::Last), None);
    assert!(worse(&home, &dead(5), &even(), Look::Last).is_some());
    assert_eq!(worse(&home, &dead(9), &even(), Look::Early), None);
    assert!(worse(&home, &dead(10), &even(), Look::Early).is_some());
    assert_eq!(
        worse(&Tally::default(), &dead(10), &even(), Look::Last),
        None,
        "nothing to compare with"
    );
}

#[test]
fn what_is_said_of_a_worse_plane_names_both() {
    let mut home = Tally::default();
    let mut target = Tally::default();
    for ms in 0..1_000 {
        home.waits.add(Duration::from_millis(10 + ms % 7));
        target.waits.add(Duration::from_millis(20 + ms % 7));
    }
    (home.answered, target.answered) = (1_000, 1_000);
    let why = worse(&home, &target, &even(), Look::Last).expect("it is twice as late");
    assert!(why.legacy().contains("up to 23 ms") || why.legacy().contains("up to 24 ms"), "{why}");
}
