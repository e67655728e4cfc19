//! Formats times, numbers and names for the output of a backtest.

use std::time::Duration;

use biplane_model::legible::{one_line, wrapped};
use biplane_model::{WallTime, spoken_span};
use serde::{Serialize, Serializer};

use super::scale::rounded;

/// Maximum number of characters of a cell or name that a backtest quotes in a message.
const QUOTED_CHARS: usize = 40;

/// A time in seconds, on the history's own time axis. Serialised as an integer where possible.
#[derive(Clone, Copy, Debug, PartialEq, PartialOrd)]
pub(super) struct Second(pub(super) f64);

impl Serialize for Second {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.0.fract() == 0.0 && self.0.abs() < 1e15 {
            serializer.serialize_i64(self.0 as i64)
        } else {
            serializer.serialize_f64(self.0)
        }
    }
}

impl Second {
    /// Formats the time as a UTC date if it lies between the years 1980 and 5000, otherwise as
    /// elapsed seconds.
    pub(super) fn text(self) -> String {
        if (3.2e8..9.5e10).contains(&self.0) {
            format!("{:.19}Z", WallTime((self.0 * 1_000.0) as u64).to_string())
        } else if self.0.abs() < 1e15 {
            format!("second {}", self.0)
        } else {
            format!("second {:e}", self.0)
        }
    }

    /// Formats the duration from this time to `later`.
    pub(super) fn until(self, later: Self) -> String {
        spoken_span(Duration::from_secs((later.0 - self.0).round() as u64))
    }
}

/// Formats a number to four significant digits, with an exponent if it is very large or small.
pub(super) fn number(value: f64) -> String {
    let value = rounded(value, 4);
    if value == 0.0 || (1e-3..1e9).contains(&value.abs()) {
        value.to_string()
    } else {
        format!("{value:e}")
    }
}

/// Formats a count with its noun: `1 row`, `2 rows`.
pub(super) fn count(how_many: usize, noun: &str) -> String {
    format!("{how_many} {noun}{}", if how_many == 1 { "" } else { "s" })
}

/// Truncates a text from the input and wraps it in backquotes.
pub fn quoted(text: &str) -> String {
    let shown: String = text.chars().take(QUOTED_CHARS).collect();
    format!("`{}{}`", one_line(&shown), if shown.len() < text.len() { "…" } else { "" })
}

/// Wraps a sentence to the width of a terminal.
pub fn paragraph(text: &str) -> String {
    wrapped(&one_line(text), "  ")
}

/// Wraps a sentence as an indented detail below a paragraph.
pub(super) fn detail(text: &str) -> String {
    let lines = wrapped(&format!("·· {}", one_line(text)), "   ");
    lines.replacen("··", "  ", 1)
}
