//! API types of `status` and `explain`. The API serves them as they are, and the command line
//! prints them.

use std::collections::BTreeMap;

use biplane_model::{
    AskId, CheckName, DrillId, Epoch, EvacuationId, GatewayName, GroupName, HealthState,
    LedgerTime, MemberId, MemberName, PlaneName, Reasons, ServiceName, ShiftId, SiteName, TeamName,
    Verification, VerificationResult, WallTime,
};
use serde::{Deserialize, Serialize};

use super::database::DatabaseSummary;
use super::distance::SiteRoundTrip;
use super::leases::{FencingRecord, LeaseStatus};
use crate::controller::compare::shown::{Advice, ComparisonSummary, GroupComparison};
use crate::controller::drill::next::NextDrill;
use crate::controller::paths::readiness::ReadinessSummary;
use crate::health::ObservedChecks;
use crate::ledger::{GoesHome, Mode, RestrictionAuthor, SplitStatus};
use crate::shift::TrialResult;
use crate::switchover::{DataLoss, Delay, Hook, KnownLag, Origin, State, Step};

/// The response of `GET /v1/status`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Status {
    /// The cluster's name.
    pub cluster: String,
    /// The node that served this response.
    pub node: MemberName,
    /// The leader, if there is one.
    pub leader: Option<MemberName>,
    /// Whether that node is in contact with a quorum and its disk keeps up. If so, decisions are
    /// possible and this status is current.
    pub quorum: bool,
    /// The milliseconds for which that node has been without a quorum. Absent while it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cut_off_ms: Option<u64>,
    /// Raft term.
    pub term: u64,
    /// Raft index of the last applied entry.
    pub applied: u64,
    /// The ledger time of the last applied entry.
    pub ledger_time: LedgerTime,
    /// The active ruleset. A newer one can be activated once every controller has reported that it
    /// supports it.
    #[serde(default)]
    pub ruleset: u32,
    /// The version of the active configuration.
    pub config_version: u64,
    /// Warnings for operators, for example about too few sites, a differing cluster file or a lost
    /// observer.
    pub warnings: Vec<String>,
    /// The planes.
    pub planes: Vec<PlaneStatus>,
    /// The controllers and standalone observers.
    pub members: Vec<MemberStatus>,
    /// The round trip between each pair of sites that have a controller or a standalone observer.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub round_trips: Vec<SiteRoundTrip>,
    /// The number of open alarms, by kind.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub alarms: BTreeMap<String, usize>,
    /// The number of open alarms of each kind, for each team that has any.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub team_alarms: BTreeMap<TeamName, BTreeMap<String, usize>>,
    /// The number of open confirmation rounds.
    #[serde(default)]
    pub open_questions: usize,
    /// The groups.
    pub groups: Vec<GroupStatus>,
    /// The known gateways.
    pub gateways: Vec<GatewayStatus>,
    /// The structured form of `warnings`.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

/// One plane.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct PlaneStatus {
    /// The plane's name.
    pub name: PlaneName,
    /// The plane's site.
    pub site: SiteName,
    /// The reason why the plane is excluded as a target (drained), if it is.
    pub drained: Option<String>,
    /// The author and end of the exclusion.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drained_by: Option<RestrictionAuthor>,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

/// One controller or standalone observer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct MemberStatus {
    /// Raft id.
    pub id: MemberId,
    /// The controller's name.
    pub name: MemberName,
    /// The controller's site.
    pub site: SiteName,
    /// `leader`, `follower`, `observer` (standalone), `apart` (running, but taking no part in
    /// consensus), or `lost` (silent, or never seen by the responding node).
    pub role: String,
    /// The configured function: `controller` (votes, checks, serves DNS and the API), `witness`
    /// (votes and checks) or `observer` (checks).
    #[serde(default)]
    pub kind: String,
    /// Whether the controller considers itself isolated.
    pub isolated: bool,
    /// How many milliseconds the controller's wall clock is ahead of the cluster time, corrected
    /// for travel time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_ms: Option<i64>,
    /// How many log entries the controller was behind the responding node at its last heartbeat.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag: Option<u64>,
    /// The whole days until the controller's certificate expires. Negative if it has expired.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate_days: Option<i64>,
    /// The address of the controller's API and console, as `HOST:PORT`. Witnesses and observers
    /// have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub api: Option<String>,
    /// The address of the controller's DNS server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dns: Option<String>,
}

/// One group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct GroupStatus {
    /// The group's name.
    pub name: GroupName,
    /// The team that owns the group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub team: Option<TeamName>,
    /// The group that this one follows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub follows: Option<GroupName>,
    /// The active plane.
    pub plane: PlaneName,
    /// The epoch of the group's route.
    pub epoch: Epoch,
    /// The effective failover mode. It is `ask` if the policy says `auto` but the drill requirement
    /// is not met.
    pub mode: Mode,
    /// The policy's current decision: `stay`, `hold`, `ask` or `switch`.
    pub decision: String,
    /// The reason for the decision.
    pub because: String,
    /// The reason for the freeze, if the group is frozen.
    pub frozen: Option<String>,
    /// The author and end of the freeze.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub frozen_by: Option<RestrictionAuthor>,
    /// The approval request that is waiting for an operator or for health votes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ask: Option<AskId>,
    /// The switchover that is under way or stuck, if any.
    pub switchover: Option<String>,
    /// When a drill of the group last succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drilled: Option<WallTime>,
    /// Whether no drill has succeeded within `[goals] drill`, or within 90 days if that is not set.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub drill_overdue: bool,
    /// The result of the last gradual shift that sent real users to the other plane.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tried: Option<TrialResult>,
    /// The running drill.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill: Option<DrillId>,
    /// The next scheduled drill.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_drill: Option<NextDrill>,
    /// The pending failback, if the group is due to return to the plane that it left in an outage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub goes_home: Option<GoesHome>,
    /// The standing split, if the group has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub split: Option<SplitStatus>,
    /// The lease, if the group is exclusive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease: Option<LeaseStatus>,
    /// The last measured replication lag of the standby plane. Absent if it has not been measured
    /// or no hook measures it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag: Option<LagStatus>,
    /// The group's database, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub database: Option<DatabaseSummary>,
    /// The plane comparison. Absent if the group is excluded from it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub comparison: Option<ComparisonSummary>,
    /// Whether the group could fail over now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub readiness: Option<ReadinessSummary>,
    /// The group's services.
    pub services: Vec<ServiceStatus>,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

/// The replication lag: how far a plane's data is behind the active plane's.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct LagStatus {
    /// The plane that is behind.
    pub plane: PlaneName,
    /// The lag in milliseconds.
    pub lag_ms: u64,
    /// The ledger time of the log entry.
    pub at: LedgerTime,
    /// The time of the log entry, in cluster time.
    pub wall: WallTime,
}

impl From<&KnownLag> for LagStatus {
    fn from(known: &KnownLag) -> Self {
        let KnownLag { plane, lag_ms, at, wall } = known.clone();
        Self { plane, lag_ms, at, wall }
    }
}

/// One service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ServiceStatus {
    /// The service's name.
    pub name: ServiceName,
    /// Whether a failure of the service counts as a failure of its group.
    pub critical: bool,
    /// The service's health on each plane.
    pub planes: BTreeMap<PlaneName, ServiceOnPlane>,
}

/// One service on one plane.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ServiceOnPlane {
    /// The quorum's verdict: `up`, `degraded`, `down`, `partial` or `no-data`.
    pub verdict: String,
    /// When the verdict began, in cluster time. Absent if it is older than ruleset 10, or there
    /// never was one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<WallTime>,
    /// Set if the service is not up because its plane is asleep or waking.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sleep: Option<crate::switchover::Sleep>,
    /// Each observer's report.
    pub reports: BTreeMap<MemberName, HealthState>,
}

/// One gateway.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct GatewayStatus {
    /// The gateway's name.
    pub name: GatewayName,
    /// The site of the gateway or driver. Absent if it is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site: Option<SiteName>,
    /// The milliseconds since the gateway's last report.
    pub silent_ms: u64,
    /// The epoch that the gateway follows, by group.
    pub groups: BTreeMap<GroupName, Epoch>,
}

/// The full record of one switchover: `GET /v1/switchovers/{id}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct SwitchoverRecord {
    /// The switchover's id.
    pub id: String,
    /// The group that is moved.
    pub group: GroupName,
    /// The source plane.
    pub from: PlaneName,
    /// The target plane.
    pub to: PlaneName,
    /// `planned`, `forced`, `automatic` or `approved`.
    pub kind: String,
    /// The operation or the person that the move comes from. Absent before ruleset 14.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
    /// `planned`, `prechecking`, `preparing`, `paused`, `fencing`, `activating`, `routing`,
    /// `verifying`, `done`, `undoing`, `undone`, `stuck`, `overtaken`.
    pub state: String,
    /// The epoch of the route that the switchover was based on.
    pub base: Epoch,
    /// The epoch of the new route, once there is one.
    pub epoch: Option<Epoch>,
    /// The operator or mechanism that started the switchover.
    pub by: String,
    /// The reason for the switchover.
    pub cause: String,
    /// The health votes that decided the switchover: observer → service → plane → state.
    pub ballots: BTreeMap<MemberName, BTreeMap<ServiceName, BTreeMap<PlaneName, HealthState>>>,
    /// The rules and conditions under which a switchover was decided.
    #[serde(flatten)]
    pub decided: DecisionRecord,
    /// How a switchover hands the service over: enforcement, hooks and replication lag.
    #[serde(flatten)]
    pub handover: HandoverRecord,
    /// The drill that the switchover belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill: Option<DrillId>,
    /// The evacuation that the switchover belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evacuation: Option<EvacuationId>,
    /// The gradual shift that the switchover belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shift: Option<ShiftId>,
    /// The impact of a switchover on users.
    #[serde(flatten)]
    pub impact: ImpactRecord,
    /// While the switchover is stuck, the state in which it got stuck.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stuck_in: Option<String>,
    /// The attempts to cut off hosts of the fenced plane.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fencing: Vec<FencingRecord>,
    /// The prechecks that a forced switchover skipped, and the waits that an operator skipped.
    pub skipped: Vec<String>,
    /// Other operators' freezes, drills and similar actions that this switchover overrode or ended.
    /// One sentence each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub passed_over: Vec<String>,
    /// When each step was taken.
    pub steps: Vec<StepRecord>,
    /// The DNS servers, gateways and public endpoints that did not follow the new epoch when the
    /// switchover ended.
    pub converging: Vec<String>,
    /// The outcome, or the action that an operator must take.
    pub outcome: String,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

impl StepRecord {
    /// Returns the name that people see. A step that ends a switchover has the word of
    /// [`SwitchoverRecord::result`], unless it is `verified`.
    pub fn word(&self) -> &str {
        match Step::from_name(&self.step) {
            Some(Step::Undone | Step::Overtaken | Step::Abandoned) => "cancelled",
            Some(Step::Stuck | Step::Broken) => "needs attention",
            Some(Step::Unverified | Step::Accepted) => "not verified",
            _ => &self.step,
        }
    }
}

impl SwitchoverRecord {
    /// Returns the word that people see: `done`, `not verified`, `cancelled` or `needs attention`.
    /// Each calls for a different action. While the switchover runs, returns its state.
    pub fn result(&self) -> &str {
        let found = self.impact.verification.as_ref().map(|it| it.result);
        let is_accepted = self.steps.iter().any(|it| it.step == Step::Accepted);
        match (State::from_name(&self.state), found) {
            (Some(State::Undone | State::Overtaken), _) => "cancelled",
            (Some(State::Stuck), _) | (Some(State::Done), Some(VerificationResult::Broken)) => {
                "needs attention"
            }
            (Some(State::Done), Some(VerificationResult::Unverified)) => "not verified",
            (Some(State::Done), _) if is_accepted => "not verified",
            _ => &self.state,
        }
    }
}

/// The rules and conditions under which a switchover was decided.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct DecisionRecord {
    /// The ruleset under which the switchover was decided. Absent in records of rulesets below 3,
    /// like `config_version` and `guards`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ruleset: Option<u32>,
    /// The version of the configuration that was active.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config_version: Option<u64>,
    /// The state of each condition at the time of the decision. Conditions block automatic
    /// failover, not operators.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub guards: Vec<GuardStatus>,
}

/// How a switchover hands the service over: enforcement, hooks and replication lag.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct HandoverRecord {
    /// How a plane of an exclusive group is kept from running after its lease ends, as configured
    /// at the time of the decision: `cooperative`, `bounded` or `strong`. Absent for a shared
    /// group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub enforcement: Option<String>,
    /// The result of each hook's last run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hooks: Vec<HookRecord>,
    /// The target's replication lag, as last measured before the source was fenced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub known_lag: Option<LagStatus>,
    /// The data loss that an operator accepted: a duration such as `12s`, or `any`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accepted_loss: Option<String>,
    /// The operator who accepted that loss. Absent if the record does not say.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accepted_by: Option<String>,
    /// For a database, the acknowledged writes that were lost. Absent until the target has the
    /// lease.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data: Option<DataLoss>,
    /// During verification, the parties that do not follow the new epoch yet. Empty at first, and
    /// below ruleset 10.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waiting_for: Vec<String>,
}

/// The impact of a switchover on users.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ImpactRecord {
    /// The connections that gateways lost from 10 s before the switchover began until 3 s after it
    /// ended. Absent until then, and if no gateway carries the group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connections_lost: Option<u64>,
    /// The milliseconds within which an observer reports a fault of a critical service, according
    /// to the active configuration. If gateways found the outage, the time since their first failed
    /// request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seen_within_ms: Option<u64>,
    /// The requests and failures during the outage. Absent without gateways that have users, and until a few
    /// seconds after a short outage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub users: Option<crate::served::UserImpact>,
    /// The cause that delayed the failover longest while the active plane was down, if the delay
    /// was a second or more.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delayed: Option<Delay>,
    /// Whether the switchover could help users, judged by the facts when it began. Absent in
    /// records of rulesets below 3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advice: Option<Advice>,
    /// The failed checks on the source plane. Absent in records of rulesets below 12.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failed_checks: Vec<crate::switchover::FailedCheck>,
    /// Whether users reached the new plane; absent until that is judged, and in records of rulesets
    /// below 12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verification: Option<Verification>,
}

/// The result of a switchover's hook.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct HookRecord {
    /// `before`, `replication` or `after`.
    pub hook: Hook,
    /// Whether the hook succeeded.
    pub passed: bool,
    /// The hook's error, or the first line of its output.
    pub text: String,
    /// For the `replication` hook, the target's lag in milliseconds. Absent if it is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_ms: Option<u64>,
    /// The operator who skipped the hook.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub skipped_by: Option<String>,
    /// The ledger time of the log entry.
    pub at: LedgerTime,
    /// The time of the log entry, in cluster time.
    pub wall: WallTime,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

/// One step of a switchover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct StepRecord {
    /// `detected`, `decided`, `routed`, … A switchover that is done ends with `verified`,
    /// `unverified`, `broken` or `accepted`.
    pub step: String,
    /// The ledger time of the step.
    pub at: LedgerTime,
    /// The time of the step, in cluster time.
    pub wall: WallTime,
}

/// The response of `GET /v1/explain/{group}`: why the group is on its plane, and what would have to
/// change for a switchover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Explanation {
    /// The group, as in `status`.
    pub group: GroupStatus,
    /// Each condition for a switchover, with its state.
    pub guards: Vec<GuardStatus>,
    /// The changes that would cause a switchover.
    pub would_switch_if: Vec<String>,
    /// The last switchover of the group.
    pub last: Option<SwitchoverRecord>,
    /// The group's open confirmation round, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub question: Option<QuestionStatus>,
    /// A summary of the verdicts on the group's critical services, by plane.
    #[serde(default)]
    pub sums: BTreeMap<PlaneName, String>,
    /// Each observer's reports, vote and check results.
    #[serde(default)]
    pub observers: BTreeMap<MemberName, ObserverExplained>,
    /// Descriptions of this node's own latest checks: service → plane → check.
    pub probes: BTreeMap<ServiceName, BTreeMap<PlaneName, BTreeMap<CheckName, String>>>,
    /// The plane comparison, with its measurements.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub comparison: Option<GroupComparison>,
}

/// One condition (guard) for a switchover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct GuardStatus {
    /// `source`, `target`, `drain`, `flap`, `freeze`, `dwell`, `budget`, `in-flight`, `sites`,
    /// `mode`, `rules`, `data`, `trial`.
    pub guard: String,
    /// Whether the condition allows a switchover.
    pub open: bool,
    /// A description of the condition's state.
    pub value: String,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

/// A confirmation round, in which the observers check a group again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct QuestionStatus {
    /// The round's id.
    pub id: String,
    /// The reason for the round.
    pub why: String,
    /// When the round began, in cluster time.
    pub asked: WallTime,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

/// One observer, in an explanation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ObserverExplained {
    /// The observer's site.
    pub site: SiteName,
    /// Whether the observer's reports and votes count: it is neither silent nor isolated.
    pub counts: bool,
    /// The reason, if they do not count.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// The observer's reports: service → plane.
    pub reports: BTreeMap<ServiceName, BTreeMap<PlaneName, HealthState>>,
    /// The observer's health vote in the open round: service → plane. Absent until it has voted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ballot: Option<BTreeMap<ServiceName, BTreeMap<PlaneName, HealthState>>>,
    /// The observer's checks with their thresholds and latest samples: service → plane → check.
    /// Covers up to fifty services, unhealthy ones first. Absent if the observer did not respond in
    /// time, or in a stale read, which queries no observer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checks: Option<ObservedChecks>,
}
