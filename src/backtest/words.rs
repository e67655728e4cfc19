//! Times, numbers and names in the output of a backtest.

use std::time::Duration;

use biplane_kernel::domain::legible::{one_line, wrapped};
use biplane_kernel::domain::{WallTime, spoken_span};
use serde::{Serialize, Serializer};

use super::scale::rounded;

/// Characters of a cell or a name that a message shows.
const QUOTED_CHARS: usize = 40;

/// A time in seconds, as the history counts them. In JSON it is a whole number where it can be.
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
    /// A date and time in UTC if it lies between 1980 and 5000; otherwise the number, which then counts from some start.
    pub(super) fn text(self) -> String {
        if (3.2e8..9.5e10).contains(&self.0) {
            format!("{:.19}Z", WallTime((self.0 * 1_000.0) as u64).to_string())
        } else if self.0.abs() < 1e15 {
            format!("second {}", self.0)
        } else {
            format!("second {:e}", self.0)
        }
    }

    /// The time from this second until a later one.
    pub(super) fn until(self, later: Self) -> String {
        spoken_span(Duration::from_secs((later.0 - self.0).round() as u64))
    }
}

/// A number to four digits, with an exponent if it is huge or tiny.
pub(super) fn number(value: f64) -> String {
    let value = rounded(value, 4);
    if value == 0.0 || (1e-3..1e9).contains(&value.abs()) {
        value.to_string()
    } else {
        format!("{value:e}")
    }
}

/// `1 row`, `2 rows`.
pub(super) fn count(how_many: usize, noun: &str) -> String {
    format!("{how_many} {noun}{}", if how_many == 1 { "" } else { "s" })
}

/// The beginning of a text from the input, in backquotes.
pub fn quoted(text: &str) -> String {
    let shown: String = text.chars().take(QUOTED_CHARS).collect();
    format!("`{}{}`", one_line(&shown), if shown.len() < text.len() { "…" } else { "" })
}

/// A sentence in lines that fit a terminal.
pub fn paragraph(text: &str) -> String {
    wrapped(&one_line(text), "  ")
}

/// A sentence below another one.
pub(super) fn detail(text: &str) -> String {
    let lines = wrapped(&format!("·· {}", one_line(text)), "   ");
    lines.replacen("··", "  ", 1)
}
