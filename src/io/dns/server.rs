//! The DNS server: its sockets, its threads and their shutdown.

use std::io;
use std::net::{IpAddr, SocketAddr, TcpListener, UdpSocket};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use domain::base::Header;
use socket2::{Domain, Protocol, Socket, Type};
use tokio_util::sync::CancellationToken;

use super::answer::{Identity, QueryContext, Transport, Verdict, answer, servfail};
use super::limits::{MAX_THREADS, NICE, PORT_TRIES, RECEIVE_BUFFER, TCP_BACKLOG, TCP_IDLE, TICK};
use super::query::Query;
use super::socket::Socket as UdpDoor;
use super::tally::Tally;
use super::transfer::{self, Transfers, is_for_secondaries};
use super::{DnsCounters, Published, tcp, udp};

/// The signature of [`answer`].
pub(super) type Engine = fn(&Published, Instant, &[u8], &QueryContext<'_>, &mut Vec<u8>) -> Verdict;

/// The parts of the server that tests replace.
#[derive(Clone, Copy, Debug)]
pub(super) struct TestHooks {
    /// The function that answers a query.
    pub(super) engine: Engine,
    /// Timeout for one message on a TCP connection.
    pub(super) tcp_idle: Duration,
}

/// State shared by all threads of a server.
#[derive(Debug)]
pub(super) struct DnsServerState {
    pub(super) published: Arc<ArcSwap<Published>>,
    pub(super) tally: Tally,
    /// Ends the TCP thread.
    pub(super) stop: CancellationToken,
    /// Ends the UDP threads.
    stopped: AtomicBool,
    pub(super) hooks: TestHooks,
    pub(super) identity: Identity,
    pub(super) started: Instant,
    transfers: Option<Arc<Transfers>>,
}

/// Returns whole seconds, wrapped to 32 bits as in cookies.
fn seconds(span: Duration) -> u32 {
    u32::try_from(span.as_secs() % (1 << 32)).expect("less than 2^32")
}

impl DnsServerState {
    /// Answers one message into `out`, and returns whether to send it. A panic becomes SERVFAIL.
    pub(super) fn reply(
        &self,
        published: &Published,
        query: &[u8],
        from: (Transport, IpAddr),
        limited: bool,
        out: &mut Vec<u8>,
    ) -> bool {
        let (transport, address) = from;
        let now = Instant::now();
        let asker = QueryContext { limited, ..self.context(transport, address, now) };
        let engine = || {
            if transport == Transport::Udp
                && !limited
                && let Some(transfers) = self.transfers_for(query)
                && let Some(answer) = transfer::answer_udp(transfers, published, query, address)
            {
                out.clone_from(&answer);
                return Verdict::Answered(Header::for_message_slice(out).rcode().into());
            }
            (self.hooks.engine)(published, now, query, &asker, out)
        };
        // Unwind safety: `out` is the only thing written to, and its content is discarded after a
        // panic.
        let verdict = catch_unwind(AssertUnwindSafe(engine)).unwrap_or_else(|_| {
            let so_far = self.tally.panics.up();
            if so_far.is_power_of_two() {
                tracing::error!(
                    so_far,
                    "a DNS query made the server panic; it was answered SERVFAIL"
                );
            }
            let instead = AssertUnwindSafe(|| servfail(query, &asker, out));
            catch_unwind(instead).unwrap_or(Verdict::Dropped)
        });
        self.tally.note(transport, verdict, out);
        matches!(verdict, Verdict::Answered(_))
    }

    fn context(&self, transport: Transport, address: IpAddr, now: Instant) -> QueryContext<'_> {
        let wall = self.identity.wall.wrapping_add(seconds(now - self.started));
        QueryContext { transport, address, wall, server: Some(&self.identity), limited: false }
    }

    /// Returns whether a query has a cookie that this server issued to `address`.
    pub(super) fn has_valid_cookie(&self, query: &[u8], address: IpAddr) -> bool {
        let cookie = Query::parse(query).ok().and_then(|query| query.edns?.cookie);
        cookie.is_some_and(|cookie| {
            self.context(Transport::Udp, address, Instant::now()).is_valid_cookie(&cookie)
        })
    }

    /// Returns the zone transfer state, if there are secondaries and the message may be from one.
    pub(super) fn transfers_for(&self, query: &[u8]) -> Option<&Arc<Transfers>> {
        self.transfers.as_ref().filter(|_| is_for_secondaries(query))
    }

    /// Returns whether the UDP threads should end.
    pub(super) fn stopped(&self) -> bool {
        self.stopped.load(Ordering::Relaxed)
    }

    fn end(&self) {
        self.stopped.store(true, Ordering::Relaxed);
        self.stop.cancel();
    }
}

/// An authoritative DNS server on its own threads: one for each UDP socket, one for all of TCP.
/// Dropping the server tells the threads to exit; [`Self::stop`] also waits for them.
#[derive(Debug)]
pub struct DnsServer {
    shared: Arc<DnsServerState>,
    local: SocketAddr,
    threads: Vec<JoinHandle<()>>,
}

impl DnsServer {
    /// Binds UDP and TCP at `listen` and starts to answer from `published`. Port 0 takes a port
    /// that is free for both. `threads` is the number of UDP threads, clamped to between 1 and
    /// [`MAX_THREADS`].
    ///
    /// If `listen` is `0.0.0.0` or `[::]`, responses come from the address that was queried. `[::]`
    /// accepts IPv4 too.
    ///
    /// # Errors
    /// Fails if the address is in use, is not this host's, or needs a privilege (ports below 1024).
    pub fn start(
        listen: SocketAddr,
        threads: usize,
        published: Arc<ArcSwap<Published>>,
        identity: Identity,
    ) -> io::Result<Self> {
        Self::start_primary(listen, threads, published, identity, None)
    }

    /// Like `start`, but also serves zone transfers to the secondary DNS servers in `transfers`.
    ///
    /// # Errors
    /// As [`Self::start`].
    pub fn start_primary(
        listen: SocketAddr,
        threads: usize,
        published: Arc<ArcSwap<Published>>,
        identity: Identity,
        transfers: Option<Arc<Transfers>>,
    ) -> io::Result<Self> {
        let manners = TestHooks { engine: answer, tcp_idle: TCP_IDLE };
        Self::start_with(listen, threads, published, identity, manners, transfers)
    }

    pub(super) fn start_with(
        listen: SocketAddr,
        threads: usize,
        published: Arc<ArcSwap<Published>>,
        identity: Identity,
        manners: TestHooks,
        transfers: Option<Arc<Transfers>>,
    ) -> io::Result<Self> {
        let (listener, sockets) = bind(listen, threads.clamp(1, MAX_THREADS))?;
        let local = listener.local_addr()?;
        let shared = Arc::new(DnsServerState {
            published,
            tally: Tally::default(),
            stop: CancellationToken::new(),
            stopped: AtomicBool::new(false),
            hooks: manners,
            identity,
            started: Instant::now(),
            transfers,
        });
        // From here on a failure drops `server`, which ends the threads that were started.
        let mut server = Self { shared, local, threads: Vec::new() };
        for (i, socket) in sockets.into_iter().enumerate() {
            let shared = Arc::clone(&server.shared);
            let socket = UdpDoor::new(socket)?;
            server.spawn(format!("dns-udp-{i}"), move || udp::serve(&socket, &shared))?;
        }
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let shared = Arc::clone(&server.shared);
        if let Some(transfers) = shared.transfers.clone() {
            runtime.spawn(transfer::announce(transfers, Arc::clone(&shared.published), local.ip()));
        }
        server.spawn("dns-tcp".to_owned(), move || {
            runtime.block_on(tcp::serve(listener, shared));
        })?;
        Ok(server)
    }

    fn spawn(&mut self, name: String, work: impl FnOnce() + Send + 'static) -> io::Result<()> {
        let behind = move || {
            // Lower this thread's priority, so that the threads that make decisions run first. On
            // Linux, `nice` affects only the calling thread. A failure leaves the priority
            // unchanged.
            let _ = rustix::process::nice(NICE);
            work();
        };
        self.threads.push(std::thread::Builder::new().name(name).spawn(behind)?);
        Ok(())
    }

    /// Returns the address on which the server listens, for both UDP and TCP.
    pub const fn local_addr(&self) -> SocketAddr {
        self.local
    }

    /// Returns the current counters.
    pub fn counters(&self) -> DnsCounters {
        self.shared.tally.read()
    }

    /// Stops all threads and joins them. An idle UDP thread notices within `TICK` (100 ms). This
    /// blocks, so do not call it from async code.
    pub fn stop(mut self) {
        self.shared.end();
        for thread in self.threads.drain(..) {
            if thread.join().is_err() {
                tracing::error!("a DNS thread had ended in a panic");
            }
        }
    }
}

impl Drop for DnsServer {
    fn drop(&mut self) {
        self.shared.end();
    }
}

/// Binds TCP first, because its port is exclusive. That keeps a second server of the same user from
/// silently sharing the UDP port, which `SO_REUSEPORT` would allow.
fn bind(listen: SocketAddr, threads: usize) -> io::Result<(TcpListener, Vec<UdpSocket>)> {
    let mut tries = if listen.port() == 0 { PORT_TRIES } else { 1 };
    loop {
        let listener = bind_tcp(listen)?;
        let local = listener.local_addr()?;
        let sockets: io::Result<Vec<UdpSocket>> = (0..threads).map(|_| bind_udp(local)).collect();
        tries -= 1;
        match sockets {
            Ok(sockets) => return Ok((listener, sockets)),
            Err(error) if tries == 0 || error.kind() != io::ErrorKind::AddrInUse => {
                return Err(error);
            }
            Err(_) => {}
        }
    }
}

fn bind_tcp(listen: SocketAddr) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(listen), Type::STREAM, Some(Protocol::TCP))?;
    socket.set_reuse_address(true)?;
    take_both_families(&socket, listen)?;
    socket.set_nonblocking(true)?;
    socket.bind(&listen.into())?;
    socket.listen(TCP_BACKLOG)?;
    Ok(socket.into())
}

/// Makes `[::]` accept IPv4 too, regardless of the host's default.
fn take_both_families(socket: &Socket, listen: SocketAddr) -> io::Result<()> {
    if listen.is_ipv6() && listen.ip().is_unspecified() {
        socket.set_only_v6(false)
    } else {
        Ok(())
    }
}

fn bind_udp(listen: SocketAddr) -> io::Result<UdpSocket> {
    let socket = Socket::new(Domain::for_address(listen), Type::DGRAM, Some(Protocol::UDP))?;
    socket.set_reuse_port(true)?;
    take_both_families(&socket, listen)?;
    // Best effort: the OS caps the size at its own limit.
    let _ = socket.set_recv_buffer_size(RECEIVE_BUFFER);
    socket.set_read_timeout(Some(TICK))?;
    socket.set_write_timeout(Some(TICK))?;
    socket.bind(&listen.into())?;
    Ok(socket.into())
}

#[cfg(test)]
mod tests;
