//! What the cluster file says of a service and its checks.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::domain::{CheckName, PlaneName, ProbeKind, ProbeTarget, ServiceName};

/// How many of a service's checks must pass for its expression to hold.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Require {
    /// Every one.
    #[default]
    All,
    /// One or more.
    Any,
    /// This many or more.
    AtLeast(usize),
}

/// One check of a service, with its target on each plane.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Check {
    /// What is probed on each plane; both planes are there.
    pub targets: BTreeMap<PlaneName, Arc<ProbeTarget>>,
    /// Between the starts of two probes while report and results agree.
    pub interval: Duration,
    /// The same while they disagree.
    pub fast_interval: Duration,
    /// Failures in a row until down.
    pub fall: u32,
    /// Successes in a row until up.
    pub rise: u32,
    /// A probe that passes but takes longer than this makes the service degraded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slow: Option<Duration>,
}

/// A service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Service {
    /// Whether its outage takes the group out; a supporting service is only shown.
    pub critical: bool,
    /// Its checks; never empty.
    pub checks: BTreeMap<CheckName, Check>,
    /// How many of them must pass.
    #[serde(default)]
    pub require: Require,
    /// The services that it calls. The comparison of the planes finds likely culprits by them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub calls: Vec<ServiceName>,
}

impl Service {
    /// The check whose response time says most about the service, with its place in `checks`. A query of Prometheus says nothing.
    pub fn timed_check(&self) -> Option<(usize, &Check)> {
        let rank = |check: &Check| match check.targets.values().next()?.kind {
            ProbeKind::Http(_) => Some(0),
            ProbeKind::Grpc(_) => Some(1),
            ProbeKind::Dns(_) => Some(2),
            ProbeKind::Exec(_) => Some(3),
            ProbeKind::Tls(_) => Some(4),
            ProbeKind::Tcp => Some(5),
            ProbeKind::Prometheus(_) => None,
        };
        let all = self.checks.values().enumerate();
        let ranked = all.filter_map(|(place, check)| Some((rank(check)?, place, check)));
        let best = ranked.min_by_key(|(rank, _, check)| (*rank, check.interval));
        best.map(|(_, place, check)| (place, check))
    }
}
