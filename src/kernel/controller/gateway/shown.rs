//! The summary of gateways that views contain.

use crate::kernel::domain::{Epoch, GatewayName, GroupName, Moment, SortedMap};

/// For each gateway, the epoch that it follows per group and the time of its last report.
pub type GatewaysShown = SortedMap<GatewayName, (SortedMap<GroupName, Epoch>, Moment)>;
