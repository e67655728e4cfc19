//! Tests a standing split with real processes: two gateways, HAProxy and Unbound.

use std::io::{Read as _, Write as _};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream};
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use biplane_harness::wait::block_on;
use biplane_io::dns::ask_addresses;

use crate::cluster::metrics::metrics;
use crate::process::{Running, require_programs, until};
use crate::world::{Block, EAST, LIMIT, NAME, NODES, PLANES, WEST, World};

/// Number of users of each gateway, and of HAProxy.
const USERS: u8 = 40;
/// The source addresses of the resolvers. A split of 50 % gives them different planes.
const RESOLVERS: [&str; 2] = ["127.0.2.1", "127.0.2.4"];
const TIMEOUT: Duration = Duration::from_secs(2);

const SPLIT: &str = "[groups.shop]
split = { east = 50, west = 50 }
sticky = { cookie = \"uid\" }
pin = { west = [\"tester\"] }
failback = { after = \"2s\" }
";

/// Sends a request from `127.0.1.HOST`, and returns the plane that served it.
fn served_by(front: SocketAddr, host: u8, user: &str) -> Result<usize, String> {
    let ask = || -> std::io::Result<String> {
        let socket = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, None)?;
        socket.bind(&SocketAddr::from((Ipv4Addr::new(127, 0, 1, host), 0)).into())?;
        socket.connect_timeout(&front.into(), TIMEOUT)?;
        let mut stream = TcpStream::from(socket);
        stream.set_read_timeout(Some(TIMEOUT))?;
        let request = format!(
            "GET / HTTP/1.1\r\nhost: shop\r\ncookie: a=b; uid={user}\r\nconnection: close\r\n\r\n"
        );
        stream.write_all(request.as_bytes())?;
        let mut text = String::new();
        stream.read_to_string(&mut text)?;
        Ok(text.to_ascii_lowercase())
    };
    let text = ask().map_err(|error| format!("{front}: {error}"))?;
    let named = PLANES.iter().position(|plane| text.contains(&format!("\r\nx-plane: {plane}\r\n")));
    named.filter(|_| text.starts_with("http/1.1 200")).ok_or_else(|| format!("{front}: {text}"))
}

/// The plane of each user, on each way to the group.
#[derive(Debug, PartialEq, Eq)]
struct Placement {
    gateways: [Vec<usize>; 2],
    haproxy: Vec<usize>,
    resolvers: Vec<usize>,
}

impl Placement {
    fn ways(&self) -> [&[usize]; 4] {
        [&self.gateways[0], &self.gateways[1], &self.haproxy, &self.resolvers]
    }
}

/// The programs that follow the split, besides the cluster's own gateway.
struct Followers {
    gateways: [SocketAddr; 2],
    haproxy: SocketAddr,
    resolvers: Vec<SocketAddr>,
    _processes: Vec<Running>,
}

impl Followers {
    fn start(world: &World, ports: &Block) -> Self {
        let address = |text: &str| ports.remap_ports(text).parse::<SocketAddr>().unwrap();
        let file = |name: &str, text: &str| {
            std::fs::write(world.file(name), text).unwrap();
            world.file(name).to_str().unwrap().to_owned()
        };
        let second = address("127.0.0.1:7480");
        let text = std::fs::read_to_string(world.file("gateway.toml")).unwrap();
        let mut settings: toml::Table = text.parse().unwrap();
        settings.insert("name".into(), "second".into());
        settings.insert("data_dir".into(), "second-data".into());
        settings.insert("admin".into(), address("127.0.0.1:7460").to_string().into());
        let text = settings.to_string().replace(&world.gateway().to_string(), &second.to_string());
        let mut processes = vec![Running::biplane(&["gateway", &file("second.toml", &text)])];

        let (haproxy, agent) = (address("127.0.0.1:7481"), address("127.0.0.1:7431").port());
        let routes = world.api().get("/v1/routes").unwrap();
        let servers = PLANES.map(|plane| {
            let upstream = routes["routes"]["shop"]["upstream"][plane].as_str().unwrap();
            format!("server {plane} {upstream} agent-send \"shop/{plane}\\n\"\n")
        });
        // Without retries on the other server, a share on a dead plane would show as errors.
        let text = format!(
            "global\nmaxconn 100\nlisten web\nmode http\nbind {haproxy}\ntimeout connect 1s\ntimeout client 5s\n\
             timeout server 5s\nretries 0\nbalance source\nhash-type consistent\n\
             default-server weight 100 agent-check agent-addr 127.0.0.1 agent-port {agent} agent-inter 200ms\n{}",
            servers.concat()
        );
        processes.push(Running::start(Command::new("haproxy").args([
            "-db",
            "-f",
            &file("haproxy.cfg", &text),
        ])));

        let resolvers = vec![address("127.0.0.1:7453"), address("127.0.0.1:7454")];
        for (listen, source) in resolvers.iter().zip(RESOLVERS) {
            let text = format!(
                "server:\ninterface: 127.0.0.1@{}\noutgoing-interface: {source}\nusername: \"\"\nchroot: \"\"\n\
                 pidfile: \"\"\ndo-ip6: no\nuse-syslog: no\ndo-not-query-localhost: no\nmodule-config: iterator\n\
                 local-zone: test. nodefault\nforward-zone:\nname: .\nforward-addr: 127.0.0.1@{}\n",
                listen.port(),
                world.dns(0).port()
            );
            let file = file(&format!("unbound-{source}.conf"), &text);
            processes.push(Running::start(Command::new("unbound").args(["-d", "-c", &file])));
        }
        Self { gateways: [world.gateway(), second], haproxy, resolvers, _processes: processes }
    }

    fn placement(&self) -> Result<Placement, String> {
        // All users of a gateway come from one address, as they would behind a proxy.
        let [one, other] = self.gateways.map(|gateway| {
            (1..=USERS)
                .map(|user| served_by(gateway, 1, &format!("user-{user}")))
                .collect::<Result<Vec<_>, _>>()
        });
        let haproxy = (1..=USERS).map(|host| served_by(self.haproxy, host, ""));
        let resolve = |resolver: &SocketAddr| {
            let found =
                block_on(ask_addresses(*resolver, NAME, TIMEOUT)).map_err(|it| it.to_string())?;
            let known = [11, 12].map(|last| vec![IpAddr::from([127, 0, 0, last])]);
            known.iter().position(|known| *known == found).ok_or_else(|| format!("{found:?}"))
        };
        Ok(Placement {
            gateways: [one?, other?],
            haproxy: haproxy.collect::<Result<_, _>>()?,
            resolvers: self.resolvers.iter().map(resolve).collect::<Result<_, _>>()?,
        })
    }

    fn wait_for(&self, what: &str, wanted: impl Fn(&Placement) -> bool) -> Placement {
        until(LIMIT, || {
            let found = self.placement()?;
            if wanted(&found) { Ok(found) } else { Err(format!("{what}: {found:?}")) }
        })
    }
}

/// Sends about 100 requests a second through the gateways until it is stopped.
#[derive(Default)]
struct Load {
    stopped: AtomicBool,
    served: AtomicUsize,
    failed: AtomicUsize,
}

impl Load {
    fn run(&self, gateways: [SocketAddr; 2]) {
        for user in (0..).take_while(|_| !self.stopped.load(Ordering::Relaxed)) {
            let outcome = served_by(gateways[user % 2], 1, &format!("load-{user}"));
            (if outcome.is_ok() { &self.served } else { &self.failed })
                .fetch_add(1, Ordering::Relaxed);
            std::thread::sleep(Duration::from_millis(10));
        }
    }
}

/// Stops the load even if the test fails, which would otherwise wait for it for ever.
struct Stop<'a>(&'a Load);

impl Drop for Stop<'_> {
    fn drop(&mut self) {
        self.0.stopped.store(true, Ordering::Relaxed);
    }
}

fn wait_for_share_on_west(world: &World, percent: u64) {
    until(LIMIT * 2, || {
        let group = world.api().get("/v1/groups/shop")?;
        let is_settled = group["switchover"].is_null() && group["decision"] == "stay";
        let is_back = percent != 50 || group["split"]["returns"] == false;
        let is_there = group["split"]["current"]["west"] == percent;
        if is_settled && is_back && is_there { Ok(()) } else { Err(format!("{group:#}")) }
    });
}

fn succeeds(world: &World, args: &[&str]) -> String {
    let (code, output) = world.biplane(args);
    assert_eq!(code, Some(0), "{output}");
    output
}

#[test]
#[ignore = "needs haproxy and unbound"]
fn each_plane_of_a_split_dies_in_turn_and_each_user_returns_to_the_same_plane() {
    require_programs(&["haproxy", "unbound"]);
    let ports = Block::claim();
    let mut world = World::steady_prepared(&[], |world| {
        let append = |name: &str, more: &str| {
            let text = std::fs::read_to_string(world.file(name)).unwrap();
            std::fs::write(world.file(name), format!("{text}\n{more}\n")).unwrap();
        };
        append("gateway.toml", "mode = \"http\"");
        let pull = ports
            .remap_ports("[pull]\nagent_check = \"127.0.0.1:7431\"\nallow = [\"127.0.0.0/8\"]");
        append(&format!("{}/controller.toml", NODES[0]), &pull);
    });
    let followers = Followers::start(&world, &ports);
    let all_on =
        |plane: usize| move |found: &Placement| found.ways().concat().iter().all(|it| *it == plane);

    let file = world.file("cluster.toml");
    let text = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, text.replacen("[groups.shop]\n", SPLIT, 1)).unwrap();
    let output =
        until(LIMIT, || match world.biplane(&["config", "apply", file.to_str().unwrap()]) {
            (Some(0), output) => Ok(output),
            (_, output) => Err(output),
        });
    assert!(output.contains("--to-split"), "{output}");
    followers.wait_for("a new configuration moves nobody", all_on(EAST));
    assert_eq!(served_by(world.gateway(), 1, "tester"), Ok(EAST), "west does not serve yet");

    succeeds(&world, &["shift", "start", "shop", "--to-split", "--steps", "50", "--no-wait"]);
    succeeds(&world, &["shift", "resume", "--next"]);
    let on_both = |found: &Placement| {
        found.ways().iter().all(|way| way.contains(&EAST) && way.contains(&WEST))
    };
    followers.wait_for("both planes have users", on_both);
    // HAProxy learns the weights of the two planes one after the other.
    let before = until(LIMIT, || {
        let first = followers.placement()?;
        std::thread::sleep(Duration::from_secs(1));
        if followers.placement()? == first { Ok(first) } else { Err("users still move".to_owned()) }
    });
    assert_eq!(before.gateways[0], before.gateways[1]);
    let status = succeeds(&world, &["status"]);
    assert!(status.contains("east 50 %, west 50 %"), "{status}");
    until(LIMIT, || {
        let text = metrics(&world, 0);
        let is_half = text.contains("biplane_split_ratio{group=\"shop\",plane=\"west\"} 0.5");
        if is_half { Ok(()) } else { Err(text) }
    });

    let load = Load::default();
    std::thread::scope(|scope| {
        let _stop = Stop(&load);
        scope.spawn(|| load.run(followers.gateways));
        for (dead, other, share_on_west) in [(WEST, EAST, 0), (EAST, WEST, 100)] {
            world.kill_plane(dead);
            wait_for_share_on_west(&world, share_on_west);
            followers.wait_for("no share stays on the dead plane", all_on(other));
            let failover = world.last_ended();
            let moved =
                ["kind", "from", "to"].map(|key| failover[key].as_str().unwrap().to_owned());
            assert_eq!(moved, ["automatic", PLANES[dead], PLANES[other]], "{failover:#}");
            assert_eq!(served_by(world.gateway(), 1, "tester"), Ok(other));

            world.start_plane(dead);
            wait_for_share_on_west(&world, 50);
            followers.wait_for("each user has the old plane", |found| *found == before);
            for gateway in followers.gateways {
                assert_eq!(served_by(gateway, 1, "tester"), Ok(WEST));
            }
            let shift = world.api().get("/v1/shifts/last").unwrap();
            assert_eq!(shift["steps"], serde_json::json!([5, 25, 50]), "{shift:#}");
        }
    });
    // A response that is under way when its plane dies cannot be repeated.
    let (served, failed) = (load.served.into_inner(), load.failed.into_inner());
    assert!(served > 100 && failed <= 2, "{served} served, {failed} failed");
}
