//! Checks one path to a plane: from a gateway or driver to an upstream, or from a controller to an
//! address in a DNS response.

use std::io;
use std::net::IpAddr;

use biplane_kernel::controller::{HttpCheck, PathCheck, PathResult};
use biplane_model::{Endpoint, HttpProbe, Moment, ProbeFault};
use biplane_net::names::{self, Names, Unconnected, knock};
use biplane_net::stream::Stream;
use hyper::HeaderMap;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};
use tokio_rustls::client::TlsStream;

use super::fault::short;
use super::files::Files;
use super::progress::Progress;
use super::tls::{Protocol, Tls};
use super::{http, limits};

/// An open connection on which a path check runs.
#[derive(Debug)]
pub enum PathConnection {
    /// A bare TCP connection. The check chooses TLS and the HTTP version, as a client of a TCP
    /// proxy does.
    Raw(TcpStream),
    /// A plain HTTP connection that an HTTP proxy opened.
    Plain {
        stream: TcpStream,
        /// Whether the connection uses HTTP/2.
        http2: bool,
    },
    /// A TLS connection on which an HTTP proxy has completed the handshake.
    Tls {
        stream: Box<TlsStream<TcpStream>>,
        /// Whether the connection uses HTTP/2.
        http2: bool,
    },
}

/// Runs HTTP checks on connections that the caller opens.
pub struct PathProber {
    tls: Tls,
    files: Files,
}

impl std::fmt::Debug for PathProber {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("PathProber").finish_non_exhaustive()
    }
}

impl Default for PathProber {
    fn default() -> Self {
        Self { tls: Tls::new(None), files: Files::new(Vec::new()) }
    }
}

impl PathProber {
    /// Checks an endpoint directly from this host.
    pub async fn check(
        &self,
        names: &Names,
        endpoint: &Endpoint,
        check: &PathCheck,
    ) -> (PathResult, Option<IpAddr>) {
        let peer =
            match knock(names, endpoint, limits::PATH_CONNECT).await.map_err(|it| unconnected(&it))
            {
                Ok(peer) => peer,
                Err(failure) => return (failure, None),
            };
        let connect = || async {
            let connected = names.connect(endpoint, Instant::now() + limits::PATH_CONNECT).await;
            connected.map(PathConnection::Raw).map_err(|error| unconnected(&error))
        };
        (self.converse(endpoint, check, connect).await, Some(peer))
    }

    /// Runs the HTTP part of a check, if it has one, on connections from `connect`.
    pub async fn converse<F>(
        &self,
        endpoint: &Endpoint,
        check: &PathCheck,
        connect: impl Fn() -> F,
    ) -> PathResult
    where
        F: Future<Output = Result<PathConnection, PathResult>>,
    {
        let Some(own) = &check.http else { return PathResult::Passed };
        match (self.ask(endpoint, own, &connect).await, &check.other_plane) {
            (PathResult::Passed, Some(_)) => PathResult::Identified,
            (failed @ PathResult::Failed(_), Some(other)) => {
                // Check whether the other plane responds here: expect its response, but keep this
                // plane's `Host`. With the other plane's `Host`, a proxy that both planes share
                // would forward the request to that plane.
                let other = HttpCheck { host: own.host.clone(), ..other.clone() };
                if self.ask(endpoint, &other, &connect).await.passed() {
                    PathResult::OtherPlane
                } else {
                    failed
                }
            }
            (result, _) => result,
        }
    }

    async fn ask<F>(
        &self,
        endpoint: &Endpoint,
        check: &HttpCheck,
        connect: &impl Fn() -> F,
    ) -> PathResult
    where
        F: Future<Output = Result<PathConnection, PathResult>>,
    {
        let mut http2 = check.http2;
        loop {
            let connection = match connect().await {
                Ok(connection) => connection,
                Err(failure) => return failure,
            };
            let mut progress = Progress::new(Moment::ZERO);
            let exchange = self.exchange(connection, endpoint, check, http2, &mut progress);
            return match timeout(limits::PATH_ANSWER, exchange)
                .await
                .unwrap_or(Err(ProbeFault::TimedOut))
            {
                Ok(()) => PathResult::Passed,
                Err(_) if progress.in_http2 && http2.is_none() => {
                    http2 = Some(true);
                    continue;
                }
                Err(ProbeFault::NotProbed(why)) => PathResult::Skipped(why),
                Err(ProbeFault::WrongAnswer(what)) => PathResult::Failed(what),
                Err(fault) => PathResult::Failed(fault.to_string()),
            };
        }
    }

    async fn exchange(
        &self,
        connection: PathConnection,
        endpoint: &Endpoint,
        check: &HttpCheck,
        wants_http2: Option<bool>,
        progress: &mut Progress,
    ) -> Result<(), ProbeFault> {
        let (stream, tls, http2): (Stream, _, _) = match connection {
            PathConnection::Raw(stream) if check.tls => {
                let protocol = wants_http2.map_or(Protocol::Http, |it| {
                    if it { Protocol::Http2 } else { Protocol::Http1 }
                });
                // Do not verify the certificate: the controllers' health checks do, and this host
                // may lack their CA certificates.
                let trust = self.tls.trust(&self.files, false, "").await?;
                let stream =
                    self.tls.handshake(stream, endpoint, &check.host, &trust, protocol).await?;
                let http2 =
                    wants_http2 == Some(true) || stream.get_ref().1.alpn_protocol() == Some(b"h2");
                (Box::new(stream), true, http2)
            }
            PathConnection::Raw(stream) => (Box::new(stream), false, wants_http2 == Some(true)),
            PathConnection::Plain { stream, http2 } => (Box::new(stream), false, http2),
            PathConnection::Tls { stream, http2 } => (stream, true, http2),
        };
        let (status, also) = check.statuses.split_first().unwrap_or((&(200, 299), &[]));
        let probe = HttpProbe {
            path: check.path.clone(),
            host: check.host.clone(),
            tls,
            status: *status,
            also: also.to_vec(),
            body_contains: check.body_contains.clone(),
            header: check.header.clone(),
            ..HttpProbe::default()
        };
        http::ask(stream, endpoint, &probe, (http2, &HeaderMap::new()), progress).await
    }
}

/// Maps a connection error to the result of a path check.
pub fn unconnected(error: &Unconnected) -> PathResult {
    match error {
        Unconnected::Socket(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
            PathResult::Refused
        }
        Unconnected::Socket(error) if error.kind() == io::ErrorKind::TimedOut => {
            PathResult::Unreachable("timed out".to_owned())
        }
        Unconnected::Socket(error) if names::own_fault(error) => PathResult::Skipped(short(error)),
        error => PathResult::Unreachable(short(error)),
    }
}

/// Returns the addresses of this host's interfaces. A listener on an unspecified address accepts
/// connections on all of them.
pub fn local_addresses() -> Vec<IpAddr> {
    let interfaces = nix::ifaddrs::getifaddrs().into_iter().flatten();
    let ip = |address: nix::sys::socket::SockaddrStorage| {
        let v4 = address.as_sockaddr_in().map(|it| IpAddr::V4(it.ip()));
        v4.or_else(|| address.as_sockaddr_in6().map(|it| IpAddr::V6(it.ip())))
    };
    interfaces.filter_map(|interface| ip(interface.address?)).collect()
}
