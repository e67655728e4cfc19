//! The state and schedule of one probe target.

use std::time::Duration;

use biplane_model::{
    HealthState, Moment, ProbeConnection, ProbeFault, ProbeId, ProbeKind, ProbeResult,
    ProbeTimings, whole_ms,
};
use serde::{Deserialize, Serialize};

use super::layout::{Layout, ProbeCriteria, ProbeSpec};
use super::seen::{CheckSeen, Samples};
use super::spread;
use super::{CheckState, Debounce};

/// A probe in flight.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct InFlightProbe {
    pub(super) id: ProbeId,
    began: Moment,
    /// The time at which the probe is abandoned.
    give_up: Moment,
}

/// The state of one target. The prober's queue is ordered by `due`, which is the time to start the
/// next probe or to abandon the one in flight.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Target {
    hash: u64,
    /// Number of probes started.
    count: u64,
    results: Debounce,
    /// Debounces whether successful probes met the latency limit. The target is slow while this is
    /// down.
    speed: Debounce,
    /// Start time of the latest finished probe.
    newest: Option<Moment>,
    fault: Option<ProbeFault>,
    /// The error, if the latest probe could not run.
    #[serde(rename = "hindered")]
    not_run_error: Option<ProbeFault>,
    /// Number of consecutive probes that could not run.
    #[serde(rename = "unmade")]
    not_run_count: u32,
    /// Whether the check is unknown because its probes cannot run.
    #[serde(rename = "is_unmade")]
    pub(super) cannot_run: bool,
    /// Time of the last success or failure, or of the target's creation.
    #[serde(rename = "spoke")]
    last_result_at: Moment,
    /// Whether the latest finished probe passed. Unlike `results`, this is not reset when probes
    /// cannot run.
    passed: Option<bool>,
    /// Recent probes, for display.
    samples: Samples,
    /// Timings of the latest finished probe.
    timings: ProbeTimings,
    pub(super) in_flight: Option<InFlightProbe>,
    /// An earlier probe that is still in flight alongside `in_flight`. Its result counts only if it
    /// arrives first.
    pub(super) older: Option<ProbeId>,
    started: Option<Moment>,
    /// Whether a probe that starts after the one in flight has been requested.
    pub(super) hastened: bool,
    pub(super) due: Moment,
    /// The time from which a check with `keep_alive` needs a new connection.
    #[serde(default)]
    pub(super) reconnect_at: Moment,
}

impl Target {
    pub(super) fn new(seed: u64, now: Moment, spec: &ProbeSpec) -> Self {
        let hash = spread::hash_of(seed, &(&spec.judged, spec.interval, spec.fast_interval));
        let ProbeCriteria { fall, rise, .. } = spec.judged;
        Self {
            hash,
            count: 0,
            results: Debounce::new(fall, rise),
            speed: Debounce::new(fall, rise),
            newest: None,
            fault: None,
            samples: Samples::default(),
            not_run_error: None,
            not_run_count: 0,
            cannot_run: false,
            last_result_at: now,
            passed: None,
            timings: ProbeTimings::default(),
            in_flight: None,
            older: None,
            started: None,
            hastened: false,
            due: now + spread::first_after(hash, spec.interval),
            reconnect_at: now,
        }
    }

    /// Chooses the connection of a probe that starts now. Only a target that is known to be up is
    /// probed on an old one.
    pub(super) fn choose_connection(&mut self, now: Moment, spec: &ProbeSpec) -> ProbeConnection {
        if !spec.keep_alive {
            return ProbeConnection::Own;
        }
        let is_up = self.passed == Some(true) && self.results.state() == HealthState::Up;
        if is_up && now < self.reconnect_at {
            return ProbeConnection::Kept;
        }
        // The jitter keeps the targets from reconnecting together for ever.
        let kept = super::limits::CONNECTION_KEPT;
        self.reconnect_at = now + spread::jittered(self.hash, self.count, kept).min(kept);
        ProbeConnection::Renewed
    }

    /// Returns the debounced state.
    pub(super) fn check_state(&self) -> CheckState {
        match self.results.state() {
            HealthState::Unknown => CheckState::Unknown,
            HealthState::Down => CheckState::Down,
            HealthState::Up | HealthState::Degraded if self.is_slow() => CheckState::Slow,
            HealthState::Up | HealthState::Degraded => CheckState::Up,
        }
    }

    /// Returns the debounced state if the latest finished probe began at or after `seen` and agrees
    /// with it, and `Unknown` otherwise.
    pub(super) fn check_state_since(&self, seen: Moment) -> CheckState {
        let state = self.check_state();
        let agrees = match state {
            CheckState::Unknown => false,
            CheckState::Up | CheckState::Slow => self.passed_since(Some(seen)) == Some(true),
            CheckState::Down => self.passed_since(Some(seen)) == Some(false),
        };
        if agrees { state } else { CheckState::Unknown }
    }

    /// Returns whether the latest finished probe passed, or `None` if there is none or it began
    /// before `seen`.
    pub(super) fn passed_since(&self, seen: Option<Moment>) -> Option<bool> {
        let newest = self.newest?;
        if seen.is_some_and(|seen| newest < seen) {
            return None;
        }
        self.passed
    }

    /// Returns the start time of the latest finished probe.
    pub(super) const fn newest(&self) -> Option<Moment> {
        self.newest
    }

    /// Returns whether the latest finished probe failed.
    pub(super) fn failing(&self) -> bool {
        self.results.last() == Some(false)
    }

    fn is_slow(&self) -> bool {
        self.speed.state() == HealthState::Down
    }

    fn disagrees(&self) -> bool {
        let speed_disagrees = self.speed.last().is_some_and(|in_time| in_time == self.is_slow());
        self.results.disagrees() || speed_disagrees
    }

    /// Returns whether it is time to abandon the probe in flight.
    pub(super) fn is_overdue(&self, now: Moment) -> bool {
        self.in_flight.is_some_and(|flight| flight.give_up <= now)
    }

    /// Returns whether a confirmation round seen at `now` needs a new probe in parallel with the
    /// one in flight. At most two probes run at once.
    pub(super) fn needs_parallel_probe(&self, now: Moment) -> bool {
        self.older.is_none() && self.in_flight.is_some_and(|flight| flight.began < now)
    }

    /// Records the start of a probe, and returns the time at which to abandon it.
    pub(super) fn start(&mut self, now: Moment, id: ProbeId, spec: &ProbeSpec) -> Moment {
        let target = &spec.judged.target;
        // Other probes extend their timeout by the round trip that their TCP handshake measures. A
        // TCP check ends with that handshake, so it needs no extra time.
        let travel =
            if target.kind == ProbeKind::Tcp { Duration::ZERO } else { super::limits::TRAVEL };
        let give_up = now + target.timeout + travel + super::limits::RESULT_GRACE;
        self.older =
            self.in_flight.replace(InFlightProbe { id, began: now, give_up }).map(|old| old.id);
        self.started = Some(now);
        self.hastened = false;
        self.count += 1;
        give_up
    }

    /// Records the result of a probe in flight. A probe that could not run leaves the state
    /// unchanged, until `record_not_run` resets it.
    pub(super) fn finish(&mut self, now: Moment, spec: &ProbeSpec, result: ProbeResult) {
        if self.older == Some(result.id) {
            self.older = None;
        } else {
            self.in_flight = None;
        }
        self.samples.add(&result);
        let weight = match &result.outcome {
            Err(ProbeFault::TimedOut) if spec.weighs_timeouts => super::limits::TIMEOUT_WEIGHT,
            // The agent has had patience with its application, and says so by this status.
            Err(fault) if spec.weighs_timeouts && fault.has_status(500) => {
                super::limits::VERDICT_WEIGHT
            }
            _ => 1,
        };
        let passed = match result.outcome {
            Err(fault @ ProbeFault::NotProbed(_)) => return self.record_not_run(now, fault),
            Err(fault) => {
                self.fault = Some(fault);
                false
            }
            Ok(()) => {
                if let Some(slow) = spec.judged.slow {
                    self.speed.on(result.timings.total <= slow);
                }
                true
            }
        };
        for _ in 0..weight {
            self.results.on(passed);
        }
        self.passed = Some(passed);
        (self.not_run_error, self.not_run_count, self.cannot_run, self.last_result_at) =
            (None, 0, false, now);
        self.newest = Some(result.began.min(now));
        self.timings = result.timings;
    }

    /// Records that a probe could not run. After `UNMADE_PROBES` in a row and `UNMADE_FOR`, the
    /// earlier results are too old to trust and the state becomes unknown.
    pub(super) fn record_not_run(&mut self, now: Moment, why: ProbeFault) {
        self.not_run_error = Some(why);
        self.not_run_count = self.not_run_count.saturating_add(1);
        let long = now.since(self.last_result_at) >= super::limits::UNMADE_FOR;
        if long && self.not_run_count >= super::limits::UNMADE_PROBES {
            self.cannot_run = true;
            self.results.forget();
            self.speed.forget();
        }
    }

    /// Returns the start time of the next probe, after one has ended or was abandoned. `took` is
    /// the duration of that probe, or `None` if it could not run.
    pub(super) fn next_start(
        &self,
        now: Moment,
        layout: &Layout,
        spec: &ProbeSpec,
        took: Option<Duration>,
    ) -> Moment {
        let started = self.started.unwrap_or(now);
        if self.hastened && took.is_some() {
            return now.max(started + spec.fast_interval);
        }
        let is_urgent = took.is_some() && self.disagrees();
        let interval = if is_urgent { spec.fast_interval } else { spec.interval };
        let mut next = started + spread::jittered(self.hash, self.count, interval);
        if layout.is_batched() {
            if let Some(took) = took.filter(|_| !is_urgent) {
                next = next + postponement(now.since(started).saturating_sub(took), interval);
            }
            next = spread::batched(next, interval);
        }
        next.max(now)
    }

    /// Returns the earliest time at which another probe may start.
    pub(super) fn earliest_start(&self, now: Moment, spec: &ProbeSpec) -> Moment {
        self.started.map_or(now, |started| now.max(started + spec.fast_interval))
    }

    /// Returns the state and recent probes for the API.
    pub(super) fn seen(&self, spec: &ProbeSpec, now: Moment) -> CheckSeen {
        let ProbeCriteria { fall, rise, slow, .. } = &spec.judged;
        CheckSeen {
            state: self.check_state().to_string(),
            streak: self.results.streak(),
            fall: *fall,
            rise: *rise,
            interval_ms: whole_ms(spec.interval),
            timeout_ms: whole_ms(spec.judged.target.timeout),
            slow_ms: slow.map(whole_ms),
            unmade_ms: self.cannot_run.then(|| whole_ms(now.since(self.last_result_at))),
            samples: self.samples.seen(now),
        }
    }

    /// Describes the state as text, including the reason if probes cannot run.
    pub(super) fn describe(&self, spec: &ProbeSpec) -> String {
        match (&self.not_run_error, self.results.last()) {
            (None, None) => "unknown: not probed yet".to_owned(),
            (Some(why), None) => format!("unknown: {why}"),
            (None, Some(passed)) => self.describe_results(spec, passed),
            (Some(why), Some(passed)) => {
                format!("{}; since then {why}", self.describe_results(spec, passed))
            }
        }
    }

    fn describe_results(&self, spec: &ProbeSpec, passed: bool) -> String {
        let streak = self.results.streak();
        let seen = match &self.fault {
            Some(fault) if !passed => {
                format!("{fault} ({streak} in a row, last {})", DisplayTimings(self.timings))
            }
            _ => format!("{streak} passed in a row, last {}", DisplayTimings(self.timings)),
        };
        let needed = self.results.needed();
        match (self.results.state(), passed) {
            (HealthState::Unknown, _) => format!("unknown: {seen}, known after {needed}"),
            (HealthState::Down, false) => format!("down: {seen}"),
            (HealthState::Down, true) => format!("down: {seen}, up after {needed}"),
            (_, false) => format!("up, but {seen}, down after {needed}"),
            (_, true) => match spec.judged.slow.filter(|_| self.is_slow()) {
                Some(slow) => format!("up, but slower than {}: {seen}", Millis(slow)),
                None => format!("up, {seen}"),
            },
        }
    }
}

/// Returns by how much to postpone a routine probe, after the last one has waited this long in the
/// observer's queues. Routine probes are most of an observer's work. When it cannot keep up, they
/// give way to the probes and votes that decide a failover.
fn postponement(waited: Duration, interval: Duration) -> Duration {
    let excess = waited.saturating_sub(super::limits::OVERLOAD_WAIT);
    let most = interval.saturating_mul(super::limits::POSTPONE_INTERVALS);
    excess.saturating_mul(super::limits::POSTPONE_FACTOR).min(most)
}

/// Displays the duration of a probe and of each stage that it reached.
struct DisplayTimings(ProbeTimings);

impl std::fmt::Display for DisplayTimings {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let ProbeTimings { connect, tls, first_byte, total } = self.0;
        write!(f, "{}", Millis(total))?;
        let stages = [("connect", connect), ("TLS", tls), ("first byte", first_byte)];
        for (stage, took) in stages.iter().filter(|(_, took)| !took.is_zero()) {
            write!(f, ", {stage} {}", Millis(*took))?;
        }
        Ok(())
    }
}

/// Displays a duration in milliseconds with one decimal place.
struct Millis(Duration);

impl std::fmt::Display for Millis {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let micros = self.0.as_micros();
        write!(f, "{}.{} ms", micros / 1000, micros % 1000 / 100)
    }
}
