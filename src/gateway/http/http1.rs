//! Serves an HTTP/1 connection.
//!
//! hyper keeps 16 kB of buffers for each connection. So it gets the connection only while there is a
//! request, and an idle connection is little more than its socket. A *hot* connection, whose requests
//! follow each other quickly, stays with hyper for as long as they keep coming.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use hyper::server::conn::http1::{Builder, UpgradeableConnection};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::{Instant, Sleep, sleep, timeout};

use super::client_io::{ClientIo, Http1Io};
use super::failure::Failure;
use super::handler::Requests;
use super::local;
use super::record::Record;
use super::session::Session;
use crate::when_woken::WhenWoken;
use crate::{limits, upstream};

enum State {
    Idle(Http1Io),
    Serving(Box<UpgradeableConnection<TokioIo<Http1Io>, Requests>>),
    Taken,
}

/// A future that serves requests. Afterwards, [`Http1Connection::close`] must end the connection.
pub(super) struct Http1Connection {
    session: Arc<Session>,
    state: State,
    shutting_down: bool,
    /// When the connection was last taken from hyper.
    idle_since: Option<Instant>,
    /// Expires when a hot connection is no longer known to be hot.
    cools: Option<WhenWoken<Pin<Box<Sleep>>>>,
    /// The session's number of requests when that timer was started.
    begun_before: u32,
}

impl Http1Connection {
    pub(super) fn new(io: ClientIo) -> Self {
        let session = Arc::clone(&io.session);
        Self {
            session,
            state: State::Idle(Http1Io::new(io)),
            shutting_down: false,
            idle_since: None,
            cools: None,
            begun_before: 0,
        }
    }

    /// Ends the connection after the request in flight, if there is one.
    pub(super) fn graceful_shutdown(&mut self) {
        self.shutting_down = true;
        if let State::Serving(connection) = &mut self.state {
            Pin::new(&mut **connection).graceful_shutdown();
        }
    }

    /// Takes the connection back from hyper. Returns `None` if it has become a tunnel.
    fn take_io(&mut self) -> Option<Http1Io> {
        match std::mem::replace(&mut self.state, State::Taken) {
            State::Idle(io) => Some(io),
            State::Serving(connection) => {
                let parts = connection.into_parts()?;
                let mut io = parts.io.into_inner();
                io.restart(&parts.read_buf);
                io.inner.set_buffers(io.unread.len());
                Some(io)
            }
            State::Taken => None,
        }
    }

    fn give_to_hyper(&mut self, mut io: Http1Io) -> State {
        io.inner.set_buffers(2 * limits::FIRST_BUFFER);
        // A head that stalls must not keep its connection hot.
        if io.unread.is_empty()
            && self.idle_since.is_some_and(|since| since.elapsed() < limits::HOT_CONNECTION)
        {
            self.cools
                .get_or_insert_with(|| WhenWoken::new(Box::pin(sleep(limits::HOT_CONNECTION))));
            self.session.flags.hot.set(true);
            self.begun_before = self.session.requests_begun();
        }
        let connection = Builder::new()
            // `idle_timeout` covers slow headers, without a timer for each request.
            .header_read_timeout(None)
            .allow_multiple_spaces_in_request_line_delimiters(true)
            .max_headers(limits::HEADER_LINES)
            .max_header_size(limits::HEAD_BYTES as usize)
            .max_buf_size(limits::HTTP_BUFFER)
            .serve_connection(TokioIo::new(io), Requests(Arc::clone(&self.session)));
        State::Serving(Box::new(connection.with_upgrades()))
    }

    /// Completes when a hot connection has got too few requests to stay hot.
    fn poll_cooled(&mut self, context: &mut Context<'_>) -> Poll<()> {
        while let Some(timer) = &mut self.cools {
            ready!(Pin::new(&mut *timer).poll(context));
            let begun = self.session.requests_begun();
            // The first request of a period may be the one that made the connection hot.
            if !self.session.flags.hot.get() || begun.wrapping_sub(self.begun_before) < 2 {
                self.cools = None;
                self.session.flags.hot.set(false);
                return Poll::Ready(());
            }
            self.begun_before = begun;
            *timer = WhenWoken::new(Box::pin(sleep(limits::STAYS_HOT)));
        }
        Poll::Pending
    }

    /// Returns whether hyper holds no more than the start of a request. While a head arrives piece
    /// by piece, that is only asked once, when the connection has `cooled`.
    fn may_leave_hyper(&self, cooled: bool) -> bool {
        let flags = &self.session.flags;
        (flags.has_served.get() || cooled)
            && !flags.hot.get()
            && !self.session.is_responding()
            && !flags.stays_with_hyper.get()
    }

    /// Closes the connection. `ended` is the future's output, or `None` if the gateway aborted it.
    pub(super) async fn close(&mut self, ended: Option<hyper::Result<()>>) {
        let Some(Http1Io { inner: mut io, unread, withheld_refusal, .. }) = self.take_io() else {
            return;
        };
        let session = &self.session;
        let response = match ended {
            Some(Err(error)) if error.is_parse() => {
                let too_large = error.is_parse_too_large();
                let response =
                    self.refuse(if too_large { Failure::HeadTooLarge } else { Failure::Malformed });
                if withheld_refusal { response } else { String::new() }
            }
            _ if session.cut().is_cancelled() => return,
            None if !unread.is_empty() && !session.shared().stop.is_cancelled() => {
                self.refuse(Failure::HeadStalled)
            }
            // hyper reports a failed body as a user error. An HTTP/1.0 client would take an orderly
            // close for the end of the body.
            Some(Err(error)) if error.is_user() => return upstream::reset_at_close(io.socket()),
            None => return upstream::reset_at_close(io.socket()),
            Some(_) => String::new(),
        };
        let closed = timeout(limits::LINGER, finish(&mut io, &response));
        self.session.unless_cut(closed).await;
    }

    /// Answers with an error, without reading the request.
    pub(super) async fn reject(mut self, failure: Failure) {
        if let Some(mut io) = self.take_io() {
            let _ = timeout(limits::LINGER, finish(&mut io.inner, &self.refuse(failure))).await;
        }
    }

    /// Reports a request without a valid head, and returns its response.
    fn refuse(&self, failure: Failure) -> String {
        let session = &self.session;
        session.flags.unread_input.set(true);
        local::report(session, &session.front.default, failure);
        Record::log_unparsed(session, failure);
        let (status, text) = failure.response();
        let head = "content-type: text/plain; charset=utf-8\r\nconnection: close";
        format!("HTTP/1.1 {status}\r\n{head}\r\ncontent-length: {}\r\n\r\n{text}\n", text.len() + 1)
    }
}

impl Future for Http1Connection {
    type Output = hyper::Result<()>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let this = self.get_mut();
        loop {
            let cooled = this.poll_cooled(context).is_ready();
            this.state = match &mut this.state {
                State::Idle(io) => {
                    if this.shutting_down || ready!(io.poll_readable(context)).is_err() {
                        return Poll::Ready(Ok(()));
                    }
                    this.take_io().map_or(State::Taken, |io| this.give_to_hyper(io))
                }
                State::Serving(connection) => {
                    let polled = Pin::new(connection).poll(context);
                    if polled.is_ready() || !this.may_leave_hyper(cooled) {
                        return polled;
                    }
                    this.idle_since = Some(Instant::now());
                    this.take_io().map_or(State::Taken, State::Idle)
                }
                State::Taken => return Poll::Ready(Ok(())),
            };
        }
    }
}

/// Sends the last bytes. Closing with unread input would send a reset, which can destroy the
/// response before the client reads it, so that input is read first (RFC 9112, section 9.6).
async fn finish(io: &mut ClientIo, response: &str) -> io::Result<()> {
    io.write_all(response.as_bytes()).await?;
    io.shutdown().await?;
    if io.session.flags.unread_input.get() {
        let mut discarded = vec![0; limits::COPY_BYTES];
        while timeout(limits::LINGER_PAUSE, io.read(&mut discarded)).await?? > 0 {}
    }
    Ok(())
}
