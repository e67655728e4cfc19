//! Renders the report for auditors as text, Markdown or HTML.

use std::collections::BTreeMap;

use biplane_model::{GroupName, WallTime};

use super::super::write::escape_markdown;
use super::super::{Format, months};
use super::{GroupReport, Report};
use crate::output::page;
use crate::output::render::{listed, millis, printable, wrapped, yes_no};
use crate::output::show::database::loss;

const SCOPE: &str = "This report repeats what Biplane has recorded. It does not show compliance with any law, standard or contract.";
const NEVER: &str =
    "No drill destroys a site, restores a backup, or tests people and their procedures.";

struct Document {
    format: Format,
    text: String,
}

impl Document {
    fn escaped(&self, words: &str) -> String {
        match self.format {
            Format::Html => page::text(words),
            Format::Md => escape_markdown(words),
            Format::Text | Format::Json => printable(words),
        }
    }

    fn heading(&mut self, level: usize, words: &str) {
        let words = self.escaped(words);
        self.text += &match self.format {
            Format::Html => format!("<h{level}>{words}</h{level}>\n"),
            Format::Md => format!("{} {words}\n\n", "#".repeat(level)),
            Format::Text | Format::Json => {
                format!("{words}\n{}\n", "-".repeat(words.chars().count()))
            }
        };
    }

    fn paragraph(&mut self, words: &str) {
        let words = self.escaped(words);
        self.text += &match self.format {
            Format::Html => format!("<p>{words}</p>\n"),
            _ => wrapped(&words, "") + "\n",
        };
    }

    /// Writes the items, or else the sentence `none`.
    fn list(&mut self, items: impl Iterator<Item = String>, none: &str) {
        let items: Vec<_> = items.map(|it| self.escaped(&it)).collect();
        if items.is_empty() {
            return self.paragraph(none);
        }
        self.text += &match self.format {
            Format::Html => format!("<ul>\n<li>{}</li>\n</ul>\n", items.join("</li>\n<li>")),
            _ => {
                items.iter().map(|it| wrapped(&format!("- {it}"), "  ")).collect::<String>() + "\n"
            }
        };
    }

    /// The cells must be names and numbers, which need no escaping in Markdown.
    fn table<const N: usize>(
        &mut self,
        head: [&str; N],
        rows: impl Iterator<Item = [String; N]>,
        none: &str,
    ) {
        let mut rows = rows.peekable();
        if rows.peek().is_none() {
            return self.paragraph(none);
        }
        self.text += &(months::table(head, rows, self.format) + "\n");
    }
}

fn date(at: WallTime) -> String {
    at.to_string().chars().take("YYYY-MM-DD".len()).collect()
}

/// Returns each text once, after the groups that it applies to.
fn by_text(
    report: &Report<'_>,
    texts: impl Fn(&GroupReport<'_>) -> Vec<String>,
) -> impl Iterator<Item = String> {
    let mut all: BTreeMap<String, Vec<&GroupName>> = BTreeMap::new();
    for (name, group) in &report.groups {
        texts(group).into_iter().for_each(|text| all.entry(text).or_default().push(name));
    }
    all.into_iter().map(|(text, groups)| format!("{}: {text}", listed(groups)))
}

pub(super) fn document(report: &Report<'_>, format: Format) -> String {
    let mut it = Document { format, text: String::new() };
    let title = format!("Failover report of {}", report.cluster);
    it.heading(1, &title);
    let from = report.period.from.map_or_else(|| "the oldest record".to_owned(), date);
    let until =
        report.period.until.map_or_else(|| date(biplane_runtime::clock::Clock.wall()), date);
    it.paragraph(&format!(
        "From {from} to {until}, in UTC, for the groups {}. {SCOPE}",
        listed(report.groups.keys())
    ));
    for (kind, since) in &report.complete_since {
        it.paragraph(&format!(
            "The records of {kind} before {} are no longer stored.",
            date(*since)
        ));
    }
    it.heading(2, "Goals today");
    let of_groups =
        by_text(report, |it| Vec::from_iter(it.max_loss.map(|it| format!("max_loss is {it}"))));
    it.list(
        report
            .goals_ms
            .iter()
            .map(|(goal, ms)| format!("{goal} within {}", millis(*ms)))
            .chain(of_groups),
        "",
    );
    outages(&mut it, report);
    drills(&mut it, report);
    it.heading(2, "Open findings today");
    it.list(
        by_text(report, |it| it.open_findings.iter().map(ToString::to_string).collect()),
        "None.",
    );
    it.heading(2, "Not tested");
    let kinds = |it: &GroupReport<'_>| {
        let kinds = (!it.not_tested.is_empty()).then(|| {
            format!("no drill of these kinds passed in the period: {}", listed(&it.not_tested))
        });
        kinds.into_iter().chain(it.unproven.iter().map(ToString::to_string)).collect()
    };
    it.list(by_text(report, kinds), "Each kind of drill has passed for each group.");
    it.paragraph(NEVER);
    if format == Format::Html { page::page(&title, &it.text) } else { it.text }
}

fn outages(it: &mut Document, report: &Report<'_>) {
    it.heading(2, "Outages");
    let rows = report.outages.iter().map(|it| {
        [
            it.id.to_string(),
            it.group.to_string(),
            date(it.detected),
            it.recovery_ms.map_or_else(|| "none".to_owned(), millis),
            it.in_time.map(yes_no).unwrap_or_default().to_owned(),
            it.failed_requests.map_or_else(|| "not counted".to_owned(), |count| count.to_string()),
        ]
    });
    it.table(
        ["OUTAGE", "GROUP", "DAY", "RECOVERY", "IN TIME", "FAILED REQUESTS"],
        rows,
        "None is on record.",
    );
    for outage in &report.outages {
        outage
            .loss
            .inspect(|data| it.paragraph(&format!("Lost in {}: {}.", outage.id, loss(data))));
    }
}

fn drills(it: &mut Document, report: &Report<'_>) {
    it.heading(2, "Drills");
    let counts = || {
        report.groups.iter().flat_map(|(name, group)| group.drills.iter().map(move |it| (name, it)))
    };
    let rows = counts().map(|(group, (kind, it))| {
        let longest = it.longest_recovery_ms.map(millis).unwrap_or_default();
        [
            group.to_string(),
            (*kind).to_owned(),
            it.passed.to_string(),
            it.not_passed.to_string(),
            longest,
        ]
    });
    it.table(
        ["GROUP", "KIND", "PASSED", "NOT PASSED", "LONGEST RECOVERY"],
        rows,
        "None is on record.",
    );
    for (group, (kind, count)) in counts() {
        count.largest_loss.inspect(|data| {
            it.paragraph(&format!(
                "The largest loss of {group} in a drill of the kind {kind}: {}.",
                loss(data)
            ))
        });
    }
    it.heading(2, "Drills of a whole plane");
    let drills = report.site_drills.iter();
    let drills = drills.map(|it| {
        let networks = listed(it.extent.iter().flat_map(|it| &it.networks));
        let pages = it.pages.keys().map(|group| it.tested(group).count()).sum::<usize>();
        let scope = [
            ("Groups", listed(&it.groups)),
            ("Cut off", networks),
            (
                "Pages tested",
                if pages > 0 && it.findings.is_empty() { pages.to_string() } else { String::new() },
            ),
            ("Not tested", it.not_tested.join("; ")),
        ];
        let scope = scope.iter().filter(|(_, text)| !text.is_empty());
        let scope: String = scope.map(|(label, text)| format!(". {label}: {text}")).collect();
        format!(
            "{}, {} drill {} {}: {}{scope}",
            date(it.began.wall),
            it.kind,
            it.id,
            it.result(),
            it.why
        )
    });
    it.list(drills, "None is on record.");
}
