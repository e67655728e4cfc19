//! Retries an effect, one attempt at a time. An attempt whose receipt is lost expires at a
//! deadline.

use std::time::Duration;

use biplane_model::Moment;
use serde::{Deserialize, Serialize};

use super::{Context, Effect, EffectId, Receipt, Sink, limits};

/// An effect that is requested repeatedly, one attempt at a time.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Retry {
    /// The current attempt, and when its receipt counts as lost.
    under_way: Option<(EffectId, Moment)>,
    again: Moment,
    failures: u32,
}

impl Retry {
    /// Returns a retry whose first attempt is due at `again`.
    pub(crate) const fn at(again: Moment) -> Self {
        Self { under_way: None, again, failures: 0 }
    }

    /// Returns the deadline of the current attempt or, if there is none, the time of the next one.
    pub(crate) fn due(&self) -> Moment {
        self.under_way.map_or(self.again, |(_, lost)| lost)
    }

    pub(crate) const fn is_under_way(&self) -> bool {
        self.under_way.is_some()
    }

    /// Drops the current attempt and schedules the next.
    pub(crate) const fn wait_until(&mut self, again: Moment) {
        (self.under_way, self.again) = (None, again);
    }

    pub(crate) fn order(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        effect: Effect,
        timeout: Duration,
    ) {
        let lost = cx.now + timeout + limits::RECEIPT_LOST;
        self.under_way = Some((out.perform(effect, timeout), lost));
    }

    /// Drops an attempt whose receipt is overdue. Returns whether there was one.
    pub(crate) fn expire(&mut self, now: Moment) -> bool {
        self.under_way.take_if(|(_, lost)| *lost <= now).is_some()
    }

    pub(crate) fn awaits(&self, receipt: &Receipt) -> bool {
        self.under_way.is_some_and(|(effect, _)| effect == receipt.id)
    }

    /// Ends the current attempt and updates the failure count.
    pub(crate) const fn finish(&mut self, passed: bool) {
        self.under_way = None;
        self.failures = if passed { 0 } else { self.failures.saturating_add(1) };
    }

    /// Returns the number of consecutive failures. Lost receipts do not count.
    pub(crate) const fn failures(&self) -> u32 {
        self.failures
    }
}

/// Returns the delay after `failures` consecutive failures: `first`, doubled up to `doublings`
/// times and capped at `max`.
pub(crate) fn backoff(failures: u32, first: Duration, doublings: u32, max: Duration) -> Duration {
    (first * 2_u32.pow(failures.saturating_sub(1).min(doublings))).min(max)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;

    #[test]
    fn backoff_doubles_up_to_either_limit() {
        assert_eq!([1, 2, 3, 9].map(|n| backoff(n, MS, 2, MS * 99).as_millis()), [1, 2, 4, 4]);
        assert_eq!(backoff(u32::MAX, MS, 9, MS * 5), MS * 5);
    }

    #[test]
    fn receipt_is_awaited_until_its_deadline() {
        let lost = Moment::from_micros(9);
        let mut retry = Retry { under_way: Some((EffectId(1), lost)), ..Retry::at(Moment::ZERO) };
        assert!(!retry.expire(Moment::from_micros(8)) && retry.awaits(&failed(EffectId(1))));
        assert!(!retry.awaits(&failed(EffectId(2))));
        assert_eq!(retry.due(), lost);
        assert!(retry.expire(lost) && !retry.awaits(&failed(EffectId(1))));
        assert_eq!((retry.due(), retry.failures()), (Moment::ZERO, 0));
    }
}
