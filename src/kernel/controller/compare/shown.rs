//! API types of the plane comparison.

use std::collections::BTreeMap;

use biplane_model::{GroupName, PlaneName, Reasons, ServiceName, WallTime, named};
use serde::{Deserialize, Serialize};

use super::mirror::MirrorSummary;

/// The result of the plane comparison for a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ComparisonResult {
    /// The usual difference between the planes is not known yet.
    Learning,
    /// Nothing is unusual.
    Usual,
    /// The active plane does worse than usual, compared with the standby plane.
    ActiveWorse,
    /// The standby plane does worse than usual, compared with the active plane.
    StandbyWorse,
    /// Both planes do worse than usual.
    Shared,
}

impl ComparisonResult {
    /// Returns whether one or both planes do worse than usual.
    pub const fn is_unusual(self) -> bool {
        !matches!(self, Self::Learning | Self::Usual)
    }
}

/// Whether a switchover would help the users.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Advice {
    /// Whether a switchover would help. Absent if that is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub helps: Option<bool>,
    /// The advice as a sentence, with its evidence.
    pub text: String,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

/// The comparison result for one group. Fields other than `result` are present if the result is
/// unusual, or if many user requests fail.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ComparisonSummary {
    /// The result according to the controller that served this response.
    pub result: ComparisonResult,
    /// The plane that does worse; absent if both do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plane: Option<PlaneName>,
    /// When the finding began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<WallTime>,
    /// A description of what was measured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finding: Option<String>,
    /// Up to three services that may be the cause, the most likely first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub culprits: Vec<ServiceName>,
    /// Whether a switchover would help.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advice: Option<Advice>,
    /// A warning that the standby plane may not be able to carry the load.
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
    /// The source of a measurement.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum MeasuredBy {
        /// The health checks of the controller.
        Checks = "checks",
        /// The queries under `[comparison.prometheus]`.
        Queries = "queries",
        /// The connections that gateways carry.
        Gateways = "gateways",
        /// The requests that gateways send to both planes, because their route has `mirror`.
        Mirror = "mirror",
    }
}

impl MeasuredBy {
    /// Returns whether the source measures a group as a whole, and not its services.
    pub(super) const fn is_of_group(self) -> bool {
        matches!(self, Self::Gateways | Self::Mirror)
    }
}

/// The measurement of one service on one plane in the last window.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Measurement {
    /// The median response time in microseconds; absent without a successful response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latency_us: Option<u64>,
    /// The number of requests.
    pub requests: u64,
    /// The number of failed requests.
    pub failures: u64,
}

/// The measurements of one service on both planes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ServiceMeasured {
    /// The service. Gateways measure a group as a whole, under the name of its first service.
    pub service: ServiceName,
    /// The source of the measurements.
    pub source: MeasuredBy,
    /// The measurement on each plane. Planes without one are omitted.
    pub planes: BTreeMap<PlaneName, Measurement>,
}

/// Whether the standby plane can carry a group for the next hour.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Capacity {
    /// The unit of load: `requests` if a query provides them, otherwise `connections` at gateways.
    /// The figures are in thousandths of this unit per second.
    pub unit: String,
    /// The load that the next hour is unlikely to exceed.
    pub expected_milli: u64,
    /// The highest load that each plane has served well. A plane that has served none is left out.
    pub proven_milli: BTreeMap<PlaneName, u64>,
    /// Whether the standby plane has served the expected load well before.
    pub enough: bool,
    /// The assessment as a sentence.
    pub text: String,
}

/// The full plane comparison of one group, returned by `GET /v1/comparison/{name}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct GroupComparison {
    /// The name of the group.
    pub group: GroupName,
    /// The active plane.
    pub active: PlaneName,
    /// The standby plane.
    pub standby: PlaneName,
    /// The result. In this response it always includes `advice`.
    #[serde(flatten)]
    pub summary: ComparisonSummary,
    /// The length of a window in milliseconds.
    pub window_ms: u64,
    /// The measurements of the last window.
    pub services: Vec<ServiceMeasured>,
    /// The capacity of the standby plane. Absent while the load is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capacity: Option<Capacity>,
    /// The standby plane's responses to copies of users' requests. Absent if no gateway mirrors the
    /// group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mirror: Option<MirrorSummary>,
    /// Values that are outside their range of the last 28 days. They raise no alarm.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remarks: Vec<String>,
    /// Queries that fail, or whose results name no service.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<String>,
}
