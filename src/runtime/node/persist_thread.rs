//! The thread that writes batches to the store in order and reports when they are durable.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use biplane_io::telemetry::names::{PERSIST_BYTES as BYTES_WRITTEN, PERSIST_SECONDS, QUEUE_DEPTH};
use biplane_kernel::consensus::PersistBatch;

use crate::limits::{PERSIST_BATCHES, PERSIST_BYTES};
use crate::node::inbox::Inbox;
use crate::node::kernel_thread::or_abort;

/// After a write that took this long, the next one gathers batches for a moment.
const SLOW_WRITE: Duration = Duration::from_millis(100);

/// The queue of batches from the kernel's thread. It never blocks.
///
/// The channel is unbounded, because a batch must not be dropped while later ones are written. It
/// cannot grow for long, since Raft has few batches in flight and proposals are limited. If it
/// exceeds a ceiling anyway, the disk counts as failed. Every later batch is then dropped and never
/// reported as durable.
#[derive(Clone, Debug)]
pub struct PersistQueue {
    sender: mpsc::Sender<PersistBatch>,
    backlog: Arc<Backlog>,
    inbox: Inbox,
}

#[derive(Debug, Default)]
struct Backlog {
    batches: AtomicUsize,
    bytes: AtomicUsize,
    failed: AtomicBool,
}

/// The persist thread. It ends after the last batch once every [`PersistQueue`] is dropped.
#[derive(Debug)]
pub struct PersistThread {
    thread: JoinHandle<()>,
}

impl PersistQueue {
    pub fn push(&self, batch: PersistBatch) {
        if self.backlog.failed.load(Ordering::Acquire) {
            return;
        }
        let batches = self.backlog.batches.fetch_add(1, Ordering::AcqRel) + 1;
        let payload = batch.payload_bytes();
        let bytes = self.backlog.bytes.fetch_add(payload, Ordering::AcqRel) + payload;
        if batches > PERSIST_BATCHES || bytes > PERSIST_BYTES {
            let why = format!("it is {batches} writes ({bytes} bytes) behind");
            return self.fail(why);
        }
        if self.sender.send(batch).is_err() {
            self.fail("its thread has ended".to_owned());
        }
    }

    fn fail(&self, why: String) {
        self.backlog.failed.store(true, Ordering::Release);
        self.inbox.disk_failed(why);
    }
}

impl PersistThread {
    /// Starts the thread. `write` must make a batch durable before it returns. It is not called
    /// again after its first error.
    pub fn start(
        inbox: Inbox,
        write: impl FnMut(&PersistBatch) -> Result<(), String> + Send + 'static,
    ) -> io::Result<(PersistQueue, Self)> {
        let (sender, batches) = mpsc::channel();
        let queue = PersistQueue { sender, backlog: Arc::default(), inbox: inbox.clone() };
        let backlog = Arc::clone(&queue.backlog);
        let thread = std::thread::Builder::new()
            .name("persist".to_owned())
            .spawn(move || or_abort("persist", || write_all(&batches, &backlog, &inbox, write)))?;
        Ok((queue, Self { thread }))
    }

    /// Waits until the last batch is written. All queues must have been dropped.
    pub fn join(self) {
        // The thread catches its own panics, so the result carries no information.
        let _ = self.thread.join();
    }
}

/// Writes the batches. Those that have waited for the disk share one transaction, and so its syncs.
fn write_all(
    batches: &mpsc::Receiver<PersistBatch>,
    backlog: &Backlog,
    inbox: &Inbox,
    mut write: impl FnMut(&PersistBatch) -> Result<(), String>,
) {
    let (mut next, mut took) = (None, Duration::ZERO);
    while let Some(mut batch) = next.take().or_else(|| batches.recv().ok()) {
        // The answers to the last write arrive just after it. Without this pause, they would wait for the
        // whole of the next one.
        if took >= SLOW_WRITE {
            std::thread::sleep((took / 20).min(SLOW_WRITE));
        }
        let (mut count, mut payload) = (1, batch.payload_bytes());
        while next.is_none()
            && let Ok(waiting) = batches.try_recv()
        {
            let bytes = waiting.payload_bytes();
            next = batch.absorb(waiting);
            if next.is_none() {
                (count, payload) = (count + 1, payload + bytes);
            }
        }
        let began = Instant::now();
        if let Err(why) = write(&batch) {
            backlog.failed.store(true, Ordering::Release);
            return inbox.disk_failed(why);
        }
        took = began.elapsed();
        metrics::histogram!(PERSIST_SECONDS).record(took);
        metrics::counter!(BYTES_WRITTEN).increment(payload as u64);
        backlog.bytes.fetch_sub(payload, Ordering::AcqRel);
        let left = backlog.batches.fetch_sub(count, Ordering::AcqRel) - count;
        metrics::gauge!(QUEUE_DEPTH, "queue" => "persist")
            .set(u32::try_from(left).unwrap_or(u32::MAX));
        inbox.persisted(batch.number);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use biplane_kernel::consensus::LogEntry;
    use biplane_kernel::controller::Input;
    use bytes::Bytes;

    use super::*;
    use crate::node::inbox::InboxPoll;

    const PATIENCE: Duration = Duration::from_secs(20);

    /// Returns a batch that needs a transaction of its own.
    fn batch(number: u64) -> PersistBatch {
        PersistBatch { number, first_index: Some(1), ..PersistBatch::default() }
    }

    /// Returns a fake store that reports each batch it writes. With `fails`, batch 3 fails.
    fn store(
        fails: bool,
    ) -> (impl FnMut(&PersistBatch) -> Result<(), String>, mpsc::Receiver<u64>) {
        let (sender, written) = mpsc::channel();
        let write = move |batch: &PersistBatch| {
            if fails && batch.number == 3 {
                return Err("no space left".to_owned());
            }
            sender.send(batch.number).map_err(|error| error.to_string())
        };
        (write, written)
    }

    #[test]
    fn batches_are_written_in_order_and_last_receipt_covers_all() {
        let inbox = Inbox::new();
        let (write, written) = store(false);
        let (queue, thread) = PersistThread::start(inbox.clone(), write).unwrap();
        for number in 1..=50 {
            queue.push(batch(number));
        }
        drop(queue);
        thread.join();
        assert_eq!(written.try_iter().collect::<Vec<_>>(), (1..=50).collect::<Vec<_>>());
        let taken = inbox.take(PATIENCE);
        assert_eq!(taken, InboxPoll::Input(Input::Persisted { number: 50 }));
    }

    #[test]
    fn batches_that_wait_for_the_disk_share_one_write() {
        let inbox = Inbox::new();
        let (go, wait) = mpsc::channel::<()>();
        let (sender, written) = mpsc::channel();
        let write = move |batch: &PersistBatch| {
            let entries: Vec<_> = batch.entries.iter().map(|it| (it.index, it.term)).collect();
            sender.send(entries).unwrap();
            wait.recv().map_err(|error| error.to_string())
        };
        let (queue, thread) = PersistThread::start(inbox.clone(), write).unwrap();
        queue.push(batch(1));
        assert_eq!(written.recv_timeout(PATIENCE), Ok(Vec::new()));
        // The last batch comes from a new leader, and replaces the end of the log.
        for (number, index, term) in [(2, 1, 1), (3, 2, 1), (4, 3, 1), (5, 2, 2)] {
            let entry =
                LogEntry { index, term, kind: 0, data: Bytes::new(), context: Bytes::new() };
            queue.push(PersistBatch { number, entries: vec![entry], ..PersistBatch::default() });
        }
        (0..2).for_each(|_| go.send(()).unwrap());
        drop((go, queue));
        thread.join();
        assert_eq!(written.try_iter().collect::<Vec<_>>(), [[(1, 1), (2, 2)]]);
        assert_eq!(inbox.take(PATIENCE), InboxPoll::Input(Input::Persisted { number: 5 }));
    }

    #[test]
    fn after_a_failure_nothing_is_written_and_nothing_is_durable() {
        let inbox = Inbox::new();
        let (write, written) = store(true);
        let (queue, thread) = PersistThread::start(inbox.clone(), write).unwrap();
        for number in 1..=3 {
            queue.push(batch(number));
        }
        thread.join();
        queue.push(batch(4));
        assert_eq!(written.try_iter().collect::<Vec<_>>(), [1, 2]);
        let failed = Input::DiskFailed("no space left".to_owned());
        assert_eq!(inbox.take(PATIENCE), InboxPoll::Input(failed));
        assert_eq!(inbox.take(PATIENCE), InboxPoll::Input(Input::Persisted { number: 2 }));
        assert_eq!(inbox.take(Duration::ZERO), InboxPoll::Nothing);
    }

    #[test]
    fn disk_counts_as_failed_beyond_batch_limit() {
        let inbox = Inbox::new();
        let (go, wait) = mpsc::channel::<()>();
        let write = move |_: &PersistBatch| wait.recv().map_err(|error| error.to_string());
        let (queue, thread) = PersistThread::start(inbox.clone(), write).unwrap();
        (1..=PERSIST_BATCHES as u64).for_each(|number| queue.push(batch(number)));
        assert_eq!(inbox.take(Duration::ZERO), InboxPoll::Nothing, "at the limit");
        queue.push(batch(PERSIST_BATCHES as u64 + 1));
        let taken = inbox.take(PATIENCE);
        assert!(matches!(taken, InboxPoll::Input(Input::DiskFailed(_))), "{taken:?}");
        // Dropping `go` makes the blocked write fail, which ends the thread.
        drop((go, queue));
        thread.join();
    }

    #[test]
    fn disk_counts_as_failed_beyond_byte_limit() {
        let inbox = Inbox::new();
        let (go, wait) = mpsc::channel::<()>();
        let write = move |_: &PersistBatch| wait.recv().map_err(|error| error.to_string());
        let (queue, thread) = PersistThread::start(inbox.clone(), write).unwrap();
        let data = Bytes::from(vec![0; PERSIST_BYTES / 4]);
        let entry = LogEntry { index: 1, term: 1, kind: 0, data, context: Bytes::new() };
        for number in 1..=5 {
            queue.push(PersistBatch { entries: vec![entry.clone()], ..batch(number) });
        }
        queue.push(batch(6));
        let taken = inbox.take(PATIENCE);
        assert!(matches!(taken, InboxPoll::Input(Input::DiskFailed(_))), "{taken:?}");
        for _ in 1..=4 {
            go.send(()).unwrap();
        }
        drop(queue);
        thread.join();
        assert_eq!(inbox.take(PATIENCE), InboxPoll::Input(Input::Persisted { number: 4 }));
    }
}
