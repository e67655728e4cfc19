//! Tests the routes of exclusive groups, which are served only while their gate is open. A gateway
//! has one gate for each group and plane, and opens it while it holds that lease.

use super::super::limits::GATE;
use super::*;

async fn exclusive(planes: [SocketAddr; 2]) -> World {
    let world = World::start_with(planes, |_| {});
    world.publish_as(1, "east", OnSwitch::Drain, true).await;
    world
}

fn shop() -> GroupName {
    name(GroupName::new("shop"))
}

fn at(plane: &str) -> PlaneName {
    name(PlaneName::new(plane))
}

#[tokio::test]
async fn client_waits_limited_time_for_gate_to_open() {
    let world = exclusive([plane("east").await, plane("west").await]).await;
    assert_eq!(world.gateway().exclusive(), [shop()].into());
    assert!(world.get("/routes").await.contains("\"lease\":false"));
    let began = Instant::now();
    let mut refused = world.connect().await;
    assert!(was_reset(&mut refused).await);
    assert!(began.elapsed() >= GATE, "it is waited for");
    // Open the gate while a client waits.
    let mut waits = world.connect().await;
    world.gateway().open(&shop(), &at("east"), Moment::from_micros(100));
    let mut greeting = [0; 4];
    in_time(waits.read_exact(&mut greeting)).await.expect("a greeting");
    assert_eq!(&greeting, b"east");
    assert!(echoes(&mut waits).await);
    assert!(world.get("/routes").await.contains("\"lease\":true"));
}

#[tokio::test]
async fn expired_lease_stops_traffic_without_explicit_shut() {
    let world = exclusive([plane("east").await, plane("west").await]).await;
    world.gateway().open(&shop(), &at("east"), Moment::from_micros(100));
    let (mut stream, _) = world.arrive().await;
    world.clock.store(99, Ordering::SeqCst);
    assert!(echoes(&mut stream).await);
    world.clock.store(100, Ordering::SeqCst);
    assert!(!echoes(&mut stream).await);
}

#[tokio::test]
async fn shut_completes_after_all_connections_are_cut() {
    let world = exclusive([plane("east").await, plane("west").await]).await;
    world.gateway().open(&shop(), &at("east"), Moment::from_micros(100));
    let (mut stream, _) = world.arrive().await;
    in_time(world.gateway().shut(&shop(), &at("east"))).await;
    assert!(was_reset(&mut stream).await);
    // The other plane has its own gate.
    world.publish_as(2, "west", OnSwitch::Cut, true).await;
    world.gateway().open(&shop(), &at("west"), Moment::from_micros(100));
    assert_eq!(world.arrive().await.1, "west");
}

#[tokio::test]
async fn exclusive_group_never_falls_back_to_other_plane() {
    let mut world = exclusive([closed_port(), plane("west").await]).await;
    for plane in ["east", "west"] {
        world.gateway().open(&shop(), &at(plane), Moment::from_micros(100));
    }
    let mut stream = world.connect().await;
    assert_eq!(world.hint().await, "east");
    // The user waits for a failover at first, but not throughout a longer outage.
    let began = tokio::time::Instant::now();
    tokio::time::sleep(biplane_kernel::ledger::limits::USERS_HELD - GATE).await;
    assert!(was_reset(&mut stream).await);
    assert!(began.elapsed() > biplane_kernel::ledger::limits::USERS_HELD - GATE / 2);
    assert!(was_reset(&mut world.connect().await).await);
}
