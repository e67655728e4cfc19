//! Serves a client's connection to an `http` listener.

use std::error::Error as _;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;

use hyper::server::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tokio_util::either::Either;

use super::client_io::{ClientIo, Stream};
use super::failure::Failure;
use super::frames::Preface;
use super::front::HttpFrontend;
use super::handler::Requests;
use super::http1::Http1Connection;
use super::session::Session;
use crate::budget::Charge;
use crate::client::{self, Accepted};
use crate::route::Refusal;
use crate::settings::Listen;
use crate::shared::ConnectionSlot;
use crate::when_woken::WhenWoken;
use crate::{limits, upstream};

/// The start of the HTTP/2 client preface (RFC 9113, section 3.4).
const PREFACE: &[u8; 4] = b"PRI ";

/// Serves requests until the client disconnects, the connection is idle, or the gateway stops.
pub(crate) async fn serve(
    front: Arc<HttpFrontend>,
    listen: &Listen,
    mut accepted: Accepted,
    place: ConnectionSlot,
) {
    let Ok(client) = client::identify(&mut accepted, &front.default.route, listen).await else {
        return upstream::abort(accepted.stream);
    };
    let Some(place) = place.pass_to(listen.holder(client.address()), &front.default.route) else {
        return upstream::abort(accepted.stream);
    };
    let session = Arc::new(Session::new(front, client, place));
    match Box::pin(session.unless_cut(negotiate(&session, accepted.stream))).await.flatten() {
        Some((stream, true)) => Box::pin(serve_http2(&session, stream)).await,
        Some((stream, false)) => Box::pin(serve_http1(&session, stream)).await,
        None => {}
    }
}

/// Performs the TLS handshake if the listener has certificates. Returns the stream and whether the
/// client speaks HTTP/2.
async fn negotiate(session: &Arc<Session>, stream: TcpStream) -> Option<(Stream, bool)> {
    let front = &session.front;
    let Some(acceptor) = &front.tls else {
        let http2 = timeout(front.mode.idle_timeout, begins_with_preface(&stream)).await.ok()??;
        return Some((Either::Left(stream), http2));
    };
    let deadline = Instant::now() + limits::HANDSHAKE;
    let mut first = [0];
    timeout_at(deadline, stream.peek(&mut first)).await.ok()?.ok()?;
    // A method begins with a capital letter, and no TLS record does.
    if first[0].is_ascii_uppercase() {
        front.default.route.count_refused(Refusal::Tls, 1);
        let io = ClientIo::new(Either::Left(stream), session);
        Box::pin(Http1Connection::new(io).reject(Failure::PlainHttp)).await;
        return None;
    }
    let _handshake = Charge::of_buffer(session.share(), limits::HANDSHAKE_BYTES);
    match Box::pin(timeout_at(deadline, acceptor.accept(stream))).await.ok()? {
        Ok(stream) => {
            let http2 = stream.get_ref().1.alpn_protocol() == Some(b"h2");
            Some((Either::Right(Box::new(stream)), http2))
        }
        // Log only invalid TLS data. Other errors come from port checks that connect and close.
        Err(error) if error.kind() == std::io::ErrorKind::InvalidData => {
            let route = &front.default.route;
            let from = session.client.address();
            if route.refused(Refusal::Tls) {
                tracing::warn!(route = %route.name, %from, "a TLS handshake failed: {error}; the client may be too old, or distrust the certificate");
            }
            None
        }
        Err(_) => None,
    }
}

/// Returns whether the client starts with the HTTP/2 preface, or `None` if the connection ends
/// first.
async fn begins_with_preface(stream: &TcpStream) -> Option<bool> {
    let mut first = [0; PREFACE.len()];
    loop {
        let seen = stream.peek(&mut first).await.ok().filter(|seen| *seen > 0)?;
        if seen == first.len() || !PREFACE.starts_with(&first[..seen]) {
            return Some(first == *PREFACE);
        }
        // Peeked bytes keep the socket readable, so sleep to avoid a busy loop.
        sleep(limits::ACCEPT_PAUSE).await;
    }
}

async fn serve_http1(session: &Arc<Session>, stream: Stream) {
    let mut connection = Http1Connection::new(ClientIo::new(stream, session));
    let ended = drive(session, Pin::new(&mut connection), limits::LAST_REQUEST, |mut it| {
        it.graceful_shutdown()
    })
    .await;
    Box::pin(connection.close(ended)).await;
}

async fn serve_http2(session: &Arc<Session>, stream: Stream) {
    let mut io = ClientIo::new(stream, session);
    io.begin_http2();
    let preface = timeout(session.front.mode.idle_timeout, Preface::read(&mut io));
    let Some(Ok(Ok(Preface { bytes, window }))) = Box::pin(session.unless_cut(preface)).await
    else {
        return;
    };
    io.read_again(bytes);
    let service = Requests(Arc::clone(session));
    let connection = http2::Builder::new(TokioExecutor::new())
        .max_concurrent_streams(limits::STREAMS)
        // hyper's own 431 has no text, so leave room for the gateway's.
        .max_header_list_size(2 * limits::HEAD_BYTES)
        .max_send_buf_size(limits::HTTP_BUFFER)
        .initial_stream_window_size(window)
        .initial_connection_window_size(window * limits::STREAMS)
        .serve_connection(TokioIo::new(io), service);
    // GOAWAY tells the client which requests were not served, so no grace period for a last request
    // is needed.
    let ended = drive(session, pin!(connection), Duration::ZERO, |it| it.graceful_shutdown()).await;
    let route = &session.front.default.route;
    if let Some(Err(error)) = ended
        && let Some(cause) = error.source().and_then(|it| it.downcast_ref::<h2::Error>())
        && cause.is_library()
        && route.refused(Refusal::Http2)
    {
        tracing::info!(route = %route.name, from = %session.client.address(), "closed a connection whose client broke the rules of HTTP/2: {cause}");
    }
}

/// Drives a connection to its end, or returns `None` if the gateway aborts it.
///
/// After its listener has closed, an HTTP/1 client gets `Connection: close` with its next response.
/// Closing at once would lose a request that is in transit.
async fn drive<C: Future>(
    session: &Session,
    mut connection: Pin<&mut C>,
    last_request: Duration,
    shut_down: impl FnOnce(Pin<&mut C>),
) -> Option<C::Output> {
    let stop = &session.shared().stop;
    let over = async {
        session.front.over.cancelled().await;
        session.flags.closing.set(true);
        stop.run_until_cancelled(sleep(last_request)).await;
    };
    let idle = pin!(session.idle());
    let over = pin!(session.cut().run_until_cancelled(over));
    tokio::select! {
        biased;
        ended = &mut connection => return Some(ended),
        _ = WhenWoken::new(futures_util::future::select(idle, over)) => {}
    }
    if session.cut().is_cancelled() {
        return None;
    }
    shut_down(connection.as_mut());
    tokio::select! {
        biased;
        ended = connection => Some(ended),
        _ = Box::pin(session.unless_cut(session.idle())) => None,
    }
}
