//! Queries one name server through `hickory-resolver`, and classifies the result.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use async_trait::async_trait;
use hickory_resolver::Resolver;
use hickory_resolver::config::{
    ConnectionConfig, NameServerConfig, ResolveHosts, ResolverConfig, ResolverOpts,
};
use hickory_resolver::lookup::Lookup;
use hickory_resolver::net::runtime::{
    DnsUdpSocket, RuntimeProvider, TokioHandle, TokioRuntimeProvider, TokioTime,
};
use hickory_resolver::net::{DnsError, NetError};
use hickory_resolver::proto::op::ResponseCode;
use hickory_resolver::proto::rr::{Name, RecordType};
use tokio::io::{Interest, ReadBuf};
use tokio::net::UdpSocket;
use tokio::time::timeout;

use super::limits;

/// The name servers' reply for one name and one address family.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ServerReply {
    /// The addresses and their TTL.
    Found(Vec<IpAddr>, Duration),
    /// The name has no address of this family.
    No {
        /// The name does not exist at all (NXDOMAIN).
        whole: bool,
        /// False if an earlier server in the list failed to answer, since that one might know the
        /// name.
        sure: bool,
        /// The answer's TTL (RFC 2308). Zero if it has none.
        good_for: Duration,
    },
    /// No server gave a usable answer.
    Unknown {
        /// Whether any server timed out.
        silent: bool,
        /// The reason why each server failed.
        why: String,
    },
}

/// A hickory resolver with a single name server. Hickory's own pool of servers gives up at the
/// first SERVFAIL or REFUSED, where the C library tries the next server.
#[derive(Debug)]
pub(super) struct Client {
    ip: IpAddr,
    resolver: Result<Resolver<Sockets>, NetError>,
}

impl Client {
    pub(super) fn new(server: SocketAddr, tcp_only: bool) -> Self {
        let udp = (!tcp_only).then(ConnectionConfig::udp);
        let mut connections: Vec<_> = udp.into_iter().chain([ConnectionConfig::tcp()]).collect();
        for connection in &mut connections {
            connection.port = server.port();
        }
        let name_server = NameServerConfig::new(server.ip(), true, connections);
        let config = ResolverConfig::from_parts(None, Vec::new(), vec![name_server]);

        let mut options = ResolverOpts::default();
        options.timeout = limits::SERVER_TIMEOUT;
        options.attempts = 0;
        // Some servers and firewalls reject queries with EDNS.
        options.edns0 = false;
        options.os_port_selection = true;
        // Disable hickory's cache and hosts file. `AddressCache` replaces the former and also keeps
        // expired answers; `Files` replaces the latter and reloads it.
        options.cache_size = 0;
        options.positive_max_ttl = Some(limits::TTL_MOST);
        options.negative_max_ttl = Some(Duration::ZERO);
        options.use_hosts_file = ResolveHosts::Never;

        let sockets = Sockets { server, tokio: TokioRuntimeProvider::new() };
        let resolver = Resolver::builder_with_config(config, sockets).with_options(options).build();
        Self { ip: server.ip(), resolver }
    }

    /// Looks up the A or AAAA records of a fully qualified name, and follows CNAME records.
    pub(super) async fn query(&self, name: Name, record: RecordType) -> ServerReply {
        let resolver = match &self.resolver {
            Ok(resolver) => resolver,
            Err(error) => return self.classify(error),
        };
        // Hickory's timeout applies to each step of a CNAME chain, not to the whole lookup.
        match timeout(limits::SERVER_TIMEOUT, resolver.lookup(name, record)).await {
            Ok(Ok(lookup)) => addresses(&lookup),
            Ok(Err(error)) => self.classify(&error),
            Err(_) => self.classify(&NetError::Timeout),
        }
    }

    /// Tells a negative answer from a server's failure. Only the former shows that the name has no
    /// address.
    fn classify(&self, error: &NetError) -> ServerReply {
        let ip = self.ip;
        let why = match error {
            NetError::Dns(DnsError::NoRecordsFound(empty)) => {
                let whole = empty.response_code == ResponseCode::NXDomain;
                // A referral says nothing about the name (RFC 2308, section 2.2).
                if whole || empty.soa.is_some() || empty.ns.is_none() {
                    let good_for = Duration::from_secs(empty.negative_ttl.unwrap_or(0).into());
                    return ServerReply::No { whole, sure: true, good_for };
                }
                format!("{ip} refers to other name servers")
            }
            NetError::Dns(DnsError::ResponseCode(code)) => {
                format!("{ip} says {}", format!("{code:?}").to_uppercase())
            }
            NetError::Timeout => format!("{ip} does not answer"),
            NetError::Io(error) => format!("{ip}: {error}"),
            error => format!("{ip}: {error}"),
        };
        ServerReply::Unknown { silent: matches!(error, NetError::Timeout), why }
    }
}

fn addresses(lookup: &Lookup) -> ServerReply {
    let records = lookup.answers();
    let found: Vec<IpAddr> = records.iter().filter_map(|record| record.data.ip_addr()).collect();
    match records.iter().map(|record| Duration::from_secs(record.ttl.into())).min() {
        Some(ttl) if !found.is_empty() => {
            ServerReply::Found(found, ttl.clamp(limits::TTL_LEAST, limits::TTL_MOST))
        }
        _ => ServerReply::No { whole: false, sure: true, good_for: Duration::ZERO },
    }
}

/// Opens hickory's sockets. Its configuration has no place for the zone of a link-local server, so
/// the full address is kept here.
#[derive(Clone)]
struct Sockets {
    server: SocketAddr,
    tokio: TokioRuntimeProvider,
}

type Opening<T> = Pin<Box<dyn Send + Future<Output = io::Result<T>>>>;

impl RuntimeProvider for Sockets {
    type Handle = TokioHandle;
    type Timer = TokioTime;
    type Udp = ConnectedUdp;
    type Tcp = <TokioRuntimeProvider as RuntimeProvider>::Tcp;

    fn create_handle(&self) -> TokioHandle {
        self.tokio.create_handle()
    }

    fn connect_tcp(
        &self,
        _server: SocketAddr,
        local: Option<SocketAddr>,
        limit: Option<Duration>,
    ) -> Opening<Self::Tcp> {
        self.tokio.connect_tcp(self.server, local, limit)
    }

    fn bind_udp(&self, local: SocketAddr, _server: SocketAddr) -> Opening<ConnectedUdp> {
        let server = self.server;
        Box::pin(async move {
            let socket = UdpSocket::bind(local).await?;
            socket.connect(server).await?;
            Ok(ConnectedUdp(socket))
        })
    }
}

/// A connected UDP socket. It reports a closed port at once, where an unconnected one times out.
struct ConnectedUdp(UdpSocket);

#[async_trait]
impl DnsUdpSocket for ConnectedUdp {
    type Time = TokioTime;

    // Unlike `poll_recv_from`, this also wakes for an ICMP error.
    async fn recv_from(&self, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr)> {
        self.0.ready(Interest::READABLE | Interest::ERROR).await?;
        match self.0.take_error()? {
            Some(error) => Err(error),
            None => self.0.recv_from(buffer).await,
        }
    }

    fn poll_recv_from(
        &self,
        cx: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<(usize, SocketAddr)>> {
        let mut buffer = ReadBuf::new(buffer);
        self.0.poll_recv_from(cx, &mut buffer).map_ok(|from| (buffer.filled().len(), from))
    }

    fn poll_send_to(
        &self,
        cx: &mut Context<'_>,
        message: &[u8],
        _server: SocketAddr,
    ) -> Poll<io::Result<usize>> {
        self.0.poll_send(cx, message)
    }
}
