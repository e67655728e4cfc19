//! The body of a request, which is streamed.

use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use http_body_util::BodyExt as _;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use hyper::{Request, StatusCode, Version};
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

use super::body::{Broken, Polled, poll_whole};
use super::buffers::{self, Buffers};
use super::session::RequestGuard;
use crate::limits;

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

/// The part of a body that the client has yet to send.
struct Unread {
    body: Incoming,
    busy: RequestGuard,
}

impl Unread {
    /// Reads the body to its end. Many clients look at the response only afterwards, and an HTTP/1
    /// connection remains usable.
    async fn discard(mut self) {
        let to_end = async {
            while let Some(frame) = timeout(limits::LINGER_PAUSE, self.body.frame()).await.ok()? {
                frame.ok()?;
            }
            Some(())
        };
        if timeout(limits::LINGER, to_end).await.ok().flatten().is_none() {
            self.abandon();
        }
    }

    fn abandon(self) {
        let flags = &self.busy.session.flags;
        flags.stays_with_hyper.set(true);
        flags.unread_input.set(true);
    }
}

struct State {
    /// `None` once the body has ended.
    unread: Option<Unread>,
    version: Version,
    /// Whether the client waits for `100 Continue`. hyper sends that when the body is first read.
    awaits_continue: bool,
    /// Whether the client may pause for as long as it likes, as in a gRPC stream.
    may_pause: bool,
    buffers: Buffers,
    progress: Progress,
    /// All bytes read so far, or `None` once the body cannot be replayed.
    kept: Option<Vec<u8>>,
    /// The number of rewinds. A `RequestBody` from before the last rewind gets no more data.
    rewinds: u32,
}

impl State {
    fn poll_frame(&mut self, context: &mut Context<'_>) -> Polled {
        let Some(Unread { body, busy }) = &mut self.unread else { return Poll::Ready(None) };
        self.awaits_continue = false;
        let polled = poll_whole(body, self.version, context);
        busy.set_awaits_client(polled.is_pending() && !self.may_pause);
        let kept = self.kept.as_ref().map_or(0, Vec::capacity);
        self.buffers.follow(&polled, buffers::window(body, self.version) + kept);
        let frame = ready!(polled?);
        if frame.as_ref().is_none_or(Frame::is_trailers) || body.is_end_stream() {
            self.unread = None;
        }
        Poll::Ready(frame.map(|it| Ok(it.map_data(|bytes| self.buffers.queue(bytes)))))
    }
}

impl Drop for State {
    fn drop(&mut self) {
        match self.unread.take() {
            Some(unread) if self.awaits_continue || self.progress.broken => unread.abandon(),
            Some(unread) => drop(tokio::spawn(unread.discard())),
            None => {}
        }
    }
}

/// The body of a client's request, shared between the request and its attempts.
#[derive(Clone)]
pub(super) struct Upload(Arc<Mutex<State>>);

impl Upload {
    /// Wraps a body that is not empty. `busy` is held until the body has ended.
    pub(super) fn new(
        body: Incoming,
        version: Version,
        awaits_continue: bool,
        may_pause: bool,
        busy: RequestGuard,
        buffers: Buffers,
    ) -> Self {
        Self(Arc::new(Mutex::new(State {
            unread: Some(Unread { body, busy }),
            version,
            awaits_continue,
            may_pause,
            buffers,
            progress: Progress { at: Instant::now(), waits: false, broken: false },
            kept: Some(Vec::new()),
            rewinds: 0,
        })))
    }

    pub(super) fn awaits_continue(&self) -> bool {
        self.state().awaits_continue
    }

    pub(super) fn has_ended(&self) -> bool {
        self.state().unread.is_none()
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
        RequestBody {
            upload: Some(self.clone()),
            again,
            rewinds: state.rewinds,
            keeps,
            go_ahead: None,
        }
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
#[derive(Default)]
pub(super) struct RequestBody {
    upload: Option<Upload>,
    /// The bytes that an earlier attempt has read, which are sent first.
    again: Bytes,
    rewinds: u32,
    keeps: bool,
    /// Completes when the body may be sent.
    go_ahead: Option<BoxFuture<'static, ()>>,
}

/// Holds a request's body back until the server sends `100 Continue`, so that the client does not
/// upload what the server refuses. A server that ignores `Expect` gets the body after `time_limit`.
pub(super) fn await_continue(request: &mut Request<RequestBody>, time_limit: Duration) {
    let continued = CancellationToken::new();
    let go_ahead = timeout(time_limit, continued.clone().cancelled_owned());
    request.body_mut().go_ahead = Some(go_ahead.map(drop).boxed());
    hyper::ext::on_informational(request, move |response| {
        if response.status() == StatusCode::CONTINUE {
            continued.cancel();
        }
    });
}

impl Body for RequestBody {
    type Data = Bytes;
    type Error = Broken;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Polled {
        if let Some(go_ahead) = &mut self.go_ahead {
            ready!(go_ahead.poll_unpin(context));
            self.go_ahead = None;
        }
        if !self.again.is_empty() {
            return Poll::Ready(Some(Ok(Frame::data(std::mem::take(&mut self.again)))));
        }
        let Some(upload) = &self.upload else { return Poll::Ready(None) };
        let mut state = upload.state();
        if state.rewinds != self.rewinds {
            return Poll::Ready(Some(Err("another attempt sends this body".into())));
        }
        let polled = state.poll_frame(context);
        let State { progress, kept, .. } = &mut *state;
        if polled.is_ready() || !progress.waits {
            progress.at = Instant::now();
        }
        progress.waits = polled.is_pending();
        match &polled {
            Poll::Pending | Poll::Ready(None) => {}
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
        let ended = |state: &State| state.rewinds == self.rewinds && state.unread.is_none();
        self.again.is_empty() && self.upload.as_ref().is_none_or(|upload| ended(&upload.state()))
    }

    fn size_hint(&self) -> SizeHint {
        let unread = |it: &Upload| Some(it.state().unread.as_ref()?.body.size_hint().exact());
        let rest = self.upload.as_ref().and_then(unread).unwrap_or(Some(0));
        rest.map_or_else(SizeHint::new, |rest| SizeHint::with_exact(rest + self.again.len() as u64))
    }
}
