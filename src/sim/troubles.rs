//! The faults that are in force, by kind. The oracles of waits use them to tell what Biplane can be
//! expected to do.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::switchover::Hook;

use crate::action::{AgentTrouble, Outsider};
use crate::database::DatabaseTrouble;
use crate::paths::PathState;
use crate::queue::Micros;

/// One kind of fault in force. A number is the index of a plane, unless the variant says otherwise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Trouble {
    /// The controller with this index is down.
    ControllerDown(usize),
    NoQuorum,
    ControllerPaused,
    /// A controller is set to crash at a later step.
    ControllerDoomed,
    Disk,
    Partition,
    LossyNetwork,
    /// A clock runs wrong by more than leases allow.
    ClockRate,
    WallClock,
    /// A replacement changes who votes, or meets another fault of the controllers.
    Replacement,
    /// A new controller has no vote yet, and the old one still runs.
    Learner,
    OldControllers,
    ObserverDown,
    /// An observer cannot reach the plane.
    Blind(usize),
    LossyChecks,
    /// A link between a controller and these parties is cut, lossy or slow.
    Outside(Outsider),
    /// A service of the plane refuses connections or hangs.
    Dead(usize),
    /// A service of the plane is slow, or answers wrongly.
    Sick(usize),
    /// A plane has room for a limited number of groups.
    Room,
    GatewayPath(usize, PathState),
    DnsPath(usize),
    GatewayDown,
    /// HTTP users of the plane get errors or wait, behind passing health checks.
    Users(usize),
    Hook(Hook),
    Receiver,
    Device,
    Agent(usize, AgentTrouble),
    /// No agent of the plane runs and reaches a controller.
    NoAgent(usize),
    Database(usize, DatabaseTrouble),
}

impl Trouble {
    /// Returns whether the controllers may be unable to learn or decide anything in time.
    pub(crate) const fn hinders_decisions(self) -> bool {
        matches!(
            self,
            Self::NoQuorum
                | Self::ControllerPaused
                | Self::ControllerDoomed
                | Self::Disk
                | Self::Partition
                | Self::LossyNetwork
                | Self::ClockRate
                | Self::Replacement
                | Self::OldControllers
        )
    }

    /// Returns whether only controllers fail, or the links to them.
    pub(crate) const fn is_of_controllers(self) -> bool {
        matches!(
            self,
            Self::ControllerDown(_) | Self::NoQuorum | Self::Partition | Self::Outside(_)
        )
    }

    /// Returns whether the observers' verdicts may differ from the true health of the planes.
    pub(crate) const fn hides_health(self) -> bool {
        matches!(self, Self::ObserverDown | Self::Blind(_) | Self::LossyChecks | Self::Room)
    }

    /// Returns whether the service of an exclusive group may be unable to start on `plane`.
    pub(crate) const fn hinders_start_on(self, plane: usize) -> bool {
        match self {
            Self::Agent(on, _) => on == plane,
            Self::Database(..) | Self::Outside(Outsider::Agents) => true,
            _ => false,
        }
    }

    pub(crate) const fn plane(self) -> Option<usize> {
        match self {
            Self::Blind(plane)
            | Self::Dead(plane)
            | Self::Sick(plane)
            | Self::GatewayPath(plane, _)
            | Self::DnsPath(plane)
            | Self::Users(plane)
            | Self::Agent(plane, _)
            | Self::NoAgent(plane)
            | Self::Database(plane, _) => Some(plane),
            _ => None,
        }
    }
}

/// The faults in force, and those that have ended.
#[derive(Clone, Debug, Default)]
pub(crate) struct Troubles {
    began: BTreeMap<Trouble, Micros>,
    ended: BTreeMap<Trouble, Micros>,
    /// When a fault last began or ended.
    pub(crate) changed: Micros,
}

impl Troubles {
    pub(crate) fn update(&mut self, now: Micros, in_force: &BTreeSet<Trouble>) {
        if self.began.keys().eq(in_force) {
            return;
        }
        self.changed = now;
        let over = self.began.extract_if(.., |it, _| !in_force.contains(it));
        self.ended.extend(over.map(|(it, _)| (it, now)));
        for trouble in in_force {
            self.began.entry(*trouble).or_insert(now);
        }
    }

    pub(crate) fn in_force(&self) -> impl Iterator<Item = Trouble> {
        self.began.keys().copied()
    }

    pub(crate) fn has(&self, trouble: Trouble) -> bool {
        self.began.contains_key(&trouble)
    }

    pub(crate) fn any(&self, is: impl Fn(Trouble) -> bool) -> bool {
        self.in_force().any(is)
    }

    /// Returns whether such a fault has been in force at any time from `since` on.
    pub(crate) fn any_since(&self, since: Micros, is: impl Fn(Trouble) -> bool) -> bool {
        self.any(&is) || self.ended_since(since).any(is)
    }

    pub(crate) fn ended_since(&self, since: Micros) -> impl Iterator<Item = Trouble> {
        self.ended.iter().filter(move |(_, at)| **at >= since).map(|(it, _)| *it)
    }

    /// Returns whether this fault has been in force all the time from `since` on.
    pub(crate) fn lasts_since(&self, since: Micros, trouble: Trouble) -> bool {
        self.began.get(&trouble).is_some_and(|began| *began <= since)
    }
}
