//! The PROXY protocol, versions 1 and 2: a header at the start of a connection, in which a proxy
//! passes on the client's address. The specification is HAProxy's `proxy-protocol.txt`.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use biplane_model::ProxyProtocol;
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;

use super::limits::PROXY_LINE;

/// The first bytes of a version 2 header.
const SIGNATURE: [u8; 12] = *b"\r\n\r\n\0\r\nQUIT\n";
/// The first bytes of a version 1 header.
const V1_PREFIX: &[u8] = b"PROXY ";
/// Size of a version 2 PROXY header before its addresses, in bytes.
const HEAD: usize = 16;
/// Number of bytes that are read to tell the PROXY versions apart. No header is shorter.
const START: usize = 8;

/// The two ends of the client's original connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Ends {
    /// The client's address.
    pub(super) source: SocketAddr,
    /// The address to which the client connected.
    pub(super) destination: SocketAddr,
}

impl Ends {
    /// Creates the pair, converting IPv4-mapped addresses to IPv4.
    pub(super) fn new(source: SocketAddr, destination: SocketAddr) -> Self {
        let plain =
            |address: SocketAddr| SocketAddr::new(address.ip().to_canonical(), address.port());
        Self { source: plain(source), destination: plain(destination) }
    }
}

/// The reason why no PROXY header could be read.
#[derive(Debug, thiserror::Error)]
pub(super) enum ProxyFault {
    /// The connection starts with something else.
    #[error("it does not begin with a PROXY header")]
    None,
    /// The header is malformed.
    #[error("its PROXY header is broken: {0}")]
    Broken(&'static str),
    /// The connection ended or failed.
    #[error("it ended before its PROXY header was complete")]
    Ended(#[from] io::Error),
    /// The header did not arrive within this time.
    #[error("its PROXY header did not come within {} s", .0.as_secs_f32())]
    Late(Duration),
}

/// Reads exactly the header. Returns `None` if it has no TCP addresses, as for the proxy's own
/// connections or other socket types.
pub(super) async fn read(
    stream: &mut TcpStream,
    time_limit: Duration,
) -> Result<Option<Ends>, ProxyFault> {
    let read = async {
        let mut start = [0; START];
        stream.read_exact(&mut start).await?;
        if start == SIGNATURE[..START] {
            read_v2(stream, &start).await
        } else if start.starts_with(V1_PREFIX) {
            read_v1(stream, &start).await
        } else {
            Err(ProxyFault::None)
        }
    };
    tokio::time::timeout(time_limit, read).await.map_err(|_| ProxyFault::Late(time_limit))?
}

/// Reads a version 1 line. It has no length field, so peek before reading: the bytes after it
/// belong to the client.
async fn read_v1(stream: &mut TcpStream, start: &[u8]) -> Result<Option<Ends>, ProxyFault> {
    let mut line = start.to_vec();
    loop {
        let mut next = [0; PROXY_LINE];
        let room = PROXY_LINE - line.len();
        if room == 0 {
            return Err(ProxyFault::Broken("its line is too long"));
        }
        let seen = stream.peek(&mut next[..room]).await?;
        let end = next[..seen].iter().position(|byte| *byte == b'\n');
        let take = end.map_or(seen, |end| end + 1);
        if take == 0 {
            return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
        }
        stream.read_exact(&mut next[..take]).await?;
        line.extend_from_slice(&next[..take]);
        if end.is_some() {
            return parse_v1(&line).map_err(ProxyFault::Broken);
        }
    }
}

fn parse_v1(line: &[u8]) -> Result<Option<Ends>, &'static str> {
    let text = std::str::from_utf8(line).ok().and_then(|line| line.strip_suffix("\r\n"));
    let mut words = text.ok_or("its line does not end with CR LF")?.split(' ');
    let kind = words.nth(1).ok_or("it names no family")?;
    if kind == "UNKNOWN" {
        return Ok(None);
    }
    let mut address = || match kind {
        "TCP4" => words.next()?.parse::<Ipv4Addr>().ok().map(IpAddr::from),
        "TCP6" => words.next()?.parse::<Ipv6Addr>().ok().map(IpAddr::from),
        _ => None,
    };
    let (Some(source), Some(destination)) = (address(), address()) else {
        return Err("its addresses are not of its family");
    };
    let mut port = || words.next().and_then(port_of).ok_or("it has no port from 0 to 65535");
    let from = port()?;
    let to = port()?;
    match words.next() {
        Some(_) => Err("it has more than two ports"),
        None => Ok(Some(Ends {
            source: SocketAddr::new(source.to_canonical(), from),
            destination: SocketAddr::new(destination.to_canonical(), to),
        })),
    }
}

/// Parses a port that has no sign and no leading zero.
fn port_of(text: &str) -> Option<u16> {
    let plain = text.bytes().all(|byte| byte.is_ascii_digit());
    let plain = plain && (text == "0" || !text.starts_with('0'));
    text.parse().ok().filter(|_| plain)
}

async fn read_v2(stream: &mut TcpStream, start: &[u8]) -> Result<Option<Ends>, ProxyFault> {
    let mut head = [0; HEAD];
    head[..START].copy_from_slice(start);
    stream.read_exact(&mut head[START..]).await?;
    let (family, length) = parse_head(&head).map_err(ProxyFault::Broken)?;
    let mut addresses = [0; Family::LONGEST];
    let addresses = &mut addresses[..family.map_or(0, Family::bytes)];
    let rest = usize::from(length)
        .checked_sub(addresses.len())
        .ok_or(ProxyFault::Broken("it is too short for its addresses"))?;
    stream.read_exact(addresses).await?;
    // Skip the TLVs without buffering them.
    let rest = u64::try_from(rest).unwrap_or(u64::MAX);
    let passed = tokio::io::copy(&mut stream.take(rest), &mut tokio::io::sink()).await?;
    if passed < rest {
        return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
    }
    Ok(family.map(|family| family.ends(addresses)))
}

/// The address family of a version 2 header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Family {
    V4,
    V6,
}

impl Family {
    /// Size of the addresses and ports in a version 2 PROXY header for IPv6, in bytes.
    const LONGEST: usize = 36;

    const fn bytes(self) -> usize {
        match self {
            Self::V4 => 12,
            Self::V6 => Self::LONGEST,
        }
    }

    /// Parses both addresses, followed by both ports.
    fn ends(self, bytes: &[u8]) -> Ends {
        let (addresses, ports) = bytes.split_at(self.bytes() - 4);
        let (source, destination) = addresses.split_at(addresses.len() / 2);
        let address = |bytes: &[u8]| match self {
            Self::V4 => <[u8; 4]>::try_from(bytes).map(IpAddr::from),
            Self::V6 => <[u8; 16]>::try_from(bytes).map(IpAddr::from),
        };
        let end = |bytes, port: &[u8]| {
            // The conversion cannot fail, because the slices have the family's lengths.
            let address = address(bytes).unwrap_or(IpAddr::V6(Ipv6Addr::UNSPECIFIED));
            SocketAddr::new(address.to_canonical(), u16::from_be_bytes([port[0], port[1]]))
        };
        Ends { source: end(source, &ports[..2]), destination: end(destination, &ports[2..]) }
    }
}

/// Returns the address family (`None` unless the header has TCP addresses) and the number of bytes
/// that follow.
fn parse_head(head: &[u8; HEAD]) -> Result<(Option<Family>, u16), &'static str> {
    if !head.starts_with(&SIGNATURE) {
        return Err("its signature is not that of version 2");
    }
    let length = u16::from_be_bytes([head[14], head[15]]);
    let family = match (head[12], head[13]) {
        // LOCAL: the proxy's own connection, such as a health check.
        (0x20, _) => None,
        (0x21, 0x11) => Some(Family::V4),
        (0x21, 0x21) => Some(Family::V6),
        // Unspecified, UDP or Unix sockets.
        (0x21, 0x00 | 0x12 | 0x22 | 0x31 | 0x32) => None,
        (0x21, _) => return Err("it names an unknown address family"),
        _ => return Err("it has an unknown version or command"),
    };
    Ok((family, length))
}

/// Encodes a header for these ends. For `None`, encodes `UNKNOWN` (version 1) or `LOCAL` (version
/// 2).
pub(super) fn header(version: ProxyProtocol, ends: Option<Ends>) -> Vec<u8> {
    let ends = ends.map(|Ends { source, destination }| {
        // If the families differ, write both addresses as IPv6.
        let wide = |end: SocketAddr| match end.ip() {
            IpAddr::V4(ip) if source.is_ipv4() != destination.is_ipv4() => {
                SocketAddr::new(ip.to_ipv6_mapped().into(), end.port())
            }
            ip => SocketAddr::new(ip, end.port()),
        };
        (wide(source), wide(destination))
    });
    match version {
        ProxyProtocol::V1 => header_v1(ends),
        ProxyProtocol::V2 => header_v2(ends),
    }
}

fn header_v1(ends: Option<(SocketAddr, SocketAddr)>) -> Vec<u8> {
    let Some((source, destination)) = ends else { return b"PROXY UNKNOWN\r\n".to_vec() };
    let family = if source.is_ipv4() { "TCP4" } else { "TCP6" };
    let from = source.port();
    let to = destination.port();
    format!("PROXY {family} {} {} {from} {to}\r\n", source.ip(), destination.ip()).into_bytes()
}

fn header_v2(ends: Option<(SocketAddr, SocketAddr)>) -> Vec<u8> {
    let mut bytes = SIGNATURE.to_vec();
    let Some((source, destination)) = ends else {
        bytes.extend([0x20, 0x00, 0, 0]);
        return bytes;
    };
    bytes.extend(if source.is_ipv4() { [0x21, 0x11, 0, 12] } else { [0x21, 0x21, 0, 36] });
    for end in [source, destination] {
        match end.ip() {
            IpAddr::V4(ip) => bytes.extend(ip.octets()),
            IpAddr::V6(ip) => bytes.extend(ip.octets()),
        }
    }
    bytes.extend(source.port().to_be_bytes());
    bytes.extend(destination.port().to_be_bytes());
    bytes
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use tokio::io::AsyncWriteExt as _;
    use tokio::net::TcpListener;

    use super::*;

    const PATIENCE: Duration = Duration::from_secs(10);

    fn ends(source: &str, destination: &str) -> Ends {
        let parse = |text: &str| text.parse().expect("an address");
        Ends { source: parse(source), destination: parse(destination) }
    }

    /// Sends the pieces separately. Returns the parsed header and the bytes that remain for the
    /// plane.
    async fn sent(pieces: &[&[u8]]) -> (Result<Option<Ends>, ProxyFault>, Vec<u8>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address");
        let mut client = TcpStream::connect(address).await.expect("connects");
        client.set_nodelay(true).expect("an option");
        let (mut server, _) = listener.accept().await.expect("a client");
        let read = async {
            let ends = read(&mut server, PATIENCE).await;
            let mut rest = Vec::new();
            if ends.is_ok() {
                server.read_to_end(&mut rest).await.expect("reads");
            }
            (ends, rest)
        };
        let write = async {
            for piece in pieces {
                // The reader may already have refused the connection.
                let _ = client.write_all(piece).await;
                tokio::time::sleep(Duration::from_millis(2)).await;
            }
            let _ = client.shutdown().await;
        };
        tokio::join!(read, write).0
    }

    #[tokio::test]
    async fn both_versions_are_read_without_consuming_client_data() {
        let four = ends("203.0.113.7:51000", "192.0.2.1:443");
        let six = ends("[2001:db8::7]:51000", "[2001:db8::1]:443");
        for version in [ProxyProtocol::V1, ProxyProtocol::V2] {
            for ends in [Some(four), Some(six), None] {
                let header = header(version, ends);
                let whole = [&header[..], b"GET / HTTP/1.1\n"].concat();
                let (read, rest) = sent(&[&whole]).await;
                assert_eq!(read.expect("a header"), ends);
                assert_eq!(rest, b"GET / HTTP/1.1\n");
                let bytes: Vec<&[u8]> = whole.chunks(5).collect();
                assert_eq!(sent(&bytes).await.0.expect("a header"), ends, "in pieces");
            }
        }
    }

    #[tokio::test]
    async fn version_2_tlvs_are_skipped() {
        let client = ends("203.0.113.7:51000", "192.0.2.1:443");
        let mut header = header(ProxyProtocol::V2, Some(client));
        header[14..16].copy_from_slice(&60_012_u16.to_be_bytes());
        header.extend(vec![7; 60_000]);
        header.extend(b"hello");
        let (read, rest) = sent(&[&header]).await;
        assert_eq!((read.expect("a header"), &rest[..]), (Some(client), &b"hello"[..]));
    }

    #[tokio::test]
    async fn malformed_header_is_refused() {
        let long = [b"PROXY TCP4 ".as_slice(), &[b'1'; 200]].concat();
        for (bytes, expected) in [
            (b"GET / HTTP/1.1\r\n\r\n".as_slice(), "does not begin"),
            (b"PROXY TCP4 1.2.3.4 1.2.3.5 1\r\n", "no port"),
            (b"PROXY TCP4 1.2.3.4 1.2.3.5 01 2\r\n", "no port"),
            (b"PROXY TCP4 1.2.3.4 1.2.3.5 +1 2\r\n", "no port"),
            (b"PROXY TCP4 ::1 ::1 1 2\r\n", "not of its family"),
            (b"PROXY TCP4 1.2.3.4 1.2.3.5 1 2 3\r\n", "more than two"),
            (b"PROXY TCP4 1.2.3.4 1.2.3.5 1 2\n", "CR LF"),
            (b"PROXY TC", "ended"),
            (&long, "too long"),
            (b"\r\n\r\n\0\r\nQUIT\n\x31\x11\0\x0c", "version"),
            (b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x04abcd", "too short"),
            (b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0cabcd", "ended"),
        ] {
            let why = sent(&[bytes]).await.0.expect_err("it is broken").to_string();
            assert!(why.contains(expected), "{}: {why}", String::from_utf8_lossy(bytes));
        }
    }

    proptest! {
        #[test]
        fn any_addresses_round_trip(
            source: [u8; 16], destination: [u8; 16], ports: (u16, u16), four: (bool, bool), first: bool,
        ) {
            let address = |bytes: [u8; 16], four: bool, port| {
                let narrow = Ipv4Addr::new(bytes[0], bytes[1], bytes[2], bytes[3]);
                let wide = IpAddr::from(bytes).to_canonical();
                SocketAddr::new(if four { narrow.into() } else { wide }, port)
            };
            let ends = Ends {
                source: address(source, four.0, ports.0),
                destination: address(destination, four.1, ports.1),
            };
            let version = if first { ProxyProtocol::V1 } else { ProxyProtocol::V2 };
            let header = header(version, Some(ends));
            let back = if first {
                prop_assert!(header.len() <= PROXY_LINE);
                parse_v1(&header)
            } else {
                let head = <[u8; HEAD]>::try_from(&header[..HEAD]).expect("so many");
                let (family, length) = parse_head(&head).expect("a head");
                prop_assert_eq!(usize::from(length), header.len() - HEAD);
                Ok(family.map(|family| family.ends(&header[HEAD..])))
            };
            prop_assert_eq!(back, Ok(Some(ends)));
        }

        #[test]
        fn parsing_arbitrary_bytes_never_panics(mut line: Vec<u8>, mut head: [u8; HEAD], known: bool) {
            if known {
                line.splice(..0, *b"PROXY TCP4 ");
                line.extend(b"\r\n");
                head[..SIGNATURE.len()].copy_from_slice(&SIGNATURE);
            }
            let _ = parse_v1(&line);
            let _ = parse_head(&head);
        }
    }
}
