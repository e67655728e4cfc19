//! The socket of a connection to a plane.

use std::io;
use std::net::IpAddr;
use std::os::fd::AsFd;
use std::time::Duration;

use biplane_edge::names::{self, NameFault, Names, Unconnected};
use biplane_kernel::domain::Endpoint;
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::{Instant, timeout_at};

use super::limits;

/// Connects before `deadline`. The caller must write at once, or call [`complete_handshake`]: the last packet of the handshake may
/// wait for the first bytes.
pub(super) async fn connect(
    names: &Names,
    endpoint: &Endpoint,
    deadline: Instant,
) -> Result<TcpStream, Unconnected> {
    let stream = if let Some(ip @ IpAddr::V4(_)) = endpoint.ip() {
        let socket = TcpSocket::new_v4()?;
        let _ = socket2::SockRef::from(&socket).set_tcp_quickack(false);
        let connected = timeout_at(deadline, socket.connect((ip, endpoint.port).into())).await;
        connected.map_err(io::Error::from)??
    } else {
        Box::pin(resolve_and_connect(names, endpoint, deadline)).await?
    };
    // Where the system refuses, the connection still carries.
    let _ = stream.set_nodelay(true);
    Ok(stream)
}

/// Where name servers say that the plane's name is gone, users are still taken to where it was.
async fn resolve_and_connect(
    names: &Names,
    endpoint: &Endpoint,
    deadline: Instant,
) -> Result<TcpStream, Unconnected> {
    let addresses = match names.addresses(endpoint, deadline).await {
        Err(gone @ NameFault::None(_)) => names.last_addresses(endpoint).ok_or(gone)?,
        found => found?,
    };
    Ok(names::connect(&addresses, deadline).await?)
}

/// Sends the last packet of the handshake now. A server that speaks first would otherwise wait for up to 200 ms.
pub(super) fn complete_handshake(stream: &TcpStream) {
    let _ = socket2::SockRef::from(stream).set_tcp_quickack(true);
}

/// What was written and not yet sent outlives a lease: little of it, and none where this process is killed.
pub(super) fn keep_little(stream: &TcpStream) {
    // Where the system refuses, more may be under way.
    let socket = socket2::SockRef::from(stream);
    let _ = socket.set_send_buffer_size(limits::COPY_BYTES);
    let _ = socket.set_linger(Some(Duration::ZERO));
}

/// Both sides have said all: what is not yet sent still is.
pub(super) fn keep_the_rest(stream: &TcpStream) {
    let _ = socket2::SockRef::from(stream).set_linger(None);
}

/// No delay, and dead peers are noticed. The connections of a listening socket inherit both.
pub(super) fn settle(socket: &impl AsFd) {
    let _ = socket2::SockRef::from(socket).set_tcp_nodelay(true);
    keep_alive(socket);
}

/// Makes the system notice a dead peer. Where it refuses, the connection still carries.
///
/// `TCP_USER_TIMEOUT` stays unset. It would end a connection whose peer answers window probes but reads nothing for that long
/// (RFC 9293, 3.8.6.1), and after one lost keepalive, whatever their number (RFC 9293, 3.8.4).
pub(super) fn keep_alive(socket: &impl AsFd) {
    let alive = socket2::TcpKeepalive::new()
        .with_time(limits::KEEP_ALIVE)
        .with_interval(limits::KEEP_ALIVE_EVERY)
        .with_retries(limits::KEEP_ALIVE_LOST);
    let _ = socket2::SockRef::from(socket).set_tcp_keepalive(&alive);
}

/// Closes with a reset, so that nobody takes what has come so far for the whole.
pub(super) fn abort(stream: TcpStream) {
    reset_at_close(&stream);
    drop(stream);
}

/// Makes the coming close a reset. A socket that does not take the option is closed the ordinary way.
pub(super) fn reset_at_close(stream: &TcpStream) {
    let _ = socket2::SockRef::from(stream).set_linger(Some(Duration::ZERO));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_slow_reader_and_a_lost_keepalive_end_no_connection() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address");
        settle(&listener);
        let _client = TcpStream::connect(address).await.expect("connects");
        let (stream, _) = listener.accept().await.expect("accepts");
        assert!(stream.nodelay().expect("it tells that"), "options are inherited");
        let socket = socket2::SockRef::from(&stream);
        assert_eq!(socket.tcp_user_timeout().expect("Linux tells it"), None);
        assert!(socket.keepalive().expect("it tells that"), "dead peers are noticed");
        assert_eq!(socket.tcp_keepalive_time().expect("and that"), limits::KEEP_ALIVE);
        assert!(socket.tcp_keepalive_retries().expect("and that") > 1);
    }
}
