//! Listening sockets: newly bound, or inherited from the previous process or from systemd.

use std::io;
use std::net::{Ipv6Addr, SocketAddr};

use socket2::{Domain, Protocol, SockRef, Socket, Type};
use tokio::net::TcpListener;

use super::limits;

/// The listening sockets that this process inherited, each with a name that may be empty.
#[derive(Debug, Default)]
pub struct Sockets(Vec<(String, std::net::TcpListener)>);

impl Sockets {
    /// Wraps the sockets from the previous process or from systemd.
    pub const fn new(given: Vec<(String, std::net::TcpListener)>) -> Self {
        Self(given)
    }

    /// Takes the socket bound to `address`. A socket on `[::]` also matches `0.0.0.0`, but not the
    /// reverse.
    pub(super) fn take(&mut self, address: SocketAddr) -> Option<TcpListener> {
        let at = |own: SocketAddr| {
            let everywhere = own.ip() == Ipv6Addr::UNSPECIFIED && address.ip().is_unspecified();
            own == address || (everywhere && own.port() == address.port())
        };
        let found = self.0.iter().position(|(_, socket)| socket.local_addr().is_ok_and(at))?;
        self.remove(found)
    }

    /// Takes the socket with this name, whatever its address.
    pub(super) fn take_named(&mut self, name: &str) -> Option<TcpListener> {
        let found = self.0.iter().position(|(own, _)| own == name)?;
        self.remove(found)
    }

    /// Returns the address of a remaining socket that occupies `port`.
    pub(super) fn has_port(&self, port: u16) -> Option<SocketAddr> {
        self.left().into_iter().find(|left| left.port() == port)
    }

    fn remove(&mut self, found: usize) -> Option<TcpListener> {
        let (_, socket) = self.0.remove(found);
        socket.set_nonblocking(true).ok()?;
        TcpListener::from_std(socket).ok()
    }

    /// Returns the addresses of the sockets that were not taken.
    pub fn left(&self) -> Vec<SocketAddr> {
        self.0.iter().filter_map(|(_, socket)| socket.local_addr().ok()).collect()
    }
}

/// Options for binding an address.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Bind {
    /// Bind even if this host does not have the address yet.
    pub(super) free: bool,
    /// Share the port with another socket of this process that also allows it (`SO_REUSEPORT`).
    pub(super) beside: bool,
}

/// Binds and listens. `SO_REUSEADDR` lets a restarted gateway bind at once, even while connections
/// of the previous process linger.
pub(super) fn bind(address: SocketAddr, how: Bind) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    socket.set_reuse_address(true)?;
    if address.is_ipv6() {
        // `[::]` includes IPv4, whatever `net.ipv6.bindv6only` says.
        socket.set_only_v6(false)?;
    }
    match (how.free, address) {
        (true, SocketAddr::V4(_)) => socket.set_freebind_v4(true)?,
        (true, SocketAddr::V6(_)) => socket.set_freebind_v6(true)?,
        (false, _) => {}
    }
    socket.set_reuse_port(how.beside)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(i32::try_from(limits::BACKLOG).unwrap_or(i32::MAX))?;
    socket.set_reuse_port(false)?;
    TcpListener::from_std(socket.into())
}

/// Sets whether another socket of this process may bind the same port.
pub(super) fn share(socket: &TcpListener, may: bool) -> io::Result<()> {
    SockRef::from(socket).set_reuse_port(may)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn inherited_socket_is_found_by_address_or_name() {
        let socket = || std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
        let everywhere = std::net::TcpListener::bind("[::]:0").expect("a port");
        let first = socket();
        let second = socket();
        let at = |socket: &std::net::TcpListener| socket.local_addr().expect("an address");
        let one = at(&first);
        let all = at(&everywhere);
        let elsewhere: SocketAddr = "192.0.2.1:80".parse().expect("an address");
        let given = vec![
            ("web".to_owned(), second),
            (String::new(), first),
            ("other".to_owned(), everywhere),
        ];
        let mut sockets = Sockets::new(given);
        assert!(sockets.take(elsewhere).is_none() && sockets.take_named("mail").is_none());
        let found = sockets.take(one).expect("it is there");
        assert_eq!(found.local_addr().expect("an address"), one);
        assert!(sockets.take_named("web").is_some());
        let any: SocketAddr = ([0, 0, 0, 0], all.port()).into();
        assert_eq!(sockets.left(), [all]);
        assert!(sockets.take(any).is_some(), "systemd's `ListenStream=PORT` is [::]:PORT");
        assert_eq!(sockets.left(), []);
        let narrow = std::net::TcpListener::bind("0.0.0.0:0").expect("a port");
        let port = at(&narrow).port();
        let mut sockets = Sockets::new(vec![(String::new(), narrow)]);
        assert!(sockets.take((Ipv6Addr::UNSPECIFIED, port).into()).is_none(), "it has no IPv6");
        assert!(sockets.has_port(port).is_some());
    }
}
