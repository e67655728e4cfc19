//! The messages between the two agents of a database.

use biplane_model::{DatabaseState, Epoch, GroupName};
use serde::{Deserialize, Serialize};

use super::stores::StoreReports;
use crate::lease::renewal::{Holder, Renewal};

/// The primary's agent asks for the standby's position, and perhaps for a renewal of its lease.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct PeerRequest {
    /// The process that asks.
    pub holder: Holder,
    pub group: GroupName,
    /// The epoch of its lease.
    pub epoch: Epoch,
    /// A renewal, if the controllers have not granted one lately.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub renewal: Option<Renewal>,
}

/// The reply of the standby's agent.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct PeerReply {
    /// The request, so that the reply cannot be mistaken for that to another one.
    pub request: PeerRequest,
    /// Whether the agent promises not to promote its server while the renewed lease lasts.
    pub promised: bool,
    /// The last state of its server.
    pub state: DatabaseState,
    /// The last state of each store, if it has several.
    #[serde(default, skip_serializing_if = "StoreReports::is_empty")]
    pub stores: StoreReports,
}
