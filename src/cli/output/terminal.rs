//! Fits text to a terminal: wraps long lines between words, and colours states.
//!
//! Output to a file or a pipe does not pass through here, so scripts get one line for each record.

use std::io;

use anstream::{AutoStream, ColorChoice};
use anstyle::{AnsiColor, Style};
use terminal_size::terminal_size_of;
use unicode_width::UnicodeWidthStr as _;

/// The width of a terminal that does not report one.
const DEFAULT_COLUMNS: usize = 80;
/// The width of a line that must fit into such a terminal, also when it goes to a file.
pub(super) const LINE_WIDTH: usize = DEFAULT_COLUMNS - 1;
/// Maximum length of a label before a colon. A longer text there is a part of a sentence.
const LONGEST_LABEL: usize = 12;

const GOOD: Style = AnsiColor::Green.on_default();
const DOUBTFUL: Style = AnsiColor::Yellow.on_default();
const BAD: Style = AnsiColor::Red.on_default().bold();
const HEADING: Style = Style::new().bold();

/// The words with which a line may begin, after its indentation.
const LABELS: [(&str, Style); 13] = [
    ("CRITICAL:", BAD),
    ("WARNING:", DOUBTFUL),
    ("OK:", GOOD),
    ("cause:", HEADING),
    ("error:", BAD),
    ("no   ", BAD),
    ("NO QUORUM", BAD),
    ("not ready:", BAD),
    ("obstacle:", BAD),
    ("warning:", DOUBTFUL),
    ("not verified:", DOUBTFUL),
    ("Next step:", HEADING),
    ("next:", HEADING),
];

/// The terminal behind an output stream.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Terminal {
    pub(crate) columns: usize,
    /// False with `NO_COLOR`, or with `TERM=dumb`.
    pub(crate) colour: bool,
}

impl Terminal {
    pub(crate) fn of_stdout() -> Option<Self> {
        Self::of(&io::stdout())
    }

    pub(crate) fn of_stderr() -> Option<Self> {
        Self::of(&io::stderr())
    }

    fn of(stream: &(impl anstream::stream::RawStream + std::os::fd::AsFd)) -> Option<Self> {
        // Unit tests must pass in a terminal of any width.
        (stream.is_terminal() && !cfg!(test)).then(|| Self {
            columns: terminal_size_of(stream).map_or(DEFAULT_COLUMNS, |(width, _)| width.0.into()),
            colour: AutoStream::choice(stream) != ColorChoice::Never,
        })
    }

    /// Wraps and colours `text`, which must not contain control characters of its own.
    pub(crate) fn format(self, text: &str) -> String {
        let lines = text.split('\n').flat_map(|line| self.fit(line));
        let lines = lines.map(|line| if self.colour { coloured(&line) } else { line });
        lines.collect::<Vec<_>>().join("\n")
    }

    fn fit(self, line: &str) -> Vec<String> {
        let text = line.trim_start_matches(' ');
        if line.width() <= self.columns || must_stay_whole(text) {
            return vec![line.to_owned()];
        }
        // A value after a short label, or a numbered step, continues below itself.
        let label = text.find(":  ").filter(|end| *end < LONGEST_LABEL);
        let value = label.map_or(text, |end| text[end + 1..].trim_start_matches(' '));
        let is_step = matches!(value.as_bytes(), [b'1'..=b'9', b'.', b' ', ..]);
        let hanging = if is_step {
            "   "
        } else if label.is_some() {
            ""
        } else {
            "  "
        };
        let first = &line[..line.len() - value.len()];
        let others = " ".repeat(first.width());
        let lines = wrap(value, self.columns.saturating_sub(others.len()), hanging);
        let starts = std::iter::once(first).chain(std::iter::repeat(others.as_str()));
        starts.zip(lines).map(|(start, line)| format!("{start}{line}")).collect()
    }
}

/// Returns whether a line break would spoil the line: it is a command to copy, or it quotes a line
/// of a file above a caret.
fn must_stay_whole(text: &str) -> bool {
    let after_number = text.trim_start_matches(|c: char| c.is_ascii_digit() || c == ' ');
    text.starts_with("biplane ") || after_number.starts_with("| ")
}

/// Breaks `text` at spaces into lines of at most `columns`. All but the first begin with `indent`.
/// A longer word gets a line of its own.
///
/// The word separators of `textwrap` do not know the width, which [`words`] needs.
pub(super) fn wrap(text: &str, columns: usize, indent: &str) -> Vec<String> {
    let mut words = words(text, columns.saturating_sub(indent.len())).into_iter();
    let mut line = words.next().unwrap_or_default();
    let mut lines = Vec::new();
    for word in words {
        if line.width() + 1 + word.width() <= columns {
            line.extend([" ", &word]);
        } else if !word.is_empty() {
            lines.push(line.trim_end().to_owned());
            line = format!("{indent}{word}");
        }
    }
    lines.push(line);
    lines
}

/// Splits `text` at each space. A command in backticks stays in one piece if it fits into
/// `columns`, so that it can be copied. So does a number with its unit.
fn words(text: &str, columns: usize) -> Vec<String> {
    let all: Vec<&str> = text.split(' ').collect();
    let toggles = |word: &&str| word.matches('`').count() % 2 == 1;
    let is_unit = |word: &&str| {
        matches!(word.trim_end_matches([',', '.', ';', ':', ')']), "%" | "ms" | "s" | "min" | "h")
    };
    let mut rest = all.as_slice();
    let mut words = Vec::new();
    while let Some((first, others)) = rest.split_first() {
        let closing = toggles(first).then(|| others.iter().position(toggles)).flatten();
        let has_unit =
            first.ends_with(|it: char| it.is_ascii_digit()) && others.first().is_some_and(is_unit);
        let (span, after) =
            rest.split_at(closing.map_or_else(|| 1 + usize::from(has_unit), |at| at + 2));
        let whole = span.join(" ");
        if whole.width() <= columns {
            words.push(whole);
        } else {
            words.extend(span.iter().map(|word| (*word).to_owned()));
        }
        rest = after;
    }
    words
}

fn coloured(line: &str) -> String {
    let paint = |style: Style, text: &str| format!("{style}{text}{style:#}");
    let text = line.trim_start();
    if let Some((label, style)) = LABELS.iter().find(|(label, _)| text.starts_with(label)) {
        return line.replacen(label, &paint(*style, label), 1);
    }
    if !text.contains("  ") {
        return line.replacen("NOT READY", &paint(BAD, "NOT READY"), 1);
    }
    if !line.starts_with(' ') && line.chars().all(|c| c.is_ascii_uppercase() || " /,".contains(c)) {
        return paint(HEADING, line);
    }
    // Two spaces separate the cells of a table.
    let cells = line.split("  ").map(|cell| match style_of_state(cell.trim()) {
        Some(style) => cell.replacen(cell.trim(), &paint(style, cell.trim()), 1),
        None => cell.to_owned(),
    });
    cells.collect::<Vec<_>>().join("  ")
}

fn style_of_state(cell: &str) -> Option<Style> {
    match cell {
        "up" | "ok" | "done" | "succeeded" => Some(GOOD),
        "degraded" | "partial" | "unknown" | "not verified" | "cancelled" | "hold" | "ask"
        | "open" => Some(DOUBTFUL),
        "down" | "lost" | "failed" | "stuck" | "undone" | "needs attention" | "page"
        | "refused" => Some(BAD),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const fn plain(columns: usize) -> Terminal {
        Terminal { columns, colour: false }
    }

    #[test]
    fn long_line_continues_indented_and_keeps_a_command_in_one_piece() {
        let text = "ok\n  next: repair east, or run `biplane switch shop` now\n";
        let wrapped = "ok\n  next: repair east, or run\n    `biplane switch shop` now\n";
        assert_eq!(plain(40).format(text), wrapped);
    }

    #[test]
    fn value_continues_below_itself_and_not_below_its_label() {
        let wrapped = "  effect:   no switchover is\n            possible";
        assert_eq!(plain(30).format("  effect:   no switchover is possible"), wrapped);
    }

    #[test]
    fn command_lines_and_quoted_lines_of_files_are_not_wrapped() {
        for line in ["  biplane switch shop --to west", " 12 | mode = \"auto\" # at night"] {
            assert_eq!(plain(10).format(line), line);
        }
    }

    #[test]
    fn wide_characters_count_as_two_columns() {
        assert_eq!(wrap("日本語 日本語", 12, ""), ["日本語", "日本語"]);
    }

    #[test]
    fn states_are_coloured_in_tables_but_not_in_sentences() {
        let colour = Terminal { columns: 80, colour: true };
        assert_eq!(colour.format("web   down  a"), format!("web   {BAD}down{BAD:#}  a"));
        assert_eq!(colour.format("web is down"), "web is down");
        assert_eq!(plain(80).format("web   down  a"), "web   down  a");
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: proptest::test_runner::RngSeed::Fixed(1),
            failure_persistence: None,
            ..ProptestConfig::default()
        })]

        #[test]
        fn wrapping_keeps_every_word_and_fits(text in "([a-z`ä日]{1,8} {1,3}){0,30}", columns in 20_usize..90) {
            let wrapped = plain(columns).format(&text);
            prop_assert!(wrapped.split_whitespace().eq(text.split_whitespace()));
            prop_assert!(wrapped.lines().all(|line| line.width() <= columns), "{wrapped}");
        }
    }
}
