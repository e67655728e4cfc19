//! The indices of the simulated lease holders: agents on the planes' hosts, then gateways. A
//! gateway is one process with two state machines, one per plane, at adjacent indices.

use std::ops::Range;

use biplane_model::{HolderName, HostName};

use super::cluster::PLANES;
use super::gateway;

/// Number of agent hosts for an exclusive group. They alternate between the planes, and the
/// gateways' indices follow theirs.
pub const AGENTS: usize = 3;

const PROOF: &str = "a fixed name in lower case";

/// Returns the holder index of a gateway's state machine for the first plane.
pub const fn gateway_at(gateway: usize) -> usize {
    AGENTS + PLANES.len() * gateway
}

/// Returns the gateway at this holder index, or `None` for an agent.
pub const fn gateway_of(which: usize) -> Option<usize> {
    match which.checked_sub(AGENTS) {
        Some(beyond) => Some(beyond / PLANES.len()),
        None => None,
    }
}

/// Returns all holder indices that belong to the same process as `which`.
pub fn one_process(which: usize) -> Range<usize> {
    gateway_of(which)
        .map_or(which..which + 1, |gateway| gateway_at(gateway)..gateway_at(gateway + 1))
}

/// Returns the plane of a holder.
pub const fn plane_of(which: usize) -> usize {
    match which.checked_sub(AGENTS) {
        Some(beyond) => beyond % PLANES.len(),
        None => which % PLANES.len(),
    }
}

/// Returns the name under which a holder registers.
pub fn holder_name(which: usize) -> HolderName {
    let name = gateway_of(which).map_or_else(
        || format!("agent-{}-{}", PLANES[plane_of(which)], which + 1),
        |gateway| gateway::name(gateway).to_owned(),
    );
    HolderName::new(&name).expect(PROOF)
}

/// Returns the name of a holder's host.
pub fn host_name(which: usize) -> HostName {
    let name = gateway_of(which).map_or_else(
        || format!("host-{}", which + 1),
        |gateway| format!("host-{}", gateway::name(gateway)),
    );
    HostName::new(&name).expect(PROOF)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gateway_holds_leases_for_both_planes_as_one_process() {
        let places: Vec<usize> = (0..7).map(plane_of).collect();
        assert_eq!(places, [0, 1, 0, 0, 1, 0, 1]);
        assert_eq!((one_process(2), one_process(3), one_process(4)), (2..3, 3..5, 3..5));
        assert_eq!((gateway_of(2), gateway_of(4), gateway_of(5)), (None, Some(0), Some(1)));
        assert_eq!(holder_name(3), holder_name(4));
        assert_ne!(host_name(4), host_name(5));
    }
}
