//! Records the kernel's inputs and outputs for the replay journal. It runs on the kernel's thread
//! and never blocks.
//!
//! The journal is a series of files called segments, each of which begins with the kernel's state.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};

use biplane_kernel::controller::{Action, Controller, Input, Output, OutputDigest};
use biplane_model::{Moment, WallTime, whole_ms};
use biplane_storage::journal::{Beginning, End, Gap, Turn};

use crate::limits::{JOURNAL_BYTES, JOURNAL_NOTES, JOURNAL_PANIC_FLUSH, JOURNAL_PAUSE};

/// A message to the journal's thread.
#[derive(Debug)]
pub(crate) enum Note {
    /// Starts a new segment.
    Begin(Box<SegmentStart>),
    /// One input, and the digest of all outputs since the segment began.
    Turn(Box<Turn>, u64),
    /// Ends the journal.
    End(End),
}

/// The initial state of a segment.
#[derive(Debug)]
pub(crate) struct SegmentStart {
    pub(crate) now: Moment,
    pub(crate) wall: WallTime,
    /// Number of inputs that this process handled before the segment.
    pub(crate) inputs: u64,
    /// The inputs that were dropped before the segment.
    pub(crate) gap: Option<Gap>,
    pub(crate) kernel: Beginning,
}

/// State shared by the kernel's thread and the journal's thread.
#[derive(Debug, Default)]
pub(crate) struct JournalQueueState {
    /// Set when the journal's thread needs a new segment.
    pub(crate) wanted: AtomicBool,
    /// Number of queued notes. The field `bytes` holds the size of the frames and texts in them.
    pub(crate) notes: AtomicUsize,
    pub(crate) bytes: AtomicUsize,
}

/// The kernel thread's end of the journal.
#[derive(Debug)]
pub struct JournalRecorder {
    sender: SyncSender<Note>,
    shared: Arc<JournalQueueState>,
    /// Disconnects when the journal's thread has ended.
    ended: Receiver<()>,
    /// The input that is being handled.
    open: Option<CurrentTurn>,
    /// Time of the last recorded input, or of the segment's start.
    last: Moment,
    digest: OutputDigest,
    inputs: u64,
    wall: (WallTime, Moment),
    lost: Option<Gap>,
    /// Earliest start of a new segment after inputs were dropped.
    pause: Moment,
    /// Whether the journal's thread has ended.
    disconnected: bool,
}

/// The input that is being handled, and its outputs so far.
#[derive(Debug)]
struct CurrentTurn {
    now: Moment,
    input: Input,
    outputs: Vec<(u8, u16)>,
}

/// Creates the channel from the kernel's thread to the journal's.
pub(crate) fn note_channel() -> (SyncSender<Note>, Receiver<Note>) {
    sync_channel(JOURNAL_NOTES)
}

/// Returns the approximate heap size of an input, in bytes.
pub(crate) fn weight(input: &Input) -> usize {
    match input {
        Input::Peer { frame, .. } => frame.len(),
        Input::ProbedMany(results) => size_of_val(results.as_slice()),
        Input::Request(request) => match &request.action {
            // The parsed configuration is a few times larger than its text.
            Action::Configure(config) => 4 * config.text.len(),
            _ => 0,
        },
        _ => 0,
    }
}

impl JournalRecorder {
    pub(crate) fn new(
        sender: SyncSender<Note>,
        shared: Arc<JournalQueueState>,
        ended: Receiver<()>,
        started: Moment,
    ) -> Self {
        Self {
            sender,
            shared,
            ended,
            open: None,
            last: started,
            digest: OutputDigest::default(),
            inputs: 0,
            wall: (WallTime::default(), started),
            lost: None,
            pause: started,
            disconnected: false,
        }
    }

    /// Returns the number of notes that the journal's thread has not taken yet.
    pub fn waiting(&self) -> usize {
        self.shared.notes.load(Ordering::Acquire)
    }

    /// Records the input that the kernel is about to handle.
    pub fn takes(&mut self, now: Moment, input: &Input) {
        if let Input::WallClock(wall) = input {
            self.wall = (*wall, now);
        }
        if !self.disconnected {
            self.open = Some(CurrentTurn { now, input: input.clone(), outputs: Vec::new() });
        }
    }

    /// Records an output of the current input.
    pub fn gives(&mut self, output: &Output) {
        let Some(open) = &mut self.open else { return };
        let digest = OutputDigest::of(output);
        self.digest.join(digest);
        open.outputs.push(Turn::note(output.kind(), digest));
    }

    /// Finishes the current input. If a new segment is due, calls `copy`, which returns a copy of
    /// the kernel if it is idle.
    pub fn turned(&mut self, now: Moment, copy: impl FnOnce() -> Option<Controller>) {
        self.inputs += 1;
        self.send_open();
        let again = self.lost.is_some() && now >= self.pause && self.waiting() == 0;
        if self.disconnected || !(again || self.shared.wanted.load(Ordering::Acquire)) {
            return;
        }
        let Some(kernel) = copy() else { return };
        let since = whole_ms(now.since(self.wall.1));
        let known = self.wall.0 != WallTime::default();
        let begin = SegmentStart {
            now,
            wall: if known { WallTime(self.wall.0.0.saturating_add(since)) } else { self.wall.0 },
            inputs: self.inputs,
            gap: self.lost.clone(),
            kernel: Beginning::Kernel(Box::new(kernel)),
        };
        if self.send(Note::Begin(Box::new(begin)), 0) {
            self.shared.wanted.store(false, Ordering::Release);
            self.lost = None;
            self.last = now;
            self.digest = OutputDigest::default();
        }
    }

    fn send_open(&mut self) {
        let Some(CurrentTurn { now, input, outputs }) = self.open.take() else { return };
        if let Some(gap) = &mut self.lost {
            gap.inputs += 1;
            return;
        }
        let after = u64::try_from(now.since(self.last).as_micros()).unwrap_or(u64::MAX);
        let bytes = weight(&input);
        if self
            .send(Note::Turn(Box::new(Turn { after, input, outputs }), self.digest.value()), bytes)
        {
            self.last = now;
        } else {
            let why = "the replay journal fell behind".to_owned();
            self.lost = Some(Gap { inputs: 1, why });
            self.pause = now + JOURNAL_PAUSE;
        }
    }

    fn send(&mut self, note: Note, bytes: usize) -> bool {
        let waiting = self.shared.bytes.load(Ordering::Acquire);
        // An empty queue accepts a note of any size.
        if waiting > 0 && waiting + bytes > JOURNAL_BYTES {
            return false;
        }
        self.shared.notes.fetch_add(1, Ordering::AcqRel);
        self.shared.bytes.fetch_add(bytes, Ordering::AcqRel);
        let sent = self.sender.try_send(note);
        if let Err(error) = &sent {
            self.shared.notes.fetch_sub(1, Ordering::AcqRel);
            self.shared.bytes.fetch_sub(bytes, Ordering::AcqRel);
            self.disconnected |= matches!(error, TrySendError::Disconnected(_));
        }
        sent.is_ok()
    }
}

impl Drop for JournalRecorder {
    /// Records the kernel's last input too, because it is the one that matters after a panic.
    fn drop(&mut self) {
        let panicked = std::thread::panicking();
        self.send_open();
        let end = if panicked { End::Panicked } else { End::Stopped };
        if self.send(Note::End(end), 0) && panicked {
            // The process is about to abort. Nothing is sent on this channel, so this waits for the
            // journal's thread to end.
            let _ = self.ended.recv_timeout(JOURNAL_PANIC_FLUSH);
        }
    }
}

#[cfg(test)]
mod tests {
    use biplane_model::MemberId;

    use super::*;

    /// Returns a recorder whose notes are never read.
    fn unread() -> (JournalRecorder, Receiver<Note>) {
        let (sender, notes) = note_channel();
        let (_, ended) = std::sync::mpsc::channel();
        (JournalRecorder::new(sender, Arc::default(), ended, Moment::default()), notes)
    }

    fn turn(recorder: &mut JournalRecorder, input: &Input) {
        recorder.takes(Moment::default(), input);
        recorder.turned(Moment::default(), || None);
    }

    fn frame(bytes: usize) -> Input {
        Input::Peer { from: MemberId(2), frame: vec![0; bytes].into() }
    }

    #[test]
    fn notes_beyond_queue_limit_are_dropped_and_counted() {
        let (mut recorder, notes) = unread();
        for _ in 0..JOURNAL_NOTES {
            turn(&mut recorder, &Input::TimePassed);
        }
        assert!(recorder.lost.is_none());
        turn(&mut recorder, &Input::TimePassed);
        assert_eq!(recorder.lost.as_ref().map(|gap| gap.inputs), Some(1));
        // The gap lasts until a new segment begins, even if there is space again.
        notes.try_iter().for_each(drop);
        turn(&mut recorder, &Input::TimePassed);
        assert_eq!(recorder.lost.as_ref().map(|gap| gap.inputs), Some(2));
    }

    #[test]
    fn byte_limit_drops_notes_but_empty_queue_accepts_oversized_note() {
        let (mut recorder, _notes) = unread();
        for _ in 0..4 {
            turn(&mut recorder, &frame(JOURNAL_BYTES / 4));
        }
        assert!(recorder.lost.is_none());
        turn(&mut recorder, &frame(1));
        assert_eq!(recorder.lost.as_ref().map(|gap| gap.inputs), Some(1));
        let (mut recorder, _notes) = unread();
        turn(&mut recorder, &frame(JOURNAL_BYTES + 1));
        assert!(recorder.lost.is_none());
    }
}
