//! Simulated API clients and the history of their requests and responses. A missing response means
//! *unknown*, never "failed".

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_kernel::controller::{
    Action, ConfigRequest, DrillRequest, Response, ShiftRequest, SwitchKind, SwitchRequest,
};
use biplane_kernel::drill::{DrillKind, FaultRequest, SiteDrillKind, SiteDrillWish};
use biplane_kernel::ledger::{Cluster, MemberWish, RULESET, ShiftControl};
use biplane_kernel::switchover::{AcceptedLoss, Intervention};
use biplane_model::{AskId, DrillId, Epoch, GroupName, PlaneName, ShiftId, SwitchoverId};

use super::cluster::another;
use super::holders::holder_name;
use super::queue::Micros;

/// A request that a simulated client makes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientOperation {
    /// A linearizable read.
    Read,
    /// Switches a group over.
    Switch {
        group: GroupName,
        /// The target, or `None` for the standby plane.
        to: Option<PlaneName>,
        forced: bool,
        /// The accepted data loss.
        loss: Option<AcceptedLoss>,
        /// Whether the operator confirms that the source's host is off.
        is_host_off: bool,
    },
    /// Proposes a planned switchover for another operator to approve.
    Propose {
        group: GroupName,
        /// The target, or `None` for the standby plane.
        to: Option<PlaneName>,
    },
    /// The same request from a program with the role `proposer`.
    ProposerAsks { group: GroupName, to: Option<PlaneName> },
    /// Freezes or thaws groups.
    Freeze {
        /// The groups, or empty for all.
        groups: Vec<GroupName>,
        /// `true` freezes, and `false` thaws.
        on: bool,
    },
    /// Applies the configuration with this number among those that [`another`] builds.
    Configure(u64),
    /// Answers the oldest open approval request that the contacted node knows.
    Answer {
        approve: bool,
        /// Whether the usual operator answers, instead of a colleague.
        own: bool,
    },
    /// Intervenes in the newest switchover that the contacted node knows.
    Intervene {
        what: Intervention,
        /// The accepted data loss.
        loss: Option<AcceptedLoss>,
    },
    /// Starts a drill.
    Drill {
        group: GroupName,
        kind: DrillKind,
        /// Milliseconds that the group stays on the other plane.
        stay_ms: u64,
    },
    /// Starts a drill in which this plane carries all groups.
    SiteDrill { plane: PlaneName, stay_ms: u64 },
    /// Lets the running evacuation start no further switchover.
    AbortEvacuation,
    /// Aborts the newest running drill that the contacted node knows.
    AbortDrill,
    /// Starts a gradual shift with the steps 10 %, 50 % and all users.
    Shift {
        group: GroupName,
        /// Duration of each step, in milliseconds.
        bake_ms: u64,
    },
    /// Evacuates a plane.
    Evacuate(PlaneName),
    /// Evacuates a plane, and takes groups back whose users are served worse.
    EvacuateWatching(PlaneName),
    /// Brings back the groups of the last evacuation.
    ReturnEvacuation,
    /// Steers the newest running shift that the contacted node knows.
    Steer(ShiftControl),
    /// Starts or continues the replacement of a controller.
    Members(MemberWish),
    /// Certifies that the controllers from before a restore are off.
    Certify {
        group: GroupName,
        /// The fenced plane.
        plane: PlaneName,
        /// The index of the log entry that fenced the plane.
        fence: u64,
    },
    /// Puts the newest ruleset in force.
    FinishUpgrade,
    /// Removes the registrations of the agent with this index.
    Remove(usize),
    /// Lets a forked database server discard its transactions, if the contacted node knows one.
    Rejoin,
    /// Excludes (drains) a plane, or allows it again.
    Drain {
        plane: PlaneName,
        /// `true` excludes the plane.
        on: bool,
    },
}

/// A group's state as a read returned it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupAsRead {
    /// The active plane.
    pub plane: PlaneName,
    pub epoch: Epoch,
    pub frozen: bool,
}

/// The response that a client received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientResponse {
    /// The result of a read.
    Read {
        /// The applied index of the state that was read.
        applied: u64,
        groups: Arc<BTreeMap<GroupName, GroupAsRead>>,
    },
    /// The switchover was accepted.
    Accepted {
        /// The switchover's id.
        switchover: String,
    },
    /// The request took effect.
    Done,
    /// The request had no effect.
    Refused,
    /// The request may have taken effect.
    Unknown,
}

impl From<&Response> for ClientResponse {
    fn from(response: &Response) -> Self {
        match response {
            Response::Read(view) => {
                let groups = view.routes.iter().map(|(name, route)| {
                    let state = view.ledger.groups().get(name);
                    let frozen = state.is_some_and(|state| state.frozen.is_some());
                    let plane = route.plane.clone();
                    let epoch = route.epoch;
                    (name.clone(), GroupAsRead { plane, epoch, frozen })
                });
                Self::Read { applied: view.applied, groups: Arc::new(groups.collect()) }
            }
            Response::Accepted { switchover, .. } => {
                Self::Accepted { switchover: switchover.clone() }
            }
            Response::Done
            | Response::Configured { changed: true, .. }
            | Response::Asked { .. }
            | Response::Drill { .. }
            | Response::Shift { .. }
            | Response::Evacuation { .. }
            | Response::Leases { .. }
            | Response::Renewed(_) => Self::Done,
            // A configuration that was already active changes nothing and has no log entry.
            Response::Configured { changed: false, .. }
            | Response::ConfigPlan(_)
            | Response::Plan(_)
            | Response::Refused(_) => Self::Refused,
            Response::Unknown { .. } => Self::Unknown,
        }
    }
}

/// The contacted node's state, for requests whose subject is chosen at that node, such as "the
/// newest switchover".
#[derive(Clone, Copy, Debug, Default)]
pub struct ContactedNodeState<'a> {
    /// The active configuration.
    pub config: Option<&'a Cluster>,
    /// The oldest open approval request.
    pub open: Option<AskId>,
    /// The newest switchover.
    pub newest: Option<SwitchoverId>,
    /// The newest running drill.
    pub drill: Option<DrillId>,
    /// The newest running shift.
    pub shift: Option<ShiftId>,
    /// A database's group, and the id of the fork that waits for permission.
    pub fork: Option<(&'a GroupName, &'a str)>,
}

impl ContactedNodeState<'_> {
    /// Gives `cluster` the current controllers, because an operator would edit the active
    /// configuration.
    fn with_controllers(self, cluster: Cluster) -> Cluster {
        match self.config {
            Some(config) => Cluster { members: config.members.clone(), ..cluster },
            None => cluster,
        }
    }
}

/// One request and its history.
#[derive(Clone, Debug)]
pub struct Op {
    /// The request's unique number.
    pub serial: u64,
    pub wish: ClientOperation,
    /// When the request was first sent.
    pub asked: Micros,
    /// Number of attempts.
    pub tries: u32,
    /// Whether the network duplicated an attempt.
    pub doubled: bool,
    /// When the response arrived.
    pub answered: Option<Micros>,
    /// The response, or `None` while it is pending or after a timeout.
    pub heard: Option<ClientResponse>,
}

/// Maximum number of attempts of a switch request. Retries use the same key and another node.
pub const TRIES: u32 = 3;

impl Op {
    /// Returns the request's reason text, which identifies it in the log.
    pub fn reason(&self) -> String {
        format!("request {}", self.serial)
    }

    /// Returns the name of the requester.
    pub const fn principal(&self) -> &'static str {
        match self.wish {
            ClientOperation::Answer { own: false, .. } => "colleague",
            ClientOperation::ProposerAsks { .. } => "robot",
            _ => "operator",
        }
    }

    fn switch(&self, group: &GroupName, to: Option<&PlaneName>) -> SwitchRequest {
        let idempotency_key = Some(format!("key-{}", self.serial));
        SwitchRequest { idempotency_key, reason: self.reason(), ..planned(group, to) }
    }

    /// Builds the kernel's request, for a cluster that began with the configuration `first`. A
    /// retry has the same key and body.
    pub fn action(&self, first: &Cluster, known: ContactedNodeState<'_>) -> Action {
        let reason = self.reason();
        match &self.wish {
            ClientOperation::Read => Action::Read,
            ClientOperation::Switch { group, to, forced, loss, is_host_off } => {
                Action::Switch(SwitchRequest {
                    kind: if *forced { SwitchKind::Forced } else { SwitchKind::Planned },
                    accept_loss: *loss,
                    host_is_off: *is_host_off,
                    ..self.switch(group, to.as_ref())
                })
            }
            ClientOperation::Propose { group, to } => {
                Action::Switch(SwitchRequest { proposed: true, ..self.switch(group, to.as_ref()) })
            }
            ClientOperation::ProposerAsks { group, to } => Action::Switch(SwitchRequest {
                proposed: true,
                proposer: true,
                ..self.switch(group, to.as_ref())
            }),
            ClientOperation::Freeze { groups, on } => {
                let groups = groups.clone();
                Action::Freeze { groups, on: *on, reason, for_ms: None, abort: false }
            }
            ClientOperation::Configure(which) => Action::Configure(Arc::new(ConfigRequest {
                text: format!("# {reason}\n"),
                cluster: Arc::new(known.with_controllers(another(first, *which))),
                base: None,
                dry_run: false,
                reason,
            })),
            ClientOperation::Drill { group, kind, stay_ms } => {
                drill(group.clone(), *kind, *stay_ms, reason)
            }
            ClientOperation::Shift { group, bake_ms } => shift(group.clone(), *bake_ms, reason),
            ClientOperation::Evacuate(plane) => {
                Action::Evacuate { plane: plane.clone(), at_once: 1, reason }
            }
            ClientOperation::Steer(what) => match known.shift {
                Some(shift) => Action::Steer { shift, what: *what, reason },
                None => Action::Read,
            },
            ClientOperation::SiteDrill { plane, stay_ms } => Action::SiteDrill(SiteDrillWish {
                kind: SiteDrillKind::Site,
                plane: Some(plane.clone()),
                stay_ms: *stay_ms,
                step_ms: 1_000,
                cuts: false,
                reason,
            }),
            ClientOperation::EvacuateWatching(plane) => Action::EvacuateWatching {
                plane: plane.clone(),
                at_once: 1,
                watch_ms: WATCH_MS,
                reason,
            },
            ClientOperation::ReturnEvacuation => Action::ReturnEvacuation { reason },
            ClientOperation::AbortEvacuation => Action::AbortEvacuation { reason },
            ClientOperation::AbortDrill => match known.drill {
                Some(drill) => Action::AbortDrill { drill, reason },
                None => Action::Read,
            },
            ClientOperation::Answer { approve, .. } => match known.open {
                Some(ask) => Action::Answer { ask, approve: *approve, reason },
                None => Action::Read,
            },
            ClientOperation::Intervene { what, loss } => match known.newest {
                Some(switchover) => {
                    let what = *what;
                    let accept_loss = *loss;
                    Action::Intervene { switchover, what, accept_loss, reason }
                }
                None => Action::Read,
            },
            ClientOperation::Members(operation) => {
                Action::Members { wish: operation.clone(), reason }
            }
            ClientOperation::Certify { group, plane, fence } => {
                let group = group.clone();
                let plane = plane.clone();
                let fence = Some(*fence);
                Action::Certify { group, plane, fence, reason }
            }
            ClientOperation::FinishUpgrade => {
                Action::FinishUpgrade { ruleset: RULESET, lost: [].into() }
            }
            ClientOperation::Remove(which) => {
                Action::RemoveHolder { name: holder_name(*which), reason }
            }
            ClientOperation::Rejoin => known.fork.map_or(Action::Read, |(group, fork)| {
                Action::Rejoin { group: group.clone(), fork: fork.to_owned(), reason }
            }),
            ClientOperation::Drain { plane, on } => {
                Action::Drain { plane: plane.clone(), on: *on, reason, for_ms: None }
            }
        }
    }

    /// Returns whether the request has a final, successful response.
    pub const fn settled(&self) -> bool {
        matches!(
            self.heard,
            Some(
                ClientResponse::Read { .. }
                    | ClientResponse::Accepted { .. }
                    | ClientResponse::Done
            )
        )
    }

    /// Returns whether the request has an idempotency key.
    pub const fn has_key(&self) -> bool {
        matches!(self.wish, ClientOperation::Switch { .. })
    }

    /// Returns whether a retry is allowed. Only a switch is safe to retry, thanks to its key. A
    /// repeated freeze might undo a later thaw.
    pub const fn may_repeat(&self) -> bool {
        self.tries < TRIES && self.has_key()
    }
}

/// Time for which a watched evacuation watches its users after the last group has moved.
const WATCH_MS: u64 = 30_000;

/// Longest time for which a drill injects its fault. The default outlasts a run.
const FAULT_FOR_MS: u64 = 50_000;

fn drill(group: GroupName, kind: DrillKind, stay_ms: u64, reason: String) -> Action {
    let overrides = BTreeSet::new();
    let for_ms = kind.injects().then_some(FAULT_FOR_MS);
    let fault = FaultRequest { percent: None, delay_ms: None, for_ms };
    Action::Drill(DrillRequest { group, kind, goal_ms: None, stay_ms, overrides, fault, reason })
}

fn shift(group: GroupName, bake_ms: u64, reason: String) -> Action {
    let steps = vec![10, 50];
    let answers = 50;
    let admit_permille = None;
    let trial = false;
    Action::Shift(ShiftRequest { group, steps, bake_ms, answers, admit_permille, trial, reason })
}

fn planned(group: &GroupName, to: Option<&PlaneName>) -> SwitchRequest {
    SwitchRequest {
        group: group.clone(),
        to: to.cloned(),
        kind: SwitchKind::Planned,
        epoch: None,
        dry_run: false,
        accept_loss: None,
        host_is_off: false,
        overrides: Arc::default(),
        proposed: false,
        proposer: false,
        idempotency_key: None,
        reason: String::new(),
    }
}

/// Returns the dry run of a planned switchover.
pub(crate) fn dry_run(group: &GroupName, to: &PlaneName) -> SwitchRequest {
    SwitchRequest { dry_run: true, ..planned(group, Some(to)) }
}
