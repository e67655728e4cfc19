//! The `[comparison]` table of the cluster file. Comparing the planes needs none of it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::domain::{Endpoint, GroupName, PlaneName, ProbeKind, ProbeTarget, PrometheusProbe};
use crate::insight::{LEARNING_WINDOWS, WINDOW_SECONDS};

/// How the planes are compared.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ComparisonSettings {
    /// The shortest time over which responses are summed up.
    pub window: Duration,
    /// How many windows are observed before the first result.
    pub learn: u32,
    /// Groups that are not compared.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub exclude: BTreeSet<GroupName>,
    /// Queries for what users experience.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prometheus: Option<Box<MetricSource>>,
}

impl ComparisonSettings {
    /// The default of `window`.
    pub const WINDOW: Duration = Duration::from_secs(WINDOW_SECONDS);
    /// The default of `learn`.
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

/// What a query measures.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Metric {
    /// The median response time in seconds, by service and plane.
    Latency,
    /// Requests a second, by service and plane.
    Requests,
    /// Failed requests a second, by service and plane.
    Failures,
    /// Calls a second, by caller and callee.
    Calls,
}

impl Metric {
    /// Each with its key in the cluster file.
    pub const ALL: [(&str, Self); 4] = [
        ("latency", Self::Latency),
        ("requests", Self::Requests),
        ("failures", Self::Failures),
        ("calls", Self::Calls),
    ];

    /// Its key in the cluster file.
    pub const fn key(self) -> &'static str {
        Self::ALL[self as usize].0
    }
}

/// The labels of query results that name services and planes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MetricLabels {
    /// The service that was measured.
    pub service: String,
    /// Its plane.
    pub plane: String,
    /// The service that calls.
    pub client: String,
    /// The service that is called.
    pub server: String,
}

/// Servers with the query API of Prometheus, and what to ask them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MetricSource {
    /// The server for each plane. One server may know both.
    pub endpoints: BTreeMap<PlaneName, Endpoint>,
    /// Path, TLS and headers of each request. It has no query and no bounds.
    pub request: PrometheusProbe,
    /// The queries, in PromQL.
    pub queries: BTreeMap<Metric, String>,
    /// How to read their results.
    pub labels: MetricLabels,
}

impl MetricSource {
    /// The server that knows both planes, if they share one.
    pub fn single(&self) -> Option<&Endpoint> {
        let mut all = self.endpoints.values();
        all.next().filter(|first| all.all(|other| other == *first))
    }

    /// The request for `query` to the server of `plane`; none for an unknown plane.
    pub fn target(&self, plane: &PlaneName, query: &str, timeout: Duration) -> Option<ProbeTarget> {
        let request = PrometheusProbe { query: query.to_owned(), ..self.request.clone() };
        let endpoint = self.endpoints.get(plane)?.clone();
        Some(ProbeTarget { endpoint, kind: ProbeKind::Prometheus(request), timeout })
    }

    /// The two labels that identify a sample of `metric`.
    pub fn labels_of(&self, metric: Metric) -> [String; 2] {
        let MetricLabels { service, plane, client, server } = &self.labels;
        let names = if metric == Metric::Calls { [client, server] } else { [service, plane] };
        names.map(String::clone)
    }
}
