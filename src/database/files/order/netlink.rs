//! Asks Linux for the packets in a queue of its firewall, and for the state of another process's TCP connection.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::os::fd::OwnedFd;

use netlink_packet_core::{
    DefaultMessage, DefaultNla, Emitable as _, NLM_F_ACK, NLM_F_DUMP, NLM_F_REQUEST, NetlinkHeader,
    NetlinkMessage, NetlinkPayload, NlasIterator,
};
use rustix::net::netlink::{NETFILTER, SOCK_DIAG};
use rustix::net::{AddressFamily, Protocol, SocketFlags, SocketType, socket_with};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

use crate::engine::Ports;

/// Linux sends no more at once, unless a larger buffer has been offered.
const DATAGRAM_BYTES: usize = 8_192;

// The messages and attributes of `linux/netfilter/nfnetlink_queue.h`.
const VERDICT: u16 = 0x301;
const CONFIGURE: u16 = 0x302;
const PACKET_HEADER: u16 = 1;
const VERDICT_HEADER: u16 = 2;
const PAYLOAD: u16 = 10;
const WHOLE_LENGTH: u16 = 13;
const COMMAND: u16 = 1;
const PARAMETERS: u16 = 2;
const MASK: u16 = 4;
const FLAGS: u16 = 5;
/// The size of `nfgenmsg`, which precedes the attributes.
const QUEUE_HEADER_BYTES: usize = 4;
/// The headers of IP and TCP fit into this start of a packet.
const COPIED_BYTES: u8 = 128;

// Those of `linux/inet_diag.h`.
const DESCRIBE: u16 = 20;
const TCP_INFO: u16 = 2;
const ESTABLISHED: u32 = 1 << 1;
/// The size of `inet_diag_msg`, and the places in it of `inet_diag_sockid` and of the peer's address.
const DESCRIPTION_BYTES: usize = 72;
const ID_AT: usize = 4;
const PEER_AT: usize = 24;
/// The place of `tcpi_notsent_bytes` in `tcp_info`.
const UNSENT_AT: usize = 144;

fn field<const N: usize>(bytes: &[u8], at: usize) -> Option<[u8; N]> {
    bytes.get(at..)?.first_chunk().copied()
}

/// Returns an attribute of a message whose fixed part has this size.
fn attribute(message: &[u8], fixed: usize, kind: u16) -> Option<&[u8]> {
    let mut all = NlasIterator::new(message.get(fixed..)?).ok()?;
    all.find(|it| it.kind_bare() == kind).map(|it| it.value())
}

fn unreadable() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "Linux has sent an unexpected netlink message")
}

struct Netlink(AsyncFd<OwnedFd>);

impl Netlink {
    fn open(protocol: Protocol) -> io::Result<Self> {
        let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
        let socket = socket_with(AddressFamily::NETLINK, SocketType::RAW, flags, Some(protocol))?;
        #[expect(
            deprecated,
            reason = "the replacement is unsafe because a descriptor may be closed; this one is owned"
        )]
        AsyncFd::with_interest(socket, Interest::READABLE).map(Self)
    }

    fn send(&self, kind: u16, flags: u16, payload: Vec<u8>) -> io::Result<()> {
        let header = NetlinkHeader::new(NLM_F_REQUEST | flags, 0, 0);
        let message = NetlinkMessage::new(header, DefaultMessage::new(kind, payload).into());
        let mut bytes = Vec::new();
        message.emit(&mut bytes).map_err(io::Error::other)?;
        Ok(rustix::io::write(&self.0, &bytes).map(drop)?)
    }

    async fn receive(&self) -> io::Result<Vec<NetlinkPayload<DefaultMessage>>> {
        let mut bytes = vec![0; DATAGRAM_BYTES];
        let read = |socket: &OwnedFd| Ok(rustix::io::read(socket, &mut bytes)?);
        let length = self.0.async_io(Interest::READABLE, read).await?;
        let (mut at, mut all) = (0, Vec::new());
        while at < length {
            let message = NetlinkMessage::deserialize(&bytes[at..length]);
            let (header, payload) = message.map_err(io::Error::other)?.into_parts();
            at += (header.length as usize).next_multiple_of(4);
            all.push(payload);
        }
        Ok(all)
    }

    async fn ask(
        &self,
        kind: u16,
        flags: u16,
        payload: Vec<u8>,
    ) -> io::Result<Vec<DefaultMessage>> {
        self.send(kind, flags, payload)?;
        let mut answers = Vec::new();
        loop {
            for received in self.receive().await? {
                match received {
                    NetlinkPayload::InnerMessage(answer) => answers.push(answer),
                    NetlinkPayload::Error(error) if !error.is_ack() => return Err(error.into()),
                    _ => return Ok(answers),
                }
            }
        }
    }
}

/// A place in the bytes of a TCP connection. It wraps around.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Sequence(u32);

impl Sequence {
    pub(super) const fn plus(self, bytes: u32) -> Self {
        Self(self.0.wrapping_add(bytes))
    }

    pub(super) fn is_within(self, end: Option<Self>) -> bool {
        end.is_some_and(|end| end.0.wrapping_sub(self.0).cast_signed() >= 0)
    }
}

/// A packet of TCP that Linux keeps until it is accepted.
pub(super) struct Packet {
    id: [u8; 4],
    /// The end of its data, if it has any.
    pub(super) end: Option<Sequence>,
}

impl Packet {
    fn of(message: &DefaultMessage) -> io::Result<Self> {
        // Linux does not pad the last attribute.
        let mut bytes = message.payload().to_vec();
        bytes.resize(bytes.len().next_multiple_of(4), 0);
        Self::read(&bytes).ok_or_else(unreadable)
    }

    fn read(message: &[u8]) -> Option<Self> {
        let find = |kind| attribute(message, QUEUE_HEADER_BYTES, kind);
        let start = find(PAYLOAD)?;
        let length = match find(WHOLE_LENGTH) {
            Some(length) => u32::from_be_bytes(field(length, 0)?),
            None => start.len().try_into().ok()?,
        };
        let ip_header = match *start.first()? {
            first if first >> 4 == 4 => (first & 0xf) * 4,
            _ => 40,
        };
        let tcp = start.get(ip_header.into()..)?;
        let data = length.checked_sub(u32::from(ip_header + (tcp.get(12)? >> 4) * 4))?;
        let end = Sequence(u32::from_be_bytes(field(tcp, 4)?)).plus(data);
        Some(Self { id: field(find(PACKET_HEADER)?, 0)?, end: (data > 0).then_some(end) })
    }
}

/// A queue of the firewall. Its packets are dropped with it.
pub(super) struct Queue {
    netlink: Netlink,
    number: u16,
}

impl Queue {
    pub(super) fn open(number: u16) -> io::Result<Self> {
        Ok(Self { netlink: Netlink::open(NETFILTER)?, number })
    }

    /// Returns the packets that have arrived before Linux's answer.
    pub(super) async fn bind(&self) -> io::Result<Vec<Packet>> {
        // With this flag, Linux does not cut large packets up first.
        let whole = libc::NFQA_CFG_F_GSO.to_be_bytes().to_vec();
        let message = self.message(&[
            DefaultNla::new(COMMAND, vec![libc::NFQNL_CFG_CMD_BIND as u8, 0, 0, 0]),
            DefaultNla::new(PARAMETERS, vec![0, 0, 0, COPIED_BYTES, libc::NFQNL_COPY_PACKET as u8]),
            DefaultNla::new(MASK, whole.clone()),
            DefaultNla::new(FLAGS, whole),
        ])?;
        let early = self.netlink.ask(CONFIGURE, NLM_F_ACK, message).await.map_err(|error| {
            io::Error::other(format!("cannot use the firewall's queue {}: {error}", self.number))
        })?;
        early.iter().map(Packet::of).collect()
    }

    fn message(&self, attributes: &[DefaultNla]) -> io::Result<Vec<u8>> {
        let mut bytes = [[0, 0], self.number.to_be_bytes()].concat();
        attributes.emit(&mut bytes).map_err(io::Error::other)?;
        Ok(bytes)
    }

    /// Errors about single packets are left out: Linux has dropped those, and TCP repeats them.
    pub(super) async fn receive(&self) -> io::Result<Vec<Packet>> {
        let received = match self.netlink.receive().await {
            Err(error) if error.raw_os_error() == Some(libc::ENOBUFS) => Vec::new(),
            received => received?,
        };
        let mut packets = Vec::new();
        for payload in received {
            let NetlinkPayload::InnerMessage(message) = payload else { continue };
            packets.push(Packet::of(&message)?);
        }
        Ok(packets)
    }

    pub(super) fn accept(&self, packet: &Packet) -> io::Result<()> {
        let verdict = [libc::NF_ACCEPT.to_be_bytes(), packet.id].concat();
        self.netlink.send(VERDICT, 0, self.message(&[DefaultNla::new(VERDICT_HEADER, verdict)])?)
    }
}

/// A TCP connection of another process.
pub(super) struct Connection {
    pub(super) peer: IpAddr,
    /// The request that names exactly this one.
    request: Vec<u8>,
}

/// Returns an `inet_diag_req_v2`.
fn request(family: u8, id: [u8; 48]) -> Vec<u8> {
    let start = [family, libc::IPPROTO_TCP as u8, 1 << (TCP_INFO - 1), 0];
    [&start[..], &ESTABLISHED.to_ne_bytes(), &id].concat()
}

impl Connection {
    /// If clients on several hosts have the same port, it takes the one at `likely`.
    pub(super) async fn find(ports: Ports, likely: Option<IpAddr>) -> io::Result<Self> {
        let (netlink, mut id, mut all) = (Netlink::open(SOCK_DIAG)?, [0; 48], Vec::new());
        id[..4].copy_from_slice(&[ports.server.to_be_bytes(), ports.client.to_be_bytes()].concat());
        for family in [libc::AF_INET as u8, libc::AF_INET6 as u8] {
            let found = netlink.ask(DESCRIBE, NLM_F_DUMP, request(family, id)).await?;
            all.extend(found.iter().filter_map(|it| Self::read(it.payload())));
        }
        let found = all.into_iter().max_by_key(|it| Some(it.peer) == likely);
        found.ok_or_else(|| io::Error::other("the standby's connection is not on this host"))
    }

    fn read(description: &[u8]) -> Option<Self> {
        let family = *description.first()?;
        let peer = match family.into() {
            libc::AF_INET => Ipv4Addr::from_octets(field(description, PEER_AT)?).into(),
            _ => Ipv6Addr::from_octets(field(description, PEER_AT)?).to_canonical(),
        };
        Some(Self { peer, request: request(family, field(description, ID_AT)?) })
    }

    /// Returns the number of bytes that the process has written, and TCP has not sent. Fails if the connection has ended.
    pub(super) async fn unsent(&self) -> io::Result<u32> {
        let found =
            Netlink::open(SOCK_DIAG)?.ask(DESCRIBE, NLM_F_ACK, self.request.clone()).await?;
        let info =
            found.first().and_then(|it| attribute(it.payload(), DESCRIPTION_BYTES, TCP_INFO));
        let unsent = info.and_then(|it| field(it, UNSENT_AT)).ok_or(io::ErrorKind::NotConnected)?;
        Ok(u32::from_ne_bytes(unsent))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sequence_keeps_its_order_across_the_wrap() {
        let (before, after) = (Sequence(u32::MAX - 1), Sequence(u32::MAX - 1).plus(5));
        assert!(before.is_within(Some(after)) && after.is_within(Some(after)));
        assert!(!after.is_within(Some(before)) && !before.is_within(None));
    }
}
