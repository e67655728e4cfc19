//! The socket of an HTTP connection to a plane. As in `tcp` mode, the lease is checked before each
//! write, and a switchover can cut the connection.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_util::sync::CancellationToken;

use super::pool::Tasks;
use super::session::Session;
use crate::budget::{Resource, Share};
use crate::destination::Destination;
use crate::lane::OpenGuard;
use crate::link::{self, Link, LinkError, Permission};
use crate::revoke::revoked;
use crate::route::CarriedRoute;
use crate::shared::GatewayState;
use crate::when_woken::OwnWaker;
use crate::{limits, upstream};

/// A slot under the limit on connections to planes.
struct Slot(Arc<GatewayState>);

impl Drop for Slot {
    fn drop(&mut self) {
        self.0.upstreams.open.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The state shared by a socket and the task that watches for its revocation.
struct SocketState {
    stream: Mutex<TcpStream>,
    slot: Slot,
    to: Destination,
    _open: OpenGuard,
    cut: CancellationToken,
    closed: CancellationToken,
    /// Dropped last, because a fence takes that as proof that the connection is closed.
    right: Permission,
}

impl SocketState {
    fn stream(&self) -> MutexGuard<'_, TcpStream> {
        self.stream.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn cut_when_revoked(self: Arc<Self>, route: Arc<CarriedRoute>) {
        let set_suspect = |suspect| upstream::set_suspect(&self.stream(), suspect);
        let revoked = revoked(&self.slot.0, &route, &self.to, &self.right, set_suspect);
        if self.closed.run_until_cancelled(revoked).await.is_some() {
            self.cut.cancel();
        }
    }
}

/// The socket of a connection to a plane.
pub(super) struct Socket {
    held: Arc<SocketState>,
    has_plane_closed: bool,
    has_gateway_closed: bool,
    broken: bool,
    /// hyper tries to read six times for each response, and only one of those finds bytes.
    readable: OwnWaker,
}

impl Socket {
    /// Connects to a server. The socket must be used only by the returned tasks.
    pub(super) async fn open(
        session: &Session,
        share: &Share,
        route: &Arc<CarriedRoute>,
        to: &Destination,
    ) -> Result<(Self, Tasks), LinkError> {
        let shared = session.shared();
        if !share.take_one(
            Resource::PlaneConnections,
            shared.connection_room(),
            &shared.upstreams.open,
        ) {
            return Err(LinkError::Local);
        }
        let slot = Slot(Arc::clone(shared));
        let Link { stream, right, .. } = link::open(shared, route, to, &session.client).await?;
        upstream::keep_alive(&stream);
        let held = Arc::new(SocketState {
            stream: Mutex::new(stream),
            slot,
            to: to.clone(),
            _open: to.lane.opened(),
            cut: CancellationToken::new(),
            closed: CancellationToken::new(),
            right,
        });
        let tasks = Tasks { cut: held.cut.clone(), tracker: shared.upstreams.tasks.clone() };
        tasks.tracker.spawn(Arc::clone(&held).cut_when_revoked(Arc::clone(route)));
        let socket = Self {
            held,
            has_plane_closed: false,
            has_gateway_closed: false,
            broken: false,
            readable: OwnWaker::new(),
        };
        Ok((socket, tasks))
    }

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
            upstream::reset_at_close(&self.held.stream());
        } else if self.has_plane_closed && self.has_gateway_closed {
            upstream::flush_on_close(&self.held.stream());
        }
        self.held.to.lane.ended(if cut {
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
        let Self { held, readable, .. } = &mut *self;
        let read = ready!(
            readable
                .poll(context, |context| Pin::new(&mut *held.stream()).poll_read(context, buffer))
        );
        self.has_plane_closed |= room > 0 && buffer.remaining() == room;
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
        let written = match pieces.iter().find(|piece| !piece.is_empty()) {
            // A process that is paused after the lease check can still complete one write, so keep
            // that write small.
            Some(first) if leased || pieces.len() == 1 => {
                let most = if leased { limits::COPY_BYTES } else { first.len() };
                Pin::new(&mut *self.held.stream())
                    .poll_write(context, &first[..most.min(first.len())])
            }
            _ => Pin::new(&mut *self.held.stream()).poll_write_vectored(context, pieces),
        };
        match ready!(written) {
            // A server that refuses an upload responds and closes. hyper would drop that response
            // after a failed write, so let it find the end of the connection by reading.
            Err(error) if is_closed_by_peer(&error) && !self.has_plane_closed => {
                self.broken = true;
                Poll::Ready(Ok(pieces.iter().map(|piece| piece.len()).sum()))
            }
            written => self.noted(written),
        }
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.allowed()?;
        self.has_gateway_closed = true;
        Pin::new(&mut *self.held.stream()).poll_shutdown(context)
    }
}

fn is_closed_by_peer(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::BrokenPipe | io::ErrorKind::ConnectionReset)
}
