//! Errors (faults) in a configuration file, and their rendering with source excerpts.
//!
//! `annotate-snippets` cannot print the first line that the manual shows, `FILE:LINE:COLUMN:
//! MESSAGE`.

use std::fmt;
use std::ops::Range;

use biplane_model::legible::one_line;

use crate::origins::{Origin, Origins};

/// Maximum number of configuration errors that are printed. Further ones are only counted.
pub(super) const SHOWN: usize = 200;
/// Maximum number of characters of a source line in a configuration error. A longer line is cut to
/// the part around the error.
const EXCERPT: usize = 160;
/// Maximum number of characters in the message of a configuration error.
const MAX_MESSAGE_CHARS: usize = 400;
/// Number of characters kept before the position of a configuration error when its line is cut.
const BEFORE: usize = 60;

/// One error in a file, with its location and a suggested correction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// The byte range in the file.
    pub place: Range<usize>,
    /// The key's path, for example `groups.shop.mode`; empty for the whole file.
    pub path: String,
    /// The error message.
    pub what: String,
    /// The suggested correction. May be empty.
    pub write: String,
}

/// A line and a column, both starting at 1. Columns count characters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    pub line: usize,
    pub column: usize,
}

/// All errors in one file or directory, sorted by position.
#[derive(Clone, PartialEq, Eq)]
pub struct Faults {
    file: String,
    text: String,
    /// The byte offset at which each line begins.
    lines: Vec<usize>,
    faults: Vec<Fault>,
    /// The number of further errors that are not in the list.
    unlisted: usize,
    origins: Origins,
}

/// The line of an error, as its file has it.
struct SourceLine<'a> {
    file: &'a str,
    number: usize,
    /// The parts of the line before and from the error.
    before: &'a str,
    rest: &'a str,
}

impl Faults {
    pub(super) fn new(file: &str, text: &str, mut faults: Vec<Fault>, unlisted: usize) -> Self {
        faults.sort_by(|a, b| (a.place.start, &a.path).cmp(&(b.place.start, &b.path)));
        faults.dedup();
        let breaks = text.bytes().enumerate().filter(|(_, byte)| *byte == b'\n');
        let lines = std::iter::once(0).chain(breaks.map(|(at, _)| at + 1)).collect();
        let origins = Origins::default();
        Self { file: file.to_owned(), text: text.to_owned(), lines, faults, unlisted, origins }
    }

    /// Refers the errors of a joined text to the files that it was joined from.
    pub(super) fn with_origins(mut self, origins: &Origins) -> Self {
        if !origins.is_empty() {
            self.origins = origins.clone();
            let mut faults = std::mem::take(&mut self.faults);
            faults.sort_by_cached_key(|fault| {
                let SourceLine { file, number, .. } = self.line_of(fault);
                (file.to_owned(), number)
            });
            self.faults = faults;
        }
        self
    }

    /// Returns the errors that `keep` accepts, if there are any.
    pub fn only(&self, keep: impl Fn(&Fault) -> bool) -> Option<Self> {
        let faults: Vec<Fault> = self.faults.iter().filter(|fault| keep(fault)).cloned().collect();
        (!faults.is_empty()).then(|| Self { faults, unlisted: 0, ..self.clone() })
    }

    /// Returns the name of the file that has an error. An error of a whole directory has the name of
    /// the directory.
    pub fn file_of(&self, fault: &Fault) -> &str {
        self.line_of(fault).file
    }

    /// Returns the text that an error points at.
    pub(super) fn source_of(&self, fault: &Fault) -> &str {
        self.text.get(fault.place.clone()).unwrap_or_default()
    }

    /// Returns the listed errors. There is at least one.
    pub fn list(&self) -> &[Fault] {
        &self.faults
    }

    /// Returns the number of errors, including those that are not listed.
    pub fn count(&self) -> usize {
        self.faults.len() + self.unlisted
    }

    /// Returns the line and column of an error in its file.
    pub fn position(&self, fault: &Fault) -> Position {
        let SourceLine { number, before, .. } = self.line_of(fault);
        Position { line: number, column: before.chars().count() + 1 }
    }

    fn line_of(&self, fault: &Fault) -> SourceLine<'_> {
        let (number, before, rest) = self.around(fault.place.start);
        let Some(Origin { file, line: number, prefix }) = self.origins.of_line(number) else {
            return SourceLine { file: &self.file, number, before, rest };
        };
        let in_prefix = prefix.strip_prefix(before).and_then(|more| rest.strip_prefix(more));
        let (before, rest) = match in_prefix {
            Some(rest) => ("", rest),
            None => (before.strip_prefix(prefix).unwrap_or(before), rest),
        };
        SourceLine { file, number, before, rest }
    }

    /// Returns the line number of a byte offset, and the parts of that line before and from the
    /// offset.
    fn around(&self, byte: usize) -> (usize, &str, &str) {
        let mut byte = byte.min(self.text.len());
        while !self.text.is_char_boundary(byte) {
            byte -= 1;
        }
        let line = self.lines.partition_point(|start| *start <= byte);
        let start = self.lines.get(line - 1).copied().unwrap_or(0);
        let rest = &self.text[byte..];
        let rest = rest.split('\n').next().unwrap_or(rest);
        (line, &self.text[start..byte], rest.strip_suffix('\r').unwrap_or(rest))
    }

    fn write_fault(&self, f: &mut fmt::Formatter<'_>, fault: &Fault) -> fmt::Result {
        let SourceLine { file, number, before, rest } = self.line_of(fault);
        let column = before.chars().count();
        let name = if fault.path.is_empty() {
            String::new()
        } else {
            format!("`{}`: ", sanitise(&fault.path))
        };
        let (file, what) = (one_line(file), sanitise(&fault.what));
        if !self.origins.is_empty() && fault.place == (0..0) {
            // No file of the directory has a line to show.
            return writeln!(f, "{file}: {name}{what}\n  = {}", sanitise(&fault.write));
        }
        writeln!(f, "{file}:{number}:{}: {name}{what}", column + 1)?;
        let wide = self.text.get(fault.place.clone()).map_or(1, |part| {
            one_line(&part.chars().take(EXCERPT).collect::<String>()).chars().count()
        });
        let whole = rest.chars().count();
        let (before, rest) = excerpt(before, rest, column, whole);
        let carets = "^".repeat(wide.clamp(1, rest.chars().count().max(1)));
        let gutter = " ".repeat(number.to_string().len());
        writeln!(f, " {number} | {before}{rest}")?;
        writeln!(f, " {gutter} | {}{carets}", " ".repeat(before.chars().count()))?;
        if !fault.write.is_empty() {
            writeln!(f, " {gutter} = {}", sanitise(&fault.write))?;
        }
        Ok(())
    }
}

/// Escapes and truncates a message, which may quote the file.
fn sanitise(words: &str) -> String {
    // Escaping never shortens text, so a prefix of this length is enough.
    let begin: String = words.chars().take(MAX_MESSAGE_CHARS + 1).collect();
    let shown = one_line(&begin);
    let mut shortened: String = shown.chars().take(MAX_MESSAGE_CHARS).collect();
    if shown.chars().nth(MAX_MESSAGE_CHARS).is_some() {
        shortened.push('…');
    }
    shortened
}

/// Truncates the parts of a line before and from an error, and escapes them so that a file cannot
/// control the terminal.
fn excerpt(before: &str, rest: &str, column: usize, whole: usize) -> (String, String) {
    if column + whole <= EXCERPT {
        return (one_line(before), one_line(rest));
    }
    let kept = |text: &str, skip: usize, take: usize| -> String {
        one_line(&text.chars().skip(skip).take(take).collect::<String>())
    };
    let before = if column > BEFORE {
        format!("…{}", kept(before, column - BEFORE, BEFORE))
    } else {
        one_line(before)
    };
    let room = EXCERPT - column.min(BEFORE + 1);
    if whole > room {
        (before, format!("{}…", kept(rest, 0, room - 1)))
    } else {
        (before, one_line(rest))
    }
}

impl fmt::Display for Faults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for fault in self.faults.iter().take(SHOWN) {
            self.write_fault(f, fault)?;
        }
        let count = self.count();
        write!(f, "{}: {count} error{}", self.file, if count == 1 { "" } else { "s" })?;
        if count > SHOWN { write!(f, ", the first {SHOWN} are shown") } else { Ok(()) }
    }
}

impl fmt::Debug for Faults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl std::error::Error for Faults {}

#[cfg(test)]
mod tests {
    use biplane_model::legible::steers;

    use super::*;

    fn shown(text: &str, place: Range<usize>) -> String {
        let fault =
            Fault { place, path: String::new(), what: "wrong".to_owned(), write: String::new() };
        Faults::new("f", text, vec![fault], 0).to_string()
    }

    #[test]
    fn carets_are_aligned_by_characters_not_bytes() {
        let text = "first\nä\tü = 1\r\n";
        assert_eq!(shown(text, 11..14), "f:2:4: wrong\n 2 | ä ü = 1\n   |    ^^^\nf: 1 error");
        let end = shown("a = [", 5..5);
        assert_eq!(end, "f:1:6: wrong\n 1 | a = [\n   |      ^\nf: 1 error");
        assert!(shown("", 0..0).starts_with("f:1:1: wrong\n 1 | \n   | ^\n"));
    }

    #[test]
    fn multi_line_span_is_underlined_on_its_first_line() {
        let lines = shown("a = [\n 1,\n]\n", 4..11);
        assert!(lines.contains("\n 1 | a = [\n   |     ^\n"), "{lines}");
    }

    #[test]
    fn long_line_is_truncated_around_the_error() {
        let text = format!("{}here{}", "x".repeat(5_000), "y".repeat(5_000));
        let lines = shown(&text, 5_000..5_004);
        let width = lines.lines().map(|line| line.chars().count()).max().unwrap();
        assert!(width <= EXCERPT + 5, "{width}");
        let caret = lines.lines().nth(2).unwrap().find('^').unwrap();
        let line: String = lines.lines().nth(1).unwrap().chars().skip(caret).take(4).collect();
        assert_eq!(line, "here");
    }

    #[test]
    fn control_characters_from_the_file_are_escaped() {
        let line = "a = \"x\u{202e}y\" \u{1b}[31m\n";
        let reported = shown(line, 4..11);
        assert!(reported.contains(" 1 | a = \"x\\u202ey\" \\u001b[31m\n"), "{reported}");
        assert!(
            reported.contains("\n   |     ^^^^^^^^^^\n"),
            "as wide as what is shown: {reported}"
        );
        let fault = Fault {
            place: 0..1,
            path: "\u{1b}".repeat(3),
            what: "\u{7}x".repeat(3_000),
            write: "\u{9b}".to_owned(),
        };
        let shown = Faults::new("f", "a = 1\n", vec![fault], 0).to_string();
        assert!(shown.chars().all(|c| c == '\n' || !steers(c)), "{shown:?}");
        assert!(shown.chars().count() < 2 * MAX_MESSAGE_CHARS, "{shown:?}");
    }

    #[test]
    fn errors_over_the_limit_are_only_counted() {
        let fault = |at: usize| Fault {
            place: at..at + 1,
            path: String::new(),
            what: "wrong".to_owned(),
            write: String::new(),
        };
        let faults = Faults::new("f", &"x\n".repeat(400), (0..300).map(fault).collect(), 7);
        let text = faults.to_string();
        assert!(text.ends_with("f: 307 errors, the first 200 are shown"), "{text}");
        assert_eq!(text.matches("wrong").count(), 200);
    }
}
