//! The commands of the replicated log. They are self-describing JSON: unknown fields stay in the
//! bytes and are ignored, and an unknown command is refused with a reason.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::{
    AlarmId, AskId, DeviceName, DrillId, Epoch, EventId, FreezeName, GatewayName, GroupName,
    HolderName, HostName, Incarnation, MemberId, NotifyName, PlaneName, PrincipalName, QuestionId,
    Reason, ServiceName, ShiftId, StatePair, SwitchoverId, Verification, WallTime,
};
use serde::{Deserialize, Serialize};

use super::access::token::TokenChange;
use super::author::RequestKey;
use super::drill::command::DrillCommand;
use super::lease::proof::FenceProof;
use super::member::command::MemberCommand;
use super::outage::state::SharedFault;
use super::standby::command::{SiteDrillCommand, StandbyNews};
use super::switchover::command::{HookReceipt, InterveneCommand};
use crate::experiment::Observation;
use crate::lease::{DatabaseReport, Holder, OrderWish, RegisteredHolder, Run, Unwell};
use crate::ledger::alarm::state::Condition;
use crate::ledger::evacuation::command::{AbortEvacuationCommand, EvacuateCommand};
use crate::ledger::settings::cluster::Cluster;
use crate::ledger::shift::command::{ShiftCommand, SteerCommand};
use crate::ledger::shift::relief::ReliefCommand;
use crate::ledger::switchover::command::{Move, SwitchCommand};
use crate::shift::Compared;
use crate::switchover::Event;

/// A request to replace the configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfigCommand {
    pub request: RequestKey,
    pub by: String,
    #[serde(default)]
    pub reason: String,
    /// The configuration version on which the author based the change.
    pub base: u64,
    /// The original text of the cluster file.
    pub text: String,
    /// The parsed and validated file. The controllers' addresses in it are ignored.
    pub cluster: Box<Cluster>,
}

/// A command in the replicated log.
///
/// Several variants share these fields: `request` identifies a client request, so that it is
/// applied only once. `by` names its author, and `reason` is the author's explanation.
///
/// In the commands for exclusive groups, a *holder* is an agent or a gateway that holds a lease,
/// and a *fence* is the log entry that revokes a plane's lease.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Command {
    /// Sets configuration 1. The first leader proposes it.
    Configure(Box<Cluster>),
    /// Replaces the configuration. Since ruleset 2.
    Reconfigure(ConfigCommand),
    /// Supplies the text of the current configuration, if it has none yet. Since ruleset 2.
    ConfigText {
        /// The configuration version.
        version: u64,
        /// The original text of the cluster file.
        text: String,
    },
    /// Replaces a controller or changes its address. Since ruleset 9.
    Members(MemberCommand),
    /// Only advances ledger time.
    Tick {},
    /// Says that the controllers are slow. Its entry gives confirmation rounds and approvals this much
    /// more time. Since ruleset 14.
    Slow { allowance_ms: u64 },
    /// Changes in an observer's view of service health.
    Report {
        observer: MemberId,
        incarnation: Incarnation,
        /// The sequence number among that process's reports and health votes.
        seq: u64,
        /// Whether the observer cannot reach other sites.
        isolated: bool,
        /// The services whose states differ from those in the ledger.
        states: BTreeMap<ServiceName, StatePair>,
    },
    /// The errors of an observer's failed checks. The command precedes the report or health vote
    /// that it explains, and affects no decision. Since ruleset 12.
    Faults {
        observer: MemberId,
        /// Each distinct error, with the services that have it.
        faults: Vec<SharedFault>,
    },
    /// The leader has lost contact with an observer. This can only remove votes, never add any.
    ObserverLost {
        observer: MemberId,
        /// The process that went silent.
        incarnation: Incarnation,
    },
    /// The gateways' observations prove or refute that a plane fails the group's users. Since ruleset 12.
    UsersFail {
        group: GroupName,
        plane: PlaneName,
        /// The observation of each gateway that sends users to the plane.
        gateways: BTreeMap<GatewayName, Observation>,
        /// The gateways' other counts. Since ruleset 13.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        context: Option<super::ErrorContext>,
    },
    /// The requests and failures of the group's latest outage. Failures that go on begin an outage if
    /// there is none. Since ruleset 13.
    Impact {
        group: GroupName,
        /// The outage whose earlier counts are included.
        outage: Option<biplane_model::OutageId>,
        impact: crate::served::UserImpact,
    },
    /// Users still fail after the switchover that ended a trial. Since ruleset 13.
    TrialFailed {
        switchover: SwitchoverId,
        /// Whether they are worse off than before it.
        is_worse: bool,
        /// Their requests and failures.
        after: crate::served::Share,
        /// The requests on which they are worse off. Since ruleset 14.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        evidence: Option<crate::served::Worse>,
    },
    /// The controllers find the way in of one of the group's planes dead, or, without `votes`, no
    /// longer do. Since ruleset 13.
    WayIn { group: GroupName, votes: Option<super::WayInVotes> },
    /// Replaces the addresses of the group's gateways that DNS does not give out. Since ruleset 14.
    Withdraw { group: GroupName, addresses: Vec<super::Withdrawal> },
    /// Makes users wait for a planned move. Since ruleset 14.
    HoldUsers { switchover: SwitchoverId, stage: crate::switchover::HoldStage },
    /// Opens a confirmation round, in which every observer checks these groups again.
    Question {
        groups: BTreeSet<GroupName>,
        /// The configuration version that the round refers to.
        config: u64,
        /// The leader's reason for opening the round, for display.
        why: Reason,
    },
    /// An update of an observer's health vote. Its states replace the observer's earlier ones for
    /// the same services.
    Ballot {
        /// The confirmation round.
        question: QuestionId,
        observer: MemberId,
        incarnation: Incarnation,
        /// The sequence number among that process's reports and health votes.
        seq: u64,
        /// Whether the observer cannot reach other sites, according to probes that began after the
        /// round opened.
        isolated: bool,
        /// The states according to probes that began after the round opened.
        states: BTreeMap<ServiceName, StatePair>,
    },
    /// Moves groups because a quorum of health votes calls for it. Every controller checks the
    /// decision when it applies it.
    Decide {
        /// The confirmation round whose votes count.
        question: QuestionId,
        moves: Vec<Move>,
    },
    /// An operator's request to move a group.
    Switch(SwitchCommand),
    /// Advances a switchover by one step.
    Advance {
        switchover: SwitchoverId,
        /// The event in the switchover's state machine.
        event: Event,
        /// For the `route` event of a planned or automatic switchover, the confirmation round whose
        /// votes count.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        question: Option<QuestionId>,
        /// For the step that activates an exclusive group's plane, the proof that the service has
        /// stopped on the other. Since ruleset 4.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        proof: Option<FenceProof>,
        /// The paths that have not yet shown the new epoch.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        converging: Vec<Reason>,
        /// A description of what happened, or of what an operator must do.
        #[serde(default, skip_serializing_if = "Reason::is_empty")]
        note: Reason,
        /// For the step that ends a verification, the evidence from the paths. Since ruleset 12.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        verification: Option<Arc<Verification>>,
    },
    /// Freezes or thaws groups. A frozen group has no automatic switchovers.
    Freeze {
        request: RequestKey,
        by: String,
        /// The groups. An empty set means all groups.
        groups: BTreeSet<GroupName>,
        /// `true` to freeze, and `false` to thaw.
        on: bool,
        reason: String,
        /// The duration in milliseconds. If absent, the freeze lasts until a thaw. Since ruleset 3.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        for_ms: Option<u64>,
        /// Whether to abort switchovers in progress whose route has not changed yet. Since
        /// ruleset 3.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        abort: bool,
    },
    /// Opens approval requests for groups in mode `ask` whose health votes call for a failover.
    /// Since ruleset 3.
    Ask {
        /// The confirmation round whose votes count.
        question: QuestionId,
        moves: Vec<Move>,
    },
    /// Closes an approval request whose cause has gone. Since ruleset 3.
    AskOver { ask: AskId, why: Reason },
    /// An operator approves or denies an approval request. Since ruleset 3.
    Answer {
        request: RequestKey,
        by: String,
        ask: AskId,
        approve: bool,
        #[serde(default)]
        reason: String,
    },
    /// Raises and clears alarms. Since ruleset 3.
    Alarms {
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        raised: Vec<Condition>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        cleared: Vec<AlarmId>,
    },
    /// An operator acknowledges an alarm. Since ruleset 3.
    Acknowledge {
        request: RequestKey,
        by: String,
        alarm: AlarmId,
        /// The operator's note on what is being done about it.
        #[serde(default)]
        reason: String,
    },
    /// Records that a receiver has been sent a notification and all earlier ones. Since ruleset 3.
    Notified {
        /// The receiver.
        target: NotifyName,
        /// The id of the notification.
        notice: EventId,
    },
    /// The logins that a controller has rejected since its last such command. Since ruleset 3.
    LoginsFailed {
        member: MemberId,
        incarnation: Incarnation,
        /// The sequence number among that process's reports of failed logins.
        seq: u64,
        count: u64,
        /// The client address of the last failed login.
        from: String,
    },
    /// Creates or revokes an access token. Since ruleset 2.
    Token {
        request: RequestKey,
        by: String,
        /// The principal that the token belongs to.
        name: PrincipalName,
        change: TokenChange,
    },
    /// Registers a process as a lease holder for these groups on these planes. Since ruleset 4.
    Register {
        request: RequestKey,
        holder: Holder,
        /// The host of the process, which a fencing device can cut off.
        host: HostName,
        planes: BTreeSet<PlaneName>,
        groups: BTreeSet<GroupName>,
        /// Exited processes with the same name that ran earlier on this disk. The new process has
        /// stopped anything that they left running.
        #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
        after: BTreeSet<Run>,
        /// Whether the holder is a gateway.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        gateway: bool,
    },
    /// A holder reports that its services are running. Since ruleset 4.
    Started {
        request: RequestKey,
        holder: Holder,
        /// For each group, the plane and epoch at which its service runs.
        acts: BTreeMap<GroupName, (PlaneName, Epoch)>,
        /// The groups whose service is unhealthy. Since ruleset 5.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        unwell: BTreeMap<GroupName, Unwell>,
        /// The state of applications' processes. Since ruleset 14.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        processes: BTreeMap<GroupName, crate::lease::ProcessReport>,
    },
    /// A holder confirms that its services have stopped for these fences. Since ruleset 4.
    Return {
        request: RequestKey,
        holder: Holder,
        /// The log index of each group's fence.
        fences: BTreeMap<GroupName, u64>,
        /// Exited processes with the same name that ran earlier on this disk.
        #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
        after: BTreeSet<Run>,
        /// The groups from which the holder unregisters because it is exiting. No current or future
        /// fence waits for it afterwards.
        #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
        resigns: BTreeSet<GroupName>,
    },
    /// An agent reports the state of its database. Since ruleset 12.
    Database {
        request: RequestKey,
        holder: Holder,
        group: GroupName,
        report: Box<DatabaseReport>,
        /// Since ruleset 14.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        stores: crate::lease::StoreReports,
    },
    /// An operator lets a forked database server discard the transactions that the primary lacks.
    /// Since ruleset 12.
    Rejoin {
        request: RequestKey,
        by: String,
        group: GroupName,
        /// The id of the fork that the operator has seen.
        fork: String,
        #[serde(default)]
        reason: String,
    },
    /// An operator gives the agents of a database an order, or ends it. Since ruleset 13.
    Order { request: RequestKey, by: String, group: GroupName, wish: OrderWish, reason: String },
    /// Stops granting leases to every process with this name. Since ruleset 4.
    RemoveHolder {
        request: RequestKey,
        by: String,
        name: HolderName,
        #[serde(default)]
        reason: String,
    },
    /// Removes a gateway that is permanently gone, so that nothing waits for it and no alarm names
    /// it. Since ruleset 8.
    RemoveGateway {
        request: RequestKey,
        by: String,
        name: GatewayName,
        #[serde(default, skip_serializing_if = "String::is_empty")]
        reason: String,
    },
    /// Raises a shared group's epoch above the one that a gateway follows, which is newer than any
    /// in this log. Since ruleset 8.
    Outrank {
        group: GroupName,
        /// The epoch that the gateway follows.
        above: Epoch,
    },
    /// Drops removed registrations (seats), after the leader has waited for their last leases to
    /// expire. Since ruleset 4.
    ForgetSeats {
        group: GroupName,
        /// Each registration, with the index of the entry that removed it.
        seats: Vec<(RegisteredHolder, u64)>,
    },
    /// Ends the lease of a removed exclusive group, once its service has stopped. Since ruleset 4.
    Dissolve {
        group: GroupName,
        /// The proof that the service has stopped.
        proof: FenceProof,
    },
    /// Records the result of a hook that a switchover ran. Since ruleset 4.
    HookEnded { switchover: SwitchoverId, receipt: HookReceipt },
    /// Records the result of the hook `wake`. Since ruleset 12.
    WakeEnded {
        group: GroupName,
        /// The index of the log entry that began the waking.
        waking: u64,
        receipt: HookReceipt,
    },
    /// Records the replication lag of a group's standby plane. Since ruleset 4.
    Lag {
        group: GroupName,
        /// The plane that lags.
        plane: PlaneName,
        lag_ms: u64,
    },
    /// An operator retries, skips, aborts, pauses or resumes a switchover. Since ruleset 4.
    Intervene(InterveneCommand),
    /// Starts a drill. Since ruleset 5.
    Drill(DrillCommand),
    /// Starts or skips a group's scheduled drill. Since ruleset 5.
    Scheduled {
        group: GroupName,
        /// The scheduled time. It and all earlier ones count as handled.
        at: WallTime,
        /// The reason, if the drill is skipped.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        skip: Option<Reason>,
    },
    /// Records the start of a freeze window. Since ruleset 6.
    FreezeWindow {
        name: FreezeName,
        /// The scheduled start. Earlier occurrences count as handled.
        at: WallTime,
        /// The remaining duration in milliseconds. Zero if the window is over, or the calendar
        /// excludes it.
        left_ms: u64,
    },
    /// An operator proposes a switchover that a second operator must approve. Since ruleset 6.
    Propose(SwitchCommand),
    /// Records the number of connections that gateways lost during an ended switchover. Since
    /// ruleset 5.
    Lost { switchover: SwitchoverId, connections: u64 },
    /// Ends a drill early because a condition in the group's `abort` table is met. The group rolls
    /// back or returns immediately. Since ruleset 5.
    CutShort { drill: DrillId, why: Reason },
    /// The result of the call of a drill's journey that follows `passed` successful ones. Since ruleset 14.
    JourneyCalled { drill: DrillId, passed: u8, failure: Option<Reason> },
    /// An operator aborts a drill. The group stays on its original plane, or returns to it
    /// immediately. Since ruleset 5.
    AbortDrill {
        request: RequestKey,
        by: String,
        drill: DrillId,
        #[serde(default)]
        reason: String,
    },
    /// Starts an evacuation. Since ruleset 5.
    Evacuate(EvacuateCommand),
    /// Stops an evacuation from moving any more groups. Since ruleset 5.
    AbortEvacuation(AbortEvacuationCommand),
    /// Starts an isolation drill or a site drill. Since ruleset 13.
    SiteDrill(SiteDrillCommand),
    /// The leader's news for such a drill, or for an evacuation. Since ruleset 13.
    Standby(StandbyNews),
    /// Starts a gradual shift. Since ruleset 5.
    Shift(ShiftCommand),
    /// Records the leader's comparison of the planes during a gradual shift. Since ruleset 5.
    Compared {
        shift: ShiftId,
        /// The route epoch at which the compared period began.
        epoch: Epoch,
        compared: Compared,
    },
    /// An operator pauses, resumes or aborts a gradual shift. Since ruleset 5.
    Steer(SteerCommand),
    /// A majority of the controllers finds a group's active plane worse. Since ruleset 12.
    Relieve(ReliefCommand),
    /// Announces that the leader will call a fencing device to cut off a host whose holders have
    /// not confirmed their stop. Since ruleset 4.
    AskDevice {
        device: DeviceName,
        host: HostName,
        /// The log index of each group's fence.
        fences: BTreeMap<GroupName, u64>,
    },
    /// A fencing device has cut off the host. Since ruleset 4.
    Confirm {
        device: DeviceName,
        host: HostName,
        /// The index of the `AskDevice` entry.
        asked: u64,
        /// The log index of each group's fence.
        fences: BTreeMap<GroupName, u64>,
        /// The end of the device's output.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        said: String,
    },
    /// A fencing device has failed to cut off the host, or the result is unknown. Since ruleset 4.
    DeviceFailed {
        device: DeviceName,
        host: HostName,
        /// The index of the `AskDevice` entry.
        asked: u64,
        /// The log index of each group's fence.
        fences: BTreeMap<GroupName, u64>,
        /// The error, with the end of the device's output.
        why: Reason,
    },
    /// An operator certifies that the service has stopped on all hosts of a fenced plane. A second
    /// operator must approve. Since ruleset 4.
    Certify {
        request: RequestKey,
        by: String,
        group: GroupName,
        plane: PlaneName,
        /// The log index of the fence. If absent, the current fence is meant.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        fence: Option<u64>,
        /// The operator's evidence that the service has stopped.
        #[serde(default)]
        reason: String,
    },
    /// Raises the ruleset to one that every controller supports, from the next command on. The
    /// ruleset is never lowered.
    Raise { ruleset: u32 },
    /// Sets the wall time back, because it is ahead of the clocks of a majority. Since ruleset 12.
    RewindTime { to: WallTime },
    /// An operator finishes an upgrade. Since ruleset 9.
    Upgrade(super::UpgradeCommand),
    /// Announces work at a site for `for_ms`, or ends it. Since ruleset 14.
    Work {
        request: RequestKey,
        by: String,
        site: biplane_model::SiteName,
        for_ms: Option<u64>,
        reason: String,
    },
    /// Excludes a plane as a target, or allows it again.
    Drain {
        request: RequestKey,
        by: String,
        plane: PlaneName,
        /// `true` to exclude the plane, and `false` to allow it.
        on: bool,
        reason: String,
        /// The duration in milliseconds. If absent, the exclusion lasts until it is lifted. Since
        /// ruleset 3.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        for_ms: Option<u64>,
    },
}
