//! Renders the report of a drill as a self-contained HTML page that can be archived.

use std::fmt::Write as _;
use std::time::Duration;

use biplane_kernel::controller::{DrillReport, SwitchoverRecord};
use biplane_kernel::drill::{Drill, DrillKind};
use biplane_model::{LedgerTime, Verdict, WallTime};

use crate::output::page::{page as whole, text};
use crate::output::render::{duration, millis};

/// The size of a chart, in SVG units.
const WIDE: f64 = 900.0;
const HIGH: f64 = 160.0;
/// Maximum number of drills in the chart of a drill report: a year of weekly drills.
const EARLIER: usize = 53;

/// Renders the page. `all` holds the stored drills, newest first. `chart` is markup.
pub(super) fn write(report: &DrillReport, all: &[Drill], chart: &str) -> String {
    let drill = &report.drill;
    let word = style(drill);
    let shown = drill.result();
    let title = format!("{} of {}: {shown}", drill.id, drill.group);
    let mut page = format!(
        "<h1>Drill {} of {}: <span class=\"verdict {word}\">{shown}</span></h1>\n<p>{}</p>\n",
        drill.id,
        text(drill.group.as_str()),
        text(&drill.why.to_string()),
    );
    page.push_str(&facts(report));
    if let Some(there) = &report.there {
        page.push_str(&recovery(drill, there));
    }
    page.push_str(chart);
    page.push_str(&timeline(report));
    page.push_str(&history(drill, all));
    whole(&title, &page)
}

/// Returns the CSS class for the result of a drill.
fn style(drill: &Drill) -> &'static str {
    match drill.verdict {
        Some(Verdict::Succeeded) if drill.is_unverified() => "unverified",
        verdict => verdict.map_or("open", Verdict::as_str),
    }
}

fn facts(report: &DrillReport) -> String {
    let drill = &report.drill;
    let Drill { kind, home, to, by, reason, began, ended, goal_ms, took_ms, trouble, .. } = drill;
    let mut list = String::from("<dl>\n");
    let mut fact = |name: &str, value: String| {
        if !value.is_empty() {
            let _ = writeln!(list, "<dt>{name}</dt><dd>{}</dd>", text(&value));
        }
    };
    if home == to {
        fact("kind", format!("{kind}; the group stayed on {home}"));
    } else {
        fact("kind", format!("{kind}, from {home} to {to} and back"));
    }
    fact("by", by.clone());
    fact("reason", reason.clone());
    fact("due", drill.scheduled.map(|at| at.to_string()).unwrap_or_default());
    fact("began", began.wall.to_string());
    fact("ended", ended.map(|ended| ended.wall.to_string()).unwrap_or_default());
    fact("recovery time", took_ms.map(millis).unwrap_or_default());
    fact("goal", goal_ms.map_or_else(|| "none".to_owned(), millis));
    let ways = [&report.there, &report.home_again].into_iter().flatten();
    let lost: Vec<u64> = ways.filter_map(|record| record.impact.connections_lost).collect();
    if !lost.is_empty() {
        fact("connections lost", lost.iter().sum::<u64>().to_string());
    }
    super::fault_facts(drill).into_iter().for_each(|(name, value)| fact(name, value));
    super::test_rows(drill).for_each(|row| fact("test row", row));
    fact("problem", trouble.clone().unwrap_or_default().to_string());
    list + "</dl>\n"
}

/// Returns the steps from the start of the drill until the other plane served users, with their
/// durations.
fn parts(drill: &Drill, there: &SwitchoverRecord) -> Vec<(String, Duration)> {
    let end = drill.took_ms.map(|took| LedgerTime(drill.started().0 + took));
    let mut from = drill.started();
    let mut parts = Vec::new();
    for step in there.steps.iter().filter(|step| end.is_none_or(|end| step.at <= end)) {
        if step.at > from {
            parts.push((format!("until {}", step.word()), step.at.since(from)));
            from = step.at;
        }
    }
    parts
}

fn recovery(drill: &Drill, there: &SwitchoverRecord) -> String {
    let parts = parts(drill, there);
    let whole: Duration = parts.iter().map(|(_, took)| *took).sum();
    let goal = drill.goal_ms.map(Duration::from_millis);
    let most = goal.unwrap_or_default().max(whole).as_secs_f64();
    if most <= 0.0 {
        return String::new();
    }
    let place = |span: Duration| span.as_secs_f64() / most * WIDE;
    let mut picture = format!(
        "<h2>Recovery time</h2>\n<svg viewBox=\"0 0 {WIDE} 60\" role=\"img\" aria-label=\"Recovery time by its parts\">\n"
    );
    let mut from = Duration::ZERO;
    for (what, took) in &parts {
        let x = place(from);
        let width = place(*took).max(0.5);
        let _ = writeln!(
            picture,
            "<rect class=\"part\" x=\"{x:.1}\" y=\"10\" width=\"{width:.1}\" height=\"26\"><title>{}: {}</title></rect>",
            text(what),
            duration(*took)
        );
        from += *took;
    }
    if let Some(goal) = goal {
        let x = place(goal).min(WIDE - 1.0);
        let _ = writeln!(
            picture,
            "<line class=\"goal\" x1=\"{x:.1}\" x2=\"{x:.1}\" y1=\"2\" y2=\"44\"/>\n<text x=\"{x:.1}\" y=\"57\" text-anchor=\"end\">goal {}</text>",
            duration(goal)
        );
    }
    picture.push_str("</svg>\n<table>\n<tr><th>part</th><th class=\"number\">took</th></tr>\n");
    for (what, took) in &parts {
        let _ = writeln!(
            picture,
            "<tr><td>{}</td><td class=\"number\">{}</td></tr>",
            text(what),
            duration(*took)
        );
    }
    picture + "</table>\n"
}

fn timeline(report: &DrillReport) -> String {
    let began = report.drill.began.at;
    let mut rows = String::new();
    for record in [&report.there, &report.home_again, &report.instead].into_iter().flatten() {
        for step in &record.steps {
            let _ = writeln!(
                rows,
                "<tr><td class=\"number\">+{}</td><td>{}</td><td>{}</td><td>{}</td></tr>",
                duration(step.at.since(began)),
                step.wall,
                text(&record.id),
                text(step.word()),
            );
        }
    }
    if rows.is_empty() && report.drill.kind == DrillKind::Controllers {
        rows = of_controllers(&report.drill);
    }
    if rows.is_empty() {
        return "<h2>Timeline</h2>\n<p>No group was switched, or the records are no longer stored.</p>\n"
            .to_owned();
    }
    let head =
        "<tr><th class=\"number\">after</th><th>at</th><th>switchover</th><th>step</th></tr>";
    format!("<h2>Timeline</h2>\n<table>\n{head}\n{rows}</table>\n")
}

/// Renders the timeline of a drill of kind `controllers`, in which the leader hands over and no
/// group moves.
fn of_controllers(drill: &Drill) -> String {
    let id = drill.id;
    let at = |after: u64| WallTime(drill.began.wall.0.saturating_add(after));
    let ended = drill.ended.map(|ended| ended.at.0.saturating_sub(drill.began.at.0));
    let steps = [
        (Some(0), "the leader was asked to hand over"),
        (drill.took_ms, "another controller led"),
        (ended, "ended"),
    ];
    let row = |(after, step): (Option<u64>, &str)| {
        let after = after?;
        let span = duration(Duration::from_millis(after));
        let at = at(after);
        Some(format!(
            "<tr><td class=\"number\">+{span}</td><td>{at}</td><td>{id}</td><td>{step}</td></tr>\n"
        ))
    };
    steps.into_iter().filter_map(row).collect()
}

/// Renders a chart of the recovery times of this group's drills of the same kind, oldest first.
fn history(drill: &Drill, all: &[Drill]) -> String {
    let alike = |other: &Drill| other.kind == drill.kind;
    let timed =
        |other: &&Drill| other.group == drill.group && other.took_ms.is_some() && alike(other);
    let mut drills: Vec<&Drill> = all.iter().filter(timed).take(EARLIER).collect();
    drills.reverse();
    let took = |drill: &Drill| drill.took_ms.unwrap_or_default();
    let slowest = drills.iter().map(|drill| took(drill)).max().unwrap_or_default();
    // When scaling the chart, ignore recovery time goals far above the slowest drill: they would
    // flatten the bars.
    let goals = drills.iter().filter_map(|drill| drill.goal_ms);
    let most = goals.filter(|goal| *goal <= 2 * slowest).max().unwrap_or_default().max(slowest);
    if most == 0 {
        return String::new();
    }
    let scale = most;
    let most = Duration::from_millis(most).as_secs_f64();
    let high = |ms: u64| Duration::from_millis(ms).as_secs_f64() / most * (HIGH - 30.0);
    let count = u32::try_from(drills.len()).unwrap_or(u32::MAX);
    let step = (WIDE / f64::from(count.max(1))).min(60.0);
    let mut picture = format!(
        "<h2>Recovery times of {}</h2>\n<svg viewBox=\"0 0 {WIDE} {HIGH}\" role=\"img\" aria-label=\"Recovery time of each stored drill\">\n",
        text(drill.group.as_str())
    );
    let floor = HIGH - 16.0;
    for (place, drill) in (0_u32..).zip(&drills) {
        let x = f64::from(place) * step;
        let height = high(took(drill)).max(1.0);
        let word = style(drill);
        let _ = writeln!(
            picture,
            "<rect class=\"{word}\" x=\"{:.1}\" y=\"{:.1}\" width=\"{:.1}\" height=\"{height:.1}\"><title>{} on {}: {} ({word})</title></rect>",
            x + step * 0.1,
            floor - height,
            step * 0.8,
            drill.id,
            drill.began.wall,
            millis(took(drill)),
        );
        if let Some(goal) = drill.goal_ms.filter(|goal| *goal <= scale) {
            let y = floor - high(goal);
            let _ = writeln!(
                picture,
                "<line class=\"goal\" x1=\"{x:.1}\" x2=\"{:.1}\" y1=\"{y:.1}\" y2=\"{y:.1}\"/>",
                x + step
            );
        }
    }
    let _ = writeln!(
        picture,
        "<line class=\"base\" x1=\"0\" x2=\"{WIDE}\" y1=\"{floor}\" y2=\"{floor}\"/>\n</svg>\n<p>{} drills, the oldest on the left; the slowest \
         took {}.</p>",
        drills.len(),
        millis(slowest)
    );
    picture
}

#[cfg(test)]
mod tests {
    use super::*;

    fn drill(id: &str, took_ms: u64, verdict: &str) -> Drill {
        serde_json::from_value(serde_json::json!({
            "id": id, "kind": "switch", "group": "shop", "home": "east", "to": "west", "by": "ann", "stay_ms": 1000,
            "reason": "<script>alert(1)</script>", "state": "ended", "began": { "at": 1000, "wall": 1_800_000_000_000_u64 },
            "took_ms": took_ms, "goal_ms": 1000, "verdict": verdict, "why": "",
        }))
        .unwrap()
    }

    fn report() -> DrillReport {
        let steps: Vec<_> =
            [("planned", 1_000), ("routed", 1_400), ("verified", 1_900), ("done", 2_500)]
                .map(|(step, at)| serde_json::json!({"step": step, "at": at, "wall": 0}))
                .into();
        let there = serde_json::json!({
            "id": "s9-0", "group": "shop", "from": "east", "to": "west", "kind": "planned",
            "state": "done", "base": "1.7", "epoch": "1.8", "by": "ann", "cause": "", "ballots": {},
            "skipped": [], "steps": steps, "converging": [], "outcome": "",
        });
        DrillReport {
            drill: drill("d9-0", 900, "succeeded"),
            waits_for: None,
            capacity_warning: None,
            left_ms: None,
            there: serde_json::from_value(there).unwrap(),
            home_again: None,
            instead: None,
        }
    }

    #[test]
    fn recovery_parts_add_up_to_the_recovery_time() {
        let report = report();
        let parts = parts(&report.drill, report.there.as_ref().unwrap());
        let whole: Duration = parts.iter().map(|(_, took)| *took).sum();
        assert_eq!(whole, Duration::from_millis(900));
        let names: Vec<&str> = parts.iter().map(|(what, _)| what.as_str()).collect();
        assert_eq!(names, ["until routed", "until verified"]);
    }

    #[test]
    fn controller_drill_has_a_timeline_without_a_switchover() {
        let mut drill = drill("d9-0", 700, "succeeded");
        drill.kind = DrillKind::Controllers;
        let page = write(&DrillReport { drill, there: None, ..report() }, &[], "");
        assert!(page.contains("another controller led") && page.contains("+700 ms"), "{page}");
    }

    #[test]
    fn page_escapes_user_text_and_loads_no_external_resources() {
        let all = [drill("d9-0", 900, "succeeded"), drill("d5-0", 1_200, "failed")];
        let page = write(&report(), &all, "");
        assert!(page.contains("&lt;script&gt;alert(1)") && !page.contains("<script"), "{page}");
        assert!(!page.contains("http://") && !page.contains("src="));
        assert!(page.contains("+1.5 s") && page.contains("class=\"failed\""), "{page}");
        for tag in ["svg", "table", "dl", "h2", "p", "title"] {
            let count = |what: &str| page.matches(what).count();
            assert_eq!(
                count(&format!("<{tag}>")) + count(&format!("<{tag} ")),
                count(&format!("</{tag}>")),
                "{tag}"
            );
        }
        // A refused drill has no chart.
        let refused = Drill { took_ms: None, ..drill("d9-0", 0, "refused") };
        let report = DrillReport { drill: refused, there: None, ..report() };
        assert!(write(&report, &[], "").contains("No group was switched"));
    }
}
