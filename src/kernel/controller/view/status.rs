//! `status` and `explain` as data: the API serves these as they are, the command line prints them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::distance::SiteRoundTrip;
use super::leases::{FencingRecord, LeaseStatus};
use crate::controller::compare::shown::{Advice, ComparisonSummary, GroupComparison};
use crate::controller::drill::next::NextDrill;
use crate::controller::paths::readiness::ReadinessSummary;
use crate::domain::{
    AskId, CheckName, DrillId, Epoch, EvacuationId, GatewayName, GroupName, HealthState,
    LedgerTime, MemberId, MemberName, PlaneName, Reasons, ServiceName, ShiftId, SiteName,
    Verification, WallTime,
};
use crate::health::Seen;
use crate::ledger::{GoesHome, Mode, RestrictionAuthor};
use crate::shift::Tried;
use crate::switchover::{Delay, Hook, KnownLag};

/// `GET /v1/status`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Status {
    /// The cluster's name.
    pub cluster: String,
    /// The node that answered.
    pub node: MemberName,
    /// The leader, if there is one.
    pub leader: Option<MemberName>,
    /// Whether the node that answered is in touch with a quorum, and its disk keeps up: then something can be decided, and what it
    /// shows is new.
    pub quorum: bool,
    /// Milliseconds for which the node that answered has been without a quorum; absent while it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cut_off_ms: Option<u64>,
    /// Raft term.
    pub term: u64,
    /// Raft index of the last applied entry.
    pub applied: u64,
    /// Ledger time.
    pub ledger_time: LedgerTime,
    /// The rules by which the cluster decides: newer ones are in force when every member has told that it knows them.
    #[serde(default)]
    pub ruleset: u32,
    /// Number of the configuration in force.
    pub config_version: u64,
    /// Things an operator should know, in words: two sites only, a file that differs, a lost observer.
    pub warnings: Vec<String>,
    /// The planes.
    pub planes: Vec<PlaneStatus>,
    /// The members, and the observers beside them.
    pub members: Vec<MemberStatus>,
    /// The round trip between each pair of sites that have a controller or a standalone observer.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub round_trips: Vec<SiteRoundTrip>,
    /// Open alarms by kind.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub alarms: BTreeMap<String, usize>,
    /// Questions to the observers that are open.
    #[serde(default)]
    pub open_questions: usize,
    /// The groups.
    pub groups: Vec<GroupStatus>,
    /// The gateways heard of.
    pub gateways: Vec<GatewayStatus>,
}

/// One plane.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct PlaneStatus {
    /// Its name.
    pub name: PlaneName,
    /// Where it stands.
    pub site: SiteName,
    /// Why it is drained, if it is.
    pub drained: Option<String>,
    /// By whom, and until when.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drained_by: Option<RestrictionAuthor>,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

/// One member, or one observer beside the members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct MemberStatus {
    /// Raft id.
    pub id: MemberId,
    /// Its name.
    pub name: MemberName,
    /// Where it stands.
    pub site: SiteName,
    /// `leader`, `follower`, `observer` (beside the members), `apart` (runs, and takes no part in consensus), or `lost` (fell silent, or was never
    /// heard by the node that answered).
    pub role: String,
    /// What it is for: `controller` (votes, probes, serves DNS and the API), `witness` (votes and probes) or `observer`
    /// (probes).
    #[serde(default)]
    pub kind: String,
    /// Whether it counts itself as isolated.
    pub isolated: bool,
    /// By how many milliseconds its wall clock is ahead of that of the node that answered, without the travel time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_ms: Option<i64>,
    /// How many entries of the log it had not applied when it was last heard, of those that the node that answered has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag: Option<u64>,
    /// For how many whole days its certificate is good; negative when it has ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate_days: Option<i64>,
    /// The address of its API and console, as `HOST:PORT`. Witnesses and observers have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub api: Option<String>,
    /// The address of its DNS server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dns: Option<String>,
}

/// One group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct GroupStatus {
    /// Its name.
    pub name: GroupName,
    /// The plane that its users are sent to.
    pub plane: PlaneName,
    /// As of this epoch.
    pub epoch: Epoch,
    /// Who decides now: `ask` where the policy says `auto` and the licence has run out.
    pub mode: Mode,
    /// What policy says now: `stay`, `hold`, `ask`, `switch`.
    pub decision: String,
    /// Why, in words.
    pub because: String,
    /// Whether it is frozen, and why.
    pub frozen: Option<String>,
    /// By whom, and until when.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub frozen_by: Option<RestrictionAuthor>,
    /// The ask that waits for an answer, or for ballots.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ask: Option<AskId>,
    /// The switchover that is under way or stuck, if any.
    pub switchover: Option<String>,
    /// When a drill of it last succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drilled: Option<WallTime>,
    /// Whether none succeeded within `[goals] drill`, or within 90 days where that is not set.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub drill_overdue: bool,
    /// What the last trial of its other plane came to: real users were sent there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tried: Option<Tried>,
    /// The drill that goes on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill: Option<DrillId>,
    /// The next one by its schedule.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_drill: Option<NextDrill>,
    /// That it goes back where it was before an outage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub goes_home: Option<GoesHome>,
    /// Of an exclusive group: who may act.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease: Option<LeaseStatus>,
    /// How far the plane that does not act is behind, as it was said last; absent where nobody has said it, or is asked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag: Option<LagStatus>,
    /// How its planes compare; absent if the group is excluded from the comparison.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub comparison: Option<ComparisonSummary>,
    /// Whether it could fail over now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub readiness: Option<ReadinessSummary>,
    /// Its services.
    pub services: Vec<ServiceStatus>,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

/// How far a plane's data is behind that of the plane that acts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct LagStatus {
    /// The plane that is behind.
    pub plane: PlaneName,
    /// By so many milliseconds.
    pub lag_ms: u64,
    /// Ledger time.
    pub at: LedgerTime,
    /// Wall clock of the leader that logged it.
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
    /// Its name.
    pub name: ServiceName,
    /// Whether its outage takes the group out.
    pub critical: bool,
    /// By plane.
    pub planes: BTreeMap<PlaneName, ServiceOnPlane>,
}

/// One service on one plane.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ServiceOnPlane {
    /// What the quorum says: `up`, `degraded`, `down`, `partial`, `no-data`.
    pub verdict: String,
    /// Since when, by the wall clock of the leader. Absent if the verdict is older than ruleset 10, or there never was one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<WallTime>,
    /// What each observer says.
    pub reports: BTreeMap<MemberName, HealthState>,
}

/// One gateway.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct GatewayStatus {
    /// Its name.
    pub name: GatewayName,
    /// Milliseconds since it was last heard.
    pub silent_ms: u64,
    /// Which epoch of each group it follows.
    pub groups: BTreeMap<GroupName, Epoch>,
}

/// One switchover, whole: `GET /v1/switchovers/{id}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct SwitchoverRecord {
    /// Its id.
    pub id: String,
    /// The group.
    pub group: GroupName,
    /// From this plane.
    pub from: PlaneName,
    /// To this one.
    pub to: PlaneName,
    /// `planned`, `forced`, `automatic` or `approved`.
    pub kind: String,
    /// `planned`, `prechecking`, `preparing`, `paused`, `fencing`, `activating`, `routing`, `verifying`, `done`, `undoing`, `undone`,
    /// `stuck`, `overtaken`.
    pub state: String,
    /// The epoch it was based on.
    pub base: Epoch,
    /// The epoch of the new route, once there is one.
    pub epoch: Option<Epoch>,
    /// Who or what asked for it.
    pub by: String,
    /// Why, in words.
    pub cause: String,
    /// The ballots that decided it: observer → service → plane → state.
    pub ballots: BTreeMap<MemberName, BTreeMap<ServiceName, BTreeMap<PlaneName, HealthState>>>,
    /// The rules and conditions under which a switchover was decided.
    #[serde(flatten)]
    pub decided: DecisionRecord,
    /// How a switchover hands the service over: enforcement, hooks and replication lag.
    #[serde(flatten)]
    pub handover: HandoverRecord,
    /// The drill that it belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill: Option<DrillId>,
    /// The evacuation that it belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evacuation: Option<EvacuationId>,
    /// The shift that it belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shift: Option<ShiftId>,
    /// What a switchover cost its users.
    #[serde(flatten)]
    pub impact: ImpactRecord,
    /// In which state it got stuck, while it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stuck_in: Option<String>,
    /// What was done to cut off hosts of the plane that was fenced.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fencing: Vec<FencingRecord>,
    /// Prechecks that a forced switchover skipped, and what an operator did not wait for.
    pub skipped: Vec<String>,
    /// What colleagues had put in place or begun, and this one passed over or ended: a freeze, a drill. One sentence each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub passed_over: Vec<String>,
    /// When each step was taken.
    pub steps: Vec<StepRecord>,
    /// Who had not shown the new epoch when it ended.
    pub converging: Vec<String>,
    /// How it ended, or what a person has to do.
    pub outcome: String,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

/// The rules and conditions under which a switchover was decided.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct DecisionRecord {
    /// The rules by which it was decided; absent in records of rulesets below 3, like the two that follow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ruleset: Option<u32>,
    /// The number of the configuration that was in force.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config_version: Option<u64>,
    /// What each guard said when it was decided: what bars Biplane from moving a group by itself, and no operator.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub guards: Vec<GuardStatus>,
}

/// How a switchover hands the service over: enforcement, hooks and replication lag.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct HandoverRecord {
    /// `cooperative`, `bounded` or `strong`: what keeps a plane of an exclusive group from acting after its lease, as the settings
    /// said when it was decided; absent for a shared group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub enforcement: Option<String>,
    /// What came of the programs that it ran; of several runs of one the last.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hooks: Vec<HookRecord>,
    /// How far the target was behind, in milliseconds, when it was last asked before the source was fenced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub known_lag: Option<LagStatus>,
    /// How much of what the source wrote somebody was ready to lose: a span of time like `12s`, or `any`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accepted_loss: Option<String>,
    /// While it is being verified: who does not show the new epoch yet. Empty at first, and below ruleset 10.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waiting_for: Vec<String>,
}

/// What a switchover cost its users.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ImpactRecord {
    /// Connections that gateways lost for it, from 10 s before it began until 3 s after it ended; absent until then, and where no
    /// gateway carries the group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connections_lost: Option<u64>,
    /// A fault of a critical service is told by an observer within so many milliseconds, by the configuration in force.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seen_within_ms: Option<u64>,
    /// What kept Biplane from moving the group for longest while its plane was out, if that was a second or more.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delayed: Option<Delay>,
    /// Whether it could help the users, by what was known when it began; absent in records of rulesets below 3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advice: Option<Advice>,
    /// What the checks saw on the plane that failed; absent in records of rulesets below 12.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failed_checks: Vec<crate::switchover::FailedCheck>,
    /// Whether users reached the new plane; absent until that is judged, and in records of rulesets below 12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verification: Option<Verification>,
}

/// What came of a program of a switchover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct HookRecord {
    /// `before`, `replication` or `after`.
    pub hook: Hook,
    /// Whether it ended well.
    pub passed: bool,
    /// How it ended, or the first line of what it wrote.
    pub text: String,
    /// Of `replication`: how far the target was behind, in milliseconds; absent when that is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_ms: Option<u64>,
    /// Who went on without it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub skipped_by: Option<String>,
    /// Ledger time.
    pub at: LedgerTime,
    /// Wall clock of the leader that logged it.
    pub wall: WallTime,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

/// One step of a switchover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct StepRecord {
    /// `detected`, `decided`, `routed`, … A switchover that is done ends with `verified`, `unverified`, `broken` or `accepted`.
    pub step: String,
    /// Ledger time.
    pub at: LedgerTime,
    /// Wall clock of the leader that logged it.
    pub wall: WallTime,
}

/// `GET /v1/explain/{group}`: why the group is where it is, and what would have to be true for another answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Explanation {
    /// The group, as in `status`.
    pub group: GroupStatus,
    /// Each guard with its value: name, whether it holds, in words.
    pub guards: Vec<GuardStatus>,
    /// What would have to be true to switch.
    pub would_switch_if: Vec<String>,
    /// The last switchover of the group.
    pub last: Option<SwitchoverRecord>,
    /// The open question about the group, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub question: Option<QuestionStatus>,
    /// The critical services of the group on each plane, summed up from verdicts.
    #[serde(default)]
    pub sums: BTreeMap<PlaneName, String>,
    /// What each observer says and has seen.
    #[serde(default)]
    pub observers: BTreeMap<MemberName, ObserverExplained>,
    /// This node's own last probes: service → plane → check → in words.
    pub probes: BTreeMap<ServiceName, BTreeMap<PlaneName, BTreeMap<CheckName, String>>>,
    /// How its planes compare, with the measurements.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub comparison: Option<GroupComparison>,
}

/// One guard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct GuardStatus {
    /// `source`, `target`, `drain`, `flap`, `freeze`, `dwell`, `budget`, `in-flight`, `sites`, `mode`, `rules`, `trial`.
    pub guard: String,
    /// Whether it lets a switch pass.
    pub open: bool,
    /// Its value, in words.
    pub value: String,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

/// A question to the observers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct QuestionStatus {
    /// Its id.
    pub id: String,
    /// Why it was asked.
    pub why: String,
    /// When, by the wall clock of the leader.
    pub asked: WallTime,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

/// One observer, in an explanation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ObserverExplained {
    /// Where it stands.
    pub site: SiteName,
    /// Whether its words count: it is neither silent nor isolated.
    pub counts: bool,
    /// Why they do not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// What it reports: service → plane.
    pub reports: BTreeMap<ServiceName, BTreeMap<PlaneName, HealthState>>,
    /// Its ballot for the open question: service → plane; absent while it has not voted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ballot: Option<BTreeMap<ServiceName, BTreeMap<PlaneName, HealthState>>>,
    /// Its checks with their thresholds and last samples: service → plane → check, of fifty of the group's services, first those that are not well;
    /// absent when it did not answer in time, or was not asked: a stale read asks nobody.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checks: Option<Seen>,
}
