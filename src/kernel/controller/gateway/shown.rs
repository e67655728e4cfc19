//! What views show of the gateways.

use std::collections::BTreeMap;

use crate::domain::{Epoch, GatewayName, GroupName, Moment};

/// Gateways: which epoch of each group each follows, and when it said so.
pub type GatewaysShown = BTreeMap<GatewayName, (BTreeMap<GroupName, Epoch>, Moment)>;
