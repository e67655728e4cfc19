//! Tests of the hold for a planned move.

use biplane_model::UserHold;
use futures_util::FutureExt as _;
use tokio::task::unconstrained;

use super::*;
use crate::MemoryLimit;
use crate::budget::{Budget, Charge, Holder};
use crate::hold::{Activity, Hold};
use crate::limits::{HELD, RELEASED_AT_FIRST, SESSION_IDLE};

const fn hold(for_ms: u64) -> Option<UserHold> {
    Some(UserHold { id: 7, after_ms: 0, for_ms, closes_streams: false })
}

#[tokio::test]
async fn running_request_finishes_and_a_new_one_waits_for_the_new_route() {
    let Site { world, east, west: _west } = Site::start().await;
    let (mut early, mut late) = (world.client().await, world.client().await);
    east.set(Behaviour::Hang);
    let running = tokio::spawn(async move { early.post().await });
    until(|| east.requests() == 1).await;

    world.publish_entry(1, "east", |entry| entry.hold = hold(10_000)).await;
    let waiting = tokio::spawn(async move { late.post().await });
    let drained = || world.gateway().report().drained.get("shop").copied();
    tokio::time::sleep(Duration::from_millis(100)).await;
    assert_eq!(drained(), None);
    east.set(Behaviour::Status(200));
    assert_eq!(running.await.unwrap(), "200 east");
    until(|| drained() == Some(7)).await;

    world.publish(2, "west", OnSwitch::Cut).await;
    assert_eq!((waiting.await.unwrap().as_str(), drained()), ("200 west", None));
}

#[tokio::test]
async fn request_that_no_plane_has_accepted_waits_for_the_failover() {
    let west = Server::start("west", None).await;
    let planes = [closed_port(), west.address];
    let with_http = http_world(planes, mode(|_, _| {})).await;
    for world in [with_http, World::start_with(planes, |_| {})] {
        world.publish_as(1, "east", OnSwitch::Drain, true).await;
        for plane in ["east", "west"] {
            world.gateway().open(
                &name(GroupName::new("shop")),
                &name(PlaneName::new(plane)),
                Moment::from_micros(100),
            );
        }
        let mut client = world.client().await;
        let waiting = tokio::spawn(async move { client.post().await });
        tokio::time::sleep(Duration::from_millis(600)).await;
        assert!(!waiting.is_finished());
        world.publish_as(2, "west", OnSwitch::Cut, true).await;
        assert_eq!(waiting.await.unwrap(), "200 west");
    }
}

#[tokio::test]
async fn streams_and_tunnels_are_closed_only_for_an_application_that_stops() {
    let Site { world, east: _east, west: _west } = Site::start().await;
    let (mut client, mut socket) = (world.client().await, world.connect().await);
    let mut events = Box::pin(client.send("GET /events", "").await.into_body().collect());
    let request =
        "GET /socket HTTP/1.1\r\nhost: a\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n";
    socket.write_all(request.as_bytes()).await.unwrap();
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(in_time(socket.read_u8()).await.unwrap().into());
    }
    world.publish_entry(1, "east", |entry| entry.hold = hold(60_000)).await;
    assert!(tokio::time::timeout(Duration::from_millis(300), &mut events).await.is_err());
    assert!(echoes(&mut socket).await);

    let closing = UserHold { id: 8, after_ms: 0, for_ms: 60_000, closes_streams: true };
    world.publish_entry(2, "east", |entry| entry.hold = Some(closing)).await;
    assert_eq!(in_time(events).await.unwrap().to_bytes(), "begun");
    assert!(in_time(socket.read_u8()).await.is_err());
}

#[tokio::test]
async fn hold_of_tcp_connections_ends_without_controllers() {
    let east = Server::start("east", None).await;
    let (world, began) = (World::start_with([east.address; 2], |_| {}), Instant::now());
    world.publish_entry(1, "east", |entry| entry.hold = hold(300)).await;
    assert_eq!(world.client().await.post().await, "200 east");
    assert!(began.elapsed() >= Duration::from_millis(300));
}

fn requests_of_one_client(count: usize) -> Vec<Charge> {
    let share = Budget::new(MemoryLimit::of_bytes(1 << 30)).share(Holder::client(local().ip()));
    Vec::from_iter((0..count).map(|_| Charge::of_request(Arc::clone(&share), 0)))
}

#[tokio::test]
async fn hold_refuses_at_its_limit_and_releases_a_few_at_a_time_in_order() {
    let (held, requests) = (Arc::new(Hold::default()), requests_of_one_client(HELD));
    let share = Arc::clone(&requests[0].share);
    held.follow(hold(10_000), false, || {});
    let mut waiting = Vec::from_iter((0..HELD).map(|_| Box::pin(unconstrained(held.pass(&share)))));
    assert!(waiting.iter_mut().all(|it| it.now_or_never().is_none()));
    assert!(matches!(held.pass(&share).now_or_never(), Some(None)));
    assert!(
        held.pass(&requests_of_one_client(1)[0].share).now_or_never().is_none(),
        "another client waits"
    );

    held.follow(None, false, || {});
    let first = in_time(waiting.remove(0)).await;
    let released = Vec::from_iter(waiting.iter_mut().map_while(|it| it.now_or_never()));
    assert!((RELEASED_AT_FIRST - 1..HELD / 2).contains(&released.len()));
    drop(first);
    assert!(
        (&mut waiting[released.len()]).now_or_never().is_some(),
        "one that ends lets the next go on"
    );
    // The release goes on although the released requests, such as long polls, do not end.
    assert!(in_time(&mut waiting[released.len() + 3]).await.is_some());
}

#[tokio::test]
async fn database_connection_is_closed_only_after_its_query_is_answered() {
    let (held, activity) = (Arc::new(Hold::default()), Activity::default());
    let mut idle = Box::pin(held.idle_before_stop(&activity));
    activity.client_sent();
    held.follow(hold(10_000), true, || {});
    assert!(tokio::time::timeout(3 * SESSION_IDLE, &mut idle).await.is_err());
    assert_eq!(held.drained(), None);
    activity.server_sent();
    in_time(idle).await;
    until(|| held.drained() == Some(7)).await;
}

#[tokio::test]
async fn connection_that_stays_open_lets_the_next_one_go_on_after_its_first_answer() {
    let (held, requests) = (Arc::new(Hold::default()), requests_of_one_client(HELD));
    let share = Arc::clone(&requests[0].share);
    held.follow(hold(10_000), false, || {});
    let mut waiting =
        Vec::from_iter((0..=RELEASED_AT_FIRST).map(|_| Box::pin(unconstrained(held.pass(&share)))));
    assert!(waiting.iter_mut().all(|it| it.now_or_never().is_none()));
    held.follow(None, false, || {});
    let mut first = in_time(waiting.remove(0)).await.unwrap();
    let mut last = waiting.pop().unwrap();
    assert!((&mut last).now_or_never().is_none());
    first.end_turn();
    assert!(last.now_or_never().is_some());
}
