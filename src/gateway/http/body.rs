//! The body of a response, which is streamed.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use biplane_kernel::served::FailureKind;
use bytes::{Buf, Bytes};
use futures_util::future::BoxFuture;
use http_body_util::Full;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use hyper::header::CONTENT_TYPE;
use hyper::rt::Executor as _;
use hyper::{HeaderMap, Version};
use tokio::time::{Instant, Sleep, timeout};

use super::abandoned;
use super::attempt::{Outcome, PlaneResponse};
use super::buffers::{self, Buffers};
use super::confirm::BodyGate;
use super::failure::Failure;
use super::front::Backend;
use super::grpc::{self, WholeMessages};
use super::pool::{Checkout, Connection, Owner};
use super::record::Record;
use super::request::Outgoing;
use super::session::RequestGuard;
use super::visit::Visit;
use crate::budget::Charge;
use crate::hold::{Closing, Running};
use crate::in_flight::Slot;
use crate::limits;

pub(super) type Broken = Box<dyn std::error::Error + Send + Sync>;
pub(super) type Polled<Data = Bytes> = Poll<Option<Result<Frame<Data>, Broken>>>;

/// Polls the next frame of a body. hyper silently ends an HTTP/2 body after a reset with
/// `NO_ERROR`; this function turns that into an error, so that a truncated body is not forwarded as
/// complete.
pub(super) fn poll_whole(
    body: &mut Incoming,
    version: Version,
    context: &mut Context<'_>,
) -> Polled {
    Poll::Ready(match ready!(Pin::new(&mut *body).poll_frame(context)) {
        None if version == Version::HTTP_2 && !body.is_end_stream() => {
            Some(Err("the stream was reset before its end".into()))
        }
        piece => piece.map(|piece| Ok(piece?)),
    })
}

/// The body of a plane's response.
pub(super) struct PlaneBody {
    pub(super) body: Incoming,
    pub(super) version: Version,
    /// Present for a gRPC call.
    pub(super) messages: Option<Box<WholeMessages>>,
    /// Returns to the pool when the body is dropped.
    pub(super) connection: Checkout,
    pub(super) backend: Arc<Backend>,
    pub(super) ahead: Option<Box<ReadAhead>>,
    /// Present until the agent has confirmed the end of a response to a write.
    pub(super) gate: Option<Box<BodyGate>>,
    /// Counts the request when the body is dropped.
    pub(super) visit: Option<Box<Visit>>,
    /// Expires when a gRPC call turns out to be a stream.
    pub(super) streams_at: Option<Pin<Box<Sleep>>>,
    pub(super) running: Option<Running>,
    pub(super) slot: Slot,
    /// The bytes that have been read, under a limit in flight.
    pub(super) read: usize,
    /// Since when the plane's next piece has been awaited.
    pub(super) stalled: Option<Instant>,
    pub(super) has_events: bool,
    /// Completes when the application is about to stop. It is created when a body of unknown length first stalls.
    pub(super) closes: Option<BoxFuture<'static, ()>>,
}

pub(super) fn is_event_stream(headers: &HeaderMap) -> bool {
    headers.get(CONTENT_TYPE).is_some_and(|it| it.as_bytes().starts_with(b"text/event-stream"))
}

/// The start of a body, read before the user gets the head.
#[derive(Default)]
pub(super) struct ReadAhead {
    frames: VecDeque<Frame<Bytes>>,
    pub(super) is_whole: bool,
}

impl ReadAhead {
    /// Reads the start of a response. Fails if it breaks off there.
    pub(super) async fn fill(
        mut answer: Box<PlaneResponse>,
        bytes: usize,
        time_limit: Duration,
    ) -> Outcome {
        if is_event_stream(answer.response.headers()) {
            return Ok(answer);
        }
        let (mut ahead, version) = (Self::default(), answer.response.version());
        let body = answer.response.body_mut();
        let read = async {
            while ahead.bytes() < bytes && !ahead.is_whole {
                match poll_fn(|context| poll_whole(body, version, context)).await {
                    Some(frame) => ahead.frames.push_back(frame.map_err(|_| Failure::Broken)?),
                    None => ahead.is_whole = true,
                }
            }
            Ok(())
        };
        timeout(time_limit, read).await.unwrap_or(Ok(()))?;
        answer.ahead = Some(Box::new(ahead));
        Ok(answer)
    }

    fn bytes(&self) -> usize {
        self.frames.iter().filter_map(Frame::data_ref).map(Bytes::len).sum()
    }
}

impl Drop for PlaneBody {
    fn drop(&mut self) {
        self.end_visit();
    }
}

impl PlaneBody {
    fn end_visit(&mut self) {
        // A client leaves a response of unknown length at any time, so that says nothing.
        let is_overdue = |since: Instant| {
            since.elapsed() >= limits::ABANDONED_AFTER
                && self.body.size_hint().exact().is_some_and(|left| left > 0)
                && !self.backend.has_own_timeout
        };
        if self.stalled.is_some_and(is_overdue)
            && let Some(visit) = &mut self.visit
        {
            visit.broke_off(FailureKind::Timeout);
        }
        (self.visit, self.running) = (None, None);
    }

    /// Returns whether the plane would go on working, with a slot, after its client has left.
    fn outlasts_client(&self) -> bool {
        self.slot.is_limited() && self.version < Version::HTTP_2 && !self.has_plane_ended()
    }

    /// Reads the rest of the response, so that its slot is free only when the plane is done.
    fn abandon(mut self: Box<Self>) {
        self.end_visit();
        let (tasks, time_limit) =
            (self.connection.tasks.clone(), self.backend.settings.response_timeout);
        tasks.execute(async move {
            let mut plane = self;
            let _ = timeout(time_limit, abandoned::discard(&mut plane.body)).await;
        });
    }

    /// Frees the slot at the end of the body, and while a download waits for its client.
    fn follow_with_slot(&mut self, polled: &Polled) {
        match polled {
            Poll::Pending => self.slot.resume(),
            Poll::Ready(Some(Ok(frame))) => {
                self.read = self.read.saturating_add(frame.data_ref().map_or(0, Bytes::len));
                if self.read > limits::DOWNLOAD_BYTES {
                    self.slot.pause();
                }
            }
            Poll::Ready(_) => self.slot = Slot::default(),
        }
    }

    fn is_closed(&mut self, context: &mut Context<'_>) -> bool {
        if self.body.size_hint().exact().is_some() {
            return false;
        }
        let kind = if self.has_events { Closing::Streams } else { Closing::Endless };
        self.closes.get_or_insert_with(|| self.backend.route.hold.closes(kind));
        self.closes.take_if(|it| it.as_mut().poll(context).is_ready()).is_some()
    }

    pub(super) fn poll_plane(&mut self, context: &mut Context<'_>) -> Polled {
        if let Some(ahead) = self.ahead.as_mut().filter(|it| it.is_whole || !it.frames.is_empty()) {
            return Poll::Ready(ahead.frames.pop_front().map(Ok));
        }
        let mut polled = poll_whole(&mut self.body, self.version, context);
        if polled.is_pending() && self.is_closed(context) {
            // A client drops an event that has not ended. Any other body must not look whole.
            polled = Poll::Ready(
                (!self.has_events).then(|| Err("the application stops for a planned move".into())),
            );
        }
        self.stalled = polled.is_pending().then(|| self.stalled.unwrap_or_else(Instant::now));
        if self.slot.is_limited() {
            self.follow_with_slot(&polled);
        }
        polled
    }

    /// Like `poll_plane`, but the response to a write waits for the agent's confirmations.
    fn poll_confirmed(&mut self, context: &mut Context<'_>) -> Polled {
        let Some(mut gate) = self.gate.take() else { return self.poll_plane(context) };
        let polled = gate.poll(self, context);
        self.gate = (!gate.is_done()).then_some(gate);
        polled
    }

    pub(super) fn has_read_ahead(&self) -> bool {
        self.ahead.as_ref().is_some_and(|it| !it.frames.is_empty())
    }

    /// A client of HTTP/1 takes a response for whole once it has as many bytes as were announced.
    pub(super) fn has_all_data(&self) -> bool {
        self.has_plane_ended() || self.size_hint().exact() == Some(0)
    }

    fn is_end_stream(&self) -> bool {
        self.has_plane_ended() && self.gate.is_none()
    }

    fn has_plane_ended(&self) -> bool {
        match &self.ahead {
            Some(ahead) => ahead.frames.is_empty() && (ahead.is_whole || self.body.is_end_stream()),
            None => self.body.is_end_stream(),
        }
    }

    fn size_hint(&self) -> SizeHint {
        let hint = self.body.size_hint();
        match self.ahead.as_ref().zip(hint.exact()) {
            Some((ahead, left)) => SizeHint::with_exact(left + ahead.bytes() as u64),
            None => hint,
        }
    }

    fn poll_frame(&mut self, context: &mut Context<'_>) -> Polled {
        if self.streams_at.take_if(|it| it.as_mut().poll(context).is_ready()).is_some() {
            (self.visit, self.slot) = (None, Slot::default());
        }
        loop {
            let frame = ready!(self.poll_confirmed(context)?);
            let Some(messages) = &mut self.messages else { return Poll::Ready(frame.map(Ok)) };
            if frame.as_ref().and_then(Frame::trailers_ref).is_some_and(grpc::is_server_error)
                && let Some(visit) = &mut self.visit
            {
                visit.broke_off(FailureKind::ServerError);
            }
            let frame = frame.map(|frame| frame.map_data(|data| messages.push(data)));
            match frame.as_ref().and_then(Frame::data_ref) {
                Some(data) if data.is_empty() => {}
                None if !messages.is_empty() => {
                    return Poll::Ready(Some(Err("the call ended within a message".into())));
                }
                _ => return Poll::Ready(frame.map(Ok)),
            }
        }
    }

    /// Polls the next frame, and fails if the client must give way.
    fn poll_charged(&mut self, charged: Option<&mut Buffers>, context: &mut Context<'_>) -> Polled {
        let polled = self.poll_frame(context);
        let unread = buffers::window(&self.body, self.version)
            + self.messages.as_ref().map_or(0, |it| it.len());
        if charged.is_none_or(|it| it.follow(&polled, unread)) {
            return polled;
        }
        // It says nothing about the plane.
        self.visit = None;
        Poll::Ready(Some(Err(
            "the gateway is short of memory, and this client holds too much".into()
        )))
    }

    /// Counts and logs an error of the body.
    fn report(&mut self, error: &Broken) {
        match &mut self.visit {
            Some(visit) if self.connection.tasks.cut.is_cancelled() => {
                visit.counted().dropped = Some(FailureKind::NoResponse)
            }
            Some(visit) => visit.broke_off(FailureKind::Cut),
            None => {}
        }
        let route = &self.backend.route.name;
        metrics::counter!("biplane_gateway_interrupted_responses_total", "route" => route.to_string()).increment(1);
        if self.backend.should_log(Failure::Interrupted) {
            let Connection { to, tasks, .. } = &*self.connection;
            let why = if tasks.cut.is_cancelled() {
                "the gateway cut the connection"
            } else {
                &error.to_string()
            };
            tracing::warn!(%route, plane = %to.plane(), server = %to.server(), "a client got only a part of a response: {why}");
        }
    }
}

/// Returns whether the server reset this one stream. Its code then means something to the client.
fn is_reset_by_server(error: &Broken) -> bool {
    let cause = error.source().and_then(|cause| cause.downcast_ref::<h2::Error>());
    cause.is_some_and(|cause| cause.is_remote() && cause.is_reset())
}

/// The source of a response body.
pub(super) enum Source {
    Plane(Box<PlaneBody>),
    Gateway(Full<Bytes>),
}

impl Source {
    pub(super) fn connection(&self) -> Option<&Connection> {
        match self {
            Self::Plane(plane) => Some(&plane.connection),
            Self::Gateway(_) => None,
        }
    }

    pub(super) fn take_visit(&mut self) -> Option<Box<Visit>> {
        match self {
            Self::Plane(plane) => plane.visit.take(),
            Self::Gateway(_) => None,
        }
    }
}

/// The body of a response. The request counts as in flight until it is dropped.
pub(super) struct ResponseBody {
    source: Source,
    record: Option<Box<Record>>,
    busy: RequestGuard,
    /// Absent if a tunnel has taken the charge.
    buffers: Option<Buffers>,
    is_multiplexed: bool,
}

/// A piece of a response body. HTTP/2 takes the last pieces before the client has room for them, so
/// each keeps its request in flight until it is sent.
pub(super) struct Piece {
    bytes: Bytes,
    _busy: Option<RequestGuard>,
    _charge: Option<Charge>,
}

impl Buf for Piece {
    fn remaining(&self) -> usize {
        self.bytes.remaining()
    }

    fn chunk(&self) -> &[u8] {
        self.bytes.chunk()
    }

    fn advance(&mut self, count: usize) {
        self.bytes.advance(count);
    }
}

impl ResponseBody {
    pub(super) fn new(source: Source, request: &mut Outgoing, busy: RequestGuard) -> Self {
        Self {
            source,
            record: request.record.take(),
            busy,
            buffers: request.charge.take().map(Buffers::new),
            is_multiplexed: request.is_multiplexed(),
        }
    }
}

impl Drop for ResponseBody {
    fn drop(&mut self) {
        // A gateway that stops drops its responses without polling them again.
        if let Some(record) = &self.record
            && self.busy.session.shared().stop.is_cancelled()
            && !self.is_end_stream()
        {
            record.set_error(Some(Failure::Interrupted));
        }
        // In the pool, the connection would keep its buffers, and nobody would be charged for them.
        if let Source::Plane(plane) = &mut self.source
            && self.buffers.as_ref().is_some_and(Buffers::have_grown)
            && matches!(plane.connection.owner, Owner::Pool(_))
            && self.busy.session.shared().budget.is_short_of_memory()
        {
            plane.connection.owner = Owner::Request;
        }
        if matches!(&self.source, Source::Plane(plane) if plane.outlasts_client())
            && let Source::Plane(plane) =
                std::mem::replace(&mut self.source, Source::Gateway(Full::default()))
        {
            plane.abandon();
        }
    }
}

impl Body for ResponseBody {
    type Data = Piece;
    type Error = Broken;

    fn poll_frame(self: Pin<&mut Self>, context: &mut Context<'_>) -> Polled<Piece> {
        let Self { source, record, busy, buffers, is_multiplexed } = self.get_mut();
        let frame = match source {
            Source::Gateway(text) => ready!(Pin::new(text).poll_frame(context)?),
            Source::Plane(plane) => match ready!(plane.poll_charged(buffers.as_mut(), context))
                .transpose()
            {
                Ok(frame) => frame,
                Err(error) => {
                    plane.report(&error);
                    record.iter().for_each(|record| record.set_error(Some(Failure::Interrupted)));
                    if plane.messages.is_none() || is_reset_by_server(&error) {
                        return Poll::Ready(Some(Err(error)));
                    }
                    Some(Frame::trailers(grpc::unavailable(Failure::Interrupted.response().1)))
                }
            },
        };
        if let (Some(record), Some(data)) = (record, frame.as_ref().and_then(Frame::data_ref)) {
            record.sent(data.len() as u64);
        }
        let least = if matches!(source, Source::Plane(_)) {
            limits::FIRST_BUFFER
        } else {
            limits::REFUSAL_BYTES
        };
        let piece = |bytes: Bytes| {
            let mut unsent = is_multiplexed.then(|| busy.session.begin());
            unsent.iter_mut().for_each(|it| it.set_awaits_client(true));
            // A piece keeps the buffer alive that it was read into. HTTP/1 queues only a few small ones.
            let charged = buffers.as_ref().filter(|it| *is_multiplexed || it.have_grown());
            let charge =
                charged.map(|it| Charge::of_buffer(&it.charge.share, bytes.len().max(least)));
            Piece { bytes, _busy: unsent, _charge: charge }
        };
        Poll::Ready(frame.map(|frame| Ok(frame.map_data(piece))))
    }

    fn is_end_stream(&self) -> bool {
        match &self.source {
            Source::Plane(plane) => plane.is_end_stream(),
            Source::Gateway(text) => text.is_end_stream(),
        }
    }

    fn size_hint(&self) -> SizeHint {
        match &self.source {
            Source::Plane(plane) if plane.messages.is_some() => SizeHint::new(),
            Source::Plane(plane) => plane.size_hint(),
            Source::Gateway(text) => text.size_hint(),
        }
    }
}
