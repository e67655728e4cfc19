//! Tests the connections of an `http` listener: reuse, switchovers, leases, limits and closing.

use biplane_model::ProxyProtocol;

use super::*;

#[tokio::test]
async fn keep_alive_clients_share_pool_and_follow_switchover() {
    let site = Site::start_with(|_, it| it.reuse = crate::Reuse::All).await;
    let mut one = site.world.client().await;
    let mut other = site.world.client().await;
    assert_eq!([one.get().await, other.post().await, one.get().await], ["200 east"; 3]);
    assert_eq!(site.east.connections(), 1);
    site.east.set(Behaviour::Hang);
    let switch = async {
        until(|| site.east.requests() == 4).await;
        site.world.publish(2, "west", OnSwitch::Drain).await;
        assert_eq!(other.post().await, "200 west");
        site.east.set(Behaviour::Status(200));
    };
    assert_eq!(tokio::join!(one.post(), switch).0, "200 east", "it drains");
    assert_eq!(one.post().await, "200 west");
    until(|| site.east.open() == 0).await;
}

#[tokio::test]
async fn cut_response_is_an_error_for_client() {
    for http2 in [false, true] {
        let site = Site::start_with(|_, it| it.http2 = http2).await;
        let mut body = site.world.client().await.send("GET /endless", "").await.into_body();
        in_time(body.frame()).await.expect("a piece").expect("a good one");
        site.world.publish(2, "west", OnSwitch::Cut).await;
        assert!(in_time(body.collect()).await.is_err(), "http2: {http2}");
        until(|| site.east.open() == 0).await;
    }
}

#[tokio::test]
async fn http_1_0_client_is_reset_on_cut_or_shutdown() {
    for stops in [false, true] {
        let mut site = Site::start().await;
        let mut stream = site.world.connect().await;
        stream.write_all(b"GET /endless HTTP/1.0\r\n\r\n").await.expect("sends");
        in_time(stream.read_u8()).await.expect("a response");
        if stops {
            in_time(site.world.gateway.take().expect("runs").shut_down(Duration::ZERO)).await;
        } else {
            site.world.publish(2, "west", OnSwitch::Cut).await;
        }
        assert!(was_reset(&mut stream).await, "stops: {stops}");
    }
}

#[tokio::test]
async fn http2_connection_is_retired_after_unanswered_request() {
    let hedge = Some(Duration::from_millis(500));
    let site = Site::start_with(|_, it| (it.http2, it.hedge_after) = (true, hedge)).await;
    let mut client = site.world.client().await;
    site.east.set(Behaviour::Hang);
    assert_eq!(client.get().await, "200 west");
    site.east.set(Behaviour::Status(200));
    assert_eq!([client.post().await, client.post().await], ["200 east"; 2]);
    assert_eq!(site.east.connections(), 2);
}

#[tokio::test]
async fn exclusive_group_gets_requests_only_on_leased_active_plane() {
    let shop = name(GroupName::new("shop"));
    let east = name(PlaneName::new("east"));
    for http2 in [false, true] {
        let site = Site::start_with(|_, it| it.http2 = http2).await;
        let gateway = site.world.gateway();
        let mut client = site.world.client().await;
        assert_eq!(client.get().await, "200 east");
        site.world.publish_as(1, "east", OnSwitch::Drain, true).await;
        assert_eq!(client.get().await, "503 gateway", "no connection from before is used");
        gateway.open(&shop, &name(PlaneName::new("west")), Moment::from_micros(100));
        gateway.open(&shop, &east, Moment::from_micros(100));
        site.east.set(Behaviour::Status(500));
        assert_eq!(client.get().await, "500 east");

        site.world.clock.store(100, Ordering::SeqCst);
        assert_eq!(client.post().await, "502 gateway", "the lease has ended");
        assert_eq!((site.east.requests(), site.west.requests()), (2, 0));

        gateway.open(&shop, &east, Moment::from_micros(200));
        let unread = client.send("GET /endless", "").await;
        assert_eq!(site.world.client().await.post().await, "500 east");
        in_time(gateway.shut(&shop, &east)).await;
        assert!(site.world.get("/routes").await.contains("\"open\":{\"east\":0}"));
        assert!(in_time(unread.collect()).await.is_err());
    }
}

#[tokio::test]
async fn connection_with_proxy_header_is_not_shared() {
    let site = Site::start().await;
    site.world.publish_entry(1, "east", |it| it.proxy_protocol = Some(ProxyProtocol::V1)).await;
    for _ in 0..2 {
        let stream = site.world.connect().await;
        let port = stream.local_addr().expect("an address").port();
        let response = Client::on(stream).await.send("GET /", "").await;
        let seen = response.collect().await.expect("a body").to_bytes();
        let header = format!("PROXY TCP4 127.0.0.1 127.0.0.1 {port} ");
        assert!(seen.starts_with(header.as_bytes()), "{seen:?}");
    }
}

#[tokio::test]
async fn idle_timeout_closes_idle_clients_but_not_waiting_requests() {
    let site = Site::start_with(|it, _| it.idle_timeout = Duration::from_millis(500)).await;
    let mut waiting = site.world.client().await;
    site.east.set(Behaviour::Hang);
    let others = async {
        for sent in ["", "P"] {
            assert_eq!(site.world.exchange(sent).await, "", "{sent}");
        }
        // The first request has no host, and is refused.
        assert_contains(
            &site.world.exchange("GET / HTTP/1.1\r\n\r\nGET / HTTP/1.1\r\nhost").await,
            &[" 408 "],
        );
        site.east.set(Behaviour::Status(200));
    };
    assert_eq!(tokio::join!(waiting.get(), others).0, "200 east");
    until(|| site.world.gateway().connections() == 0).await;
}

#[tokio::test]
async fn closed_listener_sends_connection_close_with_last_response() {
    let site = Site::start().await;
    let mut busy = site.world.client().await;
    let mut idle = site.world.client().await;
    assert_eq!([busy.get().await, idle.get().await], ["200 east"; 2]);
    site.world.gateway().close().await;
    let last = busy.send("POST /", "x").await;
    assert_eq!(
        (last.status().as_u16(), last.headers()["connection"].as_bytes()),
        (200, &b"close"[..])
    );
    in_time(site.world.gateway().drained()).await;
}

#[tokio::test]
async fn http2_streams_respect_upstream_connection_limit() {
    let east = Server::start("east", None).await;
    let world = World::start_with([east.address; 2], |settings| {
        (settings.connections, settings.listeners[0].http) = (2, Some(mode(|_, _| {})));
    });
    world.publish(1, "east", OnSwitch::Drain).await;
    east.set(Behaviour::Hang);
    let mut client = protocols::http2_client(world.connect().await).await;
    let mut get = || {
        let request = Request::get("http://shop.test/").body(()).expect("a request");
        client.send_request(request, true).expect("sends").0
    };
    let waiting = [get(), get()];
    until(|| east.requests() == 2).await;
    assert_eq!(in_time(get()).await.expect("a response").status(), 503);
    east.set(Behaviour::Status(200));
    for response in waiting {
        assert_eq!(in_time(response).await.expect("a response").status(), 200);
    }
}
