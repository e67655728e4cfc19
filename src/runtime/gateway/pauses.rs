//! Decides when a gateway may order a certificate again.
//!
//! Let's Encrypt allows the gateways of one account five failed challenges for a name, and then one every 12 minutes.

use std::time::Duration;

use biplane_model::{WallTime, whole_ms};
use biplane_net::acme::OrderError;
use serde::{Deserialize, Serialize};

/// The pause after a first failure. It triples with each further one.
const FIRST_PAUSE: Duration = Duration::from_secs(10);
/// The same after a failed challenge.
const FIRST_PAUSE_AFTER_CHALLENGE: Duration = Duration::from_mins(8);
pub(super) const LONGEST_PAUSE: Duration = Duration::from_hours(1);
/// Let's Encrypt's longest limit lasts a week.
const LONGEST_DEMAND: Duration = Duration::from_hours(7 * 24);
/// Two gateways that order at the same moment may be given one order, which then fails for one of them.
const FAILURES_TOLERATED: u32 = 1;

/// The failed orders for one name since its last certificate.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Failures {
    pub(super) count: u32,
    /// How many of them were failed challenges.
    challenges: u32,
    pub(super) retry_at: WallTime,
    pub(super) why: String,
    /// Why the last challenge has failed. A refusal that follows must not hide that.
    cause: Option<String>,
    demand: Option<Demand>,
}

/// An authority's `Retry-After`. Not even a reload ends it.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Demand {
    directory: String,
    until: WallTime,
}

pub(super) fn after(time: WallTime, span: Duration) -> WallTime {
    WallTime(time.0.saturating_add(whole_ms(span)))
}

impl Failures {
    pub(super) fn and(
        &self,
        now: WallTime,
        OrderError { why, has_failed_challenge }: OrderError,
    ) -> Self {
        let (first, before) = if has_failed_challenge {
            (FIRST_PAUSE_AFTER_CHALLENGE, self.challenges)
        } else {
            (FIRST_PAUSE, self.count)
        };
        let pause = whole_ms(first.saturating_mul(3_u32.saturating_pow(before)).min(LONGEST_PAUSE));
        let jitter = getrandom::u64().unwrap_or_default() % (pause / 4);
        Self {
            count: self.count.saturating_add(1),
            challenges: self.challenges.saturating_add(has_failed_challenge.into()),
            retry_at: WallTime(now.0 + pause - jitter),
            cause: has_failed_challenge.then(|| why.clone()).or_else(|| self.cause.clone()),
            why,
            demand: None,
        }
    }

    pub(super) fn obey(&mut self, directory: &str, now: WallTime, pause: Duration) {
        self.demand = Some(Demand {
            directory: directory.to_owned(),
            until: after(now, pause.min(LONGEST_DEMAND)),
        });
    }

    /// Returns until when this authority wants no request.
    pub(super) fn demanded(&self, directory: &str) -> WallTime {
        self.demand
            .as_ref()
            .filter(|it| it.directory == directory)
            .map(|it| it.until)
            .unwrap_or_default()
    }

    /// Returns when it may get the next order.
    pub(super) fn next_order(&self, directory: &str) -> WallTime {
        self.demanded(directory).max(self.retry_at)
    }

    pub(super) const fn have_failed_one_challenge(&self) -> bool {
        self.challenges == 1
    }

    /// Returns the text for the alarm, unless the next order may well succeed.
    pub(super) fn complaint(&self) -> Option<String> {
        let why = &self.why;
        match &self.cause {
            Some(cause) if cause != why => Some(format!("{cause}. Since then, {why}")),
            None if self.count <= FAILURES_TOLERATED && self.demand.is_none() => None,
            _ => Some(why.clone()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error(why: &str, has_failed_challenge: bool) -> OrderError {
        OrderError { why: why.to_owned(), has_failed_challenge }
    }

    #[test]
    fn two_gateways_stay_within_five_failed_challenges_and_one_in_twelve_minutes() {
        let (mut failures, mut now) = (Failures::default(), WallTime(0));
        for failed in 1..100 {
            assert!(
                2 * failed <= 5 + now.0 / whole_ms(Duration::from_mins(12)),
                "failure {failed} at {now}"
            );
            failures = failures.and(now, error("port 80 is closed", true));
            now = failures.next_order("ca");
        }
    }

    #[test]
    fn demand_of_an_authority_outlasts_a_reload_and_hides_no_cause() {
        let now = WallTime(0);
        let mut failures = Failures::default()
            .and(now, error("port 80 is closed", true))
            .and(now, error("too many", false));
        failures.obey("ca", now, Duration::from_hours(30));
        failures.retry_at = now;
        assert_eq!(
            ["ca", "other"].map(|it| failures.next_order(it)),
            [after(now, Duration::from_hours(30)), now]
        );
        assert_eq!(failures.complaint().unwrap(), "port 80 is closed. Since then, too many");
    }
}
