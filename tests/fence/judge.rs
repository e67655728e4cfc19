//! What a store took, and what that says.

use std::path::Path;

/// One thing that came.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Write {
    /// On the clock that all processes share.
    pub(crate) at: u64,
    pub(crate) plane: String,
    /// Who wrote: a plane, or a gateway's user.
    pub(crate) by: String,
    pub(crate) epoch: u64,
    pub(crate) bytes: u64,
    pub(crate) taken: bool,
}

/// An epoch as one number, which orders by generation first.
pub(crate) fn counter(epoch: &str) -> Option<u64> {
    let (generation, counter) = epoch.split_once('.')?;
    Some(generation.parse::<u64>().ok()? << 32 | u64::from(counter.parse::<u32>().ok()?))
}

/// All that came, in order. A last line that is half written is left out.
pub(crate) fn writes(file: &Path) -> Vec<Write> {
    let text = std::fs::read_to_string(file).unwrap_or_default();
    text.lines().filter_map(parsed).collect()
}

fn parsed(line: &str) -> Option<Write> {
    let mut words = line.split(' ');
    let at = words.next()?.parse().ok()?;
    let _how = words.next()?;
    let plane = words.next()?.to_owned();
    let epoch = counter(words.next()?)?;
    let _seq = words.next()?;
    let bytes = words.next()?.parse().ok()?;
    let taken = words.next()? == "1";
    let by = plane.clone();
    Some(Write { at, plane, by, epoch, bytes, taken })
}

/// What came of an old epoch after the first of a newer one, or of the other plane at the same epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Late {
    /// Taken.
    pub(crate) taken: u64,
    /// Refused by the store.
    pub(crate) refused: u64,
    /// Bytes of what was taken.
    pub(crate) bytes: u64,
    /// The longest time from the first of the new to a last of an old that was taken, in microseconds.
    pub(crate) overlap_us: u64,
}

/// Counts it.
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
