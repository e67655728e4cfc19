//! The encoding of a log entry: a batch of commands with timestamps.

use biplane_model::{JsonError, LedgerTime, MemberId, WallTime, read_json};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::command::Command;

/// The log entry format that this version writes. It reads every format up to this one.
pub const FORMAT: u32 = 1;

/// The prefix of every format, present and future, so that the format number can be read without
/// parsing the rest.
const FORMAT_PREFIX: &[u8] = b"{\"format\":";

/// The contents of one log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Envelope {
    /// The writer's [`FORMAT`].
    pub format: u32,
    /// Ledger time. Applying the entry advances the ledger's clock to this value, but never sets it
    /// back.
    pub at: LedgerTime,
    /// Cluster time, as the leader knows it. Applying the entry advances the ledger's wall time to
    /// this value. Only [`Command::RewindTime`] sets it back.
    pub wall: WallTime,
    /// The leader that proposed the entry.
    pub by: MemberId,
    /// The commands, in order.
    pub commands: Vec<Command>,
}

/// An envelope with unparsed commands, used when this version does not know one of them.
#[derive(serde::Deserialize)]
struct RawEnvelope<'a> {
    format: u32,
    at: LedgerTime,
    wall: WallTime,
    by: MemberId,
    #[serde(borrow)]
    commands: Vec<&'a RawValue>,
}

impl Envelope {
    /// Returns the bytes to write to the log.
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("commands hold only text keys, numbers and text: all JSON")
    }

    /// Returns the format number of a log entry, or `None` if it lacks the usual prefix.
    pub fn format_of(bytes: &[u8]) -> Option<u32> {
        let number = bytes.strip_prefix(FORMAT_PREFIX)?;
        let digits = number.iter().take_while(|byte| byte.is_ascii_digit()).count();
        std::str::from_utf8(&number[..digits]).ok()?.parse().ok()
    }

    /// Decodes a log entry. Commands that this version does not know are returned separately, each
    /// as its position and parse error, so that `apply` can refuse them and continue.
    pub fn decode(bytes: &[u8]) -> Result<(Self, Vec<(usize, JsonError)>), JsonError> {
        if let Ok(envelope) = read_json::<Self>(bytes) {
            return Ok((envelope, Vec::new()));
        }
        let loose: RawEnvelope<'_> = read_json(bytes)?;
        let mut commands = Vec::new();
        let mut unknown = Vec::new();
        for (place, value) in loose.commands.into_iter().enumerate() {
            match read_json(value.get().as_bytes()) {
                Ok(command) => commands.push(command),
                Err(error) => unknown.push((place, error)),
            }
        }
        let RawEnvelope { format, at, wall, by, .. } = loose;
        Ok((Self { format, at, wall, by, commands }, unknown))
    }
}
