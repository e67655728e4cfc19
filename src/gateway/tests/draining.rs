//! Tests how long connections stay on a plane that their route has left, or that is down.

use super::*;

impl World {
    async fn publish_down(&self, epoch: u64, plane: &str, down: &[&str]) {
        let down = down.iter().map(|plane| name(PlaneName::new(plane))).collect();
        self.publish_entry(epoch, plane, |entry| entry.down = down).await;
    }
}

#[tokio::test]
async fn down_plane_loses_its_connections_only_if_they_have_a_better_one() {
    let world = World::start([plane("east").await, plane("west").await]).await;
    let (mut stream, _) = world.arrive().await;
    world.publish_down(1, "east", &["east"]).await;
    assert!(echoes(&mut stream).await, "it is the active plane, and answers");
    world.publish_down(2, "west", &["east", "west"]).await;
    assert!(echoes(&mut stream).await, "the other plane is no better");
    world.publish_down(2, "west", &["east"]).await;
    assert!(was_reset(&mut stream).await);
}

#[tokio::test]
async fn fallback_connection_is_cut_when_its_plane_goes_down() {
    let world = World::start([closed_port(), plane("west").await]).await;
    world.publish_down(1, "east", &["west"]).await;
    let (mut stream, _) = world.arrive().await;
    world.publish_down(1, "east", &[]).await;
    assert!(echoes(&mut stream).await);
    world.publish_down(1, "east", &["west"]).await;
    assert!(was_reset(&mut stream).await);
}

#[tokio::test]
async fn drain_ends_at_its_timeout_unless_the_route_has_returned() {
    let mut short = None;
    let world = World::start_with([plane("east").await, plane("west").await], |it| {
        short = Some(GatewaySettings { drain_timeout: Duration::from_millis(50), ..it.clone() });
    });
    world.publish(1, "east", OnSwitch::Drain).await;
    let (mut on_east, _) = world.arrive().await;
    world.publish(2, "west", OnSwitch::Drain).await;
    let (mut on_west, _) = world.arrive().await;
    world.publish(3, "east", OnSwitch::Drain).await;
    assert!(echoes(&mut on_west).await);
    world.gateway().change(short.expect("it was set")).expect("it is valid");
    assert!(was_reset(&mut on_west).await);
    assert!(echoes(&mut on_east).await);
}
