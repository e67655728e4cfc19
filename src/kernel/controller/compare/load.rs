//! The load of one group, and the highest load that each plane has served well: while it was
//! healthy, no worse than usual, and failed few requests. The load is measured in periods
//! (windows).

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use crate::insight::{Capacity, CapacityTracker, Range, Unusual};

/// Number of windows whose median counts as the load. The comparison needs only two windows to find
/// a plane degraded, so a load that degrades a plane never counts as served well.
const STEADY_WINDOWS: usize = 5;

/// The unit in which a load is measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Unit {
    /// Requests, from a query.
    Requests,
    /// Connections, from gateways.
    Connections,
}

impl Unit {
    pub(super) const fn as_str(self) -> &'static str {
        match self {
            Self::Requests => "requests",
            Self::Connections => "connections",
        }
    }
}

/// The load in one window, by plane.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct WindowLoad {
    /// Rates in thousandths of a request or connection per second.
    pub(super) rates: [u64; 2],
    /// Whether each plane served its load well.
    pub(super) well: [bool; 2],
}

impl WindowLoad {
    pub(super) const fn total(&self) -> u64 {
        self.rates[0].saturating_add(self.rates[1])
    }
}

/// The load history of one group. Rates are in thousandths of `unit` per second.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Load {
    unit: Unit,
    recent: VecDeque<WindowLoad>,
    room: CapacityTracker,
    range: Range,
    unusual: Option<Unusual>,
}

impl Load {
    pub(super) fn new(unit: Unit) -> Self {
        Self {
            unit,
            recent: VecDeque::new(),
            room: CapacityTracker::default(),
            range: Range::default(),
            unusual: None,
        }
    }

    pub(super) const fn unit(&self) -> Unit {
        self.unit
    }

    /// Records a window that ended at wall-clock `second`. `window` is `None` if its load is
    /// unknown.
    pub(super) fn observe(&mut self, second: u64, window: Option<WindowLoad>) {
        self.unusual = None;
        let Some(window) = window else { return self.recent.clear() };
        self.recent.truncate(STEADY_WINDOWS - 1);
        self.recent.push_front(window);
        if self.recent.len() < STEADY_WINDOWS {
            return;
        }
        let total = self.median(WindowLoad::total);
        self.room.observe(second, total);
        self.unusual = self.range.observe(second, i64::try_from(total).unwrap_or(i64::MAX));
        for plane in [0, 1] {
            let rate = self.median(|window| window.rates[plane]);
            if rate > 0 && self.recent.iter().all(|window| window.well[plane]) {
                self.room.served_well(plane, second, rate);
            }
        }
    }

    fn median(&self, of: impl Fn(&WindowLoad) -> u64) -> u64 {
        let mut rates: Vec<u64> = self.recent.iter().map(of).collect();
        rates.sort_unstable();
        rates[rates.len() / 2]
    }

    pub(super) fn capacity(&self, plane: usize, second: u64) -> Capacity {
        self.room.capacity(plane, second)
    }

    pub(super) fn served(&self, plane: usize) -> Option<u64> {
        self.room.served(plane).map(|best| best.rate)
    }

    /// Returns the current load if it is outside its usual range.
    pub(super) const fn unusual(&self) -> Option<Unusual> {
        self.unusual
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn carry(load: &mut Load, windows: usize, rate: u64, well: bool) {
        for _ in 0..windows {
            load.observe(0, Some(WindowLoad { rates: [rate, 0], well: [well, true] }));
        }
    }

    #[test]
    fn load_that_degrades_plane_is_not_served_well() {
        let mut load = Load::new(Unit::Requests);
        carry(&mut load, 5, 100, true);
        // A finding takes two windows.
        carry(&mut load, 2, 900, true);
        carry(&mut load, 9, 900, false);
        carry(&mut load, 9, 100, true);
        assert_eq!((load.served(0), load.served(1)), (Some(100), None));
        assert_eq!(load.capacity(1, 0), Capacity::NotProven { served: 0, needed: 1_350 });
        carry(&mut load, 3, 400, true);
        assert_eq!(load.served(0), Some(400));
    }
}
