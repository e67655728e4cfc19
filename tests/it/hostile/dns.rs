//! Tests the DNS port with truncated messages, wrong counts and lengths, compression loops and
//! floods.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, UdpSocket};
use std::time::Duration;

use super::health::ResourceBaseline;
use super::wire::{ATTACKER, IO_TIMEOUT, connect, idle, noise};
use crate::process::until;
use crate::world::{EAST, LIMIT, World};

/// The expected reaction to a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ExpectedReply {
    Silence,
    /// Any of these response codes.
    Code(&'static [u8]),
    /// Either no response, or this response code.
    AtMost(u8),
}

/// A message without a response for this time counts as ignored.
const SILENCE: Duration = Duration::from_millis(500);

const FORMERR: u8 = 1;
const NOTIMP: u8 = 4;
const REFUSED: u8 = 5;

/// Builds a DNS message from the header fields and the bytes that follow the header.
fn message(flags: u16, counts: [u16; 4], rest: &[u8]) -> Vec<u8> {
    let mut bytes = 0x4242_u16.to_be_bytes().to_vec();
    bytes.extend(flags.to_be_bytes());
    bytes.extend(counts.iter().flat_map(|count| count.to_be_bytes()));
    bytes.extend(rest);
    bytes
}

/// Builds a question for `shop.world.test` with this type and class.
fn question(kind: u16, class: u16) -> Vec<u8> {
    let mut bytes = b"\x04shop\x05world\x04test\x00".to_vec();
    bytes.extend(kind.to_be_bytes());
    bytes.extend(class.to_be_bytes());
    bytes
}

fn good() -> Vec<u8> {
    message(0, [1, 0, 0, 0], &question(1, 1))
}

fn table() -> Vec<(&'static str, Vec<u8>, ExpectedReply)> {
    let one = [1, 0, 0, 0];
    let opt = |version: u8, len: u16| {
        let mut bytes = question(1, 1);
        bytes.extend([0, 0, 41, 16, 0, 0, version, 0, 0]);
        bytes.extend(len.to_be_bytes());
        bytes
    };
    let mut long_name = [b"\x3f".as_slice(), &[b'a'; 63]].concat().repeat(5);
    long_name.extend([0, 0, 1, 0, 1]);
    vec![
        ("nothing", Vec::new(), ExpectedReply::Silence),
        ("half a header", good()[..11].to_vec(), ExpectedReply::Silence),
        ("an answer", message(0x8000, one, &question(1, 1)), ExpectedReply::Silence),
        ("an answer that refuses", message(0x8005, one, &question(1, 1)), ExpectedReply::Silence),
        ("no question", message(0, [0; 4], &[]), ExpectedReply::Code(&[FORMERR])),
        (
            "two questions",
            message(0, [2, 0, 0, 0], &question(1, 1).repeat(2)),
            ExpectedReply::Code(&[FORMERR]),
        ),
        (
            "counts that lie",
            message(0, [u16::MAX; 4], &question(1, 1)),
            ExpectedReply::Code(&[FORMERR]),
        ),
        (
            "a question cut off",
            message(0, one, &question(1, 1)[..9]),
            ExpectedReply::AtMost(FORMERR),
        ),
        (
            "a name that points at itself",
            message(0, one, &[0xc0, 12, 0, 1, 0, 1]),
            ExpectedReply::AtMost(FORMERR),
        ),
        (
            "names that point at each other",
            message(0, one, &[0xc0, 14, 0xc0, 12, 0, 1, 0, 1]),
            ExpectedReply::AtMost(FORMERR),
        ),
        (
            "a pointer beyond the end",
            message(0, one, &[0xff, 0xff, 0, 1, 0, 1]),
            ExpectedReply::AtMost(FORMERR),
        ),
        (
            "a label of an unknown kind",
            message(0, one, &[0x40, 0, 0, 1, 0, 1]),
            ExpectedReply::AtMost(FORMERR),
        ),
        ("a name of 320 octets", message(0, one, &long_name), ExpectedReply::AtMost(FORMERR)),
        (
            "an update",
            message(0x2800, one, &question(6, 1)),
            ExpectedReply::Code(&[NOTIMP, REFUSED]),
        ),
        (
            "a notify",
            message(0x2000, one, &question(6, 1)),
            ExpectedReply::Code(&[NOTIMP, REFUSED]),
        ),
        ("a status", message(0x1000, one, &question(1, 1)), ExpectedReply::Code(&[NOTIMP])),
        ("class CHAOS", message(0, one, &question(16, 3)), ExpectedReply::Code(&[REFUSED, NOTIMP])),
        (
            "a transfer over UDP",
            message(0, one, &question(252, 1)),
            ExpectedReply::Code(&[FORMERR, NOTIMP, REFUSED]),
        ),
        ("EDNS version 7", message(0, [1, 0, 0, 1], &opt(7, 0)), ExpectedReply::Code(&[0])),
        (
            "EDNS options that are not there",
            message(0, [1, 0, 0, 1], &opt(0, 400)),
            ExpectedReply::AtMost(FORMERR),
        ),
        (
            "a question and 4,000 octets more",
            [good(), vec![7; 4_000]].concat(),
            ExpectedReply::AtMost(FORMERR),
        ),
        ("60,000 octets", [good(), vec![0; 60_000]].concat(), ExpectedReply::AtMost(FORMERR)),
    ]
}

fn udp(to: SocketAddr) -> UdpSocket {
    let socket = UdpSocket::bind((ATTACKER, 0)).unwrap();
    socket.connect(to).unwrap();
    socket
}

/// Sends a message over UDP, and returns the response code if there is a response.
fn ask_udp(to: SocketAddr, bytes: &[u8], timeout: Duration) -> Option<u8> {
    let socket = udp(to);
    socket.set_read_timeout(Some(timeout)).unwrap();
    socket.send(bytes).unwrap();
    let mut answer = [0; 4096];
    let len = socket.recv(&mut answer).ok()?;
    assert!(len >= 12 && answer[..2] == bytes[..2] && answer[2] & 0x80 != 0, "not an answer");
    assert!(len <= 1232, "{len} octets over UDP");
    Some(answer[3] & 0x0f)
}

fn check(what: &str, got: Option<u8>, due: ExpectedReply) {
    let fits = match (due, got) {
        (ExpectedReply::Silence | ExpectedReply::AtMost(_), None) => true,
        (ExpectedReply::Code(codes), Some(code)) => codes.contains(&code),
        (ExpectedReply::AtMost(most), Some(code)) => code == most,
        _ => false,
    };
    assert!(fits, "{what}: {got:?}, due: {due:?}");
}

/// Sends a message over a new TCP connection, and returns the response code. Returns `None` if
/// there is no response.
fn ask_tcp(to: SocketAddr, bytes: &[u8], timeout: Duration) -> Option<u8> {
    let mut stream = connect(to).ok()?;
    let length = u16::try_from(bytes.len()).ok()?;
    stream.write_all(&[&length.to_be_bytes(), bytes].concat()).ok()?;
    let mut head = [0; 2];
    stream.set_read_timeout(Some(timeout)).unwrap();
    stream.read_exact(&mut head).ok()?;
    let mut answer = vec![0; u16::from_be_bytes(head).into()];
    stream.read_exact(&mut answer).ok()?;
    Some(answer[3] & 0x0f)
}

fn answers(to: SocketAddr) {
    until(LIMIT, || {
        ask_udp(to, &good(), SILENCE)
            .filter(|code| *code == 0)
            .ok_or_else(|| "no answer over UDP".to_owned())
    });
    until(LIMIT, || {
        ask_tcp(to, &good(), SILENCE)
            .filter(|code| *code == 0)
            .ok_or_else(|| "no answer over TCP".to_owned())
    });
}

#[test]
fn hostile_queries_get_error_code_or_silence_and_leak_nothing() {
    let mut world = World::steady();
    let to = world.dns(0);
    let before = ResourceBaseline::of(world.node(0));
    answers(to);
    for (what, bytes, due) in table() {
        // A response that is due may be slow on a busy machine.
        let timeout = if matches!(due, ExpectedReply::Code(_)) { IO_TIMEOUT } else { SILENCE };
        check(what, ask_udp(to, &bytes, timeout), due);
        if bytes.len() >= 12 {
            let over_tcp = ask_tcp(to, &bytes, timeout);
            // Skip oversized messages and zone transfers, which may be valid over TCP.
            if bytes.len() < 512 && due != ExpectedReply::Code(&[FORMERR, NOTIMP, REFUSED]) {
                check(&format!("{what}, over TCP"), over_tcp, due);
            }
        }
    }
    let socket = udp(to);
    for seed in 0..20_000 {
        let len = usize::try_from(seed % 600).expect("small");
        let mut bytes = if seed % 2 == 0 { good() } else { Vec::new() };
        bytes.extend(noise(seed, len));
        socket.send(&bytes).unwrap();
    }
    answers(to);
    lying_lengths(to);
    pipelined(to);
    // Exceed the connection limit per address. The excess is closed, and other addresses are still
    // served.
    let flood = idle(to, 300);
    assert_eq!(world.by_dns(0).is(EAST), Ok(()));
    drop(flood);
    answers(to);
    before.assert_recovered(world.node_mut(0));
    world.wait_until_healthy(EAST);
}

/// Sends TCP length prefixes that do not match the data.
fn lying_lengths(to: SocketAddr) {
    for bytes in
        [&[0, 0][..], &[0, 0, 0, 0, 0, 0], &[0xff, 0xff], &[0xff, 0xff, 1, 2, 3], &[0, 40, 1], &[0]]
    {
        let mut stream = connect(to).unwrap();
        stream.write_all(bytes).unwrap();
        stream.shutdown(std::net::Shutdown::Write).unwrap();
        let mut rest = Vec::new();
        let _ = stream.read_to_end(&mut rest);
        assert!(rest.len() < 600, "{bytes:?}: {rest:?}");
    }
}

/// Sends many queries on one connection before reading any response (RFC 7766, section 6.2.1.1).
fn pipelined(to: SocketAddr) {
    let length = u16::try_from(good().len()).expect("short");
    let one = [&length.to_be_bytes()[..], &good()].concat();
    let mut stream = connect(to).unwrap();
    stream.write_all(&one.repeat(200)).unwrap();
    for _ in 0..200 {
        let mut head = [0; 2];
        stream.read_exact(&mut head).unwrap();
        let mut answer = vec![0; u16::from_be_bytes(head).into()];
        stream.read_exact(&mut answer).unwrap();
        assert_eq!(answer[3] & 0x0f, 0);
    }
}

/// Builds an IXFR request for `world.test` whose TSIG record has the right key name but a wrong
/// signature.
fn forged_transfer() -> Vec<u8> {
    let question = b"\x05world\x04test\x00\x00\xfb\x00\x01";
    let soa = [b"\xc0\x0c\x00\x06\x00\x01\0\0\0\0\x00\x16".as_slice(), &[0; 22]].concat();
    let head = b"\x03key\x00\x00\xfa\x00\xff\0\0\0\0\x00\x3d\x0bhmac-sha256\x00\0\0\0\0\0\0\x01\x2c\x00\x20";
    let tsig = [head.as_slice(), &[7; 32], b"\x42\x42\0\0\0\0"].concat();
    message(0, [1, 0, 1, 1], &[question.as_slice(), &soa, &tsig].concat())
}

#[test]
fn forged_and_damaged_transfer_requests_get_no_zone() {
    const NOTAUTH: u8 = 9;
    let mut world = World::steady_prepared(&[], |world| {
        std::fs::write(world.file("a/key"), format!("key:{}", "A".repeat(44))).unwrap();
        let file = std::fs::File::options().append(true).open(world.file("a/controller.toml"));
        file.unwrap().write_all(b"[secondaries.one]\nkey = 'key'\n").unwrap();
    });
    let (to, forged) = (world.dns(0), forged_transfer());
    let before = ResourceBaseline::of(world.node(0));
    let whole = message(0, [1, 0, 0, 0], b"\x05world\x04test\x00\x00\xfc\x00\x01");
    for ask in [ask_udp, ask_tcp] {
        assert_eq!(until(LIMIT, || ask(to, &forged, SILENCE).ok_or_else(String::new)), NOTAUTH);
        assert_eq!(until(LIMIT, || ask(to, &whole, SILENCE).ok_or_else(String::new)), REFUSED);
    }
    // Corrupt only the bytes after the question, so that each message remains a transfer request.
    for at in 28..forged.len() {
        for octet in [0, 0xc0, 0xff] {
            let mut damaged = forged.clone();
            damaged[at] = octet;
            for bytes in [&damaged[..], &damaged[..=at]] {
                assert_ne!(ask_tcp(to, bytes, SILENCE), Some(0), "{bytes:?}");
                assert_ne!(ask_udp(to, bytes, SILENCE), Some(0), "{bytes:?}");
            }
        }
    }
    answers(to);
    before.assert_recovered(world.node_mut(0));
}
