//! The service that a database implies, which checks its health.
//!
//! Two of three checks must pass: the server's port, the agent's `/ready`, and the same request
//! again with a long `fall`. So a lost site or a crashed server fails the two quick checks, and is
//! down at the usual speed. An agent's restart, or a server that Biplane has stopped, fails only
//! one. An agent that stays unready fails both of its checks after about ten seconds, and one
//! that times out, as on a host that hangs, after about five.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::health::{Check, Require, Service};
use biplane_kernel::lease::Database;
use biplane_model::{Address, CheckName, GroupName, HttpProbe, PlaneName, ProbeKind, ProbeTarget};

use crate::limits::{self, NumberLimit, TimeLimit};

/// The number of failures that make the slow check down: ten seconds at the default
/// `fast_interval`. A longer interval would delay the votes on a plane whose server is stopped,
/// which need a new result of this check.
const SLOW_FALL: u32 = 50;

pub(super) fn implied(database: &Database, group: &GroupName) -> Service {
    let path = format!("/ready/{group}");
    let ready = ProbeKind::Http(HttpProbe { path, status: (200, 200), ..HttpProbe::default() });
    let agent = usual_check(&database.agents, &ready);
    let checks = [
        ("port", usual_check(&database.endpoints, &ProbeKind::Tcp)),
        (Database::SLOW_CHECK, Check { fall: SLOW_FALL, rise: 1, ..agent.clone() }),
        ("agent", agent),
    ];
    let named = |(name, check)| Some((CheckName::new(name).ok()?, check));
    let checks = checks.into_iter().filter_map(named).collect();
    Service { critical: true, checks, require: Require::Sufficient(2), calls: Vec::new() }
}

/// Returns a check with the default timers.
fn usual_check(addresses: &BTreeMap<PlaneName, Address>, kind: &ProbeKind) -> Check {
    let time = |limit: TimeLimit| -> Duration { limit.default.unwrap_or(limit.min) };
    let count = |limit: NumberLimit| limit.default.and_then(|n| u32::try_from(n).ok()).unwrap_or(1);
    let timeout = time(limits::TIMEOUT);
    let target = |address: &Address| {
        Arc::new(ProbeTarget { endpoint: address.endpoint(), kind: kind.clone(), timeout })
    };
    let interval = time(limits::INTERVAL);
    Check {
        targets: addresses.iter().map(|(plane, at)| (plane.clone(), target(at))).collect(),
        interval,
        fast_interval: interval / 5,
        fall: count(limits::FALL),
        rise: count(limits::RISE),
        slow: None,
        keep_alive: false,
    }
}
