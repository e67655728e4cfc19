//! Tests gradual shifts with real processes, and with clients from many source addresses.

mod split;

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::process::until;
use crate::world::{EAST, LIMIT, WEST, World};

/// The gateway's upstream for west. It is separate from the plane, so it can return errors while
/// all health checks pass.
struct WestUpstream {
    address: SocketAddr,
    /// The percentage of responses that are errors.
    bad: Arc<AtomicUsize>,
}

impl WestUpstream {
    fn open() -> Self {
        let listener = TcpListener::bind("127.0.0.12:0").unwrap();
        let address = listener.local_addr().unwrap();
        let bad = Arc::new(AtomicUsize::new(0));
        let errors = Arc::clone(&bad);
        std::thread::spawn(move || {
            let asked = Arc::new(AtomicUsize::new(0));
            for stream in listener.incoming().flatten() {
                let (asked, errors) = (Arc::clone(&asked), Arc::clone(&errors));
                // Use a thread for each connection, because the controllers also connect, send
                // nothing, and expect the connection to stay open.
                std::thread::spawn(move || serve(stream, &asked, &errors));
            }
        });
        Self { address, bad }
    }
}

fn serve(mut stream: TcpStream, asked: &AtomicUsize, errors: &AtomicUsize) {
    let _ = stream.set_read_timeout(Some(LIMIT));
    if !matches!(stream.read(&mut [0; 1024]), Ok(1..)) {
        return;
    }
    let error = asked.fetch_add(1, Ordering::Relaxed) % 100 < errors.load(Ordering::Relaxed);
    let output = if error { "500 Internal Server Error" } else { "200 OK" };
    let _ = write!(
        stream,
        "HTTP/1.1 {output}\r\nx-plane: west\r\ncontent-length: 0\r\nconnection: close\r\n\r\n"
    );
}

/// Clients that send 500 requests a second, each from a different source address.
#[derive(Default)]
struct Users {
    next: AtomicU32,
    over: AtomicBool,
    /// The numbers of requests that east served, that west served, and that failed.
    seen: [AtomicUsize; 3],
}

impl Users {
    fn ask(&self, gateway: SocketAddr) {
        let began = Instant::now();
        let mut asked = 0;
        while !self.over.load(Ordering::Relaxed) {
            let user = self.next.fetch_add(1, Ordering::Relaxed) % 60_000;
            let place = match one(gateway, user) {
                Ok(text) if text.starts_with("HTTP/1.1 200") => {
                    usize::from(text.contains(": west\r"))
                }
                _ => 2,
            };
            self.seen[place].fetch_add(1, Ordering::Relaxed);
            // Each of the two threads sends a request every 4 ms.
            asked += 1;
            std::thread::sleep(
                (began + Duration::from_millis(4 * asked))
                    .saturating_duration_since(Instant::now()),
            );
        }
    }

    fn seen(&self) -> [usize; 3] {
        [0, 1, 2].map(|place: usize| self.seen[place].load(Ordering::Relaxed))
    }
}

fn one(gateway: SocketAddr, user: u32) -> std::io::Result<String> {
    let socket = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, None)?;
    let from = SocketAddr::from((Ipv4Addr::from(0x7f20_0000 + user), 0));
    socket.bind(&from.into())?;
    socket.connect_timeout(&gateway.into(), Duration::from_secs(1))?;
    let mut stream = TcpStream::from(socket);
    stream.set_read_timeout(Some(Duration::from_secs(1)))?;
    stream.write_all(b"GET / HTTP/1.1\r\nhost: shop\r\nconnection: close\r\n\r\n")?;
    let mut text = String::new();
    stream.read_to_string(&mut text)?;
    Ok(text)
}

fn shift_is(world: &World, what: &str, so: impl Fn(&Value) -> bool) -> Value {
    until(LIMIT * 3, || {
        let last = world.api().get("/v1/shifts/last")?;
        if so(&last) { Ok(last) } else { Err(format!("{what}: {last:#}")) }
    })
}

fn share(shift: &Value) -> u64 {
    let rungs = shift["rungs"].as_array().expect("it has some");
    rungs.last().and_then(|rung| rung["share"].as_u64()).expect("each has a share")
}

#[test]
fn repeated_switchovers_lose_none_of_ten_thousand_requests() {
    let world = World::steady();
    let (gateway, users) = (world.gateway(), Users::default());
    let asked = || users.seen().iter().sum::<usize>();
    std::thread::scope(|scope| {
        for _ in 0..2 {
            scope.spawn(|| users.ask(gateway));
        }
        let mut ends = Vec::new();
        for to in ["west", "east"].into_iter().cycle() {
            ends.push(world.biplane(&["switch", "shop", "--to", to]));
            if ends.len() >= 4 && asked() >= 10_000 {
                break;
            }
        }
        users.over.store(true, Ordering::Relaxed);
        for (code, expected) in ends {
            assert_eq!(code, Some(0), "{expected}");
        }
    });
    let [east, west, lost] = users.seen();
    assert!(east > 1_000 && west > 1_000, "{east} and {west}");
    assert_eq!(lost, 0, "of {}", asked());
}

#[test]
fn shift_rolls_back_on_errors_and_completes_on_healthy_plane() {
    let door = WestUpstream::open();
    let world = World::steady_of(|text| {
        let line = text.lines().find(|line| line.starts_with("upstream")).expect("a route");
        let (east, _) = line.split_once(", west").expect("two planes");
        text.replace(line, &format!("{east}, west = \"{}\" }}", door.address))
    });
    let (gateway, users) = (world.gateway(), Users::default());
    std::thread::scope(|scope| {
        for _ in 0..2 {
            scope.spawn(|| users.ask(gateway));
        }
        // Catch panics, so that a failed assertion still stops the client threads.
        let outcome = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            turns_bad(&world, &door, &users);
            goes_well(&world, &users);
        }));
        users.over.store(true, Ordering::Relaxed);
        if let Err(why) = outcome {
            std::panic::resume_unwind(why);
        }
    });
}

/// Shifts a quarter of the users to west, makes 10% of west's responses fail, and asserts that the
/// shift is rolled back.
fn turns_bad(world: &World, door: &WestUpstream, users: &Users) {
    let args = ["shift", "start", "shop", "--steps", "25,50", "--bake", "1h", "--no-wait"];
    let (code, output) = world.biplane(&args);
    assert_eq!(code, Some(0), "{output}");
    shift_is(world, "begun", |shift| share(shift) == 25);
    until(LIMIT, || if users.seen()[1] > 0 { Ok(()) } else { Err("nobody is on west".to_owned()) });
    let before = users.seen();
    until(LIMIT, || {
        let all = users.next.load(Ordering::Relaxed);
        if all > 4_000 { Ok(()) } else { Err(format!("{all} asked")) }
    });
    let seen = users.seen();
    let [east, west, bad] = [0, 1, 2].map(|place: usize| seen[place] - before[place]);
    let per_mille = 1_000 * west / (east + west);
    println!("{west} of {} users were on west: {per_mille} of 1,000", east + west);
    assert!((200..=300).contains(&per_mille) && bad == 0, "{per_mille}, {bad} not served");
    door.bad.store(10, Ordering::Relaxed);
    let over = shift_is(world, "turned back", |shift| shift["state"] == "ended");
    assert!(
        over["verdict"] == "failed" && over["why"].as_str().unwrap().contains("failed,"),
        "{over:#}"
    );
    door.bad.store(0, Ordering::Relaxed);
    let (code, output) = world.biplane(&["shift", "status"]);
    assert!(code == Some(0) && output.contains("west is worse"), "{output}");
    world.wait_until_healthy(EAST);
}

fn goes_well(world: &World, users: &Users) {
    let before = users.seen();
    let args = ["shift", "start", "shop", "--steps", "50", "--bake", "1s", "--answers", "500"];
    let (code, output) = world.biplane(&args);
    // No health check covers the port of `WestUpstream`.
    assert!(code == Some(0) && output.contains("no check shows that this is west"), "{output}");
    until(LIMIT, || {
        world.api().get("/v1/groups/shop").and_then(|group| {
            if group["plane"] == "west" { Ok(()) } else { Err(group.to_string()) }
        })
    });
    assert_eq!(users.seen()[2], before[2], "nobody was without service");
    let last = world.last_ended();
    assert!(last["shift"].is_string() && last["to"] == "west", "{last:#}");
    assert_eq!(WEST, 1);
}
