//! Tests gradual shifts: which clients go to which plane, and what is counted.

use std::net::Ipv4Addr;

use super::*;

/// Starts a plane that waits for a request and responds with `with`.
async fn answers(with: &'static str) -> SocketAddr {
    let listener = TcpListener::bind(local()).await.expect("a port");
    let address = listener.local_addr().expect("an address");
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            tokio::spawn(async move {
                let mut asked = [0; 4];
                let _ = stream.read_exact(&mut asked).await;
                let _ = stream.write_all(with.as_bytes()).await;
            });
        }
    });
    address
}

const EAST: &str = "HTTP/1.1 200 OK east";
const WEST: &str = "HTTP/1.1 200 OK west";

impl World {
    /// Sends a request from the loopback address with the number `client`, and returns the
    /// response.
    async fn ask_from(&self, client: u32) -> String {
        let (address, _) = &self.gateway().listening()[0];
        let socket = TcpSocket::new_v4().expect("a socket");
        let from = Ipv4Addr::from(0x7f09_0000 + client);
        socket.bind((from, 0).into()).expect("all of 127/8 is here");
        let mut stream = in_time(socket.connect(*address)).await.expect("connects");
        stream.write_all(b"ask\n").await.expect("asks");
        let mut output = String::new();
        in_time(stream.read_to_string(&mut output)).await.expect("an answer");
        output
    }

    async fn share(&self, epoch: u64, share: u8) {
        self.publish_entry(epoch, "east", |entry| entry.share = share).await;
    }

    /// Returns a plane's counts of responses and failures.
    fn counted(&self, plane: &str) -> (u64, u64) {
        let report = self.gateway().report();
        let tally = report.traffic.get("shop").and_then(|traffic| traffic.planes.get(plane));
        tally.map_or((0, 0), |tally| (tally.answered, tally.failed))
    }
}

#[tokio::test]
async fn shifted_clients_match_share_and_stay_as_it_grows() {
    let world = World::start([answers(EAST).await, answers(WEST).await]).await;
    assert!(world.gateway().report().traffic.is_empty(), "nothing is counted yet");
    let mut before: Vec<u32> = Vec::new();
    for (epoch, share) in [(2, 5), (3, 25), (4, 50)] {
        world.share(epoch, share).await;
        let mut there = Vec::new();
        for client in 0..1_000 {
            if world.ask_from(client).await == WEST {
                there.push(client);
            }
        }
        let wanted = usize::from(share) * 10;
        assert!(there.len().abs_diff(wanted) <= 40, "{share} %: {} of 1,000", there.len());
        assert!(before.iter().all(|client| there.contains(client)), "{share} %");
        let counts = (world.counted("east"), world.counted("west"));
        let sent = there.len() as u64;
        assert_eq!(counts, ((1_000 - sent, 0), (sent, 0)), "counted anew for each step");
        before = there;
    }
    world.share(5, 0).await;
    assert_eq!(world.ask_from(before[0]).await, EAST);
    assert_eq!(
        (world.counted("east"), world.counted("west")),
        ((1, 0), (0, 0)),
        "the load is counted without a shift too"
    );
}

#[tokio::test]
async fn server_errors_silence_and_refusals_count_against_plane() {
    let error = "HTTP/1.1 503 Service Unavailable";
    for (west, received) in
        [(answers(error).await, error), (answers("").await, ""), (closed_port(), EAST)]
    {
        let world = World::start([answers(EAST).await, west]).await;
        world.share(2, 99).await;
        for client in 0..20 {
            let output = world.ask_from(client).await;
            assert!(output == received || output == EAST, "{output}");
        }
        let (answered, failed) = world.counted("west");
        assert!(answered == 0 && failed >= 15, "{received}: {answered} {failed}");
    }
}

#[tokio::test]
async fn shifted_connection_is_not_cut_until_share_is_zero() {
    let world = World::start([plane("east").await, plane("west").await]).await;
    world
        .publish_entry(2, "east", |entry| {
            (entry.share, entry.on_switch) = (99, OnSwitch::Cut);
        })
        .await;
    let (mut stream, greeting) = world.arrive().await;
    assert_eq!(greeting, "west", "the lot of 127.0.0.1 is below 99 %");
    world
        .publish_entry(3, "east", |entry| {
            (entry.share, entry.on_switch) = (50, OnSwitch::Cut);
        })
        .await;
    assert!(echoes(&mut stream).await);
    world.publish_entry(4, "east", |entry| entry.on_switch = OnSwitch::Cut).await;
    assert!(was_reset(&mut stream).await, "nobody is sent there any more");
}
