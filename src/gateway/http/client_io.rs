//! A client's connection as hyper reads and writes it.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use tokio::io::{AsyncBufRead as _, AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::{Instant, Sleep, sleep};
use tokio_rustls::server::TlsStream;
use tokio_util::either::Either;

use super::frames::Frames;
use super::session::{Flags, Session};
use super::target::RequestLine;
use crate::budget::Charge;
use crate::{limits, upstream};

/// A connection with or without TLS. Using one type for both means that hyper is compiled only
/// once.
pub(super) type Stream = Either<TcpStream, Box<TlsStream<TcpStream>>>;

/// A write of this many bytes is more than the acknowledgements of an idle HTTP/2 connection.
const PROGRESS: usize = 64;
/// Copying this many bytes for one `send` costs less than a `writev`.
const SMALL: usize = 1024;

/// A connection that tells its session how responses progress, so that a slow reader is not idle. It
/// charges the buffers that its input fills.
pub(super) struct ClientIo {
    pub(super) stream: Stream,
    pub(super) session: Arc<Session>,
    /// Input that was looked at before hyper got the connection.
    again: Bytes,
    /// Present for HTTP/2.
    frames: Option<Box<Frames>>,
    charge: Charge,
    /// The memory that TLS and hyper need without input, in bytes.
    buffers: usize,
    /// The bytes that have arrived since the session's number of requests was `begun`.
    received: usize,
    begun: u32,
}

impl Drop for ClientIo {
    fn drop(&mut self) {
        // After an orderly close, Linux would keep what the client does not read.
        if self.session.cut().is_cancelled() {
            upstream::reset_at_close(self.socket());
        }
    }
}

impl ClientIo {
    pub(super) fn new(stream: Stream, session: &Arc<Session>) -> Self {
        let charge = Charge::of_buffer(session.share(), 0);
        let session = Arc::clone(session);
        let mut io = Self {
            stream,
            session,
            again: Bytes::new(),
            frames: None,
            charge,
            buffers: 0,
            received: 0,
            begun: 0,
        };
        io.set_buffers(0);
        io
    }

    /// Charges these bytes for hyper, whose buffers are new or gone.
    pub(super) fn set_buffers(&mut self, bytes: usize) {
        let of_tls = if matches!(self.stream, Either::Right(_)) { limits::TLS_BYTES } else { 0 };
        (self.buffers, self.received) = (of_tls + bytes, 0);
        self.charge.resize(self.buffers);
    }

    pub(super) fn begin_http2(&mut self) {
        self.frames = Some(Box::new(Frames::new()));
        self.set_buffers(limits::HTTP2_BYTES);
    }

    pub(super) fn read_again(&mut self, bytes: Bytes) {
        self.again = bytes;
    }

    fn note_input(&mut self, input: &[u8]) -> io::Result<()> {
        let bytes = input.len();
        let Flags { moved, upgraded, .. } = &self.session.flags;
        if bytes >= PROGRESS {
            moved.set(true);
        }
        let begun = self.session.requests_begun();
        // A tunnel has buffers of a fixed size.
        if std::mem::replace(&mut self.begun, begun) != begun || upgraded.get() {
            self.received = 0;
        }
        self.received = limits::HTTP_BUFFER.min(self.received + bytes);
        let grown = if self.received >= limits::FIRST_BUFFER { 2 * self.received } else { 0 };
        let has_open_headers = self.frames.as_mut().is_some_and(|frames| {
            frames.follow(input);
            frames.has_open_headers
        });
        let headers = if has_open_headers { limits::OPEN_HEADERS_BYTES } else { 0 };
        // The input of requests that were admitted may go on. Without one, thousands can grow at once.
        if self.charge.resize(self.buffers + grown + headers)
            || (self.session.is_busy() && !has_open_headers)
        {
            return Ok(());
        }
        self.session.cut().cancel();
        Err(io::ErrorKind::OutOfMemory.into())
    }

    pub(super) fn socket(&self) -> &TcpStream {
        match &self.stream {
            Either::Left(stream) => stream,
            Either::Right(stream) => stream.get_ref().0,
        }
    }
}

impl AsyncRead for ClientIo {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if !self.again.is_empty() {
            let length = self.again.len().min(buffer.remaining());
            buffer.put_slice(&self.again.split_to(length));
            return Poll::Ready(Ok(()));
        }
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.stream).poll_read(context, buffer))?;
        Poll::Ready(
            self.note_input(&buffer.filled()[before..]).inspect_err(|_| buffer.set_filled(before)),
        )
    }
}

impl AsyncWrite for ClientIo {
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
        self.session.flags.unflushed.set(true);
        let is_plain = matches!(self.stream, Either::Left(_));
        let stream = Pin::new(&mut self.stream);
        let written = ready!(match pieces {
            [only] => stream.poll_write(context, only),
            [head, body] if is_plain && head.len() + body.len() <= SMALL => {
                stream.poll_write(context, &[&head[..], body].concat())
            }
            _ => stream.poll_write_vectored(context, pieces),
        })?;
        if written >= PROGRESS {
            self.session.flags.used.set(true);
            self.session.flags.moved.set(true);
        }
        Poll::Ready(Ok(written))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(Pin::new(&mut self.stream).poll_flush(context))?;
        self.session.flags.unflushed.set(false);
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

/// An HTTP/1 connection, which adapts hyper to a proxy's needs:
///
/// - It gives hyper no input after a request has ended, so that the caller can take it back.
///   A hot connection continues if hyper cannot have read a part of the next request.
/// - It escapes the target of the request that follows.
/// - It delays the end of the input, so that a client that has half-closed gets its response.
/// - It withholds hyper's own error responses, which have no text, and hyper's shutdown.
pub(super) struct Http1Io {
    pub(super) inner: ClientIo,
    /// Input that was read and escaped, but not yet given to hyper.
    pub(super) unread: Bytes,
    line: RequestLine,
    /// Whether the input so far ends with an empty line, and so not within a head.
    after_empty_line: bool,
    /// Expires when a client that has closed its sending side counts as gone.
    half_closed: Option<Pin<Box<Sleep>>>,
    /// Whether hyper wanted to refuse a request.
    pub(super) withheld_refusal: bool,
}

impl Http1Io {
    pub(super) const fn new(inner: ClientIo) -> Self {
        Self {
            inner,
            unread: Bytes::new(),
            line: RequestLine::Method,
            after_empty_line: false,
            half_closed: None,
            withheld_refusal: false,
        }
    }

    /// Prepares for the next request, of which hyper has already read `start`.
    pub(super) fn restart(&mut self, start: &[u8]) {
        self.inner.session.flags.has_served.set(false);
        self.line = RequestLine::Method;
        if !start.is_empty() || !self.unread.is_empty() {
            let unread = [start, &self.unread].concat();
            self.unread = self.line.escape(&unread).unwrap_or(unread).into();
        }
    }

    /// Waits until there is input or the connection has ended, without a buffer.
    pub(super) fn poll_readable(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.inner.stream {
            _ if !self.unread.is_empty() => Poll::Ready(Ok(())),
            Either::Left(stream) => stream.poll_read_ready(context),
            Either::Right(stream) => Pin::new(stream).poll_fill_buf(context).map_ok(drop),
        }
    }

    fn poll_end_of_input(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let session = &self.inner.session;
        if session.flags.upgraded.get() || !session.is_responding() {
            return Poll::Ready(());
        }
        session.closed_at.get_or_init(Instant::now);
        let gone = self.half_closed.get_or_insert_with(|| Box::pin(sleep(limits::HALF_CLOSED)));
        if session.flags.unflushed.get() {
            return Poll::Pending;
        }
        gone.as_mut().poll(context)
    }
}

impl AsyncRead for Http1Io {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let session = &self.inner.session;
        if session.is_between_requests() {
            let Flags { hot, unflushed, .. } = &session.flags;
            if !hot.get() || unflushed.get() || !self.after_empty_line {
                hot.set(false);
                // No waker is needed: the caller takes the connection once the response is flushed.
                return Poll::Pending;
            }
            self.restart(&[]);
        }
        if self.unread.is_empty() {
            let before = buffer.filled().len();
            ready!(Pin::new(&mut self.inner).poll_read(context, buffer))?;
            let read = &buffer.filled()[before..];
            if read.is_empty() {
                return self.poll_end_of_input(context).map(Ok);
            }
            self.after_empty_line = read.ends_with(b"\r\n\r\n");
            let Some(escaped) = self.line.escape(read) else { return Poll::Ready(Ok(())) };
            self.unread = escaped.into();
            buffer.set_filled(before);
        }
        self.after_empty_line = false;
        let length = self.unread.len().min(buffer.remaining());
        buffer.put_slice(&self.unread.split_to(length));
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Http1Io {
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
        // Without a request, hyper can only be writing a refusal.
        if !self.inner.session.flags.has_served.get() {
            self.withheld_refusal = true;
            return Poll::Ready(Ok(pieces.iter().map(|piece| piece.len()).sum()));
        }
        Pin::new(&mut self.inner).poll_write_vectored(context, pieces)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.inner.session.flags.unflushed.get() {
            ready!(Pin::new(&mut self.inner).poll_flush(context))?;
            // The response has progressed. hyper must read again to restart the timer.
            if self.half_closed.take().is_some() {
                context.waker().wake_by_ref();
            }
        }
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.inner.session.flags.upgraded.get() {
            return Pin::new(&mut self.inner).poll_shutdown(context);
        }
        Poll::Ready(Ok(()))
    }
}
