//! Sends one DNS query to one server: over UDP, and over TCP if the response is truncated (RFC
//! 1035, RFC 7766).

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use domain::base::message::Message;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpStream, UdpSocket};
use tokio::time::timeout;

/// A whole DNS message.
pub type Octets = Message<Vec<u8>>;

/// Sends a query until a response arrives. Over UDP it is retransmitted after `again`, then after
/// twice as long, and so on. A UDP response of more than `most` octets is cut off there.
///
/// # Errors
/// Returns socket errors, and [`io::ErrorKind::InvalidData`] if the TCP response does not match the
/// query.
pub async fn exchange(
    server: SocketAddr,
    query: &Octets,
    again: Duration,
    most: u16,
) -> io::Result<Octets> {
    let answer = by_udp(server, query, again, usize::from(most)).await?;
    if answer.header().tc() { by_tcp(server, query).await } else { Ok(answer) }
}

/// Queries over UDP from a new port. Responses from other addresses, or to other queries, are
/// ignored.
async fn by_udp(
    server: SocketAddr,
    query: &Octets,
    mut again: Duration,
    most: usize,
) -> io::Result<Octets> {
    let any: SocketAddr = match server {
        SocketAddr::V4(_) => ([0, 0, 0, 0], 0).into(),
        SocketAddr::V6(_) => ([0_u16; 8], 0).into(),
    };
    let socket = UdpSocket::bind(any).await?;
    socket.connect(server).await?;
    loop {
        socket.send(query.as_slice()).await?;
        match timeout(again, receive(&socket, query, most)).await {
            Ok(answer) => return answer,
            Err(_) => again *= 2,
        }
    }
}

/// Receives the response to `query`, skipping all other messages.
async fn receive(socket: &UdpSocket, query: &Octets, most: usize) -> io::Result<Octets> {
    let mut octets = vec![0; most];
    loop {
        let length = socket.recv(&mut octets).await?;
        let octets = octets.get(..length).unwrap_or_default().to_vec();
        if let Some(answer) = answer_to(query, octets) {
            return Ok(answer);
        }
    }
}

/// Queries over TCP. The length prefix limits the response to 64 KiB.
async fn by_tcp(server: SocketAddr, query: &Octets) -> io::Result<Octets> {
    let mut stream = TcpStream::connect(server).await?;
    let length = u16::try_from(query.as_slice().len()).map_err(io::Error::other)?;
    let framed = [&length.to_be_bytes(), query.as_slice()].concat();
    stream.write_all(&framed).await?;
    let length = stream.read_u16().await?;
    let mut octets = vec![0; usize::from(length)];
    stream.read_exact(&mut octets).await?;
    let other = || {
        io::Error::new(io::ErrorKind::InvalidData, "the answer over TCP does not match the query")
    };
    answer_to(query, octets).ok_or_else(other)
}

/// Returns the message if it is the response to `query`: same id, same question.
fn answer_to(query: &Octets, octets: Vec<u8>) -> Option<Octets> {
    let answer = Message::from_octets(octets).ok()?;
    answer.is_answer(query).then_some(answer)
}
