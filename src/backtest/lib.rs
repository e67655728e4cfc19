//! Runs Biplane's detection rules over a user's own metric history, to show what they would have
//! reported.
//!
//! `table` parses a history. `signals`, `planes` and `incidents` each apply one rule of the kernel
//! to it.

#![allow(clippy::float_arithmetic, reason = "histories hold measured values")]

mod cells;
mod columns;
mod coverage;
mod failure;
mod incidents;
mod planes;
mod scale;
mod signals;
mod table;
mod times;
mod words;

use serde::Serialize;

pub use cells::date_time;
pub use failure::Failure;
pub use planes::{Figure, Figures, Planes, Points};
pub use signals::{Labels, Series};
pub use words::{paragraph, quoted};

/// The data read from a file or from Prometheus.
#[derive(Debug)]
pub enum History {
    /// Independent series, each checked for unusual values.
    Signals(Vec<Series>, Labels),
    /// Measurements of two planes, to be compared with each other.
    Planes(Planes),
}

/// Options for the plane comparison.
#[derive(Clone, Copy, Debug)]
pub struct Options<'a> {
    /// The call graph: each caller with the services that it calls.
    pub calls: &'a [(String, Vec<String>)],
    /// Number of windows (sampling intervals of the history) to learn from before the first report.
    pub learn: u32,
    /// Number of requests assumed per row if the table has no `requests` column.
    pub requests: u64,
}

/// The result of a backtest. In JSON, the field `kind` names the variant.
#[derive(Debug, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Report {
    /// Unusual values in single series.
    Values(signals::Report),
    /// Periods in which one plane, or both, performed worse than usual.
    Planes(planes::Report),
    /// The services that most likely caused past incidents.
    Incidents(incidents::Report),
}

impl Report {
    /// Renders the report as human-readable text.
    pub fn text(&self) -> String {
        match self {
            Self::Values(report) => report.text(),
            Self::Planes(report) => report.text(),
            Self::Incidents(report) => report.text(),
        }
    }
}

/// Runs a backtest on the content of a file. Assumptions and skipped input are added to `notes`.
///
/// # Errors
/// Fails if the file cannot be parsed as a history, or if [`judge`] fails.
pub fn judge_file(
    mut text: String,
    options: Options<'_>,
    notes: &mut Vec<String>,
) -> Result<Report, Failure> {
    text = table::plain(&text);
    if text.trim_start().starts_with('{') {
        return incidents::rank(&text).map(Report::Incidents);
    }
    let table = table::read(&text, notes)?;
    judge(columns::history(table, options.requests, notes)?, options, notes)
}

/// Runs a backtest on a parsed history. Assumptions are added to `notes`.
///
/// # Errors
/// Fails if `options.calls` names a service that is not in the history.
pub fn judge(
    history: History,
    options: Options<'_>,
    notes: &mut Vec<String>,
) -> Result<Report, Failure> {
    Ok(match history {
        History::Signals(series, labels) => Report::Values(signals::judge(series, &labels, notes)),
        History::Planes(planes) => {
            let calls = planes.calls(options.calls)?;
            Report::Planes(planes.compare(&calls, options.learn, notes))
        }
    })
}
