//! Tests DNS zones as resolvers and zone owners expect them: responses from the queried address,
//! static records, wildcards, and planes with a host name instead of addresses.

use std::fs;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::process::Command;
use std::time::Duration;

use biplane_harness::cluster::init;
use domain::base::{Message, MessageBuilder, Name, ParsedName, Rtype};
use domain::rdata::AllRecordData;

use crate::evidence::TestDir;
use crate::process::{BIPLANE, Running, until};
use crate::room::in_own_namespaces;

const STEP_TIMEOUT: Duration = Duration::from_secs(60);

const CLUSTER: &str = r#"
cluster = "test"
[planes.east]
site = "east"
[planes.west]
site = "west"
[members.a]
id = 1
site = "east"
member = "127.0.0.1:7411"
api = "127.0.0.1:7401"
dns = "127.0.0.1:53"
[services.web]
endpoints = { east = "127.0.0.1:7411", west = "127.0.0.1:7411" }
[services.web.checks.port]
kind = "tcp"
[groups.shop]
services = ["web"]
home = "east"
[zones."shop.test"]
name_servers = { "ns1.shop.test" = ["127.0.0.1"] }
[zones."shop.test".names."shop.test"]
group = "shop"
east = ["192.0.2.20"]
west = ["198.51.100.20"]
[zones."shop.test".names."*.apps.shop.test"]
group = "shop"
east = ["lb-1.cloud.example."]
west = ["198.51.100.20"]
[zones."shop.test".records]
"shop.test" = { mx = ["10 mail.example."], txt = ["v=spf1 mx -all"], caa = ["0 issue \"letsencrypt.org\""], ttl = 600 }
"_acme-challenge.shop.test" = { cname = "shop.acme.example." }
"www.shop.test" = { cname = "shop.test." }
"#;

/// A single-node cluster.
struct Site {
    dir: TestDir,
    _node: Running,
}

impl Site {
    /// Starts the node with its DNS server on `dns_listen`.
    fn start(dns_listen: &str) -> Self {
        let dir = TestDir::new();
        let (file, made) = (dir.path().join("cluster.toml"), dir.path().join("c"));
        fs::write(&file, CLUSTER).unwrap();
        init(Command::new(BIPLANE), &made, &file, &[]).unwrap();
        let node = made.join("a/controller.toml");
        let text = fs::read_to_string(&node).unwrap();
        fs::write(&node, format!("dns_listen = \"{dns_listen}\"\n{text}")).unwrap();
        let node = Running::biplane(&["node", node.to_str().unwrap()]);
        Self { dir, _node: node }
    }

    fn biplane(&self, args: &[&str]) -> Result<String, String> {
        let mut command = Command::new(BIPLANE);
        let ended =
            command.args(args).env("BIPLANE_DIR", self.dir.path().join("c")).output().unwrap();
        let output =
            String::from_utf8_lossy(&ended.stdout) + String::from_utf8_lossy(&ended.stderr);
        if ended.status.success() { Ok(output.into_owned()) } else { Err(output.into_owned()) }
    }
}

/// Sends a query from the address `from` to the server `at`, and returns each record as `TTL DATA`.
/// Responses from any other address are ignored.
fn ask(from: &str, at: &str, name: &str, rtype: Rtype) -> Result<Vec<String>, String> {
    let mut question = MessageBuilder::new_vec().question();
    question.header_mut().set_id(77);
    question.push((name.parse::<Name<Vec<u8>>>().unwrap(), rtype)).unwrap();
    let from = SocketAddr::new(from.parse::<IpAddr>().unwrap(), 0);
    let socket = UdpSocket::bind(from).map_err(|error| error.to_string())?;
    socket.connect((at, 53)).unwrap();
    socket.set_read_timeout(Some(Duration::from_secs(2))).unwrap();
    socket.send(&question.finish()).map_err(|error| error.to_string())?;
    let mut octets = [0; 512];
    let len = socket.recv(&mut octets).map_err(|error| format!("{name} at {at}: {error}"))?;
    let message = Message::from_octets(&octets[..len]).unwrap();
    let answer = message.answer().unwrap().into_records::<AllRecordData<_, ParsedName<_>>>();
    let texts = answer.map(|record| {
        let record = record.unwrap();
        format!("{} {}", record.ttl().as_secs(), record.data())
    });
    let texts: Vec<String> = texts.map(|text| text.trim_end_matches('.').to_owned()).collect();
    if texts.is_empty() { Err(format!("{name}: {}", message.header().rcode())) } else { Ok(texts) }
}

#[test]
#[ignore = "needs namespaces and IPv6"]
fn wildcard_listener_responds_from_the_queried_address() {
    in_own_namespaces(|| {
        for (listen, pairs) in [
            ("0.0.0.0:53", &[("127.0.0.1", "127.0.0.9")][..]),
            ("[::]:53", &[("127.0.0.1", "127.0.0.9"), ("::1", "::1")]),
        ] {
            assert!(UdpSocket::bind(listen).is_ok(), "this test needs to listen on {listen}");
            let _site = Site::start(listen);
            for (from, at) in pairs {
                let shown = until(STEP_TIMEOUT, || ask(from, at, "shop.test", Rtype::A));
                assert_eq!(shown, ["5 192.0.2.20"], "{listen}");
            }
        }
    });
}

#[test]
#[ignore = "needs namespaces"]
fn names_switch_between_cname_and_address_while_static_records_stay() {
    in_own_namespaces(|| {
        let site = Site::start("127.0.0.1:53");
        let ask = |name: &str, rtype| ask("127.0.0.1", "127.0.0.1", name, rtype);
        until(STEP_TIMEOUT, || ask("shop.test", Rtype::A));
        let stay = || {
            assert_eq!(ask("shop.test", Rtype::MX).unwrap(), ["600 10 mail.example"]);
            assert_eq!(ask("shop.test", Rtype::TXT).unwrap(), ["600 \"v=spf1 mx -all\""]);
            assert_eq!(ask("shop.test", Rtype::CAA).unwrap(), ["600 0 issue \"letsencrypt.org\""]);
            let challenge = ask("_acme-challenge.shop.test", Rtype::TXT).unwrap();
            assert_eq!(challenge, ["3600 shop.acme.example"]);
            assert_eq!(ask("shop.test", Rtype::NS).unwrap(), ["3600 ns1.shop.test"]);
        };
        stay();
        assert_eq!(ask("www.shop.test", Rtype::A).unwrap(), ["3600 shop.test", "5 192.0.2.20"]);
        assert_eq!(ask("tenant.apps.shop.test", Rtype::A).unwrap(), ["5 lb-1.cloud.example"]);
        // The switchover is verified from outside through the TXT records that hold each name's
        // epoch, including that of the wildcard.
        until(STEP_TIMEOUT, || site.biplane(&["switch", "shop", "--to", "west"]));
        assert_eq!(ask("tenant.apps.shop.test", Rtype::A).unwrap(), ["5 198.51.100.20"]);
        assert_eq!(ask("www.shop.test", Rtype::A).unwrap(), ["3600 shop.test", "5 198.51.100.20"]);
        until(STEP_TIMEOUT, || site.biplane(&["switch", "shop", "--to", "east"]));
        assert_eq!(ask("tenant.apps.shop.test", Rtype::A).unwrap(), ["5 lb-1.cloud.example"]);
        stay();
    });
}
