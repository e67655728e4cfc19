//! The detection rules over a user's own history (F8).
//!
//! `table` reads a history; `signals`, `planes` and `incidents` each apply one rule of the kernel to it.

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
    /// Series that are judged one by one.
    Signals(Vec<Series>, Labels),
    /// Two planes that are compared.
    Planes(Planes),
}

/// How planes are compared.
#[derive(Clone, Copy, Debug)]
pub struct Options<'a> {
    /// Each caller, and the services that it calls.
    pub calls: &'a [(String, Vec<String>)],
    /// Windows to learn before the first report.
    pub learn: u32,
    /// Requests in a row of a table that does not count them.
    pub requests: u64,
}

/// The result, with the field `kind` in JSON.
#[derive(Debug, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Report {
    /// Unusual values.
    Values(signals::Report),
    /// Times when one plane was worse.
    Planes(planes::Report),
    /// The likely culprits of incidents.
    Incidents(incidents::Report),
}

impl Report {
    /// For people.
    pub fn text(&self) -> String {
        match self {
            Self::Values(report) => report.text(),
            Self::Planes(report) => report.text(),
            Self::Incidents(report) => report.text(),
        }
    }
}

/// Judges the content of a file. Assumptions and skipped input are added to `notes`.
///
/// # Errors
/// If the file is no history, or as [`judge`].
pub fn judge_file(
    bytes: Vec<u8>,
    options: Options<'_>,
    notes: &mut Vec<String>,
) -> Result<Report, Failure> {
    let text = table::decode(&bytes);
    drop(bytes);
    if text.trim_start().starts_with('{') {
        return incidents::rank(&text).map(Report::Incidents);
    }
    let table = table::read(&text, notes)?;
    judge(columns::history(table, options.requests, notes)?, options, notes)
}

/// Judges a history. Assumptions are added to `notes`.
///
/// # Errors
/// If `calls` names a service that the history does not have.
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
