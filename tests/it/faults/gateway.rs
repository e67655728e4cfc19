//! Tests gateways that are replaced, reconfigured or started without controllers while users keep
//! sending requests. In a takeover, a new gateway process inherits the sockets of the old one.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use rustix::process::Signal;

use crate::process::{Running, until};
use crate::world::{EAST, LIMIT, World, get};

/// The number of chunks in a slow download, and the pause between them.
const PIECES: usize = 30;
const PAUSE: Duration = Duration::from_millis(100);
const PIECE: [u8; 1000] = [b'x'; 1000];

/// Starts a plane that responds at once, except at `/slow`, where it sends a download chunk by
/// chunk.
fn plane() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            std::thread::spawn(move || serve(client));
        }
    });
    address
}

fn serve(mut client: TcpStream) {
    let mut asked = Vec::new();
    while !asked.ends_with(b"\r\n\r\n") {
        let mut byte = [0];
        match client.read(&mut byte) {
            Ok(1) => asked.push(byte[0]),
            _ => return,
        }
    }
    let slow = asked.starts_with(b"GET /slow");
    let length = if slow { PIECES * PIECE.len() } else { 2 };
    let head = format!(
        "HTTP/1.1 200 OK\r\nx-plane: east\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n"
    );
    let _ = client.write_all(head.as_bytes());
    if !slow {
        let _ = client.write_all(b"ok");
        return;
    }
    for _ in 0..PIECES {
        std::thread::sleep(PAUSE);
        if client.write_all(&PIECE).is_err() {
            return;
        }
    }
}

/// Sends one request and returns the length of the body. Fails unless the whole body arrived.
fn ask(at: SocketAddr, path: &str) -> Result<usize, String> {
    let asked = || -> std::io::Result<Vec<u8>> {
        let mut stream = TcpStream::connect_timeout(&at, LIMIT)?;
        stream.set_read_timeout(Some(LIMIT))?;
        stream.write_all(format!("GET {path} HTTP/1.1\r\nhost: x\r\n\r\n").as_bytes())?;
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer)?;
        Ok(answer)
    };
    let answer = asked().map_err(|error| error.to_string())?;
    let end = answer.windows(4).position(|four| four == b"\r\n\r\n");
    let body = end.map(|end| answer.len() - end - 4).ok_or("no whole answer")?;
    let wanted = if path == "/slow" { PIECES * PIECE.len() } else { 2 };
    if body == wanted { Ok(body) } else { Err(format!("{body} of {wanted} bytes")) }
}

/// Clients that send `RATE` requests a second, each on a new connection.
struct Users {
    over: Arc<AtomicBool>,
    asked: Arc<AtomicU64>,
    longest: Arc<AtomicU64>,
    failed: Arc<Mutex<Vec<String>>>,
    threads: Vec<std::thread::JoinHandle<()>>,
    began: Instant,
}

const RATE: u32 = 500;
const THREADS: u32 = 25;

impl Users {
    fn start_sending(at: SocketAddr) -> Self {
        let mut users = Self {
            over: Arc::default(),
            asked: Arc::default(),
            longest: Arc::default(),
            failed: Arc::default(),
            threads: Vec::new(),
            began: Instant::now(),
        };
        for thread in 0..THREADS {
            let (over, asked) = (Arc::clone(&users.over), Arc::clone(&users.asked));
            let (longest, failed) = (Arc::clone(&users.longest), Arc::clone(&users.failed));
            let mut next = users.began + Duration::from_secs(1) * thread / RATE;
            users.threads.push(std::thread::spawn(move || {
                while !over.load(Ordering::Relaxed) {
                    std::thread::sleep(next.saturating_duration_since(Instant::now()));
                    next += Duration::from_secs(1) * THREADS / RATE;
                    let began = Instant::now();
                    if let Err(why) = ask(at, "/") {
                        failed.lock().unwrap().push(why);
                    }
                    let took = u64::try_from(began.elapsed().as_millis()).unwrap();
                    longest.fetch_max(took, Ordering::Relaxed);
                    asked.fetch_add(1, Ordering::Relaxed);
                }
            }));
        }
        users
    }

    fn asked(&self) -> u64 {
        self.asked.load(Ordering::Relaxed)
    }

    /// Stops the clients, asserts that no request failed, and returns a summary.
    fn stop_and_assert_no_failures(mut self) -> String {
        self.over.store(true, Ordering::Relaxed);
        self.threads.drain(..).for_each(|thread| thread.join().unwrap());
        let (asked, failed) = (self.asked(), self.failed.lock().unwrap().clone());
        let took = self.began.elapsed().as_secs().max(1);
        let words = format!(
            "{} of {asked} requests failed in {took} s ({} a second); the slowest took {} ms",
            failed.len(),
            asked / took,
            self.longest.load(Ordering::Relaxed),
        );
        assert!(failed.is_empty(), "{words}: {:?}", &failed[..failed.len().min(5)]);
        words
    }
}

/// Starts a cluster whose gateway forwards to [`plane`].
fn world() -> World {
    let plane = plane();
    World::steady_of(|text| {
        let (before, rest) = text.split_once("\nupstream = ").expect("it has a route");
        let (_, after) = rest.split_once('\n').expect("and more");
        format!("{before}\nupstream = {{ east = \"{plane}\", west = \"{plane}\" }}\n{after}")
    })
}

fn gateway(world: &World, more: &[&str]) -> Running {
    let file = world.file("gateway.toml");
    let args = [&["gateway", file.to_str().unwrap()], more].concat();
    Running::biplane(&args)
}

/// `tests/campaign gateway` runs this with more requests.
#[test]
fn takeovers_and_reloads_fail_no_request_or_download() {
    let wanted = std::env::var("BIPLANE_REQUESTS").map_or(2_000, |many| many.parse().unwrap());
    let mut world = world();
    let at = world.gateway();
    until(LIMIT, || ask(at, "/"));
    let users = Users::start_sending(at);
    let file = world.file("gateway.toml");
    let text = std::fs::read_to_string(&file).unwrap();
    let (mut takeovers, mut reloads) = (0, 0);
    let mut running: Option<Running> = None;
    while takeovers < 2 || users.asked() < wanted {
        let download = std::thread::spawn(move || ask(at, "/slow"));
        std::thread::sleep(PAUSE * 3);
        let former = running.as_mut().unwrap_or_else(|| world.gateway_process_mut());
        // Change the connection limit, so that the reload has something to apply.
        let other =
            text.replacen("name = ", &format!("connections = {}\nname = ", 9_000 + reloads), 1);
        std::fs::write(&file, other).unwrap();
        former.signal(Signal::HUP);
        former.wait_for_line("reloaded ", LIMIT);
        reloads += 1;
        let mut next = gateway(&world, &["--takeover"]);
        next.wait_for_line("has taken over", LIMIT);
        let former = running.as_mut().unwrap_or_else(|| world.gateway_process_mut());
        former.wait_for_line("another process has taken over", LIMIT);
        takeovers += 1;
        download.join().unwrap().expect("a download that was begun ends");
        assert!(former.ended(LIMIT).success(), "it ends when its connections have");
        running = Some(next);
    }
    println!("{takeovers} takeovers, {reloads} reloads: {}", users.stop_and_assert_no_failures());
}

#[test]
fn gateway_starts_with_stored_routes_when_no_controller_responds() {
    let mut world = World::steady();
    until(LIMIT, || {
        std::fs::metadata(world.file("gateway-1/routes.json")).map_err(|e| e.to_string())
    });
    for node in 0..3 {
        world.kill_node(node);
    }
    world.gateway_process().signal(Signal::TERM);
    assert!(world.gateway_process_mut().ended(LIMIT).success());
    world.start_gateway();
    world.gateway_process_mut().wait_for_line("begins with the routes of", LIMIT);
    until(LIMIT, || world.through_gateway().is(EAST));
    let admin = |path: &str| {
        let mut stream = TcpStream::connect(world.gateway_admin()).unwrap();
        write!(stream, "GET {path} HTTP/1.1\r\nhost: x\r\n\r\n").unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        answer
    };
    let ready = admin("/readyz");
    assert!(ready.starts_with("HTTP/1.1 200") && ready.contains("read from the disk"), "{ready}");
    assert!(admin("/routes").contains("\"from\":\"disk\""));
    assert!(admin("/routes/shop/east").starts_with("HTTP/1.1 200"));
    assert!(admin("/routes/shop/west").starts_with("HTTP/1.1 503"));
}

#[test]
fn gateway_reloads_changed_file_and_ignores_invalid_one() {
    let mut world = World::steady();
    let file = world.file("gateway.toml");
    let text = std::fs::read_to_string(&file).unwrap();
    let free = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let more = format!("{text}\n[[listen]]\naddress = \"{free}\"\nroute = \"shop\"\n");
    std::fs::write(&file, more.replace("route = \"shop\"", "rout = \"shop\"")).unwrap();
    let output =
        world.gateway_process_mut().wait_for_line("is not used, and nothing has changed", LIMIT);
    assert!(output.contains("gateway.toml"), "{output}");
    world.gateway_process_mut().wait_for_line("rout", LIMIT);
    world.through_gateway().is(EAST).expect("it goes on");
    // Send no signal: the gateway polls the file for changes.
    std::fs::write(&file, &more).unwrap();
    until(LIMIT, || get(free).is(EAST));
    // Move the listener to another address with the same port. The old one must close.
    let port = free.port();
    let moved = more.replace(&free.to_string(), &format!("127.0.0.2:{port}"));
    std::fs::write(&file, moved).unwrap();
    world.gateway_process().signal(Signal::HUP);
    until(LIMIT, || get(([127, 0, 0, 2], port).into()).is(EAST));
    until(LIMIT, || match TcpStream::connect(free) {
        Ok(_) => Err("it still listens".to_owned()),
        Err(_) => Ok(()),
    });
    // Controllers survive SIGHUP too.
    world.signal_node(0, Signal::HUP);
    world.node_mut(0).wait_for_line("SIGHUP", LIMIT);
}
