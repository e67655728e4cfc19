//! Reports a controller that cannot keep up with its work, in the log and as a metric.

use std::time::Duration;

use biplane_io::probe::ProbeBacklog;
use biplane_io::telemetry::names::OVERLOADED;
use tokio::time::{MissedTickBehavior, interval};

use crate::limits::{OVERLOAD_BEGINS, OVERLOAD_CHECK_EVERY, OVERLOAD_DELAY, OVERLOAD_ENDS};
use crate::node::inbox::Inbox;

/// How far a controller was behind in one interval.
#[derive(Clone, Copy, Debug, Default)]
struct Sample {
    /// The longest time for which the kernel always had inputs waiting, or its timer was late.
    inputs: Duration,
    /// The longest time between the order for a health check and its start.
    checks: Duration,
    /// Number of health checks that were skipped at a limit.
    skipped: u64,
}

impl Sample {
    fn is_behind(self) -> bool {
        self.inputs.max(self.checks) >= OVERLOAD_DELAY || self.skipped > 0
    }
}

/// Debounces the samples, so that one burst or one pause of the host is not reported.
#[derive(Debug, Default)]
struct Overload {
    is_overloaded: bool,
    /// Number of consecutive samples that contradict `is_overloaded`.
    streak: u32,
}

impl Overload {
    /// Records a sample, and returns whether it changed the state.
    fn on_sample(&mut self, sample: Sample) -> bool {
        self.streak = if sample.is_behind() == self.is_overloaded { 0 } else { self.streak + 1 };
        let changes =
            self.streak >= if self.is_overloaded { OVERLOAD_ENDS } else { OVERLOAD_BEGINS };
        if changes {
            *self = Self { is_overloaded: !self.is_overloaded, streak: 0 };
        }
        changes
    }
}

/// Watches the kernel's inbox and the health checks until the future is dropped.
pub(crate) async fn watch(inbox: Inbox, probes: ProbeBacklog) {
    let mut overload = Overload::default();
    let mut turn = interval(OVERLOAD_CHECK_EVERY);
    turn.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        turn.tick().await;
        let sample = Sample {
            inputs: inbox.take_longest_behind(),
            checks: probes.take_longest_delay(),
            skipped: probes.take_skipped(),
        };
        if overload.on_sample(sample) {
            log_change(overload.is_overloaded, sample);
        }
        metrics::gauge!(OVERLOADED).set(u8::from(overload.is_overloaded));
    }
}

fn log_change(is_overloaded: bool, sample: Sample) {
    if is_overloaded {
        tracing::warn!(
            inputs_behind_ms = sample.inputs.as_millis(),
            checks_late_ms = sample.checks.as_millis(),
            checks_skipped = sample.skipped,
            "this controller cannot keep up, so health checks may run less often and failovers take longer: give it more processor time, or raise `interval` and `fast_interval` of the health checks"
        );
    } else {
        tracing::info!("this controller keeps up again");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of equal samples after which the state changes, if it does.
    fn changes_after(overload: &mut Overload, sample: Sample) -> Option<u32> {
        (1..100).find(|_| overload.on_sample(sample))
    }

    #[test]
    fn each_kind_of_lasting_backlog_is_an_overload_until_it_has_been_gone_for_a_while() {
        let calm = Sample::default();
        for behind in [
            Sample { inputs: OVERLOAD_DELAY, ..calm },
            Sample { checks: OVERLOAD_DELAY, ..calm },
            Sample { skipped: 1, ..calm },
        ] {
            let mut overload = Overload::default();
            assert_eq!(changes_after(&mut overload, calm), None);
            assert_eq!(changes_after(&mut overload, behind), Some(OVERLOAD_BEGINS));
            assert_eq!(changes_after(&mut overload, behind), None);
            assert_eq!(changes_after(&mut overload, calm), Some(OVERLOAD_ENDS));
        }
    }

    #[test]
    fn single_pauses_are_no_overload() {
        let mut overload = Overload::default();
        for _ in 0..10 {
            let pause = Sample { inputs: Duration::from_secs(60), ..Sample::default() };
            assert!(!overload.on_sample(pause) && !overload.on_sample(Sample::default()));
        }
    }
}
