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

/// Returns a site on whose east plane one request fits. The next one goes to west.
async fn with_one_slot() -> Site {
    let (east, west) = (Server::start("east", None).await, Server::start("west", None).await);
    let world = World::start_with([east.address, west.address], |settings| {
        settings.listeners[0].http = Some(mode(|_, _| {}));
        settings.limits = vec![LimitSettings {
            routes: [name(ServiceName::new("web"))].into(),
            in_flight: InFlight::ByPlane([(name(PlaneName::new("east")), 1)].into()),
            queue: Duration::from_millis(20),
        }];
    });
    world.publish(1, "east", OnSwitch::Drain).await;
    Site { world, east, west }
}

async fn until_east_has_room(site: &Site) {
    let mut client = site.world.client().await;
    in_time(async { while client.get().await != "200 east" {} }).await;
}

#[tokio::test]
async fn slow_upload_has_no_slot() {
    let site = with_one_slot().await;
    let mut stream = site.world.connect().await;
    let start = b"POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 9\r\n\r\nslow";
    stream.write_all(start).await.expect("sends");
    until(|| site.east.requests() == 1).await;
    until_east_has_room(&site).await;
}

#[tokio::test]
async fn streamed_response_keeps_its_slot_also_when_its_client_has_left() {
    let site = with_one_slot().await;
    let (mut reader, mut other) = (site.world.client().await, site.world.client().await);
    let response = reader.send("GET /endless", "").await;
    assert_eq!(other.get().await, "200 west");
    drop((response, reader));
    tokio::time::sleep(crate::limits::HALF_CLOSED + Duration::from_millis(500)).await;
    assert_eq!(other.get().await, "200 west");
}

#[tokio::test]
async fn abandoned_request_keeps_its_slot_until_the_plane_responds() {
    let site = with_one_slot().await;
    site.east.set(Behaviour::Hang);
    let mut stream = site.world.connect().await;
    stream.write_all(b"GET / HTTP/1.1\r\nhost: a\r\n\r\n").await.expect("sends");
    until(|| site.east.requests() == 1).await;
    drop(stream);
    tokio::time::sleep(crate::limits::HALF_CLOSED + Duration::from_millis(500)).await;
    assert_eq!(site.world.client().await.get().await, "200 west");
    site.east.set(Behaviour::Status(200));
    until_east_has_room(&site).await;
}
