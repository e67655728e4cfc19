//! Renders the lease of an exclusive group and its fencing as tables.

use biplane_kernel::controller::{FencingRecord, HolderStatus, LeaseStatus};

use super::{millis, yes_no};
use crate::output::table::Table;

/// Tabulates the agents and gateways that hold the lease, or might still be active, with their
/// fencing devices.
pub(super) fn holders(lease: &LeaseStatus) -> Table {
    let mut table =
        Table::new(&["AGENT OR GATEWAY", "PLANE", "HOST", "STATE", "ACTIVE", "FENCED BY"]);
    for holder in &lease.holders {
        let device = match (&holder.device, holder.device_asked) {
            (None, _) => "no device".to_owned(),
            (Some(device), false) => device.to_string(),
            (Some(device), true) => format!("{device}, in progress"),
        };
        table.row([
            holder.name.to_string(),
            holder.plane.to_string(),
            holder.host.to_string(),
            standing(holder),
            yes_no(holder.acts).to_owned(),
            device,
        ]);
    }
    table
}

/// Describes the state of an agent, or its problem if it has one.
fn standing(holder: &HolderStatus) -> String {
    match (holder.trouble.as_deref(), holder.silent_ms) {
        (_, Some(silent)) => format!("no response for {}", millis(silent)),
        (Some("stopped"), _) => "stopped: its check failed".to_owned(),
        (Some("failing"), _) => "its check fails".to_owned(),
        _ => holder.standing.clone(),
    }
}

/// Tabulates the agents that never confirmed that they stopped the service.
pub(super) fn unreturned(lease: &LeaseStatus) -> Table {
    let mut table = Table::new(&["STOP NEVER CONFIRMED BY", "PLANE", "HOST"]);
    for left in &lease.unreturned {
        table.row([left.name.to_string(), left.plane.to_string(), left.host.to_string()]);
    }
    table
}

/// Tabulates the attempts to fence a host.
pub(super) fn fencing(records: &[FencingRecord]) -> Table {
    let mut table = Table::new(&["HOST", "FENCED", "BY", "AT", "DETAILS"]);
    for record in records {
        let by = match (&record.device, &record.certified_by, &record.approved_by) {
            (Some(device), ..) => format!("device {device}"),
            (None, Some(one), Some(two)) => format!("{one}, approved by {two}"),
            _ => String::new(),
        };
        let host = record.host.to_string();
        let at = record.at.to_string();
        table.row([host, yes_no(record.done).to_owned(), by, at, record.said.clone()]);
    }
    table
}
