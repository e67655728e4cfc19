//! Who says that a host is cut off.

use serde::{Deserialize, Serialize};

use crate::domain::DeviceName;

/// A request to a device, as the log knows it: its answer counts for this one alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Asked {
    /// The entry that says that it is asked. It is asked after that was applied, and so after the fence.
    pub index: u64,
    /// Its term: only the leader that wrote it asks the device, and no other speaks for it.
    pub term: u64,
}

/// Who says that a host is cut off.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FencedBy {
    /// A device.
    Device {
        /// Which.
        device: DeviceName,
    },
    /// Two people.
    People {
        /// Who certified it.
        certified: String,
        /// Who approved of that.
        approved: String,
    },
}
