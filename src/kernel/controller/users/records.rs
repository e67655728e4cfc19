//! Sums up the gateways' records of what users got. Every controller does this, because any may
//! lead next.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::{
    Collect as _, GatewayName, GroupName, Incarnation, Moment, PlaneName, PrincipalName, Reason,
    Route, WallTime, legible, reasons, whole_ms,
};
use serde::{Deserialize, Serialize};

use crate::controller::peer::PeerMessage;
use crate::controller::{Context, GatewayReport, Sink, limits};
use crate::drill::CarriedLoad;
use crate::ledger::{ErrorContext, Ledger};
use crate::served::worse::{Compared, worse};
use crate::served::{
    self, ChangedPath, Clients, Failing, History, Outcomes, PagesToCheck, ServedReport, Share,
    Stretch, UserTotals, Worse,
};
use crate::shift::allows_steps;

/// The time from a request until its report has arrived, and the second that counts it has ended.
pub(super) const REPORT_LAG_MS: u64 = 2_000;
/// The latest part of a failure that a trial is compared with.
const BEFORE_TRIAL_MS: u64 = 30_000;
/// An earlier part is added if that one has fewer requests than this.
const BEFORE_TRIAL_REQUESTS: u64 = 100;
/// After a move, the mean response time is taken over this time.
const SLOWDOWN_OVER: Duration = Duration::from_secs(2);
/// Fewest requests that give such a mean.
const SLOWDOWN_REQUESTS: u64 = 10;
/// Users are served worse if the mean is at least this long.
const SLOWDOWN_MS: u64 = 1_000;
/// It must also be this many times the mean before the move.
const SLOWDOWN_FACTOR: u64 = 5;

/// The failures of a few clients get a ticket if there are this many in two periods in a row.
const FEW_CLIENTS_FAILURES: u64 = 5;

/// One gateway process's records, as controllers relay them.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct GatewayRecords {
    gateway: GatewayName,
    incarnation: Incarnation,
    groups: BTreeMap<GroupName, ServedReport>,
    #[serde(default)]
    credential: Option<PrincipalName>,
}

impl GatewayRecords {
    pub(crate) fn of(report: &GatewayReport) -> Option<Self> {
        let GatewayReport { gateway, incarnation, served, users, credential, .. } = report;
        let mut groups = served.clone();
        // Every witness needs a record, because that holds its credential.
        for group in users.keys().filter(|_| credential.is_some()) {
            groups.entry(group.clone()).or_default();
        }
        (!groups.is_empty()).then(|| Self {
            gateway: gateway.clone(),
            incarnation: *incarnation,
            groups,
            credential: credential.clone(),
        })
    }

    pub(crate) fn pass_on(&self, cx: &Context, out: &mut Sink) {
        let json = serde_json::to_vec(self).expect("records hold only text keys: all JSON");
        out.broadcast(cx, &PeerMessage::Served(json));
    }
}

/// The requests of a group's users in the last ten seconds, rounded to two digits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct UserRates {
    /// The requests in a minute. A connection in `tcp` mode counts as one.
    pub per_minute: u64,
    /// How many of those fail for their users.
    pub failed_per_minute: u64,
    /// How many more a plane fails, and a retry saves.
    pub saved_per_minute: u64,
}

/// The part of a group's record that a controller publishes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct UsersShown {
    pub(crate) at: Moment,
    pub(crate) rates: UserRates,
    /// The only gateway whose users fail, and the pages with which others could confirm that.
    pub(crate) to_confirm: Option<(GatewayName, PagesToCheck)>,
}

/// The latest record of one gateway process.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Feed {
    gateway: GatewayName,
    incarnation: Incarnation,
    at: Moment,
    report: ServedReport,
    #[serde(default)]
    credential: Option<PrincipalName>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct GroupRecord {
    pub(super) history: History,
    feeds: Vec<Feed>,
    show_at: Moment,
    /// When the failures of a few clients were last reported.
    #[serde(default)]
    few_failed_at: WallTime,
}

/// The records of all groups that have had users.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct UserRecords {
    pub(super) groups: BTreeMap<GroupName, GroupRecord>,
}

/// Returns the percentage of failed requests from which a group's users count as failing.
pub(super) fn failing_percent(ledger: &Ledger, group: &GroupName) -> u8 {
    let max_errors = ledger.config().and_then(|it| it.groups.get(group)?.policy.max_errors);
    max_errors.unwrap_or(u8::MAX).min(served::limits::FAILING_PERCENT)
}

impl UserRecords {
    pub(crate) fn size(&self) -> usize {
        self.groups.len()
    }

    /// Forgets the groups that were removed.
    pub(crate) fn keep(&mut self, ledger: &Ledger) {
        self.groups.retain(|group, _| ledger.routes().contains_key(group));
    }

    /// Forgets a gateway that was removed.
    pub(crate) fn forget(&mut self, gateway: &GatewayName) {
        self.groups.values_mut().for_each(|it| it.feeds.retain(|feed| feed.gateway != *gateway));
    }

    /// Adds what a gateway has counted since its last report. Returns what is due to be published.
    pub(crate) fn on_records(
        &mut self,
        cx: &Context,
        records: GatewayRecords,
    ) -> Vec<(GroupName, UsersShown)> {
        let GatewayRecords { gateway, incarnation, groups, credential } = records;
        let known = groups.into_iter().filter(|(group, _)| cx.ledger.routes().contains_key(group));
        let add = |(group, report): (GroupName, ServedReport)| {
            let record = self.groups.entry(group.clone()).or_default();
            record.add(
                cx,
                Feed {
                    gateway: gateway.clone(),
                    incarnation,
                    at: cx.now,
                    report: bounded(report),
                    credential: credential.clone(),
                },
            );
            (cx.now >= record.show_at).then(|| (group, record.show(cx)))
        };
        known.filter_map(add).collect()
    }

    /// Returns what the gateways have recorded about the failures on a plane, for the ledger.
    pub(super) fn context(
        &self,
        cx: &Context,
        group: &GroupName,
        plane: &PlaneName,
        route: &Route,
    ) -> Option<ErrorContext> {
        let record = self.groups.get(group)?;
        let (percent, now) = (failing_percent(&cx.ledger, group), cx.wall_now());
        let totals = record.before_trial(percent, cx.ledger.settled_at(group), now);
        let checks = record.current(cx.now).filter_map(|feed| {
            let checked = feed.report.checked.as_ref()?;
            let applies = checked.plane == *plane && checked.epoch == route.epoch;
            applies.then(|| (feed.gateway.clone(), checked.results))
        });
        let spread = record.current(cx.now).map(|feed| feed.report.spread).max().unwrap_or(0);
        let (reads, writes) = (totals.reads().ppm(), totals.writes);
        Some(ErrorContext {
            plane: totals.plane,
            users: totals.harm(),
            only_writes_fail: writes.exceeds(percent)
                && reads < u64::from(percent) * 10_000
                && writes.ppm() > 4 * reads,
            allows_steps: allows_steps(totals.plane, record.rates(now).per_minute, spread),
            checks: checks.collect_map(),
            credentials: (record.feeds.iter())
                .filter_map(|feed| Some((feed.gateway.clone(), feed.credential.clone()?)))
                .collect_map(),
        })
    }

    /// Returns whether no request has failed since the groups that this one needs have recovered. A
    /// gateway with few users remembers the earlier failures for minutes.
    pub(super) fn has_recovered_with_needed(&self, ledger: &Ledger, group: &GroupName) -> bool {
        let settings = ledger.config().and_then(|it| it.groups.get(group));
        let needed = settings.into_iter().flat_map(|it| it.needed());
        let recovered = needed.map(|it| ledger.settled_at(it)).max();
        let history = self.groups.get(group).map(|it| &it.history).filter(|it| !it.is_empty());
        history.zip(recovered).is_some_and(|(history, recovered)| {
            let after = recovered.0 + whole_ms(served::limits::LASTING_AFTER_MOVE) + REPORT_LAG_MS;
            history.failures(WallTime(after), WallTime(u64::MAX)).is_none()
        })
    }

    /// Describes the failures that a group's users have had since its route last changed, if they
    /// are too many.
    pub(crate) fn against_stay(&self, cx: &Context, group: &GroupName) -> Option<Reason> {
        let record = self.groups.get(group)?;
        let moved = cx.ledger.settled_at(group);
        let what = match record.since_move(cx, group, moved) {
            Some(stretch) => record.describe(cx, stretch).reason(),
            None => record.only_clients_fail(cx, group, moved)?,
        };
        Some(reasons::users_fail_after_move(&what))
    }

    /// Compares what the users of `plane` get with what those of the other plane get, or last got.
    /// `here` and `there` are all requests on both.
    pub(crate) fn worse(
        &self,
        cx: &Context,
        group: &GroupName,
        plane: &PlaneName,
        [here, there]: [Share; 2],
    ) -> Option<Worse> {
        let mut parts = Outcomes::default();
        let record = self.groups.get(group);
        for feed in record.into_iter().flat_map(|it| it.current(cx.now)) {
            parts.add(&feed.report.outcomes);
        }
        let plane = usize::from(plane > cx.ledger.config()?.other_plane(plane)?);
        let percent = failing_percent(&cx.ledger, group);
        worse(Compared { here, there, parts: &parts, plane, percent })
    }

    /// Describes the failures or delays since `since`, if they clearly exceed those before a move `began`.
    pub(crate) fn worse_than_before(
        &self,
        cx: &Context,
        group: &GroupName,
        began: WallTime,
        since: WallTime,
    ) -> Option<Reason> {
        let record = self.groups.get(group)?;
        let before = record.history.sum(WallTime(began.0.saturating_sub(BEFORE_TRIAL_MS)), began);
        let Some(stretch) = record.since_move(cx, group, since) else {
            let is_settled = cx.wall_now().0 >= since.0 + whole_ms(SLOWDOWN_OVER) + REPORT_LAG_MS;
            return slowdown(&before, &record.history.latest(SLOWDOWN_OVER, cx.wall_now()))
                .filter(|_| is_settled);
        };
        let before = before.of(stretch.scope);
        // The counts from before the move may be forgotten, although users failed then.
        let outage = cx.ledger.last_outage(group).filter(|it| it.detected.wall <= began);
        let was_failing =
            outage.is_some_and(|it| it.end.as_ref().is_none_or(|end| end.when.wall >= began));
        // The gateways' parts would include the pause of a database that has moved too. The stretch
        // is the writes or the broken paths, if only those fail.
        let (parts, percent) = (&Outcomes::default(), failing_percent(&cx.ledger, group));
        let compared = Compared { here: stretch.share, there: before, parts, plane: 0, percent };
        let is_worse = worse(compared).is_some() && (before.requests > 0 || !was_failing);
        is_worse.then(|| record.describe(cx, stretch).reason())
    }

    /// Returns the load that was served `over` the latest time with complete counts, or `None` if that
    /// time began before `since`.
    pub(crate) fn load(
        &self,
        now: WallTime,
        over: Duration,
        since: WallTime,
    ) -> Option<CarriedLoad> {
        let until = WallTime(now.0.saturating_sub(REPORT_LAG_MS));
        let over_ms = over.as_secs().max(1) * 1_000;
        let after = until.0.checked_sub(over_ms).map(WallTime).filter(|after| *after >= since)?;
        let mut load = CarriedLoad::default();
        for (group, record) in &self.groups {
            let UserTotals { users, saved, waited_us, .. } = record.history.sum(after, until);
            let served = users.requests.saturating_sub(users.failed.saturating_add(saved));
            load.per_minute.insert(group.clone(), served.saturating_mul(60_000) / over_ms);
            load.in_flight_milli = load.in_flight_milli.saturating_add(waited_us / over_ms);
        }
        Some(load)
    }
}

impl GroupRecord {
    fn add(&mut self, cx: &Context, new: Feed) {
        self.feeds.retain(|feed| cx.now.since(feed.at) < limits::RECORD_KEPT);
        let is_same =
            |it: &&mut Feed| (&it.gateway, it.incarnation) == (&new.gateway, new.incarnation);
        let is_full = self.feeds.len() >= 2 * limits::GATEWAYS;
        let totals = new.report.totals;
        // Older counts are of unknown age.
        let is_young = new.report.counted_ms <= whole_ms(limits::GATEWAY_SILENCE);
        let more = match self.feeds.iter_mut().find(is_same) {
            Some(feed) if totals.users.requests >= feed.report.totals.users.requests => {
                totals.since(&std::mem::replace(feed, new).report.totals)
            }
            // Reports can overtake each other when a gateway turns to another controller.
            Some(feed) if cx.now.since(feed.at) < limits::GATEWAY_SILENCE => return,
            Some(feed) => return *feed = new,
            None if is_full => return,
            None => {
                self.feeds.push(new);
                if is_young { totals } else { UserTotals::default() }
            }
        };
        if more.of_few_clients > 0 {
            self.few_failed_at = cx.wall_now();
        }
        self.history.add(cx.wall_now(), &more);
    }

    fn current(&self, now: Moment) -> impl Iterator<Item = &Feed> {
        self.feeds.iter().filter(move |feed| now.since(feed.at) <= limits::GATEWAY_SILENCE)
    }

    /// Returns whether a gateway reports on the group. Otherwise a lack of failures means nothing.
    pub(super) fn is_reported(&self, now: Moment) -> bool {
        self.current(now).next().is_some()
    }

    fn rates(&self, now: WallTime) -> UserRates {
        let after = WallTime(now.0.saturating_sub(whole_ms(limits::RATES_OVER)));
        let UserTotals { users, saved, .. } = self.history.sum(after, now);
        let per_minute =
            |count: u64| two_digits(count.saturating_mul(60) / limits::RATES_OVER.as_secs());
        UserRates {
            per_minute: per_minute(users.requests),
            failed_per_minute: per_minute(users.failed),
            saved_per_minute: per_minute(saved),
        }
    }

    fn show(&mut self, cx: &Context) -> UsersShown {
        self.show_at = cx.now + limits::RATES_EVERY;
        let pages = |feed: &Feed| Some((feed.gateway.clone(), feed.report.failing_pages.clone()?));
        let mut failing = self.current(cx.now).filter_map(pages);
        let to_confirm = failing.next().filter(|_| failing.next().is_none());
        UsersShown { at: cx.now, rates: self.rates(cx.wall_now()), to_confirm }
    }

    /// Returns the latest counts of the failures that go on.
    fn before_trial(&self, percent: u8, settled: WallTime, now: WallTime) -> UserTotals {
        let Some(stretch) = self.history.failing(percent, Duration::ZERO, settled, now) else {
            return self.history.latest(served::limits::SERVED_AFTER, now);
        };
        // The first second may have begun before the failures.
        let whole =
            WallTime(stretch.after.0 + 1_000).min(WallTime(now.0.saturating_sub(REPORT_LAG_MS)));
        let latest = whole.max(WallTime(now.0.saturating_sub(BEFORE_TRIAL_MS)));
        let [latest, whole] =
            [latest, whole].map(|after| self.history.sum(after, WallTime(u64::MAX)));
        if latest.plane.requests >= BEFORE_TRIAL_REQUESTS { latest } else { whole }
    }

    /// Returns the failures that go on, among the requests that have ended since a move.
    pub(super) fn since_move(
        &self,
        cx: &Context,
        group: &GroupName,
        moved: WallTime,
    ) -> Option<Stretch> {
        let (percent, lasting) =
            (failing_percent(&cx.ledger, group), served::limits::LASTING_AFTER_MOVE);
        self.history.failing(percent, lasting, WallTime(moved.0 + REPORT_LAG_MS), cx.wall_now())
    }

    /// Describes the failures since a move, if the group has only one or two clients, and they fail more
    /// than before. They are too few to move a group, but a drill that fails all its users has not passed.
    fn only_clients_fail(
        &self,
        cx: &Context,
        group: &GroupName,
        moved: WallTime,
    ) -> Option<Reason> {
        let (after, open_end) = (WallTime(moved.0 + REPORT_LAG_MS), WallTime(u64::MAX));
        let [first, last] = self.history.failures(after, open_end)?;
        let since = self.history.sum(after, open_end);
        let before = self.history.sum(WallTime(moved.0.saturating_sub(BEFORE_TRIAL_MS)), moved);
        let applies =
            self.current(cx.now).all(|it| u32::from(it.report.spread) < served::limits::SEVERAL)
                && last.0 - first.0 >= whole_ms(served::limits::LASTING_AFTER_MOVE)
                && before.users.requests > 0
                && !since.has_only_connections();
        let here = Share { failed: since.of_few_clients, ..since.users };
        let (parts, percent) = (&Outcomes::default(), failing_percent(&cx.ledger, group));
        let compared = Compared { here, there: before.users, parts, plane: 0, percent };
        (applies && worse(compared).is_some())
            .then(|| reasons::users_only_clients_fail(&here.failed, &here.requests))
    }

    pub(super) fn describe(&self, cx: &Context, stretch: Stretch) -> Failing {
        let routes = self.current(cx.now).flat_map(|feed| &feed.report.broken_routes);
        let mut routes: Vec<String> = routes.cloned().collect();
        routes.sort();
        routes.dedup();
        routes.truncate(served::limits::ROUTES_NAMED);
        let totals = self.history.sum(stretch.after, stretch.until);
        let kind = totals.commonest();
        Failing { scope: stretch.scope, share: stretch.share, kind, routes, is_over: false }
    }

    /// Returns the gateways with a process that has stopped reporting since `from`, or that had
    /// stopped before and has no successor.
    pub(super) fn unknown_since(
        &self,
        cx: &Context,
        from: WallTime,
    ) -> impl Iterator<Item = &GatewayName> {
        let period_ms = cx.wall_now().0.saturating_sub(from.0) + REPORT_LAG_MS;
        let is_unknown = move |feed: &&Feed| {
            let silence = cx.now.since(feed.at);
            silence > limits::GATEWAY_SILENCE
                && (whole_ms(silence) <= period_ms
                    || self.current(cx.now).all(|other| other.gateway != feed.gateway))
        };
        self.feeds.iter().filter(is_unknown).map(|feed| &feed.gateway)
    }

    /// Returns whether too many requests have failed for long enough, even with retries.
    pub(super) fn harms_users(&self, percent: u8, now: WallTime) -> bool {
        let history = self.history.after_retries();
        history.failing(percent, served::limits::LASTING, WallTime::default(), now).is_some()
    }

    /// Returns whether nine tenths of the failures that users see are a maintenance page.
    pub(super) fn shows_maintenance_page(&self, now: WallTime) -> bool {
        let totals = self.history.latest(served::limits::ROUTE_WATCHED, now);
        totals.maintenance > 0
            && totals.maintenance.saturating_mul(10) >= totals.unsaved.saturating_mul(9)
    }

    pub(super) fn failing_clients(&self, now: Moment) -> u32 {
        let clients = self.current(now).map(|feed| feed.report.failing_clients);
        clients.fold(Clients::default(), Clients::union).len()
    }

    pub(super) fn changed_paths(&self, now: Moment) -> Vec<&ChangedPath> {
        let mut paths: Vec<_> = self.current(now).flat_map(|feed| &feed.report.changed).collect();
        paths.sort();
        paths.dedup_by_key(|it| &it.name);
        paths.truncate(served::limits::ROUTES_NAMED);
        paths
    }

    /// Returns the start of the last two periods, if a few clients have had nearly all failures in
    /// both, and those were enough for an outage.
    pub(super) fn few_clients_fail_since(&self, now: WallTime) -> Option<WallTime> {
        let before =
            |at: WallTime| WallTime(at.0.saturating_sub(whole_ms(served::limits::LASTING)));
        let fail_until = |until: WallTime| {
            let totals = self.history.sum(before(until), until);
            let share = Share { failed: totals.of_few_clients, ..totals.users };
            share.failed >= FEW_CLIENTS_FAILURES.max(totals.plane.failed.saturating_mul(4))
                && share.ppm() >= u64::from(served::limits::FAILING_PERCENT) * 10_000
        };
        (self.few_failed_at > before(now) && fail_until(now) && fail_until(before(now)))
            .then(|| before(before(now)))
    }

    pub(super) fn latest_share(&self, now: WallTime) -> Share {
        self.history.latest(limits::RATES_OVER, now).plane
    }
}

/// Describes response times that have grown as in an overloaded plane's queue. They do so some seconds
/// before requests time out.
fn slowdown(before: &UserTotals, now: &UserTotals) -> Option<Reason> {
    let mean_ms = |it: &UserTotals| {
        (it.users.requests >= SLOWDOWN_REQUESTS).then(|| it.waited_us / it.users.requests / 1_000)
    };
    let (before_ms, now_ms) = (mean_ms(before)?, mean_ms(now)?);
    (now_ms >= SLOWDOWN_MS.max(SLOWDOWN_FACTOR * before_ms))
        .then(|| reasons::served_slowly(&now_ms, &before_ms))
}

/// Rounds to two digits, so that steady traffic seldom changes what is published.
fn two_digits(number: u64) -> u64 {
    let unit = 10_u64.pow(number.checked_ilog10().unwrap_or(0).saturating_sub(1));
    number.saturating_add(unit / 2) / unit * unit
}

/// Cuts a report from outside the cluster to the limits.
fn bounded(mut report: ServedReport) -> ServedReport {
    use served::limits::{ROUTE_CHARS, ROUTES_COMPARED, ROUTES_NAMED};
    report.broken_routes.truncate(ROUTES_NAMED);
    report.changed.truncate(ROUTES_NAMED);
    report.outcomes.paths.truncate(ROUTES_COMPARED);
    let changed = report.changed.iter_mut().map(|it| &mut it.name);
    let compared = report.outcomes.paths.iter_mut().map(|it| &mut it.name);
    for route in report.broken_routes.iter_mut().chain(changed).chain(compared) {
        *route = legible::shortened(&legible::one_line(route), ROUTE_CHARS);
    }
    if let Some(failing) = &mut report.failing_pages {
        failing.pages.truncate(ROUTES_NAMED);
        failing.pages.retain(|page| page.host.len() <= 255 && page.path.len() <= ROUTE_CHARS);
    }
    report
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slowdown_needs_a_long_wait_that_is_new_and_enough_requests() {
        let totals = |requests: u64, ms: u64| UserTotals {
            users: Share { requests, failed: 0 },
            waited_us: requests * ms * 1_000,
            ..UserTotals::default()
        };
        for (before_ms, requests, now_ms, expected) in [
            (100, 20, 1_000, true),
            (10, 20, 900, false),
            (400, 20, 1_900, false),
            (100, 9, 5_000, false),
        ] {
            assert_eq!(
                slowdown(&totals(500, before_ms), &totals(requests, now_ms)).is_some(),
                expected,
                "{before_ms} {now_ms}"
            );
        }
    }
}
