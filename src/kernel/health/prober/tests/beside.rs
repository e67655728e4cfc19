//! Tests of confirmation rounds that begin while a probe is already in flight.
//!
//! `hasten` requests an early probe without a round, on a sign of failure.

use super::*;

/// Advances time until a probe of the east plane starts, and leaves that probe in flight.
fn start_hanging_probe(world: &mut World) -> (ProbeOrder, Moment) {
    loop {
        world.now = world.now.max(world.prober.next_due());
        let Some(order) = world.prober.poll(world.now) else { continue };
        if order.target.endpoint.host == "east.shop" {
            return (order, world.now);
        }
        world.answer(&order, world.now);
    }
}

/// Advances time to `until`, and returns the probes of the east plane with their start times. No
/// probe is completed.
fn orders(world: &mut World, until: Moment) -> Vec<(ProbeOrder, Moment)> {
    let mut all = Vec::new();
    while world.prober.next_due() <= until {
        world.now = world.now.max(world.prober.next_due());
        while let Some(order) = world.prober.poll(world.now) {
            if order.target.endpoint.host == "east.shop" {
                all.push((order, world.now));
            }
        }
    }
    world.now = until;
    all
}

#[test]
fn confirmation_round_starts_a_new_probe_alongside_a_hanging_one() {
    let mut world = shop();
    world.run(ms(5000));
    let (old, began) = start_hanging_probe(&mut world);
    let asked = began + Duration::from_millis(300);
    world.now = asked;
    world.prober.question(asked, &[name("shop")].into());
    let fresh = orders(&mut world, asked + Duration::from_millis(100));
    assert_eq!(fresh.iter().map(|(_, at)| *at).collect::<Vec<_>>(), [asked], "at once, and one");
    // A second round starts no probe, because two are already in flight.
    world.now = world.now + Duration::from_millis(150);
    world.prober.question(world.now, &[name("shop")].into());
    let until = world.now + Duration::from_millis(50);
    assert_eq!(orders(&mut world, until).len(), 0);
    // Only the new probe counts for the vote, even though the old one finishes first.
    world.answer(&old, began);
    assert_eq!(&world.ballot("shop", asked)[..1], "?");
    world.answer(&fresh[0].0, asked);
    assert_eq!(&world.ballot("shop", asked)[..1], "u");
}

#[test]
fn older_probe_is_ignored_if_the_newer_one_finishes_first() {
    let mut world = shop();
    world.run(ms(5000));
    let (old, began) = start_hanging_probe(&mut world);
    let asked = began + Duration::from_millis(250);
    world.now = asked;
    world.prober.question(asked, &[name("shop")].into());
    let fresh = orders(&mut world, asked);
    world.answer(&fresh[0].0, asked);
    world.fail("east.shop", ProbeFault::TimedOut);
    assert_eq!(world.answer(&old, began), Changes::default());
    assert_eq!(&world.ballot("shop", asked)[..1], "u");
}

#[test]
fn parallel_probe_respects_fast_interval_and_hasten_starts_none() {
    let mut world = shop();
    world.run(ms(5000));
    let (_, began) = start_hanging_probe(&mut world);
    world.now = began + Duration::from_millis(50);
    world.prober.hasten(world.now, &[name("shop")].into());
    let until = began + Duration::from_millis(240);
    assert_eq!(orders(&mut world, until).len(), 0);
    world.prober.question(world.now, &[name("shop")].into());
    assert_eq!(orders(&mut world, until).len(), 1);

    let mut world = shop();
    world.run(ms(5000));
    let (_, began) = start_hanging_probe(&mut world);
    world.now = began + Duration::from_millis(50);
    world.prober.question(world.now, &[name("shop")].into());
    let fresh = orders(&mut world, began + Duration::from_millis(240));
    assert_eq!(fresh[0].1, began + Duration::from_millis(200));
}
