//! Judges the steps of a shift that leaves a plane which fails its users. The target must fail at
//! most half as often as the source did before, with writes and with more and more of the load.

use biplane_model::{LedgerTime, Reason, reasons};

use super::limits;
use super::record::{Shift, StepComparisonResult};
use crate::served::Share;

/// The percentages of users on the target.
pub(crate) const TRIAL_STEPS: [u8; 3] = [25, 50, 90];
/// The step before those, on a target that has failed a trial.
pub(crate) const REPEATED_TRIAL_STEP: u8 = 5;
/// A step needs enough requests for this many failures at the earlier rate.
const EXPECTED_FAILURES: u64 = 8;
/// Fewest requests on the target in a step.
pub(crate) const TRIAL_REQUESTS: u64 = 50;
/// Fewest buckets of clients, of 64, with which a percentage of the addresses is about that
/// percentage of the requests.
const SPREAD: u8 = 16;

#[derive(Clone, Copy, Debug)]
pub(crate) struct TrialTerms {
    /// The source plane's requests and failures before the shift.
    pub(crate) before: Share,
    /// Whether the source must still be failing. That is not asked again of a plane that has failed
    /// as soon as it got all users back, because load is its trouble.
    pub(crate) needs_failing_source: bool,
}

fn wanted(before: Share) -> u64 {
    (EXPECTED_FAILURES * 1_000_000 / before.ppm().max(1)).max(TRIAL_REQUESTS)
}

/// Returns whether the first step would get enough requests in half of its time.
pub(crate) fn allows_steps(before: Share, requests_per_minute: u64, spread: u8) -> bool {
    let at_first_step = requests_per_minute * u64::from(TRIAL_STEPS[0]) / 100;
    spread >= SPREAD && at_first_step * limits::TRIAL_WAIT.as_secs() / 60 >= 2 * wanted(before)
}

/// Returns the result of the current step, or `None` while it is open. `Unsure` means that the
/// target was not shown to be better.
pub(crate) fn judge_trial(
    shift: &Shift,
    terms: TrialTerms,
    [source, target]: [Share; 2],
    now: LedgerTime,
) -> Option<(StepComparisonResult, Reason)> {
    let (before, until) = (terms.before, shift.until?);
    let compared = || {
        let Shift { home, to, .. } = shift;
        reasons::trial_compared(&target.failed, &target.requests, to, &before.ppm(), home)
    };
    if target.is_worse_than(before) {
        return Some((StepComparisonResult::Worse, compared()));
    }
    if now < until {
        return None;
    }
    let wanted = wanted(before);
    // This step only looks for harm. The larger ones show whether the target is better.
    if shift.share() == REPEATED_TRIAL_STEP {
        let has_waited = now >= until + limits::REPEATED_TRIAL_WAIT;
        return (target.requests >= wanted || has_waited)
            .then(|| (StepComparisonResult::Fit, Reason::default()));
    }
    let judges_source = terms.needs_failing_source && shift.higher().is_some();
    if target.requests < wanted || (judges_source && source.requests < wanted) {
        let why = reasons::relief_too_few(&source.requests, &target.requests, &wanted);
        return (now >= until + limits::TRIAL_WAIT).then_some((StepComparisonResult::Unsure, why));
    }
    if judges_source && source.ppm() * 4 < before.ppm() {
        let why = reasons::trial_source_recovered(&shift.home, &source.failed, &source.requests);
        return Some((StepComparisonResult::Unsure, why));
    }
    if target.ppm() * 2 <= before.ppm() {
        return Some((StepComparisonResult::Fit, Reason::default()));
    }
    let is_final = target.requests >= 3 * wanted || now >= until + limits::TRIAL_WAIT;
    is_final.then(|| (StepComparisonResult::Unsure, reasons::trial_no_better(&compared())))
}
