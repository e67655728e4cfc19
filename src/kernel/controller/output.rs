//! The outputs of a controller. The runtime makes no decisions: it carries out each output and
//! returns the result (a receipt) as an input.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use biplane_model::{
    Address, AskId, DeviceName, DrillId, Endpoint, Epoch, EvacuationId, EventId, GroupName,
    HostName, MemberId, Moment, NotifyName, PlaneName, ProbeOrder, ProbeTarget, Reason, ShiftId,
    SwitchoverId, Timer,
};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::compare::shown::Advice;
use super::ids::{EffectId, RequestId};
use super::view::published::View;
use crate::consensus::PersistBatch;
use crate::lease::RenewalReply;
use crate::ledger::{AuditRecord, Change, Notify, RefusalReason};
use crate::switchover::Hook;

/// A hook to run, with the details of its switchover that the program receives.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HookOrder {
    pub hook: Hook,
    /// The program's absolute path and its arguments.
    pub program: Vec<String>,
    /// The switchover. `None` for a `replication` hook that runs outside of one.
    pub switchover: Option<SwitchoverId>,
    pub group: String,
    /// The source plane.
    pub from: String,
    /// The target plane.
    pub to: String,
    /// The kind of switchover: planned, forced, automatic or approved.
    pub kind: String,
    /// The epoch of the route that the switchover created, or the one that it began with.
    pub epoch: Epoch,
    /// The reason for the switchover.
    pub reason: String,
    /// The drill that the switchover belongs to.
    pub drill: Option<DrillId>,
}

/// An action for the runtime to carry out.
#[derive(Clone, Debug)]
pub enum Output {
    /// Write this batch atomically and durably, then send [`super::Input::Persisted`]. Batches must
    /// be written in order.
    Persist(PersistBatch),
    /// Send a frame to a controller. It may be lost; the runtime reports a loss if it notices one.
    Send {
        to: MemberId,
        frame: Bytes,
        /// The connection to use.
        traffic: Traffic,
    },
    /// Start a probe.
    Probe(ProbeOrder),
    /// Carry out an external effect.
    Perform(EffectOrder),
    /// Reply to a client.
    Reply { id: RequestId, response: Response },
    /// The published state changed: routes, zones, status. Everything in it is committed and
    /// durable.
    Publish(Arc<View>),
    /// An entry was applied. Store it in the audit log.
    Audit(AuditRecord),
    /// An event for the log and the metrics.
    Event(Event),
    /// A duration for the metrics.
    Measured { what: Measure, took: Duration },
    /// The next time at which the controller has work, and the timer that causes it. Always the
    /// last output.
    WaitUntil(Moment, Timer),
}

/// The kind of a measured duration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Measure {
    /// From a proposal of this leader until its entry is applied here.
    Commit,
    /// From learning that an entry is committed until it is applied here.
    Apply,
    /// A finished step of a switchover, measured in ledger time. Holds the step's name from the
    /// record.
    Step(String),
}

/// The kinds of [`Output`]. The replay journal stores their numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutputKind {
    Persist = 1,
    Send = 2,
    Probe = 3,
    Perform = 4,
    Reply = 5,
    Publish = 6,
    Event = 7,
    WaitUntil = 8,
    Measured = 9,
    Audit = 10,
}

impl Output {
    pub const fn kind(&self) -> OutputKind {
        match self {
            Self::Persist(_) => OutputKind::Persist,
            Self::Send { .. } => OutputKind::Send,
            Self::Probe(_) => OutputKind::Probe,
            Self::Perform(_) => OutputKind::Perform,
            Self::Reply { .. } => OutputKind::Reply,
            Self::Publish(_) => OutputKind::Publish,
            Self::Event(_) => OutputKind::Event,
            Self::WaitUntil(..) => OutputKind::WaitUntil,
            Self::Measured { .. } => OutputKind::Measured,
            Self::Audit(_) => OutputKind::Audit,
        }
    }
}

/// The connection to a controller that carries a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Traffic {
    /// Small, urgent messages.
    Normal,
    /// Snapshots. The runtime reports each outcome with [`super::Input::BulkSent`].
    Bulk,
}

/// An effect to carry out, with its id and timeout.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EffectOrder {
    /// Echoed in the receipt.
    pub id: EffectId,
    pub effect: Effect,
    /// After this time, the receipt reports a timeout.
    pub timeout: Duration,
}

/// The external effects: verification queries, checks, programs and notifications.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Query a controller's DNS server over the network for the TXT record `_biplane.NAME`.
    AskDns {
        /// The controller to query.
        member: MemberId,
        /// The controller's DNS address.
        server: Address,
        /// The `NAME` to query, without the `_biplane` label.
        name: String,
    },
    /// Check the public endpoint (front door) of a route.
    KnockFrontDoor {
        endpoint: Endpoint,
        /// The checks to run. One that passes is enough.
        checks: Vec<ProbeTarget>,
    },
    /// Run a hook of a switchover.
    Hook(Box<HookOrder>),
    /// Run a single check, to find out whether a drill must be aborted.
    Check(ProbeTarget),
    /// Run a Prometheus instant query for the plane comparison.
    Query {
        /// The server and the query.
        target: ProbeTarget,
        /// The labels whose values to return for each sample.
        labels: [String; 2],
    },
    /// Send a receiver an alarm notice, or a heartbeat that shows that the cluster is alive.
    Notify {
        /// The receiver. This node's own file holds its secret or program.
        target: NotifyName,
        settings: Notify,
        /// The notice's id, or `None` for a heartbeat.
        id: Option<EventId>,
        /// The message, as JSON.
        body: String,
    },
    /// Make a fencing device cut off a host. This node's own file holds the device's program.
    CutOff {
        device: DeviceName,
        host: HostName,
        /// The fences for which the host is cut off.
        orders: Vec<FenceOrder>,
    },
}

/// One fence for which a fencing device is called.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceOrder {
    pub group: GroupName,
    /// The plane that was fenced.
    pub plane: PlaneName,
    /// The epoch that was fenced.
    pub epoch: Epoch,
    /// The log index of the fence.
    pub fence: u64,
}

/// The response to a client.
#[derive(Clone, Debug)]
pub enum Response {
    /// The result of a read.
    Read(Arc<View>),
    /// Committed: the switchover with this id is in the ledger.
    Accepted {
        /// The switchover's id, as in `/v1/switchovers/{id}`.
        switchover: String,
        /// Whether an earlier request with the same idempotency key created it.
        repeated: bool,
    },
    /// Committed, with no operation to track.
    Done,
    /// Committed for all of a holder's groups except the refused ones.
    Leases {
        /// The refused groups, each with the reason.
        refused: BTreeMap<GroupName, RefusalReason>,
    },
    /// The result of each of a holder's renewals, together with the renewal.
    Renewed(Vec<RenewalReply>),
    /// Committed: an approval request is open.
    Asked { ask: AskId },
    /// Committed: the drill is in the ledger. It may already have been refused.
    Drill { drill: DrillId },
    /// Committed: the evacuation has begun.
    Evacuation { evacuation: EvacuationId },
    /// Committed: the shift is in the ledger. It may already have been refused.
    Shift { shift: ShiftId },
    /// Committed: the configuration with this number is in force.
    Configured {
        version: u64,
        /// Whether it replaced another one. `false` if the same text was already in force.
        changed: bool,
    },
    /// The result of a configuration's dry run.
    ConfigPlan(ConfigPlan),
    /// The result of a switchover's dry run: its steps, and the current state of each precheck.
    Plan(Plan),
    /// The request was understood but refused.
    Refused(Refusal),
    /// The request may or may not have taken effect. It must not be reported as failed.
    Unknown {
        /// The URL at which the client can find out the outcome.
        settle: String,
    },
}

/// The result of a switchover's dry run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Plan {
    /// The group.
    pub group: GroupName,
    /// The epoch on which the plan is based.
    pub epoch: Epoch,
    /// The source plane.
    pub from: String,
    /// The target plane.
    pub to: String,
    /// The steps, in order.
    pub steps: Vec<String>,
    /// The obstacles that would stop the switchover at present. Empty if there are none.
    pub obstacles: Vec<String>,
    /// Problems that would not stop the switchover, but that the operator should know first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// Advice on whether the switchover would help users.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advice: Option<Advice>,
}

/// The result of a configuration's dry run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ConfigPlan {
    /// The number of the configuration in force, with which the new one is compared.
    pub version: u64,
    /// The changes that the new configuration would make.
    pub changes: Vec<Change>,
    /// The total number of changes. If there are very many, it exceeds the number listed.
    pub all: usize,
    /// Everything that would be removed or lost, one sentence each.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub removals: Option<Vec<String>>,
    /// Other consequences, such as the plane on which a returning group resumes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// Whether exactly this text is already in force, so that applying it changes nothing.
    #[serde(default)]
    pub in_force: bool,
    /// The reason why the configuration would be refused at present, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<String>,
}

/// The reason why a request was refused, and what to do next.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refusal {
    /// The machine-readable class.
    pub kind: RefusalKind,
    /// The problem, for the operator.
    pub why: Reason,
    /// The advice, for the operator.
    pub next: String,
}

/// The classes of refusal. The API maps each to an HTTP status.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RefusalKind {
    /// 404: no such group, plane or switchover.
    NotFound,
    /// 412: the request's epoch is not the current one.
    StaleEpoch,
    /// 412: the request's base configuration is not the one in force.
    StaleConfiguration,
    /// 409: a condition (guard) currently forbids the request.
    Conflict,
    /// 422: the idempotency key was used with another body, or the request is invalid.
    Unprocessable,
    /// 503: no leader, no quorum, or too many requests at once.
    Unavailable,
}

/// The severity of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Diagnostic detail.
    Debug,
    /// A change that users may notice.
    Info,
    /// A problem that may justify waking an operator.
    Warn,
    /// This node, or an operation, cannot continue.
    Error,
}

/// An event for the log and the metrics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    pub level: Level,
    /// A stable, machine-readable kind: `leader`, `question`, `decision`, `switchover`, `observer`,
    /// …
    pub kind: &'static str,
    /// A human-readable sentence.
    pub text: String,
    /// The group that the event concerns.
    pub group: Option<GroupName>,
}
