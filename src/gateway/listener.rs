//! The gateway's listeners: binds them, reconfigures them and accepts a bounded number of
//! connections.

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use biplane_model::ServiceName;
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;

use super::client::Accepted;
use super::connection::carry;
use super::http::{self, HttpFrontend, ListenerFiles, PlaneProtocol};
use super::limits;
use super::path_check::Dialing;
use super::route::CarriedRoute;
use super::settings::{GatewayError, GatewaySettings, Listen};
use super::shared::GatewayState;
use super::sockets::{Bind, Sockets, bind, share};
use super::upstream::{abort, set_socket_options};
use super::when_woken::WhenWoken;

/// A bound listener.
struct OpenListener {
    listen: Listen,
    files: ListenerFiles,
    socket: Arc<TcpListener>,
    /// Cancels the accept task. `None` until the gateway starts accepting.
    accepting: Option<CancellationToken>,
}

/// All listeners of a gateway.
#[derive(Default)]
pub(super) struct Listeners(Mutex<Vec<OpenListener>>);

impl Listeners {
    /// Binds the listeners, reusing matching sockets from `given`.
    pub(super) fn open(
        settings: &GatewaySettings,
        given: &mut Sockets,
    ) -> Result<Self, GatewayError> {
        let wanted = &settings.listeners;
        let mut doors = Vec::new();
        // Match all sockets by address first, so that a match by name cannot take another
        // listener's socket.
        let found: Vec<_> = wanted.iter().map(|listen| given.take(listen.address)).collect();
        for (listen, found) in wanted.iter().zip(found) {
            let how = Bind { free: listen.free_bind, beside: false };
            let port = listen.address.port();
            let socket = match found.or_else(|| given.take_named(listen.route.as_str())) {
                Some(socket) => socket,
                None => bind(listen.address, how).map_err(|error| match given.has_port(port) {
                    Some(address) => GatewayError::Given { address, wanted: listen.address },
                    None => refused(listen, error),
                })?,
            };
            doors.push(OpenListener::new(listen, ListenerFiles::read(listen)?, Arc::new(socket)));
        }
        Ok(Self(Mutex::new(doors)))
    }

    /// Replaces the listeners. On error nothing changes. A removed listener still
    /// serves the connections in its accept queue.
    pub(super) fn change(&self, settings: &GatewaySettings) -> Result<(), GatewayError> {
        let wanted = &settings.listeners;
        let files = wanted.iter().map(ListenerFiles::read).collect::<Result<Vec<_>, _>>()?;
        let mut doors = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let mut kept: Vec<Option<usize>> = Vec::new();
        for (listen, files) in wanted.iter().zip(&files) {
            let same = |(at, door): (usize, &OpenListener)| {
                let free = !kept.contains(&Some(at));
                (free && door.listen.address == listen.address).then_some(at)
            };
            let found = doors.iter().enumerate().find_map(same);
            if let Some(at) = found {
                files
                    .tls
                    .may_replace(&doors[at].files.tls)
                    .map_err(|why| GatewayError::Tls { address: listen.address, why })?;
            }
            kept.push(found);
        }
        let fresh = wanted.iter().zip(&kept).filter(|(_, kept)| kept.is_none());
        let fresh = fresh.map(|(listen, _)| take_beside(&doors, listen));
        let mut fresh = fresh.collect::<Result<Vec<_>, _>>()?.into_iter();
        let mut old: Vec<Option<OpenListener>> =
            std::mem::take(&mut *doors).into_iter().map(Some).collect();
        for ((listen, files), kept) in wanted.iter().zip(files).zip(kept) {
            let door = kept.and_then(|at| old[at].take());
            let door = match door {
                Some(door) if door.listen == *listen && door.files == files => door,
                Some(door) => {
                    door.end();
                    files.tls.warn_of_lost_intermediates(&door.files.tls);
                    OpenListener::new(listen, files, door.socket)
                }
                None => {
                    let Some(socket) = fresh.next() else { continue };
                    OpenListener::new(listen, files, Arc::new(socket))
                }
            };
            doors.push(door);
        }
        old.iter().flatten().for_each(OpenListener::end);
        Ok(())
    }

    /// Returns how the first listener of a route connects to its planes. A listener that redirects
    /// comes last.
    pub(super) fn dialing(&self, route: &ServiceName) -> Option<Dialing> {
        let doors = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let of_route = doors.iter().filter(|door| door.listen.routes().any(|it| it == route));
        let redirects =
            |listen: &Listen| listen.http.as_ref().is_some_and(|it| it.redirect_to_https.is_some());
        let OpenListener { listen, files, .. } =
            of_route.min_by_key(|door| redirects(&door.listen))?;
        let http = listen.http.as_ref().map(|mode| PlaneProtocol::of(mode, &files.tls, route));
        Some(Dialing { proxy_protocol: listen.proxy_protocol, http })
    }

    /// Makes the connections of `http` listeners end after their current requests. `begin` must follow.
    pub(super) fn end_http(&self) {
        let mut doors = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let http = doors.iter_mut().filter(|door| door.listen.http.is_some());
        http.filter_map(|door| door.accepting.take()).for_each(|it| it.cancel());
    }

    /// Starts an accept task for each listener that has none.
    pub(super) fn begin(&self, shared: &Arc<GatewayState>) {
        let mut doors = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for door in doors.iter_mut().filter(|door| door.accepting.is_none()) {
            let Some(route) = shared.route(&door.listen.route) else { continue };
            let over = shared.closing.child_token();
            door.accepting = Some(over.clone());
            let http = HttpFrontend::start(shared, &door.listen, &door.files, over.clone());
            let entry = Arc::new(ListenerContext { route, listen: door.listen.clone(), http });
            let accepting = accept(Arc::clone(shared), entry, Arc::clone(&door.socket), over);
            shared.accepting.spawn(accepting);
        }
    }

    /// Returns the address and route of each listener.
    pub(super) fn listening(&self) -> Vec<(SocketAddr, ServiceName)> {
        let doors = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let at =
            |door: &OpenListener| Some((door.socket.local_addr().ok()?, door.listen.route.clone()));
        doors.iter().filter_map(at).collect()
    }

    /// Closes all listeners.
    pub(super) fn close(&self) {
        let doors = std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner));
        doors.iter().for_each(OpenListener::end);
    }

    /// Returns the sockets, for a handover to another process.
    pub(super) fn sockets(&self) -> Vec<Arc<TcpListener>> {
        let doors = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        doors.iter().map(|door| Arc::clone(&door.socket)).collect()
    }
}

impl OpenListener {
    fn new(listen: &Listen, files: ListenerFiles, socket: Arc<TcpListener>) -> Self {
        set_socket_options(&socket);
        // Splicing in `tcp` mode is faster without it. Zero is the system's default.
        let unsent = if listen.http.is_some() { limits::UNSENT_BYTES } else { 0 };
        let _ = socket2::SockRef::from(&socket).set_tcp_notsent_lowat(unsent);
        Self { listen: listen.clone(), files, socket, accepting: None }
    }

    fn end(&self) {
        if let Some(accepting) = &self.accepting {
            accepting.cancel();
        }
    }
}

/// Binds a port that an existing listener may use on another address. Both share the port until the
/// old listener closes.
fn take_beside(doors: &[OpenListener], listen: &Listen) -> Result<TcpListener, GatewayError> {
    let port = listen.address.port();
    let beside: Vec<&OpenListener> =
        doors.iter().filter(|door| door.listen.address.port() == port).collect();
    let how = Bind { free: listen.free_bind, beside: !beside.is_empty() };
    let shared = |may| beside.iter().try_for_each(|door| share(&door.socket, may));
    let taken = shared(true).and_then(|()| bind(listen.address, how));
    // Allow sharing only during the bind, so that another gateway that is given this port by
    // mistake fails to bind it.
    let _ = shared(false);
    taken.map_err(|error| refused(listen, error))
}

fn refused(listen: &Listen, source: io::Error) -> GatewayError {
    let Listen { address, route, .. } = listen;
    let key = format!("`address` beside route = \"{route}\"");
    GatewayError::Bind { address: *address, what: route.to_string(), key, source }
}

/// The route and settings of a listener, shared by its connections.
struct ListenerContext {
    route: Arc<CarriedRoute>,
    listen: Listen,
    http: Option<Arc<HttpFrontend>>,
}

/// Accepts connections until the listener is removed or the gateway closes, then drains the accept
/// queue.
async fn accept(
    shared: Arc<GatewayState>,
    entry: Arc<ListenerContext>,
    listener: Arc<TcpListener>,
    over: CancellationToken,
) {
    let mut last_logged: Option<Instant> = None;
    // Accept the queued connections separately: they may have arrived before the listener's socket
    // options were set, and then have not inherited them.
    let queue = || std::iter::from_fn(|| accept_queued(&listener)).take(limits::BACKLOG as usize);
    queue().for_each(|client| take(&shared, &entry, client));
    let mut over = WhenWoken::new(Box::pin(over.cancelled()));
    loop {
        let client = tokio::select! {
            biased;
            () = &mut over => break,
            client = listener.accept() => client,
        };
        match client {
            Ok((stream, peer)) => take(&shared, &entry, Accepted { stream, peer }),
            Err(error) => {
                if last_logged.is_none_or(|at| at.elapsed() >= limits::ACCEPT_AGAIN) {
                    last_logged = Some(Instant::now());
                    let route = &entry.route.name;
                    tracing::warn!(%route, %error, "cannot accept connections: raise the limit of open files of this process");
                }
                tokio::time::sleep(limits::ACCEPT_PAUSE).await;
            }
        }
    }
    queue().for_each(|client| take(&shared, &entry, client));
}

/// Accepts a queued connection without blocking, if there is one.
fn accept_queued(listener: &TcpListener) -> Option<Accepted> {
    let (socket, peer) = socket2::SockRef::from(listener).accept().ok()?;
    socket.set_nonblocking(true).ok()?;
    set_socket_options(&socket);
    Some(Accepted { stream: TcpStream::from_std(socket.into()).ok()?, peer: peer.as_socket()? })
}

fn take(
    shared: &Arc<GatewayState>,
    entry: &Arc<ListenerContext>,
    Accepted { stream, peer }: Accepted,
) {
    let Some(place) = shared.admit(entry.listen.holder(peer.ip()), &entry.route) else {
        return abort(stream);
    };
    let own = Arc::clone(entry);
    let served = match entry.http.clone() {
        None => shared.threads.serve(stream, async move |stream| {
            carry((&own.route, &own.listen), Accepted { stream, peer }, place).await;
        }),
        Some(front) => shared.threads.serve(stream, async move |stream| {
            http::serve(front, &own.listen, Accepted { stream, peer }, place).await;
        }),
    };
    if served.is_err() {
        shared.count_failed(&entry.route);
    }
}
