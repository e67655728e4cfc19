//! What a person does to the whole cluster: backups, restores and upgrades.

use super::action::Who;
use super::queue::Micros;

/// The newest ruleset of the old version: that of the first release.
pub const OLD_RULESET: u32 = 7;

/// One step of a restore or of an upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LifecycleAction {
    /// The newest state that a controller has shown becomes the backup.
    BackUp,
    /// All disks are lost, and a new cluster starts from the backup. Its routes lead where the users are.
    Restore,
    /// The controllers from before the last restore run for this long, unless they are told to stop.
    OldControllers(Return, Micros),
    /// One person certifies that the old controllers are off, or a second one approves of that.
    Certify,
    /// A controller restarts with the new version.
    Upgrade(Who),
    /// A controller restarts with the old version.
    Downgrade(Who),
    /// A person asks for the ruleset of the new version.
    FinishUpgrade,
}

/// How old controllers return.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Return {
    /// They reach each other, the agents and the restored controllers.
    Near,
    /// They reach only each other and the agents.
    Apart,
    /// The same, on copies of their data directories from the time of the backup.
    FromCopies,
}
