//! Tests of connecting to several addresses, some of which do not respond.

use std::io;

use rustix::io::Errno;
use tokio::net::{TcpListener, TcpStream};

use super::super::{connect, limits, own_fault, race};
use super::*;

fn numbered(count: u8) -> Vec<SocketAddr> {
    (1..=count).map(|number| ([192, 0, 2, number], 80).into()).collect()
}

/// Races attempts that fail with `ends`, one for each address, and returns the resulting error.
/// `None` never completes.
async fn race_error(ends: &[Option<Errno>]) -> io::Error {
    let addresses = numbered(u8::try_from(ends.len()).unwrap());
    let deadline = Instant::now() + Duration::from_millis(300);
    let attempt = async |address: SocketAddr| {
        let IpAddr::V4(ip) = address.ip() else { panic!("{address}") };
        match ends[usize::from(ip.octets()[3]) - 1] {
            Some(errno) => Err::<(), _>(io::Error::from(errno)),
            None => std::future::pending().await,
        }
    };
    race(&addresses, deadline, attempt).await.unwrap_err()
}

#[tokio::test]
async fn most_informative_error_wins_in_any_order() {
    let refused = Errno::CONNREFUSED;
    let own = Errno::ADDRNOTAVAIL;
    let no_route = Errno::NETUNREACH;
    for ends in [
        [Some(refused), Some(own), None],
        [Some(own), None, Some(refused)],
        [None, Some(refused), Some(no_route)],
    ] {
        let error = race_error(&ends).await;
        assert_eq!(error.kind(), io::ErrorKind::ConnectionRefused, "{ends:?}");
    }
    for ends in [[Some(own), None], [None, Some(own)], [None, Some(no_route)]] {
        assert_eq!(race_error(&ends).await.kind(), io::ErrorKind::TimedOut, "{ends:?}");
    }
    assert_eq!(
        race_error(&[Some(Errno::AFNOSUPPORT), Some(no_route)]).await.kind(),
        io::ErrorKind::NetworkUnreachable
    );
    let error = race_error(&[Some(own), Some(Errno::AFNOSUPPORT), Some(Errno::MFILE)]).await;
    assert!(own_fault(&error), "{error}");
}

#[tokio::test]
async fn next_attempt_is_delayed_only_by_silent_address() {
    let began = Instant::now();
    let addresses = numbered(5);
    let attempt = async |address: SocketAddr| match address {
        last if last == addresses[4] => Ok(began.elapsed()),
        silent if silent == addresses[2] => std::future::pending().await,
        _ => Err(io::Error::from(Errno::CONNREFUSED)),
    };
    let took = race(&addresses, began + PATIENCE, attempt).await.unwrap();
    assert!(
        took >= limits::ATTEMPT_DELAY - Duration::from_millis(5) && took < PATIENCE / 2,
        "{took:?}"
    );
}

#[tokio::test]
async fn first_successful_address_wins_and_empty_list_fails() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let good = listener.local_addr().unwrap();
    let closed = TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap();
    let deadline = Instant::now() + PATIENCE;
    let stream: TcpStream = connect(&[closed, good], deadline).await.unwrap();
    assert_eq!(stream.peer_addr().unwrap(), good);
    assert!(connect(&[], deadline).await.is_err());
}
