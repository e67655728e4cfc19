//! Tables of text that fit the width of a terminal.
//!
//! `comfy-table` cuts words in a narrow terminal, and has no layout but the grid.

use unicode_width::UnicodeWidthStr as _;

use super::render::printable;
use super::terminal::{Terminal, wrap};

/// The space between two columns.
const GAP: usize = 2;
/// Sentences are hard to read in a narrower column.
const READABLE_WIDTH: usize = 28;
/// The indentation of a cell that is shown below its row.
const BELOW: &str = "  ";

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

    /// Renders the table for standard output. Every line ends with a line feed. Unless the output
    /// is a terminal, each row is one line.
    pub(crate) fn render(&self) -> String {
        self.render_within(Terminal::of_stdout().map_or(usize::MAX, |it| it.columns))
    }

    /// Uses the first layout that fits: wrapped cells, the last cell below its row, or a paragraph
    /// for each row.
    fn render_within(&self, width: usize) -> String {
        let columns = self.columns();
        if let Some(widths) = fit(&columns, width, READABLE_WIDTH) {
            return self.rows.iter().map(|row| grid_row(row, &widths)).collect();
        }
        let (last, others) = columns.split_last().expect("a table without columns fits");
        if let Some(widths) = fit(others, width, 1).filter(|_| last.longest_cell > READABLE_WIDTH) {
            let below = |row: &[String]| match row.get(others.len()) {
                Some(cell) if !cell.is_empty() => indented(cell, width),
                _ => String::new(),
            };
            return self.rows.iter().map(|row| grid_row(row, &widths) + &below(row)).collect();
        }
        match fit(&columns, width, 1) {
            Some(widths) => self.rows.iter().map(|row| grid_row(row, &widths)).collect(),
            None => self.paragraphs(width),
        }
    }

    fn columns(&self) -> Vec<Column> {
        let count = self.rows.iter().map(Vec::len).max().unwrap_or(0);
        let column = |number: usize| {
            let cells = || self.rows.iter().filter_map(|row| row.get(number));
            let words = cells().flat_map(|cell| cell.split(' '));
            Column {
                longest_cell: cells().map(|cell| cell.width()).max().unwrap_or(0),
                longest_word: words.map(|word| word.width()).max().unwrap_or(0),
            }
        };
        (0..count).map(column).collect()
    }

    /// Renders each row as its first cell, with a labelled line for each of the others.
    fn paragraphs(&self, width: usize) -> String {
        let mut text = String::new();
        for row in &self.rows[1..] {
            let cells = self.rows[0].iter().zip(row).filter(|(_, cell)| !cell.is_empty());
            for (number, (head, cell)) in cells.enumerate() {
                let line = format!("{}: {cell}", head.to_lowercase());
                text += &if number == 0 { line + "\n" } else { indented(&line, width) };
            }
        }
        text
    }
}

/// The widths of a column's contents.
struct Column {
    longest_cell: usize,
    longest_word: usize,
}

/// Returns column widths that fit into `width`. The widest columns shrink first, but not below
/// `narrowest` or their longest word.
fn fit(columns: &[Column], width: usize, narrowest: usize) -> Option<Vec<usize>> {
    let gaps = GAP * columns.len().saturating_sub(1);
    let widest = columns.iter().map(|it| it.longest_cell).max().unwrap_or(0);
    let limited_to = |limit: usize| -> Vec<usize> {
        columns.iter().map(|it| it.longest_cell.min(limit).max(it.longest_word)).collect()
    };
    let limits = narrowest..=widest.min(width).max(narrowest);
    limits.rev().map(limited_to).find(|widths| widths.iter().sum::<usize>() + gaps <= width)
}

/// Renders as many cells of `row` as there are `widths`, on as many lines as they need.
fn grid_row(row: &[String], widths: &[usize]) -> String {
    let cells: Vec<_> =
        row.iter().zip(widths).map(|(cell, width)| wrap(cell, *width, "")).collect();
    let mut text = String::new();
    for number in 0..cells.iter().map(Vec::len).max().unwrap_or(1) {
        let mut line = String::new();
        for (cell, width) in cells.iter().zip(widths) {
            let part = cell.get(number).map_or("", String::as_str);
            line.push_str(part);
            line.extend(std::iter::repeat_n(' ', width.saturating_sub(part.width()) + GAP));
        }
        text.extend([line.trim_end(), "\n"]);
    }
    text
}

fn indented(text: &str, width: usize) -> String {
    let lines = wrap(text, width.saturating_sub(BELOW.len()), "");
    lines.iter().flat_map(|line| [BELOW, line, "\n"]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unlimited(table: &Table) -> String {
        table.render_within(usize::MAX)
    }

    fn outage() -> Table {
        let mut table = Table::new(&["GROUP", "PLANE", "BECAUSE"]);
        table.row(["backoffice", "east", "the active plane has failed, and the other is healthy"]);
        table
    }

    #[test]
    fn columns_are_as_wide_as_their_widest_cell() {
        let mut table = Table::new(&["NAME", "PLANE"]);
        table.row(["日本", "east"]);
        table.row(["backoffice", "größer"]);
        table.row(["x", ""]);
        let text = "NAME        PLANE\n日本        east\nbackoffice  größer\nx\n";
        assert_eq!(unlimited(&table), text);
    }

    #[test]
    fn control_characters_in_cells_are_escaped() {
        let mut table = Table::new(&["A"]);
        table.row(["a\u{1b}[2Jb\r\nc\u{202e}"]);
        assert_eq!(unlimited(&table), "A\na\\u001b[2Jb  c\\u202e\n");
    }

    #[test]
    fn rows_may_be_shorter_or_longer_than_the_header() {
        let mut table = Table::new(&["A", "B"]);
        table.row(["1"]);
        table.row(["1", "2", "3"]);
        assert_eq!(unlimited(&table), "A  B\n1\n1  2  3\n");
    }

    #[test]
    fn long_cell_wraps_within_its_column() {
        let lines = [
            "GROUP       PLANE  BECAUSE",
            "backoffice  east   the active plane has failed,",
            "                   and the other is healthy",
        ];
        assert!(outage().render_within(50).lines().eq(lines));
    }

    #[test]
    fn sentence_goes_below_its_row_if_its_column_would_be_too_narrow() {
        let lines = [
            "GROUP       PLANE",
            "  BECAUSE",
            "backoffice  east",
            "  the active plane has failed, and the",
            "  other is healthy",
        ];
        assert!(outage().render_within(40).lines().eq(lines));
    }

    #[test]
    fn every_width_keeps_all_words_whole() {
        for width in 17..80 {
            let text = outage().render_within(width);
            assert!(text.lines().all(|line| line.width() <= width), "{width}:\n{text}");
            for word in outage().rows[1].join(" ").split(' ') {
                assert!(text.split_whitespace().any(|it| it == word), "{width}:\n{text}");
            }
        }
    }

    #[test]
    fn row_becomes_a_paragraph_if_its_words_do_not_fit_side_by_side() {
        let mut table = Table::new(&["GROUP", "PLANE"]);
        table.row(["backoffice-europe", "frankfurt-north"]);
        assert_eq!(table.render_within(30), "group: backoffice-europe\n  plane: frankfurt-north\n");
    }
}
