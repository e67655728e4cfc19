//! Reads an archive, even while its node is writing it.
//!
//! It consists of segments: files with one log entry per line.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader};
use std::path::Path;

use biplane_kernel::ledger::{AuditLine, AuditPage};

use super::{AUDIT_DIR, first_of, limits, segments};

/// Returns one page of the archive in a node's data directory, starting at entry `from`.
///
/// # Errors
/// Fails if a segment cannot be read. A line that cannot be parsed ends the page.
pub fn page(data_dir: &Path, from: u64) -> io::Result<AuditPage> {
    let dir = data_dir.join(AUDIT_DIR);
    let all = match segments(&dir) {
        Ok(all) => all,
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        Err(error) => return Err(error),
    };
    let oldest = all.first().and_then(|(path, _)| first_of(path));
    let mut page = AuditPage { oldest, lines: Vec::new(), more: false };
    // The segment that holds `from` is the last one that begins at or before `from`.
    let begins = |at: &(std::path::PathBuf, u64)| first_of(&at.0).unwrap_or_default();
    let start = all.partition_point(|segment| begins(segment) <= from).saturating_sub(1);
    let mut bytes = 0;
    for (path, _) in &all[start.min(all.len())..] {
        let file = match File::open(path) {
            Ok(file) => file,
            // The writer has just deleted this segment to stay within the size limit.
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            Err(error) => return Err(error),
        };
        let mut reader = BufReader::new(file);
        let mut text = String::new();
        while reader.read_line(&mut text)? > 0 {
            // The last line may still be partly written.
            let line = serde_json::from_str::<AuditLine>(&text);
            let (Ok(line), true) = (line, text.ends_with('\n')) else { return Ok(page) };
            if line.index >= from {
                bytes += text.len();
                if page.lines.len() >= limits::PAGE_LINES
                    || (bytes > limits::PAGE_BYTES && !page.lines.is_empty())
                {
                    page.more = true;
                    return Ok(page);
                }
                page.lines.push(line);
            }
            text.clear();
        }
    }
    Ok(page)
}
