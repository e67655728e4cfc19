//! `GET /v1/overview` as data: what needs attention, in a size that does not grow with the cluster.
//!
//! Nothing in it counts time, so two overviews are equal unless something has happened.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::status::{MemberStatus, PlaneStatus, SwitchoverRecord};
use super::waiting::{AlarmStatus, AskStatus};
use crate::controller::compare::shown::ComparisonSummary;
use crate::controller::drill::next::NextDrill;
use crate::controller::paths::readiness::ReadinessSummary;
use crate::domain::{
    DrillId, Epoch, GatewayName, GroupName, MemberName, PlaneName, ServiceName, ShiftId, WallTime,
};
use crate::ledger::{LoggedEvent, Mode, RestrictionAuthor};

/// The state of the cluster on one screen.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Overview {
    /// The cluster's name.
    pub cluster: String,
    /// The controller that answered.
    pub node: MemberName,
    /// Whether it is in touch with a quorum. If not, everything here may be out of date.
    pub quorum: bool,
    /// The number of the active configuration.
    pub config_version: u64,
    /// Its recovery goals.
    pub goals: GoalsShown,
    /// The warnings of `status`, except those that have a list here.
    pub warnings: Vec<String>,
    /// The planes, in the order of the configuration.
    pub planes: Vec<PlaneStatus>,
    /// The controllers and observers, without `clock_ms` and `lag`.
    pub members: Vec<MemberStatus>,
    /// The gateways: first those that are silent or behind.
    pub gateways: Vec<GatewayRow>,
    /// How many there are of everything, listed or not.
    pub counts: Counts,
    /// The open approval requests, oldest first.
    pub asks: Vec<OpenAsk>,
    /// The open alarms: first those that nobody has acknowledged.
    pub alarms: Vec<AlarmStatus>,
    /// The switchovers that are stuck or under way, then those that ended within ten minutes.
    pub switchovers: Vec<SwitchoverRecord>,
    /// A page of the groups.
    pub groups: Vec<GroupRow>,
    /// The newest events, newest first.
    pub events: Vec<LoggedEvent>,
}

/// The `[goals]` of the configuration, in milliseconds from the start of a failure.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct GoalsShown {
    /// Until the failure is detected.
    pub detect_ms: u64,
    /// Until it is located.
    pub locate_ms: u64,
    /// Until users are served again.
    pub recover_ms: u64,
}

/// Totals of the whole cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Counts {
    /// Groups.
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
    /// Gateways.
    pub gateways: usize,
}

/// An approval request that waits for an answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct OpenAsk {
    /// The request, without `left_ms`.
    pub ask: AskStatus,
    /// When it expires, to the second.
    pub expires: WallTime,
    /// Its group.
    pub group: GroupRow,
}

/// How a gateway follows the routes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct GatewayRow {
    /// Its name.
    pub name: GatewayName,
    /// Whether it has stopped reporting.
    pub silent: bool,
    /// The number of groups for which it follows an old epoch.
    pub behind: usize,
}

/// A group in one line. Fields that `GET /v1/groups/{name}` has too mean the same.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct GroupRow {
    /// Its name.
    pub name: GroupName,
    /// The active plane.
    pub plane: PlaneName,
    /// The epoch of its route.
    pub epoch: Epoch,
    /// The percentage of its users that a gradual shift sends to the other plane.
    pub share: u8,
    /// Who decides.
    pub mode: Mode,
    /// Whether it runs on one plane at a time.
    pub exclusive: bool,
    /// Whether its users may be without service: the active plane is not healthy, or nothing runs there.
    pub unhealthy: bool,
    /// `stay`, `hold`, `ask` or `switch`.
    pub decision: String,
    /// Why, in words.
    pub because: String,
    /// Why it is frozen.
    pub frozen: Option<String>,
    /// By whom, and until when.
    pub frozen_by: Option<RestrictionAuthor>,
    /// The switchover that is under way or stuck.
    pub switchover: Option<String>,
    /// The drill that is running.
    pub drill: Option<DrillId>,
    /// The gradual shift that is running.
    pub shift: Option<ShiftId>,
    /// When a drill last succeeded.
    pub drilled: Option<WallTime>,
    /// Whether that is too long ago.
    pub drill_overdue: bool,
    /// The next scheduled drill.
    pub next_drill: Option<NextDrill>,
    /// Whether it could fail over now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub readiness: Option<ReadinessSummary>,
    /// Its health on each plane.
    pub health: BTreeMap<PlaneName, PlaneHealth>,
    /// How its planes compare, if that is unusual.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub comparison: Option<ComparisonSummary>,
}

/// The critical services of a group on one plane.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct PlaneHealth {
    /// The worst of their verdicts: `down`, `degraded`, `partial`, `no-data` or `up`.
    pub verdict: String,
    /// Since when the plane has it, if that is known.
    pub since: Option<WallTime>,
    /// How many there are.
    pub services: usize,
    /// How many are up.
    pub up: usize,
    /// The first with that verdict, unless all are up.
    pub worst: Option<ServiceName>,
    /// How many observers report that service as down or degraded.
    pub votes: usize,
}

/// Which groups an overview lists.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct GroupPage {
    /// Only those whose name contains this text, in any case. A group with exactly this name comes first.
    pub search: String,
    /// How many to leave out at the start.
    pub skip: usize,
    /// In which order.
    pub order: GroupOrder,
}

/// An order of groups. Equal ones are sorted by name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum GroupOrder {
    /// First those that wait for a person, then unhealthy ones, moving ones, those without a standby, and frozen ones.
    #[default]
    Attention,
    /// By the next scheduled drill; those without a schedule by their last successful drill, oldest first.
    Drill,
}
