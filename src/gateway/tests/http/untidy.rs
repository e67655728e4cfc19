//! Tests HTTP/1 as real clients and servers speak it, byte by byte.

use biplane_kernel::controller::{HttpCheck, PathCheck, PathResult};

use super::*;
use crate::{Reuse, limits};

async fn read_head(stream: &mut TcpStream) -> Option<String> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(in_time(stream.read_u8()).await.ok()?.into());
    }
    Some(head)
}

/// Starts a gateway whose planes run `serve` on each connection.
async fn scripted<F>(mode: HttpMode, serve: impl Fn(TcpStream) -> F + Send + 'static) -> World
where
    F: Future<Output = Option<()>> + Send + 'static,
{
    let listener = TcpListener::bind(local()).await.expect("a port");
    let address = listener.local_addr().expect("an address");
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(serve(stream));
        }
    });
    http_world([address; 2], mode).await
}

/// Starts a gateway whose planes answer the head of a request with `response`, and close.
async fn answering(response: &str) -> World {
    let response = Bytes::from(format!("HTTP/1.1 {response}"));
    let serve = async |mut stream, response: Bytes| {
        read_head(&mut stream).await?;
        stream.write_all(&response).await.ok()
    };
    scripted(mode(|_, _| {}), move |stream| serve(stream, response.clone())).await
}

#[tokio::test]
async fn target_is_escaped_in_every_request_and_body_in_none() {
    let site = Site::start().await;
    let mut stream = site.world.connect().await;
    for _ in 0..3 {
        for piece in [
            &b"PUT /`?a=\""[..],
            b"\xfc< HTTP/1.1\r\nhost: a\r\ncontent-length: 8\r\n\r\n",
            b"GET /< $",
        ] {
            stream.write_all(piece).await.expect("sends");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        let mut answer = String::new();
        while !answer.ends_with('$') {
            answer.push(in_time(stream.read_u8()).await.expect("a response").into());
        }
        assert_contains(&answer, &["PUT /%60?a=%22%FC%3C HTTP", "\n\nGET /< $"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pipelined_requests_keep_their_boundaries_however_they_are_split() {
    let inner = "GET /smuggled HTTP/1.1\r\nhost: a\r\n\r\n";
    let length = inner.len();
    let requests = format!(
        "POST /1 HTTP/1.1\r\nhost: a\r\ncontent-length: {length}\r\n\r\n{inner}\
         POST /no-host HTTP/1.1\r\ncontent-length: {length}\r\n\r\n{inner}\
         POST /no-host HTTP/1.1\r\ntransfer-encoding: chunked\r\n\r\n{length:x}\r\n{inner}\r\n0\r\n\r\n\
         GET /2 HTTP/1.1\r\nhost: a\r\n\r\n"
    );
    let site = Site::start().await;
    for size in (3..requests.len()).step_by(7) {
        let mut stream = site.world.connect().await;
        stream.set_nodelay(true).expect("an option");
        for piece in requests.as_bytes().chunks(size) {
            stream.write_all(piece).await.expect("sends");
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        stream.shutdown().await.expect("half-closes");
        let mut answer = String::new();
        in_time(stream.read_to_string(&mut answer)).await.expect("an orderly end");
        let statuses: Vec<_> = answer.split("HTTP/1.1 ").skip(1).map(|it| &it[..3]).collect();
        assert_eq!(statuses, ["200", "400", "400", "200"], "pieces of {size}: {answer}");
    }
}

#[tokio::test]
async fn late_rest_of_a_refused_upload_is_no_request() {
    let site = Site::start().await;
    let mut stream = site.world.connect().await;
    stream.write_all(b"POST / HTTP/1.1\r\ncontent-length: 99\r\n\r\n").await.expect("sends");
    in_time(stream.read_to_end(&mut Vec::new())).await.expect("the gateway gives up");
    let _ = stream.write_all(b"GET / HTTP/1.0\r\n\r\n").await;
    until(|| site.world.gateway().connections() == 0).await;
    assert_eq!(site.east.requests(), 0);
}

#[tokio::test]
async fn early_response_reaches_client_that_first_sends_its_whole_upload() {
    let world = answering("413 Too Large\r\nconnection: close\r\ncontent-length: 0\r\n\r\n").await;
    let mut stream = world.connect().await;
    let request = format!(
        "POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 20000000\r\n\r\n{}",
        "x".repeat(20_000_000)
    );
    for _ in 0..8 {
        in_time(stream.write_all(request.as_bytes())).await.expect("it is read");
        assert_contains(&read_head(&mut stream).await.expect("a response"), &[" 413 "]);
    }
    let asks = "POST / HTTP/1.1\r\nhost: a\r\nexpect: 100-continue\r\ncontent-length: 9\r\n\r\n";
    assert_contains(&world.exchange(asks).await, &[" 413 ", "connection: close"]);
}

#[tokio::test]
async fn plane_decides_on_expect_and_may_ignore_it() {
    for interim in ["HTTP/1.1 100 Continue\r\n\r\n", ""] {
        let world = scripted(mode(|_, _| {}), move |mut stream| async move {
            read_head(&mut stream).await?.find("expect: 100-continue")?;
            stream.write_all(interim.as_bytes()).await.ok()?;
            stream.read_u8().await.ok()?;
            stream.write_all(b"HTTP/1.1 204 Done\r\n\r\n").await.ok()
        })
        .await;
        let mut stream = world.connect().await;
        let head = "PUT / HTTP/1.1\r\nhost: a\r\nexpect: 100-Continue\r\ncontent-length: 1\r\n\r\n";
        for (sent, status) in [(head, " 100 "), ("x", " 204 ")] {
            stream.write_all(sent.as_bytes()).await.expect("sends");
            assert_contains(&read_head(&mut stream).await.expect("a response"), &[status]);
        }
    }
}

#[tokio::test]
async fn unsafe_request_avoids_connection_that_the_server_may_be_closing() {
    for (reuse, pause) in [
        (Reuse::All, 2 * limits::POOL_FRESH),
        (Reuse::Safe, Duration::ZERO),
        (Reuse::Auto, Duration::ZERO),
    ] {
        let world = scripted(mode(|_, it| it.reuse = reuse), async |mut stream| {
            read_head(&mut stream).await?;
            stream.write_all(b"HTTP/1.1 204 Done\r\nplane: east\r\n\r\n").await.ok()?;
            read_head(&mut stream).await.map(drop)
        })
        .await;
        let mut client = world.client().await;
        assert_eq!(client.get().await, "204 east");
        tokio::time::sleep(pause).await;
        assert_eq!(client.ask("POST /", "").await, "204 east", "{reuse:?}");
    }
}

#[tokio::test]
async fn untidy_responses_reach_http2_clients() {
    let [length, chunked] = ["content-length: 2\r\n", "transfer-encoding: chunked\r\n"];
    for (response, lengths, body) in [
        (format!("200 OK\r\n{}\r\nab", "link: a\r\n".repeat(110)), 0, "ab"),
        (format!("200 OK\r\n{chunked}{chunked}\r\n2\r\nab\r\n0\r\n\r\n"), 0, "ab"),
        (format!("200 OK\r\n{length}{length}\r\nab"), 1, "ab"),
        (format!("200 OK\r\nfolded: a\r\n b\r\n{length}\r\nab"), 1, "ab"),
        (format!("204 No Content\r\n{length}\r\n"), 0, ""),
    ] {
        let world = answering(&response).await;
        let mut client = protocols::http2_client(world.connect().await).await;
        let request = Request::get("http://shop.test/").body(()).expect("a request");
        let got =
            in_time(client.send_request(request, true).expect("sends").0).await.expect(&response);
        assert_eq!(got.headers().get_all("content-length").iter().count(), lengths, "{response}");
        assert_eq!(protocols::text(got.into_body()).await, body);
    }
}

#[tokio::test]
async fn any_upgrade_passes_unless_it_carries_http() {
    let request = |to| {
        format!("POST / HTTP/1.1\r\nhost: a\r\nconnection: upgrade, close\r\nupgrade: {to}\r\n\r\n")
    };
    for (asked, chosen, expected) in [
        ("SPDY/3.1", "SPDY/3.1", "\r\n\r\ntunnel"),
        ("tcp, H2C", "tcp", " 502 "),
        ("tcp", "h2c", " 502 "),
    ] {
        let world = answering(&format!("101 Go\r\nupgrade: {chosen}\r\n\r\ntunnel")).await;
        assert_contains(&world.exchange(&request(asked)).await, &[expected]);
    }
}

#[tokio::test]
async fn idle_timeout_spares_a_slow_reader() {
    let site = Site::start_with(|it, _| it.idle_timeout = Duration::from_secs(1)).await;
    let handshake =
        h2::client::Builder::new().initial_window_size(100).handshake(site.world.connect().await);
    let (mut client, connection) = handshake.await.expect("a handshake");
    tokio::spawn(connection);
    let request = Request::put("http://shop.test/").body(()).expect("a request");
    let (response, mut upload) = client.send_request(request, false).expect("sends");
    upload.send_data(Bytes::from(vec![b'x'; 3_000]), true).expect("sends");
    let mut body = in_time(response).await.expect("a response").into_body();
    let mut read = 0;
    while let Some(piece) = in_time(body.data()).await {
        let length = piece.expect("it is not cut").len();
        read += length;
        tokio::time::sleep(Duration::from_millis(100)).await;
        body.flow_control().release_capacity(length).expect("it was received");
    }
    assert!(read > 3_000);
}

#[tokio::test]
async fn idle_timeout_spares_a_download_that_pauses_before_its_end() {
    const IDLE: Duration = Duration::from_millis(200);
    let site = Site::start_with(|it, _| it.idle_timeout = IDLE).await;
    let handshake =
        h2::client::Builder::new().initial_window_size(100).handshake(site.world.connect().await);
    let (mut client, connection) = handshake.await.expect("a handshake");
    tokio::spawn(connection);
    let request = Request::put("http://shop.test/").body(()).expect("a request");
    let (response, mut upload) = client.send_request(request, false).expect("sends");
    upload.send_data(Bytes::from(vec![b'x'; 1_000]), true).expect("sends");
    let mut body = in_time(response).await.expect("a response").into_body();
    tokio::time::sleep(5 * IDLE).await;
    let mut read = 0;
    while let Some(piece) = in_time(body.data()).await {
        let length = piece.expect("it is not cut").len();
        read += length;
        body.flow_control().release_capacity(length).expect("it was received");
    }
    assert!(read > 1_000);
}

#[tokio::test]
async fn server_of_the_other_plane_fails_the_path_check_of_its_list() {
    let answer = async |mut stream: TcpStream| {
        read_head(&mut stream).await?;
        let west = stream.local_addr().ok()?.ip() == std::net::Ipv4Addr::new(127, 0, 0, 2);
        let plane = if west { "west" } else { "east" };
        stream.write_all(format!("HTTP/1.1 200 OK\r\n\r\n{plane}").as_bytes()).await.ok()
    };
    let world = scripted(mode(|_, _| {}), answer).await;
    let stray = TcpListener::bind("127.0.0.2:0").await.expect("a port");
    let address = stray.local_addr().expect("an address");
    tokio::spawn(async move {
        while let Ok((stream, _)) = stray.accept().await {
            tokio::time::sleep(Duration::from_millis(50)).await;
            answer(stream).await;
        }
    });
    world.add_to_east(&[address]).await;
    let expects = |plane: &str| {
        let (path, host, body_contains) = ("/".into(), "shop.test".into(), plane.into());
        Some(HttpCheck {
            path,
            host,
            body_contains,
            statuses: vec![(200, 200)],
            ..HttpCheck::default()
        })
    };
    let check = PathCheck { http: expects("east"), other_plane: expects("west") };
    let (route, plane) = (name(ServiceName::new("web")), name(PlaneName::new("east")));
    let checked = world.gateway().check_path(&route, &plane, check).expect("a route").await;
    assert_eq!(checked, (PathResult::OtherPlane, Some(address.ip())));
}

#[tokio::test]
async fn early_response_does_not_reset_an_http2_upload() {
    let world = answering("413 Too Large\r\nconnection: close\r\ncontent-length: 0\r\n\r\n").await;
    let mut client = protocols::http2_client(world.connect().await).await;
    let request = Request::put("http://shop.test/").body(()).expect("a request");
    let (response, mut upload) = client.send_request(request, false).expect("sends");
    assert_eq!(in_time(response).await.expect("a response").status(), 413);
    for _ in 0..10 {
        tokio::time::sleep(Duration::from_millis(20)).await;
        upload.send_data("more".into(), false).expect("the stream is open");
    }
}

#[tokio::test]
async fn hot_connection_repairs_and_refuses_like_a_new_one() {
    let world = answering("204 Done\r\nconnection: close\r\n\r\n").await;
    let mut stream = world.connect().await;
    let targets = ["/", "/", "/<", "/", "/", "/?\""].repeat(20);
    for (target, part) in
        targets.into_iter().map(|it| (it, " 204 ")).chain([("/", " 204 "), ("/ /", "text/plain")])
    {
        stream
            .write_all(format!("GET {target} HTTP/1.1\r\nhost: a\r\n\r\n").as_bytes())
            .await
            .expect("sends");
        assert_contains(&read_head(&mut stream).await.expect("a response"), &[part]);
    }
}
