//! The inputs of a controller.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::{
    AlarmId, AsText, AskId, DrillId, Epoch, GatewayName, GroupName, HolderName, HostName,
    Incarnation, MemberId, MemberName, MetricSample, PlaneName, PrincipalName, ProbeResult,
    RuleName, ServiceName, ShiftId, SwitchoverId, WallTime,
};
use bytes::Bytes;
use serde::{Deserialize, Deserializer, Serialize};

use super::credential_report::CredentialReport;
use super::ids::RequestId;
use super::paths::report::{CarrierReport, ControllerReport};
use super::upkeep_report::UpkeepReport;
use crate::drill::{CrossingReport, DrillKind, FaultRequest, SiteDrillWish};
use crate::experiment::Observation;
use crate::lease::{DatabaseReport, Holder, OrderWish, Renewal, Run, Unwell};
use crate::ledger::{Cluster, MemberWish, ShiftControl, TokenChange};
use crate::served::ServedReport;
use crate::shift::Traffic;
use crate::switchover::{AcceptedLoss, Intervention};
use crate::zone::EpochRecord;

/// One input. The runtime reads `now` for each input, after taking it from the queue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Input {
    /// The time of the last `WaitUntil` has come. Sending this early is harmless.
    TimePassed,
    /// A frame from an authenticated controller.
    Peer {
        /// The sender, as identified by its certificate.
        from: MemberId,
        /// The bytes of one `Output::Send`.
        frame: Bytes,
    },
    /// A frame to this controller could not be delivered.
    PeerUnreachable(MemberId),
    /// The outcome of sending a bulk frame.
    BulkSent {
        to: MemberId,
        /// Whether the whole frame arrived.
        delivered: bool,
    },
    /// This batch and all earlier ones are durable.
    Persisted {
        /// The batch's number.
        number: u64,
    },
    /// The disk failed. The store accepts no more writes until the process restarts.
    DiskFailed(String),
    /// A probe finished.
    Probed(ProbeResult),
    /// An effect finished.
    Receipt(Receipt),
    /// A client's request.
    Request(#[serde(with = "AsText")] ClientRequest),
    /// A gateway saw a failure on the way to a plane.
    Hint(DataPlaneHint),
    /// A gateway reports the routes that it follows. The report has no `users` or `served`, because journals
    /// store it without field names. `Input::from` chooses the variant for a report.
    Gateway(#[serde(deserialize_with = "report_without_users")] GatewayReport),
    /// Logins that this node's API has refused since the last such input.
    LoginsFailed {
        count: u64,
        /// The source address of the last failed login.
        from: String,
    },
    /// A reading of the wall clock. The runtime sends one before any other input, and then every
    /// second.
    WallClock(WallTime),
    /// The process is shutting down, and should transfer leadership.
    Stopping,
    /// This node's cluster file has changed. It is only compared with the configuration in force,
    /// not applied.
    ClusterFile(#[serde(with = "AsText")] Arc<Cluster>),
    /// This node's certificate, or its report on the certificates and tokens of others, has
    /// changed.
    Credentials {
        /// The expiry of this node's certificate, if known.
        until: Option<WallTime>,
        report: CredentialReport,
    },
    /// This node's report on its backups and on controllers from before a restore has changed.
    Upkeep(UpkeepReport),
    /// A gateway or a driver has checked its paths to the planes.
    CarrierPaths(#[serde(with = "AsText")] Arc<CarrierReport>),
    /// This node has checked DNS addresses, public endpoints, name servers and receivers.
    OwnPaths(#[serde(with = "AsText")] Arc<ControllerReport>),
    /// Like [`Input::Gateway`], for a report that has observations of users.
    GatewayWithUsers(#[serde(with = "AsText")] GatewayReport),
    /// Several probes finished, in this order. They share one turn.
    ProbedMany(Vec<ProbeResult>),
    /// An agent reports its host's connections to the other plane.
    Crossings(#[serde(with = "AsText")] Arc<CrossingReport>),
}

impl From<GatewayReport> for Input {
    fn from(report: GatewayReport) -> Self {
        let is_plain = report.drained.is_empty()
            && report.users.is_empty()
            && report.served.is_empty()
            && report.credential.is_none();
        if is_plain { Self::Gateway(report) } else { Self::GatewayWithUsers(report) }
    }
}

fn report_without_users<'de, D: Deserializer<'de>>(from: D) -> Result<GatewayReport, D::Error> {
    #[derive(Deserialize)]
    struct Stored {
        gateway: GatewayName,
        incarnation: Incarnation,
        groups: BTreeMap<GroupName, Epoch>,
        connections_failed: u64,
        lost: BTreeMap<GroupName, u64>,
        traffic: BTreeMap<GroupName, Traffic>,
    }
    let Stored { gateway, incarnation, groups, connections_failed, lost, traffic } =
        Stored::deserialize(from)?;
    let (users, served, credential) = Default::default();
    Ok(GatewayReport {
        gateway,
        incarnation,
        groups,
        connections_failed,
        lost,
        traffic,
        users,
        served,
        credential,
        drained: BTreeMap::new(),
    })
}

impl Input {
    /// Returns the results of the probes that this input reports.
    pub fn probe_results(&self) -> &[ProbeResult] {
        match self {
            Self::Probed(result) => std::slice::from_ref(result),
            Self::ProbedMany(results) => results,
            _ => &[],
        }
    }

    /// Returns the input's kind, as a metric label.
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::TimePassed => "time",
            Self::Peer { .. } => "peer",
            Self::PeerUnreachable(_) => "unreachable",
            Self::BulkSent { .. } => "bulk",
            Self::Persisted { .. } => "persisted",
            Self::DiskFailed(_) => "disk-failed",
            Self::Probed(_) | Self::ProbedMany(_) => "probe",
            Self::Receipt(_) => "receipt",
            Self::Request(_) => "request",
            Self::Hint(_) => "hint",
            Self::Gateway(_) | Self::GatewayWithUsers(_) => "gateway",
            Self::WallClock(_) => "wall-clock",
            Self::LoginsFailed { .. } => "logins",
            Self::Stopping => "stopping",
            Self::ClusterFile(_) => "cluster-file",
            Self::Credentials { .. } => "credentials",
            Self::Upkeep(_) => "upkeep",
            Self::CarrierPaths(_) | Self::OwnPaths(_) | Self::Crossings(_) => "paths",
        }
    }
}

/// An authenticated client request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientRequest {
    /// Echoed in the reply.
    pub id: RequestId,
    /// The name of the client's token or certificate.
    pub principal: String,
    pub action: Action,
    /// The idempotency key. A switch has its own in [`SwitchRequest`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
}

impl ClientRequest {
    /// Creates a request without an idempotency key.
    pub const fn new(id: RequestId, principal: String, action: Action) -> Self {
        Self { id, principal, action, key: None }
    }
}

/// The operation that a client requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    /// A linearizable read: the state in the reply includes everything acknowledged before the
    /// request arrived.
    Read,
    /// A local read. It needs no quorum, and may be stale.
    Look,
    /// Like `Read`, but also gathers every observer's recent check results for this group's
    /// services.
    Explain(GroupName),
    /// Move a group to the other plane.
    Switch(SwitchRequest),
    /// Retry, skip, abort, pause or resume a switchover.
    Intervene {
        /// The switchover. `last` means the newest of all.
        switchover: SwitchoverId,
        what: Intervention,
        /// The data loss that is accepted when skipping the wait for a lagging target.
        accept_loss: Option<AcceptedLoss>,
        reason: String,
    },
    /// Freeze or thaw groups. A frozen group has no automatic switchovers.
    Freeze {
        /// The groups. Empty means all.
        groups: Vec<GroupName>,
        /// `true` to freeze, `false` to thaw.
        on: bool,
        reason: String,
        /// The duration in milliseconds. `None` means until thawed.
        for_ms: Option<u64>,
        /// Whether to roll back running switchovers that have not changed their route yet.
        abort: bool,
    },
    /// Approve or reject an approval request (ask).
    Answer { ask: AskId, approve: bool, reason: String },
    /// Acknowledge an alarm.
    Acknowledge {
        alarm: AlarmId,
        /// The operator's note on what is being done.
        reason: String,
    },
    /// Replace the configuration in force.
    Configure(Arc<ConfigRequest>),
    /// Create or revoke a token.
    Token { name: PrincipalName, change: TokenChange },
    /// Exclude a plane as a target of switchovers, or include it again.
    Drain {
        plane: PlaneName,
        /// `true` to exclude, `false` to include.
        on: bool,
        reason: String,
        /// The duration in milliseconds. `None` means until lifted.
        for_ms: Option<u64>,
    },
    /// Register an agent or gateway (holder) for the leases of exclusive groups.
    Register {
        holder: Holder,
        /// The host on which the holder runs.
        host: HostName,
        planes: BTreeSet<PlaneName>,
        groups: BTreeSet<GroupName>,
        /// Earlier processes with the same name and disk, which have ended.
        after: BTreeSet<Run>,
        /// Whether the holder is a gateway.
        gateway: bool,
    },
    /// Start a drill.
    Drill(DrillRequest),
    /// End a drill early.
    AbortDrill { drill: DrillId, reason: String },
    /// Move all groups off a plane.
    Evacuate {
        plane: PlaneName,
        /// The number of groups that move at a time.
        at_once: u32,
        reason: String,
    },
    /// Stop an evacuation, so that no further group leaves.
    AbortEvacuation { reason: String },
    /// Start a gradual shift.
    Shift(ShiftRequest),
    /// Pause, resume or abort a gradual shift.
    Steer { shift: ShiftId, what: ShiftControl, reason: String },
    /// A holder renews its leases.
    Renew(Arc<[Renewal]>),
    /// A holder reports that it runs its services.
    Started {
        holder: Holder,
        /// The plane and epoch on which it runs each group.
        acts: BTreeMap<GroupName, (PlaneName, Epoch)>,
        /// The groups whose started service is unhealthy.
        unwell: BTreeMap<GroupName, Unwell>,
        /// The state of applications' processes.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        processes: BTreeMap<GroupName, crate::lease::ProcessReport>,
    },
    /// A holder confirms that it has stopped, for these fences.
    Return {
        holder: Holder,
        /// The log index of each group's fence.
        fences: BTreeMap<GroupName, u64>,
        /// Earlier processes with the same name and disk, which have ended.
        after: BTreeSet<Run>,
        /// The groups that the holder gives up because it is exiting. For them, the confirmation
        /// covers any current or future fence.
        resigns: BTreeSet<GroupName>,
    },
    /// An agent reports the state of its database.
    Database {
        holder: Holder,
        group: GroupName,
        report: Box<DatabaseReport>,
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        stores: crate::lease::StoreReports,
    },
    /// An operator lets the database server with this fork discard its transactions.
    Rejoin { group: GroupName, fork: String, reason: String },
    /// An operator gives the agents of a database an order, or ends it.
    Order { group: GroupName, wish: OrderWish, reason: String },
    /// An operator certifies that the service has stopped on every host of a fenced plane. A second
    /// operator must approve.
    Certify {
        group: GroupName,
        plane: PlaneName,
        /// The log index of the fence that the operator saw. `None` means the current fence.
        fence: Option<u64>,
        /// How the operator knows.
        reason: String,
    },
    /// Replace or move a controller.
    Members { wish: MemberWish, reason: String },
    /// Permanently remove a gateway.
    RemoveGateway { name: GatewayName, reason: String },
    /// Put a newer ruleset in force immediately.
    FinishUpgrade {
        ruleset: u32,
        /// The lost controllers, which cannot report whether they know the ruleset.
        lost: BTreeSet<MemberName>,
    },
    /// Remove a holder, so that no process of this name gets leases any more.
    RemoveHolder { name: HolderName, reason: String },
    /// Like `Evacuate`, but stop if users are served worse, until `watch_ms` after the last move.
    EvacuateWatching { plane: PlaneName, at_once: u32, watch_ms: u64, reason: String },
    /// Stop the last evacuation, and return the groups that it has moved.
    ReturnEvacuation { reason: String },
    /// Start an isolation drill or a site drill.
    SiteDrill(SiteDrillWish),
    /// Announce work at a site for `for_ms`, or end it if that is absent.
    Work { site: biplane_model::SiteName, for_ms: Option<u64>, reason: String },
}

/// A request to replace the cluster's configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfigRequest {
    /// The text of the cluster file.
    pub text: String,
    /// The validated settings from that text.
    pub cluster: Arc<Cluster>,
    /// The number of the configuration that the author saw. The request is refused if another one
    /// is in force. Only a dry run may omit it.
    pub base: Option<u64>,
    /// Only report what would change.
    pub dry_run: bool,
    pub reason: String,
}

/// A planned switchover runs prechecks and stops the source plane gracefully. A forced one does not
/// wait for the source plane, and skips the prechecks; its record lists them.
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

/// An operator's request to switch one group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SwitchRequest {
    pub group: GroupName,
    /// The target plane. `None` means the standby plane.
    pub to: Option<PlaneName>,
    pub kind: SwitchKind,
    /// The epoch that the operator saw. The request is refused if it is not the current one.
    pub epoch: Option<Epoch>,
    /// Only report what would happen.
    pub dry_run: bool,
    pub reason: String,
    /// A repeated request with the same key, principal and body is carried out only once.
    pub idempotency_key: Option<String>,
    /// For a forced switchover: how much of the source's data may be lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accept_loss: Option<AcceptedLoss>,
    /// For a forced switchover: whether the source's host is confirmed to be off.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub host_is_off: bool,
    /// The safety rules to override. They limit where and in which order groups may move.
    #[serde(default)]
    pub overrides: Arc<BTreeSet<RuleName>>,
    /// Whether the switchover begins only after another operator approves it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub proposed: bool,
    /// Whether the client has the API role `proposer`, which may request a switchover but not start
    /// one. Only with `proposed`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub proposer: bool,
}

/// A request for a drill of one group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrillRequest {
    pub group: GroupName,
    pub kind: DrillKind,
    /// The goal for the time until the other plane serves users, in milliseconds.
    pub goal_ms: Option<u64>,
    /// The time for which the group stays on the other plane, in milliseconds.
    pub stay_ms: u64,
    /// The safety rules to override. They limit where and in which order groups may move.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub overrides: BTreeSet<RuleName>,
    /// The fault of an `errors` or `delay` drill.
    #[serde(default, skip_serializing_if = "FaultRequest::is_default")]
    pub fault: FaultRequest,
    pub reason: String,
}

/// A request for a gradual shift of one group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShiftRequest {
    pub group: GroupName,
    /// The percentage of users on the other plane at each step. After the last step, all users
    /// move.
    pub steps: Vec<u8>,
    /// The minimum duration of each step, in milliseconds.
    pub bake_ms: u64,
    /// The number of connections that each plane must have served before a step ends.
    pub answers: u64,
    /// The success rate, per thousand connections, that the other plane needs before it gets more
    /// users.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admit_permille: Option<u16>,
    /// Whether users return after the last step even if it went well. A trial only shows that the
    /// other plane can serve them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub trial: bool,
    pub reason: String,
}

/// A connect failure or a reset that a gateway saw. It triggers health checks, but never counts as
/// a vote.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct DataPlaneHint {
    /// The gateway that saw the failure.
    pub gateway: GatewayName,
    /// The route of the failed connection.
    pub route: ServiceName,
    /// The plane that failed.
    pub plane: PlaneName,
}

/// A gateway's report of the routes that it follows. Sent on every change and every second.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct GatewayReport {
    /// The gateway's name.
    pub gateway: GatewayName,
    /// The incarnation of the gateway's process.
    pub incarnation: Incarnation,
    /// The epoch that the gateway has applied for each group.
    pub groups: BTreeMap<GroupName, Epoch>,
    /// Connections lost since the process started: neither plane accepted them, they broke before a
    /// response, or they were cut.
    pub connections_failed: u64,
    /// Lost connections by group. Groups that lost none are omitted.
    #[serde(default)]
    pub lost: BTreeMap<GroupName, u64>,
    /// The outcomes of each group's connections since its route last changed.
    #[serde(default)]
    pub traffic: BTreeMap<GroupName, Traffic>,
    /// For each group with `max_errors`, what its users get on each plane.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub users: BTreeMap<GroupName, Vec<Observation>>,
    /// For each group with users, what they have got since the process started.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub served: BTreeMap<GroupName, ServedReport>,
    /// The name under which the sender of `users` or `served` has authenticated. The API sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credential: Option<PrincipalName>,
    /// For each held group whose running requests have finished, the ID of the hold.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub drained: BTreeMap<GroupName, u64>,
}

/// The result of an effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// The id from the `EffectOrder`.
    pub id: super::ids::EffectId,
    /// The outcome, or the reason why the effect failed.
    pub outcome: Result<ReceiptOutcome, String>,
}

/// The outcome of an effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReceiptOutcome {
    /// The epoch record that a DNS server returned.
    Dns(EpochRecord),
    /// The public endpoint (front door) passed its check.
    FrontDoor,
    /// The receiver accepted the notification.
    Told,
    /// The receiver permanently rejected the notification, for this reason. It is not resent.
    Refused(String),
    /// The receiver cannot accept the notification at the moment.
    Busy {
        /// The receiver's message.
        why: String,
        /// The retry delay that the receiver requested, if any.
        after_ms: Option<u64>,
    },
    /// A check passed.
    Passed,
    /// A hook succeeded, with the retained part of its output.
    Hook(String),
    /// A fencing device has cut off a host, and has verified that.
    CutOff {
        host: HostName,
        /// The end of the device's output.
        said: String,
    },
    /// Nothing listens at the address of the queried DNS server.
    Absent,
    /// The result of a Prometheus query.
    Samples(Vec<MetricSample>),
}
