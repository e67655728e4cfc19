//! Admin clients: what they asked, where and when, and what they heard. A silence is *unknown*, never "failed".

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_kernel::controller::{
    Action, ConfigRequest, DrillRequest, Response, ShiftRequest, SwitchKind, SwitchRequest,
};
use biplane_kernel::domain::{AskId, DrillId, Epoch, GroupName, PlaneName, ShiftId, SwitchoverId};
use biplane_kernel::drill::DrillKind;
use biplane_kernel::ledger::{Cluster, MemberWish, RULESET, ShiftControl};
use biplane_kernel::switchover::{AcceptedLoss, Intervention};

use super::cluster::another;
use super::holders::holder_name;
use super::queue::Micros;

/// What a client wants.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Wish {
    /// A linearizable read.
    Read,
    /// Move a group; to the other plane when none is named.
    Switch {
        /// Which.
        group: GroupName,
        /// To where.
        to: Option<PlaneName>,
        /// With force.
        forced: bool,
        /// How much may be lost.
        loss: Option<AcceptedLoss>,
    },
    /// Ask another person to approve of a planned switch; to the other plane when none is named.
    Propose {
        /// Of which group.
        group: GroupName,
        /// To where.
        to: Option<PlaneName>,
    },
    /// Freeze groups (all when empty), or thaw them.
    Freeze {
        /// Which.
        groups: Vec<GroupName>,
        /// On or off.
        on: bool,
    },
    /// Put another configuration in force: which of those that [`another`] makes.
    Configure(u64),
    /// Answer the oldest open ask, as the node that is asked knows it.
    Answer {
        /// Yes or no.
        approve: bool,
        /// By the person who asks for everything else; else by another one.
        own: bool,
    },
    /// Do something to the newest switchover that the node that is asked knows.
    Intervene {
        /// What.
        what: Intervention,
        /// How much may be lost.
        loss: Option<AcceptedLoss>,
    },
    /// Practise a move.
    Drill {
        /// Of which group.
        group: GroupName,
        /// What.
        kind: DrillKind,
        /// For so many milliseconds the group stays on the other plane.
        stay_ms: u64,
    },
    /// End the newest drill that goes on, as the node that is asked knows it.
    AbortDrill,
    /// Move users by and by: a tenth, a half, and all.
    Shift {
        /// Which group.
        group: GroupName,
        /// Each step lasts so many milliseconds.
        bake_ms: u64,
    },
    /// Let all groups leave a plane.
    Evacuate(PlaneName),
    /// Do something to the newest shift that goes on, as the node that is asked knows it.
    Steer(ShiftControl),
    /// Replace a controller, or go on with that.
    Members(MemberWish),
    /// Certify that the controllers from before a restore are off.
    Certify {
        /// For which group.
        group: GroupName,
        /// The plane on which its fence stands.
        plane: PlaneName,
        /// The log index of that fence.
        fence: u64,
    },
    /// Put the newest ruleset in force.
    FinishUpgrade,
    /// Take an agent's seats away.
    Remove(usize),
    /// Drain a plane, or end that.
    Drain {
        /// Which.
        plane: PlaneName,
        /// On or off.
        on: bool,
    },
}

/// A group, as a read showed it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupHeard {
    /// Where its route leads.
    pub plane: PlaneName,
    /// As of this epoch.
    pub epoch: Epoch,
    /// Whether it is frozen.
    pub frozen: bool,
}

/// What a client heard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Heard {
    /// The state as of this index.
    Read {
        /// Applied index.
        applied: u64,
        /// Each group, as it was shown.
        groups: Arc<BTreeMap<GroupName, GroupHeard>>,
    },
    /// The switchover stands.
    Accepted {
        /// Its id.
        switchover: String,
    },
    /// Done.
    Done,
    /// Not done.
    Refused,
    /// It may have happened.
    Unknown,
}

impl From<&Response> for Heard {
    fn from(response: &Response) -> Self {
        match response {
            Response::Read(view) => {
                let groups = view.routes.iter().map(|(name, route)| {
                    let state = view.ledger.groups().get(name);
                    let frozen = state.is_some_and(|state| state.frozen.is_some());
                    let (plane, epoch) = (route.plane.clone(), route.epoch);
                    (name.clone(), GroupHeard { plane, epoch, frozen })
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
            // What was in force already changed nothing, and needs no place in the log.
            Response::Configured { changed: false, .. }
            | Response::ConfigPlan(_)
            | Response::Plan(_)
            | Response::Refused(_) => Self::Refused,
            Response::Unknown { .. } => Self::Unknown,
        }
    }
}

/// What the node that is asked knows, for those who ask about the newest of something.
#[derive(Clone, Copy, Debug, Default)]
pub struct Known<'a> {
    /// The active configuration.
    pub config: Option<&'a Cluster>,
    /// The oldest open ask.
    pub open: Option<AskId>,
    /// The newest switchover.
    pub newest: Option<SwitchoverId>,
    /// The newest drill that goes on.
    pub drill: Option<DrillId>,
    /// The newest shift that goes on.
    pub shift: Option<ShiftId>,
}

impl Known<'_> {
    /// A person edits the active configuration, so it keeps its members.
    fn with_members(self, cluster: Cluster) -> Cluster {
        match self.config {
            Some(config) => Cluster { members: config.members.clone(), ..cluster },
            None => cluster,
        }
    }
}

/// One request with its history.
#[derive(Clone, Debug)]
pub struct Op {
    /// Its number.
    pub serial: u64,
    /// What for.
    pub wish: Wish,
    /// When it was asked first.
    pub asked: Micros,
    /// How often it was asked.
    pub tries: u32,
    /// Whether one of these came a second time by itself.
    pub doubled: bool,
    /// When it was answered.
    pub answered: Option<Micros>,
    /// What was heard; nothing while it waits or after silence.
    pub heard: Option<Heard>,
}

/// How often a switch is asked again, under the same key, at another node.
pub const TRIES: u32 = 3;

impl Op {
    /// A text that names this request in the log: given as its reason.
    pub fn reason(&self) -> String {
        format!("request {}", self.serial)
    }

    /// Who asks.
    pub const fn principal(&self) -> &'static str {
        if matches!(self.wish, Wish::Answer { own: false, .. }) { "colleague" } else { "operator" }
    }

    fn switch(&self, group: &GroupName, to: Option<&PlaneName>) -> SwitchRequest {
        SwitchRequest {
            group: group.clone(),
            to: to.cloned(),
            kind: SwitchKind::Planned,
            epoch: None,
            dry_run: false,
            accept_loss: None,
            overrides: Arc::default(),
            proposed: false,
            proposer: false,
            idempotency_key: Some(format!("key-{}", self.serial)),
            reason: self.reason(),
        }
    }

    /// The request for a node of a cluster that began as `first`. Repetitions are the same request: same key, same body.
    pub fn action(&self, first: &Cluster, known: Known<'_>) -> Action {
        let reason = self.reason();
        match &self.wish {
            Wish::Read => Action::Read,
            Wish::Switch { group, to, forced, loss } => Action::Switch(SwitchRequest {
                kind: if *forced { SwitchKind::Forced } else { SwitchKind::Planned },
                accept_loss: *loss,
                ..self.switch(group, to.as_ref())
            }),
            Wish::Propose { group, to } => {
                Action::Switch(SwitchRequest { proposed: true, ..self.switch(group, to.as_ref()) })
            }
            Wish::Freeze { groups, on } => {
                let groups = groups.clone();
                Action::Freeze { groups, on: *on, reason, for_ms: None, abort: false }
            }
            Wish::Configure(which) => Action::Configure(Arc::new(ConfigRequest {
                text: format!("# {reason}\n"),
                cluster: Arc::new(known.with_members(another(first, *which))),
                base: None,
                dry_run: false,
                reason,
            })),
            Wish::Drill { group, kind, stay_ms } => drill(group.clone(), *kind, *stay_ms, reason),
            Wish::Shift { group, bake_ms } => shift(group.clone(), *bake_ms, reason),
            Wish::Evacuate(plane) => Action::Evacuate { plane: plane.clone(), at_once: 1, reason },
            Wish::Steer(what) => match known.shift {
                Some(shift) => Action::Steer { shift, what: *what, reason },
                None => Action::Read,
            },
            Wish::AbortDrill => match known.drill {
                Some(drill) => Action::AbortDrill { drill, reason },
                None => Action::Read,
            },
            Wish::Answer { approve, .. } => match known.open {
                Some(ask) => Action::Answer { ask, approve: *approve, reason },
                None => Action::Read,
            },
            Wish::Intervene { what, loss } => match known.newest {
                Some(switchover) => {
                    let (what, accept_loss) = (*what, *loss);
                    Action::Intervene { switchover, what, accept_loss, reason }
                }
                None => Action::Read,
            },
            Wish::Members(wish) => Action::Members { wish: wish.clone(), reason },
            Wish::Certify { group, plane, fence } => {
                let (group, plane, fence) = (group.clone(), plane.clone(), Some(*fence));
                Action::Certify { group, plane, fence, reason }
            }
            Wish::FinishUpgrade => Action::FinishUpgrade { ruleset: RULESET, lost: [].into() },
            Wish::Remove(which) => Action::RemoveHolder { name: holder_name(*which), reason },
            Wish::Drain { plane, on } => {
                Action::Drain { plane: plane.clone(), on: *on, reason, for_ms: None }
            }
        }
    }

    /// Whether nothing more can be heard of it.
    pub const fn settled(&self) -> bool {
        matches!(self.heard, Some(Heard::Read { .. } | Heard::Accepted { .. } | Heard::Done))
    }

    /// Whether it is one request however often it comes.
    pub const fn has_key(&self) -> bool {
        matches!(self.wish, Wish::Switch { .. })
    }

    /// Whether asking again is safe: a switch with its key. A freeze asked again after others might
    /// undo theirs.
    pub const fn may_repeat(&self) -> bool {
        self.tries < TRIES && self.has_key()
    }
}

const fn drill(group: GroupName, kind: DrillKind, stay_ms: u64, reason: String) -> Action {
    let overrides = BTreeSet::new();
    Action::Drill(DrillRequest { group, kind, goal_ms: None, stay_ms, overrides, reason })
}

fn shift(group: GroupName, bake_ms: u64, reason: String) -> Action {
    let (steps, answers, admit_permille, trial) = (vec![10, 50], 50, None, false);
    Action::Shift(ShiftRequest { group, steps, bake_ms, answers, admit_permille, trial, reason })
}
