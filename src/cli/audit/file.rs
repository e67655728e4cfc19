//! The format of an exported audit log: JSON lines with a header, the entries and a footer,
//! followed by a line with the checksum of all preceding bytes.

use std::fs::File;
use std::io::{self, BufWriter, Write as _};

use biplane_kernel::ledger::AuditHead;
use biplane_model::WallTime;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

/// The audit export format that this version writes, and the newest that it reads. Format 1 has no
/// checksum.
pub(super) const FORMAT: u32 = 2;

/// The first line of an export.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Header {
    /// The format version.
    pub(super) biplane_audit: u32,
    pub(super) cluster: String,
    pub(super) exported_at: WallTime,
}

/// The line after the entries.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Footer {
    /// The newest hash of the log's hash chain when the export began.
    pub(super) end: AuditHead,
    /// The number of entries in the export.
    #[serde(default)]
    pub(super) entries: Option<u64>,
    /// The index of the first entry.
    #[serde(default)]
    pub(super) first: Option<u64>,
}

/// The last line, which holds the checksum.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Sum {
    /// SHA-256 of all bytes before this line, in hexadecimal digits.
    pub(super) sha256: String,
}

/// Finalises a hash and returns it in hexadecimal.
pub(super) fn digits(sum: Sha256) -> String {
    hex::encode(sum.finalize())
}

/// A writer for an export, which hashes all that it writes.
#[derive(Debug)]
pub(super) struct ExportWriter {
    file: BufWriter<File>,
    sum: Sha256,
}

impl ExportWriter {
    pub(super) fn new(file: File) -> Self {
        Self { file: BufWriter::new(file), sum: Sha256::new() }
    }

    pub(super) fn line<T: Serialize>(&mut self, value: &T) -> io::Result<()> {
        let mut text = serde_json::to_vec(value)?;
        text.push(b'\n');
        self.sum.update(&text);
        self.file.write_all(&text)
    }

    /// Writes the checksum, and flushes the file.
    pub(super) fn end(&mut self) -> io::Result<()> {
        let sha256 = digits(self.sum.clone());
        self.line(&Sum { sha256 })?;
        self.file.flush()
    }
}
