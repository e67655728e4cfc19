//! The thread that writes each applied entry to the audit log. Its failures never stop the
//! controller, because other members have the entries that it misses.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender};
use std::thread::JoinHandle;
use std::time::Instant;

use biplane_io::telemetry::names::QUEUE_DROPPED;
use biplane_kernel::ledger::AuditRecord;
use biplane_storage::audit::Archive;

use crate::limits::{AUDIT_BYTES, AUDIT_RECORDS, AUDIT_RETRY, AUDIT_SYNC};

/// The queue from the kernel's thread to the audit thread. It never blocks.
#[derive(Debug)]
pub struct AuditQueue {
    records: SyncSender<AuditRecord>,
    bytes: Arc<AtomicUsize>,
}

impl AuditQueue {
    /// Enqueues a record. If the queue is full, the record is dropped and the archive has a gap.
    pub fn push(&self, record: AuditRecord) {
        let size = record.data.len();
        let room = self.bytes.load(Ordering::Relaxed) + size <= AUDIT_BYTES;
        if room && self.records.try_send(record).is_ok() {
            self.bytes.fetch_add(size, Ordering::Relaxed);
        } else {
            metrics::counter!(QUEUE_DROPPED, "queue" => "audit").increment(1);
        }
    }
}

/// The audit thread. It ends after the last record once its queue is dropped.
#[derive(Debug)]
pub struct AuditThread {
    thread: JoinHandle<()>,
}

impl AuditThread {
    /// Starts the thread for the archive in `data_dir`.
    ///
    /// # Errors
    ///
    /// Fails if the thread cannot be spawned.
    pub fn start(data_dir: &Path, limit: u64) -> io::Result<(AuditQueue, Self)> {
        let (records, queue) = mpsc::sync_channel(AUDIT_RECORDS);
        let bytes = Arc::<AtomicUsize>::default();
        let writer = Writer {
            data_dir: data_dir.to_owned(),
            limit,
            bytes: Arc::clone(&bytes),
            archive: None,
            failed: None,
        };
        let thread = std::thread::Builder::new()
            .name("audit".to_owned())
            .spawn(move || writer.run(&queue))?;
        Ok((AuditQueue { records, bytes }, Self { thread }))
    }

    /// Waits until the last record is written. The queue must have been dropped.
    pub fn join(self) {
        // The panic hook has already logged any panic, which affects only the archive.
        let _ = self.thread.join();
    }
}

struct Writer {
    data_dir: PathBuf,
    limit: u64,
    bytes: Arc<AtomicUsize>,
    archive: Option<Archive>,
    /// Time of the last disk error, until a write succeeds again.
    failed: Option<Instant>,
}

impl Writer {
    fn run(mut self, queue: &Receiver<AuditRecord>) {
        let mut synced = Instant::now();
        loop {
            match queue.recv_timeout(AUDIT_SYNC) {
                Ok(record) => {
                    self.bytes.fetch_sub(record.data.len(), Ordering::Relaxed);
                    let written = self.write(&record);
                    self.handle_write_result(written);
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => break,
            }
            if synced.elapsed() >= AUDIT_SYNC {
                synced = Instant::now();
                let synced = self.archive.as_mut().map_or(Ok(()), Archive::sync);
                self.handle_write_result(synced);
            }
        }
        if let Some(mut archive) = self.archive {
            // The process is exiting. Records lost here are written again at the next start.
            let _ = archive.sync();
        }
    }

    fn write(&mut self, record: &AuditRecord) -> io::Result<()> {
        if self.failed.is_some_and(|at| at.elapsed() < AUDIT_RETRY) {
            return Ok(());
        }
        if self.archive.is_none() {
            self.archive = Some(Archive::open(&self.data_dir, self.limit)?);
        }
        self.archive.as_mut().map_or(Ok(()), |archive| archive.append(record))
    }

    /// Handles the result of a write. After an error, the archive is closed and retried later. Each
    /// failure and recovery is logged once.
    fn handle_write_result(&mut self, written: io::Result<()>) {
        match written {
            Ok(()) if self.archive.is_some() && self.failed.take().is_some() => {
                tracing::info!(
                    "the audit log is written again; other controllers have the entries that it misses"
                );
            }
            Ok(()) => {}
            Err(error) => {
                if self.failed.is_none() {
                    tracing::warn!(
                        "the audit log cannot be written: {error}. Check the disk of {}; the controller continues, and other controllers keep their audit logs",
                        self.data_dir.display()
                    );
                }
                self.archive = None;
                self.failed = Some(Instant::now());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use biplane_kernel::ledger::Audit;
    use biplane_storage::audit::page;

    use super::*;

    fn record(audit: &mut Audit, index: u64) -> AuditRecord {
        let before = audit.head.clone();
        audit.chain(index, 1, b"{}");
        let head = audit.head.clone();
        AuditRecord { index, term: 1, before, head, data: b"{}"[..].into() }
    }

    #[test]
    fn queued_records_are_written_before_thread_ends() {
        let dir = tempfile::tempdir().unwrap();
        let (queue, thread) = AuditThread::start(dir.path(), 1 << 20).unwrap();
        let mut audit = Audit::default();
        (1..=100).for_each(|index| queue.push(record(&mut audit, index)));
        drop(queue);
        thread.join();
        assert_eq!(page(dir.path(), 0).unwrap().lines.len(), 100);
    }

    #[test]
    fn unwritable_audit_directory_does_not_block() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join(biplane_storage::audit::AUDIT_DIR), "a file").unwrap();
        let (queue, thread) = AuditThread::start(dir.path(), 1 << 20).unwrap();
        let mut audit = Audit::default();
        (1..=100).for_each(|index| queue.push(record(&mut audit, index)));
        drop(queue);
        thread.join();
    }

    #[test]
    fn audit_queue_is_bounded_by_bytes_and_records() {
        let (records, queue) = mpsc::sync_channel(AUDIT_RECORDS);
        let audit_queue = AuditQueue { records, bytes: Arc::default() };
        let mut audit = Audit::default();
        let large = AuditRecord { data: vec![b' '; AUDIT_BYTES].into(), ..record(&mut audit, 1) };
        audit_queue.push(large.clone());
        audit_queue.push(large);
        assert_eq!(queue.try_iter().count(), 1, "two are more than the bytes that may wait");
        audit_queue.bytes.store(0, Ordering::Relaxed);
        (0..=AUDIT_RECORDS as u64).for_each(|index| audit_queue.push(record(&mut audit, index)));
        assert_eq!(queue.try_iter().count(), AUDIT_RECORDS);
    }
}
