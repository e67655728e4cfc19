//! Connects to planes and sets socket options.

use std::io;
use std::net::IpAddr;
use std::os::fd::AsFd;
use std::time::Duration;

use biplane_model::Endpoint;
use biplane_net::names::{self, NameFault, Names, Unconnected};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::{Instant, timeout_at};

use super::limits;

/// Connects before `deadline`. The caller must write at once or call [`complete_handshake`],
/// because the handshake's final ACK may be delayed until the first write.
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
    // The connection still works without this option.
    let _ = stream.set_nodelay(true);
    Ok(stream)
}

/// Resolves and connects. If the name servers report that the plane's name does not exist, uses its
/// last known addresses.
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

/// Sends the handshake's final ACK immediately. A server that speaks first would otherwise wait for
/// up to 200 ms.
pub(super) fn complete_handshake(stream: &TcpStream) {
    let _ = socket2::SockRef::from(stream).set_tcp_quickack(true);
}

/// Limits the unsent data that can outlive a lease: shrinks the send buffer, and discards its
/// content if the socket closes or the process is killed.
pub(super) fn limit_unsent_data(stream: &TcpStream) {
    // Without these options, more data may be in flight.
    let socket = socket2::SockRef::from(stream);
    let _ = socket.set_send_buffer_size(limits::COPY_BYTES);
    let _ = socket.set_linger(Some(Duration::ZERO));
}

/// Restores the normal close after both sides have finished, so that unsent data is still
/// delivered.
pub(super) fn flush_on_close(stream: &TcpStream) {
    let _ = socket2::SockRef::from(stream).set_linger(None);
}

/// Sets `TCP_NODELAY` and keepalives. Connections accepted from a listening socket inherit both.
pub(super) fn set_socket_options(socket: &impl AsFd) {
    let _ = socket2::SockRef::from(socket).set_tcp_nodelay(true);
    keep_alive(socket);
}

/// Enables keepalives to detect a dead peer. The connection still works if that fails.
///
/// `TCP_USER_TIMEOUT` stays unset. It would end a connection whose peer answers window probes but
/// reads nothing for that long (RFC 9293, 3.8.6.1). It would also end one after a single lost
/// keepalive, regardless of the retry count (RFC 9293, 3.8.4).
pub(super) fn keep_alive(socket: &impl AsFd) {
    let alive = socket2::TcpKeepalive::new()
        .with_time(limits::KEEP_ALIVE)
        .with_interval(limits::KEEP_ALIVE_EVERY)
        .with_retries(limits::KEEP_ALIVE_LOST);
    let _ = socket2::SockRef::from(socket).set_tcp_keepalive(&alive);
}

/// Makes TCP give up on a suspect peer that acknowledges nothing for [`limits::SUSPECT_SILENCE`], or
/// returns to the time limit of [`keep_alive`].
pub(super) fn set_suspect(stream: &TcpStream, suspect: bool) {
    let socket = socket2::SockRef::from(stream);
    let _ = socket.set_tcp_user_timeout(suspect.then_some(limits::SUSPECT_SILENCE));
    if suspect {
        let every = limits::SUSPECT_PROBE_EVERY;
        let _ = socket
            .set_tcp_keepalive(&socket2::TcpKeepalive::new().with_time(every).with_interval(every));
    } else {
        keep_alive(stream);
    }
}

/// Closes with a reset, so that the peer does not mistake partial data for a complete stream.
pub(super) fn abort(stream: TcpStream) {
    reset_at_close(&stream);
    drop(stream);
}

/// Makes the next close a reset. If the option cannot be set, the socket closes normally.
pub(super) fn reset_at_close(stream: &TcpStream) {
    let _ = socket2::SockRef::from(stream).set_linger(Some(Duration::ZERO));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn accepted_socket_inherits_keepalive_without_user_timeout() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address");
        set_socket_options(&listener);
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
