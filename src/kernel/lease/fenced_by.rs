//! Requests to fencing devices, and the source of a confirmation that a host is cut off.

use biplane_model::DeviceName;
use serde::{Deserialize, Serialize};

/// Identifies a request to a fencing device by its log entry. A response counts only for its own
/// request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct DeviceRequestId {
    /// The index of the entry that announces the request. The device is called after that entry is
    /// applied, and thus after the fence.
    pub index: u64,
    /// The term of that entry. Only the leader that wrote it calls the device and reports the
    /// result.
    pub term: u64,
}

/// The source of the confirmation that a host is cut off.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FencedBy {
    /// A fencing device.
    Device { device: DeviceName },
    /// Two operators.
    People {
        /// The operator who certified that the host is cut off.
        certified: String,
        /// The operator who approved the certification.
        approved: String,
    },
}
