//! Tests of the limit on requests in flight.

use super::*;
use crate::{InFlight, LimitSettings, Priority};

#[tokio::test]
async fn full_plane_sheds_to_the_other_one_unless_that_is_down() {
    let (east, west) = (Server::start("east", None).await, Server::start("west", None).await);
    let route = name(ServiceName::new("web"));
    let world = World::start_with([east.address, west.address], |settings| {
        let exempt = RuleSettings { priority: Some(Priority::Exempt), ..RuleSettings::default() };
        let poll = Rule {
            host: HostPattern::Any,
            path: name("/poll".parse()),
            route: route.clone(),
            settings: exempt,
        };
        settings.listeners[0].http = Some(mode(|mode, _| mode.rules = vec![poll]));
        let in_flight = InFlight::ByPlane([(name(PlaneName::new("east")), 1)].into());
        settings.limits = vec![LimitSettings {
            routes: [route].into(),
            in_flight,
            queue: Duration::from_millis(20),
        }];
    });
    world.publish(1, "east", OnSwitch::Drain).await;
    east.set(Behaviour::Hang);
    let mut holder = world.client().await;
    let _held = tokio::spawn(async move { holder.post().await });
    until(|| east.connections() == 1).await;
    let mut client = world.client().await;
    assert_eq!(client.post().await, "200 west");

    world
        .publish_entry(2, "east", |entry| {
            (entry.down, entry.on_switch) = (vec![name(PlaneName::new("west"))], OnSwitch::Drain);
        })
        .await;
    let shed = client.send("POST /", "").await;
    assert_eq!(
        (shed.status().as_u16(), shed.headers()["retry-after"].as_bytes()),
        (503, &b"1"[..])
    );
    assert_eq!(east.connections(), 1);
    let mut poller = world.client().await;
    let _polling = tokio::spawn(async move { poller.ask("GET /poll", "").await });
    until(|| east.connections() == 2).await;
}
