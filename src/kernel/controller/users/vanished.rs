//! The alarm for a group whose steady traffic has vanished after a move. Users who fail at DNS or at
//! the TLS handshake send no request that could count as failed.

use biplane_model::{WallTime, reasons};

use super::records::UserRecords;
use crate::controller::Context;
use crate::controller::alarm::conditions::Conditions;
use crate::controller::paths::survey::Survey;
use crate::ledger::AlarmKind;
use crate::served::History;
use crate::switchover::Step;

/// Traffic is steady if each of the `PERIODS` before a move has had `PERIOD_REQUESTS`.
const PERIODS: u64 = 6;
const PERIOD_MS: u64 = 10_000;
const PERIOD_REQUESTS: u64 = 5;
/// Traffic has vanished after this time without a request.
const SILENCE_MS: u64 = 30_000;
/// A later silence is not due to the move. Browsers keep a DNS answer for a minute.
const WATCHED_MS: u64 = 110_000;
/// Time after which the lower traffic counts as usual, and the alarm ends.
const ALARM_MS: u64 = 3_600_000;

pub(crate) fn conditions_of_vanished(
    cx: &Context,
    records: &UserRecords,
    survey: &Survey<'_>,
    all: &mut Conditions,
) {
    let (ledger, now) = (&cx.ledger, cx.wall_now());
    for (group, record) in &records.groups {
        let Some(last) = ledger.last_switchover(group) else { continue };
        let Some(routed) = last.steps.iter().rfind(|it| it.step == Step::Routed) else { continue };
        let age_ms = now.0.saturating_sub(routed.wall.0);
        if age_ms > ALARM_MS || requests(&record.history, now, SILENCE_MS) > 0 {
            continue;
        }
        let subject = format!("traffic of {group}");
        let open = ledger.alarms_kept().about(AlarmKind::PathBroken, &subject);
        let new = || {
            let plane = &ledger.routes().get(group)?.plane;
            let is_watched = (SILENCE_MS..=WATCHED_MS).contains(&age_ms)
                && record.is_reported(cx.now)
                && survey.users_pass_gateways(group, plane);
            let before =
                is_watched.then(|| steady_requests(&record.history, last.steps[0].wall))??;
            Some(reasons::traffic_vanished(group, plane, &before))
        };
        if let Some(text) = open.map(|it| it.condition.text.clone()).or_else(new) {
            all.add(AlarmKind::PathBroken, &subject, text).group = Some(group.clone());
        }
    }
}

/// Returns the HTTP requests in a period. A pool of TCP connections is silent while all is well.
fn requests(history: &History, until: WallTime, period_ms: u64) -> u64 {
    let totals = history.sum(WallTime(until.0.saturating_sub(period_ms)), until);
    if totals.has_only_connections() { 0 } else { totals.users.requests }
}

/// Returns the requests of the minute before a time, if they were steady.
fn steady_requests(history: &History, until: WallTime) -> Option<u64> {
    let ends = (0..PERIODS).map(|nth| WallTime(until.0.saturating_sub(nth * PERIOD_MS)));
    ends.map(|end| Some(requests(history, end, PERIOD_MS)).filter(|it| *it >= PERIOD_REQUESTS))
        .sum()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use serde_json::json;

    use super::*;
    use crate::controller::tests::fixture::*;
    use crate::ledger::{Cluster, GatewayRoute};
    use crate::served::ServedReport;
    use crate::switchover::{Kind, State};

    /// Returns whether the alarm is due 40 s after a move at second 70, with a request in these seconds.
    fn is_raised(has_request: impl Fn(u32) -> bool) -> bool {
        let route: GatewayRoute =
            serde_json::from_value(json!({ "group": "shop", "upstream": {} })).unwrap();
        let mut f =
            Fixture::new(Cluster { routes: [(web(), route)].into(), zones: [].into(), ..shared() });
        let mut report = ServedReport::default();
        for second in 0..110 {
            f.pass(Duration::from_secs(1));
            report.totals.users.requests += u64::from(has_request(second));
            report.totals.waited_us = report.totals.users.requests * 1_000;
            let records =
                json!({ "gateway": "front", "incarnation": 1, "groups": { "shop": report } });
            f.soft.served.on_records(&f.cx, serde_json::from_value(records).unwrap());
            if second == 70 {
                f.switch(Kind::Forced, State::Verifying);
            }
        }
        let mut all = Conditions::default();
        conditions_of_vanished(&f.cx, &f.soft.served, &f.soft.survey(&f.cx).unwrap(), &mut all);
        !all.0.is_empty()
    }

    #[test]
    fn only_steady_traffic_that_ends_after_the_move_is_an_alarm() {
        assert!(is_raised(|second| second < 75));
        assert!(!is_raised(|second| second < 75 || second == 100));
        assert!(!is_raised(|second| second < 50));
        assert!(!is_raised(|second| (40..75).contains(&second)));
    }
}
