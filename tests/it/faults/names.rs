//! Tests host names in endpoints. They must resolve as for any other program on the host, and a
//! resolution problem must never keep a dead service marked as up.

use std::collections::BTreeMap;
use std::io::{Read as _, Write as _};
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use domain::base::iana::Rcode;
use domain::base::message::Message;
use domain::base::{MessageBuilder, Rtype, Ttl};
use domain::rdata::{A, Aaaa};
use serde_json::Value;

use crate::process::{BIPLANE, Running, until};
use crate::room::{in_own_namespaces, override_system_file};

const LIMIT: Duration = Duration::from_secs(30);

/// The records of a fake name server, and a flag that makes it stop responding.
#[derive(Clone, Default)]
struct Zone {
    addresses: Arc<Mutex<BTreeMap<String, Vec<IpAddr>>>>,
    silent: Arc<AtomicBool>,
}

impl Zone {
    fn set(&self, name: &str, addresses: &[&str]) {
        let addresses = addresses.iter().map(|address| address.parse().unwrap()).collect();
        self.addresses.lock().unwrap().insert(name.to_owned(), addresses);
    }

    /// Serves DNS on port 53 of `address`.
    fn serve(&self, address: &str) {
        let (zone, socket) = (self.clone(), UdpSocket::bind((address, 53)).unwrap());
        std::thread::spawn(move || {
            let mut buffer = [0; 512];
            while let Ok((length, peer)) = socket.recv_from(&mut buffer) {
                if !zone.silent.load(Ordering::Relaxed) {
                    let answer = zone.answer(buffer[..length].to_vec());
                    socket.send_to(&answer, peer).unwrap();
                }
            }
        });
    }

    fn answer(&self, query: Vec<u8>) -> Vec<u8> {
        let query = Message::from_octets(query).unwrap();
        let question = query.sole_question().unwrap();
        let known = self.addresses.lock().unwrap().get(&question.qname().to_string()).cloned();
        let rcode = if known.is_some() { Rcode::NOERROR } else { Rcode::NXDOMAIN };
        let mut answer = MessageBuilder::new_vec().start_answer(&query, rcode).unwrap();
        answer.header_mut().set_ra(true);
        for address in known.unwrap_or_default() {
            let (name, ttl) = (question.qname(), Ttl::from_secs(2));
            match address {
                IpAddr::V4(ip) if question.qtype() == Rtype::A => {
                    answer.push((name, ttl, A::new(ip)))
                }
                IpAddr::V6(ip) if question.qtype() == Rtype::AAAA => {
                    answer.push((name, ttl, Aaaa::new(ip)))
                }
                _ => Ok(()),
            }
            .unwrap();
        }
        answer.into_message().into_octets()
    }
}

/// An HTTP server that responds with its own address. It stops on drop.
struct Page {
    address: SocketAddr,
    open: Arc<AtomicBool>,
}

impl Page {
    fn at(address: &str) -> Self {
        let address: SocketAddr = address.parse().unwrap();
        let listener = TcpListener::bind(address).unwrap();
        let open = Arc::new(AtomicBool::new(true));
        let still = Arc::clone(&open);
        std::thread::spawn(move || {
            while let Ok((mut stream, _)) = listener.accept() {
                if !still.load(Ordering::Relaxed) {
                    return;
                }
                let _ = stream.read(&mut [0; 1024]);
                let expected = address.to_string();
                let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n", expected.len());
                let _ = stream.write_all((head + &expected).as_bytes());
            }
        });
        Self { address, open }
    }
}

impl Drop for Page {
    fn drop(&mut self) {
        self.open.store(false, Ordering::Relaxed);
        // Wake the accept loop, so that it releases its port.
        drop(TcpStream::connect(self.address));
        until(LIMIT, || match TcpListener::bind(self.address) {
            Ok(_) => Ok(()),
            Err(error) => Err(error.to_string()),
        });
    }
}

/// A single-node cluster whose service `web` has the same endpoint on both planes, and a gateway on
/// 127.0.0.1:7480 that forwards to it.
struct Member {
    _node: Running,
    gateway: Running,
}

impl Member {
    fn watching(endpoint: &str) -> Self {
        let file = format!(
            "cluster = \"test\"\n[planes.east]\nsite = \"east\"\n[planes.west]\nsite = \"west\"\n\
             [members.a]\nid = 1\nsite = \"east\"\nmember = \"127.0.0.1:7411\"\napi = \"127.0.0.1:7401\"\n\
             dns = \"127.0.0.1:7421\"\n\
             [services.web]\nendpoints = {{ east = \"{endpoint}\", west = \"{endpoint}\" }}\n\
             [services.web.checks.page]\nkind = \"http\"\npath = \"/\"\ninterval = \"200ms\"\n\
             fast_interval = \"100ms\"\ntimeout = \"500ms\"\nfall = 2\nrise = 1\n\
             [groups.shop]\nservices = [\"web\"]\nhome = \"east\"\nmode = \"observe\"\n\
             [routes.web]\ngroup = \"shop\"\nupstream = {{ east = \"{endpoint}\", west = \"{endpoint}\" }}\n"
        );
        std::fs::write("/mnt/cluster.toml", file).unwrap();
        let made = Command::new(BIPLANE)
            .args(["init", "/mnt/made", "--cluster-file", "/mnt/cluster.toml"])
            .output()
            .unwrap();
        assert!(made.status.success(), "{made:?}");
        let node = Running::biplane(&["node", "/mnt/made/a/controller.toml"]);
        let gateway = Running::biplane(&["gateway", "/mnt/made/gateway.toml"]);
        Self { _node: node, gateway }
    }

    /// Waits until the service's verdict on east is `wanted`.
    fn sees(&self, wanted: &str) {
        until(LIMIT, || {
            let status = Command::new(BIPLANE)
                .args(["status", "--json"])
                .env("BIPLANE_DIR", Path::new("/mnt/made"))
                .output()
                .unwrap();
            let seen: Value = serde_json::from_slice(&status.stdout).unwrap_or_default();
            let verdict = &seen["groups"][0]["services"][0]["planes"]["east"]["verdict"];
            if verdict == wanted { Ok(()) } else { Err(format!("web is {verdict}, not {wanted}")) }
        });
    }

    /// Waits until the gateway forwards to the server at the address `page`.
    fn leads_to(&mut self, page: &str) {
        until(LIMIT, || {
            let mut output = String::new();
            if let Ok(mut stream) = TcpStream::connect("127.0.0.1:7480") {
                stream.set_read_timeout(Some(Duration::from_secs(2))).unwrap();
                let _ = stream.write_all(b"GET / HTTP/1.1\r\nhost: x\r\n\r\n");
                let _ = stream.read_to_string(&mut output);
            }
            if output.ends_with(page) {
                Ok(())
            } else {
                Err(format!("{output:?}, {:?}", self.gateway.output_so_far()))
            }
        });
    }
}

#[test]
#[ignore = "needs namespaces"]
fn dead_dual_stack_service_is_down_on_host_without_ipv6() {
    in_own_namespaces(|| {
        std::fs::write("/proc/sys/net/ipv6/conf/all/disable_ipv6", "1").unwrap();
        let zone = Zone::default();
        zone.set("dual.test", &["127.0.0.31", "2001:db8::31"]);
        zone.serve("127.0.0.53");
        override_system_file("/etc/resolv.conf", "nameserver 127.0.0.53\n");
        let page = Page::at("127.0.0.31:8080");
        let member = Member::watching("dual.test:8080");
        member.sees("up");
        drop(page);
        member.sees("down");
    });
}

#[test]
#[ignore = "needs namespaces"]
fn short_name_is_still_checked_when_name_servers_fail() {
    in_own_namespaces(|| {
        let (silent, zone) = (Zone::default(), Zone::default());
        silent.silent.store(true, Ordering::Relaxed);
        silent.serve("127.0.0.52");
        zone.set("web.shop.svc.test", &["127.0.0.31"]);
        zone.serve("127.0.0.53");
        override_system_file(
            "/etc/resolv.conf",
            "nameserver 127.0.0.52\nnameserver 127.0.0.53\nsearch shop.svc.test svc.test\noptions ndots:5\n",
        );
        let page = Page::at("127.0.0.31:8080");
        let mut member = Member::watching("web:8080");
        member.sees("up");
        member.leads_to("127.0.0.31:8080");
        zone.silent.store(true, Ordering::Relaxed);
        drop(page);
        member.sees("down");
        let page = Page::at("127.0.0.31:8080");
        member.sees("up");
        member.leads_to("127.0.0.31:8080");
        drop(page);
    });
}

#[test]
#[ignore = "needs namespaces"]
fn check_and_gateway_follow_change_in_hosts_file() {
    in_own_namespaces(|| {
        override_system_file("/etc/resolv.conf", "");
        override_system_file("/etc/hosts", "127.0.0.31 web.test\n");
        let first = Page::at("127.0.0.31:8080");
        let mut member = Member::watching("web.test.:8080");
        member.sees("up");
        member.leads_to("127.0.0.31:8080");
        drop(first);
        member.sees("down");
        override_system_file("/etc/hosts", "127.0.0.32 web.test\n");
        let second = Page::at("127.0.0.32:8080");
        member.sees("up");
        member.leads_to("127.0.0.32:8080");
        drop(second);
    });
}
