//! A UDP socket that receives and sends in batches, and responds from the address that was queried.
//!
//! On a socket bound to `0.0.0.0` or `[::]`, a response would leave from the address that the
//! routing table prefers, and resolvers drop it if that is not the one they queried (RFC 2181,
//! section 4.1). So each message is received with its destination, which becomes the source of the
//! response: `IP_PKTINFO` and `IPV6_RECVPKTINFO`. `nix` has safe wrappers for these and for
//! `recvmmsg`; the standard library, `socket2` and `rustix` do not.

use std::io::{self, IoSlice, IoSliceMut};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};
use std::os::fd::AsRawFd as _;

use nix::errno::Errno;
use nix::libc::{in_addr, in_pktinfo, in6_addr, in6_pktinfo};
use nix::sys::socket::{
    ControlMessage, ControlMessageOwned, MsgFlags, MultiHeaders, SockaddrStorage, recvfrom,
    recvmmsg, sendmmsg, sendto, setsockopt, sockopt,
};

use super::limits::{BATCH, MAX_QUERY, SINGLES};

/// A bound UDP socket.
#[derive(Debug)]
pub(super) struct Socket {
    socket: UdpSocket,
    /// The wildcard address (`0.0.0.0` or `[::]`) if the socket is bound to one, or else `None`.
    any: Option<IpAddr>,
}

impl Socket {
    pub(super) fn new(socket: UdpSocket) -> io::Result<Self> {
        let any = Some(socket.local_addr()?.ip()).filter(IpAddr::is_unspecified);
        match any {
            Some(IpAddr::V4(_)) => setsockopt(&socket, sockopt::Ipv4PacketInfo, &true)?,
            Some(IpAddr::V6(_)) => setsockopt(&socket, sockopt::Ipv6RecvPacketInfo, &true)?,
            None => {}
        }
        Ok(Self { socket, any })
    }

    /// Allocates the buffers for the thread that serves this socket.
    pub(super) fn batch(&self) -> Batch<'_> {
        let control = || match self.any? {
            IpAddr::V4(_) => Some(nix::cmsg_space!(in_pktinfo)),
            IpAddr::V6(_) => Some(nix::cmsg_space!(in6_pktinfo)),
        };
        Batch {
            socket: self,
            receiving: MultiHeaders::preallocate(BATCH, control()),
            sending: MultiHeaders::preallocate(BATCH, control()),
            queries: vec![[0; MAX_QUERY]; BATCH],
            received: Vec::with_capacity(BATCH),
            answers: vec![Vec::new(); BATCH],
            peers: Vec::with_capacity(BATCH),
            sources: Vec::with_capacity(BATCH),
            singles: 0,
        }
    }
}

/// The messages that one system call has received, and their responses.
pub(super) struct Batch<'a> {
    socket: &'a Socket,
    receiving: MultiHeaders<SockaddrStorage>,
    sending: MultiHeaders<SockaddrStorage>,
    queries: Vec<[u8; MAX_QUERY]>,
    /// For each query: its length, its sender and its local destination address.
    received: Vec<(usize, Option<SockaddrStorage>, Option<IpAddr>)>,
    answers: Vec<Vec<u8>>,
    /// For each response, its destination; `sources` has its source address.
    peers: Vec<Option<SockaddrStorage>>,
    sources: Vec<Option<IpAddr>>,
    /// The number of messages to receive one by one before trying a batch again.
    singles: u8,
}

impl Batch<'_> {
    /// Waits up to the socket's timeout for one message, and also receives those queued behind it.
    pub(super) fn receive(&mut self) -> io::Result<()> {
        let Socket { socket, any } = self.socket;
        self.received.clear();
        if self.singles > 0 {
            self.singles -= 1;
            let (length, peer) = recvfrom(socket.as_raw_fd(), &mut self.queries[0])?;
            self.received.push((length, peer, None));
            return Ok(());
        }
        let mut buffers = self.queries.iter_mut();
        let mut buffers: [[IoSliceMut<'_>; 1]; BATCH] =
            std::array::from_fn(|_| [IoSliceMut::new(buffers.next().map_or(&mut [], |it| it))]);
        let flags = MsgFlags::MSG_WAITFORONE;
        for message in recvmmsg(socket.as_raw_fd(), &mut self.receiving, &mut buffers, flags, None)?
        {
            let from_control = || message.cmsgs().ok()?.find_map(|control| destination(&control));
            self.received.push((
                message.bytes,
                message.address,
                any.map(|any| from_control().unwrap_or(any)),
            ));
        }
        if any.is_none() && self.received.len() == 1 {
            self.singles = SINGLES;
        }
        Ok(())
    }

    /// Calls `reply` with each message and its sender. `reply` writes the response, and returns
    /// whether there is one.
    pub(super) fn answer(&mut self, mut reply: impl FnMut(&[u8], IpAddr, &mut Vec<u8>) -> bool) {
        self.peers.clear();
        self.sources.clear();
        for (query, (length, peer, at)) in self.queries.iter().zip(&self.received) {
            let Some(asker) = peer.as_ref().and_then(address) else { continue };
            if reply(&query[..MAX_QUERY.min(*length)], asker, &mut self.answers[self.peers.len()]) {
                self.peers.push(*peer);
                self.sources.push(*at);
            }
        }
    }

    /// Sends the responses. A failed send is reported to `failed`, and does not stop the others.
    pub(super) fn send(&mut self, mut failed: impl FnMut(io::Error)) {
        let socket = self.socket.socket.as_raw_fd();
        let flags = MsgFlags::empty();
        if let ([Some(peer)], None) = (&self.peers[..], self.socket.any) {
            if let Err(error) = sendto(socket, &self.answers[0], peer, flags) {
                failed(error.into());
            }
            return;
        }
        let answers: [[IoSlice<'_>; 1]; BATCH] =
            std::array::from_fn(|at| [IoSlice::new(&self.answers[at])]);
        let mut next = 0;
        while let Some(source) = self.sources.get(next) {
            // All messages of one `sendmmsg` call share a source address.
            let end = next + self.sources[next..].iter().take_while(|it| *it == source).count();
            let (four, six);
            let control = match source {
                None => None,
                Some(IpAddr::V4(ip)) => {
                    let ipi_spec_dst = in_addr { s_addr: ip.to_bits().to_be() };
                    let ipi_addr = in_addr { s_addr: 0 };
                    four = in_pktinfo { ipi_ifindex: 0, ipi_spec_dst, ipi_addr };
                    Some(ControlMessage::Ipv4PacketInfo(&four))
                }
                Some(IpAddr::V6(ip)) => {
                    six = in6_pktinfo {
                        ipi6_addr: in6_addr { s6_addr: ip.octets() },
                        ipi6_ifindex: 0,
                    };
                    Some(ControlMessage::Ipv6PacketInfo(&six))
                }
            };
            let peers = &self.peers[next..end];
            match sendmmsg(
                socket,
                &mut self.sending,
                &answers[next..end],
                peers,
                control.as_slice(),
                flags,
            ) {
                Ok(sent) => next += sent.count().max(1),
                Err(Errno::EINTR) => {}
                Err(error) => {
                    failed(error.into());
                    next += 1;
                }
            }
        }
    }
}

fn destination(control: &ControlMessageOwned) -> Option<IpAddr> {
    match control {
        ControlMessageOwned::Ipv4PacketInfo(info) => {
            Some(Ipv4Addr::from_bits(u32::from_be(info.ipi_addr.s_addr)).into())
        }
        ControlMessageOwned::Ipv6PacketInfo(info) => {
            Some(Ipv6Addr::from(info.ipi6_addr.s6_addr).into())
        }
        _ => None,
    }
}

/// Returns a peer's IP address. An IPv4 client of a dual-stack socket (`::ffff:a.b.c.d`) is
/// converted back to IPv4.
fn address(peer: &SockaddrStorage) -> Option<IpAddr> {
    let four = peer.as_sockaddr_in().map(|it| it.ip().into());
    four.or_else(|| Some(peer.as_sockaddr_in6()?.ip().to_canonical()))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Sends each `(address, text)` of `asked` to an echo server bound to `listen`. All are sent
    /// before the server reads any, so that they arrive in batches. Returns each echo with its
    /// source address.
    fn echoed(listen: &str, from: &str, asked: &[(&str, &str)]) -> Vec<String> {
        let bound = UdpSocket::bind((listen, 0)).unwrap();
        let port = bound.local_addr().unwrap().port();
        let server = Socket::new(bound).unwrap();
        let client = UdpSocket::bind((from, 0)).unwrap();
        client.set_read_timeout(Some(Duration::from_secs(10))).unwrap();
        for (at, text) in asked {
            client.send_to(text.as_bytes(), (*at, port)).unwrap();
        }
        let mut batch = server.batch();
        let mut seen = 0;
        let mut echoes = 0;
        while seen < asked.len() {
            batch.receive().unwrap();
            batch.answer(|query, asker, out| {
                assert_eq!(asker.to_string(), from);
                *out = if query == b"too long" { vec![0; 70_000] } else { query.to_vec() };
                (seen, echoes) = (seen + 1, echoes + usize::from(query != b"dropped"));
                query != b"dropped"
            });
            batch.send(|_| echoes -= 1);
        }
        let echo = |_| {
            let mut text = [0; 16];
            let (length, source) = client.recv_from(&mut text).unwrap();
            format!("{} {}", source.ip(), String::from_utf8_lossy(&text[..length]))
        };
        (0..echoes).map(echo).collect()
    }

    #[test]
    fn response_comes_from_queried_address() {
        let eight = "127.0.0.8";
        let nine = "127.0.0.9";
        let asked = [(nine, "a"), (nine, "b"), (eight, "c"), (nine, "")];
        let answers = ["127.0.0.9 a", "127.0.0.9 b", "127.0.0.8 c", "127.0.0.9 "];
        assert_eq!(echoed("0.0.0.0", "127.0.0.1", &asked), answers);
        assert_eq!(echoed(nine, "127.0.0.1", &asked[..2]), answers[..2]);
        if UdpSocket::bind("[::1]:0").is_ok() {
            assert_eq!(echoed("::", "::1", &[("::1", "a")]), ["::1 a"]);
            assert_eq!(echoed("::", "127.0.0.1", &asked), answers);
        }
    }

    #[test]
    fn dropped_or_failed_response_does_not_lose_others_across_batches() {
        let texts = ["a", "dropped", "b", "too long", "c"].repeat(BATCH / 4);
        let asked: Vec<_> = texts.into_iter().map(|text| ("127.0.0.9", text)).collect();
        let answers = ["127.0.0.9 a", "127.0.0.9 b", "127.0.0.9 c"].repeat(BATCH / 4);
        assert_eq!(echoed("0.0.0.0", "127.0.0.1", &asked), answers);
    }

    #[test]
    fn receive_blocks_until_socket_timeout() {
        let bound = UdpSocket::bind("0.0.0.0:0").unwrap();
        bound.set_read_timeout(Some(Duration::from_millis(50))).unwrap();
        let server = Socket::new(bound).unwrap();
        let began = std::time::Instant::now();
        let error = server.batch().receive().unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::WouldBlock);
        assert!(began.elapsed() >= Duration::from_millis(40), "it would turn in a busy loop");
    }
}
