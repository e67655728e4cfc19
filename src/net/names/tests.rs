//! Tests of the resolver, with fake name servers on loopback and temporary files.

mod answers;
mod changes;
mod connecting;
mod files;

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use biplane_model::Endpoint;
use domain::base::iana::Rcode;
use domain::base::message::Message;
use domain::base::{MessageBuilder, Name, Rtype, Ttl};
use domain::rdata::{A, Aaaa, Cname, Soa};
use tokio::net::UdpSocket;
use tokio::time::Instant;

use super::{NameFault, Names};

/// A timeout that only a broken test reaches.
const PATIENCE: Duration = Duration::from_secs(20);

/// A fake name server's behaviour for a query.
#[derive(Clone, Debug)]
enum Reply {
    Addresses(Vec<IpAddr>),
    /// A CNAME, and the addresses of its target.
    Alias(&'static str, Vec<IpAddr>),
    /// The name exists, but has no record of this type.
    Nothing,
    Error(Rcode),
    /// NXDOMAIN, which may be cached for so many seconds.
    AbsentFor(u32),
    Silence,
}

fn is(address: &str) -> Reply {
    Reply::Addresses(vec![address.parse().expect("an address")])
}

type Replies = Box<dyn Fn(&str, Rtype) -> Reply + Send>;

/// A fake name server, with replaceable replies and a record of its queries.
#[derive(Clone)]
struct Server {
    replies: Arc<Mutex<Replies>>,
    /// The queries received. The id tells a retransmission from a new query.
    asked: Arc<Mutex<Vec<(String, Rtype, u16)>>>,
}

impl Server {
    fn reply(&self, replies: impl Fn(&str, Rtype) -> Reply + Send + 'static) {
        *self.replies.lock().unwrap() = Box::new(replies);
    }

    /// Returns the number of A queries for a name.
    fn asked_for(&self, name: &str) -> usize {
        let asked = self.asked.lock().unwrap();
        asked.iter().filter(|(asked, record, _)| asked == name && *record == Rtype::A).count()
    }

    fn note(&self, question: (String, Rtype, u16)) {
        let mut asked = self.asked.lock().unwrap();
        if !asked.contains(&question) {
            asked.push(question);
        }
    }

    async fn serve(self, socket: UdpSocket) {
        let mut buffer = [0; 512];
        while let Ok((length, peer)) = socket.recv_from(&mut buffer).await {
            let query = Message::from_octets(buffer[..length].to_vec()).expect("a query");
            let question = query.sole_question().expect("one question");
            let name = question.qname().to_string();
            let record = question.qtype();
            let asked = (name.clone(), record, query.header().id());
            self.note(asked);
            let reply = (self.replies.lock().unwrap())(&name, record);
            if let Some(answer) = answer(&query, &name, record, reply) {
                let _ = socket.send_to(&answer, peer).await;
            }
        }
    }
}

fn answer(query: &Message<Vec<u8>>, name: &str, record: Rtype, reply: Reply) -> Option<Vec<u8>> {
    let rcode = match &reply {
        Reply::Silence => return None,
        Reply::Error(rcode) => *rcode,
        Reply::AbsentFor(_) => Rcode::NXDOMAIN,
        _ => Rcode::NOERROR,
    };
    let mut answer = MessageBuilder::new_vec().start_answer(query, rcode).expect("it fits");
    answer.header_mut().set_ra(true);
    let full = |name: &str| name.parse::<Name<Vec<u8>>>().expect("a name");
    let ttl = Ttl::from_secs(if name.starts_with("long") { 60 } else { 0 });
    let mut owner = full(name);
    let addresses = match reply {
        Reply::Addresses(addresses) => addresses,
        Reply::Alias(other, addresses) => {
            answer.push((owner, ttl, Cname::new(full(other)))).expect("it fits");
            owner = full(other);
            addresses
        }
        Reply::AbsentFor(seconds) => {
            let (zone, ttl) = (full("test"), Ttl::from_secs(seconds));
            let soa = Soa::new(zone.clone(), zone.clone(), 1.into(), ttl, ttl, ttl, ttl);
            let mut authority = answer.authority();
            authority.push((zone, ttl, soa)).expect("it fits");
            return Some(authority.into_message().into_octets());
        }
        _ => Vec::new(),
    };
    for address in addresses {
        match address {
            IpAddr::V4(ip) if record == Rtype::A => answer.push((&owner, ttl, A::new(ip))),
            IpAddr::V6(ip) if record == Rtype::AAAA => answer.push((&owner, ttl, Aaaa::new(ip))),
            _ => Ok(()),
        }
        .expect("it fits");
    }
    Some(answer.into_message().into_octets())
}

/// Starts `COUNT` name servers at 127.0.0.2, 127.0.0.3, …, all on one port. At first they know no
/// name.
async fn servers<const COUNT: usize>() -> (u16, [Server; COUNT]) {
    let sockets = 'free: loop {
        let mut port = 0;
        let mut sockets = Vec::new();
        for place in 0..u8::try_from(COUNT).expect("a few") {
            let Ok(socket) =
                UdpSocket::bind(SocketAddr::from(([127, 0, 0, 2 + place], port))).await
            else {
                continue 'free;
            };
            port = socket.local_addr().expect("an address").port();
            sockets.push(socket);
        }
        break sockets;
    };
    let port = sockets[0].local_addr().expect("an address").port();
    let servers: Vec<Server> = sockets
        .into_iter()
        .map(|socket| {
            let unknown: Replies = Box::new(|_, _| Reply::Error(Rcode::NXDOMAIN));
            let server = Server { replies: Arc::new(Mutex::new(unknown)), asked: Arc::default() };
            tokio::spawn(server.clone().serve(socket));
            server
        })
        .collect();
    (port, servers.try_into().unwrap_or_else(|_| panic!("as many as sockets")))
}

/// A directory with a test's `hosts` and `resolv.conf`.
struct Etc(tempfile::TempDir);

impl Etc {
    fn new(hosts: &str, resolv_conf: &str) -> Self {
        let etc = Self(tempfile::tempdir().expect("a directory"));
        etc.write("hosts", hosts);
        etc.write("resolv.conf", resolv_conf);
        etc
    }

    fn path(&self, file: &str) -> PathBuf {
        self.0.path().join(file)
    }

    /// Rewrites a file in place, as some editors do.
    fn write(&self, file: &str, text: &str) {
        std::fs::write(self.path(file), text).expect("written");
    }

    /// Replaces a file by renaming another one over it.
    fn replace(&self, file: &str, text: &str) {
        self.write("new", text);
        std::fs::rename(self.path("new"), self.path(file)).expect("renamed");
    }

    fn names(&self, port: u16) -> Names {
        Names::of_files(self.path("hosts"), self.path("resolv.conf"), port)
    }
}

/// Returns `nameserver` lines for the first `count` of [`servers`].
fn nameservers(count: usize) -> String {
    (0..count).map(|place| format!("nameserver 127.0.0.{}\n", 2 + place)).collect()
}

/// Resolves a name, and returns its addresses in order or the error as text.
async fn found_within(names: &Names, host: &str, time: Duration) -> String {
    let endpoint = Endpoint { host: host.to_owned(), port: 80 };
    match names.addresses(&endpoint, Instant::now() + time).await {
        Ok(found) => {
            assert!(found.iter().all(|address| address.port() == 80), "{found:?}");
            found.iter().map(|address| address.ip().to_string()).collect::<Vec<_>>().join(" ")
        }
        Err(NameFault::None(why)) => format!("no: {why}"),
        Err(NameFault::Unknown { why, .. }) => format!("unknown: {why}"),
    }
}

async fn found(names: &Names, host: &str) -> String {
    found_within(names, host, PATIENCE).await
}

/// Polls until the name resolves to `wanted`.
async fn until_found(names: &Names, host: &str, wanted: &str) {
    let mut seen = String::new();
    for _ in 0..200 {
        seen = found(names, host).await;
        if seen == wanted {
            return;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("{host} is {seen}, not {wanted}");
}
