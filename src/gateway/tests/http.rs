//! Tests of `http` listeners with real clients and servers, and helpers for the submodules.

mod budget;
mod confirm;
mod connections;
mod experiments;
mod faults;
mod front_door;
mod grpc;
mod hold;
mod in_flight;
mod logins;
mod messages;
mod mirror;
mod protocols;
mod retries;
mod served;
mod server;
mod servers;
mod untidy;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper::client::conn::http1::SendRequest;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use server::{Behaviour, Server};

use super::super::{HostPattern, HttpMode, Rule, RuleSettings, UpstreamSettings};
use super::*;

/// Two test servers and a gateway whose first listener is in `http` mode and routes to east.
struct Site {
    world: World,
    east: Server,
    west: Server,
}

fn mode(change: impl FnOnce(&mut HttpMode, &mut UpstreamSettings)) -> HttpMode {
    let mut mode = HttpMode::new(6 * TEST_TIMEOUT);
    let mut upstream = UpstreamSettings::default();
    change(&mut mode, &mut upstream);
    mode.upstreams.insert(name(ServiceName::new("web")), upstream);
    mode
}

async fn http_world(planes: [SocketAddr; 2], mode: HttpMode) -> World {
    let world = World::start_with(planes, |settings| settings.listeners[0].http = Some(mode));
    world.publish(1, "east", OnSwitch::Drain).await;
    world
}

impl Site {
    async fn start() -> Self {
        Self::start_with(|_, _| {}).await
    }

    async fn start_with(change: impl FnOnce(&mut HttpMode, &mut UpstreamSettings)) -> Self {
        let east = Server::start("east", None).await;
        let west = Server::start("west", None).await;
        Self { world: http_world([east.address, west.address], mode(change)).await, east, west }
    }
}

/// An HTTP/1.1 keep-alive client.
struct Client(SendRequest<Full<Bytes>>);

impl Client {
    async fn on(
        stream: impl tokio::io::AsyncRead + tokio::io::AsyncWrite + Send + Unpin + 'static,
    ) -> Self {
        let handshake = hyper::client::conn::http1::handshake(TokioIo::new(stream));
        let (sender, connection) = handshake.await.expect("a handshake");
        tokio::spawn(connection);
        Self(sender)
    }

    /// Sends a request. `line` is a method and a path, such as `GET /`.
    async fn send(&mut self, line: &str, body: &str) -> Response<hyper::body::Incoming> {
        let (method, path) = line.split_once(' ').expect("a method and a path");
        let request = Request::builder().method(method).uri(path).header("host", "shop.test");
        let request = request.body(Full::from(body.to_owned())).expect("a request");
        in_time(self.0.ready()).await.expect("the connection is open");
        in_time(self.0.send_request(request)).await.expect("a response")
    }

    /// Sends a request and returns its status and responder, such as `200 east` or `502 gateway`.
    async fn ask(&mut self, line: &str, body: &str) -> String {
        let (head, body) = self.send(line, body).await.into_parts();
        in_time(body.collect()).await.expect("a whole body");
        let plane = head.headers.get("plane").map_or("gateway", |it| it.to_str().expect("text"));
        format!("{} {plane}", head.status.as_u16())
    }

    async fn get(&mut self) -> String {
        self.ask("GET /", "").await
    }

    async fn post(&mut self) -> String {
        self.ask("POST /", "an order").await
    }
}

impl World {
    async fn client(&self) -> Client {
        Client::on(self.connect().await).await
    }

    /// Sends raw bytes and returns everything that the gateway sends until it closes the
    /// connection.
    async fn exchange(&self, request: &str) -> String {
        let mut stream = self.connect().await;
        let mut answer = Vec::new();
        stream.write_all(request.as_bytes()).await.expect("sends");
        // A refusal may end with a reset.
        let _ = in_time(stream.read_to_end(&mut answer)).await;
        String::from_utf8_lossy(&answer).into_owned()
    }

    /// Returns a plane's `requests` object from `/routes`.
    async fn requests(&self, plane: &str) -> serde_json::Value {
        let page = self.get("/routes").await;
        let (_, json) = page.split_once("\r\n\r\n").expect("a body");
        let shown: serde_json::Value = serde_json::from_str(json).expect("JSON");
        shown["routes"]["web"]["requests"][plane].clone()
    }
}

async fn until(holds: impl Fn() -> bool) {
    in_time(async {
        while !holds() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    })
    .await;
}

#[track_caller]
fn assert_contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is not in: {text}");
    }
}
