//! Tests reconfiguring listeners while connections are open, and the PROXY protocol on both sides.

use biplane_model::Network;
use biplane_model::ProxyProtocol;

use super::*;

fn web() -> ServiceName {
    name(ServiceName::new("web"))
}

fn settings(listeners: Vec<Listen>) -> GatewaySettings {
    let settings = GatewaySettings::new(name(GatewayName::new("other")), Incarnation(9));
    GatewaySettings { listeners, ..settings }
}

async fn greeting(at: SocketAddr) -> std::io::Result<String> {
    let mut stream = TcpStream::connect(at).await?;
    let mut greeting = [0; 4];
    in_time(stream.read_exact(&mut greeting)).await?;
    Ok(String::from_utf8_lossy(&greeting).into_owned())
}

#[tokio::test]
async fn changing_listeners_keeps_open_connections() {
    let world = World::start([plane("east").await, plane("west").await]).await;
    let (mut open, _) = world.arrive().await;
    let (old, _) = world.gateway().listening()[0].clone();
    // Find a port that is free on all addresses. A closed connection of another test may still hold
    // it on one of them.
    let free = TcpListener::bind("0.0.0.0:0").await.and_then(|listener| listener.local_addr());
    let new = SocketAddr::from(([127, 0, 0, 1], free.expect("a port").port()));
    let beside = SocketAddr::from(([127, 0, 0, 2], new.port()));
    let change = |listeners: &[SocketAddr]| {
        let listeners = listeners.iter().map(|at| Listen::new(*at, web())).collect();
        world.gateway().change(settings(listeners))
    };
    change(&[new]).expect("the port is free");
    assert_eq!(greeting(new).await.expect("it listens there"), "east");
    assert!(greeting(old).await.is_err(), "and no more here");
    assert!(echoes(&mut open).await);
    // Move to the same port on all addresses, while the old listener still holds it.
    let everywhere = SocketAddr::from(([0, 0, 0, 0], new.port()));
    change(&[everywhere]).expect("it is its own");
    assert_eq!(greeting(beside).await.expect("it listens everywhere"), "east");
    // If one port is taken by another socket, nothing changes.
    let taken = TcpListener::bind(local()).await.expect("a port");
    let taken = taken.local_addr().map(|at| (taken, at)).expect("an address");
    change(&[beside, taken.1]).expect_err("the second is taken");
    assert_eq!(greeting(beside).await.expect("nothing has changed"), "east");
    assert_eq!(greeting(new).await.expect("nothing has changed"), "east");
    assert_eq!(world.gateway().report().gateway.as_str(), "g1", "its name stays");
    assert!(echoes(&mut open).await);
}

#[tokio::test]
async fn gateway_is_ready_while_any_listener_has_a_route() {
    let world = World::start([plane("east").await, plane("west").await]).await;
    let blog = || Listen::new(local(), name(ServiceName::new("blog")));
    let both = vec![Listen::new(local(), web()), blog()];
    world.gateway().change(settings(both)).expect("the ports are free");
    let ready = world.get("/readyz").await;
    assert!(ready.starts_with("HTTP/1.1 200 "), "{ready}");
    assert!(ready.ends_with("ok; no route yet for: blog\n"), "{ready}");
    world.gateway().change(settings(vec![blog()])).expect("the port is free");
    assert!(world.get("/readyz").await.starts_with("HTTP/1.1 503 "));
}

#[tokio::test]
async fn plane_receives_proxy_header_before_client_data() {
    let listener = TcpListener::bind(local()).await.expect("a port");
    let east = listener.local_addr().expect("an address");
    let world = World::start_with([east, closed_port()], |_| {});
    let version = |version| move |entry: &mut RouteEntry| entry.proxy_protocol = version;
    let received = async |client: &mut TcpStream| {
        client.write_all(b"hello\n").await.expect("writes");
        client.shutdown().await.expect("says that this is all");
        let (mut plane, _) = in_time(listener.accept()).await.expect("a connection");
        let mut received = Vec::new();
        in_time(plane.read_to_end(&mut received)).await.expect("reads");
        received
    };
    world.publish_entry(1, "east", version(Some(ProxyProtocol::V1))).await;
    let mut client = world.connect().await;
    let from = client.local_addr().expect("bound");
    let to = client.peer_addr().expect("connected");
    let line = format!("PROXY TCP4 127.0.0.1 127.0.0.1 {} {}\r\nhello\n", from.port(), to.port());
    assert_eq!(String::from_utf8_lossy(&received(&mut client).await), line);
    world.publish_entry(1, "east", version(Some(ProxyProtocol::V2))).await;
    let header = received(&mut world.connect().await).await;
    assert!(header.starts_with(b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c\x7f\0\0\x01"), "{header:?}");
    assert_eq!(header.len(), 28 + 6);
    world.publish_entry(1, "east", version(None)).await;
    assert_eq!(received(&mut world.connect().await).await, b"hello\n");
}

#[tokio::test]
async fn listener_accepts_proxy_headers_only_from_listed_proxies() {
    let listener = TcpListener::bind(local()).await.expect("a port");
    let east = listener.local_addr().expect("an address");
    let world = World::start_with([east, closed_port()], |settings| {
        for listen in &mut settings.listeners {
            listen.proxies = vec!["127.0.0.1".parse::<Network>().expect("an address")];
            listen.proxy_protocol = Some(ProxyProtocol::V1);
        }
    });
    world.publish(1, "east", OnSwitch::Drain).await;
    let mut client = world.connect().await;
    client.write_all(b"PROXY TCP4 203.0.113.7 192.0.2.1 5 443\r\nhi").await.expect("writes");
    let (mut plane, _) = in_time(listener.accept()).await.expect("a connection");
    let mut received = [0; 42];
    in_time(plane.read_exact(&mut received)).await.expect("reads");
    assert_eq!(&received, b"PROXY TCP4 203.0.113.7 192.0.2.1 5 443\r\nhi");
    // Refuse a client without a header, and a header from an address outside `proxies`.
    let mut bare = world.connect().await;
    bare.write_all(b"GET / HTTP/1.1\r\n\r\n").await.expect("writes");
    assert!(was_reset(&mut bare).await);
    let (to, _) = world.gateway().listening()[0].clone();
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.bind(([127, 0, 0, 9], 0).into()).expect("all of 127/8 is here");
    let mut stranger = socket.connect(to).await.expect("connects");
    let _ = stranger.write_all(b"PROXY TCP4 203.0.113.7 192.0.2.1 5 443\r\nhi").await;
    assert!(was_reset(&mut stranger).await);
}

#[tokio::test]
async fn only_first_client_waits_for_unresponsive_plane() {
    let hole = hole().await;
    let world = World::start_with([hole.address, plane("west").await], |settings| {
        settings.connect_timeout = Duration::from_secs(1);
    });
    world.publish(1, "east", OnSwitch::Drain).await;
    let began = Instant::now();
    assert_eq!(world.arrive().await.1, "west");
    assert!(began.elapsed() >= Duration::from_secs(1), "the first one waits");
    // A client that tries east waits for the whole timeout, so one quick client is proof enough.
    let mut quickest = Duration::MAX;
    for _ in 0..5 {
        let began = Instant::now();
        assert_eq!(world.arrive().await.1, "west");
        quickest = quickest.min(began.elapsed());
    }
    assert!(quickest < Duration::from_secs(1), "every client waited: {quickest:?}");
}

#[tokio::test]
async fn route_health_url_reports_active_plane() {
    let world = World::start([plane("east").await, plane("west").await]).await;
    let status = async |path: &str| {
        let answer = world.get(path).await;
        answer.split(' ').nth(1).map(str::to_owned).unwrap_or_default()
    };
    assert_eq!(status("/routes/web/east").await, "200");
    assert_eq!(status("/routes/web/west").await, "503");
    assert_eq!(status("/routes/web/north").await, "404");
    assert_eq!(status("/routes/mail/east").await, "404");
    let head = world.admin("HEAD /routes/web/east HTTP/1.1\r\nhost: x\r\n\r\n").await;
    assert!(head.starts_with("HTTP/1.1 200 ") && head.ends_with("\r\n\r\n"), "{head}");
    world.publish(2, "west", OnSwitch::Drain).await;
    assert_eq!(
        [status("/routes/web/east").await, status("/routes/web/west").await],
        ["503", "200"]
    );
}

#[tokio::test]
async fn bind_error_names_address_and_route() {
    let taken = TcpListener::bind(local()).await.expect("a port");
    let address = taken.local_addr().expect("an address");
    let mut settings = GatewaySettings::new(name(GatewayName::new("g1")), Incarnation(1));
    settings.listeners = vec![Listen::new(address, name(ServiceName::new("web")))];
    settings.admin = None;
    let (hints, _) = mpsc::channel(1);
    let table = watch::Sender::new(Arc::default());
    let error = Gateway::start(settings, table.subscribe(), hints, String::new, || Moment::ZERO)
        .expect_err("taken");
    assert!(matches!(&error, GatewayError::Bind { what, .. } if what == "web"));
    assert!(error.to_string().contains(&address.to_string()));
}
