//! The link to one peer: its send queues, its counters and the task that keeps it connected.

use std::collections::VecDeque;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::Instant;

use biplane_model::MemberId;
use bytes::{Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};
use tokio::sync::Notify;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::backoff::delays;
use super::dial::{self, Connection, DialError};
use super::frame::{FrameError, read_frame, write_batch};
use super::hello::Lane;
use super::limits::{
    BATCH_BYTES, BULK_QUEUE_FRAMES, MAX_BULK_FRAME, MAX_NORMAL_FRAME, MAX_OBSERVER_FRAME,
    STABLE_CONNECTION, UNREACHABLE_EVERY,
};
use super::queue::FrameQueue;
use super::renewal::Renewal;
use super::{Incoming, Peer, TransportState};

/// The state of a link, for metrics and status.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PeerState {
    /// Whether the connection to the peer is open.
    pub connected: bool,
    /// Connections opened to the peer since the start.
    pub connects: u64,
    /// Frames queued for the peer.
    pub queued_frames: u64,
    /// Total size of the queued frames, in bytes.
    pub queued_bytes: u64,
    /// Frames written to the peer.
    pub sent_frames: u64,
    /// Bytes written to the peer.
    pub sent_bytes: u64,
    /// Frames dropped, for example without a connection or because the queue was full.
    pub dropped_frames: u64,
    /// Frames received from the peer.
    pub received_frames: u64,
    /// Bytes received from the peer.
    pub received_bytes: u64,
}

/// A reader that stays pending forever. It replaces a read half that another future owns.
struct Never;

impl AsyncRead for Never {
    fn poll_read(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        _: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Poll::Pending
    }
}

/// The next thing for the bulk task to do.
#[derive(Debug)]
pub(super) enum BulkWork {
    /// Deliver this frame.
    Frame(Bytes),
    /// Report a frame as undelivered, because it was too large or the queue was full.
    Rejected,
}

#[derive(Debug, Default)]
struct Normal {
    queue: FrameQueue,
    state: PeerState,
    unreachable_logged_at: Option<Instant>,
    /// Whether an oversized frame has been logged.
    has_logged_too_long: bool,
    /// Whether the peer's loss has been logged, so that its return must be logged too.
    loss_logged: bool,
}

#[derive(Debug, Default)]
struct Bulk {
    frames: VecDeque<Bytes>,
    rejected: usize,
}

/// The outgoing link to one peer.
#[derive(Debug)]
pub(super) struct Link {
    pub(super) id: MemberId,
    pub(super) peer: Peer,
    /// Cancelled when the peer leaves the cluster or changes its address.
    pub(super) dropped: CancellationToken,
    /// The largest frame that the peer accepts, in bytes.
    longest: usize,
    normal: Mutex<Normal>,
    bulk: Mutex<Bulk>,
    normal_waits: Notify,
    bulk_waits: Notify,
    peer_seen: Notify,
}

impl Link {
    pub(super) fn new(id: MemberId, peer: Peer, lane: Lane) -> Self {
        let longest = match lane {
            Lane::Observer => MAX_OBSERVER_FRAME,
            Lane::Normal | Lane::Bulk => MAX_NORMAL_FRAME,
        };
        Self {
            id,
            peer,
            dropped: CancellationToken::new(),
            longest,
            normal: Mutex::default(),
            bulk: Mutex::default(),
            normal_waits: Notify::new(),
            bulk_waits: Notify::new(),
            peer_seen: Notify::new(),
        }
    }

    /// Queues or drops a frame. Returns `true` if the caller should report the peer as unreachable.
    pub(super) fn send_normal(&self, frame: Bytes) -> bool {
        let mut normal = self.normal();
        if frame.len() > self.longest {
            normal.state.dropped_frames += 1;
            let news = !std::mem::replace(&mut normal.has_logged_too_long, true);
            drop(normal);
            if news {
                tracing::error!(
                    member = %self.id,
                    bytes = frame.len(),
                    at_most = self.longest,
                    "frames that exceed the controller's size limit are not sent: this is a bug, \
                     please report it"
                );
            }
            return false;
        }
        if normal.state.connected {
            normal.state.dropped_frames += normal.queue.push(frame);
            drop(normal);
            self.normal_waits.notify_one();
            return false;
        }
        normal.state.dropped_frames += 1;
        let now = Instant::now();
        let due = normal
            .unreachable_logged_at
            .is_none_or(|at| now.saturating_duration_since(at) >= UNREACHABLE_EVERY);
        if due {
            normal.unreachable_logged_at = Some(now);
        }
        due
    }

    /// Queues a bulk frame. If it does not fit, it is reported as undelivered.
    pub(super) fn send_bulk(&self, frame: Bytes) {
        let mut bulk = self.bulk();
        if frame.len() > MAX_BULK_FRAME || bulk.frames.len() >= BULK_QUEUE_FRAMES {
            bulk.rejected = bulk.rejected.saturating_add(1);
        } else {
            bulk.frames.push_back(frame);
        }
        drop(bulk);
        self.bulk_waits.notify_one();
    }

    /// Waits for bulk work.
    pub(super) async fn next_bulk(&self) -> BulkWork {
        loop {
            let waits = self.bulk_waits.notified();
            if let Some(work) = self.take_bulk() {
                return work;
            }
            waits.await;
        }
    }

    fn take_bulk(&self) -> Option<BulkWork> {
        let mut bulk = self.bulk();
        if let Some(frame) = bulk.frames.pop_front() {
            return Some(BulkWork::Frame(frame));
        }
        bulk.rejected = bulk.rejected.checked_sub(1)?;
        Some(BulkWork::Rejected)
    }

    /// Ends the reconnect delay early, because the peer has connected to us and so is alive.
    pub(super) fn peer_seen(&self) {
        if !self.normal().state.connected {
            self.peer_seen.notify_one();
        }
    }

    /// Counts a frame from the peer.
    pub(super) fn received(&self, bytes: usize) {
        let mut normal = self.normal();
        normal.state.received_frames += 1;
        normal.state.received_bytes += bytes as u64;
    }

    pub(super) fn state(&self) -> PeerState {
        let normal = self.normal();
        PeerState {
            queued_frames: normal.queue.len() as u64,
            queued_bytes: normal.queue.bytes() as u64,
            ..normal.state
        }
    }

    /// Maintains the connection and writes queued frames, until the transport stops or the link is
    /// dropped.
    pub(super) async fn run_normal(self: Arc<Self>, shared: Arc<TransportState>) {
        tokio::select! {
            () = shared.stop.cancelled() => {}
            () = self.dropped.cancelled() => {}
            () = self.keep_connected(&shared) => {}
        }
        self.closed();
    }

    async fn keep_connected(&self, shared: &TransportState) {
        let seed = shared.settings.me.0 << 32 ^ self.id.0;
        let mut backoff = delays(seed);
        loop {
            let renewal = Renewal::new(shared);
            match dial::connect(self, shared.lane, shared).await {
                Ok(connection) => {
                    let begun = Instant::now();
                    self.opened();
                    let why = self.carry_all(connection, renewal, shared).await;
                    self.closed();
                    let steady = begun.elapsed() >= STABLE_CONNECTION;
                    if steady {
                        backoff = delays(seed);
                    }
                    self.log_loss(&why.to_string(), steady);
                }
                Err(DialError::Unreachable(why)) => self.log_loss(&why, true),
                Err(DialError::Refused(why)) => {
                    shared.refusals.refused(&format!("controller {}", self.id), &why);
                }
            }
            // Retry when the delay ends or the peer connects to us.
            let _ =
                timeout(backoff.next().expect("the delays never end"), self.peer_seen.notified())
                    .await;
        }
    }

    /// Carries frames on this connection, and on each that replaces it after a reload, until one
    /// breaks.
    async fn carry_all(
        &self,
        mut connection: Connection,
        mut renewal: Renewal,
        shared: &TransportState,
    ) -> FrameError {
        loop {
            renewal.carries(&connection);
            match self.carry(connection, &mut renewal, shared).await {
                Ok(next) => connection = next,
                Err(error) => return error,
            }
        }
    }

    /// Carries frames until the connection breaks, or until a certificate reload replaces it, in
    /// which case the new connection is returned. On an observer, also receives frames.
    async fn carry(
        &self,
        connection: Connection,
        renewal: &mut Renewal,
        shared: &TransportState,
    ) -> Result<Connection, FrameError> {
        let (mut from, to) = tokio::io::split(connection);
        if shared.lane != Lane::Observer {
            return self.pump(from, to, renewal, shared).await;
        }
        let receive = async {
            loop {
                match read_frame(&mut from, MAX_NORMAL_FRAME).await {
                    Ok(frame) => {
                        self.received(frame.len());
                        let news = Incoming::Frame { from: self.id, frame };
                        if shared.incoming.send(news).await.is_err() {
                            return FrameError::Closed;
                        }
                    }
                    Err(error) => return error,
                }
            }
        };
        tokio::select! {
            biased;
            ended = self.pump(Never, to, renewal, shared) => ended,
            ended = receive => Err(ended),
        }
    }

    /// Writes queued frames until the connection breaks, or until a certificate reload replaces it,
    /// in which case the new connection is returned. The peer never writes to `from`, so a
    /// completed read means that it closed.
    async fn pump(
        &self,
        mut from: impl AsyncRead + Unpin,
        mut to: impl AsyncWrite + Unpin,
        renewal: &mut Renewal,
        shared: &TransportState,
    ) -> Result<Connection, FrameError> {
        let mut end = [0; 1];
        let mut batch = BytesMut::new();
        loop {
            let waits = self.normal_waits.notified();
            batch.clear();
            let taken = self.normal().queue.take(&mut batch);
            if taken == 0 {
                tokio::select! {
                    () = waits => continue,
                    read = from.read(&mut end) => return Err(read.map_or_else(FrameError::Io, |_| FrameError::Closed)),
                    () = renewal.due() => match renewal.attempt(self, shared).await {
                        Some(ended) => return ended,
                        None => continue,
                    },
                }
            }
            if let Err(error) = write_batch(&mut to, &batch).await {
                self.normal().state.dropped_frames += taken;
                return Err(error);
            }
            {
                let mut normal = self.normal();
                normal.state.sent_frames += taken;
                normal.state.sent_bytes += batch.len() as u64;
            }
            if batch.capacity() > 4 * BATCH_BYTES {
                batch = BytesMut::new();
            }
        }
    }

    fn opened(&self) {
        let mut normal = self.normal();
        let news = normal.state.connects == 0 || normal.loss_logged;
        normal.state.connected = true;
        normal.state.connects += 1;
        normal.loss_logged = false;
        drop(normal);
        if news {
            tracing::info!(member = %self.id, address = %self.peer.address, "connected to a controller");
        }
    }

    fn closed(&self) {
        let mut normal = self.normal();
        normal.state.connected = false;
        let lost = normal.queue.clear();
        normal.state.dropped_frames += lost;
    }

    fn log_loss(&self, why: &str, worth: bool) {
        let mut normal = self.normal();
        let news = worth && !normal.loss_logged;
        normal.loss_logged |= news;
        drop(normal);
        if news {
            tracing::info!(
                member = %self.id,
                name = %self.peer.server_name,
                address = %self.peer.address,
                "cannot reach another controller: {why}; retrying"
            );
        }
    }

    fn normal(&self) -> MutexGuard<'_, Normal> {
        self.normal.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn bulk(&self) -> MutexGuard<'_, Bulk> {
        self.bulk.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
