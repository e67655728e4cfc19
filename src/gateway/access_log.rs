//! The access log: one line of JSON for each request or TCP connection.
//!
//! Traffic only appends to a bounded buffer. A thread writes that buffer out, so a slow disk or a
//! stalled reader costs lines, but no time.

use std::fs::{File, OpenOptions};
use std::io::{self, Write as _};
use std::os::fd::AsFd as _;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use biplane_model::legible;
use rustix::fs::{Access, access};
use serde::{Serialize, Serializer};

use crate::limits;
use crate::log_throttle::LogThrottle;
use crate::settings::GatewayError;

/// The place to which the access log is written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AccessLogTarget {
    StandardOutput,
    File(PathBuf),
}

impl AccessLogTarget {
    /// Checks that this process could write the log, without creating it.
    pub fn check(&self) -> Result<(), GatewayError> {
        let Self::File(path) = self else { return Ok(()) };
        if path.is_dir() {
            return Err(self.error(io::ErrorKind::IsADirectory.into()));
        }
        let written = if path.exists() { path } else { &path.with_file_name(".") };
        access(written, Access::WRITE_OK).map_err(|error| self.error(error.into()))
    }

    pub(crate) fn error(&self, source: io::Error) -> GatewayError {
        let path = if let Self::File(path) = self { path.clone() } else { "-".into() };
        GatewayError::File { key: "access_log", path, source }
    }
}

/// A duration that is logged as milliseconds, with fractions.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Millis(pub(crate) Duration);

impl Serialize for Millis {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let whole_micros = Duration::new(self.0.as_secs(), self.0.subsec_micros() * 1000);
        serializer.serialize_f64(whole_micros.div_duration_f64(Duration::from_millis(1)))
    }
}

#[derive(Serialize)]
struct Line<'a, T> {
    time: std::fmt::Arguments<'a>,
    #[serde(flatten)]
    fields: &'a T,
}

#[derive(Debug, Default)]
struct Queue {
    lines: Mutex<Vec<u8>>,
    /// The lines that did not fit since the writer last looked.
    overflow: AtomicU64,
    /// The number of times that the writer has emptied the queue.
    rounds: tokio::sync::watch::Sender<u64>,
}

impl Queue {
    fn lines(&self) -> MutexGuard<'_, Vec<u8>> {
        self.lines.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// An open access log. Its thread ends after it is dropped.
#[derive(Debug)]
pub(crate) struct AccessLog {
    queue: Arc<Queue>,
    dropped: metrics::Counter,
}

impl AccessLog {
    pub(crate) fn open(target: &AccessLogTarget) -> io::Result<Self> {
        let dropped = metrics::counter!("biplane_gateway_access_log_dropped_total");
        let mut writer = Writer { target: target.clone(), file: None, torn: false };
        // Opening a named pipe waits for its reader, which only the thread may do.
        if !matches!(target, AccessLogTarget::File(path) if is_pipe(path)) {
            writer.file()?;
        }
        let log = Self { queue: Arc::default(), dropped: dropped.clone() };
        let queue = Arc::clone(&log.queue);
        let thread = std::thread::Builder::new().name("access-log".to_owned());
        thread.spawn(move || writer.run(&queue, &dropped))?;
        Ok(log)
    }

    /// Queues a line with the current time and these fields.
    pub(crate) fn write(&self, fields: &impl Serialize) {
        let mut line = Vec::with_capacity(512);
        let now = jiff::Timestamp::now();
        serde_json::to_writer(&mut line, &Line { time: format_args!("{now:.3}"), fields })
            .expect("the fields of a line are a struct");
        // JSON leaves characters such as U+009B as they are, and a terminal would obey them.
        if line.iter().any(|byte| *byte > b'~') {
            line = legible::lines(&String::from_utf8_lossy(&line)).into_owned().into_bytes();
        }
        line.push(b'\n');
        let mut lines = self.queue.lines();
        if lines.len() + line.len() <= limits::ACCESS_LOG_BYTES {
            lines.extend_from_slice(&line);
        } else {
            self.queue.overflow.fetch_add(1, Ordering::Relaxed);
            self.dropped.increment(1);
        }
    }

    /// Waits a limited time for the queued lines to be written.
    pub(crate) async fn flush(&self) {
        let mut rounds = self.queue.rounds.subscribe();
        // A round that has already begun may lack the newest lines.
        let complete = *rounds.borrow() + 2;
        let written = rounds.wait_for(|round| *round >= complete);
        let _ = tokio::time::timeout(limits::ACCESS_LOG_FLUSH, written).await;
    }
}

fn is_pipe(path: &Path) -> bool {
    path.metadata().is_ok_and(|it| it.file_type().is_fifo())
}

struct Writer {
    target: AccessLogTarget,
    file: Option<File>,
    /// Whether a failed write has left half a line.
    torn: bool,
}

impl Writer {
    fn run(mut self, queue: &Arc<Queue>, dropped: &metrics::Counter) {
        let throttle = LogThrottle::default();
        let mut open = true;
        while open {
            std::thread::sleep(limits::ACCESS_LOG_EVERY);
            open = Arc::strong_count(queue) > 1;
            let batch = std::mem::take(&mut *queue.lines());
            let mut rest = &batch[..];
            if let Err(error) = self.write(&mut rest) {
                dropped.increment(rest.iter().filter(|byte| **byte == b'\n').count() as u64);
                if throttle.should_log() {
                    tracing::warn!(
                        "lines of the access log are lost: {error}; check `access_log` in gateway.toml, and its disk"
                    );
                }
            }
            if queue.overflow.swap(0, Ordering::Relaxed) > 0 && throttle.should_log() {
                tracing::warn!(
                    "lines of the access log are lost, because its disk or reader is too slow"
                );
            }
            queue.rounds.send_modify(|round| *round += 1);
        }
    }

    /// Writes lines. After an error, `rest` holds what was not written.
    fn write(&mut self, rest: &mut &[u8]) -> io::Result<()> {
        if self.torn && !rest.is_empty() {
            self.file()?.write_all(b"\n")?;
            self.torn = false;
        }
        while !rest.is_empty() {
            let written = self.file()?.write(rest)?;
            let last = rest[..written].last().ok_or(io::ErrorKind::WriteZero)?;
            self.torn = *last != b'\n';
            *rest = &rest[written..];
        }
        Ok(())
    }

    /// Returns the open file. Opens its path again after a rotation, so logrotate needs no signal.
    fn file(&mut self) -> io::Result<&File> {
        let identity = |it: io::Result<std::fs::Metadata>| it.ok().map(|it| (it.dev(), it.ino()));
        let file = match (&self.target, self.file.take()) {
            (AccessLogTarget::StandardOutput, Some(file)) => file,
            (AccessLogTarget::StandardOutput, None) => {
                io::stdout().as_fd().try_clone_to_owned()?.into()
            }
            (AccessLogTarget::File(path), Some(file))
                if identity(path.metadata()) == identity(file.metadata()) =>
            {
                file
            }
            (AccessLogTarget::File(path), _) => {
                OpenOptions::new().append(true).create(true).mode(0o640).open(path)?
            }
        };
        Ok(self.file.insert(file))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn characters_that_steer_a_terminal_are_escaped() {
        let log = AccessLog { queue: Arc::default(), dropped: metrics::Counter::noop() };
        log.write(&serde_json::json!({ "user_agent": "ä\u{9b}\u{202e}" }));
        let line = String::from_utf8(log.queue.lines().clone()).expect("text");
        assert!(line.ends_with("\"ä\\u009b\\u202e\"}\n"), "{line}");
    }

    #[test]
    fn stalled_reader_costs_lines_but_neither_time_nor_memory() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("pipe");
        rustix::fs::mkfifoat(rustix::fs::CWD, &path, rustix::fs::Mode::RWXU).expect("a pipe");
        let log = AccessLog::open(&AccessLogTarget::File(path)).expect("opens");
        let fields = serde_json::json!({ "target": "x".repeat(limits::ACCESS_LOG_BYTES / 8) });
        (0..24).for_each(|_| log.write(&fields));
        assert!(log.queue.lines().len() <= limits::ACCESS_LOG_BYTES);
        assert!(log.queue.overflow.load(Ordering::Relaxed) >= 8);
    }
}
