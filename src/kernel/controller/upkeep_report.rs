//! What a node knows about its backups and about old controllers, and its kernel cannot see.

use serde::{Deserialize, Serialize};

/// What is wrong with the scheduled backups of a controller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BackupTrouble {
    /// The last one could not be written, for this reason.
    Failed(String),
    /// None was made for more than this number of milliseconds.
    Overdue(u64),
}

/// The report of one controller. It is empty while all is well.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpkeepReport {
    /// What is wrong with its scheduled backups.
    pub backup: Option<BackupTrouble>,
    /// The addresses from which a controller of an older lineage has connected lately; at most
    /// [`super::limits::OLD_CONTROLLERS`].
    pub old_controllers: Vec<String>,
}
