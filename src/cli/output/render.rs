//! Pure functions that format tables and durations.

use std::time::Duration;

use biplane_kernel::domain::legible::one_line;
pub(crate) use biplane_kernel::domain::legible::wrapped;
use biplane_kernel::domain::spoken_span;

/// A left-aligned table with a header row, two spaces between columns and no trailing spaces.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Table {
    rows: Vec<Vec<String>>,
}

impl Table {
    /// Creates a table with these column headers.
    pub(crate) fn new(head: &[&str]) -> Self {
        Self { rows: vec![head.iter().map(|cell| (*cell).to_owned()).collect()] }
    }

    /// Adds a row. Line breaks in a cell become spaces.
    pub(crate) fn row<I>(&mut self, cells: I)
    where
        I: IntoIterator,
        I::Item: Into<String>,
    {
        let flat = |cell: I::Item| printable(&cell.into());
        self.rows.push(cells.into_iter().map(flat).collect());
    }

    /// Returns whether the table has no rows below the header.
    pub(crate) fn is_empty(&self) -> bool {
        self.rows.len() <= 1
    }

    /// Renders the table, or the line `empty` if it has no rows.
    pub(crate) fn render_or(&self, empty: &str) -> String {
        if self.is_empty() { format!("{empty}\n") } else { self.render() }
    }

    /// Renders the table. Every line ends with a line feed.
    pub(crate) fn render(&self) -> String {
        let columns = self.rows.iter().map(Vec::len).max().unwrap_or(0);
        let width = |column: usize| {
            let cells = self.rows.iter().filter_map(|row| row.get(column));
            cells.map(|cell| cell.chars().count()).max().unwrap_or(0)
        };
        let widths: Vec<usize> = (0..columns).map(width).collect();
        let mut text = String::new();
        for row in &self.rows {
            let mut line = String::new();
            for (cell, width) in row.iter().zip(&widths) {
                let pad = width - cell.chars().count();
                line.push_str(cell);
                line.extend(std::iter::repeat_n(' ', pad + 2));
            }
            text.push_str(line.trim_end());
            text.push('\n');
        }
        text
    }
}

/// Returns untrusted text as one line, without control characters that could affect a terminal.
pub(crate) fn printable(text: &str) -> String {
    one_line(text)
}

/// Formats a duration: `0 ms`, `85 ms`, `1.2 s`, `45 s`, `2 min 5 s`, `3 h 20 min`, `2 d 4 h`.
pub(crate) fn duration(duration: Duration) -> String {
    spoken_span(duration)
}

/// Formats milliseconds like [`duration`].
pub(crate) fn millis(millis: u64) -> String {
    duration(Duration::from_millis(millis))
}

/// Formats signed milliseconds like [`duration`]: `+0 ms`, `-400 d`.
pub(crate) fn offset(ms: i64) -> String {
    format!("{}{}", if ms < 0 { '-' } else { '+' }, millis(ms.unsigned_abs()))
}

/// Formats microseconds like [`duration`], with one decimal below ten milliseconds: `1.5 ms`.
pub(crate) fn micros(us: u64) -> String {
    if us < 10_000 {
        return format!("{}.{} ms", us / 1_000, us / 100 % 10);
    }
    millis(us / 1_000)
}

pub(crate) const fn yes_no(yes: bool) -> &'static str {
    if yes { "yes" } else { "no" }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_as_wide_as_their_widest_cell() {
        let mut table = Table::new(&["NAME", "PLANE"]);
        table.row(["shop", "east"]);
        table.row(["backoffice", "größer"]);
        table.row(["x", ""]);
        let text = "NAME        PLANE\nshop        east\nbackoffice  größer\nx\n";
        assert_eq!(table.render(), text);
    }

    #[test]
    fn control_characters_in_cells_are_escaped() {
        let mut table = Table::new(&["A"]);
        table.row(["a\u{1b}[2Jb\r\nc\u{202e}"]);
        assert_eq!(table.render(), "A\na\\u001b[2Jb  c\\u202e\n");
    }

    #[test]
    fn rows_may_be_shorter_or_longer_than_the_header() {
        let mut table = Table::new(&["A", "B"]);
        table.row(["1"]);
        table.row(["1", "2", "3"]);
        assert_eq!(table.render(), "A  B\n1\n1  2  3\n");
    }

    #[test]
    fn offsets_have_a_sign_and_a_suitable_unit() {
        assert_eq!([0, -40, 400 * 86_400_000].map(offset), ["+0 ms", "-40 ms", "+400 d"]);
    }

    #[test]
    fn durations_are_formatted_in_suitable_units() {
        let cases = [
            (0, "0 ms"),
            (999, "999 ms"),
            (1_000, "1.0 s"),
            (9_999, "9.9 s"),
            (59_999, "59 s"),
            (60_000, "1 min"),
            (125_000, "2 min 5 s"),
            (3_600_000, "1 h"),
            (12_000_000, "3 h 20 min"),
            (187_200_000, "2 d 4 h"),
        ];
        for (given, text) in cases {
            assert_eq!(millis(given), text);
        }
    }
}
