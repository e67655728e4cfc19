//! Renders the monthly report as text, Markdown or HTML.
//!
//! The goals are target times from a fault until it is detected, until it is located, and until
//! users have recovered.

use std::fmt::Write as _;

use super::Format;
use super::incident::Month;
use crate::output::page;
use crate::output::render::{millis, wrapped};
use crate::output::table::Table;

const COUNTS: [&str; 6] =
    ["MONTH", "OUTAGES", "DETECTED IN TIME", "LOCATED IN TIME", "RECOVERED IN TIME", "LONGEST"];
const MINUTES: [&str; 3] = ["MONTH", "MINUTES WITH FAILOVER", "MINUTES WITHOUT FAILOVER"];
const NOTE: &str = "Outage minutes are summed over all groups. Without failover, each group would have stayed on the plane that \
                    failed until it was healthy again.";

/// Renders each month's outages: how many met the goals, and their minutes with and without
/// failover.
pub(super) fn write(months: &[Month], format: Format) -> String {
    if months.is_empty() {
        return "no stored outages\n".to_owned();
    }
    let counts = months.iter().map(|month| {
        let counts =
            [month.outages, month.detected_in_time, month.located_in_time, month.recovered_in_time];
        let [outages, detected, located, recovered] = counts.map(|count| count.to_string());
        let longest = month.longest_ms.map(millis).unwrap_or_default();
        [month.month.clone(), outages, detected, located, recovered, longest]
    });
    let mut text = table(COUNTS, counts, format);
    if months.iter().any(|month| month.with_failover_ms.is_some()) {
        let rows = months.iter().map(|month| {
            [
                month.month.clone(),
                minutes(month.with_failover_ms),
                minutes(month.without_failover_ms),
            ]
        });
        let note =
            if format == Format::Html { format!("<p>{NOTE}</p>\n") } else { wrapped(NOTE, "") };
        let _ = write!(text, "\n{}\n{note}", table(MINUTES, rows, format));
    }
    if format == Format::Html {
        page::page("Outages", &format!("<h1>Outages</h1>\n{text}"))
    } else {
        text
    }
}

/// Formats minutes with one decimal place, rounded up so that no outage shows as 0.
fn minutes(ms: Option<u64>) -> String {
    let tenths = ms.map(|ms| ms.div_ceil(6_000));
    tenths.map_or_else(
        || "not counted".to_owned(),
        |tenths| format!("{}.{}", tenths / 10, tenths % 10),
    )
}

pub(super) fn table<const N: usize>(
    head: [&str; N],
    rows: impl Iterator<Item = [String; N]>,
    format: Format,
) -> String {
    if format == Format::Text {
        let mut table = Table::new(&head);
        rows.for_each(|row| table.row(row));
        return table.render();
    }
    let head = head.map(str::to_lowercase);
    if format == Format::Html {
        let cells = |cells: &[String], tag: &str| {
            let cells = cells.iter().map(|cell| format!("<{tag}>{}</{tag}>", page::text(cell)));
            format!("<tr>{}</tr>\n", cells.collect::<String>())
        };
        let rows: String = rows.map(|row| cells(&row, "td")).collect();
        return format!("<table>\n{}{rows}</table>\n", cells(&head, "th"));
    }
    let mut text = format!("| {} |\n|{}\n", head.join(" | "), "---|".repeat(N));
    rows.for_each(|row| {
        let _ = writeln!(text, "| {} |", row.join(" | "));
    });
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outage_minutes_appear_in_every_format_if_counted() {
        let old = Month { month: "2026-11".to_owned(), outages: 1, ..Month::default() };
        let with_failover_ms = Some(4_200);
        let without_failover_ms = Some(2_550_000);
        let new =
            Month { month: "2026-12".to_owned(), with_failover_ms, without_failover_ms, ..old };
        let months = [new, old];
        for (format, row) in [
            (Format::Text, "2026-12  0.1                    42.5\n"),
            (Format::Md, "| 2026-12 | 0.1 | 42.5 |\n| 2026-11 | not counted | not counted |"),
            (Format::Html, "<tr><td>2026-12</td><td>0.1</td><td>42.5</td></tr>"),
        ] {
            assert!(write(&months, format).contains(row), "{}", write(&months, format));
            assert!(!write(&months[1..], format).to_lowercase().contains("failover"));
        }
    }
}
