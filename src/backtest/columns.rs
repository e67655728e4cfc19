//! Interprets the columns of a table as independent time series or as services on two planes.

use std::collections::BTreeMap;

use super::History;
use super::failure::Failure;
use super::planes::{Figure, Planes};
use super::signals::{LEARNING_SECONDS, Series, span};
use super::table::{Column, Table};
use super::words::quoted;

/// The quantity that a column holds in a table of two planes.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Unit {
    /// Latency, with the number of microseconds per unit.
    Latency(f64),
    Failed,
    Requests,
}

/// Splits a column name such as `cart.east.us` into service, plane and unit.
fn parts(name: &str) -> Option<(&str, &str, Unit)> {
    let mut parts = name.rsplitn(3, '.').map(str::trim);
    let unit = match parts.next()?.to_lowercase().as_str() {
        "us" | "µs" => Unit::Latency(1.0),
        "ms" => Unit::Latency(1e3),
        "s" => Unit::Latency(1e6),
        "failed" => Unit::Failed,
        "requests" => Unit::Requests,
        _ => return None,
    };
    let plane = parts.next()?;
    Some((parts.next()?, plane, unit))
}

/// Returns a note if two columns, such as `cart_east_ms` and `cart_west_ms`, seem meant for the
/// plane comparison but use the wrong separator.
fn misspelled(columns: &[Column]) -> Option<String> {
    let mut planes = BTreeMap::new();
    columns.iter().find_map(|Column { name, .. }| {
        let mut words: Vec<&str> = name.rsplitn(3, ['_', '-', ' ', '.', '/', ':']).collect();
        words.reverse();
        let dotted = words.join(".");
        let (service, plane, _) = parts(&dotted)?;
        let other = planes.insert(service.to_owned(), plane.to_owned())?;
        (other != plane).then(|| {
            format!(
                "no planes were compared: each column was read as a signal. To compare planes, write {} as {}.",
                quoted(name),
                quoted(&dotted)
            )
        })
    })
}

/// Converts a table into a history. `requests` is the default where a `requests` column is missing.
pub(super) fn history(
    table: Table,
    requests: u64,
    notes: &mut Vec<String>,
) -> Result<History, Failure> {
    let Table { seconds, dated, columns, labels } = table;
    let points = |values: &[f64]| seconds.iter().copied().zip(values.iter().copied()).collect();
    if columns.iter().filter(|column| parts(&column.name).is_some()).count() < 2 {
        if let Some(note) = misspelled(&columns) {
            notes.push(note);
        } else if !dated && span(seconds.iter().copied()) < LEARNING_SECONDS {
            notes.push(
                "the first column was read as elapsed time. If it holds dates, such as 20260131 or a spreadsheet's 46053, write them as 2026-01-31."
                    .to_owned(),
            );
        }
        let series = |Column { name, values }| Series { name, points: points(&values) };
        return Ok(History::Signals(columns.into_iter().map(series).collect(), labels));
    }
    let mut figures = BTreeMap::new();
    let mut rates = Vec::new();
    // The highest failure count of any row is a lower bound for the number of requests.
    let failed =
        columns.iter().filter(|column| matches!(parts(&column.name), Some((_, _, Unit::Failed))));
    let requests = failed
        .flat_map(|column| &column.values)
        .fold(requests as f64, |most, failed| most.max(*failed));
    for Column { name, values } in &columns {
        let Some((service, plane, unit)) = parts(name) else {
            if name.eq_ignore_ascii_case("rate") {
                rates = points(values);
            } else if values.iter().any(|value| !value.is_nan()) {
                notes.push(format!(
                    "column {} left out: its name is not SERVICE.PLANE.UNIT.",
                    quoted(name)
                ));
            }
            continue;
        };
        let (figure, values) = match unit {
            Unit::Latency(micros) => {
                (Figure::Micros, values.iter().map(|value| value * micros).collect())
            }
            Unit::Failed => (Figure::Failed, values.clone()),
            Unit::Requests => (Figure::Requests, values.clone()),
        };
        if figures.insert((service.to_owned(), plane.to_owned(), figure), points(&values)).is_some()
        {
            return Err(Failure::failed(
                format!("column {} repeats another one", quoted(name)),
                "remove one of them",
            ));
        }
    }
    Planes::new(figures, rates, requests).map(History::Planes)
}
