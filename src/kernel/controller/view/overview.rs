//! API types of `GET /v1/overview`: the items that need attention, in a size that does not grow
//! with the cluster.
//!
//! No field counts time, so two overviews are equal unless something has happened, or the
//! rounded rates of users have changed.

use std::collections::BTreeMap;

use biplane_model::{
    DrillId, Epoch, GatewayName, GroupName, MemberName, PlaneName, Reasons, ServiceName, ShiftId,
    TeamName, WallTime,
};
use serde::{Deserialize, Serialize};

use super::database::DatabaseSummary;
use super::status::{MemberStatus, PlaneStatus, SwitchoverRecord};
use super::waiting::{AlarmStatus, AskStatus};
use crate::controller::compare::shown::ComparisonSummary;
use crate::controller::drill::next::NextDrill;
use crate::controller::paths::readiness::ReadinessSummary;
use crate::controller::users::records::UserRates;
use crate::ledger::{LoggedEvent, Mode, RestrictionAuthor};

/// The state of the cluster on one screen.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Overview {
    /// The cluster's name.
    pub cluster: String,
    /// The controller that served this response.
    pub node: MemberName,
    /// Whether that controller is in contact with a quorum. If not, everything here may be out of
    /// date.
    pub quorum: bool,
    /// The version of the active configuration.
    pub config_version: u64,
    /// The configured recovery goals.
    pub goals: GoalsShown,
    /// The warnings of `status`, except those that have a list here.
    pub warnings: Vec<String>,
    /// The structured form of `warnings`.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
    /// The planes, in the order of the configuration.
    pub planes: Vec<PlaneStatus>,
    /// The controllers and observers, without `clock_ms` and `lag`.
    pub members: Vec<MemberStatus>,
    /// The gateways: first those that are silent or behind.
    pub gateways: Vec<GatewayRow>,
    /// The teams that have a group.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub teams: Vec<TeamName>,
    /// The totals, including items that are not listed.
    pub counts: Counts,
    /// The open approval requests, oldest first.
    pub asks: Vec<OpenAsk>,
    /// The open alarms, unacknowledged ones first.
    pub alarms: Vec<AlarmStatus>,
    /// The switchovers that are stuck or under way, then those that ended within ten minutes.
    pub switchovers: Vec<SwitchoverRecord>,
    /// A page of the groups.
    pub groups: Vec<GroupRow>,
    /// The requests of all groups' users, by their active plane. Absent for a plane without any.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub users: BTreeMap<PlaneName, UserRates>,
    /// The newest events, newest first.
    pub events: Vec<LoggedEvent>,
}

/// The `[goals]` of the configuration, in milliseconds from the start of a failure.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct GoalsShown {
    /// The goal for detecting the failure.
    pub detect_ms: u64,
    /// The goal for locating the failure.
    pub locate_ms: u64,
    /// The goal for serving users again.
    pub recover_ms: u64,
}

/// Totals of the whole cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Counts {
    /// All groups.
    pub groups: usize,
    /// Groups that match the search.
    pub matching: usize,
    /// Groups that are not healthy on their active plane.
    pub unhealthy: usize,
    /// Other groups that are not healthy on their standby plane.
    pub without_standby: usize,
    /// Groups that are healthy on both planes, and could not fail over because of a fault.
    #[serde(default)]
    pub not_ready: usize,
    /// Groups for which the comparison of the planes has found something unusual.
    #[serde(default)]
    pub unusual: usize,
    /// Frozen groups.
    pub frozen: usize,
    /// Open approval requests.
    pub asks: usize,
    /// Open alarms.
    pub alarms: usize,
    /// Switchovers that are under way or stuck.
    pub moving: usize,
    /// All gateways.
    pub gateways: usize,
}

/// An approval request that waits for an answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct OpenAsk {
    /// The request, without `left_ms`.
    pub ask: AskStatus,
    /// When the request expires, to the second.
    pub expires: WallTime,
    /// The group that the request concerns.
    pub group: GroupRow,
}

/// How a gateway follows the routes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct GatewayRow {
    /// The gateway's name.
    pub name: GatewayName,
    /// Whether it is a driver's target.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub driver: bool,
    /// Its site. Absent if it is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site: Option<biplane_model::SiteName>,
    /// Whether the gateway has stopped reporting.
    pub silent: bool,
    /// The number of groups for which the gateway follows an old epoch.
    pub behind: usize,
}

/// A one-line summary of a group. Fields that also appear in `GET /v1/groups/{name}` have the same
/// meaning.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct GroupRow {
    /// The group's name.
    pub name: GroupName,
    /// The team that owns the group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub team: Option<TeamName>,
    /// The active plane.
    pub plane: PlaneName,
    /// The epoch of the group's route.
    pub epoch: Epoch,
    /// The percentage of the group's users that a gradual shift sends to the other plane.
    pub share: u8,
    /// The split, if the group has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub split: Option<crate::ledger::SplitStatus>,
    /// The failover mode.
    pub mode: Mode,
    /// Whether the group runs on one plane at a time.
    pub exclusive: bool,
    /// Whether the group's users may be without service: the active plane is not healthy, or
    /// nothing runs there.
    pub unhealthy: bool,
    /// `stay`, `hold`, `ask` or `switch`.
    pub decision: String,
    /// The reason for the decision.
    pub because: String,
    /// The reason for the freeze, if the group is frozen.
    pub frozen: Option<String>,
    /// The author and end of the freeze.
    pub frozen_by: Option<RestrictionAuthor>,
    /// The switchover that is under way or stuck.
    pub switchover: Option<String>,
    /// The drill that is running.
    pub drill: Option<DrillId>,
    /// The gradual shift that is running.
    pub shift: Option<ShiftId>,
    /// When a drill last succeeded.
    pub drilled: Option<WallTime>,
    /// Whether the last successful drill was too long ago.
    pub drill_overdue: bool,
    /// The next scheduled drill.
    pub next_drill: Option<NextDrill>,
    /// Whether the group could fail over now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub readiness: Option<ReadinessSummary>,
    /// The group's database, with the lag rounded down to whole seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub database: Option<DatabaseSummary>,
    /// The group's health on each plane.
    pub health: BTreeMap<PlaneName, PlaneHealth>,
    /// The plane comparison, if its result is unusual.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub comparison: Option<ComparisonSummary>,
    /// The requests of its users. Absent if no gateway reports any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub users: Option<UserRates>,
    /// The failures of its users, if there are too many.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub users_failing: Option<String>,
}

/// The critical services of a group on one plane.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct PlaneHealth {
    /// The worst of their verdicts: `down`, `degraded`, `partial`, `no-data` or `up`.
    pub verdict: String,
    /// Since when the plane has had this verdict, if known.
    pub since: Option<WallTime>,
    /// The number of critical services.
    pub services: usize,
    /// The number of them that are up.
    pub up: usize,
    /// The first service with the worst verdict, unless all are up.
    pub worst: Option<ServiceName>,
    /// The number of observers that report that service as down or degraded.
    pub votes: usize,
    /// The gateways' evidence that the plane fails its users, whatever the verdict.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub users_fail: Option<String>,
    /// Whether that evidence is a DNS address that does not answer.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub no_way_in: bool,
    /// Set if the plane is not healthy because it is asleep or waking.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sleep: Option<crate::switchover::Sleep>,
}

/// Selects the groups that an overview lists.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct GroupPage {
    /// A case-insensitive substring of the group names. A group with exactly this name comes first.
    pub search: String,
    /// Leaves the groups of other teams out of all lists and totals.
    pub team: Option<TeamName>,
    /// The number of groups to skip.
    pub skip: usize,
    pub order: GroupOrder,
}

/// The sort order of groups. Ties are sorted by name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum GroupOrder {
    /// Groups that wait for an operator first, then unhealthy ones, moving ones, those without a
    /// standby, those with an unusual comparison, and frozen ones.
    #[default]
    Attention,
    /// By the next scheduled drill; those without a schedule by their last successful drill, oldest
    /// first.
    Drill,
}
