//! The timing of leases: their length, the wait until they have certainly expired, and the
//! inequalities that keep them safe and usable.

use std::time::Duration;

use biplane_model::mutants::{self, Mutant};
use serde::{Deserialize, Serialize};

use super::limits::DRIFT_PPM;

const MILLION: u128 = 1_000_000;

/// The replicated terms of a group's leases. Each renewal and grant carries the lease length.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Terms {
    /// The lease length. A holder must have stopped the service within this time of sending its
    /// last granted renewal, measured on its own clock.
    pub lease: Duration,
    /// The time that a holder needs to stop: the timeout of its `fence` hook and the kill that
    /// follows.
    pub stop: Duration,
    /// Extra waiting time for delays that no clock measures, such as a write in progress or a
    /// watchdog's reset.
    pub margin: Duration,
    /// The interval between renewals.
    pub renew: Duration,
    /// The maximum drift of any holder's or controller's clock against real time, in parts per
    /// million.
    pub drift_ppm: u32,
    /// Whether a holder that loses contact with the controllers keeps running until it is fenced.
    /// If so, waiting cannot prove that it has stopped.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep: bool,
}

/// The cluster's timeouts, which determine how long renewals can stall when the leader fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RenewalTimeouts {
    /// The maximum election timeout.
    pub election_max: Duration,
    /// Timeout for one request from a holder to a controller.
    pub rpc_timeout: Duration,
}

/// A violated constraint on the lease terms, with the values involved.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TermsError {
    /// The clock drift exceeds its limit.
    #[error("max_clock_drift is {ppm} millionths; the limit is {DRIFT_PPM}")]
    Drift {
        /// The configured drift.
        ppm: u32,
    },
    /// Stopping takes the whole lease, which leaves no time to run.
    #[error(
        "a holder that needs {stop:?} to stop has no time to run under a lease of {lease:?}: length must be more \
         than stop"
    )]
    NothingLeft {
        /// The lease length.
        lease: Duration,
        /// See [`Terms::stop`].
        stop: Duration,
    },
    /// The lease is so short that a failure of the leader would stop every exclusive group.
    #[error(
        "length − stop = {left:?} is less than renew + 2 × election_max + 3 × timeout = {needed:?}: the loss of a \
         leader would stop the group; raise length to {least:?}, or lower election_max or renew"
    )]
    TooShort {
        /// The lease length minus the stop time.
        left: Duration,
        /// The minimum for `left`.
        needed: Duration,
        /// The shortest valid lease length.
        least: Duration,
    },
}

impl Terms {
    /// Returns how long a controller must wait until every earlier lease has expired: `lease * (1 +
    /// drift) / (1 - drift) + margin`, rounded up to a microsecond. This is enough even if the
    /// controller's clock runs as fast, and the holder's as slow, as the drift limit allows.
    pub fn wait(&self) -> Duration {
        let mut drift = u128::from(self.drift_ppm.min(DRIFT_PPM));
        if mutants::active(Mutant::M20NoDriftInWait) {
            drift = 0;
        }
        let lease = self.lease.as_micros() * (MILLION + drift);
        let micros = lease.div_ceil(MILLION - drift);
        Duration::from_micros(u64::try_from(micros).unwrap_or(u64::MAX)).saturating_add(self.margin)
    }

    /// Returns the time from sending a renewal until the holder must begin to stop.
    pub const fn act_for(&self) -> Duration {
        self.lease.saturating_sub(self.stop)
    }

    /// Returns the shortest lease under which a failure of the leader stops no holder.
    pub fn shortest_length(&self, pace: &RenewalTimeouts) -> Duration {
        self.stop + self.renew + 2 * pace.election_max + 3 * pace.rpc_timeout
    }

    /// Validates the terms.
    ///
    /// # Errors
    /// Returns each violated inequality, with its values and the setting to change.
    pub fn check(&self, pace: &RenewalTimeouts) -> Result<(), Vec<TermsError>> {
        let mut faults = Vec::new();
        if self.drift_ppm > DRIFT_PPM {
            faults.push(TermsError::Drift { ppm: self.drift_ppm });
        }
        let lease = self.lease;
        let stop = self.stop;
        let needed = self.shortest_length(pace).saturating_sub(stop);
        let left = self.act_for();
        if left.is_zero() {
            faults.push(TermsError::NothingLeft { lease, stop });
        } else if left < needed {
            faults.push(TermsError::TooShort { left, needed, least: needed + stop });
        }
        if faults.is_empty() { Ok(()) } else { Err(faults) }
    }

    /// Returns the field-wise maximum, which determines the wait while holders may use either set
    /// of terms.
    #[must_use]
    pub fn longest(self, other: Self) -> Self {
        Self {
            lease: self.lease.max(other.lease),
            stop: self.stop.max(other.stop),
            margin: self.margin.max(other.margin),
            renew: self.renew.max(other.renew),
            drift_ppm: self.drift_ppm.max(other.drift_ppm),
            keep: self.keep || other.keep,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    fn terms() -> Terms {
        let lease = ms(5_000);
        let stop = ms(1_000);
        let margin = ms(100);
        Terms { lease, stop, margin, renew: ms(500), drift_ppm: 500, keep: false }
    }

    const PACE: RenewalTimeouts = RenewalTimeouts { election_max: ms(1_000), rpc_timeout: ms(500) };

    #[test]
    fn wait_on_the_fastest_clock_outlasts_a_lease_on_the_slowest() {
        for drift_ppm in [0, 1, 500, 4_000, DRIFT_PPM] {
            for lease in [ms(1), ms(1_000), ms(3_000), Duration::from_micros(1_000_001)] {
                let terms = Terms { lease, drift_ppm, margin: Duration::ZERO, ..terms() };
                let wait = terms.wait().as_micros();
                let drift = u128::from(drift_ppm);
                // `waited` is the real duration of the wait on the fastest allowed clock, and
                // `leased` is that of the lease on the slowest. Both are multiplied by the same
                // factor to stay in integers.
                let waited = wait * MILLION * (MILLION - drift);
                let leased = lease.as_micros() * MILLION * (MILLION + drift);
                assert!(waited >= leased, "{terms:?}");
                // The wait exceeds the lease only by the rounding.
                assert!(waited - leased < MILLION * MILLION, "{terms:?}");
            }
        }
    }

    #[test]
    fn invalid_terms_report_each_violation_with_its_values() {
        assert_eq!(terms().check(&PACE), Ok(()));
        let least = Terms { lease: ms(500 + 2_000 + 1_500 + 1_000), ..terms() };
        assert_eq!(least.check(&PACE), Ok(()), "the bound itself will do");
        let short = Terms { lease: least.lease - Duration::from_micros(1), ..least };
        let faults = short.check(&PACE).expect_err("too short by a microsecond");
        assert_eq!(faults.len(), 1);
        let output = faults[0].to_string();
        assert!(
            output.contains("= 3.999999s is less than") && output.contains("raise length to 5s"),
            "{output}"
        );
        let none = Terms { stop: ms(5_000), drift_ppm: DRIFT_PPM + 1, ..terms() };
        let faults = none.check(&PACE).expect_err("nothing holds");
        assert!(matches!(
            faults[..],
            [TermsError::Drift { ppm: 100_001 }, TermsError::NothingLeft { .. }]
        ));
    }

    #[test]
    fn longest_takes_the_maximum_of_each_field() {
        let long = Terms { lease: ms(9_000), drift_ppm: 100, ..terms() };
        let wide = Terms { margin: ms(700), renew: ms(900), ..terms() };
        let both = long.longest(wide);
        assert_eq!((both.lease, both.margin, both.drift_ppm), (ms(9_000), ms(700), 500));
        assert_eq!(both, wide.longest(long));
        assert!(both.wait() > long.wait() && both.wait() > wide.wait());
    }

    #[test]
    fn drift_beyond_the_limit_counts_as_the_limit() {
        let wait = |drift_ppm| Terms { drift_ppm, ..terms() }.wait();
        assert_eq!(wait(1_000_000), wait(DRIFT_PPM));
    }
}
