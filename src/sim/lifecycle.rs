//! Operator actions on the whole cluster: backups, restores and upgrades.

use super::action::ProcessSelector;
use super::queue::Micros;

/// One step of a restore or of an upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LifecycleAction {
    /// Backs up the newest state that a controller has published.
    BackUp,
    /// All disks are lost, and a new cluster starts from the backup. Its routes point to where the
    /// users are.
    Restore,
    /// The controllers from before the last restore run for this long, unless they are stopped
    /// earlier.
    OldControllers(Return, Micros),
    /// One operator certifies that the old controllers are off, or a second one approves that.
    Certify,
    /// A controller restarts with the new version.
    Upgrade(ProcessSelector),
    /// A controller restarts with the old version.
    Downgrade(ProcessSelector),
    /// An operator puts the new version's ruleset in force.
    FinishUpgrade,
}

/// The circumstances in which old controllers come back after a restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Return {
    /// The old controllers reach each other, the agents and the restored controllers.
    Near,
    /// The old controllers reach only each other and the agents.
    Apart,
    /// Like `Apart`, but from copies of their data directories made at the time of the backup.
    FromCopies,
}
