//! The configuration of a service and its health checks.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use biplane_model::{CheckName, PlaneName, ProbeKind, ProbeTarget, ServiceName};
use serde::{Deserialize, Serialize};

/// The number of a service's checks that must pass.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Require {
    #[default]
    All,
    Any,
    AtLeast(usize),
    /// Like `AtLeast`, but the other checks may fail without making the service degraded. Only the
    /// service of a database uses it. Since ruleset 12.
    Sufficient(usize),
}

/// One check of a service, with its target on each plane.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Check {
    /// The target on each plane. Both planes have an entry.
    pub targets: BTreeMap<PlaneName, Arc<ProbeTarget>>,
    /// Time between the starts of two probes while the results agree with the reported state.
    pub interval: Duration,
    /// Time between the starts of two probes while the results disagree with the reported state.
    pub fast_interval: Duration,
    /// Number of consecutive failures that make the check down.
    pub fall: u32,
    /// Number of consecutive successes that make the check up.
    pub rise: u32,
    /// The latency limit. The service is degraded once `fall` successful probes in a row have
    /// exceeded it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slow: Option<Duration>,
    /// Whether routine probes reuse a connection. Only HTTP checks can. Since ruleset 13.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep_alive: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Service {
    /// Whether a failure of this service counts as a failure of its group. Other services are only
    /// displayed.
    pub critical: bool,
    /// The health checks. There is at least one.
    pub checks: BTreeMap<CheckName, Check>,
    #[serde(default)]
    pub require: Require,
    /// The services that this one calls. The plane comparison uses them to find likely culprits.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub calls: Vec<ServiceName>,
}

impl Service {
    /// Returns whether this is the service of a database, and `check` its [`CheckName::LASTING`].
    pub fn is_lasting_check(&self, check: &CheckName) -> bool {
        matches!(self.require, Require::Sufficient(_)) && check.as_str() == CheckName::LASTING
    }

    /// Returns the check whose response time best represents the service, with its index in
    /// `checks`. Prometheus queries are never chosen.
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
