//! What can happen to a controller.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::credential_report::CredentialReport;
use super::ids::RequestId;
use super::paths::report::{CarrierReport, ControllerReport};
use super::upkeep_report::UpkeepReport;
use crate::domain::{
    AlarmId, AskId, DrillId, Epoch, GatewayName, GroupName, HolderName, HostName, Incarnation,
    MemberId, MemberName, MetricSample, PlaneName, PrincipalName, ProbeResult, RuleName,
    ServiceName, ShiftId, SwitchoverId, WallTime, as_text,
};
use crate::drill::DrillKind;
use crate::lease::{Holder, Renewal, Run, Unwell};
use crate::ledger::{Cluster, MemberWish, ShiftControl, TokenChange};
use crate::shift::Traffic;
use crate::switchover::{AcceptedLoss, Intervention};
use crate::zone::EpochRecord;

/// One event. `now` is read after the input was taken from the queue, anew for each input.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Input {
    /// Time passed: the moment of the last `WaitUntil` has come (or it is called early; no harm).
    TimePassed,
    /// A frame from an authenticated member.
    Peer {
        /// The member, as its certificate says.
        from: MemberId,
        /// The bytes of one `Output::Send`.
        frame: Bytes,
    },
    /// A frame to this member could not be delivered.
    PeerUnreachable(MemberId),
    /// A bulk frame to this member was delivered, or was not.
    BulkSent {
        /// The receiver.
        to: MemberId,
        /// Whether all of it arrived.
        delivered: bool,
    },
    /// This persist, and every one before it, is durable.
    Persisted {
        /// Number of the batch.
        number: u64,
    },
    /// The disk failed: the store takes no more writes until the process starts again.
    DiskFailed(String),
    /// A probe ended.
    Probed(ProbeResult),
    /// An effect ended.
    Receipt(Receipt),
    /// A client asks.
    Request(#[serde(with = "as_text")] ClientRequest),
    /// The data plane saw something that speaks against a route.
    Hint(DataPlaneHint),
    /// A gateway says which routes it follows.
    Gateway(GatewayReport),
    /// Logins that this node's API turned away since it last said so.
    LoginsFailed {
        /// How many.
        count: u64,
        /// The address of the last one.
        from: String,
    },
    /// What the wall clock says. The shell tells it before the first other input and every second.
    WallClock(WallTime),
    /// The process is asked to stop: hand leadership over.
    Stopping,
    /// This node's cluster file has changed. It is compared with what is in force, and nothing else comes of it.
    ClusterFile(#[serde(with = "as_text")] Arc<Cluster>),
    /// This node's certificate has changed, or what it knows about the certificates and tokens of others.
    Credentials {
        /// When its own certificate expires, if that is known.
        until: Option<WallTime>,
        /// The rest.
        report: CredentialReport,
    },
    /// What this node knows about its backups and about old controllers has changed.
    Upkeep(UpkeepReport),
    /// A gateway or a driver has checked its paths to the planes.
    CarrierPaths(#[serde(with = "as_text")] Arc<CarrierReport>),
    /// This node has checked DNS addresses, public endpoints, name servers and receivers.
    OwnPaths(#[serde(with = "as_text")] Arc<ControllerReport>),
}

impl Input {
    /// Its kind, in a word: a label of metrics.
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::TimePassed => "time",
            Self::Peer { .. } => "peer",
            Self::PeerUnreachable(_) => "unreachable",
            Self::BulkSent { .. } => "bulk",
            Self::Persisted { .. } => "persisted",
            Self::DiskFailed(_) => "disk-failed",
            Self::Probed(_) => "probe",
            Self::Receipt(_) => "receipt",
            Self::Request(_) => "request",
            Self::Hint(_) => "hint",
            Self::Gateway(_) => "gateway",
            Self::WallClock(_) => "wall-clock",
            Self::LoginsFailed { .. } => "logins",
            Self::Stopping => "stopping",
            Self::ClusterFile(_) => "cluster-file",
            Self::Credentials { .. } => "credentials",
            Self::Upkeep(_) => "upkeep",
            Self::CarrierPaths(_) | Self::OwnPaths(_) => "paths",
        }
    }
}

/// A client's request, authenticated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientRequest {
    /// Echoed by the reply.
    pub id: RequestId,
    /// Who asks: a token's name.
    pub principal: String,
    /// What for.
    pub action: Action,
    /// Its idempotency key. A switch has its own in [`SwitchRequest`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
}

impl ClientRequest {
    /// A request without an idempotency key.
    pub const fn new(id: RequestId, principal: String, action: Action) -> Self {
        Self { id, principal, action, key: None }
    }
}

/// What a client may ask.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    /// A linearizable read: the reply's view holds everything acknowledged before the request arrived.
    Read,
    /// What this node knows now, without asking the others: works without a quorum, and may be old.
    Look,
    /// The same as a read, with what every observer has seen of this group's services.
    Explain(GroupName),
    /// Move groups.
    Switch(SwitchRequest),
    /// Retry, skip, abort, pause or resume a switchover.
    Intervene {
        /// Which: `last` is the newest of all.
        switchover: SwitchoverId,
        /// What.
        what: Intervention,
        /// To skip the wait for a target that is behind: how much may be lost.
        accept_loss: Option<AcceptedLoss>,
        /// Why.
        reason: String,
    },
    /// Nothing automatic for these groups (all, when empty) until thawed.
    Freeze {
        /// Which groups.
        groups: Vec<GroupName>,
        /// On or off.
        on: bool,
        /// Why.
        reason: String,
        /// For how long, in milliseconds; until thawed when absent.
        for_ms: Option<u64>,
        /// Whether switchovers under way turn back, as far as their route has not changed.
        abort: bool,
    },
    /// Answer an ask.
    Answer {
        /// Which.
        ask: AskId,
        /// Yes or no.
        approve: bool,
        /// Why.
        reason: String,
    },
    /// A person has seen an alarm.
    Acknowledge {
        /// Which.
        alarm: AlarmId,
        /// What is done about it.
        reason: String,
    },
    /// Another configuration takes the place of the one in force.
    Configure(Arc<ConfigRequest>),
    /// Make or revoke a token.
    Token {
        /// Whose.
        name: PrincipalName,
        /// What happens to it.
        change: TokenChange,
    },
    /// A plane is not to be chosen.
    Drain {
        /// Which plane.
        plane: PlaneName,
        /// On or off.
        on: bool,
        /// Why.
        reason: String,
        /// For how long, in milliseconds; until lifted when absent.
        for_ms: Option<u64>,
    },
    /// A holder of exclusive groups wants to be granted leases from now on.
    Register {
        /// Who.
        holder: Holder,
        /// On which host it runs.
        host: HostName,
        /// On which planes.
        planes: BTreeSet<PlaneName>,
        /// Of which groups.
        groups: BTreeSet<GroupName>,
        /// Processes of its name that ran before it on its disk, and have ended.
        after: BTreeSet<Run>,
        /// Whether it is a gateway.
        gateway: bool,
    },
    /// Practise a move.
    Drill(DrillRequest),
    /// End a drill early.
    AbortDrill {
        /// Which.
        drill: DrillId,
        /// Why.
        reason: String,
    },
    /// Let all groups leave a plane.
    Evacuate {
        /// Which.
        plane: PlaneName,
        /// So many at a time.
        at_once: u32,
        /// Why.
        reason: String,
    },
    /// Let no further one leave it.
    AbortEvacuation {
        /// Why.
        reason: String,
    },
    /// Move users by and by.
    Shift(ShiftRequest),
    /// Pause a shift, let it go on, or end it early.
    Steer {
        /// Which.
        shift: ShiftId,
        /// What.
        what: ShiftControl,
        /// Why.
        reason: String,
    },
    /// A holder asks to go on.
    Renew(Arc<[Renewal]>),
    /// A holder acts.
    Started {
        /// Who.
        holder: Holder,
        /// For which groups, on which plane, at which epoch.
        acts: BTreeMap<GroupName, (PlaneName, Epoch)>,
        /// For which groups what it started is not well.
        unwell: BTreeMap<GroupName, Unwell>,
    },
    /// A holder has stopped, for these fences.
    Return {
        /// Who.
        holder: Holder,
        /// The entries that fenced, by group.
        fences: BTreeMap<GroupName, u64>,
        /// Processes of its name that ran before it on its disk, and have ended.
        after: BTreeSet<Run>,
        /// For these groups whatever fence stands or comes: it ends.
        resigns: BTreeSet<GroupName>,
    },
    /// A person says that nobody acts any more on any host of a plane that is fenced. Another one has to approve.
    Certify {
        /// Of this group.
        group: GroupName,
        /// Which plane.
        plane: PlaneName,
        /// The entry that fenced, which the person saw; the one that stands when absent.
        fence: Option<u64>,
        /// How it is known.
        reason: String,
    },
    /// Replace or move a controller.
    Members {
        /// What.
        wish: MemberWish,
        /// Why.
        reason: String,
    },
    /// A gateway is gone for good.
    RemoveGateway {
        /// Which.
        name: GatewayName,
        /// Why.
        reason: String,
    },
    /// Put a newer ruleset in force now.
    FinishUpgrade {
        /// Which.
        ruleset: u32,
        /// The members that cannot say whether they know it.
        lost: BTreeSet<MemberName>,
    },
    /// Whoever is called so is granted nothing any more.
    RemoveHolder {
        /// Whom.
        name: HolderName,
        /// Why.
        reason: String,
    },
}

/// A configuration for the whole cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfigRequest {
    /// The cluster file, as it was written.
    pub text: String,
    /// The same, checked.
    pub cluster: Arc<Cluster>,
    /// The number of the configuration that its author saw; refused when it is no longer in force. Only a dry run may
    /// leave it out.
    pub base: Option<u64>,
    /// Only say what would change.
    pub dry_run: bool,
    /// Why.
    pub reason: String,
}

/// Planned: graceful, prechecked. Forced: the source is given up, prechecks are skipped and listed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum SwitchKind {
    /// Stops at any failed precheck.
    #[default]
    Planned,
    /// Skips the prechecks, and the record lists them.
    Forced,
}

/// An operator's switch of one group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SwitchRequest {
    /// The group.
    pub group: GroupName,
    /// To where; the other plane when absent.
    pub to: Option<PlaneName>,
    /// Planned or forced.
    pub kind: SwitchKind,
    /// The epoch that the operator saw; refused when it is no longer current.
    pub epoch: Option<Epoch>,
    /// Only say what would happen.
    pub dry_run: bool,
    /// Why.
    pub reason: String,
    /// Repeating a request with the same key (same principal, same body) is the same request.
    pub idempotency_key: Option<String>,
    /// By force: how much of what the source wrote may be lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accept_loss: Option<AcceptedLoss>,
    /// Safety rules that are not to stand in the way.
    #[serde(default)]
    pub overrides: Arc<BTreeSet<RuleName>>,
    /// It begins when another person has approved.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub proposed: bool,
    /// Whether the client has the role `proposer`. Only with `proposed`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub proposer: bool,
}

/// A drill of one group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrillRequest {
    /// The group.
    pub group: GroupName,
    /// What is practised.
    pub kind: DrillKind,
    /// Users are to be served by the other plane after so many milliseconds.
    pub goal_ms: Option<u64>,
    /// For so many milliseconds the group stays there.
    pub stay_ms: u64,
    /// Safety rules that are not to stand in its way.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub overrides: BTreeSet<RuleName>,
    /// Why.
    pub reason: String,
}

/// A shift of one group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShiftRequest {
    /// The group.
    pub group: GroupName,
    /// Of a hundred users so many, one step after the other; then all.
    pub steps: Vec<u8>,
    /// Each step lasts so many milliseconds at least.
    pub bake_ms: u64,
    /// Each plane has answered so many connections before a step is over.
    pub answers: u64,
    /// More users are admitted to the other plane only while it answers so many of a thousand connections well.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admit_permille: Option<u16>,
    /// Whether its users come home after the last step, as good as it went: it was to show that the other plane serves them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub trial: bool,
    /// Why.
    pub reason: String,
}

/// A connect failure or a reset that a gateway saw. It asks; it never votes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct DataPlaneHint {
    /// Who saw it.
    pub gateway: GatewayName,
    /// On the way to which route.
    pub route: ServiceName,
    /// At which plane.
    pub plane: PlaneName,
}

/// What a gateway follows now. Sent on every change and every second.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct GatewayReport {
    /// Its name.
    pub gateway: GatewayName,
    /// Of its process.
    pub incarnation: Incarnation,
    /// Which epoch of each group it has carried out.
    pub groups: BTreeMap<GroupName, Epoch>,
    /// Connections lost since the process started: neither plane took them, or they broke before an answer, or were cut.
    pub connections_failed: u64,
    /// The same by group; groups that lost none are left out.
    #[serde(default)]
    pub lost: BTreeMap<GroupName, u64>,
    /// What became of the connections of each group since its route changed.
    #[serde(default)]
    pub traffic: BTreeMap<GroupName, Traffic>,
}

/// What came of an effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// Of the order.
    pub id: super::ids::EffectId,
    /// What was seen, or why nothing was.
    pub outcome: Result<ReceiptOutcome, String>,
}

/// What an effect saw.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReceiptOutcome {
    /// The epoch record that a DNS server answered.
    Dns(EpochRecord),
    /// The front door answered.
    FrontDoor,
    /// Somebody took what he was told.
    Told,
    /// Whoever was told will never take this message, and says why: it is not sent again.
    Refused(String),
    /// Whoever was told answered that he cannot take it now.
    Busy {
        /// In his words.
        why: String,
        /// When he wants to be told again, if he says so.
        after_ms: Option<u64>,
    },
    /// A check passes.
    Passed,
    /// A program ended well; what it wrote, as far as it is kept.
    Hook(String),
    /// A device has cut off a host, and has seen that it is.
    CutOff {
        /// Which host.
        host: HostName,
        /// The newest of what it wrote.
        said: String,
    },
    /// Nobody listens where a DNS server was asked.
    Absent,
    /// The result of a query.
    Samples(Vec<MetricSample>),
}
