//! The thread that writes the replay journal from the recorder's notes. Its failures never stop the
//! controller.
//!
//! A note is a message from the kernel's thread, such as one recorded input.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use biplane_io::telemetry::names::{JOURNAL_BYTES as BYTES, JOURNAL_GAPS, QUEUE_DEPTH};
use biplane_kernel::controller::Boot;
use biplane_model::{Moment, WallTime};
use biplane_storage::journal::{
    Beginning, End, Gap, Header, Ring, RingError, Turn, Turns, build, write_kernel,
};

use crate::limits::{JOURNAL_BLOCK, JOURNAL_FLUSH, JOURNAL_GATHER, JOURNAL_RETRY, JOURNAL_TURNS};
use crate::node::journal_recorder::{
    JournalQueueState, JournalRecorder, Note, SegmentStart, note_channel, weight,
};

/// The location and size limit of a replay journal.
#[derive(Clone, Debug)]
pub struct JournalSettings {
    pub dir: PathBuf,
    /// Maximum size in bytes.
    pub limit: u64,
    /// Interval between retries after a disk error.
    pub retry: Duration,
}

impl JournalSettings {
    /// Returns the settings for a journal in `data_dir`, or `None` if `mib` is zero.
    pub fn new(data_dir: &std::path::Path, mib: u64) -> Option<Self> {
        let dir = data_dir.join(biplane_storage::journal::JOURNAL_DIR);
        (mib > 0).then_some(Self { dir, limit: mib << 20, retry: JOURNAL_RETRY })
    }
}

/// The journal's thread. It ends after the last note once its recorder is dropped.
#[derive(Debug)]
pub struct JournalThread {
    thread: JoinHandle<()>,
}

impl JournalThread {
    /// Starts the thread. The first segment begins with `boot`.
    pub fn start(
        settings: JournalSettings,
        started: Moment,
        boot: Boot,
    ) -> io::Result<(JournalRecorder, Self)> {
        let (sender, notes) = note_channel();
        let (alive, ended) = mpsc::channel();
        // Register the counter, so that it is scraped before the first gap.
        metrics::counter!(JOURNAL_GAPS).increment(0);
        let shared = Arc::<JournalQueueState>::default();
        let writer = Writer::new(settings, Arc::clone(&shared), &boot);
        let first = SegmentStart {
            now: started,
            wall: WallTime::default(),
            inputs: 0,
            gap: None,
            kernel: Beginning::Boot(Box::new(boot)),
        };
        let thread = std::thread::Builder::new().name("journal".to_owned()).spawn(move || {
            writer.run(first, &notes);
            drop(alive);
        })?;
        Ok((JournalRecorder::new(sender, shared, ended, started), Self { thread }))
    }

    /// Waits until the last note is written. The recorder must have been dropped.
    pub fn join(self) {
        // The panic hook has already logged any panic, which affects only the journal.
        let _ = self.thread.join();
    }
}

struct Writer {
    settings: JournalSettings,
    shared: Arc<JournalQueueState>,
    ring: Option<Ring>,
    /// The header of the latest segment.
    header: Header,
    turns: Turns,
    buffered: usize,
    /// Time between two flushes. It starts short, so that a process that dies early still leaves a
    /// record.
    pause: Duration,
    flush_at: Instant,
    /// The inputs that are missing since the last segment.
    lost: Option<Gap>,
    /// When to request a new segment after a failure.
    retry_at: Option<Instant>,
    /// Whether a new segment has been requested. It is requested only once, because each costs a
    /// copy of the kernel.
    segment_requested: bool,
    /// Whether the current failure has been logged.
    failure_logged: bool,
}

impl Writer {
    fn new(settings: JournalSettings, shared: Arc<JournalQueueState>, boot: &Boot) -> Self {
        Self {
            settings,
            shared,
            ring: None,
            header: Header::of(build(), boot.me, boot.recovered.incarnation),
            turns: Turns::default(),
            buffered: 0,
            pause: JOURNAL_FLUSH / 8,
            flush_at: Instant::now(),
            lost: None,
            retry_at: None,
            segment_requested: false,
            failure_logged: false,
        }
    }

    fn run(mut self, first: SegmentStart, notes: &Receiver<Note>) {
        self.begin(first);
        loop {
            match notes.recv_timeout(self.flush_at.saturating_duration_since(Instant::now())) {
                Ok(note) => self.take(note),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return self.flush(),
            }
            if Instant::now() >= self.flush_at {
                self.flush();
                self.retry();
            }
            if self.shared.notes.load(Ordering::Acquire) == 0 {
                std::thread::sleep(JOURNAL_GATHER);
            }
        }
    }

    fn take(&mut self, note: Note) {
        let left = self.shared.notes.fetch_sub(1, Ordering::AcqRel) - 1;
        metrics::gauge!(QUEUE_DEPTH, "queue" => "journal")
            .set(u32::try_from(left).unwrap_or(u32::MAX));
        match note {
            Note::Begin(begin) => {
                self.flush();
                self.end(if begin.gap.is_some() { &End::Gap } else { &End::Continued });
                self.begin(*begin);
            }
            Note::Turn(turn, digest) => {
                self.shared.bytes.fetch_sub(weight(&turn.input), Ordering::AcqRel);
                self.turn(*turn, digest);
            }
            Note::End(end) => {
                self.flush();
                self.end(&end);
            }
        }
    }

    fn request_segment(&mut self) {
        if !std::mem::replace(&mut self.segment_requested, true) {
            self.shared.wanted.store(true, Ordering::Release);
        }
    }

    fn begin(&mut self, begin: SegmentStart) {
        self.segment_requested = false;
        let SegmentStart { now, wall, inputs, gap, kernel } = begin;
        if gap.is_some() {
            metrics::counter!(JOURNAL_GAPS).increment(1);
        }
        let gap = match (self.lost.take(), gap) {
            (Some(mine), Some(theirs)) => Some(Gap { inputs: mine.inputs + theirs.inputs, ..mine }),
            (mine, theirs) => mine.or(theirs),
        };
        let segment = self.header.segment + 1;
        let template = Header { segment, inputs, begins: now, wall, gap, ..self.header.clone() };
        self.header = template;
        if let Err(error) = self.begin_in_ring(&kernel) {
            // The segment was not written, so the next one must report its gap.
            self.lost = self.header.gap.take();
            return self.fail(&error);
        }
        self.retry_at = None;
        if std::mem::take(&mut self.failure_logged) {
            tracing::info!("the replay journal is written again");
        }
        self.update_size_gauge();
    }

    fn begin_in_ring(&mut self, kernel: &Beginning) -> Result<(), RingError> {
        let bytes = write_kernel(kernel).map_err(io::Error::other)?;
        if self.ring.is_none() {
            self.ring = Some(Ring::open(&self.settings.dir, self.settings.limit)?);
        }
        let ring = self.ring.as_mut().expect("it was just opened");
        ring.begin(&self.header, &bytes)
    }

    fn turn(&mut self, turn: Turn, digest: u64) {
        if let Some(gap) = &mut self.lost {
            gap.inputs += 1;
            return;
        }
        self.buffered += size_of::<Turn>() + weight(&turn.input);
        self.turns.turns.push(turn);
        self.turns.digest = digest;
        if self.buffered >= JOURNAL_BLOCK || self.turns.turns.len() >= JOURNAL_TURNS {
            self.flush();
        }
    }

    fn flush(&mut self) {
        self.flush_at = Instant::now() + self.pause;
        self.pause = JOURNAL_FLUSH.min(self.pause * 2);
        self.buffered = 0;
        let turns = std::mem::take(&mut self.turns);
        let Some(ring) = self.ring.as_mut().filter(|_| !turns.turns.is_empty()) else { return };
        match ring.append(&turns) {
            Ok(()) => {
                let long = ring.wants_another();
                if long {
                    self.request_segment();
                }
                self.update_size_gauge();
            }
            Err(error) => {
                self.lost = Some(Gap { inputs: turns.turns.len() as u64, why: String::new() });
                self.fail(&error);
            }
        }
    }

    fn end(&mut self, end: &End) {
        let Some(ring) = &mut self.ring else { return };
        if let Err(error) = ring.end(end) {
            self.fail(&error);
        }
        self.update_size_gauge();
    }

    /// Handles a write error. Inputs are lost from here until a new segment begins.
    fn fail(&mut self, error: &RingError) {
        let gap = self.lost.get_or_insert_with(|| Gap { inputs: 0, why: String::new() });
        if gap.why.is_empty() {
            gap.why = error.to_string();
            metrics::counter!(JOURNAL_GAPS).increment(1);
        }
        if let Some(ring) = &mut self.ring {
            ring.leave();
        }
        if matches!(error, RingError::Full) {
            return self.request_segment();
        }
        self.retry_at = Some(Instant::now() + self.settings.retry);
        if !std::mem::replace(&mut self.failure_logged, true) {
            tracing::warn!(
                dir = %self.settings.dir.display(),
                retry = ?self.settings.retry,
                "the replay journal cannot be written: {error}. The controller continues and tries again; what happens until then cannot be replayed"
            );
        }
    }

    fn retry(&mut self) {
        if self.retry_at.is_some_and(|at| at <= Instant::now()) {
            self.retry_at = None;
            // Reopen the directory, because its contents may have changed.
            self.ring = None;
            self.request_segment();
        }
    }

    fn update_size_gauge(&self) {
        let bytes = self.ring.as_ref().map_or(0, Ring::bytes);
        metrics::gauge!(BYTES).set(bytes as f64);
    }
}
