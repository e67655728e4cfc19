//! Parses a history from delimited text, with times in the first column and numbers in the others.

use std::collections::{BTreeMap, BTreeSet};

use super::cells::{Mark, date_time, is_missing};
use super::failure::Failure;
use super::signals::Labels;
use super::times;
use super::words::{count, quoted};

/// Maximum number of cells in a history file, including those that short rows omit.
const MAX_CELLS: usize = 20_000_000;
/// Candidate separators. The first that splits a line into a time and further cells is used for the
/// whole file. A space also matches a run of spaces.
const SEPARATORS: [char; 5] = ['\t', ';', ',', '|', ' '];
const FORMAT: &str =
    "write a time and a number on each line, such as 300,18.5 or 2026-01-31T12:00:00Z,18.5";

/// The rows of a file, in file order.
#[derive(Debug, PartialEq)]
pub(super) struct Table {
    /// The time of each row.
    pub(super) seconds: Vec<f64>,
    /// Whether the times are written as dates rather than numbers.
    pub(super) dated: bool,
    /// The numeric columns.
    pub(super) columns: Vec<Column>,
    pub(super) labels: Labels,
}

#[derive(Debug, PartialEq)]
pub(super) struct Column {
    pub(super) name: String,
    /// The value of each row, or NaN if it is missing.
    pub(super) values: Vec<f64>,
}

/// Normalises line endings to line feeds. Drops the marks that concatenated exports have between
/// their parts: a byte order mark, or the end-of-file character of `copy`.
pub(super) fn plain(text: &str) -> String {
    text.replace(['\u{feff}', '\u{1a}'], "").replace("\r\n", "\n").replace('\r', "\n")
}

/// Splits a line into cells. Trims quotes and white space, and drops trailing empty cells.
///
/// The crate `csv` cannot take a run of blanks as one separator, or a quoted cell after a blank.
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

/// Returns the separator of `line`, or `None` if it is not a data row.
fn separator_of(line: &str) -> Option<char> {
    SEPARATORS.into_iter().find(|separator| {
        let cells = split(line, *separator);
        // A title line may begin with a year, which looks like a time.
        let is_title = *separator == ' '
            && !cells.get(1).is_some_and(|cell| is_time(cell))
            && times::of_two_cells(&cells).is_none();
        line.contains(*separator) && cells.first().is_some_and(|first| is_time(first)) && !is_title
    })
}

/// Builds the error for a file in which no line is a data row.
fn no_rows(lines: &[(usize, &str)]) -> Failure {
    let Some(&(number, line)) = lines.get(1).or_else(|| lines.first()) else {
        return Failure::failed("the file has no rows", FORMAT);
    };
    let elsewhere = || {
        SEPARATORS.into_iter().find_map(|separator| {
            let named = split(lines[0].1, separator).into_iter().position(times::is_name);
            let dated = || split(line, separator).iter().position(|cell| date_time(cell).is_some());
            named.or_else(dated).filter(|column| *column > 0).map(times::misplaced)
        })
    };
    times::unclear_date(number, line).or_else(elsewhere).unwrap_or_else(|| {
        let what = format!("no line begins with a time; line {number} is {}", quoted(line));
        Failure::failed(what, FORMAT)
    })
}

/// Parses a table. The error names the first line that cannot be parsed.
pub(super) fn read(text: &str, notes: &mut Vec<String>) -> Result<Table, Failure> {
    let is_comment = |line: &str| line.trim_start_matches([' ', '\t', '"']).starts_with('#');
    let is_blank = |line: &str| line.chars().all(|c| c.is_whitespace() || ",;|\"".contains(c));
    let lines: Vec<(usize, &str)> =
        (1..).zip(text.lines()).filter(|(_, line)| !is_blank(line) && !is_comment(line)).collect();
    let first =
        lines.iter().enumerate().find_map(|(at, (_, line))| Some((at, separator_of(line)?)));
    let (first, separator) = first.ok_or_else(|| no_rows(&lines))?;
    if first > 1 {
        notes.push(format!("{} above the header left out.", count(first - 1, "line")));
    }
    let header = first
        .checked_sub(1)
        .map(|at| split(lines[at].1, separator))
        .filter(|names| names.len() > 1);
    let top = split(lines[first].1, separator);
    let time_cells = 1 + usize::from(times::of_two_cells(&top).is_some());
    let rows = Rows { lines: &lines[first..], separator, time_cells, header: header.as_deref() };
    // In a space-separated file, the date and time columns may share one header name.
    let names = header.as_ref().map(|names| {
        &names[if separator == ' ' && names.len() < top.len() { 0 } else { time_cells - 1 }..]
    });
    let width = names.map_or_else(|| (top.len() + 1 - time_cells).max(2), <[_]>::len);
    if width.saturating_mul(rows.lines.len()) > MAX_CELLS {
        let what = format!("the table has more than {MAX_CELLS} cells");
        return Err(Failure::failed(what, "export a shorter time, or fewer columns"));
    }
    let unnamed =
        |at: usize| if width == 2 { "value".to_owned() } else { format!("column {}", at + 1) };
    let name = |at: usize| names.map_or_else(|| unnamed(at), |names| names[at].to_owned());
    let columns = (1..width).map(|at| Column { name: name(at), values: Vec::new() }).collect();
    let mut table = Table {
        seconds: Vec::new(),
        dated: date_time(top[0]).is_some(),
        columns,
        labels: Labels::of(text.lines().filter(|line| is_comment(line))),
    };
    let texts = rows.fill(&mut table, rows.mark(notes)?)?;
    rows.check_first_column(&table, &texts)?;
    let text_columns = table.remove_texts(&texts, notes)?;
    rows.check_series(&table, &text_columns, notes)?;
    table.count_in_seconds(notes);
    Ok(table)
}

/// The lines below the header, with their line numbers.
struct Rows<'a> {
    lines: &'a [(usize, &'a str)],
    separator: char,
    /// 2 if date and time of day are in separate cells, otherwise 1.
    time_cells: usize,
    header: Option<&'a [&'a str]>,
}

/// For each column, the first cell that is neither a number nor missing, with its line number.
type Texts<'a> = Vec<Option<(usize, &'a str)>>;

impl<'a> Rows<'a> {
    /// Returns the line number and cells of each row.
    fn cells(&self) -> impl Iterator<Item = (usize, Vec<&'a str>)> {
        let rows = self.lines.iter().map(|&(number, line)| (number, split(line, self.separator)));
        // Concatenated files repeat their header.
        rows.filter(|(_, cells)| Some(&cells[..]) != self.header)
    }

    /// Infers the decimal mark from the first unambiguous cell. Fails if `1,234` could be read in
    /// two ways.
    fn mark(&self, notes: &mut Vec<String>) -> Result<Mark, Failure> {
        let cells = || {
            self.cells()
                .flat_map(|(number, cells)| cells.into_iter().map(move |cell| (number, cell)))
        };
        if let Some(mark) = cells().find_map(|(_, cell)| Mark::of(cell)) {
            return Ok(mark);
        }
        match cells().find(|(_, cell)| cell.contains(',') && Mark::Comma.number(cell).is_some()) {
            None => self.check_points(notes).map(|()| Mark::Point),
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

    /// Checks whether points can be read as decimal points, in a file where no cell settles the
    /// decimal mark. Fails if a column has both `4.800` and `900`, because the point may then
    /// separate thousands. A comma-separated file always passes.
    fn check_points(&self, notes: &mut Vec<String>) -> Result<(), Failure> {
        if self.separator == ',' {
            return Ok(());
        }
        let mut pointed = BTreeMap::new();
        let mut whole = BTreeSet::new();
        for (number, cells) in self.cells() {
            for (at, cell) in cells.into_iter().enumerate().skip(self.time_cells) {
                if cell.contains('.') && Mark::Point.number(cell).is_some() {
                    pointed.entry(at).or_insert((number, cell));
                } else if cell
                    .parse::<i16>()
                    .is_ok_and(|it| (1..1_000).contains(&it.unsigned_abs()))
                {
                    whole.insert(at);
                }
            }
        }
        if let Some((_, (number, cell))) = pointed.iter().find(|(at, _)| whole.contains(*at)) {
            return Err(Failure::failed(
                format!(
                    "line {number}: the point in {} may mark decimals or thousands",
                    quoted(cell)
                ),
                "write numbers without thousands separators; for decimals, write one number with a fourth digit after the point",
            ));
        }
        if let Some((_, cell)) = pointed.values().next().filter(|_| self.separator == ';') {
            notes.push(format!("the point in {} was read as a decimal point.", quoted(cell)));
        }
        Ok(())
    }

    /// Appends all rows to `table`, and returns the first non-numeric cell of each column.
    fn fill(&self, table: &mut Table, mark: Mark) -> Result<Texts<'a>, Failure> {
        let mut texts = vec![None; table.columns.len()];
        let width = table.columns.len() + self.time_cells;
        for (number, cells) in self.cells() {
            let second = match self.time_cells {
                1 => cells.first().and_then(|first| time(first, mark)),
                _ => times::of_two_cells(&cells),
            };
            table.seconds.push(second.ok_or_else(|| {
                let shown = quoted(&cells[..self.time_cells.min(cells.len())].join(" "));
                Failure::failed(format!("line {number}: {shown} is not a time"), FORMAT)
            })?);
            if cells.len() > width {
                return Err(Failure::failed(
                    format!(
                        "line {number} has {} cells, but the table has {width} columns",
                        cells.len()
                    ),
                    "name every column in the header; with decimal commas, separate cells by `;`",
                ));
            }
            for (at, column) in table.columns.iter_mut().enumerate() {
                let cell = cells.get(at + self.time_cells).copied().unwrap_or_default();
                let value = mark.number(cell);
                if value.is_none() && !is_missing(cell) {
                    texts[at].get_or_insert((number, cell));
                }
                column.values.push(value.unwrap_or(f64::NAN));
            }
        }
        Ok(texts)
    }

    /// Fails if the first column is only a row index and another column holds the times.
    fn check_first_column(&self, table: &Table, texts: &Texts<'_>) -> Result<(), Failure> {
        let named = self.header.is_some_and(|names| times::is_name(names[0]));
        let counts = table.seconds.first().is_some_and(|first| *first <= 1.0)
            && table.seconds.len() > 1
            && table.seconds.windows(2).all(|pair| pair[1] - pair[0] == 1.0);
        let other = table.columns.iter().zip(texts).position(|(column, text)| {
            text.map_or_else(
                || table.columns.len() > 1 && times::is_name(&column.name),
                |(_, cell)| date_time(cell).is_some(),
            )
        });
        other.filter(|_| counts && !named).map_or(Ok(()), |at| Err(times::misplaced(at + 1)))
    }

    /// Fails if rows with the same time differ in a text column, as in `time,host,value`.
    fn check_series(
        &self,
        table: &Table,
        text_columns: &[(usize, String)],
        notes: &mut Vec<String>,
    ) -> Result<(), Failure> {
        let mut order: Vec<usize> = (0..table.seconds.len()).collect();
        order.sort_by(|a, b| table.seconds[*a].total_cmp(&table.seconds[*b]));
        let repeats = || order.windows(2).filter(|it| table.seconds[it[0]] == table.seconds[it[1]]);
        if !text_columns.is_empty() {
            let labels = |cells: Vec<&'a str>| -> Vec<&'a str> {
                let cell = |at: usize| cells.get(at + self.time_cells).copied().unwrap_or_default();
                text_columns.iter().map(|(at, _)| cell(*at)).collect()
            };
            let rows: Vec<_> =
                self.cells().map(|(number, cells)| (number, labels(cells))).collect();
            let differ = |pair: &[usize]| {
                let a = &rows[pair[0]];
                let b = &rows[pair[1]];
                let at = a.1.iter().zip(&b.1).position(|(a, b)| a != b)?;
                Some((a.0, b.0, quoted(&text_columns[at].1)))
            };
            if let Some((a, b, name)) = repeats().find_map(differ) {
                return Err(Failure::failed(
                    format!(
                        "lines {a} and {b} have the same time, but differ in column {name}: the rows mix several series"
                    ),
                    "give each series a column of its own; to compare planes, name them SERVICE.PLANE.UNIT",
                ));
            }
            // If several series are interleaved, the text column changes from row to row. A column
            // that only labels a period rarely changes.
            let turns: Vec<_> = order.windows(2).filter_map(differ).collect();
            if let Some((_, _, name)) = turns.first().filter(|_| turns.len() * 3 > rows.len()) {
                notes.push(format!(
                    "rows that differ in column {name} were read as one series. If they are several, give each a column."
                ));
            }
        }
        let repeated = repeats().count();
        if repeated * 3 > order.len() {
            notes.push(format!(
                "the time repeats in {}. If they belong to several series, give each a column.",
                count(repeated, "row")
            ));
        }
        Ok(())
    }
}

impl Table {
    /// Removes the columns that hold only text, and returns their indices and names. Fails if a
    /// column mixes text and numbers.
    fn remove_texts(
        &mut self,
        texts: &Texts<'_>,
        notes: &mut Vec<String>,
    ) -> Result<Vec<(usize, String)>, Failure> {
        let has_numbers = |column: &Column| column.values.iter().any(|value| !value.is_nan());
        let no_numbers = !self.columns.iter().any(has_numbers);
        let mut removed = Vec::new();
        for (at, (column, text)) in self.columns.iter().zip(texts).enumerate() {
            let Some((number, cell)) = text else { continue };
            let name = quoted(&column.name);
            if no_numbers || has_numbers(column) {
                return Err(Failure::failed(
                    format!("line {number}: {} in column {name} is not a number", quoted(cell)),
                    "write a number without a unit, or leave the cell empty",
                ));
            }
            let why = date_time(cell)
                .map_or("it has no numbers", |_| "times are read from the first column");
            notes.push(format!("column {name} left out: {why}."));
            removed.push((at, column.name.clone()));
        }
        if no_numbers {
            return Err(Failure::failed("the file has times, but no values", FORMAT));
        }
        let mut texts = texts.iter();
        self.columns.retain(|_| texts.next().is_some_and(Option::is_none));
        Ok(removed)
    }

    /// Converts milliseconds, microseconds or nanoseconds to seconds. They are detected as times
    /// that, read as seconds, would lie after the year 5000.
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
    use biplane_files::decode;
    use biplane_sim::rng::{Rng, Stream};

    use super::*;

    fn rows(bytes: &[u8]) -> Result<Vec<(f64, f64)>, String> {
        let table =
            read(&plain(&decode(bytes).map_err(|error| error.to_string())?), &mut Vec::new())
                .map_err(|failure| failure.what)?;
        let rows = table.seconds.iter().copied().zip(table.columns[0].values.iter().copied());
        Ok(rows.filter(|(_, value)| !value.is_nan()).collect())
    }

    #[test]
    fn table_is_parsed_in_common_encodings_and_separators() {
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
            assert_eq!(rows(text), Ok(vec![(0.0, 1.5), (60.0, -2_000.0)]), "{text:?}");
        }
        assert_eq!(rows(b"1700000000500,1"), Ok(vec![(1_700_000_000.5, 1.0)]));
    }

    #[test]
    fn parse_errors_name_the_offending_line() {
        for (text, why) in [
            ("", "no rows"),
            ("t,v\n01/02/2024,1", "line 2: the date `01/02/2024`"),
            ("t,v\nnoon,1", "line 2 is `noon,1`"),
            ("0,1\nnoon,2", "line 2: `noon` is not a time"),
            ("0,1\n\n60,12 ms", "line 3: `12 ms` in column `value`"),
            ("t,v\n0,1,5", "line 2 has 3 cells"),
            ("0\t1,234", "line 1: the comma in `1,234`"),
            ("0,NaN", "no values"),
        ] {
            let output = rows(text.as_bytes()).unwrap_err();
            assert!(output.contains(why), "{text}: {output}");
        }
    }

    #[test]
    fn table_over_the_cell_limit_is_rejected() {
        let text = "t".to_owned() + &",v".repeat(MAX_CELLS / 1_000) + &"\n0,1".repeat(1_000);
        assert!(rows(text.as_bytes()).unwrap_err().contains("more than 20000000 cells"));
    }

    #[test]
    fn random_text_yields_a_consistent_table_or_an_error() {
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
        let mut rng = Rng::stream(1, Stream::Requests);
        let mut accepted = 0;
        for _ in 0..5_000 {
            let text: String = (0..rng.between(1, 14)).map(|_| *rng.pick(&parts)).collect();
            let Ok(table) = read(&plain(&text), &mut Vec::new()) else { continue };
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
