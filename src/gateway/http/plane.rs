//! Opens an HTTP connection to a plane. As in `tcp` mode, the lease is checked before each write,
//! and a switchover can cut the connection.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, ready};

use biplane_kernel::controller::RouteEntry;
use futures_util::FutureExt as _;
use hyper::client::conn::{http1, http2};
use hyper::rt::Executor as _;
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_util::either::Either;
use tokio_util::sync::CancellationToken;

use super::front::Backend;
use super::pool::{Connection, Sender, Tasks};
use super::session::Session;
use crate::lane::{Lane, OpenGuard};
use crate::link::{self, Link, LinkError, Permission};
use crate::shared::GatewayState;
use crate::{limits, upstream};

/// A slot under the limit on connections to planes.
struct Slot(Arc<GatewayState>);

impl Drop for Slot {
    fn drop(&mut self) {
        self.0.upstreams.open.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The state shared by a socket and the task that watches for its revocation. It is dropped after
/// the socket.
struct SocketState {
    right: Permission,
    slot: Slot,
    lane: Arc<Lane>,
    _open: OpenGuard,
    cut: CancellationToken,
    closed: CancellationToken,
}

/// The socket of a connection to a plane.
struct Socket {
    stream: TcpStream,
    held: Arc<SocketState>,
    /// Whether the plane has closed its side, and whether the gateway has.
    ended: (bool, bool),
    broken: bool,
}

impl Socket {
    /// Fails once the lease has ended, which also cuts the connection.
    fn allowed(&self) -> io::Result<()> {
        if self.held.right.allows(&self.held.slot.0.clock) {
            return Ok(());
        }
        self.held.cut.cancel();
        Err(io::ErrorKind::ConnectionAborted.into())
    }

    fn noted<T>(&mut self, result: io::Result<T>) -> Poll<io::Result<T>> {
        self.broken |= result.is_err();
        Poll::Ready(result)
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        let cut = self.held.cut.is_cancelled();
        if cut {
            upstream::reset_at_close(&self.stream);
        } else if self.ended == (true, true) {
            upstream::flush_on_close(&self.stream);
        }
        self.held.lane.ended(if cut {
            "cut"
        } else if self.broken {
            "broken"
        } else {
            "carried"
        });
        self.held.closed.cancel();
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let room = buffer.remaining();
        let read = ready!(Pin::new(&mut self.stream).poll_read(context, buffer));
        self.ended.0 |= room > 0 && buffer.remaining() == room;
        if let Err(expired) = self.allowed() {
            buffer.set_filled(buffer.capacity() - room);
            return Poll::Ready(Err(expired));
        }
        self.noted(read)
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.allowed()?;
        let leased = matches!(self.held.right, Permission::Lease(_));
        let stream = &mut self.stream;
        let written = match pieces.iter().find(|piece| !piece.is_empty()) {
            // A process that is paused after the lease check can still complete one write, so keep
            // that write small.
            Some(first) if leased || pieces.len() == 1 => {
                let most = if leased { limits::COPY_BYTES } else { first.len() };
                Pin::new(stream).poll_write(context, &first[..most.min(first.len())])
            }
            _ => Pin::new(stream).poll_write_vectored(context, pieces),
        };
        self.noted(ready!(written))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.allowed()?;
        self.ended.1 = true;
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

/// Connects to a plane. `lane` names it, and holds the statistics of the route to it.
pub(super) async fn connect(
    (session, backend): (&Session, &Backend),
    (entry, lane): (&Arc<RouteEntry>, &Arc<Lane>),
    http2: bool,
) -> Result<Connection, LinkError> {
    let shared = session.shared();
    let route = &backend.route;
    let plane = &lane.plane;
    let slot = shared.try_increment(&shared.upstreams.open).then(|| Slot(Arc::clone(shared)));
    let slot = slot.ok_or(LinkError::Local)?;
    let Link { stream, right, .. } =
        link::open(shared, (route, entry), lane, &session.client).await?;
    upstream::keep_alive(&stream);
    let cut = CancellationToken::new();
    let closed = CancellationToken::new();
    let tasks = Tasks { cut: cut.clone(), tracker: shared.upstreams.tasks.clone() };
    let held =
        SocketState { right, slot, lane: Arc::clone(lane), _open: lane.opened(), cut, closed };
    let held = Arc::new(held);
    let socket = Socket { stream, held: Arc::clone(&held), ended: (false, false), broken: false };
    let watched = Arc::clone(route);
    let epoch = entry.epoch;
    tasks.tracker.spawn(async move {
        let revoked = link::revoked(&held.slot.0, &watched, (&held.lane.plane, epoch), &held.right);
        if held.closed.run_until_cancelled(revoked).await.is_some() {
            held.cut.cancel();
        }
    });

    let host = entry.upstream.get(plane).map_or("", |endpoint| &endpoint.host);
    let patience = lane.connect_timeout(shared.settings.load().connect_timeout);
    let patience = patience * limits::UPSTREAM_HANDSHAKE;
    let handshake =
        tokio::time::timeout(patience, handshake(backend, (socket, host), http2, &tasks));
    let error = match tasks.cut.run_until_cancelled(handshake).await {
        Some(Ok(Ok(sender))) => {
            return Ok(Connection {
                sender,
                entry: Arc::clone(entry),
                plane: plane.clone(),
                tasks,
            });
        }
        Some(Ok(Err(error))) if !tasks.cut.is_cancelled() => error,
        Some(Err(late)) => late.into(),
        Some(Ok(Err(_))) | None => return Err(LinkError::Moved),
    };
    shared.hints.send(&route.name, plane);
    if backend.told.should_log() {
        let route = &route.name;
        tracing::warn!(%route, %plane, "the handshake with a plane failed: {error}; check `tls`, `ca` and `server_name` in [upstreams.{route}]");
    }
    Err(LinkError::Plane)
}

async fn handshake(
    backend: &Backend,
    (socket, host): (Socket, &str),
    http2: bool,
    tasks: &Tasks,
) -> io::Result<Sender> {
    let stream = match backend.tls.as_ref().zip(backend.settings.tls.as_ref()) {
        None => Either::Left(socket),
        Some((tls, settings)) => {
            let name = settings.server_name.as_deref().unwrap_or(host).to_owned();
            let name = ServerName::try_from(name).map_err(io::Error::other)?;
            let tls = Arc::clone(if http2 { &tls.http2 } else { &tls.http1 });
            Either::Right(Box::new(Box::pin(TlsConnector::from(tls).connect(name, socket)).await?))
        }
    };
    // Connection errors can be ignored here, because they also fail the connection's requests.
    if http2 {
        let mut builder = http2::Builder::new(tasks.clone());
        builder
            .max_header_list_size(limits::HEAD_BYTES)
            .max_send_buf_size(limits::HTTP_BUFFER)
            .initial_stream_window_size(limits::STREAM_WINDOW)
            .initial_connection_window_size(limits::STREAM_WINDOW * limits::STREAMS);
        let handshake = Box::pin(builder.handshake(TokioIo::new(stream)));
        let (sender, connection) = handshake.await.map_err(io::Error::other)?;
        tasks.execute(connection.map(drop));
        return Ok(Sender::Http2(sender, Arc::default()));
    }
    let mut builder = http1::Builder::new();
    builder.max_header_size(limits::HEAD_BYTES as usize).max_buf_size(limits::HTTP_BUFFER);
    let (sender, connection) =
        builder.handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
    tasks.execute(connection.with_upgrades().map(drop));
    Ok(Sender::Http1(sender))
}
