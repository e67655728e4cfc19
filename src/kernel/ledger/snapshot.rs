//! The whole state as bytes: self-describing JSON with a format number.

use std::io::{BufWriter, Read as _, Write};

use lz4_flex::frame::{FrameDecoder, FrameEncoder, FrameInfo};
use serde::{Deserialize, Deserializer, Serialize};
use sha2::{Digest, Sha256};

use super::Ledger;
use crate::domain::bits::hex;
use crate::domain::read_json;

/// The snapshot format that this version writes and the newest that it reads.
const FORMAT: u32 = 1;

/// Why bytes are not a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotError {
    /// Written by a newer version.
    #[error(
        "the snapshot has format {0}; this version reads up to {FORMAT}: start a newer biplane"
    )]
    Newer(u32),
    /// Not a snapshot.
    #[error("the snapshot cannot be read: {0}")]
    Unreadable(String),
}

#[derive(Serialize)]
struct Written<'a> {
    format: u32,
    ledger: &'a Ledger,
}

#[derive(Deserialize)]
struct Format {
    format: u32,
}

#[derive(Deserialize)]
struct Read {
    ledger: Ledger,
}

/// What an LZ4 frame starts with (LZ4 frame format, section "Magic Number").
const LZ4_MAGIC: [u8; 4] = 0x184d_2204_u32.to_le_bytes();
/// Largest unpacked snapshot, in bytes. A larger one is refused. This is ten times the size for 10,000 groups.
const UNPACKED_MAX: u64 = 1 << 29;

fn unpack(frame: &[u8], max: u64) -> Result<Vec<u8>, SnapshotError> {
    let mut bytes = Vec::new();
    let read = FrameDecoder::new(frame).take(max + 1).read_to_end(&mut bytes);
    read.map_err(|error| SnapshotError::Unreadable(error.to_string()))?;
    if u64::try_from(bytes.len()).is_ok_and(|len| len <= max) {
        return Ok(bytes);
    }
    Err(SnapshotError::Unreadable(format!("it is larger than {max} bytes when unpacked")))
}

impl Ledger {
    /// The state as bytes. Equal states give equal bytes.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        write_json(self, &mut bytes);
        bytes
    }

    /// [`Self::to_bytes`] as one LZ4 frame: what is written to disk and sent to members. A few percent of the size.
    pub fn pack(&self) -> Vec<u8> {
        let info = FrameInfo::new().content_checksum(true);
        let mut frame = FrameEncoder::with_frame_info(info, Vec::new());
        write_json(self, &mut frame);
        frame.finish().expect("memory takes all")
    }

    /// Reads what [`Self::to_bytes`] or [`Self::pack`] wrote.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, SnapshotError> {
        if bytes.starts_with(&LZ4_MAGIC) {
            return from_json(&unpack(bytes, UNPACKED_MAX)?);
        }
        from_json(bytes)
    }

    /// Hex of SHA-256 over [`Self::to_bytes`]: equal on all nodes at equal index.
    pub fn digest(&self) -> String {
        let mut sum = Sha256::new();
        write_json(self, &mut sum);
        hex(&sum.finalize())
    }

    /// Deserializes a ledger that is a field of another structure, and rebuilds its derived fields.
    pub fn deserialize_indexed<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let mut ledger = Self::deserialize(from)?;
        index_all(&mut ledger);
        Ok(ledger)
    }
}

/// In pieces: for thousands of groups, the JSON would be tens of megabytes at once.
fn write_json(ledger: &Ledger, to: &mut dyn Write) {
    let mut to = BufWriter::with_capacity(16 << 10, to);
    serde_json::to_writer(&mut to, &Written { format: FORMAT, ledger })
        .expect("the state's maps have text and number keys: all JSON; and memory takes all");
    to.flush().expect("writing to memory cannot fail");
}

fn from_json(bytes: &[u8]) -> Result<Ledger, SnapshotError> {
    let Format { format } = read_json(bytes).map_err(SnapshotError::Unreadable)?;
    if format > FORMAT {
        return Err(SnapshotError::Newer(format));
    }
    let Read { mut ledger } = read_json(bytes).map_err(SnapshotError::Unreadable)?;
    index_all(&mut ledger);
    Ok(ledger)
}

/// Finds what follows from the rest of a state that was read.
fn index_all(ledger: &mut Ledger) {
    ledger.settings.index_services();
    ledger.set_timers();
    ledger.votes.index_open();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_packed_state_is_the_same_state_and_a_garbled_frame_is_refused() {
        let ledger = Ledger::default();
        let packed = ledger.pack();
        assert_eq!(Ledger::from_bytes(&packed).expect("a snapshot").to_bytes(), ledger.to_bytes());
        assert_eq!(ledger.digest(), hex(&Sha256::digest(ledger.to_bytes())));
        // What follows the last block can be lost without loss; nothing makes a panic or another state.
        let cut = (0..packed.len()).map(|len| packed[..len].to_vec());
        let garbled = (0..packed.len()).map(|at| {
            let mut garbled = packed.clone();
            garbled[at] ^= 0x55;
            garbled
        });
        let mut refused = 0;
        for changed in cut.chain(garbled) {
            match Ledger::from_bytes(&changed) {
                Ok(read) => assert_eq!(read.to_bytes(), ledger.to_bytes()),
                Err(_) => refused += 1,
            }
        }
        assert!(refused > packed.len(), "{refused} of {} changes", 2 * packed.len());
    }

    #[test]
    fn a_frame_unpacks_up_to_the_limit_and_not_beyond() {
        let mut frame = FrameEncoder::new(Vec::new());
        frame.write_all(&[b' '; 100_000]).expect("memory takes all");
        let frame = frame.finish().expect("memory takes all");
        assert!(frame.len() < 1_000);
        assert_eq!(unpack(&frame, 100_000).expect("at the limit").len(), 100_000);
        assert!(unpack(&frame, 99_999).is_err_and(|error| error.to_string().contains("larger")));
    }
}
