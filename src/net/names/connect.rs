//! Connecting to one of several addresses: Happy Eyeballs (RFC 8305).

use std::io;
use std::net::SocketAddr;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use rustix::io::Errno;
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::{Instant, sleep_until, timeout_at};

use super::limits;

/// Connects to the first address that accepts a connection before `deadline`.
///
/// # Errors
/// As [`race`].
pub async fn connect(addresses: &[SocketAddr], deadline: Instant) -> io::Result<TcpStream> {
    let attempt = |address: SocketAddr| async move {
        TcpStream::connect(address).await.map_err(|error| own_if_no_ipv6(error, address))
    };
    race(addresses, deadline, attempt).await
}

/// Like [`connect`], for a client that sends first. The last packet of the handshake then travels
/// with the request, which saves both hosts a packet and the server a wake-up.
///
/// # Errors
/// As [`race`].
pub async fn connect_to_send(addresses: &[SocketAddr], deadline: Instant) -> io::Result<TcpStream> {
    let attempt = |address: SocketAddr| async move {
        let socket = with_delayed_ack(address)?;
        socket.connect(address).await.map_err(|error| own_if_no_ipv6(error, address))
    };
    race(addresses, deadline, attempt).await
}

/// Returns a socket for `address` that holds back the last packet of its handshake.
pub(super) fn with_delayed_ack(address: SocketAddr) -> io::Result<TcpSocket> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    socket2::SockRef::from(&socket).set_tcp_quickack(false)?;
    Ok(socket)
}

/// Turns "network unreachable" into an [`own_fault`] if this host cannot use IPv6 at all.
pub(super) fn own_if_no_ipv6(error: io::Error, address: SocketAddr) -> io::Error {
    match error.kind() {
        io::ErrorKind::NetworkUnreachable if address.is_ipv6() && !has_ipv6(ADDRESSES) => {
            io::Error::from(Errno::AFNOSUPPORT)
        }
        _ => error,
    }
}

/// The file that lists this host's IPv6 addresses (proc(5)).
const ADDRESSES: &str = "/proc/net/if_inet6";

/// Returns whether this host has a global IPv6 address. Without one, every IPv6 destination fails
/// as "network unreachable", which says nothing about the destination.
fn has_ipv6(addresses: &str) -> bool {
    let Ok(text) = std::fs::read_to_string(addresses) else { return false };
    // The fourth field is the scope. 00 is global, as opposed to host or link scope.
    text.lines().any(|line| line.split_whitespace().nth(3) == Some("00"))
}

/// Tries the addresses in order until an attempt succeeds or `deadline` passes. The next attempt
/// begins [`limits::ATTEMPT_DELAY`] after the last one, sooner when time is short, and at once when one
/// has failed. Earlier attempts continue in parallel; dropping the future cancels them all.
///
/// # Errors
/// Returns the error that says most about the target: a refusal before a timeout, and both before a
/// local error. An [`own_fault`] is returned only if no address could be tried.
pub async fn race<T, F>(
    addresses: &[SocketAddr],
    deadline: Instant,
    attempt: impl Fn(SocketAddr) -> F,
) -> io::Result<T>
where
    F: Future<Output = io::Result<T>>,
{
    if let [only] = addresses {
        let ended = timeout_at(deadline, attempt(*only)).await;
        return ended.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
    }
    let most = 2 * u32::try_from(addresses.len()).unwrap_or(u32::MAX).max(1);
    let share = deadline.saturating_duration_since(Instant::now()) / most;
    let pause = share.clamp(limits::ATTEMPT_DELAY_MIN, limits::ATTEMPT_DELAY);
    let mut waiting = addresses.iter();
    let mut under_way = FuturesUnordered::new();
    let mut next = Instant::now();
    let mut worst: Option<io::Error> = None;
    let mut some_unreached = false;
    let failure = loop {
        if next <= Instant::now()
            && let Some(address) = waiting.next()
        {
            under_way.push(attempt(*address));
            next = Instant::now() + pause;
        }
        if under_way.is_empty() && waiting.as_slice().is_empty() {
            break worst.unwrap_or_else(|| io::ErrorKind::AddrNotAvailable.into());
        }
        let wake = if waiting.as_slice().is_empty() { deadline } else { next.min(deadline) };
        let ended = tokio::select! {
            biased;
            Some(ended) = under_way.next(), if !under_way.is_empty() => ended,
            () = sleep_until(wake) => {
                if Instant::now() < deadline {
                    continue;
                }
                Err(io::ErrorKind::TimedOut.into())
            }
        };
        match ended {
            Ok(connected) => return Ok(connected),
            Err(error) => {
                some_unreached |= !own_fault(&error) && !is_refusal(&error);
                if worst.as_ref().is_none_or(|worst| weight(worst) < weight(&error)) {
                    worst = Some(error);
                }
                next = Instant::now();
            }
        }
        if deadline <= Instant::now() {
            some_unreached |= !under_way.is_empty() || !waiting.as_slice().is_empty();
            break worst.unwrap_or_else(|| io::ErrorKind::TimedOut.into());
        }
    };
    if some_unreached && is_refusal(&failure) {
        return Err(io::Error::new(failure.kind(), PartialRefusal(failure)));
    }
    Err(failure)
}

/// A refusal at one address, while another was not reached.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
struct PartialRefusal(io::Error);

fn is_refusal(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::ConnectionRefused
}

/// Returns whether an error of [`race`] shows that the server does not run: every address that this
/// host can use has refused.
pub fn refused_everywhere(error: &io::Error) -> bool {
    is_refusal(error) && !error.get_ref().is_some_and(|inner| inner.is::<PartialRefusal>())
}

/// Returns whether a socket error concerns only this host: it is out of descriptors or ports, or
/// does not support the address family.
pub fn own_fault(error: &io::Error) -> bool {
    let own = [
        Errno::MFILE,
        Errno::NFILE,
        Errno::NOBUFS,
        Errno::NOMEM,
        Errno::ADDRNOTAVAIL,
        Errno::AFNOSUPPORT,
    ];
    error.raw_os_error().is_some_and(|code| own.iter().any(|own| own.raw_os_error() == code))
}

/// Ranks an error by how much it says about the target.
fn weight(error: &io::Error) -> u8 {
    match error.kind() {
        _ if own_fault(error) => 0,
        // This often means only that this host has no route for one address family.
        io::ErrorKind::NetworkUnreachable => 1,
        io::ErrorKind::TimedOut => 2,
        io::ErrorKind::ConnectionRefused => 4,
        _ => 3,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn refusal_counts_for_all_addresses_only_if_none_was_unreached() {
        let addresses: [SocketAddr; 2] =
            ["127.0.0.1:1", "127.0.0.1:2"].map(|it| it.parse().unwrap());
        for (second, everywhere) in [
            (Some(Errno::CONNREFUSED), true),
            (Some(Errno::AFNOSUPPORT), true),
            (Some(Errno::HOSTUNREACH), false),
            (None, false),
        ] {
            let attempt = |address: SocketAddr| async move {
                match if address.port() == 1 { Some(Errno::CONNREFUSED) } else { second } {
                    Some(errno) => Err::<(), _>(io::Error::from(errno)),
                    None => std::future::pending().await,
                }
            };
            let time_limit = std::time::Duration::from_millis(second.map_or(200, |_| 60_000));
            let error = race(&addresses, Instant::now() + time_limit, attempt).await.unwrap_err();
            assert_eq!(error.to_string(), io::Error::from(Errno::CONNREFUSED).to_string());
            assert_eq!(refused_everywhere(&error), everywhere, "{second:?}");
        }
    }

    #[test]
    fn host_has_ipv6_only_with_global_address() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = dir.path().join("if_inet6");
        let has = |text: &str| {
            std::fs::write(&file, text).expect("written");
            has_ipv6(file.to_str().expect("plain"))
        };
        let own = "00000000000000000000000000000001 01 80 10 80       lo\n\
                   fe80000000000000d8be2afffe5a1f3e 02 40 20 80     eth0\n";
        assert!(!has("") && !has(own) && !has_ipv6("/nowhere"));
        assert!(has(&format!("{own}20010db8000000000000000000000007 02 40 00 80     eth0\n")));
    }
}
