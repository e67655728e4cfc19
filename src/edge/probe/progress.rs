//! How far a probe has come. It outlives the probe's steps, so that one that runs out of time can say where.

use std::time::Duration;

use biplane_kernel::domain::{MetricSample, Moment, ProbeFault, ProbeTarget, ProbeTimings};

use super::fault::short;
use super::limits;
use super::sent::Sent;
use super::travel::Travel;

/// What a probe waits for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Stage {
    /// Files of this node.
    #[default]
    Files,
    /// Where the target is.
    Names,
    /// The target.
    Target,
    /// The end of an answer that began well.
    Answered {
        /// Of the answer.
        status: u16,
        /// That came of its body.
        bytes: usize,
    },
}

/// The samples of a query, with two of their labels.
#[derive(Debug)]
pub(super) struct Collected {
    pub(super) labels: [String; 2],
    pub(super) samples: Vec<MetricSample>,
}

/// How far it has come.
#[derive(Debug)]
pub(super) struct Progress {
    pub(super) began: Moment,
    pub(super) timings: ProbeTimings,
    pub(super) stage: Stage,
    pub(super) travel: Travel,
    /// What is sent, and so may come back.
    pub(super) sent: Sent,
    /// Whether the target speaks HTTP/2 and was asked in HTTP/1.1.
    pub(super) in_http2: bool,
    /// Of a query for the comparison of the planes: its samples are collected here instead of judged.
    pub(super) collected: Option<Collected>,
}

impl Progress {
    pub(super) fn new(began: Moment) -> Self {
        let (timings, stage) = (ProbeTimings::default(), Stage::default());
        let (travel, sent) = (Travel::default(), Sent::default());
        Self { began, timings, stage, travel, sent, in_http2: false, collected: None }
    }

    /// The most bytes of a body that are read.
    pub(super) const fn body_limit(&self) -> usize {
        if self.collected.is_some() { limits::QUERY_BYTES } else { limits::BODY_BYTES }
    }

    /// So much of the body has come.
    pub(super) fn body_of(&mut self, length: usize) {
        self.travel.received(length);
        if let Stage::Answered { bytes, .. } = &mut self.stage {
            *bytes = length;
        }
    }

    /// Whose fault it was that the time ran out.
    pub(super) fn overdue(&self, target: &ProbeTarget, took: Duration) -> ProbeFault {
        let timeout = target.timeout + self.travel.allowance();
        if took > timeout + limits::PAUSED {
            let late = took.saturating_sub(timeout).as_millis();
            return ProbeFault::NotProbed(format!("this node did not run for {late} ms"));
        }
        match self.stage {
            Stage::Files => ProbeFault::NotProbed(
                "a file that the check names was not read in time on this node".to_owned(),
            ),
            Stage::Names => {
                let host = &target.endpoint.host;
                let what = format_args!("no name server of this node resolved {host} in time");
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
