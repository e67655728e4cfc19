//! Serialises the whole state as self-describing JSON with a format number.

use std::io::{BufWriter, Read as _, Write};

use biplane_model::{JsonError, read_json};
use lz4_flex::frame::{FrameDecoder, FrameEncoder, FrameInfo};
use serde::{Deserialize, Deserializer, Serialize};
use sha2::{Digest, Sha256};

use super::Ledger;

/// The snapshot format that this version writes, which is also the newest that it reads.
const FORMAT: u32 = 1;

/// The reason a snapshot cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotError {
    /// A newer version wrote the snapshot, in this format.
    #[error(
        "the snapshot has format {0}; this version reads up to {FORMAT}: start a newer biplane"
    )]
    Newer(u32),
    /// The bytes are corrupt or are not a snapshot.
    #[error("the snapshot cannot be read: {0}")]
    Unreadable(String),
}

#[derive(Serialize)]
struct SnapshotRef<'a> {
    format: u32,
    ledger: &'a Ledger,
}

#[derive(Deserialize)]
struct Format {
    format: u32,
}

#[derive(Deserialize)]
struct DecodedSnapshot {
    ledger: Ledger,
}

/// The first bytes of an LZ4 frame (LZ4 frame format, section "Magic Number").
const LZ4_MAGIC: [u8; 4] = 0x184d_2204_u32.to_le_bytes();
/// Maximum size of a decompressed snapshot, in bytes. A larger one is refused. This is ten times
/// the size for 10,000 groups.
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
    /// Returns the state as JSON. Equal states yield equal bytes.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        write_json(self, &mut bytes);
        bytes
    }

    /// Returns [`Self::to_bytes`] compressed as one LZ4 frame, at a few percent of the size. This
    /// form is written to disk and sent to other controllers.
    pub fn pack(&self) -> Vec<u8> {
        let info = FrameInfo::new().content_checksum(true);
        let mut frame = FrameEncoder::with_frame_info(info, Vec::new());
        write_json(self, &mut frame);
        frame.finish().expect("memory takes all")
    }

    /// Reads the output of [`Self::to_bytes`] or [`Self::pack`].
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, SnapshotError> {
        if bytes.starts_with(&LZ4_MAGIC) {
            return from_json(&unpack(bytes, UNPACKED_MAX)?);
        }
        from_json(bytes)
    }

    /// Returns the SHA-256 of [`Self::to_bytes`] in hex. It is equal on all nodes at the same
    /// index.
    pub fn digest(&self) -> String {
        let mut sum = digest_io::IoWrapper(Sha256::new());
        write_json(self, &mut sum);
        hex::encode(sum.0.finalize())
    }

    /// Deserializes a ledger that is a field of another structure, and rebuilds its derived fields.
    pub fn deserialize_indexed<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let mut ledger = Self::deserialize(from)?;
        rebuild_derived_fields(&mut ledger);
        Ok(ledger)
    }
}

/// Streams the JSON to `to`. With thousands of groups, a single buffer would take tens of
/// megabytes.
fn write_json(ledger: &Ledger, to: &mut dyn Write) {
    let mut to = BufWriter::with_capacity(16 << 10, to);
    serde_json::to_writer(&mut to, &SnapshotRef { format: FORMAT, ledger })
        .expect("the state's maps have text and number keys: all JSON; and memory takes all");
    to.flush().expect("writing to memory cannot fail");
}

fn from_json(bytes: &[u8]) -> Result<Ledger, SnapshotError> {
    let unreadable = |error: JsonError| SnapshotError::Unreadable(error.to_string());
    let Format { format } = read_json(bytes).map_err(unreadable)?;
    if format > FORMAT {
        return Err(SnapshotError::Newer(format));
    }
    let DecodedSnapshot { mut ledger } = read_json(bytes).map_err(unreadable)?;
    rebuild_derived_fields(&mut ledger);
    Ok(ledger)
}

/// Rebuilds the derived fields of a decoded state.
fn rebuild_derived_fields(ledger: &mut Ledger) {
    ledger.settings.index_services();
    ledger.set_timers();
    ledger.votes.index_open();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packed_state_round_trips_and_corrupt_frames_are_rejected() {
        let ledger = Ledger::default();
        let packed = ledger.pack();
        assert_eq!(Ledger::from_bytes(&packed).expect("a snapshot").to_bytes(), ledger.to_bytes());
        assert_eq!(ledger.digest(), hex::encode(Sha256::digest(ledger.to_bytes())));
        // Damage after the last block is harmless. No damage may cause a panic or yield a different
        // state.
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
    fn frame_unpacks_only_up_to_the_size_limit() {
        let mut frame = FrameEncoder::new(Vec::new());
        frame.write_all(&[b' '; 100_000]).expect("memory takes all");
        let frame = frame.finish().expect("memory takes all");
        assert!(frame.len() < 1_000);
        assert_eq!(unpack(&frame, 100_000).expect("at the limit").len(), 100_000);
        assert!(unpack(&frame, 99_999).is_err_and(|error| error.to_string().contains("larger")));
    }
}
