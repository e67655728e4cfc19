//! A simulated target of a driver. It stores a `Stamp`, which identifies the route last written,
//! and two values, like the A and AAAA records of a DNS name.

use biplane_kernel::driver::{Observed, Stamp, Wanted};
use biplane_model::{Epoch, PlaneName};

/// A violation of the contract for targets, which a run must detect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// The target accepts every write.
    NoPrecondition,
    /// The target stores the values before the stamp.
    StampLast,
}

#[derive(Debug)]
pub(super) struct Target {
    flaw: Option<Flaw>,
    stamp: Option<Stamp>,
    values: [Option<PlaneName>; 2],
    /// The epoch of the last write that changed anything. Drivers cannot see it.
    written: Option<Epoch>,
}

impl Target {
    pub(super) const fn new(flaw: Option<Flaw>) -> Self {
        Self { flaw, stamp: None, values: [None, None], written: None }
    }

    pub(super) fn epoch(&self) -> Option<Epoch> {
        self.stamp.as_ref().map(|stamp| stamp.epoch)
    }

    pub(super) fn observe(&self, wanted: &Wanted) -> Observed {
        let matches = self.values.iter().all(|value| value.as_ref() == Some(&wanted.plane));
        Observed { stamp: self.stamp.clone(), matches, ..Observed::default() }
    }

    pub(super) fn serves(&self, wanted: &Wanted) -> bool {
        self.observe(wanted).matches && self.epoch() == Some(wanted.epoch)
    }

    /// Compares stamps for equality only, as a DNS server does. The driver is responsible for never
    /// writing an older epoch.
    pub(super) fn admits(&self, expected: &Observed) -> bool {
        self.flaw == Some(Flaw::NoPrecondition) || self.stamp == expected.stamp
    }

    /// Performs the first `steps` of the three steps of a write.
    pub(super) fn apply(&mut self, wanted: &Wanted, steps: usize) -> Result<(), String> {
        let old = self.written.replace(wanted.epoch);
        if let Some(old) = old.filter(|old| *old > wanted.epoch) {
            return Err(format!("the route goes back from {old} to {}", wanted.epoch));
        }
        let mut order = [None, Some(0), Some(1)];
        if self.flaw == Some(Flaw::StampLast) {
            order.reverse();
        }
        for step in order.into_iter().take(steps) {
            match step {
                None => self.stamp = Some(wanted.stamp()),
                Some(value) => self.values[value] = Some(wanted.plane.clone()),
            }
        }
        Ok(())
    }

    /// Simulates a third party that changes a value and leaves the stamp.
    pub(super) fn tamper(&mut self, value: usize) {
        self.values[value] = None;
    }
}
