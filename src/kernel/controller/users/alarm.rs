//! The page `users-fail` and the ticket `answers`: what fails, and why the group does not move. They
//! need no setting and no cure. A plane whose health checks fail has alarms of its own.

use biplane_model::{
    Field as _, GroupName, PlaneName, Reason, ShiftId, WallTime, reasons, whole_ms,
};

use super::errors::UserReports;
use super::records::{GroupRecord, REPORT_LAG_MS, UserRecords, failing_percent};
use crate::controller::Context;
use crate::controller::alarm::conditions::Conditions;
use crate::ledger::{AlarmKind, Evidence, Ledger};
use crate::policy::Decision;
use crate::served::{self, Failing, FailureKind, UserImpact};
use crate::switchover::Step;

/// Fewest requests in a sample that say something about the other plane.
const SAMPLE: u32 = 10;

pub(crate) fn conditions_of_users(
    cx: &Context,
    records: &UserRecords,
    samples: &UserReports,
    all: &mut Conditions,
) {
    let (ledger, none) = (&cx.ledger, GroupRecord::default());
    for group in ledger.open_outages().map(|outage| &outage.group) {
        let Some((impact, failing)) = ledger.failing(group) else { continue };
        let Some(plane) = ledger.routes().get(group).map(|route| &route.plane) else { continue };
        let Some(other) = ledger.config().and_then(|it| it.other_plane(plane)) else { continue };
        let is_open = |kind| ledger.alarms_kept().about(kind, group.as_str()).is_some();
        let (has_paged, is_news) =
            (is_open(AlarmKind::UsersFail), is_news(ledger, group, plane, impact));
        let has_ticket = is_open(AlarmKind::Answers) && impact.saved > impact.failed;
        if !has_paged && !is_news && !has_ticket {
            continue;
        }
        // Failures before a move were those of the other plane.
        let steps = ledger.last_switchover(group).into_iter().flat_map(|it| &it.steps);
        let moved = steps.filter(|it| it.step == Step::Routed).map(|it| it.wall).max();
        let is_frozen = ledger.groups().get(group).is_some_and(|it| it.frozen.is_some());
        let response = match ledger.trying(group) {
            Some(shift) if is_frozen => Response::Stays(reasons::stays_trial_frozen(&shift, group)),
            Some(shift) => Response::Moves(shift),
            None => Response::Stays(why_it_stays(cx, records, samples, group, [plane, other])),
        };
        let since = impact.first_failure.max(moved);
        let outage = Outage { group, plane, other, since, failing, response };
        let record = records.groups.get(group).unwrap_or(&none);
        let (kind, text) =
            if !has_paged && is_frozen && record.shows_maintenance_page(cx.wall_now()) {
                (AlarmKind::Answers, reasons::answers_maintenance(group, plane))
            } else if has_paged
                || (is_news && record.harms_users(failing_percent(ledger, group), cx.wall_now()))
            {
                (AlarmKind::UsersFail, outage.page_with_advice(record.failing_clients(cx.now)))
            } else {
                (AlarmKind::Answers, outage.ticket())
            };
        all.add_of_group(kind, group, text);
    }
    for (group, record) in &records.groups {
        if let Some(text) = doubt(cx, group, record).filter(|_| ledger.failing(group).is_none()) {
            all.add_of_group(AlarmKind::Answers, group, text);
        }
    }
}

/// What Biplane does about failures.
enum Response {
    Moves(ShiftId),
    Stays(Reason),
}

/// The facts for the text of an alarm.
struct Outage<'a> {
    group: &'a GroupName,
    plane: &'a PlaneName,
    other: &'a PlaneName,
    since: Option<WallTime>,
    failing: &'a Failing,
    response: Response,
}

impl Outage<'_> {
    fn page(&self, what: &Reason) -> Reason {
        let Self { group, plane, other, since, .. } = self;
        match &self.response {
            Response::Moves(shift) => {
                reasons::users_fail_moving(group, plane, since, what, other, shift)
            }
            Response::Stays(why) => reasons::users_fail_staying(group, plane, since, what, why),
        }
    }

    fn page_with_advice(&self, clients: u32) -> Reason {
        let Self { group, plane, since, failing, .. } = self;
        // Each new text is a log entry, so the number grows in steps. A proxy hides its clients.
        let what = match [40, 20, 10, 5, 3].into_iter().find(|step: &u32| clients >= *step) {
            Some(clients) => reasons::failing_for_clients(&failing.reason(), &clients),
            None => failing.reason(),
        };
        match failing.kind {
            FailureKind::Limit => reasons::users_fail_at_limit(group, plane, since, &what),
            _ if failing.routes.is_empty() => self.page(&what),
            _ => reasons::users_fail_on_paths(&self.page(&what)),
        }
    }

    fn ticket(&self) -> Reason {
        let Self { group, plane, other, since, failing, .. } = self;
        let state = match &self.response {
            Response::Moves(shift) => reasons::answers_moving(other, shift),
            Response::Stays(why) => reasons::answers_staying(why, plane),
        };
        reasons::answers_hidden(group, plane, since, &failing.reason(), &state)
    }
}

/// Describes answers that may be a fault, but are no evidence against the plane.
fn doubt(cx: &Context, group: &GroupName, record: &GroupRecord) -> Option<Reason> {
    let plane = || Some(&cx.ledger.routes().get(group)?.plane);
    let changed = record.changed_paths(cx.now);
    if !changed.is_empty() {
        let paths = changed.iter().map(|it| reasons::answers_changed_path(&it.name, &it.status));
        return Some(reasons::answers_changed(group, plane()?, &Vec::from_iter(paths).reason()));
    }
    let since = record.few_clients_fail_since(cx.wall_now())?;
    let plane = plane()?;
    (since > cx.ledger.settled_at(group) && cx.ledger.reported(group, plane).down == 0)
        .then(|| reasons::answers_few_clients(group, plane))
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
