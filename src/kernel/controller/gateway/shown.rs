//! The summary of gateways in the state that a controller publishes.

use std::collections::BTreeMap;

use biplane_model::{Epoch, GatewayName, GroupName, Moment};

/// For each gateway, the epoch that it follows per group and the time of its last report.
pub type GatewaysShown = BTreeMap<GatewayName, (BTreeMap<GroupName, Epoch>, Moment)>;
