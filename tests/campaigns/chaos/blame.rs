//! Decides whether an automatic switchover had a cause among the faults that the run injected.

use std::ops::Range;

/// The interval of a fault, in milliseconds since the start of the run. `to` is `None` while the
/// fault lasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FaultInterval {
    from: u64,
    to: Option<u64>,
}

impl FaultInterval {
    fn meets(self, from: u64, to: u64) -> bool {
        self.from <= to && self.to.is_none_or(|end| end >= from)
    }
}

/// Maximum time in milliseconds from a fault until the suite's polling (`watchers.rs`) sees the
/// switchover. It covers the confirmation round, the health votes and their commits.
const DECIDED_WITHIN: u64 = 5_000;
/// Milliseconds for which a node may still report a plane as down after the plane has become
/// reachable again.
const REPORTED_FOR: u64 = 1_500;

/// The syncs between the last health check and the commit of the decision: two entries, with two writes of
/// two syncs each.
const SYNCS_TO_DECIDE: u64 = 8;

/// The injected faults of planes, and of the network links (`ways`) from nodes to planes.
#[derive(Clone, Debug, Default)]
pub(crate) struct InjectedFaults {
    planes: [Vec<FaultInterval>; 2],
    ways: [[Vec<FaultInterval>; 2]; 3],
    /// The periods with a slow disk, each with the milliseconds that a sync waits.
    slow_disks: Vec<(FaultInterval, u64)>,
}

impl InjectedFaults {
    /// Records that a plane fails.
    pub(crate) fn plane_out(&mut self, plane: usize, at: u64) {
        self.planes[plane].push(FaultInterval { from: at, to: None });
    }

    pub(crate) fn disk_slow(&mut self, period: Range<u64>, sync_ms: u64) {
        self.slow_disks.push((FaultInterval { from: period.start, to: Some(period.end) }, sync_ms));
    }

    /// Records that a plane recovers.
    pub(crate) fn plane_back(&mut self, plane: usize, at: u64) {
        close(&mut self.planes[plane], at);
    }

    /// Records that a node's link to a plane is cut. Cuts may overlap, and each needs its own call
    /// of `way_free`.
    pub(crate) fn way_cut(&mut self, node: usize, plane: usize, at: u64) {
        self.ways[node][plane].push(FaultInterval { from: at, to: None });
    }

    /// Records the end of one cut of a node's link to a plane.
    pub(crate) fn way_free(&mut self, node: usize, plane: usize, at: u64) {
        close(&mut self.ways[node][plane], at);
    }

    /// Returns whether an injected fault explains a failover away from `plane` that was first
    /// observed at time `seen`. Shortly before, the plane must have been down, or cut off from at
    /// least two nodes at once.
    pub(crate) fn justifies_failover(&self, plane: usize, seen: u64) -> bool {
        let from = seen.saturating_sub(DECIDED_WITHIN);
        let syncs =
            self.slow_disks.iter().filter(|(it, _)| it.meets(from, seen)).map(|(_, ms)| *ms);
        let from = from.saturating_sub(syncs.max().unwrap_or(0) * SYNCS_TO_DECIDE);
        if self.planes[plane].iter().any(|spell| spell.meets(from, seen)) {
            return true;
        }
        (from..=seen).step_by(50).any(|moment| {
            let cut_off = |ways: &&[Vec<FaultInterval>; 2]| {
                let past = moment.saturating_sub(REPORTED_FOR);
                ways[plane].iter().any(|spell| spell.meets(past, moment))
            };
            self.ways.iter().filter(cut_off).count() >= 2
        })
    }
}

fn close(spells: &mut [FaultInterval], at: u64) {
    if let Some(open) = spells.iter_mut().find(|spell| spell.to.is_none()) {
        open.to = Some(at);
    }
}
