//! Renders a reason, an explanation that is stored as a kind with named fields, as text. The
//! catalogue has the templates of each kind.
//!
//! `{name}` inserts a field, and `{name:style}` formats it. A part in `[brackets]` is omitted if a
//! field in it is empty.

use std::fmt;
use std::time::Duration;

use super::catalogue::{self, Entry};
use super::value::{DETAIL, Reason, Value};
use crate::mutants;
use crate::{WallTime, lag_in_words, span_words, spoken_span};

/// Selects one of the two templates of a catalogue entry.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Template {
    Legacy,
    Wording,
}

impl Template {
    const fn of(self, entry: &Entry) -> &'static str {
        match self {
            Self::Legacy => entry.legacy,
            Self::Wording => entry.wording,
        }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&render(self, Template::Wording))
    }
}

impl Reason {
    /// Returns the legacy sentence: the fixed text that rulesets below 9 store for this reason.
    /// Unlike the `Display` output, it is the same in every version.
    pub fn legacy(&self) -> String {
        render(self, Template::Legacy)
    }

    /// Renders `reasons` and joins them with `separator`.
    pub fn join(reasons: &[Self], separator: &str) -> String {
        reasons.iter().map(Self::to_string).collect::<Vec<_>>().join(separator)
    }
}

fn render(reason: &Reason, template: Template) -> String {
    let mut out = String::new();
    write(&mut out, reason, "", template);
    out
}

fn write(out: &mut String, reason: &Reason, style: &str, template: Template) {
    match &reason.0 {
        // These two states of a switchover call for the same action, so people get one word.
        Value::Text(state) if style == "ending" && matches!(&**state, "undone" | "overtaken") => {
            out.push_str("cancelled")
        }
        Value::Text(text) => out.push_str(text),
        Value::Number(number) => {
            out.push_str(&styled(*number, style).unwrap_or_else(|| number.to_string()))
        }
        Value::List(items) => {
            for (place, item) in items.iter().enumerate() {
                if place > 0 {
                    out.push_str(if style == "clauses" { "; " } else { ", " });
                }
                write(out, item, style, template);
            }
        }
        Value::Kind(node) => {
            if let Some(entry) = catalogue::find(&node.kind) {
                fill(out, template.of(entry), reason, template);
                if let Some(detail) = reason.field(DETAIL) {
                    out.push_str("; ");
                    write(out, detail, "clauses", template);
                }
                return;
            }
            // The kind is unknown, so a newer version wrote it. Show its name and fields.
            out.push_str(&node.kind.replace('_', " "));
            for (name, value) in &node.fields {
                out.extend([" (", name, ": "]);
                write(out, value, "", template);
                out.push(')');
            }
        }
    }
}

fn fill(out: &mut String, text: &str, reason: &Reason, template: Template) {
    // Brackets and braces do not nest, so every second piece is inside a pair.
    for (place, part) in text.split(['[', ']']).enumerate() {
        let start = out.len();
        let optional = place % 2 == 1;
        for (place, piece) in part.split(['{', '}']).enumerate() {
            if place % 2 == 0 {
                if template == Template::Wording && mutants::is_reworded() {
                    out.push_str(&piece.to_uppercase().replace(' ', "_"));
                } else {
                    out.push_str(piece);
                }
                continue;
            }
            let (name, style) = piece.split_once(':').unwrap_or((piece, ""));
            if let Some(value) = reason.field(name) {
                write(out, value, style, template);
            } else if optional {
                out.truncate(start);
                break;
            }
        }
    }
}

/// Formats `number` in `style`, or returns `None` for an unknown style. Legacy sentences depend on
/// the styles, so never change an existing style; add a new one instead.
pub(super) fn styled(number: u64, style: &str) -> Option<String> {
    let span = Duration::from_millis(number);
    Some(match (style, number) {
        ("time", _) => WallTime(number).to_string(),
        ("span", _) => span_words(span),
        ("spoken", _) => spoken_span(span),
        ("exact", _) => format!("{span:?}"),
        ("lag", _) => lag_in_words(number.into()),
        ("left", 0..10_000) => format!("{number} ms"),
        ("left", 10_000..600_000) => format!("{} s", number.div_ceil(1_000)),
        ("left", _) => format!("{} min", number.div_ceil(60_000)),
        ("micros", 0..10_000) => format!("{}.{} ms", number / 1_000, number / 100 % 10),
        ("micros", _) => format!("{} ms", number / 1_000),
        ("tenths", _) => format!("{}.{}", number / 10, number % 10),
        ("milli", 0..10_000) => format!("{}.{}", number / 1_000, number / 100 % 10),
        ("milli", _) => (number / 1_000).to_string(),
        ("ppm", _) => format!("{}.{} %", number / 10_000, number / 1_000 % 10),
        ("is", 1) => "is".to_owned(),
        ("is", _) => "are".to_owned(),
        ("has", 1) => "has".to_owned(),
        ("has", _) => "have".to_owned(),
        ("waits", 1) => "waits".to_owned(),
        ("waits", _) => "wait".to_owned(),
        _ => return None,
    })
}
