//! Judges the steps of a shift that leaves a slow plane (a relief). Unlike other shifts, it goes on
//! only if the target serves its users better, and it never waits for an operator.

use biplane_model::mutants::{self, Mutant};
use biplane_model::{LedgerTime, PlaneName, Reason, reasons};
use serde::{Deserialize, Serialize};

use super::compare::{ComparisonStage, worse};
use super::limits;
use super::record::{PlaneTrafficSummary, Shift, StepComparisonResult};
use super::windows::Windows;
use crate::served::tally::{Tally, Waits};

/// The percentages of users on the target. At 50 % both planes have the same load, so a plane that
/// was slow only because it had the users is no longer worse.
const STEPS: [u8; 2] = [10, 50];
/// The further step for a target that has never carried the expected load.
const LOAD_STEP: u8 = 90;

/// How a shift away from a slow plane started.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Relief {
    /// Biplane started it.
    Automatic,
    /// An operator approved it.
    Approved,
}

/// Returns the steps of a relief.
pub fn relief_steps(capacity_proven: bool) -> Vec<u8> {
    STEPS.into_iter().chain((!capacity_proven).then_some(LOAD_STEP)).collect()
}

/// Returns the result of a relief's current step, or `None` while it is open. `Unsure` means that
/// the target was not shown to be better.
pub fn judge_relief(
    shift: &Shift,
    home: &Tally,
    target: &Tally,
    windows: &Windows,
    now: LedgerTime,
) -> Option<(StepComparisonResult, Reason)> {
    let until = shift.until?;
    let is_load_step = shift.share() == LOAD_STEP;
    // The source plane is nearly idle in the load step, so its latency says nothing.
    let source = if is_load_step { &Tally { waits: Waits::default(), ..*home } } else { home };
    if let Some(why) = worse(source, target, windows, ComparisonStage::Early) {
        return Some((StepComparisonResult::Worse, why));
    }
    if now < until {
        return None;
    }
    let enough = target.all() >= shift.answers && (is_load_step || home.all() >= shift.answers);
    if !enough {
        let is_hopeless = target.all() == 0 || home.all() == 0;
        let time_limit = if is_hopeless { limits::RELIEF_PATIENCE } else { limits::RELIEF_WAIT };
        let why = || reasons::relief_too_few(&home.all(), &target.all(), &shift.answers);
        return (now >= until + time_limit).then(|| (StepComparisonResult::Unsure, why()));
    }
    if let Some(why) = worse(source, target, windows, ComparisonStage::Last) {
        return Some((StepComparisonResult::Worse, why));
    }
    let after = PlaneTrafficSummary::from(target);
    let (before, is_better, is_final) = if is_load_step {
        let (before, is_better) = judge_load_step(shift, PlaneTrafficSummary::from(home), after);
        (before, is_better, true)
    } else {
        let is_better = worse(target, home, windows, ComparisonStage::Early).is_some();
        (PlaneTrafficSummary::from(home), is_better, now >= until + limits::RELIEF_PATIENCE)
    };
    if is_better || mutants::active(Mutant::M132ReliefNeedsNoGain) {
        return Some((StepComparisonResult::Fit, Reason::default()));
    }
    let why = reasons::relief_not_better(&served(after, &shift.to), &served(before, &shift.home));
    is_final.then_some((StepComparisonResult::Unsure, why))
}

/// Returns what the source plane is measured by in the load step, and whether the target is better.
/// The planes have exchanged their loads since the first step, so each is compared with the other
/// one then.
fn judge_load_step(
    shift: &Shift,
    source: PlaneTrafficSummary,
    target: PlaneTrafficSummary,
) -> (PlaneTrafficSummary, bool) {
    let mut steps = shift.rungs.iter().filter_map(|step| step.compared.as_ref());
    let Some(first) = steps.next() else { return (source, false) };
    let has_recovered =
        source.half_us.zip(first.to.half_us).is_some_and(|(is, was)| is <= was / 5 * 4);
    if has_recovered && !mutants::active(Mutant::M135RecoveryIgnored) {
        return (source, false);
    }
    // Close to a plane's capacity, the last tenth of the users adds as much latency as the others
    // have since the step before.
    let at_half = steps.next().and_then(|step| step.to.half_us);
    let at_half = at_half.filter(|_| !mutants::active(Mutant::M136LoadNotProjected));
    let half_us =
        target.half_us.map(|us| us.saturating_add(us.saturating_sub(at_half.unwrap_or(us))));
    (first.home, improves(first.home, PlaneTrafficSummary { half_us, ..target }))
}

/// Returns whether the median is a fifth lower, or is at most a fifth higher with less than half
/// the failures.
fn improves(before: PlaneTrafficSummary, after: PlaneTrafficSummary) -> bool {
    let Some((was, is)) = before.half_us.zip(after.half_us) else { return false };
    let (was, is) = (u128::from(was), u128::from(is));
    let all = |it: PlaneTrafficSummary| u128::from(it.answered) + u128::from(it.failed);
    let fails_less =
        u128::from(after.failed) * all(before) * 2 < u128::from(before.failed) * all(after);
    is * 5 <= was * 4 || (fails_less && is * 5 <= was * 6)
}

fn served(it: PlaneTrafficSummary, plane: &PlaneName) -> Reason {
    let all = it.answered.saturating_add(it.failed);
    reasons::relief_served(plane, &it.half_us.unwrap_or_default(), &it.failed, &all)
}
#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::StepComparisonResult::{Fit, Unsure, Worse};
    use super::*;

    /// Returns a relief whose current step has this share, and ends at time zero. The source plane
    /// took 90 ms in the first step, and the target 20 ms in each earlier one.
    fn relief_at(share: u8) -> Shift {
        let stamp = serde_json::json!({ "at": 0, "wall": 0 });
        let seen = serde_json::json!({ "answered": 900, "failed": 0, "half_us": 90_000 });
        let fast = serde_json::json!({ "answered": 100, "failed": 0, "half_us": 20_000 });
        let compared = serde_json::json!({ "found": "fit", "home": seen, "to": fast });
        let step = |share| serde_json::json!({ "share": share, "epoch": "1.1", "since": stamp, "compared": compared });
        let shift = serde_json::json!({
            "id": "g1-0", "group": "shop", "home": "east", "to": "west", "by": "quorum",
            "steps": relief_steps(false), "bake_ms": 0, "answers": 100, "state": "comparing",
            "rungs": [step(10), step(share)], "began": stamp, "until": 0,
        });
        serde_json::from_value(shift).unwrap()
    }

    fn tally(answered: u64, ms: u64) -> Tally {
        let mut tally = Tally { answered, ..Tally::default() };
        (0..answered)
            .for_each(|at| tally.waits.add(Duration::from_micros(ms * (900 + at % 20 * 10))));
        tally
    }

    fn judged(
        share: u8,
        home: &Tally,
        target: &Tally,
        seconds: u64,
    ) -> Option<StepComparisonResult> {
        let now = LedgerTime(seconds * 1_000);
        judge_relief(&relief_at(share), home, target, &Windows::default(), now).map(|(it, _)| it)
    }

    #[test]
    fn step_passes_only_if_target_is_better() {
        let home = tally(500, 90);
        assert_eq!(judged(50, &home, &tally(500, 30), 0), Some(Fit));
        assert_eq!(judged(50, &home, &tally(500, 200), 0), Some(Worse));
        assert_eq!(judged(50, &home, &Tally { failed: 25, ..tally(475, 30) }, 0), Some(Worse));
        assert_eq!([0, 30].map(|at| judged(50, &home, &tally(500, 90), at)), [None, Some(Unsure)]);
    }

    #[test]
    fn step_without_enough_users_gives_up() {
        let home = tally(500, 90);
        assert_eq!([30, 300].map(|at| judged(10, &home, &tally(50, 30), at)), [None, Some(Unsure)]);
        assert_eq!(judged(10, &home, &Tally::default(), 30), Some(Unsure));
    }

    #[test]
    fn load_step_compares_with_source_under_the_same_load() {
        let idle = tally(100, 20);
        assert_eq!(judged(LOAD_STEP, &idle, &tally(900, 40), 0), Some(Fit));
        assert_eq!(judged(LOAD_STEP, &idle, &tally(900, 85), 0), Some(Unsure));
    }

    #[test]
    fn load_step_fails_if_latency_rises_steeply_or_source_has_recovered() {
        assert_eq!(judged(LOAD_STEP, &tally(100, 20), &tally(900, 55), 0), Some(Unsure));
        assert_eq!(judged(LOAD_STEP, &tally(100, 10), &tally(900, 20), 0), Some(Unsure));
    }
}
