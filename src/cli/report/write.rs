//! Renders an incident report as text, Markdown or HTML.

use std::fmt::Write as _;

use super::incident::{FailedService, Incident, Stage, format_utc};
use crate::inspect::trouble::{self, Trouble};
use crate::output::page;
use crate::output::render::{millis, printable};
use crate::output::table::Table;

/// Formats whether a stage of the incident, such as detection, was reached within its target time.
fn judged(stage: &Stage) -> String {
    match (stage.goal_ms, stage.in_time) {
        (Some(goal), Some(true)) => format!("in time ({})", millis(goal)),
        (Some(goal), _) => format!("too late ({})", millis(goal)),
        (None, _) => String::new(),
    }
}

fn title(incident: &Incident) -> String {
    let what = if incident.outage { "Outage" } else { "Switchover" };
    let id = incident.outage_id.map_or_else(|| incident.switchover.clone(), |id| id.to_string());
    format!("{what} of {}: {id}", incident.group)
}

fn words(located: &FailedService) -> String {
    let FailedService { service, plane, seen_by } = located;
    format!("{service} failed its checks on {plane}, as seen by {}", seen_by.join(", "))
}

/// Renders the report for a terminal.
pub(super) fn text(incident: &Incident) -> String {
    let mut text = trouble::text(&incident.now);
    let _ = write!(text, "{}\n\n", printable(&title(incident)));
    for sentence in &incident.summary {
        let _ = writeln!(text, "{}", printable(sentence));
    }
    let mut table = Table::new(&["STAGE", "AFTER", "AT", "GOAL"]);
    for stage in &incident.stages {
        table.row([
            stage.stage.to_owned(),
            millis(stage.after_ms),
            stage.at.to_string(),
            judged(stage),
        ]);
    }
    if !table.is_empty() {
        let _ = write!(text, "\n{}", table.render());
        if incident.outage {
            text += "AFTER counts from the earliest time at which the fault can have begun.\n";
        }
    }
    for located in &incident.located {
        let _ = writeln!(text, "{}", printable(&words(located)));
    }
    text
}

/// Escapes a text for Markdown. Commands and names in backticks stay code.
pub(super) fn escape_markdown(words: &str) -> String {
    let words = printable(words);
    let mut text = String::new();
    let mut rest = words.chars();
    while let Some(c) = rest.next() {
        // Code must not end a table's cell, or be markup where a renderer pairs backticks otherwise.
        if c == '`'
            && let Some((code, after)) = rest.as_str().split_once('`')
            && !code.is_empty()
            && !code.contains(['|', '<', '(', '\\'])
        {
            text.extend(["`", code, "`"]);
            rest = after.chars();
            continue;
        }
        if "\\`*_{}[]<>#+!|~".contains(c) {
            text.push('\\');
        }
        text.push(c);
    }
    text
}

/// Renders the current problems, which precede the report.
pub(super) fn now_as_markdown(now: &[Trouble]) -> String {
    let mut text = String::new();
    for sentence in trouble::sentences(now) {
        let _ = writeln!(text, "{}", escape_markdown(&sentence));
    }
    if text.is_empty() { text } else { format!("# Now\n\n{text}\n") }
}

fn now_as_html(now: &[Trouble]) -> String {
    let mut text = String::new();
    for sentence in trouble::sentences(now) {
        let _ = writeln!(text, "{}", page::text(&sentence));
    }
    if text.is_empty() { text } else { format!("<h1>Now</h1>\n<p>{text}</p>\n") }
}

/// Renders the current problems as an HTML page of their own.
pub(super) fn now_as_page(now: &[Trouble]) -> String {
    page::page("Now", &now_as_html(now))
}

/// Renders the report as Markdown, for a ticket or a wiki.
pub(super) fn markdown(incident: &Incident) -> String {
    let mut text = now_as_markdown(&incident.now);
    let _ = write!(text, "# {}\n\n", escape_markdown(&title(incident)));
    for sentence in &incident.summary {
        let _ = writeln!(text, "{}", escape_markdown(sentence));
    }
    if !incident.stages.is_empty() {
        text.push_str("\n| stage | after | at | goal |\n|---|---|---|---|\n");
    }
    for stage in &incident.stages {
        let after = millis(stage.after_ms);
        let at = format_utc(stage.at);
        let _ = writeln!(text, "| {} | {after} | {at} | {} |", stage.stage, judged(stage));
    }
    if !incident.located.is_empty() {
        text.push('\n');
    }
    for located in &incident.located {
        let _ = writeln!(text, "- {}", escape_markdown(&words(located)));
    }
    text
}

/// Renders the report as a self-contained HTML page. `chart` is markup.
pub(super) fn html(incident: &Incident, chart: &str) -> String {
    let title = title(incident);
    let mut body = now_as_html(&incident.now);
    let _ = write!(body, "<h1>{}</h1>\n<p>", page::text(&title));
    for sentence in &incident.summary {
        let _ = writeln!(body, "{}", page::text(sentence));
    }
    body.push_str("</p>\n");
    body.push_str(chart);
    if !incident.stages.is_empty() {
        body.push_str("<table>\n<tr><th>stage</th><th class=\"number\">after</th><th>at</th><th>goal</th></tr>\n");
        for stage in &incident.stages {
            let word = if stage.in_time == Some(false) { "failed" } else { "succeeded" };
            let _ = writeln!(
                body,
                "<tr><td>{}</td><td class=\"number\">{}</td><td>{}</td><td class=\"{word}\">{}</td></tr>",
                stage.stage,
                millis(stage.after_ms),
                format_utc(stage.at),
                judged(stage)
            );
        }
        body.push_str("</table>\n");
    }
    if !incident.located.is_empty() {
        body.push_str("<h2>What failed</h2>\n<ul>\n");
        for located in &incident.located {
            let _ = writeln!(body, "<li>{}</li>", page::text(&words(located)));
        }
        body.push_str("</ul>\n");
    }
    page::page(&title, &body)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use biplane_kernel::controller::SwitchoverRecord;

    use super::super::incident::Month;
    use super::super::{Format, Goals};
    use super::*;

    const GOALS: Goals = Goals {
        detect: Duration::from_secs(60),
        locate: Duration::from_secs(300),
        recover: Duration::from_secs(600),
        drill: None,
    };

    /// Builds the record of an outage of `over` seconds in December 2026. `more` overrides fields.
    fn record(over: u64, more: &serde_json::Value) -> SwitchoverRecord {
        let steps: Vec<_> = [("detected", 0), ("decided", 2), ("routed", 3), ("verified", over)]
            .map(|(step, at)| {
                serde_json::json!({ "step": step, "at": 5_000 + at * 1_000, "wall": 1_797_854_592_000_u64 + at * 1_000 })
            })
            .into();
        // A manual switchover has no `detected` step, and so does not count as an outage.
        let steps = &steps[usize::from(more["kind"].is_string())..];
        let mut record = serde_json::json!({
            "id": "s9-0", "group": "shop", "from": "east", "to": "west", "kind": "automatic", "state": "done",
            "base": "1.7", "epoch": "1.8", "by": "quorum", "cause": "1 of 1 critical services down on east", "steps": steps,
            "ballots": { "a": { "web": { "east": "down", "west": "up" } }, "b": { "web": { "east": "down", "west": "up" } } },
            "seen_within_ms": 1_200, "connections_lost": 7, "skipped": [], "converging": [], "outcome": "verified",
        });
        let fields = record.as_object_mut().unwrap();
        fields.extend(more.as_object().unwrap().clone());
        serde_json::from_value(record).unwrap()
    }

    #[test]
    fn expired_lease_in_a_failover_is_not_blamed_on_an_operator() {
        let skipped = serde_json::json!({ "skipped": ["confirmation that a on b has stopped"] });
        let output = Incident::of(&record(4, &skipped), &GOALS).summary.join(" ");
        assert!(output.contains(" Skipped: confirmation that"), "{output}");
    }

    #[test]
    fn report_of_a_dead_way_in_names_it_and_does_not_claim_that_nobody_was_refused() {
        let cause = "the DNS address of east does not answer";
        let more = serde_json::json!({ "ballots": {}, "cause": cause, "connections_lost": 0 });
        let output = Incident::of(&record(4, &more), &GOALS).summary.join(" ");
        assert!(
            output.contains(cause) && output.contains("no gateway are not counted"),
            "{output}"
        );
    }

    #[test]
    fn forced_switchover_report_claims_no_evidence_about_users() {
        let forced = serde_json::json!({ "kind": "forced", "by": "ann", "skipped": ["target"] });
        let output = Incident::of(&record(4, &forced), &GOALS).summary.join(" ");
        assert!(
            output.contains("by force, without prechecks")
                && output.contains("no evidence about users"),
            "{output}"
        );
        assert!(output.contains(" Skipped by ann: target."), "{output}");
        assert!(!output.contains("No action is needed"), "{output}");
    }

    #[test]
    fn rollback_is_reported_only_if_the_route_had_changed() {
        let mut undone = record(4, &serde_json::json!({ "state": "undone" }));
        let output = |record: &_| Incident::of(record, &GOALS).summary.join(" ");
        assert!(output(&undone).contains("the route was switched back to east"));
        undone.steps.retain(|step| step.step != "routed");
        assert!(output(&undone).contains("the route stayed on east"));
    }

    #[test]
    fn report_claims_only_what_verification_showed() {
        let output = |verification: serde_json::Value| {
            let record = record(4, &serde_json::json!({ "verification": verification }));
            Incident::of(&record, &GOALS).summary.join(" ")
        };
        let checked = output(serde_json::json!({ "result": "verified", "proven": 1 }));
        assert!(
            checked.contains("Every path to west was verified")
                && !checked.contains("counted users"),
            "{checked}"
        );
        let broken = output(
            serde_json::json!({ "result": "broken", "proven": 1, "broken": ["gateway edge cannot reach west"] }),
        );
        assert!(
            broken.contains("Not all users were served on west: gateway edge cannot reach west."),
            "{broken}"
        );
        assert!(!broken.contains("verified"), "{broken}");
    }

    #[test]
    fn report_names_dns_servers_and_gateways_that_lagged() {
        let late = serde_json::json!({ "converging": ["member a", "gateway edge"] });
        let output = Incident::of(&record(4, &late), &GOALS).summary.join(" ");
        let named = "had not followed yet: the DNS server of controller a; gateway edge.";
        assert!(output.contains(named), "{output}");
        assert!(
            !output.contains("All users") && !output.contains("No action is needed"),
            "{output}"
        );
    }

    #[test]
    fn outage_is_timed_from_the_fault_and_compared_with_goals() {
        let incident = Incident::of(&record(4, &serde_json::json!({})), &GOALS);
        assert!(
            incident.outage && incident.stages.iter().all(|stage| stage.in_time != Some(false))
        );
        assert_eq!(
            incident.took("recovered"),
            Some(5_200),
            "the fault may have been there before the first check"
        );
        let output = text(&incident);
        for part in
            [". Unhealthy on east: web.", "5.2 s after the fault", "7 connections", "seen by a, b"]
        {
            assert!(output.contains(part), "{part}: {output}");
        }
        let late = Incident::of(&record(700, &serde_json::json!({})), &GOALS);
        let stage = late.stages.last().unwrap();
        assert_eq!((stage.stage, stage.in_time), ("recovered", Some(false)));
        assert!(markdown(&late).contains("too late (10 min)"), "{}", markdown(&late));
    }

    #[test]
    fn drills_and_planned_switchovers_do_not_count_as_outages() {
        let drill = record(4, &serde_json::json!({ "drill": "d8-0" }));
        let incident = Incident::of(&drill, &GOALS);
        assert!(
            !incident.outage && text(&incident).contains("This was a drill, d8-0"),
            "{}",
            text(&incident)
        );
        let planned =
            record(4, &serde_json::json!({ "kind": "planned", "by": "ann", "cause": "a release" }));
        assert!(text(&Incident::of(&planned, &GOALS)).contains("by ann (a release)"));
        let stuck = record(
            4,
            &serde_json::json!({ "state": "stuck", "outcome": "no DNS server confirms it" }),
        );
        assert!(text(&Incident::of(&stuck, &GOALS)).contains("an operator must act"));
        let outage = record(4, &serde_json::json!({}));
        let months = Month::of(&[drill, planned, stuck, outage.clone(), outage], &GOALS);
        let [month] = &months[..] else { panic!("{months:?}") };
        assert_eq!(
            (month.month.as_str(), month.outages, month.recovered_in_time),
            ("2026-12", 3, 2)
        );
        for format in [Format::Text, Format::Md, Format::Html] {
            assert!(super::super::months::write(&months, format).contains("2026-12"));
        }
    }

    #[test]
    fn operator_text_is_escaped_in_html_and_markdown() {
        let cause =
            serde_json::json!({ "kind": "forced", "cause": "<script>alert(1)</script> *now* | x" });
        let incident = Incident::of(&record(4, &cause), &GOALS);
        let page = html(&incident, "");
        assert!(!page.contains("<script") && page.contains("&lt;script"));
        assert!(markdown(&incident).contains("\\*now\\*") && !markdown(&incident).contains(" | x"));
    }

    #[test]
    fn markdown_keeps_code_and_parentheses_but_makes_no_link_or_cell() {
        let plain = "see `biplane ready shop` (and `max_lag`)";
        assert_eq!(escape_markdown(plain), plain);
        assert_eq!(escape_markdown("[a](b) `c|d`"), r"\[a\](b) \`c\|d\`");
    }

    #[test]
    fn problems_of_other_groups_are_one_sentence_after_the_summary() {
        let of = |group| serde_json::json!({ "group": group, "what": "", "why": "", "next": "" });
        let now = ["mail", "shop"].map(|group| serde_json::from_value(of(group)).unwrap()).into();
        let mut incident =
            Incident { now, ..Incident::of(&record(4, &serde_json::json!({})), &GOALS) };
        incident.leave_out_other_groups();
        let output = text(&incident);
        assert!(!output.contains("mail") && output.contains("Other groups"), "{output}");
        assert_eq!(incident.now.len(), 1);
    }
}
