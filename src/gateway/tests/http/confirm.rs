//! Tests which planes get a write, and when its response reaches the user. The agent's port is real, and its verdicts are the test's.

use biplane_io::agent::{AgentStatus, AgentStatusSource, MayAct, Ready, serve_tcp};
use biplane_model::Address;
use futures_util::future::BoxFuture;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::*;

type Verdict = oneshot::Sender<Result<(), String>>;

const QUIET: Duration = Duration::from_millis(150);
const POST: &str =
    "POST / HTTP/1.1\r\nhost: shop.test\r\nconnection: close\r\ncontent-length: 0\r\n\r\n";

struct Agent(mpsc::UnboundedSender<Verdict>);

impl AgentStatusSource for Agent {
    fn may_act(&self, _: &GroupName) -> Option<MayAct> {
        None
    }
    fn ready(&self, _: &GroupName) -> Option<Ready> {
        None
    }
    fn all(&self) -> Vec<MayAct> {
        Vec::new()
    }
    fn status(&self) -> AgentStatus {
        unreachable!("no gateway asks for it")
    }
    fn metrics(&self) -> String {
        String::new()
    }
    fn confirm(
        &self,
        _: &GroupName,
        _: tokio::time::Instant,
    ) -> BoxFuture<'static, Result<(), String>> {
        let (verdict, given) = oneshot::channel();
        self.0.send(verdict).expect("the test runs");
        Box::pin(async { given.await.expect("a verdict") })
    }
}

/// Gives east an agent, and returns the questions that it gets.
async fn add_agent(world: &World) -> mpsc::UnboundedReceiver<Verdict> {
    let listener = TcpListener::bind(local()).await.expect("a port");
    let address = Address::Socket(listener.local_addr().expect("an address"));
    let (sender, questions) = mpsc::unbounded_channel();
    tokio::spawn(serve_tcp(Arc::new(Agent(sender)), listener, CancellationToken::new()));
    let confirmers = [(name(PlaneName::new("east")), address)].into();
    world.publish_entry(1, "east", |entry| entry.confirmers = confirmers).await;
    questions
}

async fn next(questions: &mut mpsc::UnboundedReceiver<Verdict>) -> Verdict {
    in_time(questions.recv()).await.expect("a question")
}

/// Returns what arrives until the connection has been quiet for a moment, or has ended.
async fn arrived(stream: &mut TcpStream) -> String {
    let mut bytes = Vec::new();
    while let Ok(Ok(1..)) = tokio::time::timeout(QUIET, stream.read_buf(&mut bytes)).await {}
    String::from_utf8_lossy(&bytes).into_owned()
}

async fn rest(stream: &mut TcpStream) -> String {
    let mut bytes = Vec::new();
    let _ = in_time(stream.read_to_end(&mut bytes)).await;
    String::from_utf8_lossy(&bytes).into_owned()
}

#[tokio::test]
async fn writes_wait_side_by_side_for_the_agent_and_reads_do_not() {
    let site = Site::start().await;
    let mut questions = add_agent(&site.world).await;
    let mut waiting = Vec::new();
    for _ in 0..2 {
        let mut user = site.world.connect().await;
        user.write_all(POST.as_bytes()).await.expect("sends");
        waiting.push((next(&mut questions).await, user));
    }
    let mut reader = site.world.client().await;
    for line in ["GET /", "PROPFIND /"] {
        assert_eq!(reader.ask(line, "").await, "200 east");
    }
    for ((verdict, mut user), status) in waiting.into_iter().zip(["200", "502"]) {
        assert_eq!(arrived(&mut user).await, "");
        verdict.send(if status == "200" { Ok(()) } else { Err("no".to_owned()) }).expect("asked");
        // On a busy machine, the body can come too late for the first question.
        let response = tokio::select! {
            response = rest(&mut user) => response,
            never = async { loop { let _ = next(&mut questions).await.send(Ok(())); } } => never,
        };
        assert!(response.starts_with(&format!("HTTP/1.1 {status}")), "{response}");
    }
}

#[tokio::test]
async fn end_of_a_streamed_response_waits_again_and_is_withheld_after_a_refusal() {
    let framings = [
        ("transfer-encoding: chunked\r\n\r\n2\r\nok\r\n", "0\r\n\r\n"),
        ("content-length: 7\r\n\r\nok", "saved"),
    ];
    for ((start, end), is_confirmed) in
        framings.into_iter().flat_map(|it| [(it, true), (it, false)])
    {
        let plane = TcpListener::bind(local()).await.expect("a port");
        let address = plane.local_addr().expect("an address");
        let world = http_world([address, closed_port()], mode(|_, _| {})).await;
        let mut questions = add_agent(&world).await;
        let mut user = world.connect().await;
        user.write_all(POST.as_bytes()).await.expect("sends");
        let (mut application, _) = in_time(plane.accept()).await.expect("the request");
        in_time(application.read_u8()).await.expect("the request");
        application
            .write_all(format!("HTTP/1.1 200 OK\r\n{start}").as_bytes())
            .await
            .expect("answers");
        next(&mut questions).await.send(Ok(())).expect("asked");
        let mut response = String::new();
        while !response.contains("\nok") {
            response += &in_time(arrived(&mut user)).await;
        }
        application.write_all(end.as_bytes()).await.expect("ends");
        let verdict = next(&mut questions).await;
        assert_eq!(arrived(&mut user).await, "");
        verdict.send(if is_confirmed { Ok(()) } else { Err("no".to_owned()) }).expect("asked");
        assert_eq!(rest(&mut user).await, if is_confirmed { end } else { "" });
    }
}

#[tokio::test]
async fn event_waits_for_its_own_confirmation_and_a_download_does_not() {
    let plane = TcpListener::bind(local()).await.expect("a port");
    let address = plane.local_addr().expect("an address");
    let world = http_world([address, closed_port()], mode(|_, _| {})).await;
    let mut questions = add_agent(&world).await;
    let mut user = world.connect().await;
    user.write_all(POST.as_bytes()).await.expect("sends");
    let (mut application, _) = in_time(plane.accept()).await.expect("the request");
    in_time(application.read_u8()).await.expect("the request");
    let head = "HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\n\r\n";
    application.write_all(head.as_bytes()).await.expect("answers");
    next(&mut questions).await.send(Ok(())).expect("asked");
    application.write_all(b"data: saved\n\n").await.expect("reports");
    let verdict = next(&mut questions).await;
    assert!(!arrived(&mut user).await.contains("saved"));
    verdict.send(Ok(())).expect("asked");
    let (mut bytes, mut asked) = (Vec::new(), 0);
    // Closing the socket, with most of the request unread, would reset the connection.
    let _open = tokio::spawn(async move {
        application.write_all(&vec![b'x'; 16 << 20]).await.map(|()| application)
    });
    while bytes.len() < 16 << 20 {
        tokio::select! {
            read = in_time(user.read_buf(&mut bytes)) => assert!(read.expect("the stream") > 0),
            Some(verdict) = questions.recv() => (asked, _) = (asked + 1, verdict.send(Ok(()))),
        }
    }
    assert!(String::from_utf8_lossy(&bytes[..999]).contains("saved") && asked < 50, "{asked}");
}

#[tokio::test]
async fn write_that_waits_fails_when_its_group_moves() {
    let site = Site::start().await;
    let mut questions = add_agent(&site.world).await;
    let mut user = site.world.connect().await;
    user.write_all(POST.as_bytes()).await.expect("sends");
    let _unanswered = next(&mut questions).await;
    site.world.publish(2, "west", OnSwitch::Drain).await;
    assert!(rest(&mut user).await.contains("may not be saved"));
}

#[tokio::test]
async fn standby_gets_writes_only_if_it_is_meant_to_and_an_excluded_plane_gets_nothing() {
    let west = Server::start("west", None).await;
    let world = http_world([closed_port(), west.address], mode(|_, _| {})).await;
    for (both_planes_write, is_excluded, expected) in [
        (false, false, ["200 west", "502 gateway"]),
        (true, false, ["200 west", "200 west"]),
        (true, true, ["502 gateway", "502 gateway"]),
    ] {
        let excluded = Vec::from_iter(is_excluded.then(|| name(PlaneName::new("west"))));
        let change = |entry: &mut RouteEntry| {
            (entry.both_planes_write, entry.excluded) = (both_planes_write, excluded);
        };
        world.publish_entry(1, "east", change).await;
        let answers = [world.client().await.get().await, world.client().await.post().await];
        assert_eq!(answers, expected);
    }
}

#[tokio::test]
async fn connection_in_tcp_mode_counts_as_a_write() {
    let world = World::start([closed_port(), plane("west").await]).await;
    world.publish_entry(1, "east", |entry| entry.both_planes_write = false).await;
    assert_eq!(rest(&mut world.connect().await).await, "");
}
