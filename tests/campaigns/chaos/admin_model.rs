//! Sequential models of the admin API for one group and one plane, used by the linearizability
//! checker.
//!
//! A group is modelled as a route that changes by compare-and-set on its epoch, and a register that
//! holds its freeze. The cluster may also fail over by itself at any time. The model learns of such
//! failovers from the cluster's final records, which give the plane of each epoch.

use std::collections::{BTreeMap, BTreeSet};

use super::linear::{Model, Timed, check};

/// An accepted switchover, according to its final record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SwitchoverOutcome {
    /// The group's epoch when the switchover began.
    pub(crate) base: u64,
    /// The target plane.
    pub(crate) to: String,
    /// The epoch that the switchover created, or `None` if it did not change the route.
    pub(crate) made: Option<u64>,
}

/// The history of a group, according to the cluster's records.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct GroupRecords {
    /// The plane of each epoch.
    pub(crate) planes: BTreeMap<u64, String>,
    /// All switchovers of the group, including automatic ones.
    pub(crate) switchovers: BTreeMap<String, SwitchoverOutcome>,
}

/// A request about a group, together with its response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum GroupOp {
    /// A `GET` that returned the epoch, the plane and the reason of the freeze.
    Read { epoch: u64, plane: String, frozen: Option<String> },
    /// A switchover that was accepted under this id.
    Switched { base: u64, to: String, id: String },
    /// A switchover that was refused because the epoch had changed.
    Stale { base: u64 },
    /// A switchover that was refused because the group was already on the target.
    There { base: u64, to: String },
    /// A freeze with this reason, or a thaw for `None`.
    Freeze { reason: Option<String> },
}

/// The state of a group.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Group {
    /// The epoch of the group's route.
    pub(crate) epoch: u64,
    /// The reason of its freeze, if it is frozen.
    pub(crate) frozen: Option<String>,
    /// A client's switchover that was accepted and has not moved the route yet.
    pub(crate) pending: Option<String>,
}

struct GroupModel<'a> {
    truth: &'a GroupRecords,
    /// The ids of the switchovers that clients requested. Unlike an automatic one, such a
    /// switchover cannot change the route before its request.
    asked: BTreeSet<&'a str>,
}

impl GroupModel<'_> {
    fn plane(&self, epoch: u64) -> Option<&String> {
        self.truth.planes.get(&epoch)
    }
}

impl Model for GroupModel<'_> {
    type State = Group;
    type Op = GroupOp;

    fn step(&self, state: &Group, op: &GroupOp) -> Option<Group> {
        let same = |fits: bool| fits.then(|| state.clone());
        match op {
            GroupOp::Read { epoch, plane, frozen } => same(
                *epoch == state.epoch
                    && self.plane(*epoch) == Some(plane)
                    && *frozen == state.frozen,
            ),
            GroupOp::Switched { base, id, .. } => (*base == state.epoch && state.pending.is_none())
                .then(|| Group { pending: Some(id.clone()), ..state.clone() }),
            GroupOp::Stale { base } => same(*base != state.epoch),
            GroupOp::There { base, to } => {
                same(*base == state.epoch && self.plane(*base) == Some(to))
            }
            GroupOp::Freeze { reason } => Some(Group { frozen: reason.clone(), ..state.clone() }),
        }
    }

    fn by_itself(&self, state: &Group) -> Vec<Group> {
        let next = state.epoch + 1;
        let maker = self.truth.switchovers.iter().find(|(_, fate)| fate.made == Some(next));
        let maker = maker.map(|(id, _)| id).filter(|id| self.asked.contains(id.as_str()));
        let mut states = Vec::new();
        if self.plane(next).is_some() && maker == state.pending.as_ref() {
            states.push(Group { epoch: next, pending: None, ..state.clone() });
        }
        let fate = state.pending.as_ref().and_then(|id| self.truth.switchovers.get(id));
        if fate.is_some_and(|fate| fate.made.is_none()) {
            states.push(Group { pending: None, ..state.clone() });
        }
        states
    }
}

/// Checks that a group's history is linearizable, and that the records hold every acknowledged
/// switchover.
pub(crate) fn check_group(
    truth: &GroupRecords,
    first: &Group,
    history: &[Timed<GroupOp>],
) -> Result<(), String> {
    let mut makers = BTreeMap::new();
    for (id, fate) in &truth.switchovers {
        let Some(made) = fate.made else { continue };
        if let Some(other) = makers.insert(made, id) {
            return Err(format!("{other} and {id} both made epoch {made}"));
        }
        if made != fate.base + 1 {
            return Err(format!("{id} is based on epoch {} and made {made}", fate.base));
        }
        if truth.planes.get(&made) != Some(&fate.to) {
            let on = truth.planes.get(&made);
            return Err(format!("{id} to {} made epoch {made}, which is on {on:?}", fate.to));
        }
    }
    let mut asked = BTreeSet::new();
    for timed in history {
        let GroupOp::Switched { base, to, id } = &timed.op else { continue };
        match truth.switchovers.get(id) {
            None => return Err(format!("lost: {} was accepted, no record knows it", timed.words)),
            Some(fate) if fate.base != *base || fate.to != *to => {
                return Err(format!("{} was accepted, its record says {fate:?}", timed.words));
            }
            Some(_) => {}
        }
        if !asked.insert(id.as_str()) {
            return Err(format!("{id} was the answer to two requests"));
        }
    }
    check(&GroupModel { truth, asked }, first.clone(), history)
}

/// An operation on a plane's register. The register holds the reason for excluding the plane
/// (`biplane exclude`), or `None` if the plane is not excluded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum DrainOp {
    Read(Option<String>),
    Set(Option<String>),
}

struct DrainModel;

impl Model for DrainModel {
    type State = Option<String>;
    type Op = DrainOp;

    fn step(&self, state: &Option<String>, op: &DrainOp) -> Option<Option<String>> {
        match op {
            DrainOp::Read(value) => (value == state).then(|| state.clone()),
            DrainOp::Set(value) => Some(value.clone()),
        }
    }

    fn by_itself(&self, _: &Option<String>) -> Vec<Option<String>> {
        Vec::new()
    }
}

/// Checks that a plane's history is linearizable.
pub(crate) fn check_drain(history: &[Timed<DrainOp>]) -> Result<(), String> {
    check(&DrainModel, None, history)
}
