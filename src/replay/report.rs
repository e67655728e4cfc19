//! The result of replaying a controller's journal.
//!
//! A checkpoint is a copy of the kernel's state at the start of a segment.

use std::fmt;
use std::path::PathBuf;

use biplane_kernel::controller::{Event, OutputKind};
use biplane_model::{Incarnation, MemberId, WallTime};
use biplane_storage::journal::{End, Gap};
use serde::Serialize;

/// The result of replaying one segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// Every input produced the recorded outputs.
    Same,
    /// An input produced different outputs.
    Differs,
    /// The segment cannot be read to its end: it is corrupted, or has the layout of another build.
    Unreadable,
    /// The segment was deleted during the replay, or nothing has been written to it yet.
    Gone,
}

/// The result of replaying a journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Report {
    /// The journal's directory.
    pub dir: PathBuf,
    /// The build that replayed it.
    pub build: String,
    /// The segments, oldest first.
    pub segments: Vec<SegmentReport>,
}

/// The report on one segment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SegmentReport {
    /// The file name.
    pub file: String,
    pub outcome: Outcome,
    /// The controller that wrote the segment. If even the header is unreadable, this is `None` and
    /// the other header fields are empty.
    pub member: Option<MemberId>,
    /// The incarnation of the process that wrote the segment.
    pub incarnation: Incarnation,
    /// The number of the segment within that process.
    pub segment: u64,
    /// Whether the segment begins at the start of the process, and not from a checkpoint.
    pub from_start: bool,
    /// The build that wrote the segment, if it is not this one.
    pub other_build: Option<String>,
    /// The start time on the node's wall clock, or 0 if that was never known.
    pub from: WallTime,
    /// When the last input was handled.
    pub to: WallTime,
    /// The number of inputs that the process handled before this segment.
    pub inputs_before: u64,
    /// The number of inputs in this segment.
    pub inputs: u64,
    /// The inputs that are missing before this segment.
    pub gap: Option<Gap>,
    /// How the segment ends, or `None` if it is still being written or its writer was killed.
    pub end: Option<End>,
    /// The error that stopped the reading, if there was one.
    pub trouble: Option<String>,
    /// The first difference from the recording.
    pub difference: Option<Difference>,
}

/// The point at which a replay differs from the recording.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Difference {
    /// The number of the input within its process, starting at 1.
    pub input: u64,
    /// The kind of the input.
    pub kind: &'static str,
    /// When the input was handled.
    pub at: WallTime,
    /// The number of the differing output, starting at 1, or `None` if the difference is not in a
    /// single output.
    pub output: Option<usize>,
    /// The recorded value.
    pub then: String,
    /// The replayed value.
    pub now: String,
}

/// An event that the kernel emitted during a replay.
#[derive(Debug)]
pub struct ReplayedEvent<'a> {
    pub member: MemberId,
    /// The time on the controller's wall clock.
    pub at: WallTime,
    /// The number of the input that caused the event, within its process.
    pub input: u64,
    pub event: &'a Event,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { input, kind, at, output, then, now } = self;
        write!(f, "differs first at input {input} ({kind}, {at})")?;
        if let Some(output) = output {
            write!(f, ", output {output}")?;
        }
        write!(f, ": then {then}, now {now}")
    }
}

impl Report {
    /// Returns whether every existing segment is readable and matches its recording.
    pub fn is_good(&self) -> bool {
        let bad = |s: &SegmentReport| matches!(s.outcome, Outcome::Differs | Outcome::Unreadable);
        !self.segments.iter().any(bad)
    }
}

/// Formats an output as the journal stores it: its kind and its digest.
pub(super) fn name_of(output: Option<&(u8, u16)>) -> String {
    const KINDS: [(OutputKind, &str); 8] = [
        (OutputKind::Persist, "persist"),
        (OutputKind::Send, "send"),
        (OutputKind::Probe, "probe"),
        (OutputKind::Perform, "perform"),
        (OutputKind::Reply, "reply"),
        (OutputKind::Publish, "publish"),
        (OutputKind::Event, "event"),
        (OutputKind::WaitUntil, "wait-until"),
    ];
    let Some((kind, digest)) = output else { return "nothing".to_owned() };
    let name = KINDS.iter().find(|(known, _)| *known as u8 == *kind).map_or("?", |known| known.1);
    format!("{name} {digest:04x}")
}
