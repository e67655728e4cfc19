//! A history as delimited text: a time in the first column, and numbers in the others.

use super::cells::{Mark, date_time, is_missing};
use super::signals::Labels;
use super::words::{count, quoted};
use crate::cli::exit::Failure;

/// Maximum number of cells in a history file, with those that short rows leave out.
const MAX_CELLS: usize = 20_000_000;
/// The first that splits a line into a time and more is the file's. A blank stands for any white space.
const SEPARATORS: [char; 5] = ['\t', ';', ',', '|', ' '];
const FORMAT: &str =
    "write a time and a number on each line, such as 300,18.5 or 2026-01-31T12:00:00Z,18.5";

/// The rows of a file, in its order.
#[derive(Debug, PartialEq)]
pub(super) struct Table {
    /// By row.
    pub(super) seconds: Vec<f64>,
    /// Those with numbers.
    pub(super) columns: Vec<Column>,
    pub(super) labels: Labels,
}

#[derive(Debug, PartialEq)]
pub(super) struct Column {
    pub(super) name: String,
    /// By row. NaN where there is no value.
    pub(super) values: Vec<f64>,
}

/// The text of a file in UTF-8 or UTF-16, with line feeds.
pub(super) fn decode(bytes: &[u8]) -> String {
    let wide = |unit: fn([u8; 2]) -> u16| {
        let units: Vec<u16> = bytes.as_chunks().0.iter().copied().map(unit).collect();
        String::from_utf16_lossy(&units)
    };
    let text = match bytes {
        [0xff, 0xfe, ..] | [1..=0x7f, 0, ..] => wide(u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..=0x7f, ..] => wide(u16::from_be_bytes),
        _ => String::from_utf8_lossy(bytes).into_owned(),
    };
    text.replace(['\u{feff}', '\u{1a}'], "").replace("\r\n", "\n").replace('\r', "\n")
}

/// The cells of a line, without quotes and white space, and without empty ones at the end.
fn split(line: &str, separator: char) -> Vec<&str> {
    let mut quoted = false;
    let ends = |c: char| {
        quoted ^= c == '"';
        c == separator && !quoted
    };
    let mut cells: Vec<&str> =
        line.split(ends).map(|cell| cell.trim().trim_matches('"').trim()).collect();
    if separator == ' ' {
        cells.retain(|cell| !cell.is_empty());
    }
    cells.truncate(cells.iter().rposition(|cell| !cell.is_empty()).map_or(0, |last| last + 1));
    cells
}

fn time(cell: &str, mark: Mark) -> Option<f64> {
    mark.number(cell).or_else(|| date_time(cell))
}

fn is_time(cell: &str) -> bool {
    time(cell, Mark::Point).or_else(|| time(cell, Mark::Comma)).is_some()
}

/// The separator, if this line is a row.
fn separator_of(line: &str) -> Option<char> {
    SEPARATORS.into_iter().find(|separator| {
        let cells = split(line, *separator);
        // A title can begin with a year.
        let is_title = *separator == ' ' && !cells.get(1).is_some_and(|cell| is_time(cell));
        line.contains(*separator) && cells.first().is_some_and(|first| is_time(first)) && !is_title
    })
}

/// Reads a table. Fails with the number of the first line that cannot be read.
pub(super) fn read(text: &str, notes: &mut Vec<String>) -> Result<Table, Failure> {
    let is_comment = |line: &str| line.trim_start_matches([' ', '\t', '"']).starts_with('#');
    let is_blank = |line: &str| line.chars().all(|c| c.is_whitespace() || ",;|\"".contains(c));
    let lines: Vec<(usize, &str)> =
        (1..).zip(text.lines()).filter(|(_, line)| !is_blank(line) && !is_comment(line)).collect();
    let first =
        lines.iter().enumerate().find_map(|(at, (_, line))| Some((at, separator_of(line)?)));
    let Some((first, separator)) = first else {
        let what = lines.get(1).or_else(|| lines.first()).map_or_else(
            || "the file has no rows".to_owned(),
            |(number, line)| {
                format!("no line begins with a time; line {number} is {}", quoted(line))
            },
        );
        return Err(Failure::failed(what, FORMAT));
    };
    if first > 1 {
        notes.push(format!("{} above the header left out.", count(first - 1, "line")));
    }
    let header = first
        .checked_sub(1)
        .map(|at| split(lines[at].1, separator))
        .filter(|names| names.len() > 1);
    let rows = Rows { lines: &lines[first..], separator };
    let width =
        header.as_ref().map_or_else(|| split(lines[first].1, separator).len().max(2), Vec::len);
    if width.saturating_mul(rows.lines.len()) > MAX_CELLS {
        let what = format!("the table has more than {MAX_CELLS} cells");
        return Err(Failure::failed(what, "export a shorter time, or fewer columns"));
    }
    let unnamed =
        |at: usize| if width == 2 { "value".to_owned() } else { format!("column {}", at + 1) };
    let name =
        |at: usize| header.as_ref().map_or_else(|| unnamed(at), |names| names[at].to_owned());
    let columns = (1..width).map(|at| Column { name: name(at), values: Vec::new() }).collect();
    let mut table = Table {
        seconds: Vec::new(),
        columns,
        labels: Labels::of(text.lines().filter(|line| is_comment(line))),
    };
    rows.fill(&mut table, header.as_deref(), notes)?;
    table.count_in_seconds(notes);
    Ok(table)
}

/// The lines below the header, with their numbers.
struct Rows<'a> {
    lines: &'a [(usize, &'a str)],
    separator: char,
}

impl Rows<'_> {
    /// The decimal mark: what the first telling cell proves. Fails where `1,234` could be read in two ways.
    fn mark(&self) -> Result<Mark, Failure> {
        let cells = || {
            let lines = self.lines.iter();
            lines.flat_map(|(number, line)| {
                split(line, self.separator).into_iter().map(|cell| (*number, cell))
            })
        };
        if let Some(mark) = cells().find_map(|(_, cell)| Mark::of(cell)) {
            return Ok(mark);
        }
        match cells().find(|(_, cell)| cell.contains(',') && Mark::Comma.number(cell).is_some()) {
            None => Ok(Mark::Point),
            Some(_) if self.separator == ';' => Ok(Mark::Comma),
            Some((number, cell)) => Err(Failure::failed(
                format!(
                    "line {number}: the comma in {} may mark decimals or thousands",
                    quoted(cell)
                ),
                "write numbers with a decimal point, and without thousands separators",
            )),
        }
    }

    /// Adds every row, and removes the columns that hold only text.
    fn fill(
        &self,
        table: &mut Table,
        header: Option<&[&str]>,
        notes: &mut Vec<String>,
    ) -> Result<(), Failure> {
        let mark = self.mark()?;
        let mut texts: Vec<Option<(usize, &str)>> = vec![None; table.columns.len()];
        for &(number, line) in self.lines {
            let cells = split(line, self.separator);
            // Files that were joined repeat their header.
            if Some(&cells[..]) == header {
                continue;
            }
            let first = cells.first().copied().unwrap_or_default();
            let no_time = || {
                Failure::failed(format!("line {number}: {} is not a time", quoted(first)), FORMAT)
            };
            table.seconds.push(time(first, mark).ok_or_else(no_time)?);
            if cells.len() > table.columns.len() + 1 {
                return Err(Failure::failed(
                    format!(
                        "line {number} has {} cells, but the table has {} columns",
                        cells.len(),
                        table.columns.len() + 1
                    ),
                    "name every column in the header; with decimal commas, separate cells by `;`",
                ));
            }
            for (at, column) in table.columns.iter_mut().enumerate() {
                let cell = cells.get(at + 1).copied().unwrap_or_default();
                let value = mark.number(cell);
                if value.is_none() && !is_missing(cell) {
                    texts[at].get_or_insert((number, cell));
                }
                column.values.push(value.unwrap_or(f64::NAN));
            }
        }
        let has_numbers = |column: &Column| column.values.iter().any(|value| !value.is_nan());
        let no_numbers = !table.columns.iter().any(has_numbers);
        for (column, text) in table.columns.iter().zip(&texts) {
            let Some((number, cell)) = text else { continue };
            if no_numbers || has_numbers(column) {
                let what = format!(
                    "line {number}: {} in column {} is not a number",
                    quoted(cell),
                    quoted(&column.name)
                );
                return Err(Failure::failed(
                    what,
                    "write a number without a unit, or leave the cell empty",
                ));
            }
            notes.push(format!("column {} left out: it has no numbers.", quoted(&column.name)));
        }
        if no_numbers {
            return Err(Failure::failed("the file has times, but no values", FORMAT));
        }
        let mut texts = texts.iter();
        table.columns.retain(|_| texts.next().is_some_and(Option::is_none));
        Ok(())
    }
}

impl Table {
    /// Converts times that are too large for seconds: as seconds, they would lie after the year 5000.
    fn count_in_seconds(&mut self, notes: &mut Vec<String>) {
        let earliest = self.seconds.iter().copied().fold(f64::INFINITY, f64::min);
        let units = [(1e9, "nanoseconds"), (1e6, "microseconds"), (1e3, "milliseconds")];
        if let Some((parts, unit)) = units.into_iter().find(|(parts, _)| earliest / parts >= 1e8) {
            self.seconds.iter_mut().for_each(|second| *second /= parts);
            notes.push(format!("times read as {unit} since 1970."));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sim::rng::{Rng, Stream};

    fn rows(bytes: &[u8]) -> Result<Vec<(f64, f64)>, String> {
        let table = read(&decode(bytes), &mut Vec::new()).map_err(|failure| failure.what)?;
        let rows = table.seconds.iter().copied().zip(table.columns[0].values.iter().copied());
        Ok(rows.filter(|(_, value)| !value.is_nan()).collect())
    }

    #[test]
    fn one_table_has_many_spellings() {
        let wide: Vec<u8> =
            "\u{feff}0\t1.5\r\n60\t-2000".encode_utf16().flat_map(u16::to_le_bytes).collect();
        for text in [
            "second,value\n0,1.5\n60,-2000\n".as_bytes(),
            "\u{feff}# a comment\r\nTime;Value\r\n0;1,5\r\n;\r\n30;NaN\r\n60;-2.000\r\n".as_bytes(),
            b"2024 export\n\n\"t\",\"v\",\n\"0\", \"1.5\",\n30,\nt,v\n60,\"-2,000\",",
            b"  0   15e-1\r 60  -2E3\r",
            b"t|v|host\n1970-01-01 00:00|1.5|a\n1970-01-01T01:01:00+01:00|-2000|b\n",
            &wide,
        ] {
            assert_eq!(rows(text), Ok(vec![(0.0, 1.5), (60.0, -2_000.0)]), "{}", decode(text));
        }
        assert_eq!(rows(b"1700000000500,1"), Ok(vec![(1_700_000_000.5, 1.0)]));
    }

    #[test]
    fn what_cannot_be_read_is_refused_with_its_line() {
        for (text, why) in [
            ("", "no rows"),
            ("t,v\n01/02/2024,1", "line 2 is `01/02/2024,1`"),
            ("0,1\nnoon,2", "line 2: `noon` is not a time"),
            ("0,1\n\n60,12 ms", "line 3: `12 ms` in column `value`"),
            ("t,v\n0,1,5", "line 2 has 3 cells"),
            ("0\t1,234", "line 1: the comma in `1,234`"),
            ("0,NaN", "no values"),
        ] {
            let said = rows(text.as_bytes()).unwrap_err();
            assert!(said.contains(why), "{text}: {said}");
        }
    }

    #[test]
    fn a_table_has_so_many_cells_and_no_more() {
        let text = "t".to_owned() + &",v".repeat(MAX_CELLS / 1_000) + &"\n0,1".repeat(1_000);
        assert!(rows(text.as_bytes()).unwrap_err().contains("more than 20000000 cells"));
    }

    #[test]
    fn any_text_is_read_whole_or_refused() {
        let parts = [
            "0",
            "17",
            "1e308",
            "-",
            ".",
            ",",
            ",",
            ";",
            "\t",
            " ",
            "\"",
            "\n",
            "\n",
            "\r",
            "#",
            "é",
            "NaN",
            "2024-03-01",
            "T",
            ":",
            "+",
            "# anomaly 1 ",
            "\0",
        ];
        let (mut rng, mut accepted) = (Rng::stream(1, Stream::Requests), 0);
        for _ in 0..5_000 {
            let text: String = (0..rng.between(1, 14)).map(|_| *rng.pick(&parts)).collect();
            let Ok(table) = read(&decode(text.as_bytes()), &mut Vec::new()) else { continue };
            accepted += 1;
            assert!(table.seconds.iter().all(|second| second.is_finite()), "{text:?}");
            assert!(!table.columns.is_empty(), "{text:?}");
            assert!(
                table.columns.iter().all(|c| c.values.len() == table.seconds.len()),
                "{text:?}"
            );
        }
        assert!(accepted > 5, "{accepted}");
    }
}
