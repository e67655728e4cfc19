//! Delays each byte of one TCP connection until a wait has ended that began after the byte was written.

use std::convert::Infallible;
use std::io;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesOrdered;
use tokio::time::{Instant, sleep, sleep_until};

use super::netlink::{Connection, Packet, Queue, Sequence};
use super::rule::Rule;

/// While one wait lasts, another may begin after this time, up to this number. Each covers all that is written by then.
const OVERLAP_EVERY: Duration = Duration::from_millis(15);
const WAITS: usize = 8;

pub(super) struct Hold {
    rule: Rule,
    packets: Packets,
    connection: Connection,
}

struct Packets {
    queue: Queue,
    waiting: Vec<Packet>,
    /// The end of the bytes that TCP is known to have sent.
    sent: Option<Sequence>,
    /// The end of those that may pass.
    released: Option<Sequence>,
}

impl Packets {
    fn add(&mut self, packets: Vec<Packet>) {
        for end in packets.iter().filter_map(|it| it.end) {
            if !end.is_within(self.sent) {
                self.sent = Some(end);
            }
        }
        self.waiting.extend(packets);
    }

    fn pass(&mut self) -> io::Result<()> {
        let may_pass = |it: &mut Packet| it.end.is_none_or(|end| end.is_within(self.released));
        self.waiting.extract_if(.., may_pass).try_for_each(|it| self.queue.accept(&it))
    }

    async fn release_after<Wait: Future<Output = ()>>(
        &mut self,
        connection: &Connection,
        wait: impl Fn() -> Wait,
    ) -> io::Result<Infallible> {
        let (mut waits, mut covered, mut look_at) = (FuturesOrdered::new(), None, Instant::now());
        loop {
            let is_due = match waits.len() {
                0 => !self.waiting.is_empty(),
                count => count < WAITS && look_at <= Instant::now(),
            };
            if is_due && let Some(sent) = self.sent {
                // TCP sends little more while a packet waits on this host, so a wait must also cover what it has not sent.
                let written = sent.plus(connection.unsent().await?);
                look_at = Instant::now() + OVERLAP_EVERY;
                if !written.is_within(covered) {
                    covered = Some(written);
                    let wait = wait();
                    waits.push_back(async move {
                        wait.await;
                        written
                    });
                }
            }
            let may_overlap = (1..WAITS).contains(&waits.len());
            tokio::select! {
                Some(written) = waits.next() => self.released = Some(written),
                packets = self.queue.receive() => self.add(packets?),
                () = sleep_until(look_at), if may_overlap => {}
            }
            self.pass()?;
        }
    }
}

impl Hold {
    pub(super) async fn begin(connection: Connection) -> io::Result<Self> {
        let rule = Rule::new(connection.ports, connection.peer);
        rule.remove_leftovers().await?;
        let queue = Queue::bind(rule.queue()).await?;
        rule.ensure().await?;
        let packets = Packets { queue, waiting: Vec::new(), sent: None, released: None };
        Ok(Self { rule, packets, connection })
    }

    /// Fails when the connection has ended. Once this is dropped, TCP repeats the packets that waited, and they pass.
    pub(super) async fn run<Wait: Future<Output = ()>>(
        mut self,
        wait: impl Fn() -> Wait,
    ) -> io::Result<Infallible> {
        let watch = async {
            loop {
                sleep(Rule::CHECK_EVERY).await;
                self.connection.unsent().await?;
                self.rule.ensure().await?;
            }
        };
        tokio::select! {
            ended = self.packets.release_after(&self.connection, wait) => ended,
            ended = watch => ended,
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::{TcpListener, TcpStream};
    use tokio::sync::{mpsc, oneshot};
    use tokio::time::timeout;

    use super::*;
    use crate::engine::Ports;

    const PATIENCE: Duration = Duration::from_secs(30);

    async fn is_silent(client: &TcpStream) -> bool {
        timeout(Duration::from_millis(300), client.peek(&mut [0])).await.is_err()
    }

    async fn read(client: &mut TcpStream, length: usize) -> Vec<u8> {
        let mut bytes = vec![0; length];
        timeout(PATIENCE, client.read_exact(&mut bytes)).await.unwrap().unwrap();
        bytes
    }

    async fn bytes_wait(listen: &str, connect: &str) {
        let listener = TcpListener::bind((listen, 0)).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let mut client = TcpStream::connect((connect, port)).await.unwrap();
        let (mut server, peer) = listener.accept().await.unwrap();
        let ports = Ports { server: port, client: peer.port() };
        let hold = Hold::begin(Connection::find(ports, None).await.unwrap()).await.unwrap();
        let (begun, mut waits) = mpsc::unbounded_channel();
        let task = tokio::spawn(hold.run(move || {
            let (end, ended) = oneshot::channel::<()>();
            begun.send(end).unwrap();
            async { _ = ended.await }
        }));
        let mut next_wait = async || timeout(PATIENCE, waits.recv()).await.unwrap();

        server.write_all(b"row").await.unwrap();
        let first = next_wait().await;
        server.write_all(b"later").await.unwrap();
        let mut other = TcpStream::connect((connect, port)).await.unwrap();
        listener.accept().await.unwrap().0.write_all(b"free").await.unwrap();
        assert_eq!(read(&mut other, 4).await, b"free");
        assert!(is_silent(&client).await);
        drop(first);
        assert_eq!(read(&mut client, 3).await, b"row");

        assert!(is_silent(&client).await, "that wait began before these bytes were written");
        drop(next_wait().await);
        assert_eq!(read(&mut client, 5).await, b"later");

        let many = server.try_write(&vec![7; 8 << 20]).unwrap();
        assert!(many > 500_000, "{many}");
        // A wait also covers the bytes that TCP has not sent, except those of packets that have not been read yet.
        let few_waits = async {
            for _ in 0..5 {
                drop(next_wait().await);
            }
            std::future::pending().await
        };
        tokio::select! {
            _ = read(&mut client, many) => {}
            () = few_waits => {}
        }

        server.write_all(b"last").await.unwrap();
        let _never_ends = next_wait().await;
        task.abort();
        assert_eq!(read(&mut client, 4).await, b"last");
        assert_eq!(Rule::new(ports, peer.ip().to_canonical()).listed().await.unwrap(), [""; 0]);
    }

    #[tokio::test]
    #[ignore = "needs root and iptables"]
    async fn bytes_pass_only_after_a_wait_that_began_after_their_write() {
        bytes_wait("127.0.0.1", "127.0.0.1").await;
        bytes_wait("::", "127.0.0.1").await;
        bytes_wait("::1", "::1").await;
    }
}
