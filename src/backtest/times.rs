//! Recognises the time column of a table, and builds the errors for unusable times.

use super::cells::date_time;
use super::failure::Failure;
use super::words::quoted;

/// Parses a date and a time of day from the first two cells.
pub(super) fn of_two_cells(cells: &[&str]) -> Option<f64> {
    let [date, clock, ..] = cells else { return None };
    (date.len() == 10 && clock.contains(':')).then(|| date_time(&format!("{date} {clock}")))?
}

/// Returns whether `name` is a common header for a time column.
pub(super) fn is_name(name: &str) -> bool {
    const NAMES: [&str; 6] = ["time", "timestamp", "date", "datetime", "second", "seconds"];
    NAMES.iter().any(|known| name.trim_matches(['_', '@']).eq_ignore_ascii_case(known))
}

/// Builds the error for a table whose times are not in the first column. `column` is zero-based.
pub(super) fn misplaced(column: usize) -> Failure {
    Failure::failed(
        format!("the times are in column {}, not in the first", column + 1),
        "move them to the first column; in pandas, export with index=False",
    )
}

/// Returns an error if the line begins with an ambiguous date such as `3/1/2026`.
pub(super) fn unclear_date(number: usize, line: &str) -> Option<Failure> {
    let line = line.trim_start_matches([' ', '"']);
    let date = line.split(|c: char| !c.is_ascii_digit() && !"/.-".contains(c)).next()?;
    let lengths: Vec<usize> = date.split(['/', '.', '-']).map(str::len).collect();
    (matches!(lengths[..], [1 | 2, 1 | 2, 2 | 4]) && date_time(date).is_none()).then(|| {
        Failure::failed(
            format!("line {number}: the date {} may begin with the day or the month", quoted(date)),
            "write dates with the year first, such as 2026-01-31 12:00",
        )
    })
}
