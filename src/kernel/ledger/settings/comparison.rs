//! The `[comparison]` table of the cluster file. The plane comparison also works without it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use biplane_model::{Endpoint, GroupName, PlaneName, ProbeKind, ProbeTarget, PrometheusProbe};
use serde::{Deserialize, Serialize};

use crate::insight::{LEARNING_WINDOWS, WINDOW_SECONDS};

/// The settings of the plane comparison.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ComparisonSettings {
    /// The minimum length of a window over which responses are summarised.
    pub window: Duration,
    /// Number of windows from which the usual behaviour is learned before the first result.
    pub learn: u32,
    /// Groups that are not compared.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub exclude: BTreeSet<GroupName>,
    /// Queries for metrics of real user traffic.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prometheus: Option<Box<MetricSource>>,
}

impl ComparisonSettings {
    /// Default length of a comparison window (`window`).
    pub const WINDOW: Duration = Duration::from_secs(WINDOW_SECONDS);
    /// Default number of windows to learn from (`learn`).
    pub const LEARN: u32 = LEARNING_WINDOWS;

    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

impl Default for ComparisonSettings {
    fn default() -> Self {
        Self {
            window: Self::WINDOW,
            learn: Self::LEARN,
            exclude: BTreeSet::new(),
            prometheus: None,
        }
    }
}

/// The quantity that a query measures.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Metric {
    /// The median response time in seconds, by service and plane.
    Latency,
    /// Requests per second, by service and plane.
    Requests,
    /// Failed requests per second, by service and plane.
    Failures,
    /// Calls per second, by caller and callee.
    Calls,
}

impl Metric {
    /// All metrics with their keys in the cluster file, in declaration order.
    pub const ALL: [(&str, Self); 4] = [
        ("latency", Self::Latency),
        ("requests", Self::Requests),
        ("failures", Self::Failures),
        ("calls", Self::Calls),
    ];

    /// Returns the metric's key in the cluster file.
    pub const fn key(self) -> &'static str {
        Self::ALL[self as usize].0
    }
}

/// The labels of query results that name services and planes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MetricLabels {
    /// The label for the measured service.
    pub service: String,
    /// The label for the plane.
    pub plane: String,
    /// The label for the calling service.
    pub client: String,
    /// The label for the called service.
    pub server: String,
}

/// Servers with the Prometheus query API, and the queries to send them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MetricSource {
    /// The server for each plane. Both planes may use the same one.
    pub endpoints: BTreeMap<PlaneName, Endpoint>,
    /// The path, TLS settings and headers of each request. Its query and bounds are unset.
    pub request: PrometheusProbe,
    /// The queries, in PromQL.
    pub queries: BTreeMap<Metric, String>,
    pub labels: MetricLabels,
}

impl MetricSource {
    /// Returns the server if both planes use the same one.
    pub fn single(&self) -> Option<&Endpoint> {
        let mut all = self.endpoints.values();
        all.next().filter(|first| all.all(|other| other == *first))
    }

    /// Returns the request that sends `query` to the server of `plane`, or `None` for an unknown
    /// plane.
    pub fn target(&self, plane: &PlaneName, query: &str, timeout: Duration) -> Option<ProbeTarget> {
        let request = PrometheusProbe { query: query.to_owned(), ..self.request.clone() };
        let endpoint = self.endpoints.get(plane)?.clone();
        Some(ProbeTarget { endpoint, kind: ProbeKind::Prometheus(request), timeout })
    }

    /// Returns the two labels that identify a sample of `metric`.
    pub fn labels_of(&self, metric: Metric) -> [String; 2] {
        let MetricLabels { service, plane, client, server } = &self.labels;
        let names = if metric == Metric::Calls { [client, server] } else { [service, plane] };
        names.map(String::clone)
    }
}
