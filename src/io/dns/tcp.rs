//! DNS over TCP (RFC 7766). One thread serves a limited number of connections, each with a short
//! timeout.

use std::collections::BTreeMap;
use std::net::{IpAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use bytes::Buf;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::answer::Transport;
use super::limits::{
    ERROR_PAUSE, MAX_QUERY, MAX_TCP_CONNECTIONS, MAX_TCP_PER_ADDRESS, TCP_BUFFER, TCP_IDLE_BUSY,
};
use super::server::DnsServerState;
use super::transfer::answer_tcp;

/// A connection counter that uses the strong count of an `Arc`. Each connection holds one clone,
/// and [`ConnectionSlots`] holds another.
type SlotCounter = Arc<()>;

/// The number of connections, in total and by address.
#[derive(Default)]
struct ConnectionSlots {
    by_address: BTreeMap<IpAddr, SlotCounter>,
    all: SlotCounter,
}

impl ConnectionSlots {
    /// Takes the slots for one more connection, unless a limit is reached.
    fn take(&mut self, address: IpAddr) -> Option<(SlotCounter, SlotCounter)> {
        if Arc::strong_count(&self.all) > MAX_TCP_CONNECTIONS {
            return None;
        }
        self.by_address.retain(|_, seat| Arc::strong_count(seat) > 1);
        let seat = self.by_address.entry(address).or_default();
        if Arc::strong_count(seat) > MAX_TCP_PER_ADDRESS {
            return None;
        }
        Some((Arc::clone(&self.all), Arc::clone(seat)))
    }
}

/// Returns the timeout for one message, which is shorter while there are many connections.
fn message_timeout(all: &SlotCounter, shared: &DnsServerState) -> Duration {
    let idle = shared.hooks.tcp_idle;
    if Arc::strong_count(all) > MAX_TCP_CONNECTIONS / 2 { idle.min(TCP_IDLE_BUSY) } else { idle }
}

/// Serves until the server stops.
pub(super) async fn serve(listener: TcpListener, shared: Arc<DnsServerState>) {
    let listener = match tokio::net::TcpListener::from_std(listener) {
        Ok(listener) => listener,
        Err(error) => {
            tracing::error!(%error, "DNS over TCP cannot start; UDP still works");
            return;
        }
    };
    let mut seats = ConnectionSlots::default();
    let mut connections = JoinSet::new();
    loop {
        let accepted = tokio::select! {
            () = shared.stop.cancelled() => return,
            Some(_) = connections.join_next() => continue,
            accepted = listener.accept() => accepted,
        };
        match accepted {
            Ok((stream, peer)) => match seats.take(peer.ip().to_canonical()) {
                Some(taken) => {
                    shared.tally.tcp_accepted.up();
                    connections.spawn(serve_connection(stream, taken, Arc::clone(&shared)));
                }
                None => {
                    shared.tally.tcp_turned_away.up();
                }
            },
            Err(error) => {
                if shared.tally.socket_errors.up().is_power_of_two() {
                    tracing::warn!(%error, "DNS cannot accept a connection");
                }
                tokio::time::sleep(ERROR_PAUSE).await;
            }
        }
    }
}

/// Answers the queries of one connection in order. Any error closes the connection.
async fn serve_connection(
    stream: TcpStream,
    (all, _mine): (SlotCounter, SlotCounter),
    shared: Arc<DnsServerState>,
) {
    let _ = stream.set_nodelay(true);
    let Ok(asker) = stream.peer_addr().map(|from| from.ip().to_canonical()) else { return };
    let mut stream = BufReader::with_capacity(TCP_BUFFER, stream);
    let mut query = Vec::new();
    let mut answer = Vec::new();
    while let Ok(Some(())) =
        timeout(message_timeout(&all, &shared), read(&mut stream, &mut query)).await
    {
        let published = shared.published.load_full();
        if let Some(transfers) = shared.transfers_for(&query)
            && let Some(goes_on) =
                answer_tcp(transfers, &published, &query, asker, &mut stream).await
        {
            shared.tally.tcp_queries.up();
            if goes_on {
                continue;
            }
            return;
        }
        if !shared.reply(&published, &query, (Transport::Tcp, asker), false, &mut answer) {
            return;
        }
        let Ok(len) = u16::try_from(answer.len()) else { return };
        let head = len.to_be_bytes();
        let mut framed = Buf::chain(&head[..], answer.as_slice());
        let send = stream.write_all_buf(&mut framed);
        let Ok(Ok(())) = timeout(message_timeout(&all, &shared), send).await else { return };
        // Free the memory of a large answer, because the connection may now stay idle.
        answer.shrink_to(TCP_BUFFER);
    }
}

/// Reads one length-prefixed message. Returns `None` at the end of the stream, on an error, or if
/// the message is too long.
async fn read(stream: &mut BufReader<TcpStream>, query: &mut Vec<u8>) -> Option<()> {
    let len = usize::from(stream.read_u16().await.ok()?);
    if len > MAX_QUERY {
        return None;
    }
    query.resize(len, 0);
    stream.read_exact(query).await.ok()?;
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn total_connection_limit_applies_across_addresses() {
        let mut seats = ConnectionSlots::default();
        let address = |i: usize| IpAddr::from([10, 0, (i / 250) as u8, (i % 250) as u8]);
        let mut taken: Vec<_> =
            (0..MAX_TCP_CONNECTIONS).map(|i| seats.take(address(i)).unwrap()).collect();
        assert!(seats.take(address(9999)).is_none());
        taken.pop();
        assert!(seats.take(address(9999)).is_some());
        drop(taken);
        assert!(seats.take(address(1)).is_some());
        assert_eq!(seats.by_address.len(), 1, "those that left are forgotten");
    }
}
