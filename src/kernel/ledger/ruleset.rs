//! The rulesets: the versions of the rules by which the ledger applies commands.
//!
//! A store holds commands, so only the rules that were in force for an entry rebuild the state. The
//! ledger therefore knows them all. Controllers decide only under the last two.

use super::Ledger;

/// The newest ruleset that this version supports. Controllers that applied a command differently
/// would diverge, so any change to how commands are applied needs a new ruleset. It takes effect
/// from the entry that raises the ruleset.
pub const RULESET: u32 = Ruleset::V15.number();

/// The ruleset of the release from which a cluster upgrades while it serves. Older ones only replay.
pub const PREVIOUS_RULESET: u32 = Ruleset::V14.number();

/// Each ruleset, with what began in it.
///
/// Releases have 7 and 11 to 14. Stores also hold 1, under which their logs begin, and 9, to which
/// the restores of those releases raised a backup. Stored refusals name the other numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Ruleset {
    /// Failovers, and switchovers by hand.
    V1 = 1,
    /// Changes of the configuration, events and tokens.
    V2,
    /// Approvals, alarms, witnesses and observers. Freezes and exclusions expire. A switchover's
    /// record has its conditions.
    V3,
    /// Exclusive groups and hooks. Rounds about many groups stay open longer.
    V4,
    /// Drills, shifts and evacuations.
    V5,
    /// Failback, safety rules and two persons. A group can change between shared and exclusive.
    V6,
    /// Outages by month, with the first sighting of a failure apart from its confirmation.
    V7,
    /// Alarms about failovers, checks and those who follow another route. Only an automatic
    /// switchover starts a cooldown.
    V8,
    /// Structured reasons, replacements of controllers, and records of restores.
    V9,
    /// The time and an event for each change of a verdict.
    V10,
    /// The role `proposer`, and the plane comparison. A denied request stays while it blocks others.
    V11,
    /// Databases, splits, wakings, users' errors, and evidence that users reach a plane. Conditions
    /// are checked again before users move. A removed group is remembered, and time can be set back.
    V12,
    /// Trials, teams, drills of a plane, and orders for databases. An attempt that moved nobody is
    /// not a group's last move.
    V13,
    /// The arbiter's four rules, applications and files. The bound on a loss outlives a failed start.
    V14,
    /// Questions to a store of files. A fence that fails needs a person, and an application that fails on both planes stays.
    V15,
}

impl Ruleset {
    pub(super) const fn number(self) -> u32 {
        self as u32
    }
}

impl Ledger {
    /// Returns whether `ruleset` or a later one is in force.
    pub(super) const fn has(&self, ruleset: Ruleset) -> bool {
        self.ruleset >= ruleset.number()
    }
}
