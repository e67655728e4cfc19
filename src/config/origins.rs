//! The comments in a joined text that say which file each line comes from.
//!
//! The cluster stores a directory as one TOML text, which every version can read. Its comments let
//! a controller name the file and line of an error, although it has never seen the files.

use std::path::Path;
use std::sync::Arc;

/// The first line of a joined text.
pub(crate) const BANNER: &str =
    "# Joined from the files of a directory. Make changes in those files.\n";
/// Begins the comment before each piece: `# ---- pay.toml, lines 1 to 40`.
const MARK: &str = "# ---- ";
/// Begins the comment that replaces a header whose keys have become dotted keys.
pub(crate) const KEYS_OF: &str = "# keys of ";
/// Maximum length of the name of a file in a configuration directory, in bytes.
pub(crate) const NAME_BYTES: usize = 255;

/// Appends `lines`, which begin at line `first` of `file`, to a joined text.
pub(crate) fn append(joined: &mut String, file: &str, first: usize, lines: &str) {
    let Some(more) = lines.lines().count().checked_sub(1) else { return };
    let end = if lines.ends_with('\n') { "" } else { "\n" };
    joined.push_str(&format!("\n{MARK}{file}, lines {first} to {}\n{lines}{end}", first + more));
}

/// Consecutive lines of one file in a joined text.
#[derive(Debug, PartialEq, Eq)]
struct Piece {
    /// The number of its first line in the joined text.
    at: usize,
    file: String,
    /// The numbers of its first and last line in the file.
    first: usize,
    last: usize,
    /// The text that joining put before each of its keys.
    prefix: String,
}

/// The line of a file that a line of a joined text comes from.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Origin<'a> {
    pub(crate) file: &'a str,
    pub(crate) line: usize,
    /// The prefix that the line may have in the joined text, but not in the file.
    pub(crate) prefix: &'a str,
}

impl std::fmt::Display for Origin<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}:{}", self.file, self.line)
    }
}

/// The pieces of a joined text. Empty for an ordinary file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Origins(Arc<[Piece]>);

impl Origins {
    /// Reads the comments of a joined text, whose files are in `dir`. A text that has gained or lost
    /// lines since it was joined counts as an ordinary file.
    pub(crate) fn of(text: &str, dir: &Path) -> Self {
        Self(pieces(text, dir).unwrap_or_default().into())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn of_line(&self, line: usize) -> Option<Origin<'_>> {
        let piece = self.0.get(self.0.partition_point(|it| it.at <= line).checked_sub(1)?)?;
        let line = piece.first.saturating_add(line - piece.at).min(piece.last);
        Some(Origin { file: &piece.file, line, prefix: &piece.prefix })
    }
}

fn pieces(text: &str, dir: &Path) -> Option<Vec<Piece>> {
    let mut lines = text.strip_prefix(BANNER)?.lines().zip(2_usize..).peekable();
    let mut pieces = Vec::new();
    while let Some((line, number)) = lines.find(|(line, _)| !line.is_empty()) {
        let (file, range) = line.strip_prefix(MARK)?.rsplit_once(", lines ")?;
        let (first, last) = range.split_once(" to ")?;
        let (first, last): (usize, usize) = (first.parse().ok()?, last.parse().ok()?);
        let table = lines.peek()?.0.strip_prefix(KEYS_OF);
        let prefix = table.map(|table| format!("{table}.")).unwrap_or_default();
        // Lines are skipped by number, so a file may itself hold such comments.
        lines.nth(last.checked_sub(first)?).filter(|_| file.len() <= NAME_BYTES)?;
        let file = dir.join(file).display().to_string();
        pieces.push(Piece { at: number + 1, file, first, last, prefix });
    }
    Some(pieces)
}
