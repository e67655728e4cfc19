//! Tests what gRPC clients see when a plane is busy, cut or unreachable.

use super::*;

const MESSAGE: &[u8] = &[0, 0, 0, 0, 1, 7];

/// Starts a plane that allows two streams on a connection. It answers each call with one and a half
/// messages, and leaves it open.
async fn streaming_plane() -> SocketAddr {
    let listener = TcpListener::bind(local()).await.expect("a port");
    let address = listener.local_addr().expect("an address");
    let serve = async |stream| {
        let mut connection =
            h2::server::Builder::new().max_concurrent_streams(2).handshake(stream).await?;
        let mut open = Vec::new();
        while let Some((request, mut reply)) = connection.accept().await.transpose()? {
            let head = Response::builder().header("content-type", "application/grpc").body(());
            let mut call = reply.send_response(head.expect("a response"), false)?;
            call.send_data(Bytes::from([MESSAGE, &MESSAGE[..5]].concat()), false)?;
            open.push((request, call));
        }
        Ok::<_, h2::Error>(())
    };
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(serve(stream));
        }
    });
    address
}

async fn call(world: &World) -> Response<h2::RecvStream> {
    let mut client = protocols::http2_client(world.connect().await).await;
    let request =
        Request::post("http://shop.test/a.B/C").header("content-type", "application/grpc");
    let (response, _) =
        client.send_request(request.body(()).expect("a request"), true).expect("sends");
    in_time(response).await.expect("a response")
}

#[tokio::test]
async fn streams_beyond_the_servers_limit_get_another_connection() {
    let world = http_world([streaming_plane().await; 2], mode(|_, _| {})).await;
    let mut open = Vec::new();
    for _ in 0..5 {
        open.push(call(&world).await);
    }
    assert_contains(&world.get("/routes").await, &["\"open\":{\"east\":3}"]);
}

#[tokio::test]
async fn cut_stream_ends_as_unavailable_after_a_whole_message() {
    let world = http_world([streaming_plane().await; 2], mode(|_, _| {})).await;
    let mut body = call(&world).await.into_body();
    assert_eq!(in_time(body.data()).await.expect("a message").expect("no error"), MESSAGE);
    world.publish(2, "west", OnSwitch::Cut).await;
    assert!(in_time(body.data()).await.is_none());
    assert_eq!(
        in_time(body.trailers()).await.expect("an end").expect("trailers")["grpc-status"],
        "14"
    );
}

#[tokio::test]
async fn call_that_reaches_no_plane_is_unavailable() {
    let world = http_world([closed_port(); 2], mode(|_, _| {})).await;
    let response = call(&world).await;
    assert!(response.status() == 200 && response.body().is_end_stream());
    assert_eq!(response.headers()["grpc-status"], "14");
}

#[tokio::test]
async fn server_error_in_the_trailers_is_a_failure() {
    let listener = TcpListener::bind(local()).await.expect("a port");
    let world = http_world([listener.local_addr().expect("an address"); 2], mode(|_, _| {})).await;
    world.gateway().learn(&served::response_of_controller());
    tokio::spawn(async move {
        let stream = listener.accept().await.expect("a client").0;
        let mut connection = h2::server::handshake(stream).await.expect("HTTP/2");
        let mut statuses = ["0", "5", "13"].into_iter();
        while let Some(Ok((_, mut reply))) = connection.accept().await {
            let head = Response::builder().header("content-type", "application/grpc").body(());
            let mut call = reply.send_response(head.expect("a response"), false).expect("sends");
            let mut trailers = hyper::HeaderMap::new();
            trailers.insert("grpc-status", name(statuses.next().expect("three calls").parse()));
            call.send_trailers(trailers).expect("sends");
        }
    });
    for (requests, failed) in [(1, 0), (2, 0), (3, 1)] {
        in_time(call(&world).await.into_body().trailers()).await.expect("an end");
        let users =
            || world.gateway().report().served.remove("shop").unwrap_or_default().totals.users;
        until(|| (users().requests, users().failed) == (requests, failed)).await;
    }
}
