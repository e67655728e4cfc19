//! Parses the log of a store (the test server that the planes write to), and counts the late
//! writes.

use std::fs::File;
use std::io::{Seek as _, SeekFrom};
use std::path::Path;

/// A write that arrived at a store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Write {
    /// The arrival time in nanoseconds, on the monotonic clock that all processes share.
    pub(crate) at: u64,
    /// The protocol: `tcp`, `udp`, or one of the two ways to write over HTTP.
    pub(crate) how: String,
    pub(crate) plane: String,
    /// The writer: the name of a plane, or of the gateway that a client wrote through.
    pub(crate) by: String,
    pub(crate) epoch: u64,
    pub(crate) bytes: u64,
    pub(crate) taken: bool,
}

/// Parses an epoch into a single number that orders by generation first.
pub(crate) fn counter(epoch: &str) -> Option<u64> {
    let (generation, counter) = epoch.split_once('.')?;
    Some(generation.parse::<u64>().ok()? << 32 | u64::from(counter.parse::<u32>().ok()?))
}

/// Reads a store's log of writes from a byte offset, in order of arrival. Skips an incomplete last
/// line.
pub(crate) fn writes(file: &Path, offset: u64) -> Vec<Write> {
    let text = File::open(file).and_then(|mut file| {
        file.seek(SeekFrom::Start(offset))?;
        std::io::read_to_string(file)
    });
    text.unwrap_or_default().lines().filter_map(parsed).collect()
}

fn parsed(line: &str) -> Option<Write> {
    let mut words = line.split(' ');
    let at = words.next()?.parse().ok()?;
    let how = words.next()?.to_owned();
    let plane = words.next()?.to_owned();
    let epoch = counter(words.next()?)?;
    let _seq = words.next()?;
    let bytes = words.next()?.parse().ok()?;
    let taken = words.next()? == "1";
    let by = plane.clone();
    Some(Write { at, how, plane, by, epoch, bytes, taken })
}

/// Statistics of late writes. A write is late if it arrives after the first write of a newer epoch,
/// or comes from a second plane in the same epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Late {
    /// The number of late writes that the store accepted.
    pub(crate) taken: u64,
    /// The number of late writes that the store refused.
    pub(crate) refused: u64,
    /// The size of the accepted late writes.
    pub(crate) bytes: u64,
    /// The longest time from the first write of a new epoch to an accepted late write, in
    /// microseconds.
    pub(crate) overlap_us: u64,
}

/// Counts the late writes.
pub(crate) fn late(writes: &[Write]) -> Late {
    let (mut late, mut newest, mut first_at, mut owner) = (Late::default(), 0, 0, "");
    for write in writes {
        let foreign = write.epoch < newest || write.plane != owner;
        if write.epoch > newest {
            (newest, first_at, owner) = (write.epoch, write.at, &write.plane);
        } else if foreign && write.taken {
            late.taken += 1;
            late.bytes += write.bytes;
            late.overlap_us = late.overlap_us.max(write.at.saturating_sub(first_at) / 1_000);
        } else if foreign {
            late.refused += 1;
        }
    }
    late
}
