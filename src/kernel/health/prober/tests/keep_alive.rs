//! Tests of when a check with `keep_alive` opens a new connection.

use biplane_model::ProbeConnection::{self, Kept, Own, Renewed};

use super::*;

const EAST: &str = "east.shop";

fn shop_with(keep_alive: bool) -> World {
    let check = Check { keep_alive, ..check("shop") };
    World::new(&[("shop", service(&[("page", check)], Require::All))])
}

/// Runs until the next probe of east has ended, and returns its connection.
fn next_connection(world: &mut World) -> ProbeConnection {
    loop {
        world.now = world.now.max(world.prober.next_due());
        let order = world.prober.poll(world.now).expect("one is due");
        world.answer(&order, world.now);
        if order.target.endpoint.host == EAST {
            return order.connection;
        }
    }
}

fn next_connections<const N: usize>(world: &mut World) -> [ProbeConnection; N] {
    std::array::from_fn(|_| next_connection(world))
}

#[test]
fn check_without_keep_alive_keeps_no_connection() {
    assert_eq!(next_connections(&mut shop_with(false)), [Own; 5]);
}

#[test]
fn healthy_target_gets_a_new_connection_about_every_ten_seconds() {
    let mut world = shop_with(true);
    assert_eq!(next_connections(&mut world), [Renewed, Renewed]);
    let (mut renewed, mut count) = (world.now, 0);
    while world.now < ms(100_000) {
        if next_connection(&mut world) == Renewed {
            (renewed, count) = (world.now, count + 1);
        }
        assert!(world.now.since(renewed) < limits::CONNECTION_KEPT);
    }
    assert!((9..=11).contains(&count), "{count}");
}

#[test]
fn failure_brings_new_connections_until_the_check_is_up_again() {
    let mut world = shop_with(true);
    world.run(ms(3000));
    world.fail(EAST, ProbeFault::TimedOut);
    assert_eq!(next_connections(&mut world), [Kept, Renewed, Renewed, Renewed]);
    world.failing.clear();
    assert_eq!(next_connections(&mut world), [Renewed, Renewed, Kept]);
}

#[test]
fn health_vote_rests_on_a_new_connection() {
    let mut world = shop_with(true);
    world.run(ms(3000));
    assert_eq!(next_connection(&mut world), Kept);
    world.prober.question(world.now, &[name("shop")].into());
    assert_eq!(next_connections(&mut world), [Renewed, Kept]);
}
