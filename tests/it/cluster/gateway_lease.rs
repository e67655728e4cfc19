//! Tests exclusive groups whose leases are held by gateways. Only one plane may receive writes at a
//! time, whatever happens to the gateways.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use biplane_gateway::limits::COPY_BYTES;
use rustix::process::Signal;

use super::super::process::{Running, until};
use super::super::world::{EAST, LIMIT, WEST, World};

const PLANES: [&str; 2] = ["east", "west"];

/// The chunks that the stores (one TCP sink on each plane) received, in order: the plane and the
/// number of bytes.
type Arrived = Arc<Mutex<Vec<(usize, usize)>>>;

/// A TCP sink on each plane, which records incoming data and never responds.
struct Stores {
    addresses: [SocketAddr; 2],
    arrived: Arrived,
}

impl Stores {
    fn start() -> Self {
        let arrived = Arrived::default();
        let listeners = [0, 1].map(|_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap());
        let addresses = listeners.each_ref().map(|listener| listener.local_addr().unwrap());
        for (plane, listener) in listeners.into_iter().enumerate() {
            let arrived = Arc::clone(&arrived);
            std::thread::spawn(move || {
                for stream in listener.incoming().flatten() {
                    let arrived = Arc::clone(&arrived);
                    std::thread::spawn(move || take(plane, stream, &arrived));
                }
            });
        }
        Self { addresses, arrived }
    }

    fn all(&self) -> Vec<(usize, usize)> {
        self.arrived.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn bytes_at(&self, plane: usize) -> usize {
        self.all().iter().filter(|(at, _)| *at == plane).map(|(_, bytes)| bytes).sum()
    }

    fn is_written_to(&self, plane: usize) {
        let before = self.bytes_at(plane);
        until(LIMIT, || {
            let now = self.bytes_at(plane);
            if now > before { Ok(()) } else { Err(format!("nothing comes to {}", PLANES[plane])) }
        });
    }
}

fn take(plane: usize, mut stream: TcpStream, arrived: &Arrived) {
    let mut buffer = [0; 4096];
    while let Ok(bytes @ 1..) = stream.read(&mut buffer) {
        arrived.lock().unwrap_or_else(PoisonError::into_inner).push((plane, bytes));
    }
}

/// A client that writes continuously through a gateway, and reconnects when its connection is cut.
struct Writer {
    stop: Arc<AtomicBool>,
    cuts: Arc<AtomicU64>,
}

impl Writer {
    fn start(gateway: SocketAddr) -> Self {
        let (stop, cuts) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)));
        let (stopped, cut) = (Arc::clone(&stop), Arc::clone(&cuts));
        std::thread::spawn(move || {
            while !stopped.load(Ordering::Relaxed) {
                let Ok(mut stream) = TcpStream::connect(gateway) else { continue };
                let _ = stream.set_write_timeout(Some(Duration::from_millis(500)));
                while !stopped.load(Ordering::Relaxed) {
                    match stream.write(&[7; 1024]) {
                        // The gateway is not reading at the moment.
                        Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => {}
                        Err(_) => break,
                        Ok(_) => std::thread::sleep(Duration::from_millis(1)),
                    }
                }
                cut.fetch_add(1, Ordering::Relaxed);
                std::thread::sleep(Duration::from_millis(20));
            }
        });
        Self { stop, cuts }
    }

    fn cuts(&self) -> u64 {
        self.cuts.load(Ordering::Relaxed)
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

/// Starts a cluster with an exclusive group, a dedicated gateway in front of the stores, and a
/// writer. Waits until east receives writes.
fn with_stores() -> (World, Stores, Running, Writer) {
    let stores = Stores::start();
    let [east, west] = stores.addresses;
    let world = World::steady_of(|text| {
        let lease =
            "{ length = \"5s\", renew = \"200ms\", start = \"5s\", enforcement = \"bounded\" }";
        let kind = format!("[groups.shop]\nkind = \"exclusive\"\nlease = {lease}\n");
        let route = format!(
            "[routes.store]\ngroup = \"shop\"\nupstream = {{ east = \"{east}\", west = \"{west}\" }}\n"
        );
        text.replacen("[groups.shop]\n", &kind, 1).replacen(
            "[routes.shop]\n",
            &format!("{route}[routes.shop]\n"),
            1,
        )
    });
    // Another process could take a port between this probe and the gateway's start. That cannot go
    // unnoticed, because a gateway that cannot listen exits with an error.
    let free = || {
        let probe = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        probe.local_addr().unwrap()
    };
    let (listens, admin) = (free(), free());
    let [a, b, c] = [0, 1, 2].map(|node| world.api_address(node));
    let text = format!(
        "name = \"edge-2\"\ncontrollers = [\"{a}\", \"{b}\", \"{c}\"]\nca = \"ca.crt\"\ntoken = \"gateway.token\"\n\
         admin = \"{admin}\"\n[[listen]]\naddress = \"{listens}\"\nroute = \"store\"\n"
    );
    let file = world.file("edge-2.toml");
    std::fs::write(&file, text).unwrap();
    let gateway = Running::biplane(&["gateway", file.to_str().expect("ASCII")]);
    let writer = Writer::start(listens);
    stores.is_written_to(EAST);
    (world, stores, gateway, writer)
}

/// Returns the number of bytes that reached plane `old` after the first bytes reached the other
/// plane.
fn residue(arrived: &[(usize, usize)], old: usize) -> usize {
    let new = arrived.iter().position(|(at, _)| *at != old).unwrap_or(arrived.len());
    arrived[new..].iter().filter(|(at, _)| *at == old).map(|(_, bytes)| bytes).sum()
}

#[test]
fn making_group_exclusive_cuts_connections_opened_while_shared() {
    let (world, stores, _gateway, writer) = with_stores();
    let apply = |text: &str| {
        let file = world.file("wanted.toml");
        std::fs::write(&file, text).unwrap();
        let file = file.to_str().expect("ASCII").to_owned();
        // Retry until the old lease has expired.
        until(LIMIT, || match world.biplane(&["config", "apply", &file, "--yes"]) {
            (Some(0), output) => Ok(output),
            (_, output) => Err(output),
        })
    };
    let exclusive = std::fs::read_to_string(world.file("cluster.toml")).unwrap();
    let of_kind =
        |line: &&str| !line.starts_with("kind = \"exclusive\"") && !line.starts_with("lease =");
    let shared: Vec<&str> = exclusive.lines().filter(of_kind).collect();
    let output = apply(&shared.join("\n"));
    assert!(output.contains("warning: shop is no longer started by agents"), "{output}");
    stores.is_written_to(EAST);
    let cuts = writer.cuts();
    apply(&exclusive);
    stores.is_written_to(EAST);
    until(LIMIT, || {
        if writer.cuts() > cuts { Ok(()) } else { Err("it goes on as it did".to_owned()) }
    });
    world.wait_until_healthy(EAST);
    let before = stores.all().len();
    let (code, output) = world.biplane(&["switch", "shop", "--to", "west"]);
    assert_eq!(code, Some(0), "{output}");
    stores.is_written_to(WEST);
    assert!(residue(&stores.all()[before..], EAST) <= COPY_BYTES, "east is written to late");
}

#[test]
fn lease_holding_gateway_forwards_to_one_plane_at_a_time() {
    let (world, stores, mut gateway, writer) = with_stores();
    for (old, new) in [(EAST, WEST), (WEST, EAST)] {
        let (before, cuts) = (stores.all().len(), writer.cuts());
        let (code, output) = world.biplane(&["switch", "shop", "--to", PLANES[new]]);
        assert_eq!(code, Some(0), "{output}");
        stores.is_written_to(new);
        world.wait_until_healthy(new);
        assert!(writer.cuts() > cuts, "what was open to the old plane is cut");
        let late = residue(&stores.all()[before..], old);
        println!("planned, to {}: {late} bytes came late", PLANES[new]);
        assert!(late <= COPY_BYTES, "{late} bytes came to {} late", PLANES[old]);
    }
    let last = world.last_ended();
    assert!(
        super::agents::waited(&last) < super::agents::WAIT_MS,
        "all gateways said that they carry nothing, and time was waited for: {last:#}"
    );
    // A gateway that shuts down cleanly releases its lease, so the switchover does not wait for it.
    gateway.signal(Signal::TERM);
    assert!(gateway.ended(LIMIT).success());
    let (code, output) = world.biplane(&["switch", "shop", "--to", "west"]);
    assert_eq!(code, Some(0), "{output}");
    let last = world.last_ended();
    assert!(super::agents::waited(&last) < super::agents::WAIT_MS, "{last:#}");
}

#[test]
fn gateway_paused_beyond_its_lease_forwards_at_most_one_buffer() {
    let (world, stores, gateway, writer) = with_stores();
    gateway.signal(Signal::STOP);
    let (code, output) = world.biplane(&["switch", "shop", "--to", "west", "--forced"]);
    assert_eq!(code, Some(0), "{output}");
    let last = world.last_ended();
    assert!(super::agents::waited(&last) >= super::agents::WAIT_MS - 1, "{last:#}");
    // The writer has meanwhile queued more data at the gateway than the gateway may forward.
    let (before, cuts) = (stores.bytes_at(EAST), writer.cuts());
    gateway.signal(Signal::CONT);
    stores.is_written_to(WEST);
    assert!(writer.cuts() > cuts, "the connection of before was cut");
    let late = stores.bytes_at(EAST) - before;
    println!("a gateway that stood still passed {late} bytes to the old plane");
    assert!(late <= COPY_BYTES, "{late} bytes came to east after its lease");
}

#[test]
fn gateway_without_controllers_stops_forwarding_when_lease_ends() {
    let (world, stores, _gateway, writer) = with_stores();
    for node in 0..3 {
        world.signal_node(node, Signal::STOP);
    }
    let (began, cuts) = (Instant::now(), writer.cuts());
    until(LIMIT, || if writer.cuts() > cuts { Ok(()) } else { Err("it carries on".to_owned()) });
    assert!(began.elapsed() >= Duration::from_secs(3), "its lease was not used");
    // One chunk may still be in flight.
    std::thread::sleep(Duration::from_millis(100));
    let before = stores.all().len();
    std::thread::sleep(Duration::from_secs(1));
    assert_eq!(stores.all().len(), before, "something was carried without a lease");
    for node in 0..3 {
        world.signal_node(node, Signal::CONT);
    }
    stores.is_written_to(EAST);
}
