//! The connection to a plane, and what it tells of the plane.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::Instant;

use super::limits;
use super::traffic::Counter;
use crate::edge::names::{self, NameFault, Names, Unconnected};
use crate::kernel::domain::Endpoint;

/// A connection to a plane that remembers whether an answer ever came, and whether it broke.
#[derive(Debug)]
pub(super) struct Upstream {
    stream: TcpStream,
    answered: bool,
    broke: bool,
    /// Where the group is shifted.
    counter: Option<Counter>,
}

impl Upstream {
    /// Connects within `timeout`. Where name servers say that the plane's name is gone, users are still taken to where it was.
    pub(super) async fn connect(
        names: &Names,
        endpoint: &Endpoint,
        timeout: Duration,
    ) -> Result<Self, Unconnected> {
        let deadline = Instant::now() + timeout;
        let addresses = match names.addresses(endpoint, deadline).await {
            Err(gone @ NameFault::None(_)) => names.last_addresses(endpoint).ok_or(gone)?,
            found => found?,
        };
        let stream = names::connect(&addresses, deadline).await?;
        settle(&stream);
        Ok(Self { stream, answered: false, broke: false, counter: None })
    }

    /// Tells the plane whose connection this is, before the client's first byte.
    pub(super) async fn introduce(&mut self, header: &[u8]) -> io::Result<()> {
        self.stream.write_all(header).await
    }

    /// Has its first answer counted.
    pub(super) fn count(&mut self, counter: Counter) {
        self.counter = Some(counter);
    }

    /// What was written and not yet sent outlives a lease: little of it, and none where this process is killed.
    pub(super) fn keep_little(&self) {
        // Where the system refuses, more may be under way.
        let socket = socket2::SockRef::from(&self.stream);
        let _ = socket.set_send_buffer_size(limits::COPY_BYTES);
        let _ = socket.set_linger(Some(Duration::ZERO));
    }

    /// Both sides have said all: what is not yet sent still is.
    pub(super) fn keep_the_rest(&self) {
        let _ = socket2::SockRef::from(&self.stream).set_linger(None);
    }

    /// Whether the plane broke the connection without a byte of answer.
    pub(super) const fn broke_unanswered(&self) -> bool {
        self.broke && !self.answered
    }

    /// Closes with a reset.
    pub(super) fn abort(self) {
        abort(self.stream);
    }
}

/// No delay, and dead peers are noticed. Where the system refuses, the connection still carries.
///
/// `TCP_USER_TIMEOUT` stays unset. It would end a connection whose peer answers window probes but reads nothing for that long
/// (RFC 9293, 3.8.6.1), and after one lost keepalive, whatever their number (RFC 9293, 3.8.4).
pub(super) fn settle(stream: &TcpStream) {
    let socket = socket2::SockRef::from(stream);
    let alive = socket2::TcpKeepalive::new()
        .with_time(limits::KEEP_ALIVE)
        .with_interval(limits::KEEP_ALIVE_EVERY)
        .with_retries(limits::KEEP_ALIVE_LOST);
    let _ = socket.set_tcp_nodelay(true);
    let _ = socket.set_tcp_keepalive(&alive);
}

/// Closes with a reset, so that nobody takes what has come so far for the whole.
pub(super) fn abort(stream: TcpStream) {
    // A socket that does not take the option is closed the ordinary way.
    let _ = socket2::SockRef::from(&stream).set_linger(Some(Duration::ZERO));
    drop(stream);
}

impl AsyncRead for Upstream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let read = Pin::new(&mut self.stream).poll_read(context, buffer);
        if let Some(first) = buffer.filled().get(before..).filter(|first| !first.is_empty()) {
            self.answered = true;
            if let Some(counter) = self.counter.take() {
                counter.answered(first);
            }
        }
        self.broke |= matches!(read, Poll::Ready(Err(_)));
        read
    }
}

impl AsyncWrite for Upstream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if let Some(counter) = &mut self.counter {
            counter.asks();
        }
        let written = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.broke |= matches!(written, Poll::Ready(Err(_)));
        written
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_slow_reader_and_a_lost_keepalive_end_no_connection() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address");
        let stream = TcpStream::connect(address).await.expect("connects");
        settle(&stream);
        let socket = socket2::SockRef::from(&stream);
        assert_eq!(socket.tcp_user_timeout().expect("Linux tells it"), None);
        assert!(socket.keepalive().expect("it tells that"), "dead peers are noticed");
        assert_eq!(socket.tcp_keepalive_time().expect("and that"), limits::KEEP_ALIVE);
        assert!(socket.tcp_keepalive_retries().expect("and that") > 1);
    }
}
