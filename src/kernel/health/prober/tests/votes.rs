//! Tests of which probes count for a health vote (ballot) and for isolation.

use super::*;

#[test]
fn vote_counts_only_probes_started_after_the_round_was_seen() {
    let mut world = shop();
    world.run(ms(5000));
    world.fail("east.shop", ProbeFault::Refused);
    world.run(ms(8000));
    assert_eq!(world.report("shop"), "du");
    assert_eq!(world.ballot("shop", ms(7000)), "du");
    let seen = world.now + Duration::from_micros(1);
    assert_eq!(world.ballot("shop", seen), "??");
    world.now = seen;
    world.prober.hasten(world.now, &[name("shop")].into());
    world.run(seen + Duration::from_millis(200));
    assert_eq!(world.ballot("shop", seen), "du");
    assert_eq!(world.prober.ballot(&name("other"), seen), None);
}

/// One target can serve hundreds of services. `no_news_since` lets the caller skip re-evaluating
/// their votes when nothing has changed.
#[test]
fn repeated_result_leaves_votes_in_earlier_rounds_unchanged() {
    let mut world = shop();
    world.run(ms(5000));
    let next = |world: &mut World| {
        world.now = world.now.max(world.prober.next_due());
        let order = world.prober.poll(world.now).expect("one is due");
        (world.now, world.answer(&order, world.now).no_news_since)
    };
    let (began, since) = next(&mut world);
    assert!(since.is_some_and(|before| before < began), "{since:?} {began:?}");
    ["east.shop", "west.shop"].iter().for_each(|host| world.fail(host, ProbeFault::Refused));
    assert_eq!(next(&mut world).1, None, "it fails now");
}

#[test]
fn vote_is_unknown_if_latest_result_contradicts_the_report() {
    let mut world = shop();
    world.run(ms(5000));
    world.fail("east.shop", ProbeFault::Refused);
    let asked = world.now;
    world.prober.hasten(asked, &[name("shop")].into());
    while world.probes_of("east.shop").last().is_none_or(|last| *last < asked) {
        world.run(world.prober.next_due());
    }
    assert_eq!(world.report("shop"), "uu", "one failure is not an outage");
    assert_eq!(&world.ballot("shop", asked)[..1], "?");
}

#[test]
fn observer_is_isolated_when_all_reference_probes_fail() {
    let mut world = World::new(&[]);
    assert_eq!(world.prober.isolated(None), Some(false), "nothing to reach");
    assert_eq!(world.prober.next_due(), Moment::NEVER);
    world.configure(&[], &[endpoint("r1"), endpoint("r2")]);
    assert_eq!(world.prober.isolated(None), None);
    world.run(ms(3000));
    assert!(world.changes.reference);
    assert_eq!(world.prober.isolated(None), Some(false));
    world.fail("r1", ProbeFault::TimedOut);
    world.run(ms(6000));
    assert_eq!(world.prober.isolated(None), Some(false));
    world.fail("r2", ProbeFault::Refused);
    world.run(ms(8000));
    assert_eq!(world.prober.isolated(None), Some(true));
    let asked = world.now + Duration::from_micros(1);
    assert_eq!(world.prober.isolated(Some(asked)), None);
    world.now = asked;
    world.prober.question(asked, &BTreeSet::new());
    world.run(asked + Duration::from_millis(200));
    assert_eq!(world.prober.isolated(Some(asked)), Some(true));
    world.failing.clear();
    world.run(ms(12_000));
    assert_eq!(world.prober.isolated(Some(asked)), Some(false));
}
