//! Repairs the last segment of an archive when it is opened. A line torn by a crash is truncated. A
//! corrupt line is removed, and the original segment is kept as evidence.
//!
//! The archive is a controller's audit log on disk. It consists of segments: files with one log
//! entry per line.

use std::fs::{self, File, OpenOptions};
use std::io::{self, BufRead as _, BufReader, BufWriter, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use biplane_kernel::ledger::AuditLine;

use super::limits::DAMAGED_KEPT;

/// The file name suffix of a segment that is kept as evidence. A number follows it.
const DAMAGED: &str = "damaged";
/// The file name suffix of a segment while it is rewritten.
const MENDING: &str = "mending";

/// The result of scanning a segment.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct SegmentScan {
    /// The total size of the complete lines, in bytes.
    pub(super) whole: u64,
    /// The index and chain hash (`head`) of the last intact line.
    pub(super) last: Option<(u64, String)>,
    /// The first damaged line: its number, starting at 1, and its defect.
    pub(super) damage: Option<(u64, &'static str)>,
}

/// Scans a segment, and passes each intact line to `sound`.
pub(super) fn read(
    path: &Path,
    mut sound: impl FnMut(&[u8]) -> io::Result<()>,
) -> io::Result<SegmentScan> {
    let mut found = SegmentScan::default();
    let mut reader = BufReader::new(File::open(path)?);
    let mut bytes = Vec::new();
    for number in 1.. {
        bytes.clear();
        reader.read_until(b'\n', &mut bytes)?;
        if bytes.last() != Some(&b'\n') {
            break;
        }
        found.whole += bytes.len() as u64;
        match serde_json::from_slice::<AuditLine>(&bytes) {
            Ok(line) if line.is_sound() => {
                sound(&bytes)?;
                found.last = Some((line.index, line.head));
            }
            Ok(_) => {
                found.damage.get_or_insert((number, "its content does not match its hash"));
            }
            Err(_) => {
                found.damage.get_or_insert((number, "it is not a log entry"));
            }
        }
    }
    Ok(found)
}

/// Preserves a damaged segment under a new name, and returns that name. The intact lines, if there
/// are any, stay under the original name.
pub(super) fn set_aside(path: &Path) -> io::Result<PathBuf> {
    let aside = link_as_damaged(path)?;
    let mending = with_suffix(path, MENDING);
    let file =
        OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&mending)?;
    let mut out = BufWriter::new(file);
    let found = read(path, |line| out.write_all(line))?;
    out.into_inner().map_err(io::IntoInnerError::into_error)?.sync_all()?;
    if found.last.is_some() {
        fs::rename(&mending, path)?;
    } else {
        fs::remove_file(&mending)?;
        fs::remove_file(path)?;
    }
    if let Some(dir) = path.parent() {
        File::open(dir)?.sync_all()?;
    }
    Ok(aside)
}

/// Hard-links a file to an unused name, so that nothing is ever overwritten.
fn link_as_damaged(path: &Path) -> io::Result<PathBuf> {
    let dir = path.parent().unwrap_or_else(|| Path::new("."));
    let mut kept = 0;
    for entry in fs::read_dir(dir)? {
        let name = entry?.file_name();
        kept += usize::from(name.to_string_lossy().contains(&format!(".jsonl.{DAMAGED}-")));
    }
    if kept >= DAMAGED_KEPT {
        return Err(io::Error::other(format!(
            "{kept} damaged files are kept in {} already: check the disk, and move them away",
            dir.display()
        )));
    }
    for number in 1_usize.. {
        let aside = with_suffix(path, &format!("{DAMAGED}-{number}"));
        match fs::hard_link(path, &aside) {
            Ok(()) => return Ok(aside),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            Err(error) => return Err(error),
        }
    }
    Err(io::Error::other("every name is taken"))
}

fn with_suffix(path: &Path, ending: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".");
    name.push(ending);
    PathBuf::from(name)
}
