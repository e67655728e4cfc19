//! The progress of a probe. It outlives the probe's future, so that a timeout can be attributed to
//! a stage.

use std::time::Duration;

use biplane_kernel::health::limits::BODY_BYTES;
use biplane_model::{MetricSample, Moment, ProbeFault, ProbeTarget, ProbeTimings};
use biplane_net::headers::RequestHeaders;

use super::fault::short;
use super::kept::KeptConnection;
use super::limits;
use super::travel::Travel;

/// The step that a probe is waiting for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Stage {
    /// Reading local files.
    #[default]
    Files,
    /// Resolving the target's name.
    Names,
    /// Waiting for the target.
    Target,
    /// Reading the body of a response whose head was accepted.
    Answered {
        /// The HTTP status of the response.
        status: u16,
        /// The number of body bytes received so far.
        bytes: usize,
    },
}

/// The samples of a query, and the names of the two labels to extract from each.
#[derive(Debug)]
pub(super) struct Collected {
    pub(super) labels: [String; 2],
    pub(super) samples: Vec<MetricSample>,
}

/// The mutable state of a running probe.
pub(super) struct Progress {
    pub(super) began: Moment,
    pub(super) timings: ProbeTimings,
    pub(super) stage: Stage,
    pub(super) travel: Travel,
    /// The headers to send, and the secrets to redact if the target echoes them.
    pub(super) sent: RequestHeaders,
    /// Set if the target responded in HTTP/2 to an HTTP/1.1 request.
    pub(super) in_http2: bool,
    /// Set for a query of the plane comparison, whose samples are collected here instead of
    /// checked.
    pub(super) collected: Option<Collected>,
    /// Whether the connection should stay open. Cleared if the response does not allow that.
    pub(super) keep_alive: bool,
    /// The connection that the probe reuses, and afterwards the one that it leaves for the next.
    pub(super) connection: Option<KeptConnection>,
}

impl Progress {
    pub(super) fn new(began: Moment) -> Self {
        let timings = ProbeTimings::default();
        let stage = Stage::default();
        let travel = Travel::default();
        let sent = RequestHeaders::default();
        Self {
            began,
            timings,
            stage,
            travel,
            sent,
            in_http2: false,
            collected: None,
            keep_alive: false,
            connection: None,
        }
    }

    /// Returns the maximum number of body bytes to read.
    pub(super) const fn body_limit(&self) -> usize {
        if self.collected.is_some() { limits::QUERY_BYTES } else { BODY_BYTES }
    }

    /// Records that `length` bytes of the body have arrived in total.
    pub(super) fn record_body_length(&mut self, length: usize) {
        self.travel.received(length);
        if let Stage::Answered { bytes, .. } = &mut self.stage {
            *bytes = length;
        }
    }

    /// Returns the fault for a timeout, blaming this node or the target according to the stage.
    pub(super) fn timeout_fault(&self, target: &ProbeTarget, took: Duration) -> ProbeFault {
        let timeout = target.timeout + self.travel.allowance();
        if took > timeout + limits::PAUSED {
            let late = took.saturating_sub(timeout).as_millis();
            return ProbeFault::NotProbed(format!("this host did not run for {late} ms"));
        }
        match self.stage {
            Stage::Files => ProbeFault::NotProbed(
                "a file that the check names was not read in time on this host".to_owned(),
            ),
            Stage::Names => {
                let host = &target.endpoint.host;
                let what = format_args!("no name server of this host resolved {host} in time");
                ProbeFault::NotProbed(short(what))
            }
            Stage::Target => ProbeFault::TimedOut,
            Stage::Answered { status, bytes } => {
                let timeout = target.timeout.as_millis();
                let what = format!(
                    "status {status}, but the body did not end within {timeout} ms ({bytes} bytes came)"
                );
                ProbeFault::WrongAnswer(what)
            }
        }
    }
}
