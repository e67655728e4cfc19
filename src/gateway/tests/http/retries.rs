//! Tests retries and hedging: which planes get a request when one fails.

use super::super::super::limits::ABANDONED_AFTER;
use super::*;

#[tokio::test]
async fn only_safe_requests_are_retried_on_other_plane() {
    for (fault, expected) in [
        (Behaviour::Status(500), "500 east"),
        (Behaviour::Close, "502 gateway"),
        (Behaviour::Hang, "504 gateway"),
    ] {
        let time_limit =
            if fault == Behaviour::Hang { Duration::from_secs(1) } else { TEST_TIMEOUT };
        let mut site = Site::start_with(|_, it| it.response_timeout = time_limit).await;
        let mut client = site.world.client().await;
        site.east.set(fault);
        assert_eq!(client.get().await, "200 west", "{fault:?}");
        assert_eq!(site.world.hint().await, "east");
        for (line, body) in [("POST /", "x"), ("DELETE /", ""), ("GET /", "a query")] {
            assert_eq!(client.ask(line, body).await, expected, "{fault:?}: {line}");
        }
        assert_eq!((site.east.requests(), site.west.requests()), (4, 1), "{fault:?}");
    }
}

#[tokio::test]
async fn any_request_falls_back_if_connect_fails() {
    let hole = hole().await;
    let west = Server::start("west", None).await;
    for east in [closed_port(), hole.address] {
        let world = http_world([east, west.address], mode(|_, it| it.retry = false)).await;
        let response = world.client().await.send("POST /", "an order").await;
        let seen = response.collect().await.expect("a body").to_bytes();
        assert!(seen.ends_with(b"\n\nan order"), "{seen:?}");
    }
    let world = http_world([closed_port(), closed_port()], mode(|_, _| {})).await;
    assert_eq!(world.client().await.post().await, "502 gateway");
    assert_eq!(world.gateway().report().connections_failed, 1);
}

#[tokio::test]
async fn client_gets_first_response_if_both_planes_fail() {
    let site = Site::start().await;
    let mut client = site.world.client().await;
    site.east.set(Behaviour::Status(503));
    for fault in [Behaviour::Status(500), Behaviour::Close] {
        site.west.set(fault);
        assert_eq!(client.get().await, "503 east");
    }
}

#[tokio::test]
async fn only_listed_statuses_are_retried_and_only_if_enabled() {
    let listed = Site::start_with(|_, it| it.retry_statuses = vec![404]).await;
    let off = Site::start_with(|_, it| it.retry = false).await;
    for (site, fault, expected) in [
        (&listed, Behaviour::Status(404), "200 west"),
        (&listed, Behaviour::Status(500), "500 east"),
        (&off, Behaviour::Status(500), "500 east"),
        (&off, Behaviour::Close, "502 gateway"),
    ] {
        site.east.set(fault);
        assert_eq!(site.world.client().await.get().await, expected);
    }
}

#[tokio::test]
async fn broken_pooled_connection_is_retried_only_for_safe_request() {
    let site = Site::start_with(|_, it| (it.retry, it.reuse) = (false, crate::Reuse::All)).await;
    let mut client = site.world.client().await;
    for (line, sent) in [("GET /", 2), ("POST /", 1)] {
        site.east.set(Behaviour::Status(200));
        assert_eq!(client.get().await, "200 east");
        let before = site.east.requests();
        site.east.set(Behaviour::Close);
        assert_eq!(client.ask(line, "").await, "502 gateway");
        assert_eq!(site.east.requests() - before, sent, "{line}");
    }
}

#[tokio::test]
async fn slow_safe_request_is_hedged_and_first_good_response_wins() {
    let site = Site::start_with(|_, it| it.hedge_after = Some(Duration::from_millis(20))).await;
    let mut client = site.world.client().await;
    site.east.set(Behaviour::Hang);
    assert_eq!(client.get().await, "200 west");
    assert_eq!(site.world.requests("east").await["failed"], 1, "the hedge hides no failure");
    for other in [Behaviour::Hang, Behaviour::Status(500)] {
        let asked = site.west.requests();
        site.east.set(Behaviour::Hang);
        site.west.set(other);
        let recovers = async {
            until(|| site.west.requests() > asked).await;
            tokio::time::sleep(ABANDONED_AFTER).await;
            site.east.set(Behaviour::Status(200));
        };
        assert_eq!(tokio::join!(client.get(), recovers).0, "200 east", "{other:?}");
    }
    assert_eq!(site.world.requests("west").await["failed"], 1, "only its 500, not the lost hedge");
    site.east.set(Behaviour::Hang);
    let waited = tokio::time::timeout(Duration::from_millis(200), client.post()).await;
    assert!(waited.is_err() && site.west.requests() == 3, "a POST waits for its plane");
}

#[tokio::test]
async fn cut_retries_waiting_safe_request_and_fails_unsafe_one() {
    let site = Site::start().await;
    let mut reader = site.world.client().await;
    let mut writer = site.world.client().await;
    site.east.set(Behaviour::Hang);
    let switch = async {
        until(|| site.east.requests() == 2).await;
        site.world.publish(2, "west", OnSwitch::Cut).await;
    };
    let (read, written, ()) = tokio::join!(reader.get(), writer.post(), switch);
    assert_eq!([read, written], ["200 west", "502 gateway"]);
    assert_eq!(site.west.requests(), 1);
}

#[tokio::test]
async fn request_statistics_appear_in_routes_and_report() {
    let site = Site::start().await;
    let mut client = site.world.client().await;
    for status in [200, 404, 200, 500] {
        site.east.set(Behaviour::Status(status));
        client.get().await;
    }
    let east = site.world.requests("east").await;
    assert_eq!([&east["total"], &east["failed"], &east["success_percent"]], [4, 1, 75]);
    assert!(
        east["p50_us"].as_u64() > Some(0) && east["p99_us"].as_u64() >= east["p50_us"].as_u64()
    );
    assert_eq!(site.world.requests("west").await["success_percent"], 100);
    let planes = &site.world.gateway().report().traffic["shop"].planes;
    let counted = ["east", "west"].map(|plane| (planes[plane].answered, planes[plane].failed));
    assert_eq!(counted, [(3, 1), (1, 0)]);
}

#[tokio::test]
async fn stalled_or_broken_upload_does_not_count_against_plane() {
    let site = Site::start_with(|mode, it| {
        [mode.idle_timeout, it.response_timeout] = [Duration::from_secs(1); 2]
    })
    .await;
    let head = "POST / HTTP/1.1\r\nhost: a\r\ntransfer-encoding: chunked\r\n\r\n1\r\nx\r\n";
    assert!(site.world.exchange(head).await.starts_with("HTTP/1.1 408 "));
    assert!(site.world.exchange(&format!("{head}zz\r\n")).await.starts_with("HTTP/1.1 400 "));
    assert!(site.world.requests("east").await.is_null());
    assert!(!site.east.state.uploads.lock().expect("no panic").contains(&true));

    // An upload may take longer than the timeout, as long as no single pause does.
    let mut stream = site.world.connect().await;
    for piece in [head].into_iter().chain(["1\r\nx\r\n"; 14]).chain(["0\r\n\r\n"]) {
        stream.write_all(piece.as_bytes()).await.expect("sends");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let mut status = [0; 12];
    in_time(stream.read_exact(&mut status)).await.expect("a response");
    assert_eq!(&status, b"HTTP/1.1 200");
}
