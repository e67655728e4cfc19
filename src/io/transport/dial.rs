//! Opens a connection to a peer: TCP, TLS, then the exchange of hellos, the first frames, in which
//! each side says who it is.
//!
//! A connection's *lane* is its purpose: ordinary messages, snapshots, or the traffic of a
//! standalone observer.

use std::io;

use biplane_model::MemberId;
use rustls::pki_types::ServerName;
use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_rustls::TlsConnector;

use super::frame::{FrameError, read_frame, write_frame};
use super::hello::{Greeting, Hello, HelloReply, Lane, Mismatch, Postscript, decode, encode};
use super::limits::{
    ACK_TIMEOUT, CONNECT_TIMEOUT, HANDSHAKE_TIMEOUT, KEEPALIVE, KEEPALIVE_EVERY, KEEPALIVE_RETRIES,
    MAX_HELLO,
};
use super::link::Link;
use super::{Peer, TransportState, lineage};

/// An open, mutually authenticated connection.
pub(super) type Connection = tokio_rustls::client::TlsStream<TcpStream>;

/// The reason why a connection could not be opened.
#[derive(Debug)]
pub(super) enum DialError {
    /// The peer is unreachable or closed the connection. This is routine.
    Unreachable(String),
    /// One side rejected the other. An operator must investigate.
    Refused(String),
}

impl From<Mismatch> for DialError {
    fn from(mismatch: Mismatch) -> Self {
        Self::Refused(mismatch.to_string())
    }
}

/// Opens a connection for `lane`.
pub(super) async fn connect(
    link: &Link,
    lane: Lane,
    shared: &TransportState,
) -> Result<Connection, DialError> {
    let deadline = Instant::now() + CONNECT_TIMEOUT;
    let socket = timeout_at(deadline, shared.names.reach(&link.peer.address, deadline))
        .await
        .map_err(|_| DialError::Unreachable("no answer to a TCP connect".to_owned()))?
        .map_err(|error| DialError::Unreachable(error.to_string()))?;
    tune(&socket).map_err(|error| DialError::Unreachable(error.to_string()))?;
    timeout(HANDSHAKE_TIMEOUT, greet(socket, link, lane, shared))
        .await
        .map_err(|_| DialError::Unreachable("no answer to the handshake".to_owned()))?
}

async fn greet(
    socket: TcpStream,
    link: &Link,
    lane: Lane,
    shared: &TransportState,
) -> Result<Connection, DialError> {
    let settings = &shared.settings;
    let name = ServerName::try_from(link.peer.server_name.clone())
        .map_err(|_| DialError::Refused(format!("`{}` is no DNS name", link.peer.server_name)))?;
    let tls = settings.tls.get();
    let connector = TlsConnector::from(tls.client);
    let mut connection = connector.connect(name, socket).await.map_err(of_tls)?;

    let hello = Hello::new(settings.cluster.clone(), settings.me, lane);
    let postscript = Postscript { trusts: tls.trust.fingerprints(), reserved: false };
    let (lineage, run) = (settings.lineage.0, shared.run);
    let own_hello = match greeting(link.id, shared) {
        _ if lane == Lane::Observer => encode(&(hello, postscript, lineage, run)),
        Some(greeting) => encode(&(hello, postscript, lineage, greeting, run)),
        None => encode(&(hello, postscript, lineage)),
    };
    write_frame(&mut connection, &own_hello).await.map_err(of_frame)?;
    let answer = read_frame(&mut connection, MAX_HELLO).await.map_err(of_frame)?;
    match decode(&answer)? {
        HelloReply::Welcome(theirs) => {
            shared.lineages.of_answer(&answer, lane, settings.lineage)?;
            // TLS has verified the name. An observer accepts a replacement controller with that
            // name, and learns its new id from the configuration.
            let wanted = if lane == Lane::Observer { link.id.max(theirs.member) } else { link.id };
            theirs.accept(&settings.cluster, wanted)?
        }
        HelloReply::Elsewhere(other) => {
            return Err(DialError::Unreachable(format!(
                "controller {other} listens at its address"
            )));
        }
        HelloReply::Replaced => {
            shared.replaced.cancel();
            return Err(DialError::Unreachable(
                "it says that this controller was replaced".to_owned(),
            ));
        }
        HelloReply::Refused(why) => {
            if let Err(mismatch) = lineage::of_refusal(&answer, settings.lineage) {
                lineage::yield_to_restore(&mismatch, shared);
            }
            let why: String = why.chars().filter(|c| !c.is_control()).collect();
            return Err(DialError::Refused(format!("it refuses this controller: {why}")));
        }
    };
    Ok(connection)
}

/// Builds the `Greeting`, the part of the hello with this controller's name and address, and the id
/// that it wants to reach. Returns `None` on an observer, which sends none.
fn greeting(to: MemberId, shared: &TransportState) -> Option<Greeting> {
    let me = shared.settings.me;
    let logged = shared.links.roster().borrow().peers.get(&me).cloned();
    let Peer { address, server_name } =
        logged.or_else(|| shared.settings.peers.get(&me).cloned())?;
    Some(Greeting { to, server_name, address: address.to_string() })
}

/// Disables Nagle's algorithm and enables keepalives, so that small frames leave at once and a dead
/// peer is detected.
pub(super) fn tune(socket: &TcpStream) -> io::Result<()> {
    socket.set_nodelay(true)?;
    let socket = SockRef::from(socket);
    let keepalive = TcpKeepalive::new()
        .with_time(KEEPALIVE)
        .with_interval(KEEPALIVE_EVERY)
        .with_retries(KEEPALIVE_RETRIES);
    socket.set_tcp_keepalive(&keepalive)?;
    #[cfg(target_os = "linux")]
    socket.set_tcp_user_timeout(Some(ACK_TIMEOUT))?;
    Ok(())
}

fn of_tls(error: io::Error) -> DialError {
    if is_tls(&error) {
        return DialError::Refused(format!("TLS: {error}"));
    }
    DialError::Unreachable(error.to_string())
}

fn of_frame(error: FrameError) -> DialError {
    match error {
        FrameError::Io(error) => of_tls(error),
        FrameError::TooLong { .. } => Mismatch::NotAHello.into(),
        other => DialError::Unreachable(other.to_string()),
    }
}

/// Returns whether the error comes from TLS and not from the underlying socket.
pub(super) fn is_tls(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|inner| inner.is::<rustls::Error>())
}
