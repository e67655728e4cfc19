//! Load classes, four for each doubling of the request rate. Each class has a slot that indexes the
//! usual values at that load.
//!
//! The plane comparison measures in fixed periods, called *windows*.

use serde::{Deserialize, Serialize};

use super::level::{DOUBLING, level};

/// Maximum number of load classes per group. A new class replaces the least recently seen one.
const CLASSES_KEPT: usize = 20;

/// A load class, or `None` if the request rate is unknown.
pub(super) type Class = Option<u8>;

/// The load classes that a group has seen.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Classes {
    /// For each slot, its class and the window in which that class was last seen.
    slots: Vec<(Class, u64)>,
    window: u64,
}

/// The load of one window.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Load {
    /// The slot of this window's load class.
    pub(super) slot: usize,
    /// Whether the slot was just assigned to this class.
    pub(super) fresh: bool,
    /// Whether the load has risen by two classes or more since the last window.
    pub(super) surge: bool,
    /// The slots whose baselines may be used for this load, best first.
    pub(super) like: Vec<usize>,
    /// The slot of the next lower class, whose baseline may be used only with an extra margin.
    pub(super) below: Option<usize>,
}

impl Classes {
    /// Records the requests per second of a new window, and returns its load.
    pub(super) fn enter(&mut self, rate: Option<u64>) -> Load {
        let class: Class = rate.and_then(|rate| u8::try_from(level(rate) * 4 / DOUBLING).ok());
        let last = self.slots.iter().max_by_key(|(_, seen)| *seen).and_then(|(class, _)| *class);
        let surge = class.zip(last).is_some_and(|(now, last)| now.saturating_sub(last) >= 2);
        self.window = self.window.saturating_add(1);
        let known = self.slots.iter().position(|(seen, _)| *seen == class);
        let slot = known.unwrap_or_else(|| {
            if self.slots.len() < CLASSES_KEPT {
                self.slots.push((class, 0));
            }
            (0..self.slots.len()).min_by_key(|slot| self.slots[*slot].1).unwrap_or(0)
        });
        self.slots[slot] = (class, self.window);
        // Less load never slows a plane, so any higher class can serve as the baseline. More load
        // can slow the busy plane by any amount.
        let mut like: Vec<usize> = (0..self.slots.len())
            .filter(|at| {
                self.slots[*at].0.is_some() == class.is_some() && self.slots[*at].0 >= class
            })
            .collect();
        like.sort_unstable_by_key(|at| self.slots[*at].0);
        let lower = class.and_then(|class| class.checked_sub(1));
        let below = self.slots.iter().position(|(seen, _)| lower.is_some() && *seen == lower);
        Load { slot, fresh: known.is_none(), surge, like, below }
    }
}
