//! The body of a response, which is streamed.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes};
use http_body_util::Full;
use hyper::Version;
use hyper::body::{Body, Frame, Incoming, SizeHint};

use super::failure::Failure;
use super::front::Backend;
use super::grpc::{self, WholeMessages};
use super::pool::{Checkout, Connection};
use super::record::Record;
use super::request::Outgoing;
use super::session::RequestGuard;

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
}

impl PlaneBody {
    fn poll_frame(&mut self, context: &mut Context<'_>) -> Polled {
        loop {
            let frame = ready!(poll_whole(&mut self.body, self.version, context)?);
            let Some(messages) = &mut self.messages else { return Poll::Ready(frame.map(Ok)) };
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

    /// Counts and logs an error of the body.
    fn report(&self, error: &Broken) {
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
    Plane(PlaneBody),
    Gateway(Full<Bytes>),
}

impl Source {
    pub(super) fn connection(&self) -> Option<&Connection> {
        match self {
            Self::Plane(plane) => Some(&plane.connection),
            Self::Gateway(_) => None,
        }
    }
}

/// The body of a response. The request counts as in flight until it is dropped.
pub(super) struct ResponseBody {
    source: Source,
    record: Option<Box<Record>>,
    busy: RequestGuard,
    is_multiplexed: bool,
}

/// A piece of a response body. HTTP/2 takes the last pieces before the client has room for them, so
/// each keeps its request in flight until it is sent.
pub(super) struct Piece {
    bytes: Bytes,
    _busy: Option<RequestGuard>,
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
            is_multiplexed: request.is_multiplexed(),
        }
    }
}

impl Drop for ResponseBody {
    fn drop(&mut self) {
        // A gateway that stops drops its responses without polling them again.
        if let Some(record) = &self.record
            && self.busy.0.shared().stop.is_cancelled()
            && !self.is_end_stream()
        {
            record.set_error(Some(Failure::Interrupted));
        }
    }
}

impl Body for ResponseBody {
    type Data = Piece;
    type Error = Broken;

    fn poll_frame(self: Pin<&mut Self>, context: &mut Context<'_>) -> Polled<Piece> {
        let Self { source, record, busy, is_multiplexed } = self.get_mut();
        let frame = match source {
            Source::Gateway(text) => ready!(Pin::new(text).poll_frame(context)?),
            Source::Plane(plane) => match ready!(plane.poll_frame(context)).transpose() {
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
        let piece = |bytes| Piece { bytes, _busy: is_multiplexed.then(|| busy.0.begin()) };
        Poll::Ready(frame.map(|frame| Ok(frame.map_data(piece))))
    }

    fn is_end_stream(&self) -> bool {
        match &self.source {
            Source::Plane(plane) => plane.body.is_end_stream(),
            Source::Gateway(text) => text.is_end_stream(),
        }
    }

    fn size_hint(&self) -> SizeHint {
        match &self.source {
            Source::Plane(plane) if plane.messages.is_some() => SizeHint::new(),
            Source::Plane(plane) => plane.body.size_hint(),
            Source::Gateway(text) => text.size_hint(),
        }
    }
}
