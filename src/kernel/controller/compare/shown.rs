//! The comparison of the planes as the API serves it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::domain::{GroupName, PlaneName, Reasons, ServiceName, WallTime, named};

/// What the comparison says about a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ComparisonResult {
    /// The usual difference between the planes is not known yet.
    Learning,
    /// Nothing unusual.
    Usual,
    /// The plane that serves the users does worse than usual, compared with the other.
    ActiveWorse,
    /// The other plane does.
    StandbyWorse,
    /// Both planes do worse than usual.
    Shared,
}

impl ComparisonResult {
    /// Whether something is wrong.
    pub const fn is_unusual(self) -> bool {
        !matches!(self, Self::Learning | Self::Usual)
    }
}

/// Whether a switchover would help the users.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Advice {
    /// Absent if that is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub helps: Option<bool>,
    /// The same in words, with the evidence.
    pub text: String,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

/// The result for one group. It has more than `result` if that is unusual, or if many requests of users fail.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ComparisonSummary {
    /// What the controller that answered has found.
    pub result: ComparisonResult,
    /// The plane that does worse; absent if both do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plane: Option<PlaneName>,
    /// Since when.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<WallTime>,
    /// What was measured, in words.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finding: Option<String>,
    /// Up to three services that may be the cause, the most likely first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub culprits: Vec<ServiceName>,
    /// Whether to switch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advice: Option<Advice>,
    /// Why the other plane may not carry the load.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capacity_warning: Option<String>,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

impl ComparisonSummary {
    pub(crate) fn of(result: ComparisonResult) -> Self {
        Self {
            result,
            plane: None,
            since: None,
            finding: None,
            culprits: Vec::new(),
            advice: None,
            capacity_warning: None,
            reasons: Reasons::default(),
        }
    }
}

named! {
    /// Where measurements come from.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum MeasuredBy {
        /// The health checks of the controller.
        Checks = "checks",
        /// The queries under `[comparison.prometheus]`.
        Queries = "queries",
        /// The connections that gateways carry.
        Gateways = "gateways",
    }
}

/// One service on one plane in the last window.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Measurement {
    /// The median response time in microseconds; absent without a successful response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latency_us: Option<u64>,
    /// Requests.
    pub requests: u64,
    /// How many of them failed.
    pub failures: u64,
}

/// One service on both planes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ServiceMeasured {
    /// The service. Gateways measure a group as a whole, under the name of its first service.
    pub service: ServiceName,
    /// Who measured.
    pub source: MeasuredBy,
    /// Planes without a measurement are left out.
    pub planes: BTreeMap<PlaneName, Measurement>,
}

/// Whether the standby plane can carry a group for the next hour.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Capacity {
    /// `requests` with a query for them, else `connections` at gateways. The figures count thousandths of these a second.
    pub unit: String,
    /// The load that the next hour is unlikely to exceed.
    pub expected_milli: u64,
    /// The highest load that each plane has served well. A plane that has served none is left out.
    pub proven_milli: BTreeMap<PlaneName, u64>,
    /// Whether the standby plane has served the expected load well before.
    pub enough: bool,
    /// The same in words.
    pub text: String,
}

/// Everything that the comparison knows about one group: `GET /v1/comparison/{name}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct GroupComparison {
    /// The group.
    pub group: GroupName,
    /// The plane that serves its users.
    pub active: PlaneName,
    /// The other one.
    pub standby: PlaneName,
    /// The result. Here it always has `advice`.
    #[serde(flatten)]
    pub summary: ComparisonSummary,
    /// The length of a window in milliseconds.
    pub window_ms: u64,
    /// The measurements of the last window.
    pub services: Vec<ServiceMeasured>,
    /// Absent while the load is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capacity: Option<Capacity>,
    /// Values that are outside their range of the last 28 days. They raise no alarm.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remarks: Vec<String>,
    /// Queries that fail, or whose results name no service.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<String>,
}
