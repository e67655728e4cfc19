//! Pure functions that render readiness and verification for an 80-column terminal.

use biplane_kernel::controller::{GroupStatus, Readiness, ReadinessCheck, ReadinessResult};
use biplane_model::Verification;

use super::comparison::labelled;
use crate::output::render::{printable, wrapped};

/// Maximum number of groups that `status` names as not ready.
const NOT_READY_SHOWN: usize = 5;
/// The indentation of a check's text, which leaves room for its result.
const INDENT: &str = "            ";

/// Renders the output of `biplane ready GROUP`.
pub(crate) fn one(readiness: &Readiness) -> String {
    headline(readiness) + &readiness.checks.iter().map(check).collect::<String>()
}

/// Renders the output of `biplane ready`. Groups that are not ready come last, so that they stay
/// visible on a terminal.
pub(crate) fn all(groups: &[Readiness]) -> String {
    if let [only] = groups {
        return one(only);
    }
    let (ready, not_ready): (Vec<_>, Vec<_>) = groups.iter().partition(|it| it.ready);
    let mut text = String::new();
    for readiness in ready.iter().chain(&not_ready) {
        text.push_str(&headline(readiness));
        let doubts = readiness.checks.iter().filter(|it| it.result <= ReadinessResult::Unproven);
        text.extend(doubts.map(check));
    }
    text + &format!(
        "{} of {} groups are ready; `biplane ready GROUP` shows every check\n",
        ready.len(),
        groups.len()
    )
}

fn headline(Readiness { group, active, standby, split, ready, .. }: &Readiness) -> String {
    let answer = if *ready { "ready" } else { "NOT READY" };
    let back = if *split { format!(", or from {standby} to {active}") } else { String::new() };
    format!("{group}: {answer} to fail over from {active} to {standby}{back}\n")
}

fn check(ReadinessCheck { result, text, next, .. }: &ReadinessCheck) -> String {
    judged(result.as_str(), text, next)
}

/// Formats one check: its result, its text and the next step, if there is one.
pub(crate) fn judged(result: &str, text: &str, next: &str) -> String {
    // Pad with a dummy word, so that the first line wraps at the same column as the others.
    let paragraph = |text: &str| {
        let padding = "_".repeat(INDENT.len() - 1);
        wrapped(&format!("{padding} {}", printable(text)), INDENT).split_off(INDENT.len())
    };
    let mut lines = format!("  {result:<10}{}", paragraph(text));
    if !next.is_empty() {
        lines.push_str(&format!("{INDENT}{}", paragraph(&format!("next: {next}"))));
    }
    lines
}

/// Renders the readiness lines of `status`. Empty if the controller's version does not report
/// readiness.
pub(super) fn totals(groups: &[GroupStatus]) -> String {
    let known = || groups.iter().filter_map(|group| Some((&group.name, group.readiness.as_ref()?)));
    let all = known().count();
    let ready = known().filter(|(_, it)| it.ready).count();
    if all == 0 {
        return String::new();
    }
    let unproven = known().filter(|(_, it)| it.ready && it.unproven > 0).count();
    let doubts =
        if unproven > 0 { format!(", {unproven} with unproven paths") } else { String::new() };
    let more = if ready < all || unproven > 0 { " (`biplane ready`)" } else { "" };
    let mut text = format!("ready to fail over: {ready} of {all} groups{doubts}{more}\n");
    let faults = known().filter_map(|(name, it)| Some(format!("{name}: {}", it.because.as_ref()?)));
    text.extend(faults.take(NOT_READY_SHOWN).map(|fault| labelled("not ready", &fault)));
    text
}

/// Renders the paths of a switchover that verification could not prove.
pub(crate) fn unproven(verification: &Verification) -> String {
    verification.unproven.iter().map(|it| labelled("unproven", &it.to_string())).collect()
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
    fn list_hides_passing_checks_and_puts_unready_groups_last() {
        let text = all(&[readiness("api", "no"), readiness("shop", "ok")]);
        assert!(
            text.starts_with("shop: ready to fail over from east to west\napi: NOT READY"),
            "{text}"
        );
        assert!(text.contains("1 of 2 groups are ready"), "{text}");
    }
}
