//! The bodies of requests and responses. Both are streamed.

use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http_body_util::Full;
use hyper::Version;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use tokio::time::Instant;

use super::pool::Checkout;
use super::session::RequestGuard;
use crate::limits;

type Broken = Box<dyn std::error::Error + Send + Sync>;
type Polled = Poll<Option<Result<Frame<Bytes>, Broken>>>;

/// Polls the next frame of a body. hyper silently ends an HTTP/2 body after a reset with
/// `NO_ERROR`; this function turns that into an error, so that a truncated body is not forwarded as
/// complete.
fn poll_whole(body: &mut Incoming, version: Version, context: &mut Context<'_>) -> Polled {
    Poll::Ready(match ready!(Pin::new(&mut *body).poll_frame(context)) {
        None if version == Version::HTTP_2 && !body.is_end_stream() => {
            Some(Err("the stream was reset before its end".into()))
        }
        piece => piece.map(|piece| Ok(piece?)),
    })
}

/// The progress of a request body. It determines whether the client or the plane caused a delay or
/// an error.
#[derive(Clone, Copy, Debug)]
pub(super) struct Progress {
    /// When the last chunk was forwarded.
    pub(super) at: Instant,
    /// Whether the gateway is waiting for the client's next chunk.
    pub(super) waits: bool,
    /// Whether the client aborted the body.
    pub(super) broken: bool,
}

#[derive(Debug)]
struct State {
    body: Incoming,
    version: Version,
    ended: bool,
    progress: Progress,
    /// All bytes read so far, or `None` once the body cannot be replayed.
    kept: Option<Vec<u8>>,
    /// The number of rewinds. A `RequestBody` from before the last rewind gets no more data.
    rewinds: u32,
}

/// The body of a client's request, shared between the request and its attempts.
#[derive(Clone, Debug)]
pub(super) struct Upload(Arc<Mutex<State>>);

impl Upload {
    /// Returns `None` for an empty body.
    pub(super) fn new(body: Incoming, version: Version) -> Option<Self> {
        (!body.is_end_stream()).then(|| {
            let progress = Progress { at: Instant::now(), waits: false, broken: false };
            let state =
                State { body, version, ended: false, progress, kept: Some(Vec::new()), rewinds: 0 };
            Self(Arc::new(Mutex::new(state)))
        })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn progress(&self) -> Progress {
        self.state().progress
    }

    /// Returns the body from its start. With `keeps`, up to [`limits::REPLAY_BYTES`] are retained
    /// for a replay.
    pub(super) fn body(&self, keeps: bool) -> RequestBody {
        let state = self.state();
        let again = state.kept.as_deref().map(Bytes::copy_from_slice).unwrap_or_default();
        RequestBody { upload: Some(self.clone()), again, rewinds: state.rewinds, keeps }
    }

    /// Detaches the body from the current attempt. Returns whether it can be replayed from its
    /// start.
    pub(super) fn rewind(&self) -> bool {
        let mut state = self.state();
        state.rewinds += 1;
        state.kept.is_some()
    }
}

/// The body of a request to a plane. The default is empty.
#[derive(Debug, Default)]
pub(super) struct RequestBody {
    upload: Option<Upload>,
    /// The bytes that an earlier attempt has read, which are sent first.
    again: Bytes,
    rewinds: u32,
    keeps: bool,
}

impl Body for RequestBody {
    type Data = Bytes;
    type Error = Broken;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Polled {
        if !self.again.is_empty() {
            return Poll::Ready(Some(Ok(Frame::data(std::mem::take(&mut self.again)))));
        }
        let Some(upload) = &self.upload else { return Poll::Ready(None) };
        let State { body, version, ended, progress, kept, rewinds } = &mut *upload.state();
        if *rewinds != self.rewinds {
            return Poll::Ready(Some(Err("another attempt sends this body".into())));
        }
        let polled = if *ended { Poll::Ready(None) } else { poll_whole(body, *version, context) };
        if polled.is_ready() || !progress.waits {
            progress.at = Instant::now();
        }
        progress.waits = polled.is_pending();
        match &polled {
            Poll::Pending => {}
            Poll::Ready(None) => *ended = true,
            Poll::Ready(Some(Err(_))) => (progress.broken, *kept) = (true, None),
            Poll::Ready(Some(Ok(frame))) => match (kept.as_mut(), frame.data_ref()) {
                (Some(all), Some(piece))
                    if self.keeps && all.len() + piece.len() <= limits::REPLAY_BYTES =>
                {
                    all.extend_from_slice(piece);
                }
                _ => *kept = None,
            },
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        let ended = |state: &State| state.rewinds == self.rewinds && state.body.is_end_stream();
        self.again.is_empty() && self.upload.as_ref().is_none_or(|upload| ended(&upload.state()))
    }

    fn size_hint(&self) -> SizeHint {
        let rest = self.upload.as_ref().map_or(Some(0), |it| it.state().body.size_hint().exact());
        rest.map_or_else(SizeHint::new, |rest| SizeHint::with_exact(rest + self.again.len() as u64))
    }
}

/// The source of a response body.
pub(super) enum Source {
    /// A plane. The connection returns to the pool when the body is dropped.
    Plane { body: Incoming, version: Version, _connection: Checkout },
    /// The gateway itself.
    Gateway(Full<Bytes>),
}

/// The body of a response. The request counts as in flight until it is dropped.
pub(super) struct ResponseBody {
    pub(super) source: Source,
    pub(super) _busy: RequestGuard,
}

impl Body for ResponseBody {
    type Data = Bytes;
    type Error = Broken;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Polled {
        match &mut self.source {
            Source::Plane { body, version, .. } => poll_whole(body, *version, context),
            Source::Gateway(text) => {
                Pin::new(text).poll_frame(context).map_err(|never| match never {})
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        match &self.source {
            Source::Plane { body, .. } => body.is_end_stream(),
            Source::Gateway(text) => text.is_end_stream(),
        }
    }

    fn size_hint(&self) -> SizeHint {
        match &self.source {
            Source::Plane { body, .. } => body.size_hint(),
            Source::Gateway(text) => text.size_hint(),
        }
    }
}
