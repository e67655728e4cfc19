//! What can be logged. Commands are self-describing JSON: unknown fields are kept in the bytes and ignored,
//! an unknown command is refused with a reason.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::access::token::TokenChange;
use super::author::RequestKey;
use super::drill::command::DrillCommand;
use super::lease::proof::FenceProof;
use super::member::command::MemberCommand;
use super::outage::state::SharedFault;
use super::switchover::command::{HookReceipt, InterveneCommand};
use crate::domain::{
    AlarmId, AskId, DeviceName, DrillId, Epoch, EventId, FreezeName, GatewayName, GroupName,
    HolderName, HostName, Incarnation, MemberId, NotifyName, PlaneName, PrincipalName, QuestionId,
    Reason, ServiceName, ShiftId, StatePair, SwitchoverId, Verification, WallTime,
};
use crate::lease::{Holder, RegisteredHolder, Run, Unwell};
use crate::ledger::alarm::state::Condition;
use crate::ledger::evacuation::command::{AbortEvacuationCommand, EvacuateCommand};
use crate::ledger::settings::cluster::Cluster;
use crate::ledger::shift::command::{ShiftCommand, SteerCommand};
use crate::ledger::switchover::command::{Move, SwitchCommand};
use crate::shift::Compared;
use crate::switchover::Event;

/// A configuration takes the place of the one in force.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfigCommand {
    /// Which request.
    pub request: RequestKey,
    /// Who.
    pub by: String,
    /// Why.
    #[serde(default)]
    pub reason: String,
    /// The number of the configuration that its author saw.
    pub base: u64,
    /// The cluster file, as it was written.
    pub text: String,
    /// The same, checked. Members' addresses in it are not used.
    pub cluster: Box<Cluster>,
}

/// A command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Command {
    /// The cluster's settings: configuration 1 by the first leader.
    Configure(Box<Cluster>),
    /// Another configuration takes the place of the one in force. Since ruleset 2.
    Reconfigure(ConfigCommand),
    /// The text of a configuration in force that has none yet. Since ruleset 2.
    ConfigText {
        /// The configuration's number.
        version: u64,
        /// The cluster file, as it was written.
        text: String,
    },
    /// A controller is replaced or moved. Since ruleset 9.
    Members(MemberCommand),
    /// Time passed.
    Tick {},
    /// What an observer sees now, as far as it is new.
    Report {
        /// Who.
        observer: MemberId,
        /// Of its process.
        incarnation: Incarnation,
        /// Counts that process's reports and ballots.
        seq: u64,
        /// Whether it cannot reach other sites.
        isolated: bool,
        /// Services whose states changed since the ledger last heard.
        states: BTreeMap<ServiceName, StatePair>,
    },
    /// What an observer's failed checks saw. It precedes the report or ballot that it explains, and decides nothing. Since
    /// ruleset 12.
    Faults {
        /// Who.
        observer: MemberId,
        /// Each result once, with the services that have it.
        faults: Vec<SharedFault>,
    },
    /// The leader has not heard an observer for too long. Takes votes away, gives none.
    ObserverLost {
        /// Who.
        observer: MemberId,
        /// The process that fell silent.
        incarnation: Incarnation,
    },
    /// Every observer is asked about these groups.
    Question {
        /// Which groups.
        groups: BTreeSet<GroupName>,
        /// The configuration that the question is about.
        config: u64,
        /// What made the leader ask, for people.
        why: Reason,
    },
    /// An observer's answer, as far as it is new: its states replace those it gave before.
    Ballot {
        /// To which question.
        question: QuestionId,
        /// Who.
        observer: MemberId,
        /// Of its process.
        incarnation: Incarnation,
        /// Counts that process's reports and ballots.
        seq: u64,
        /// Whether it cannot reach other sites, by probes begun after the question.
        isolated: bool,
        /// States by probes begun after the question.
        states: BTreeMap<ServiceName, StatePair>,
    },
    /// The quorum's ballots are enough: move these groups. Ratified by every node at apply.
    Decide {
        /// The question whose ballots are counted.
        question: QuestionId,
        /// The groups.
        moves: Vec<Move>,
    },
    /// An operator moves a group.
    Switch(SwitchCommand),
    /// A switchover takes a step.
    Advance {
        /// Which.
        switchover: SwitchoverId,
        /// The event of the table.
        event: Event,
        /// For `route` of a planned or automatic one: the question whose ballots are counted.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        question: Option<QuestionId>,
        /// For what opens an exclusive group's plane: why nobody acts on the other. Since ruleset 4.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        proof: Option<FenceProof>,
        /// Who has not shown the new epoch.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        converging: Vec<Reason>,
        /// What happened, or what a person has to do.
        #[serde(default, skip_serializing_if = "Reason::is_empty")]
        note: Reason,
        /// For the step that ends a verification: what the paths showed. Since ruleset 12.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        verification: Option<Arc<Verification>>,
    },
    /// Nothing automatic for these groups (all, when empty).
    Freeze {
        /// Which request.
        request: RequestKey,
        /// Who.
        by: String,
        /// Which groups.
        groups: BTreeSet<GroupName>,
        /// On or off.
        on: bool,
        /// Why.
        reason: String,
        /// For how long, in milliseconds; until thawed when absent. Since ruleset 3.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        for_ms: Option<u64>,
        /// Whether switchovers under way turn back, as far as their route has not changed. Since ruleset 3.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        abort: bool,
    },
    /// People are asked whether these groups may be moved: the ballots say so, and their mode is `ask`. Since ruleset 3.
    Ask {
        /// The question whose ballots are counted.
        question: QuestionId,
        /// The moves.
        moves: Vec<Move>,
    },
    /// What an ask was about is over. Since ruleset 3.
    AskOver {
        /// Which.
        ask: AskId,
        /// Why.
        why: Reason,
    },
    /// A person answers an ask. Since ruleset 3.
    Answer {
        /// Which request.
        request: RequestKey,
        /// Who.
        by: String,
        /// Which ask.
        ask: AskId,
        /// Yes or no.
        approve: bool,
        /// Why.
        #[serde(default)]
        reason: String,
    },
    /// What stands against the cluster, as far as it is new, and what stands no more. Since ruleset 3.
    Alarms {
        /// New.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        raised: Vec<Condition>,
        /// Over.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        cleared: Vec<AlarmId>,
    },
    /// A person has seen an alarm. Since ruleset 3.
    Acknowledge {
        /// Which request.
        request: RequestKey,
        /// Who.
        by: String,
        /// Which alarm.
        alarm: AlarmId,
        /// What is done about it.
        #[serde(default)]
        reason: String,
    },
    /// Somebody has a notice, and all before it. Since ruleset 3.
    Notified {
        /// Who.
        target: NotifyName,
        /// The notice's id.
        notice: EventId,
    },
    /// Logins that a member turned away since it last said so. Since ruleset 3.
    LoginsFailed {
        /// Which member.
        member: MemberId,
        /// Of its process.
        incarnation: Incarnation,
        /// Counts what that process says of logins.
        seq: u64,
        /// How many.
        count: u64,
        /// The address of the last one.
        from: String,
    },
    /// Who may come in. Since ruleset 2.
    Token {
        /// Which request.
        request: RequestKey,
        /// Who.
        by: String,
        /// Whose.
        name: PrincipalName,
        /// What happens to it.
        change: TokenChange,
    },
    /// A process takes its seats: it may be granted leases of these groups on these planes. Since ruleset 4.
    Register {
        /// Which request.
        request: RequestKey,
        /// Who.
        holder: Holder,
        /// On which host it runs: what a fencing device cuts off.
        host: HostName,
        /// On which planes.
        planes: BTreeSet<PlaneName>,
        /// Of which groups.
        groups: BTreeSet<GroupName>,
        /// Processes of its name that ran before it on its disk, and have ended; what they left it has stopped.
        #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
        after: BTreeSet<Run>,
        /// Whether it is a gateway.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        gateway: bool,
    },
    /// A process says that it acts. Since ruleset 4.
    Started {
        /// Which request.
        request: RequestKey,
        /// Who.
        holder: Holder,
        /// For which groups, on which plane, at which epoch.
        acts: BTreeMap<GroupName, (PlaneName, Epoch)>,
        /// For which groups what it started is not well. Since ruleset 5.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        unwell: BTreeMap<GroupName, Unwell>,
    },
    /// A process has stopped for good, for these fences. Since ruleset 4.
    Return {
        /// Which request.
        request: RequestKey,
        /// Who.
        holder: Holder,
        /// The entries that fenced, by group.
        fences: BTreeMap<GroupName, u64>,
        /// Processes of its name that ran before it on its disk, and have ended.
        #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
        after: BTreeSet<Run>,
        /// For these groups whatever fence stands or comes: the process ends.
        #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
        resigns: BTreeSet<GroupName>,
    },
    /// Whoever is called so is granted nothing from now on. Since ruleset 4.
    RemoveHolder {
        /// Which request.
        request: RequestKey,
        /// Who.
        by: String,
        /// Whom.
        name: HolderName,
        /// Why.
        #[serde(default)]
        reason: String,
    },
    /// A gateway is gone for good: nobody waits for it, and no alarm speaks of it. Since ruleset 8.
    RemoveGateway {
        /// Which request.
        request: RequestKey,
        /// Who.
        by: String,
        /// Which gateway.
        name: GatewayName,
        /// Why.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        reason: String,
    },
    /// A gateway follows a newer epoch of a shared group than this log knows: its route gets one above that. Since ruleset 8.
    Outrank {
        /// Which group.
        group: GroupName,
        /// What the gateway follows.
        above: Epoch,
    },
    /// The leader has waited so long since these seats were taken away that their last leases have ended. Since ruleset 4.
    ForgetSeats {
        /// Of this group.
        group: GroupName,
        /// Each with the entry that took it away.
        seats: Vec<(RegisteredHolder, u64)>,
    },
    /// Nobody acts any more for a group that there is no more. Since ruleset 4.
    Dissolve {
        /// Which.
        group: GroupName,
        /// Why nobody does.
        proof: FenceProof,
    },
    /// A program that a switchover ran has ended. Since ruleset 4.
    HookEnded {
        /// Of which switchover.
        switchover: SwitchoverId,
        /// What came of it.
        receipt: HookReceipt,
    },
    /// How far the plane of a group that does not act is behind the one that does. Since ruleset 4.
    Lag {
        /// Of which group.
        group: GroupName,
        /// Which plane is behind.
        plane: PlaneName,
        /// By so many milliseconds.
        lag_ms: u64,
    },
    /// An operator retries, skips, aborts, pauses or resumes a switchover. Since ruleset 4.
    Intervene(InterveneCommand),
    /// A drill begins. Since ruleset 5.
    Drill(DrillCommand),
    /// It is time for a drill of this group's schedule, or it was and it is not made up for. Since ruleset 5.
    Scheduled {
        /// Which group.
        group: GroupName,
        /// The times of its schedule up to this one are done with.
        at: WallTime,
        /// Why there is none.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        skip: Option<Reason>,
    },
    /// A freeze window has begun. Since ruleset 6.
    FreezeWindow {
        /// Which.
        name: FreezeName,
        /// At this time; those before are done with.
        at: WallTime,
        /// For so many milliseconds more; nothing where it is over, or the calendar leaves it out.
        left_ms: u64,
    },
    /// A person wants a switch that another one is to approve of. Since ruleset 6.
    Propose(SwitchCommand),
    /// So many connections were lost for a switchover that has ended, as gateways count them. Since ruleset 5.
    Lost {
        /// Which.
        switchover: SwitchoverId,
        /// How many.
        connections: u64,
    },
    /// What a group's table `abort` names speaks against a drill: it turns back, or comes home at once. Since ruleset 5.
    CutShort {
        /// Which.
        drill: DrillId,
        /// Why.
        why: Reason,
    },
    /// A drill ends early: its group stays at home, or comes home at once. Since ruleset 5.
    AbortDrill {
        /// Which request.
        request: RequestKey,
        /// Who.
        by: String,
        /// Which.
        drill: DrillId,
        /// Why.
        #[serde(default)]
        reason: String,
    },
    /// All are to leave a plane. Since ruleset 5.
    Evacuate(EvacuateCommand),
    /// No further group is to leave it. Since ruleset 5.
    AbortEvacuation(AbortEvacuationCommand),
    /// A shift begins. Since ruleset 5.
    Shift(ShiftCommand),
    /// The leader has compared the planes of a shift. Since ruleset 5.
    Compared {
        /// Which.
        shift: ShiftId,
        /// Since the route has this epoch.
        epoch: Epoch,
        /// What it found.
        compared: Compared,
    },
    /// A person pauses a shift, lets it go on, or ends it early. Since ruleset 5.
    Steer(SteerCommand),
    /// The leader is about to ask a fencing device to cut off a host whose holders have not returned. Since ruleset 4.
    AskDevice {
        /// Which device.
        device: DeviceName,
        /// Which host.
        host: HostName,
        /// The entries that fenced, by group.
        fences: BTreeMap<GroupName, u64>,
    },
    /// It has cut off the host. Since ruleset 4.
    Confirm {
        /// Which device.
        device: DeviceName,
        /// Which host.
        host: HostName,
        /// The entry that said that it is asked.
        asked: u64,
        /// The entries that fenced, by group.
        fences: BTreeMap<GroupName, u64>,
        /// The newest of what it wrote.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        said: String,
    },
    /// It has not, or nobody knows whether it has. Since ruleset 4.
    DeviceFailed {
        /// Which device.
        device: DeviceName,
        /// Which host.
        host: HostName,
        /// The entry that said that it is asked.
        asked: u64,
        /// The entries that fenced, by group.
        fences: BTreeMap<GroupName, u64>,
        /// In words, with the newest of what it wrote.
        why: Reason,
    },
    /// A person says that nobody acts any more on any host of a plane that is fenced; another one has to approve. Since ruleset 4.
    Certify {
        /// Which request.
        request: RequestKey,
        /// Who.
        by: String,
        /// Of this group.
        group: GroupName,
        /// Which plane.
        plane: PlaneName,
        /// The entry that fenced; the one that stands when absent.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        fence: Option<u64>,
        /// How it is known.
        #[serde(default)]
        reason: String,
    },
    /// Every member knows these rules: they are in force from the next entry on. Never back.
    Raise {
        /// The ruleset.
        ruleset: u32,
    },
    /// A person has finished an upgrade. Since ruleset 9.
    Upgrade(super::UpgradeCommand),
    /// A plane is not to be chosen.
    Drain {
        /// Which request.
        request: RequestKey,
        /// Who.
        by: String,
        /// Which plane.
        plane: PlaneName,
        /// On or off.
        on: bool,
        /// Why.
        reason: String,
        /// For how long, in milliseconds; until lifted when absent. Since ruleset 3.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        for_ms: Option<u64>,
    },
}
