//! The records in a segment, which is one file of the replay journal.

use biplane_kernel::controller::{Boot, Controller, Input, OutputDigest, OutputKind};
use biplane_kernel::ledger::RULESET;
use biplane_model::{Incarnation, JsonError, MemberId, Moment, WallTime, read_json};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::limits;

/// Identifies the process and the time of a segment's inputs. It is JSON, so that any version can
/// report a format that it cannot read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Header {
    /// [`limits::FORMAT`] of the writer.
    pub format: u32,
    /// [`build`] of the writer. Only the same build is guaranteed to give the same outputs.
    pub build: String,
    /// The newest ruleset that the writer supported.
    pub ruleset: u32,
    pub member: MemberId,
    /// The incarnation of the writing process, which grows with each of the controller's starts.
    pub incarnation: Incarnation,
    /// The number of this segment within its process, starting at 1.
    pub segment: u64,
    /// The number of inputs that the process handled before this segment.
    pub inputs: u64,
    /// The time of the kernel state with which the segment begins.
    pub begins: Moment,
    /// The same time by the wall clock, or 0 if the kernel did not know it.
    pub wall: WallTime,
    /// The inputs that are missing before this segment.
    pub gap: Option<Gap>,
}

/// Inputs that the journal does not hold.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// The number of missing inputs.
    pub inputs: u64,
    /// The reason why they are missing.
    pub why: String,
}

/// The state with which a segment starts.
#[derive(Debug)]
pub enum Beginning {
    /// The start of a process.
    Boot(Box<Boot>),
    /// A snapshot of a running kernel.
    Kernel(Box<Controller>),
}

/// One input, and a fingerprint of its outputs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Turn {
    /// The input's `now`, in microseconds after the previous turn. For the first turn, after the
    /// segment's beginning.
    pub after: u64,
    pub input: Input,
    /// For each output, its kind and 16 bits of its digest.
    pub outputs: Vec<(u8, u16)>,
}

impl Turn {
    /// Returns the fingerprint that is stored for an output.
    pub fn note(kind: OutputKind, digest: OutputDigest) -> (u8, u16) {
        (kind as u8, u16::try_from(digest.value() >> 48).unwrap_or_default())
    }
}

/// A block of turns.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Turns {
    pub turns: Vec<Turn>,
    /// The digest of every output from the segment's beginning to the last of these turns.
    pub digest: u64,
}

/// The reason why a segment ends. A segment without an end is being written, or its writer was
/// killed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum End {
    /// The segment was full. The next one follows without a gap.
    Continued,
    /// Inputs were lost.
    Gap,
    /// The process shut down cleanly.
    Stopped,
    /// The kernel panicked while it handled the last input.
    Panicked,
}

/// Identifies this build by its version and its executable's size, which distinguishes most builds
/// of one version.
pub fn build() -> String {
    let file = std::env::current_exe().and_then(std::fs::metadata);
    let size = file.map_or(0, |file| file.len());
    format!("{}+{size}", env!("CARGO_PKG_VERSION"))
}

impl Header {
    /// Creates the header for a segment that this program writes.
    pub fn of(build: String, member: MemberId, incarnation: Incarnation) -> Self {
        Self {
            format: limits::FORMAT,
            build,
            ruleset: RULESET,
            member,
            incarnation,
            segment: 0,
            inputs: 0,
            begins: Moment::ZERO,
            wall: WallTime::default(),
            gap: None,
        }
    }
}

/// A serialised `Beginning` of which only the variant is parsed.
#[derive(serde::Deserialize)]
enum Unread<'a> {
    #[serde(borrow)]
    Boot(&'a RawValue),
    Kernel(&'a RawValue),
}

/// Serialises a beginning.
pub fn write_kernel(beginning: &Beginning) -> serde_json::Result<Vec<u8>> {
    let (name, json) = match beginning {
        Beginning::Boot(boot) => ("Boot", boot.to_json()?),
        Beginning::Kernel(kernel) => ("Kernel", kernel.to_json()?),
    };
    let head = format!("{{\"{name}\":");
    Ok([head.as_bytes(), &json, b"}"].concat())
}

/// Deserialises a beginning. It may panic on bytes that no kernel has written.
pub fn read_kernel(bytes: &[u8]) -> Result<Beginning, BeginningError> {
    Ok(match read_json(bytes)? {
        Unread::Boot(boot) => Beginning::Boot(Box::new(Boot::from_json(boot.get().as_bytes())?)),
        Unread::Kernel(kernel) => {
            let kernel = Controller::from_json(kernel.get().as_bytes());
            Beginning::Kernel(Box::new(kernel.map_err(BeginningError::OtherBuild)?))
        }
    })
}

/// The reason why the beginning of a segment cannot be deserialised.
#[derive(Debug, thiserror::Error)]
pub enum BeginningError {
    #[error(transparent)]
    Damaged(#[from] JsonError),
    /// The snapshot of a running kernel (a checkpoint) cannot be parsed. Its layout is specific to
    /// a build.
    #[error("this build cannot read the checkpoint ({0}): replay it with the build that wrote it")]
    OtherBuild(JsonError),
}
