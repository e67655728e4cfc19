//! Reads a configuration file as text, within the size limit.

use std::fmt;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

use biplane_files::{decode, decode_lossy};

use super::fault::{Fault, Faults};
use super::limits::FILE;

/// Why a file or a directory gave no text.
#[derive(Debug)]
pub enum ReadError {
    /// It cannot be read. `what` begins with its path, and `next` says what to do.
    Unreadable { what: String, next: &'static str },
    /// It has errors at known lines.
    Invalid(Faults),
}

impl ReadError {
    pub(crate) fn of(path: &Path, what: &str, next: &'static str) -> Self {
        Self::Unreadable { what: format!("{}: {what}", path.display()), next }
    }

    pub(crate) fn io(path: &Path, error: &io::Error) -> Self {
        Self::of(path, &error.to_string(), "check the path, and that this user may read the file")
    }
}

impl fmt::Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreadable { what, next } => write!(f, "{what}; {next}"),
            Self::Invalid(faults) => write!(f, "{faults}"),
        }
    }
}

impl std::error::Error for ReadError {}

/// Reads a text file.
pub fn read_text(path: &Path) -> Result<String, ReadError> {
    let mut bytes = Vec::new();
    // One byte more than the limit shows that a file is too long.
    let read = File::open(path).and_then(|file| file.take(FILE.max + 1).read_to_end(&mut bytes));
    read.map_err(|error| ReadError::io(path, &error))?;
    text_of(&path.display().to_string(), bytes).map_err(ReadError::Invalid)
}

/// Decodes a file. `file` names it in errors. Bytes that are not text are reported with their line.
pub fn text_of(file: &str, bytes: Vec<u8>) -> Result<String, Faults> {
    if bytes.len() as u64 > FILE.max {
        let what = format!("the file is longer than {} MiB", FILE.max >> 20);
        return Err(of_file(file, "", 0, what, "check that this is a configuration file"));
    }
    decode(&bytes).map_err(|_| {
        let text = decode_lossy(&bytes);
        let at = text.find([char::REPLACEMENT_CHARACTER, '\0']).unwrap_or(0);
        of_file(file, &text, at, "this is not UTF-8 text".to_owned(), "save the file as UTF-8")
    })
}

fn of_file(file: &str, text: &str, at: usize, what: String, write: &str) -> Faults {
    let fault = Fault { place: at..at + 1, path: String::new(), what, write: write.to_owned() };
    Faults::new(file, text, vec![fault], 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_utf8_is_reported_with_its_line() {
        let shown = text_of("f", b"a = 1\nb = \"\xff\xfe\"\nc".to_vec()).unwrap_err().to_string();
        assert!(shown.starts_with("f:2:6: this is not UTF-8 text\n 2 | b = \"\u{fffd}"), "{shown}");
        assert!(shown.contains("\n   |      ^\n   = save the file as UTF-8\n"), "{shown}");
        assert!(text_of("f", vec![0xff]).unwrap_err().to_string().starts_with("f:1:1: "));
    }

    #[test]
    fn file_over_the_size_limit_is_rejected() {
        let most = usize::try_from(FILE.max).unwrap();
        assert_eq!(text_of("f", vec![b'#'; most]).unwrap().len(), most);
        let refused = text_of("f", vec![b'#'; most + 1]).unwrap_err().to_string();
        assert!(refused.contains("longer than 32 MiB"), "{refused}");
    }
}
