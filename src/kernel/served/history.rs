//! A controller's counts of a group's requests in the last minutes, summed over all gateways, and
//! the search in them for the time in which users fail.
//!
//! The search is Page's cumulative sum. Each second adds its failures in excess of a tolerated
//! share. Failures began when the sum last left zero, and lasted until its peak.

use std::collections::VecDeque;
use std::time::Duration;

use biplane_model::{WallTime, whole_ms};
use serde::{Deserialize, Serialize};

use super::limits;
use super::totals::{FailureScope, Share, UserTotals};

const SECOND_MS: u64 = 1_000;
/// The most time that one second's counts cover when requests are rare.
const COVERS_MS_MAX: u64 = 4_000;
/// Failures are over when this many more than the tolerated ones were expected, and none came.
const MISSING_FAILURES: u64 = 20;
/// The most requests that are awaited to show this.
const AWAITED_REQUESTS_MAX: u64 = 1_000;

/// The counts that were reported in the second that ends `at`.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Second {
    at: WallTime,
    totals: UserTotals,
}

/// A time in which too many requests failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stretch {
    pub scope: FailureScope,
    /// Its counts were reported after this time.
    pub after: WallTime,
    /// The end of its last second.
    pub until: WallTime,
    pub share: Share,
    /// How much of it had too many failures.
    pub failing: Duration,
}

/// The seconds with requests, oldest first.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct History(VecDeque<Second>);

/// Returns the share that the cumulative sum tolerates, in parts per million. It is below the
/// limit, so that the sum rises steadily at the limit.
fn tolerated(percent: u8) -> u64 {
    u64::from(percent) * 7_000
}

/// Returns the failures beyond the tolerated ones, in millionths.
fn excess(share: Share, percent: u8) -> i128 {
    i128::from(share.failed) * 1_000_000
        - i128::from(share.requests) * i128::from(tolerated(percent))
}

/// Returns whether the requests since the last failures are enough to show that these are over.
fn shows_end(failures: Share, since: Share, percent: u8) -> bool {
    let rate = failures.ppm().saturating_sub(tolerated(percent)).max(1);
    since.requests >= (MISSING_FAILURES * 1_000_000 / rate).min(AWAITED_REQUESTS_MAX)
}

fn passed(from: WallTime, until: WallTime) -> Duration {
    Duration::from_millis(until.0.saturating_sub(from.0))
}

impl History {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds what a gateway has counted since its last report.
    pub fn add(&mut self, now: WallTime, more: &UserTotals) {
        let at = WallTime((now.0 / SECOND_MS + 1) * SECOND_MS);
        // The cluster's time may have been set back.
        self.0.retain(|it| it.at.0 <= at.0 + COVERS_MS_MAX);
        match self.0.back_mut() {
            _ if *more == UserTotals::default() => {}
            Some(last) if last.at >= at => last.totals.add(more),
            _ => self.0.push_back(Second { at, totals: *more }),
        }
        while self.0.front().is_some_and(|it| passed(it.at, now) > limits::HISTORY) {
            self.0.pop_front();
        }
    }

    /// Returns the history of what users got, in which the requests that retries saved have not failed.
    pub(crate) fn after_retries(&self) -> Self {
        Self(self.0.iter().map(|it| Second { totals: it.totals.after_retries(), ..*it }).collect())
    }

    fn between(&self, after: WallTime, until: WallTime) -> impl Iterator<Item = &Second> {
        self.0.iter().filter(move |it| after < it.at && it.at <= until)
    }

    /// Returns the sum of the seconds that end after `after`, up to `until`.
    pub fn sum(&self, after: WallTime, until: WallTime) -> UserTotals {
        let mut sum = UserTotals::default();
        self.between(after, until).for_each(|second| sum.add(&second.totals));
        sum
    }

    /// Returns the ends of the first and the last of these seconds in which any request failed.
    pub fn failures(&self, after: WallTime, until: WallTime) -> Option<[WallTime; 2]> {
        let seconds = self.between(after, until);
        let mut failing = seconds.filter(|it| it.totals.users.failed > 0 || it.totals.saved > 0);
        let first = failing.next()?.at;
        Some([first, failing.last().map_or(first, |last| last.at)])
    }

    /// Returns the failures that go on at `now`, if they clearly exceed `percent` and have lasted
    /// for `lasting`. The widest scope with such failures is chosen.
    pub fn failing(
        &self,
        percent: u8,
        lasting: Duration,
        after: WallTime,
        now: WallTime,
    ) -> Option<Stretch> {
        let stretches = FailureScope::ALL.map(|scope| self.stretch(scope, percent, after, now));
        stretches.into_iter().flatten().find(|it| {
            it.failing >= lasting
                && it.share.exceeds(percent)
                && !self.have_reconnected(it.until, now)
                && !self.is_over(it.scope, it.share, percent, it.until, now)
        })
    }

    /// Returns the latest rise of the cumulative sum.
    fn stretch(
        &self,
        scope: FailureScope,
        percent: u8,
        after: WallTime,
        now: WallTime,
    ) -> Option<Stretch> {
        let mut peak: Option<Stretch> = None;
        // The requests and the failing time since the peak.
        let (mut tail, mut tail_failing) = (Share::default(), Duration::ZERO);
        let mut previous = after;
        for second in self.between(after, now) {
            let share = second.totals.of(scope);
            if share.requests == 0 {
                continue;
            }
            let before = std::mem::replace(&mut previous, second.at);
            let begin = WallTime(second.at.0.saturating_sub(SECOND_MS));
            if peak.take_if(|it| self.have_reconnected(it.until, begin)).is_some() {
                (tail, tail_failing) = (Share::default(), Duration::ZERO);
            }
            tail = tail.zip(share, u64::saturating_add);
            if excess(share, percent) > 0 {
                let covers = if peak.is_some() { second.at.0 - before.0 } else { SECOND_MS };
                tail_failing += Duration::from_millis(covers.min(COVERS_MS_MAX));
            }
            if excess(tail, percent) > 0 {
                let (after, until, share, failing) =
                    (begin, begin, Share::default(), Duration::ZERO);
                let peak = peak.get_or_insert(Stretch { scope, after, until, share, failing });
                peak.until = second.at;
                peak.share = peak.share.zip(tail, u64::saturating_add);
                peak.failing += tail_failing;
            } else if let Some(it) = peak {
                let is_over = passed(it.until, second.at) >= limits::SAME_OUTAGE
                    && shows_end(it.share, tail, percent);
                if !is_over && excess(it.share, percent) + excess(tail, percent) > 0 {
                    continue;
                }
                peak = None;
            }
            (tail, tail_failing) = (Share::default(), Duration::ZERO);
        }
        peak
    }

    /// Returns the time until which failures that were seen `until` have gone on.
    pub fn extend(
        &self,
        scope: FailureScope,
        percent: u8,
        mut until: WallTime,
        now: WallTime,
    ) -> WallTime {
        let mut sum = 0;
        for second in self.between(until, now) {
            sum += excess(second.totals.of(scope), percent);
            if sum > 0 {
                (sum, until) = (0, second.at);
            }
        }
        until
    }

    /// Returns whether users have been served again since `failures` were last seen at `until`.
    pub fn is_over(
        &self,
        scope: FailureScope,
        failures: Share,
        percent: u8,
        until: WallTime,
        now: WallTime,
    ) -> bool {
        let since = self.sum(until, now).of(scope);
        let time = passed(until, now);
        time >= limits::HISTORY
            || (time >= limits::SERVED_AFTER && shows_end(failures, since, percent))
    }

    /// Returns whether TCP clients have connections again, after their last failure at `until`.
    ///
    /// A pool tries again while it fails, and then keeps its connections, so the requests that
    /// [`Self::is_over`] waits for may never come. That the attempts have ceased after a success shows
    /// the end instead.
    pub fn have_reconnected(&self, until: WallTime, now: WallTime) -> bool {
        let before = |span| WallTime(until.0.saturating_sub(whole_ms(span)));
        let quiet_until = WallTime(until.0.saturating_add(whole_ms(limits::SAME_OUTAGE)));
        if now < quiet_until {
            return false;
        }
        let attempts = self.sum(before(limits::SAME_OUTAGE), until);
        let since = self.sum(until, quiet_until).users;
        // An attempt on the old plane may time out after the last success.
        let last = self.sum(before(limits::SERVED_AFTER), quiet_until).users;
        attempts.has_only_connections()
            && since.failed == 0
            && since.requests < attempts.users.failed
            && last.requests > last.failed
    }

    /// Returns the sum of the last `span`, including the second that has not ended.
    pub fn latest(&self, span: Duration, now: WallTime) -> UserTotals {
        self.sum(WallTime(now.0.saturating_sub(whole_ms(span))), WallTime(u64::MAX))
    }
}
