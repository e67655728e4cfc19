//! Opens an HTTP connection to a server of a plane.

use std::future::poll_fn;
use std::io;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, PoisonError};

use futures_util::FutureExt as _;
use hyper::client::conn::{http1, http2};
use hyper::rt::Executor as _;
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use tokio::time::{Instant, timeout};
use tokio_rustls::TlsConnector;
use tokio_util::either::Either;

use super::front::Backend;
use super::plain_end::PlainEnd;
use super::pool::{Connection, Sender, Streams, Tasks};
use super::session::Session;
use super::socket::Socket;
use crate::budget::Share;
use crate::destination::Destination;
use crate::limits;
use crate::link::LinkError;
use crate::servers::ServerFault;

type Stream = TokioIo<Either<Socket, PlainEnd<Socket>>>;

pub(super) async fn connect(
    session: &Session,
    share: &Share,
    backend: &Backend,
    to: &Destination,
    http2: bool,
) -> Result<Box<Connection>, LinkError> {
    let shared = session.shared();
    let (socket, tasks) = Socket::open(session, share, &backend.route, to).await?;
    let time_limit = to.lane.connect_timeout(shared.settings.load().connect_timeout);
    let handshake = timeout(time_limit * limits::UPSTREAM_HANDSHAKE, async {
        let stream = secure(socket, backend, to, http2).await?;
        let sender = if http2 {
            Box::pin(start_http2(stream, &tasks)).await
        } else {
            start_http1(stream, &tasks).await
        };
        sender.map_err(io::Error::other)
    });
    let (error, fault) = match tasks.cut.run_until_cancelled(handshake).await {
        Some(Ok(Ok(sender))) => {
            return Ok(Connection::new(sender, to.clone(), tasks, Instant::now()));
        }
        Some(Ok(Err(error))) if !tasks.cut.is_cancelled() => (error, ServerFault::Refused),
        Some(Err(late)) => (late.into(), ServerFault::Silent),
        Some(Ok(Err(_))) | None => return Err(LinkError::Moved),
    };
    let (route, plane) = (&backend.route.name, to.plane());
    shared.hints.send(route, plane);
    to.failed(fault);
    if to.lane.response_log.should_log() {
        tracing::warn!(%route, %plane, server = %to.server(), "the handshake with a plane failed: {error}; check `tls`, `ca` and `server_name` in [upstreams.{route}]");
    }
    Err(LinkError::Plane)
}

/// Performs the TLS handshake, if the route uses TLS.
async fn secure(
    socket: Socket,
    backend: &Backend,
    to: &Destination,
    http2: bool,
) -> io::Result<Stream> {
    let Some(tls) = &backend.tls else { return Ok(TokioIo::new(Either::Left(socket))) };
    let name = backend.settings.server_name(to.plane(), to.server());
    let name = ServerName::try_from(name).map_err(io::Error::other)?;
    let connector = TlsConnector::from(Arc::clone(if http2 { &tls.http2 } else { &tls.http1 }));
    let stream = Box::pin(connector.connect(name, socket)).await?;
    Ok(TokioIo::new(Either::Right(PlainEnd(Box::new(stream)))))
}

/// Returns the settings of an HTTP/1 connection to a plane.
pub(super) fn http1_client() -> http1::Builder {
    let mut client = http1::Builder::new();
    client
        .allow_obsolete_multiline_headers_in_responses(true)
        .allow_spaces_after_header_name_in_responses(true)
        .ignore_invalid_headers_in_responses(true)
        .writev(false)
        .max_headers(limits::HEADER_LINES)
        .max_header_size(limits::HEAD_BYTES as usize)
        .max_buf_size(limits::HTTP_BUFFER);
    client
}

async fn start_http1(stream: Stream, tasks: &Tasks) -> hyper::Result<Sender> {
    let handshake = http1_client().handshake(stream);
    let (sender, connection) = handshake.await?;
    // The connection's error also fails its request.
    tasks.execute(connection.with_upgrades().map(drop));
    Ok(Sender::Http1(sender))
}

async fn start_http2(stream: Stream, tasks: &Tasks) -> hyper::Result<Sender> {
    let handshake = http2::Builder::new(tasks.clone())
        // Until the server has named its limit, a second request might have to wait for the first.
        .initial_max_send_streams(1)
        .max_header_list_size(limits::HEAD_BYTES)
        .max_send_buf_size(limits::HTTP_BUFFER)
        .initial_stream_window_size(limits::STREAM_WINDOW)
        .initial_connection_window_size(limits::STREAM_WINDOW * limits::STREAMS)
        .handshake(stream);
    let (sender, connection) = handshake.await?;
    // Only the connection's future tells the server's limit, so the pool shares it with its task.
    let connection = Arc::new(Mutex::new(connection));
    let shared = Arc::downgrade(&connection);
    let allowed = move || {
        shared
            .upgrade()
            .and_then(|it| Some(it.lock().ok()?.current_max_send_streams()))
            .unwrap_or(0)
    };
    tasks.execute(poll_fn(move |context| {
        connection.lock().unwrap_or_else(PoisonError::into_inner).poll_unpin(context).map(drop)
    }));
    let streams = Streams { allowed: Box::new(allowed), retired: AtomicBool::new(false) };
    Ok(Sender::Http2(sender, Arc::new(streams)))
}
