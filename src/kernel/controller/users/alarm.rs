//! The alarm `users-fail`: what fails, and why the group does not move. It needs no setting and no
//! cure. A plane whose health checks fail has alarms of its own.

use biplane_model::{GroupName, PlaneName, Reason, reasons, whole_ms};

use super::errors::UserReports;
use super::records::{REPORT_LAG_MS, UserRecords};
use crate::controller::Context;
use crate::controller::alarm::conditions::Conditions;
use crate::ledger::{AlarmKind, Evidence, Ledger};
use crate::policy::Decision;
use crate::served::{self, UserImpact};
use crate::switchover::Step;

/// Fewest requests in a sample that say something about the other plane.
const SAMPLE: u32 = 10;

pub(crate) fn conditions_of_users(
    cx: &Context,
    records: &UserRecords,
    samples: &UserReports,
    all: &mut Conditions,
) {
    let ledger = &cx.ledger;
    for group in ledger.open_outages().map(|outage| &outage.group) {
        let Some((impact, failing)) = ledger.failing(group) else { continue };
        let Some(plane) = ledger.routes().get(group).map(|route| &route.plane) else { continue };
        let Some(other) = ledger.config().and_then(|it| it.other_plane(plane)) else { continue };
        let is_open = ledger.alarms_kept().about(AlarmKind::UsersFail, group.as_str()).is_some();
        if !is_open && !is_news(ledger, group, plane, impact) {
            continue;
        }
        // Failures before a move were those of the other plane.
        let steps = ledger.last_switchover(group).into_iter().flat_map(|it| &it.steps);
        let moved = steps.filter(|it| it.step == Step::Routed).map(|it| it.wall).max();
        let (since, what) = (impact.first_failure.max(moved), failing.reason());
        let is_frozen = ledger.groups().get(group).is_some_and(|it| it.frozen.is_some());
        let text = match ledger.trying(group) {
            Some(shift) if is_frozen => {
                let why = reasons::stays_trial_frozen(&shift, group);
                reasons::users_fail_staying(group, plane, &since, &what, &why)
            }
            Some(shift) => reasons::users_fail_moving(group, plane, &since, &what, other, &shift),
            None => {
                let why = why_it_stays(cx, records, samples, group, [plane, other]);
                reasons::users_fail_staying(group, plane, &since, &what, &why)
            }
        };
        all.add_of_group(AlarmKind::UsersFail, group, text);
    }
}

/// Returns whether failures have lasted, and neither failed checks nor a move explain them.
fn is_news(ledger: &Ledger, group: &GroupName, plane: &PlaneName, impact: &UserImpact) -> bool {
    let (Some(first), Some(last)) = (impact.first_failure, impact.last_failure) else {
        return false;
    };
    let after_move_ms = whole_ms(served::limits::LASTING_AFTER_MOVE) + REPORT_LAG_MS;
    last.0 >= first.0 + whole_ms(served::limits::LASTING) + REPORT_LAG_MS
        && last.0 >= ledger.settled_at(group).0 + after_move_ms
        && ledger.reported(group, plane).down == 0
}

fn why_it_stays(
    cx: &Context,
    records: &UserRecords,
    samples: &UserReports,
    group: &GroupName,
    [plane, other]: [&PlaneName; 2],
) -> Reason {
    let ledger = &cx.ledger;
    if ledger.is_exclusive(group) {
        return ledger.maintenance(group).unwrap_or_else(reasons::stays_exclusive);
    }
    match ledger.decision(group, Evidence::Reports) {
        Some(Decision::Ask) => return reasons::stays_needs_approval(group),
        Some(Decision::Hold(holds)) => return reasons::several(&holds),
        Some(Decision::Stay | Decision::Switch) | None => {}
    }
    if let Some(why) = samples.failed_database(cx, group, plane) {
        return why;
    }
    if !ledger.reported(group, other).good() {
        return reasons::stays_other_down(other);
    }
    let settings = ledger.config().and_then(|it| it.groups.get(group));
    let Some(max_errors) = settings.and_then(|it| it.policy.max_errors) else {
        return reasons::stays_without_max_errors();
    };
    let latest = records.groups.get(group).map(|it| it.latest_share(cx.wall_now()));
    let latest = latest.unwrap_or_default();
    if let Some(why) = ledger.against_trial(group, latest) {
        return why;
    }
    let Some(results) = samples.results(cx, group, plane) else {
        if latest.requests > 0 && latest.ppm() < u64::from(max_errors) * 10_000 {
            return reasons::stays_below_max_errors(&max_errors);
        }
        return reasons::stays_unproven(other);
    };
    let there = results.there;
    let unserved = there.failed.saturating_add(there.rejected);
    let is_no_better = !results.favours_other_plane() || unserved * 2 > there.requests;
    if there.requests >= SAMPLE && results.here.failed > 0 && unserved > 0 && is_no_better {
        return reasons::stays_other_no_better(other, &unserved, &there.requests);
    }
    reasons::stays_unproven(other)
}
