//! What can happen to an agent, and what it wants done.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::super::entry::LeaseEntry;
use super::super::renewal::{Answer, Renewal};
use crate::domain::{Epoch, GroupName, Moment, PlaneName, named};
use crate::lease::renewal::Unwell;

/// Until what was asked of the controllers, and not answered, is asked again; and until a hook that failed is tried again.
pub(super) const AGAIN: Duration = Duration::from_millis(500);

named! {
    /// What a hook is run for.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    pub enum HookKind {
        /// Act from now on.
        Activate = "activate",
        /// Act no more, in good order.
        Deactivate = "deactivate",
        /// Act no more, at once. It has ended well only when nothing of the service runs.
        Fence = "fence",
        /// Say whether what acts is well.
        Check = "check",
    }
}

/// When what acts is looked at.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckRule {
    /// Between the starts of two checks; one that takes longer is killed, and has failed.
    pub every: Duration,
    /// Whether what fails is stopped; else it is only told.
    pub stops: bool,
}

/// What can happen to an agent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AgentInput {
    /// Time passed.
    TimePassed,
    /// What the controllers say of all exclusive groups.
    Followed(BTreeMap<GroupName, LeaseEntry>),
    /// A registration was answered.
    Registered {
        /// For these groups it was asked.
        asked: BTreeSet<GroupName>,
        /// For these of them it was not taken.
        refused: BTreeSet<GroupName>,
    },
    /// Renewals were answered.
    Renewed(Vec<Answer>),
    /// What it said of groups that it acts for was answered.
    StartedTold {
        /// At which epochs it had said so: it was taken, or is not true any more.
        told: BTreeMap<GroupName, Epoch>,
        /// But for these of them, in which it has no seat.
        unseated: BTreeSet<GroupName>,
    },
    /// What it said of services that are not well was answered: it was taken, or is not true any more.
    UnwellTold {
        /// What it had said.
        told: BTreeMap<GroupName, Unwell>,
        /// In these of them it has no seat.
        unseated: BTreeSet<GroupName>,
    },
    /// What it said of groups that it leaves for good was taken, or nobody knows it there.
    Resigned(BTreeSet<GroupName>),
    /// What it said of groups that it has stopped for was taken, or nobody waits for it.
    Returned(BTreeMap<GroupName, u64>),
    /// A hook has ended, and whether well.
    HookEnded {
        /// Whose.
        group: GroupName,
        /// Which.
        hook: HookKind,
        /// Whether it said that all is well.
        well: bool,
    },
    /// The process is asked to end: it stops what it holds. `Agent::is_over` says when it may.
    Leave,
    /// The disk has it that nothing up to this epoch is held again.
    Kept {
        /// For which group.
        group: GroupName,
        /// Up to this epoch.
        epoch: Epoch,
    },
}

/// What an agent wants done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AgentOutput {
    /// Ask for seats of these groups.
    Register(BTreeSet<GroupName>),
    /// Ask to go on.
    Renew(Vec<Renewal>),
    /// Say that it acts.
    Started(BTreeMap<GroupName, (PlaneName, Epoch)>),
    /// Say that what it started is not well.
    Unwell(BTreeMap<GroupName, Unwell>),
    /// Say that it has stopped for these fences.
    Return(BTreeMap<GroupName, u64>),
    /// Say that it has stopped for good, whatever fence comes: the process ends.
    Resign(BTreeSet<GroupName>),
    /// Run a hook. At the deadline it is killed by a `Kill`.
    Run {
        /// Whose.
        group: GroupName,
        /// Which.
        hook: HookKind,
        /// For which epoch; for none when an agent starts.
        epoch: Option<Epoch>,
        /// Why, in words.
        reason: &'static str,
        /// The deadline.
        by: Moment,
    },
    /// Kill the hook that runs, and whatever it started.
    Kill {
        /// Whose.
        group: GroupName,
    },
    /// Write durably that nothing up to this epoch is held again.
    Keep {
        /// For which group.
        group: GroupName,
        /// Up to this epoch.
        epoch: Epoch,
    },
    /// Set the watchdog's time anew, from now: opened, if it is not. Comes before what it is to watch.
    Pet {
        /// Not after this: it would reset the host when a lease has ended.
        by: Moment,
    },
    /// Close the watchdog in good order: nothing runs that it would watch.
    Disarm,
    /// Nothing to do until then. Always the last output.
    WaitUntil(Moment),
}
