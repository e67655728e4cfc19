//! Tests that the DNS server of a controller that is out of consensus never sends users back to the
//! old plane.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{sleep, spawn};
use std::time::{Duration, Instant};

use rustix::process::Signal;

use super::super::process::until;
use super::super::world::{EAST, LIMIT, NODES, UserOutcome, WEST, World};

/// A TCP proxy between two members, which can be cut.
#[derive(Clone, Debug)]
struct MemberLink {
    from: SocketAddr,
    cut: Arc<AtomicBool>,
    open: Arc<Mutex<Vec<TcpStream>>>,
}

impl MemberLink {
    fn to(target: SocketAddr) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let from = listener.local_addr().unwrap();
        let way = Self { from, cut: Arc::default(), open: Arc::default() };
        let own = way.clone();
        spawn(move || {
            for one in listener.incoming().flatten() {
                if own.cut.load(Ordering::SeqCst) {
                    continue;
                }
                let Ok(other) = TcpStream::connect(target) else { continue };
                for (read, write) in [(&one, &other), (&other, &one)] {
                    let (mut read, mut write) =
                        (read.try_clone().unwrap(), write.try_clone().unwrap());
                    spawn(move || {
                        let mut piece = [0; 64 << 10];
                        while let Ok(count @ 1..) = read.read(&mut piece) {
                            if write.write_all(&piece[..count]).is_err() {
                                break;
                            }
                        }
                        let _ = write.shutdown(Shutdown::Both);
                    });
                }
                own.open.lock().unwrap().extend([one, other]);
            }
        });
        way
    }

    fn cut(&self, cut: bool) {
        self.cut.store(cut, Ordering::SeqCst);
        for stream in self.open.lock().unwrap().drain(..) {
            let _ = stream.shutdown(Shutdown::Both);
        }
    }
}

/// Starts a cluster in which the member traffic of the third controller passes through proxies that
/// can be cut. No other traffic does.
fn world_with_links() -> (World, Vec<MemberLink>) {
    let mut ways = Vec::new();
    let world = World::steady_prepared(&[], |world| {
        let shared = std::fs::read_to_string(world.file("cluster.toml")).unwrap();
        let mut way = |text: String, node: usize| {
            let way = MemberLink::to(world.member(node));
            let text = text.replace(&world.member(node).to_string(), &way.from.to_string());
            ways.push(way);
            text
        };
        let own = (0..2).fold(shared.clone(), &mut way);
        std::fs::write(world.file("c/cluster.toml"), own).unwrap();
        std::fs::write(world.file("cluster.toml"), way(shared, 2)).unwrap();
        let file = world.file("c/controller.toml");
        let text = std::fs::read_to_string(&file).unwrap();
        let text = text.replace("../cluster.toml", "cluster.toml");
        let listen = format!("member_listen = \"{}\"\n{text}", world.member(2));
        std::fs::write(&file, listen).unwrap();
    });
    (world, ways)
}

/// Switches the group, and returns the time at which the DNS of the first two controllers followed.
fn moved(world: &World, to: usize) -> Instant {
    let apis = [0, 1].map(|node| world.api_of(node));
    let key = format!("to-{to}-{}", world_count(world));
    until(LIMIT, || {
        let sent = apis.iter().map(|api| api.switch(to, &key)).collect::<Vec<_>>();
        if sent.iter().any(Result::is_ok) { Ok(()) } else { Err(format!("{sent:?}")) }
    });
    until(LIMIT, || (0..2).try_for_each(|node| world.by_dns(node).is(to)));
    Instant::now()
}

fn world_count(world: &World) -> usize {
    until(LIMIT, || world.api_of(0).get("/v1/switchovers")).as_array().map_or(0, Vec::len)
}

/// Asserts that, from `within` after `left`, every query to the DNS server of `node` is answered
/// with plane `to`.
fn follows(world: &World, node: usize, to: usize, left: Instant, within: Duration) {
    sleep((left + within).saturating_duration_since(Instant::now()));
    for _ in 0..20 {
        assert_eq!(world.by_dns(node), UserOutcome::Plane(to), "{} ms", left.elapsed().as_millis());
        sleep(Duration::from_millis(50));
    }
}

/// Waits until the DNS server of `node` answers, and asserts that its first answer is plane `to`.
fn never_back(world: &World, node: usize, to: usize) {
    until(LIMIT, || match world.by_dns(node) {
        UserOutcome::Plane(plane) => {
            assert_eq!(plane, to, "{} sends users back", NODES[node]);
            Ok(())
        }
        UserOutcome::Fault(why) => Err(why),
    });
}

#[test]
fn dns_of_partitioned_controller_follows_the_majority() {
    let (world, ways) = world_with_links();
    ways.iter().for_each(|way| way.cut(true));
    for to in [WEST, EAST] {
        let left = moved(&world, to);
        follows(&world, 2, to, left, Duration::from_secs(2));
    }
    let status = world.api_of(2).get("/v1/status?stale=true").unwrap();
    assert_eq!(status["quorum"], false, "it is out of touch all the same");
    ways.iter().for_each(|way| way.cut(false));
    world.wait_until_healthy(EAST);
}

#[test]
fn dns_follows_majority_with_full_disk_and_after_restart() {
    let mut world = World::steady();
    let full = (world.leader() + 1) % NODES.len();
    let others: Vec<usize> = (0..NODES.len()).filter(|node| *node != full).collect();
    world.kill_node(full);
    world.start_node_with_a_disk_to_fill(full);
    world.wait_until_healthy(EAST);
    until(LIMIT, || world.api_of(full).get("/v1/status"));
    world.fill_disk(full);
    let mut on = WEST;
    until(LIMIT, || world.api_of(others[0]).switch(on, "fill"));
    world.node_mut(full).wait_for_line("has left consensus", LIMIT);
    world.last_ended();
    for _ in 0..2 {
        on = if on == EAST { WEST } else { EAST };
        let api = world.api_of(others[0]);
        until(LIMIT, || api.switch(on, &format!("after-{on}-{}", world.switchovers().len())));
        until(LIMIT, || others.iter().try_for_each(|node| world.by_dns(*node).is(on)));
        follows(&world, full, on, Instant::now(), Duration::from_secs(2));
    }
    world.kill_node(full);
    world.start_node(full);
    never_back(&world, full, on);
}

#[test]
fn controller_that_missed_switchover_never_answers_with_old_plane() {
    let mut world = World::steady();
    world.kill_node(2);
    moved(&world, WEST);
    world.start_node(2);
    never_back(&world, 2, WEST);
    world.wait_until_healthy(WEST);
    // Pause the node for longer than mere overload would stall it.
    world.signal_node(2, Signal::STOP);
    sleep(Duration::from_secs(4));
    moved(&world, EAST);
    world.signal_node(2, Signal::CONT);
    never_back(&world, 2, EAST);
}
