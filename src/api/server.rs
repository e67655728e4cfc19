//! The API listener: connection limits, TLS, and timeouts for slow clients.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Instant;

use axum::Router;
use axum::http::header;
use axum::response::{IntoResponse as _, Response};
use biplane_net::identity::{ApiTls, CompanyTls, Current, first_to_expire};
use biplane_net::stream::Stream;
use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinHandle, JoinSet};
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt as _;

use super::admit::{Peer, reject_login};
use super::backend::Backend;
use super::connection_limit::{ConnectionSlot, SlotPool};
use super::console::is_console;
use super::limits::{
    ACCEPT_LOG_INTERVAL, ACCEPT_PAUSE, HEADER_BYTES, HEADER_COUNT, Limits, PEER_DEAD,
};
use super::problem::{Problem, ProblemKind};
use super::stall::StallGuard;
use super::{ApiSettings, ApiState, CheckCertificate, router};

/// Listens and serves until `shutdown`, and then gives connections a short time to finish.
///
/// Returns the bound address (with the real port if 0 was requested) and the server's task, which
/// never fails.
///
/// # Errors
/// Fails if the address cannot be bound.
pub async fn serve(
    settings: ApiSettings,
    backend: Arc<dyn Backend>,
    shutdown: CancellationToken,
) -> io::Result<(SocketAddr, JoinHandle<()>)> {
    let listener = TcpListener::bind(settings.listen).await?;
    let address = listener.local_addr()?;
    let state = Arc::new(ApiState::new(&settings, backend, shutdown.clone()));
    Ok((address, serve_on(listener, &settings, state, shutdown)))
}

/// Like `serve`, on a socket that is already listening.
pub(super) fn serve_on(
    listener: TcpListener,
    settings: &ApiSettings,
    state: Arc<ApiState>,
    shutdown: CancellationToken,
) -> JoinHandle<()> {
    let limits = settings.limits;
    let tls = settings.tls.clone();
    let router = router(&state);
    let check_certificate = Arc::clone(&settings.check_certificate);
    let company = settings.company_tls.clone();
    let most = limits.console_connections;
    let consoles = Arc::new(SlotPool::new(most, most.div_ceil(2)));
    let door =
        ApiListener { tls, company, check_certificate, state, router, consoles, limits, shutdown };
    tokio::spawn(door.run(listener))
}

#[derive(Clone)]
struct ApiListener {
    tls: Option<Current<ApiTls>>,
    company: Option<Current<CompanyTls>>,
    consoles: Arc<SlotPool>,
    check_certificate: CheckCertificate,
    state: Arc<ApiState>,
    router: Router,
    limits: Limits,
    shutdown: CancellationToken,
}

impl ApiListener {
    async fn run(self, listener: TcpListener) {
        let room = SlotPool::new(self.limits.connections, self.limits.connections_per_address);
        let mut connections = JoinSet::new();
        let mut last_logged: Option<Instant> = None;
        loop {
            let accepted = tokio::select! {
                () = self.shutdown.cancelled() => break,
                Some(_) = connections.join_next() => continue,
                accepted = listener.accept() => accepted,
            };
            let (stream, from) = match accepted {
                Ok(accepted) => accepted,
                Err(error) => {
                    if last_logged.is_none_or(|at| at.elapsed() >= ACCEPT_LOG_INTERVAL) {
                        last_logged = Some(Instant::now());
                        tracing::warn!(%error, "the API cannot accept connections: raise the limit of open files of this process");
                    }
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                    continue;
                }
            };
            let from = from.ip().to_canonical();
            let Some(seat) = room.enter(from) else { continue };
            connections.spawn(self.clone().connection(stream, from, ConnectionSlot::new(seat)));
        }
        drop(listener);
        let ended = async { while connections.join_next().await.is_some() {} };
        // Connections that remain after this are aborted when the set is dropped.
        let _ = tokio::time::timeout(self.limits.shutdown_grace, ended).await;
    }

    async fn connection(self, stream: TcpStream, address: IpAddr, seat: ConnectionSlot) {
        let socket = socket2::SockRef::from(&stream);
        // Best effort: the socket works without these options.
        let _ = socket.set_tcp_nodelay(true);
        let _ = socket.set_tcp_user_timeout(Some(PEER_DEAD));
        let stranger = Peer { address, certified: None, signer: None, alarm_from: None };
        let Some(tls) = self.tls.clone() else {
            return self.http(Box::new(stream), stranger, seat).await;
        };
        let mut reloads = tls.changes();
        let handshake = handshake(stream, tls.get(), self.company.as_ref().map(Current::get));
        let handshake = tokio::time::timeout(self.limits.handshake, handshake);
        let result = tokio::select! {
            () = self.shutdown.cancelled() => return,
            result = handshake => result,
        };
        match result {
            Ok(Ok(stream)) => {
                let Some(chain) = stream.get_ref().1.peer_certificates().map(<[_]>::to_vec) else {
                    return self.http(Box::new(stream), stranger, seat).await;
                };
                let certified = (self.check_certificate)(&chain);
                let signer = tls.get().trust.signer(&chain);
                // The alarm names the expiry in `certified`, so it must ignore the root in `ca.crt`
                // too. A login still works after that root has expired.
                let alarm_from = first_to_expire(&chain).map(|it| it.alarm_from);
                let peer = Peer { address, certified, signer, alarm_from };
                let distrusted =
                    async { while reloads.next().await.trust.signer(&chain).is_some() {} };
                tokio::select! {
                    () = self.http(Box::new(stream), peer, seat) => {}
                    () = distrusted => tracing::info!(
                        %address,
                        "a connection to the API was closed: ca.crt no longer has the authority of its certificate"
                    ),
                }
            }
            Ok(Err(error)) => {
                tracing::debug!(%error, "a TLS handshake with the API failed");
                if let Some(why) = bad_certificate(&error) {
                    reject_login(&self.state, Some(&stranger), why);
                }
            }
            Err(_) => tracing::debug!("a TLS handshake with the API took too long"),
        }
    }

    async fn http(self, stream: Stream, peer: Peer, seat: ConnectionSlot) {
        let router = self.router;
        let consoles = self.consoles;
        let service = service_fn(move |mut request: Request<Incoming>| {
            request.extensions_mut().insert(peer.clone());
            let seated = !is_console(request.uri().path(), request.headers())
                || seat.move_to(&consoles, peer.address);
            let router = router.clone();
            async move { if seated { router.oneshot(request).await } else { Ok(no_room()) } }
        });
        let io = TokioIo::new(StallGuard::new(stream, self.limits.write_stall));
        let connection = http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(self.limits.header)
            .max_headers(HEADER_COUNT)
            .max_buf_size(HEADER_BYTES)
            // `max_buf_size` is not exact, because a buffer may grow beyond the requested size.
            .max_header_size(HEADER_BYTES)
            .serve_connection(io, service);
        tokio::pin!(connection);
        let result = tokio::select! {
            result = connection.as_mut() => result,
            () = self.shutdown.cancelled() => {
                connection.as_mut().graceful_shutdown();
                connection.await
            }
        };
        if let Err(error) = result {
            tracing::debug!(%error, "a connection to the API broke");
        }
    }
}

/// Performs the TLS handshake, choosing the certificate by the client's SNI name.
async fn handshake(
    stream: TcpStream,
    own: ApiTls,
    company: Option<CompanyTls>,
) -> io::Result<TlsStream<TcpStream>> {
    let start = LazyConfigAcceptor::new(rustls::server::Acceptor::default(), stream).await?;
    let chosen = company.and_then(|it| it.for_name(start.client_hello().server_name()?, &own));
    start.into_stream(chosen.unwrap_or(own.server)).await
}

/// Builds the 503 response for a full console pool. It closes the connection.
fn no_room() -> Response {
    let why = "this controller has no room for more connections of consoles";
    let problem = Problem::new(ProblemKind::Busy, why, "open the console of another controller");
    ([(header::CONNECTION, "close")], problem).into_response()
}

/// Returns the reason if a handshake failed because of the client's certificate. That counts as a
/// failed login.
fn bad_certificate(error: &io::Error) -> Option<String> {
    let error = error.get_ref()?.downcast_ref::<rustls::Error>()?;
    let rustls::Error::InvalidCertificate(why) = error else { return None };
    Some(format!("its certificate is not valid here: {why}"))
}
