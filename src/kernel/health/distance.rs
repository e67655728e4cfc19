//! Extends probe timeouts by the round-trip time from an observer to each plane.
//!
//! A probe that opens a TCP connection measures its own round trip, and `io::probe` extends its
//! timeout. A program or a DNS query cannot do that, so it uses the round-trip time to the plane's
//! site, as measured by probes of reference targets: addresses that an observer connects to in
//! order to check its own network.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use biplane_model::{Endpoint, ProbeFault, ProbeResult, ProbeTarget, RoundTrip};
use serde::{Deserialize, Serialize};

use super::limits::TRAVEL;

/// The round-trip times to the sites of both planes.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct PlaneDistances {
    /// For each plane, the reference targets that represent its site (its landmarks). Empty for a
    /// plane at the observer's own site.
    landmarks: [Vec<Endpoint>; 2],
    /// An estimate, possibly without measurements, for each landmark whose first probe has ended.
    measured: BTreeMap<Endpoint, RoundTrip>,
}

impl PlaneDistances {
    pub(super) fn set_landmarks(&mut self, landmarks: [Vec<Endpoint>; 2]) {
        self.measured.retain(|endpoint, _| landmarks.iter().any(|of| of.contains(endpoint)));
        self.landmarks = landmarks;
    }

    /// Records a probe of a reference target. A refused connection counts too, because it takes one
    /// round trip like a handshake.
    pub(super) fn on_reference(&mut self, endpoint: &Endpoint, result: &ProbeResult) {
        if !self.landmarks.iter().any(|of| of.contains(endpoint)) {
            return;
        }
        let round_trip = self.measured.entry(endpoint.clone()).or_default();
        if matches!(result.outcome, Ok(()) | Err(ProbeFault::Refused)) {
            round_trip.add(result.timings.total);
        }
    }

    /// Returns the allowance for one round trip to `plane`, or `None` until each of its landmarks
    /// has been probed once.
    fn allowance(&self, plane: usize) -> Option<Duration> {
        let mut farthest = Duration::ZERO;
        for landmark in &self.landmarks[plane] {
            farthest = farthest.max(self.measured.get(landmark)?.get().unwrap_or_default());
        }
        Some(RoundTrip::allowance(farthest))
    }

    /// Returns `target` with its timeout adjusted for the distance to `plane`.
    pub(super) fn adjusted(&self, target: &Arc<ProbeTarget>, plane: usize) -> Arc<ProbeTarget> {
        let round_trip = self.allowance(plane);
        let timeout = if target.kind.connects() {
            // The timeout must cover the handshake, or the probe cannot measure its round trip.
            target.timeout.max(RoundTrip::with_margin(round_trip.unwrap_or_default()))
        } else {
            let travel = round_trip.unwrap_or(RoundTrip::SUPPORTED) * target.kind.round_trips();
            target.timeout + travel.min(TRAVEL)
        };
        if timeout == target.timeout {
            return Arc::clone(target);
        }
        Arc::new(ProbeTarget { timeout, ..ProbeTarget::clone(target) })
    }
}

#[cfg(test)]
mod tests {
    use biplane_model::{ExecProbe, Moment, ProbeId, ProbeKind, ProbeTimings};

    use super::*;

    const fn ms(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    fn landmark() -> Endpoint {
        Endpoint { host: "192.0.2.1".to_owned(), port: 7410 }
    }

    /// Returns the distances after `results`. Plane 0 is at the observer's site, and plane 1 at the
    /// landmark's.
    fn distances_after(results: &[(u64, Result<(), ProbeFault>)]) -> PlaneDistances {
        let mut distances = PlaneDistances::default();
        distances.set_landmarks([Vec::new(), vec![landmark()]]);
        for (took, outcome) in results.iter().cloned() {
            let timings = ProbeTimings { total: ms(took), ..ProbeTimings::default() };
            let result = ProbeResult { id: ProbeId(1), began: Moment::ZERO, outcome, timings };
            distances.on_reference(&landmark(), &result);
        }
        distances
    }

    fn timeouts(distances: &PlaneDistances, kind: ProbeKind, timeout: u64) -> [Duration; 2] {
        let target = Arc::new(ProbeTarget { endpoint: landmark(), kind, timeout: ms(timeout) });
        [0, 1].map(|plane| distances.adjusted(&target, plane).timeout)
    }

    #[test]
    fn exec_timeout_is_extended_only_for_a_distant_plane() {
        let exec = ExecProbe { program: String::new(), args: Vec::new() };
        let program =
            |results| timeouts(&distances_after(results), ProbeKind::Exec(exec.clone()), 500);
        assert_eq!(program(&[]), [ms(500), ms(2900)], "the first probe assumes the worst");
        assert_eq!(program(&[(1, Ok(()))]), [ms(500), ms(500)]);
        assert_eq!(program(&[(1000, Err(ProbeFault::TimedOut))]), [ms(500), ms(500)]);
        let lost = [(100, Ok(())), (1000, Err(ProbeFault::TimedOut))];
        assert_eq!(program(&lost), [ms(500), ms(1300)]);
    }

    #[test]
    fn timeout_shorter_than_the_handshake_is_raised() {
        let far = distances_after(&[(300, Ok(()))]);
        assert_eq!(timeouts(&far, ProbeKind::Tcp, 100), [ms(100), ms(375)]);
        assert_eq!(timeouts(&far, ProbeKind::Tcp, 500), [ms(500), ms(500)]);
    }
}
