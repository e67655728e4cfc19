//! Tries the way between hosts, at the ports that Biplane will use. All hosts do this at the same time.

use std::collections::BTreeSet;
use std::fmt;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

const LONGEST: Duration = Duration::from_secs(8);
const EVERY: Duration = Duration::from_millis(100);
/// A peer whose answer was lost asks again within this time.
const LINGER: Duration = Duration::from_millis(400);
const QUESTION: &[u8] = b"biplane?";
const ANSWER: &[u8] = b"biplane!";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Transport {
    Tcp,
    Udp,
}

impl fmt::Display for Transport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if *self == Self::Tcp { "TCP" } else { "UDP" })
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Probe {
    pub(super) transport: Transport,
    /// Where this host answers. With port 0, it only asks.
    pub(super) listen: SocketAddr,
    pub(super) peers: Vec<SocketAddr>,
    /// The number of addresses from which it expects a visit.
    pub(super) visitors: usize,
}

/// Returns a port on all addresses of the same family as `like`.
pub(super) fn on_all_addresses(like: IpAddr, port: u16) -> SocketAddr {
    match like {
        IpAddr::V4(_) => (Ipv4Addr::UNSPECIFIED, port).into(),
        IpAddr::V6(_) => (Ipv6Addr::UNSPECIFIED, port).into(),
    }
}

impl Probe {
    /// Returns the peers that have not answered.
    pub(super) fn run(&self) -> io::Result<Vec<SocketAddr>> {
        let deadline = Instant::now() + LONGEST;
        let result = match self.transport {
            Transport::Tcp => self.by_tcp(deadline),
            Transport::Udp => self.by_udp(deadline),
        };
        result.map_err(|it| io::Error::other(format!("cannot listen at {}: {it}", self.listen)))
    }

    fn by_tcp(&self, deadline: Instant) -> io::Result<Vec<SocketAddr>> {
        let listener = TcpListener::bind(self.listen)?;
        listener.set_nonblocking(true)?;
        Ok(scope(|scope| {
            let ask = |peer: &SocketAddr| {
                let peer = *peer;
                scope.spawn(move || (!accepts(peer, deadline)).then_some(peer))
            };
            let asking = Vec::from_iter(self.peers.iter().map(ask));
            let mut visitors = BTreeSet::new();
            while visitors.len() < self.visitors && Instant::now() < deadline {
                match listener.accept() {
                    Ok((_, from)) => drop(visitors.insert(from.ip())),
                    Err(_) => sleep(EVERY / 4),
                }
            }
            // A stranger's visit counts too, so the expected one may still come.
            sleep(LINGER);
            asking.into_iter().filter_map(|it| it.join().expect("it cannot panic")).collect()
        }))
    }

    fn by_udp(&self, mut deadline: Instant) -> io::Result<Vec<SocketAddr>> {
        let socket = UdpSocket::bind(self.listen)?;
        socket.set_read_timeout(Some(EVERY))?;
        let (mut silent, mut visitors) = (self.peers.clone(), BTreeSet::new());
        let (mut ask_at, mut datagram) = (Instant::now(), [0; 16]);
        while Instant::now() < deadline {
            if Instant::now() >= ask_at {
                ask_at = Instant::now() + EVERY;
                // A packet that a firewall refuses leaves its peer among the silent ones.
                silent.iter().for_each(|peer| drop(socket.send_to(QUESTION, peer)));
            }
            if let Ok((length, from)) = socket.recv_from(&mut datagram) {
                if datagram[..length] == *QUESTION && socket.send_to(ANSWER, from).is_ok() {
                    visitors.insert(from.ip());
                }
                silent.retain(|peer| datagram[..length] != *ANSWER || *peer != from);
            }
            if silent.is_empty() && visitors.len() >= self.visitors {
                deadline = deadline.min(Instant::now() + LINGER);
            }
        }
        Ok(silent)
    }
}

fn accepts(peer: SocketAddr, deadline: Instant) -> bool {
    while Instant::now() < deadline {
        if TcpStream::connect_timeout(&peer, Duration::from_secs(2)).is_ok() {
            return true;
        }
        sleep(EVERY);
    }
    false
}
