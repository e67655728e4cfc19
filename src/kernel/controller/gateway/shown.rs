//! What views show of the gateways.

use crate::kernel::domain::{Epoch, GatewayName, GroupName, Moment, SortedMap};

/// Gateways: which epoch of each group each follows, and when it said so.
pub type GatewaysShown = SortedMap<GatewayName, (SortedMap<GroupName, Epoch>, Moment)>;
