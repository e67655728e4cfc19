//! Pure functions that render readiness and verification for an 80-column terminal.

use biplane_api::summary::{classes, is_same_finding};
use biplane_kernel::controller::{GroupStatus, Readiness, ReadinessCheck, ReadinessResult};
use biplane_model::Verification;

use super::comparison::labelled;
use super::summary::first_names;
use crate::output::render::printable;
use crate::output::terminal::{LINE_WIDTH, wrap};

/// Maximum number of groups that `status` names as not ready.
const NOT_READY_SHOWN: usize = 5;
/// Maximum number of groups that `ready` lists one by one. In a longer list, groups with like
/// findings are shown together.
const SINGLY_SHOWN: usize = 5;
/// The usual width of the column of results.
const RESULT_WIDTH: usize = 10;

/// Renders the output of `biplane ready GROUP`.
pub(crate) fn one(readiness: &Readiness) -> String {
    headline(readiness.group.as_str(), readiness) + &checks(&readiness.checks)
}

/// Renders the output of `biplane ready`. Groups that are not ready come last, so that they stay
/// visible on a terminal.
pub(crate) fn all(groups: &[Readiness]) -> String {
    if let [only] = groups {
        return one(only);
    }
    let (ready, not_ready): (Vec<_>, Vec<_>) = groups.iter().partition(|it| it.ready);
    let mut text = String::new();
    let joins = groups.len() > SINGLY_SHOWN;
    for alike in
        classes(ready.iter().chain(&not_ready), |one, other| joins && are_alike(one, other))
    {
        let names: Vec<_> = alike.iter().map(|it| &it.group).collect();
        let first = alike[0];
        text.push_str(&headline(&first_names(&names), first));
        if alike.len() > 1 && !doubts(first).is_empty() {
            text.push_str(&format!("  for example, {}:\n", first.group));
        }
        text.push_str(&checks(doubts(first)));
    }
    text + &format!(
        "{} of {} groups are ready; `biplane ready GROUP` shows every check\n",
        ready.len(),
        groups.len()
    )
}

/// Returns the checks that fail or lack evidence. The worst results come first.
fn doubts(Readiness { checks, .. }: &Readiness) -> &[ReadinessCheck] {
    &checks[..checks.partition_point(|it| it.result <= ReadinessResult::Unproven)]
}

fn are_alike(one: &Readiness, other: &Readiness) -> bool {
    let (ours, theirs) = (doubts(one), doubts(other));
    (&one.active, one.split, ours.len()) == (&other.active, other.split, theirs.len())
        && ours.iter().zip(theirs).all(|(our, their)| is_same_finding(our, their))
}

fn headline(groups: &str, Readiness { active, standby, split, ready, .. }: &Readiness) -> String {
    let answer = if *ready { "ready" } else { "NOT READY" };
    let back = if *split { format!(", or from {standby} to {active}") } else { String::new() };
    format!("{groups}: {answer} to fail over from {active} to {standby}{back}\n")
}

fn checks(all: &[ReadinessCheck]) -> String {
    let word = |check: &ReadinessCheck| match check.result {
        ReadinessResult::Unproven => "not verified",
        result => result.as_str(),
    };
    let width = all.iter().map(|it| word(it).len() + 2).fold(RESULT_WIDTH, usize::max);
    all.iter().map(|it| judged(&format!("{:<width$}", word(it)), &it.text, &it.next)).collect()
}

/// Formats one check: its result, its text and the next step, if there is one.
pub(crate) fn judged(result: &str, text: &str, next: &str) -> String {
    let start = format!("  {result:<RESULT_WIDTH$}");
    let indent = " ".repeat(start.len());
    let paragraph = |text: &str| {
        wrap(&printable(text), LINE_WIDTH - indent.len(), "").join(&format!("\n{indent}")) + "\n"
    };
    let mut lines = start + &paragraph(text);
    if !next.is_empty() {
        lines.push_str(&format!("{indent}{}", paragraph(&format!("next: {next}"))));
    }
    lines
}

/// Renders the line of `status` that counts the ready groups. Empty if the controller's version does
/// not report readiness.
pub(super) fn count(groups: &[GroupStatus]) -> String {
    let known = || groups.iter().filter_map(|group| group.readiness.as_ref());
    let all = known().count();
    let ready = known().filter(|it| it.ready).count();
    if all == 0 {
        return String::new();
    }
    let unproven = known().filter(|it| it.ready && it.unproven > 0).count();
    let doubts =
        if unproven > 0 { format!(", {unproven} not fully verified") } else { String::new() };
    let more = if ready < all || unproven > 0 { " (`biplane ready`)" } else { "" };
    format!("ready to fail over: {ready} of {all} groups{doubts}{more}\n")
}

/// Like [`count`], with the reasons of the first groups that are not ready.
pub(super) fn totals(groups: &[GroupStatus]) -> String {
    let fault = |it: &GroupStatus| {
        let because = it.readiness.as_ref()?.because.as_ref()?;
        Some(labelled("not ready", &format!("{}: {because}", it.name)))
    };
    count(groups) + &groups.iter().filter_map(fault).take(NOT_READY_SHOWN).collect::<String>()
}

/// Renders the paths of a switchover that verification could not prove.
pub(crate) fn unproven(verification: &Verification) -> String {
    verification.unproven.iter().map(|it| labelled("not verified", &it.to_string())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn readiness(group: &str, result: &str) -> Readiness {
        let text = "gateway edge-1 cannot reach west at 192.0.2.20:8008: connection refused\u{1b}[2J, again and again";
        serde_json::from_value(serde_json::json!({
            "group": group, "active": "east", "standby": "west", "ready": result != "no",
            "checks": [{ "topic": "gateway", "result": result, "text": text, "next": "run `biplane explain shop`" }],
        }))
        .unwrap()
    }

    #[test]
    fn check_fits_80_columns_without_control_characters() {
        let text = one(&readiness("shop", "no"));
        assert!(
            text.starts_with(
                "shop: NOT READY to fail over from east to west\n  no        gateway edge-1"
            ),
            "{text}"
        );
        assert!(
            text.contains("next: run `biplane explain shop`") && !text.contains('\u{1b}'),
            "{text}"
        );
        assert!(text.lines().all(|line| line.chars().count() < 80), "{text}");
    }

    #[test]
    fn command_is_never_broken_across_lines() {
        let command = "`biplane files move-in /etc/biplane/agent.toml`";
        for words in 0..20 {
            let text = judged("no", &format!("{}run {command}", "word ".repeat(words)), "");
            assert!(text.contains(command) && text.lines().all(|it| it.len() < 80), "{text}");
        }
    }

    #[test]
    fn list_hides_passing_checks_and_puts_unready_groups_last() {
        let text = all(&[readiness("api", "no"), readiness("shop", "ok")]);
        assert!(
            text.starts_with("shop: ready to fail over from east to west\napi: NOT READY"),
            "{text}"
        );
        assert!(text.contains("1 of 2 groups are ready"), "{text}");
    }
}
