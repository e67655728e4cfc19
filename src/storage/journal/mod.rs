//! The replay journal on disk: a ring of files with the inputs of a controller's kernel (its
//! deterministic state machine). A *turn* is one input with a fingerprint of its outputs.
//!
//! ```text
//! DIR/journal/0000000007-000002.journal      incarnation, number: one segment
//!
//! segment = block(header) block(beginning) block(turns)* [block(end)]
//! block   = length of body: u32, little-endian | kind: u8
//!           | first 3 bytes of SHA-256(length ‖ kind)
//!           | first 8 bytes of SHA-256(kind ‖ body) | body
//! body    = one LZ4 block, preceded by its uncompressed length
//! ```
//!
//! A segment starts with the complete state of the kernel, and can be replayed by itself. Nothing
//! is synced: after a power cut or a `kill -9` the last block may be torn, and the reader reports
//! that. The length has its own checksum, which distinguishes a torn block from a damaged one. When
//! the ring is full, its oldest segment is deleted. A file is never opened for writing twice.

mod block;
mod read;
mod record;
mod ring;

#[cfg(test)]
mod tests;

pub use read::{JournalDir, Part, Segment, SegmentError, SegmentReader, find, open};
pub use record::{
    Beginning, BeginningError, End, Gap, Header, Turn, Turns, build, read_kernel, write_kernel,
};
pub use ring::{Ring, RingError};

/// The directory of the journal in a node's data directory.
pub const JOURNAL_DIR: &str = "journal";

/// Limits of the journal.
pub mod limits {
    /// The journal format that this version writes, and the newest that it reads.
    pub const FORMAT: u32 = 1;
    /// A segment ends at the size of the ring divided by this number, or at twice the size of its
    /// kernel state if that is more.
    pub const SEGMENTS: u64 = 8;
    /// A kernel state larger than the ring's size divided by this number is not written.
    pub const KERNEL_PART: u64 = 4;
    /// A segment that cannot be ended, because the controller is never idle, takes at most the
    /// ring's size divided by this number.
    pub const SEGMENT_PART: u64 = 2;
    /// Maximum uncompressed size that a block may declare, in bytes. An input with a snapshot of
    /// the largest state fits.
    pub const BLOCK_BYTES: usize = 1 << 29;
    /// Maximum number of segments in a ring. With more, a reader examines none of them.
    pub const FILES: usize = 4_096;
}
