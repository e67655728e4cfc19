//! Tests of a gateway at its limits, with clients at several addresses.

use super::protocols::http2_client;
use super::*;
use crate::MemoryLimit;
use crate::limits::{NARROW_WINDOW, STALLED, STREAM_WINDOW};

const GREEDY: u8 = 7;
const ORDINARY: u8 = 8;

async fn site(change: impl FnOnce(&mut GatewaySettings)) -> (World, Server) {
    let east = Server::start("east", None).await;
    let world = World::start_with([east.address; 2], |settings| {
        settings.listeners[0].http = Some(mode(|_, _| {}));
        settings.threads = 2;
        change(settings);
    });
    world.publish(1, "east", OnSwitch::Drain).await;
    (world, east)
}

async fn try_from(world: &World, address: u8) -> std::io::Result<TcpStream> {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, address], 0).into()).unwrap();
    in_time(socket.connect(world.gateway().listening()[0].0)).await
}

async fn connect_from(world: &World, address: u8) -> TcpStream {
    try_from(world, address).await.unwrap()
}

async fn is_refused(world: &World, address: u8) -> bool {
    let Ok(mut stream) = try_from(world, address).await else { return true };
    was_reset(&mut stream).await
}

fn request(method: &str, user: Option<&str>) -> Request<()> {
    let request = Request::builder().method(method).uri("http://shop.test/");
    user.iter().fold(request, |it, user| it.header("x-forwarded-for", *user)).body(()).unwrap()
}

/// Begins uploads that never end, and returns once the last has been refused.
async fn exhaust(
    client: &mut h2::client::SendRequest<Bytes>,
    user: Option<&str>,
) -> Vec<impl Sized + use<>> {
    let mut uploads =
        Vec::from_iter((0..40).map(|_| client.send_request(request("POST", user), false).unwrap()));
    let refused = in_time(&mut uploads.last_mut().unwrap().0).await.unwrap();
    assert_eq!(
        (refused.status().as_u16(), &refused.headers()["retry-after"]),
        (503, &"1".parse().unwrap())
    );
    uploads
}

async fn held_site(change: impl FnOnce(&mut GatewaySettings)) -> (World, Server) {
    let (world, east) = site(|settings| {
        settings.memory = MemoryLimit::of_bytes(8 << 20);
        change(settings);
    })
    .await;
    let hold =
        biplane_model::UserHold { id: 1, after_ms: 0, for_ms: 60_000, closes_streams: false };
    world.publish_entry(1, "east", |entry| entry.hold = Some(hold)).await;
    (world, east)
}

/// Ends the hold a moment after the gateway has had to decide about a request.
async fn after_release<T>(world: &World, response: impl Future<Output = T>) -> T {
    let release = async {
        tokio::time::sleep(Duration::from_millis(200)).await;
        world.publish(1, "east", OnSwitch::Drain).await;
    };
    in_time(async { tokio::join!(response, release).0 }).await
}

#[tokio::test]
async fn held_uploads_of_one_address_leave_memory_for_another() {
    let (world, _east) = held_site(|_| {}).await;
    assert_eq!(world.gateway().shortage(), None);
    let _uploads = exhaust(&mut http2_client(connect_from(&world, GREEDY).await).await, None).await;
    assert_contains(&world.gateway().shortage().unwrap(), &["8 MiB", "127.0.0.7"]);
    let mut user = Client::on(connect_from(&world, ORDINARY).await).await;
    assert_eq!(after_release(&world, user.post()).await, "200 east");
}

#[tokio::test]
async fn users_behind_a_trusted_proxy_have_shares_of_their_own() {
    let proxies = vec!["127.0.0.7".parse().unwrap()];
    let (world, _east) =
        held_site(|it| it.listeners[0].http.as_mut().unwrap().trusted_proxies = proxies).await;
    let mut proxy = http2_client(connect_from(&world, GREEDY).await).await;
    let _uploads = exhaust(&mut proxy, Some("2001:db8::1")).await;
    let (neighbour, _) = proxy.send_request(request("GET", Some("2001:db8::2")), true).unwrap();
    assert_eq!(in_time(neighbour).await.unwrap().status(), 503, "one client has a whole /64");
    let (other, _) = proxy.send_request(request("GET", Some("192.0.2.1")), true).unwrap();
    assert_eq!(after_release(&world, other).await.unwrap().status(), 200);
}

#[tokio::test]
async fn address_with_all_connections_gives_way_to_many_others() {
    let (world, _east) = site(|settings| settings.connections = 40).await;
    let mut idle = Vec::new();
    for _ in 0..40 {
        idle.push(connect_from(&world, GREEDY).await);
    }
    assert!(is_refused(&world, GREEDY).await);
    let mut users = Vec::new();
    for address in 100..125 {
        until(|| world.gateway().connections() <= 46).await;
        let mut user = Client::on(connect_from(&world, address).await).await;
        assert_eq!(user.get().await, "200 east");
        users.push(user);
    }
    for user in &mut users {
        assert_eq!(user.get().await, "200 east", "no user was cut for another");
    }
    assert_eq!(Client::on(idle.remove(0)).await.get().await, "200 east", "the newest go first");
}

#[tokio::test]
async fn slow_requests_of_one_address_leave_connections_to_the_plane() {
    let (world, east) = site(|settings| settings.connections = 20).await;
    east.set(Behaviour::Hang);
    let mut greedy = http2_client(connect_from(&world, GREEDY).await).await;
    let _slow =
        Vec::from_iter((0..40).map(|_| greedy.send_request(request("GET", None), true).unwrap()));
    until(|| east.requests() == 20 && world.gateway().shortage().is_some()).await;
    let mut user = Client::on(connect_from(&world, ORDINARY).await).await;
    let cure = async {
        until(|| east.requests() == 21).await;
        east.set(Behaviour::Status(200));
    };
    assert_eq!(tokio::join!(user.get(), cure).0, "200 east");
}

#[tokio::test]
async fn stalled_upload_ends_only_in_a_full_gateway() {
    let stall = async |is_full: bool| {
        let (world, _east) = site(|settings| {
            settings.connections = 1;
            settings.listeners[0].http.as_mut().unwrap().idle_timeout = Duration::from_secs(4);
        })
        .await;
        let mut client = connect_from(&world, ORDINARY).await;
        client.write_all(b"POST / HTTP/1.1\r\nhost: x\r\ncontent-length: 9\r\n\r\n").await.unwrap();
        if is_full {
            assert!(is_refused(&world, GREEDY).await);
        }
        let patience = if is_full { 3 * STALLED } else { STALLED + Duration::from_secs(2) };
        tokio::time::timeout(patience, client.read_u8()).await.is_ok_and(|it| it.is_err())
    };
    assert_eq!(tokio::join!(stall(false), stall(true)), (false, true));
}

#[tokio::test]
async fn unfinished_headers_cost_their_sender_and_no_other_user() {
    let of_http1 = format!("GET / HTTP/1.1\r\ncookie: {}", "x".repeat(60_000)).into_bytes();
    let of_http2 = [
        &b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0\0\x08\0\x01\0\0\0\0\x01"[..],
        &[0x93; 2048],
    ]
    .concat();
    for head in [of_http1, of_http2] {
        let (world, _east) =
            site(|settings| settings.memory = MemoryLimit::of_bytes(8 << 20)).await;
        let mut user = Client::on(connect_from(&world, ORDINARY).await).await;
        let mut open = Vec::new();
        for _ in 0..120 {
            open.push(connect_from(&world, GREEDY).await);
        }
        until(|| world.gateway().connections() == 121).await;
        for stream in &mut open {
            let _ = stream.write_all(&head).await;
        }
        until(|| world.gateway().connections() < 100).await;
        assert_eq!(user.get().await, "200 east");
    }
}

#[tokio::test]
async fn only_old_libcurl_gets_a_narrow_window() {
    let (world, _east) = site(|_| {}).await;
    for (own_window, expected) in [(32 << 20, NARROW_WINDOW), (6 << 20, STREAM_WINDOW)] {
        let handshake = h2::client::Builder::new()
            .initial_window_size(own_window)
            .handshake::<_, Bytes>(world.connect().await);
        let (mut client, connection) = handshake.await.unwrap();
        tokio::spawn(connection);
        in_time(client.send_request(request("GET", None), true).unwrap().0).await.unwrap();
        let (_response, mut upload) = client.send_request(request("POST", None), false).unwrap();
        upload.reserve_capacity(1 << 20);
        let granted = in_time(std::future::poll_fn(|context| upload.poll_capacity(context))).await;
        assert_eq!(granted.unwrap().unwrap(), expected as usize);
    }
}
