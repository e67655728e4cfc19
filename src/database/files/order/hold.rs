//! Delays each byte of one TCP connection until a wait has ended that began after the byte was written.

use std::convert::Infallible;
use std::io;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesOrdered;
use tokio::time::{Instant, sleep_until};

use super::netlink::{Connection, Packet, Queue, Sequence};

/// While one wait lasts, another may begin after this time, up to this number. Each covers all that is written by then.
const OVERLAP_EVERY: Duration = Duration::from_millis(15);
const WAITS: usize = 8;

pub(super) struct Hold<'a> {
    connection: &'a Connection,
    queue: Queue,
    waiting: Vec<Packet>,
    /// The end of the bytes that TCP is known to have sent.
    sent: Option<Sequence>,
    /// The end of those that may pass.
    released: Option<Sequence>,
}

impl<'a> Hold<'a> {
    pub(super) async fn begin(connection: &'a Connection, queue: u16) -> io::Result<Self> {
        let queue = Queue::open(queue)?;
        let early = queue.bind().await?;
        let mut hold = Self { connection, queue, waiting: Vec::new(), sent: None, released: None };
        hold.add(early);
        hold.pass()?;
        Ok(hold)
    }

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

    /// Once this is dropped, Linux drops the packets that wait, and TCP repeats them.
    pub(super) async fn run<Wait: Future<Output = ()>>(
        mut self,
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
                let written = sent.plus(self.connection.unsent().await?);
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
