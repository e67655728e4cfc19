//! One observer's details of each check, for display: thresholds, state and recent probes.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use biplane_model::{CheckName, Moment, PlaneName, ProbeFault, ProbeResult, ServiceName, whole_ms};
use serde::{Deserialize, Serialize};

use super::limits;

/// A finished probe.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Sample {
    began: Moment,
    took: Duration,
    fault: Option<ProbeFault>,
}

/// The most recent probes of one target, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Samples(VecDeque<Sample>);

impl Samples {
    pub(super) fn add(&mut self, result: &ProbeResult) {
        if self.0.len() >= limits::SAMPLES {
            self.0.pop_front();
        }
        let fault = result.outcome.as_ref().err().cloned();
        self.0.push_back(Sample { began: result.began, took: result.timings.total, fault });
    }

    pub(super) fn seen(&self, now: Moment) -> Vec<SampleSeen> {
        let seen = |sample: &Sample| SampleSeen {
            ago_ms: whole_ms(now.since(sample.began)),
            took_us: u64::try_from(sample.took.as_micros()).unwrap_or(u64::MAX),
            error: sample.fault.as_ref().map(ToString::to_string),
        };
        self.0.iter().rev().map(seen).collect()
    }
}

/// A finished probe.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct SampleSeen {
    /// Milliseconds since the probe started.
    pub ago_ms: u64,
    /// Duration of the probe in microseconds.
    pub took_us: u64,
    /// The reason the probe failed. Absent if it passed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// One observer's view of one check on one plane.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct CheckSeen {
    /// The state after `fall` and `rise` are applied: `unknown`, `up`, `slow` or `down`.
    pub state: String,
    /// The number of consecutive results that equal the last one.
    pub streak: u32,
    /// The number of consecutive failures that make the check down.
    pub fall: u32,
    /// The number of consecutive successes that make the check up.
    pub rise: u32,
    /// Milliseconds between two probes.
    pub interval_ms: u64,
    /// The probe timeout in milliseconds.
    pub timeout_ms: u64,
    /// The latency limit in milliseconds. A successful probe that takes longer is slow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slow_ms: Option<u64>,
    /// If the check is unknown because its probes cannot run, the milliseconds for which that has
    /// lasted. The newest sample gives the cause.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unmade_ms: Option<u64>,
    /// The most recent probes, newest first.
    pub samples: Vec<SampleSeen>,
}

/// One observer's view of its checks, by service, plane and check.
pub type ObservedChecks =
    BTreeMap<ServiceName, BTreeMap<PlaneName, BTreeMap<CheckName, CheckSeen>>>;
