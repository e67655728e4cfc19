//! The faults that a gateway injects for drills, and their end.

use std::time::SystemTime;

use biplane_model::{DrillId, InjectedFault, WallTime};

use super::served::{response_of_controller, served};
use super::*;

const MINUTE_MS: u64 = 60_000;

/// Returns a fault that fails every request for east for a minute. `clock_ms` is how far the
/// controllers' wall clock is ahead of the gateway's.
fn errors(index: u64, clock_ms: i64) -> InjectedFault {
    let now = SystemTime::UNIX_EPOCH.elapsed().expect("it is after 1970").as_secs() * 1_000;
    InjectedFault {
        drill: DrillId { index, nth: 0 },
        plane: name(PlaneName::new("east")),
        percent: 100,
        delay_ms: None,
        for_ms: MINUTE_MS,
        until: WallTime((now + MINUTE_MS).saturating_add_signed(clock_ms)),
    }
}

impl World {
    async fn inject(&self, fault: Option<&InjectedFault>) {
        self.publish_entry(1, "east", |entry| entry.fault = fault.cloned()).await;
    }

    fn pass_ms(&self, ms: u64) {
        self.clock.fetch_add(ms * 1_000, Ordering::SeqCst);
    }
}

#[tokio::test]
async fn injected_failure_is_retried_and_counted_like_a_real_one_and_names_its_drill() {
    let site = Site::start().await;
    site.world.inject(Some(&errors(7, 0))).await;
    let mut client = site.world.client().await;
    let retried = client.send("GET /", "").await;
    assert_eq!(["plane", "biplane-drill"].map(|it| &retried.headers()[it]), ["west", "d7-0"]);
    let post = "POST / HTTP/1.1\r\nhost: a\r\nconnection: close\r\ncontent-length: 0\r\n\r\n";
    let failed = site.world.exchange(post).await;
    assert_contains(&failed, &["HTTP/1.1 503", "biplane-drill: d7-0", "A failover drill"]);
    assert_eq!((site.east.requests(), site.west.requests()), (0, 1));
    assert_eq!(site.world.requests("east").await["failed"], 2);
}

#[tokio::test]
async fn fault_ends_without_a_controller_whatever_the_wall_clock_and_repeated_tables_say() {
    let site = Site::start().await;
    let mut client = site.world.client().await;
    let fault = errors(7, 86_400_000);
    site.world.inject(Some(&fault)).await;
    site.world.pass_ms(MINUTE_MS - 1);
    site.world.inject(Some(&fault)).await;
    assert_eq!(client.post().await, "503 gateway");
    site.world.pass_ms(1);
    assert_eq!(client.post().await, "200 east");
    for again in [None, Some(&fault), Some(&errors(6, 0)), Some(&errors(8, -86_400_000))] {
        site.world.inject(again).await;
        assert_eq!(client.post().await, "200 east", "{again:?}");
    }
    // A withdrawn fault stays withdrawn, even if a stale controller repeats it.
    let next = errors(9, 0);
    for (fault, answer) in
        [(Some(&next), "503 gateway"), (None, "200 east"), (Some(&next), "200 east")]
    {
        site.world.inject(fault).await;
        assert_eq!(client.post().await, answer);
    }
}

#[tokio::test]
async fn process_that_starts_during_a_drill_or_has_lost_its_controllers_injects_nothing() {
    let (east, west) = (Server::start("east", None).await, Server::start("west", None).await);
    let http = |it: &mut GatewaySettings| it.listeners[0].http = Some(mode(|_, _| {}));
    let world = World::start_with([east.address, west.address], http);
    for _ in 0..2 {
        world.inject(Some(&errors(7, 0))).await;
        assert_eq!(world.client().await.post().await, "200 east");
    }
    world.inject(Some(&errors(8, 0))).await;
    assert_eq!(world.client().await.post().await, "503 gateway");
    world.gateway().told_by(crate::RoutesFrom::Lost(SystemTime::now()));
    assert_eq!(world.client().await.post().await, "200 east");
}

#[tokio::test]
async fn delay_counts_as_response_time_and_ends_with_its_drill() {
    let site = Site::start().await;
    let delay = |index, ms| InjectedFault { delay_ms: Some(ms), ..errors(index, 0) };
    site.world.inject(Some(&delay(7, 100))).await;
    let mut client = site.world.client().await;
    assert_eq!(client.post().await, "200 east");
    assert!(site.world.requests("east").await["p50_us"].as_u64() >= Some(100_000));
    site.world.inject(Some(&delay(8, 50_000))).await;
    let withdraw = async {
        tokio::time::sleep(Duration::from_millis(100)).await;
        site.world.inject(None).await;
    };
    assert_eq!(tokio::join!(client.post(), withdraw).0, "200 east");
}

#[tokio::test]
async fn delayed_request_counts_for_what_users_get() {
    let site = Site::start().await;
    site.world.gateway().learn(&response_of_controller());
    site.world.inject(Some(&InjectedFault { delay_ms: Some(10), ..errors(7, 0) })).await;
    assert_eq!(site.world.client().await.post().await, "200 east");
    until(|| served(&site).totals.users.requests == 1).await;
}
