//! The leader logs what users get in an outage, begins one when they fail behind passing health
//! checks, and compares a trial's switchover with the time before it.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use biplane_model::{Collect as _, GroupName, Moment, OutageId, WallTime, whole_ms};
use serde::{Deserialize, Serialize};

use super::errors::UserReports;
use super::records::{GroupRecord, REPORT_LAG_MS, UserRecords, failing_percent};
use crate::controller::{Context, Sink, limits};
use crate::ledger::{Command, Outage, limits as of_ledger};
use crate::served::{self, Failing, Stretch, UserImpact};

/// Time after its end for which an outage may still get its counts.
const COUNTED_WITHIN_MS: u64 = 60_000;

/// When this leader last proposed the counts, and the result of a trial, of each group.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct UserOutages {
    counted: BTreeMap<GroupName, Moment>,
    judged: BTreeMap<GroupName, Moment>,
}

/// One group, with its record and its latest outage.
#[derive(Clone, Copy)]
struct Subject<'a> {
    cx: &'a Context,
    group: &'a GroupName,
    record: &'a GroupRecord,
    outage: Option<&'a Outage>,
    now: WallTime,
}

impl UserOutages {
    pub(crate) fn watch(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        records: &UserRecords,
        samples: &UserReports,
    ) {
        let ledger = &cx.ledger;
        self.counted.retain(|_, at| cx.now.since(*at) < 3 * limits::IMPACT_LOGGED);
        self.judged.retain(|_, at| cx.now.since(*at) < limits::IMPACT_LOGGED);
        // A new process may have no record of a group whose users were failing.
        let failing =
            ledger.open_outages().map(|it| &it.group).filter(|it| ledger.failing(it).is_some());
        let groups: BTreeSet<&GroupName> = records.groups.keys().chain(failing).collect();
        if groups.is_empty() {
            return;
        }
        let mut latest = BTreeMap::new();
        for outage in ledger.stored_outages().filter(|it| groups.contains(&it.group)) {
            latest.entry(&outage.group).or_insert(outage);
        }
        let none = GroupRecord::default();
        for group in groups {
            let record = records.groups.get(group).unwrap_or(&none);
            let subject = Subject {
                cx,
                group,
                record,
                outage: latest.get(group).copied(),
                now: cx.wall_now(),
            };
            // Evidence against the plane shows already that the failures are no passing burst.
            let has_evidence =
                ledger.user_errors(group).is_some() || ledger.trying(group).is_some();
            let lasting = if has_evidence { Duration::ZERO } else { served::limits::LASTING };
            self.count(out, subject, lasting);
            if !self.judged.contains_key(group)
                && let Some(command) = subject.trial_result(records, samples)
            {
                self.judged.insert(group.clone(), cx.now);
                out.propose(command);
            }
        }
    }

    /// Begins the outage of a group ahead of the evidence against its plane, so that the outage is
    /// dated by its first failed request.
    pub(super) fn before_evidence(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        records: &UserRecords,
        group: &GroupName,
    ) {
        if let Some(record) = records.groups.get(group)
            && cx.ledger.failing(group).is_none()
        {
            let outage = cx.ledger.last_outage(group);
            self.count(
                out,
                Subject { cx, group, record, outage, now: cx.wall_now() },
                Duration::ZERO,
            );
        }
    }

    /// Logs the counts of an outage. A new one begins when users have failed for `lasting`.
    fn count(&mut self, out: &mut Sink, subject: Subject<'_>, lasting: Duration) {
        let Subject { cx, group, .. } = subject;
        let counts = match cx.ledger.failing(group) {
            Some((impact, failing)) => subject.continued(impact, failing),
            None => subject.begun(lasting).or_else(|| subject.of_short_outage()),
        };
        let Some((outage, impact)) = counts else { return };
        let is_old = impact.first_failure.is_some_and(|first| subject.now.0 > first.0 + 60_000);
        let pause = match (impact.ongoing(), cx.ledger.failing(group)) {
            (Some(_), Some(_)) => limits::IMPACT_LOGGED * if is_old { 3 } else { 1 },
            // The ledger ignores a start or an end that it has had already.
            _ => Duration::ZERO,
        };
        if self.counted.get(group).is_none_or(|at| cx.now.since(*at) >= pause) {
            self.counted.insert(group.clone(), cx.now);
            out.propose(Command::Impact { group: group.clone(), outage, impact });
        }
    }
}

/// New counts, and the outage whose counts they continue.
type Counts = (Option<OutageId>, UserImpact);

fn fault_of(outage: &Outage) -> WallTime {
    WallTime(outage.detected.wall.0.saturating_sub(outage.seen_within_ms))
}

impl Subject<'_> {
    fn percent(self) -> u8 {
        failing_percent(&self.cx.ledger, self.group)
    }

    /// Adds the seconds from `impact.counted_until` up to `until`.
    fn add(self, mut impact: UserImpact, until: WallTime) -> UserImpact {
        let (history, after) = (&self.record.history, impact.counted_until);
        let more = history.sum(after, until);
        impact.requests = impact.requests.saturating_add(more.users.requests);
        impact.failed = impact.failed.saturating_add(more.users.failed);
        impact.saved = impact.saved.saturating_add(more.saved);
        if let Some([first, last]) = history.failures(after, until) {
            impact
                .first_failure
                .get_or_insert_with(|| WallTime(first.0.saturating_sub(REPORT_LAG_MS)));
            impact.last_failure = Some(last);
        }
        let silent = self.record.unknown_since(self.cx, after).cloned();
        let unknown: BTreeSet<_> = impact.unknown.into_iter().chain(silent).collect_set();
        impact.unknown = unknown.into_iter().take(limits::OVERVIEW_ITEMS).collect();
        UserImpact { counted_until: until.max(after), ..impact }
    }

    /// Returns the counts so far of the latest outage.
    fn so_far(outage: &Outage) -> UserImpact {
        let none = || UserImpact { counted_until: fault_of(outage), ..UserImpact::default() };
        outage.users.clone().unwrap_or_else(none)
    }

    /// Returns the counts of failures that have just turned out to be too many.
    fn begun(self, lasting: Duration) -> Option<Counts> {
        let counted = self.outage.and_then(|it| it.users.as_ref()).map(|it| it.counted_until);
        let after = counted.filter(|it| *it <= self.now).unwrap_or_default();
        let stretch = self.record.history.failing(self.percent(), lasting, after, self.now)?;
        // The first failures may have been left out, as those of the worst clients.
        let start = WallTime(stretch.after.0.saturating_sub(REPORT_LAG_MS)).max(after);
        let same_until = |end: WallTime| end.0 + whole_ms(served::limits::SAME_OUTAGE);
        let outage =
            self.outage.filter(|it| it.end.is_none_or(|end| start.0 <= same_until(end.when.wall)));
        let mut impact = outage.map(Self::so_far).unwrap_or_default();
        if outage.is_none_or(|it| it.users.is_none() && start < impact.counted_until) {
            impact.counted_until = start;
        }
        impact.failing = Some(self.record.describe(self.cx, stretch));
        Some((outage.map(|it| it.id), self.add(impact, stretch.until)))
    }

    /// Returns the counts of failures that were going on, if there is news.
    fn continued(self, known: &UserImpact, failing: &Failing) -> Option<Counts> {
        let (history, percent) = (&self.record.history, self.percent());
        let after = known.counted_until;
        let lately = WallTime(self.now.0.saturating_sub(60_000));
        let latest = history.failing(percent, served::limits::LASTING_AFTER_MOVE, lately, self.now);
        let until = history.extend(failing.scope, percent, after, self.now);
        // The end of failures shows later among fewer requests, so a narrower scope takes over only
        // if its failures have outlasted the others.
        let other = latest.filter(|it| match it.scope.cmp(&failing.scope) {
            Ordering::Less => it.until > after,
            Ordering::Equal => false,
            Ordering::Greater => it.until.0 > until.0 + 1_000,
        });
        let (failing, until) = if let Some(stretch) = other {
            (self.record.describe(self.cx, stretch), stretch.until)
        } else {
            let more = history.sum(after, until).of(failing.scope);
            let share = served::Share {
                requests: failing.share.requests.saturating_add(more.requests),
                failed: failing.share.failed.saturating_add(more.failed),
            };
            let stretch = |it: Stretch| Stretch { scope: failing.scope, share, ..it };
            let described = latest
                .filter(|_| until > after)
                .map(|it| self.record.describe(self.cx, stretch(it)));
            (described.unwrap_or_else(|| Failing { share, ..failing.clone() }), until)
        };
        // The cluster's time may have been set back.
        let is_over = after.0 > self.now.0 + whole_ms(served::limits::HISTORY)
            || history.is_over(failing.scope, failing.share, percent, until, self.now)
            || (self.record.is_reported(self.cx.now) && history.have_reconnected(until, self.now));
        let failing = Some(Failing { is_over, ..failing });
        let impact = self.add(UserImpact { failing, ..known.clone() }, until);
        (impact != *known).then_some((Some(self.outage?.id), impact))
    }

    /// Returns the counts of an outage whose failures were too brief to count by themselves, or
    /// happened where no gateway could count them.
    fn of_short_outage(self) -> Option<Counts> {
        let outage = self.outage?;
        let known = Self::so_far(outage);
        let until = match outage.end.map(|end| end.when.wall.0 + REPORT_LAG_MS) {
            None => known.counted_until,
            Some(end) if known.failing.is_some() || end <= known.counted_until.0 => return None,
            Some(end) if (end + 1_000..end + COUNTED_WITHIN_MS).contains(&self.now.0) => {
                WallTime(end)
            }
            Some(_) => return None,
        };
        let impact = self.add(known.clone(), until);
        let is_news =
            impact.unknown != known.unknown || (outage.end.is_some() && impact.requests > 0);
        is_news.then_some((Some(outage.id), impact))
    }

    fn trial_result(self, records: &UserRecords, samples: &UserReports) -> Option<Command> {
        let Self { cx, group, record, now, .. } = self;
        let (trial, switchover, routed) = cx.ledger.watched_move(group)?;
        if now.0 >= routed.wall.0 + whole_ms(of_ledger::MOVE_WATCHED) {
            return None;
        }
        let stretch = record.since_move(cx, group, routed.wall);
        let totals = stretch.map(|it| record.history.sum(it.after, now)).unwrap_or_default();
        let switchover = switchover.id;
        if let Some(worse) =
            records.worse(cx, group, &trial.to, [totals.harm(), trial.users_before])
            && !samples.both_planes_fail(cx, group, &trial.to)
        {
            let after = worse.here;
            let evidence = Some(worse);
            return Some(Command::TrialFailed { switchover, is_worse: true, after, evidence });
        }
        let stretch = stretch?;
        let is_no_better = trial.setback.is_none()
            && stretch.failing >= served::limits::LASTING
            && stretch.after.0 < routed.wall.0 + whole_ms(served::limits::SAME_OUTAGE)
            && totals.plane.ppm() * 2 > trial.plane_before.ppm();
        let (after, evidence) = (totals.plane, None);
        is_no_better.then_some(Command::TrialFailed {
            switchover,
            is_worse: false,
            after,
            evidence,
        })
    }
}
