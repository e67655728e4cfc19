//! Opening a connection to a peer: TCP, TLS, hello, answer.

use std::io;

use rustls::pki_types::ServerName;
use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_rustls::TlsConnector;

use super::Shared;
use super::frame::{FrameError, read_frame, write_frame};
use super::hello::{Answer, Hello, Lane, Mismatch, Postscript, decode, encode};
use super::limits::{
    ACKNOWLEDGED, CONNECT_TIMEOUT, HANDSHAKE_TIMEOUT, KEEPALIVE, KEEPALIVE_EVERY,
    KEEPALIVE_RETRIES, MAX_HELLO,
};
use super::link::Link;

/// An open, mutually known connection.
pub(super) type Connection = tokio_rustls::client::TlsStream<TcpStream>;

/// Why there is no connection.
#[derive(Debug)]
pub(super) enum DialError {
    /// The peer is not there, or went away: what happens every day.
    Away(String),
    /// It is there, and one of the two does not want the other: a person has to look.
    Refused(String),
}

impl From<Mismatch> for DialError {
    fn from(mismatch: Mismatch) -> Self {
        Self::Refused(mismatch.to_string())
    }
}

/// Connects for one lane.
pub(super) async fn connect(
    link: &Link,
    lane: Lane,
    shared: &Shared,
) -> Result<Connection, DialError> {
    open(link, (lane, false), shared).await
}

/// Connects in order to replace the link's working connection.
pub(super) async fn reconnect(link: &Link, shared: &Shared) -> Result<Connection, DialError> {
    open(link, (shared.lane, true), shared).await
}

/// The lane of a connection, and whether it replaces a working one.
type Purpose = (Lane, bool);

async fn open(link: &Link, purpose: Purpose, shared: &Shared) -> Result<Connection, DialError> {
    let deadline = Instant::now() + CONNECT_TIMEOUT;
    let socket = timeout_at(deadline, shared.names.reach(&link.peer.address, deadline))
        .await
        .map_err(|_| DialError::Away("no answer to a TCP connect".to_owned()))?
        .map_err(|error| DialError::Away(error.to_string()))?;
    tune(&socket).map_err(|error| DialError::Away(error.to_string()))?;
    timeout(HANDSHAKE_TIMEOUT, greet(socket, link, purpose, shared))
        .await
        .map_err(|_| DialError::Away("no answer to the handshake".to_owned()))?
}

async fn greet(
    socket: TcpStream,
    link: &Link,
    (lane, renews): Purpose,
    shared: &Shared,
) -> Result<Connection, DialError> {
    let settings = &shared.settings;
    let name = ServerName::try_from(link.peer.server_name.clone())
        .map_err(|_| DialError::Refused(format!("`{}` is no DNS name", link.peer.server_name)))?;
    let tls = settings.tls.get();
    let connector = TlsConnector::from(tls.client);
    let mut connection = connector.connect(name, socket).await.map_err(of_tls)?;

    let chain = connection.get_ref().1.peer_certificates().unwrap_or_default();
    let shown = (settings.identify)(chain).ok_or(Mismatch::Stranger)?;
    if shown != link.id {
        return Err(Mismatch::Other { shown, wanted: link.id }.into());
    }
    let hello = Hello::new(settings.cluster.clone(), settings.me, lane);
    let postscript = Postscript { trusts: tls.trust.fingerprints(), renews };
    write_frame(&mut connection, &encode(&(hello, postscript, settings.lineage.0)))
        .await
        .map_err(of_frame)?;
    let answer = read_frame(&mut connection, MAX_HELLO).await.map_err(of_frame)?;
    match decode(&answer)? {
        Answer::Welcome(theirs) => {
            shared.lineages.of_answer(&answer, lane, settings.lineage)?;
            theirs.accept(&settings.cluster, shown)?
        }
        Answer::Refused(why) => {
            let why: String = why.chars().filter(|c| !c.is_control()).collect();
            return Err(DialError::Refused(format!("it refuses this member: {why}")));
        }
    };
    Ok(connection)
}

/// Small frames leave at once; a peer that vanished is noticed.
pub(super) fn tune(socket: &TcpStream) -> io::Result<()> {
    socket.set_nodelay(true)?;
    let socket = SockRef::from(socket);
    let keepalive = TcpKeepalive::new()
        .with_time(KEEPALIVE)
        .with_interval(KEEPALIVE_EVERY)
        .with_retries(KEEPALIVE_RETRIES);
    socket.set_tcp_keepalive(&keepalive)?;
    #[cfg(target_os = "linux")]
    socket.set_tcp_user_timeout(Some(ACKNOWLEDGED))?;
    Ok(())
}

fn of_tls(error: io::Error) -> DialError {
    if is_tls(&error) {
        return DialError::Refused(format!("TLS: {error}"));
    }
    DialError::Away(error.to_string())
}

fn of_frame(error: FrameError) -> DialError {
    match error {
        FrameError::Io(error) => of_tls(error),
        FrameError::TooLong { .. } => Mismatch::NotAHello.into(),
        other => DialError::Away(other.to_string()),
    }
}

/// Whether TLS itself failed, and not the socket below it.
pub(super) fn is_tls(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|inner| inner.is::<rustls::Error>())
}
