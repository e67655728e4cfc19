//! Load classes: four to a doubling of the request rate, each with a slot for what is usual at that load.

use serde::{Deserialize, Serialize};

use super::level::{DOUBLING, level};

/// Load classes that a group remembers. A new one replaces the one that was seen longest ago.
const CLASSES_KEPT: usize = 20;

/// A load class. `None` where the rate is unknown.
pub(super) type Class = Option<u8>;

/// The load classes that a group has seen.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Classes {
    /// By slot: the class, and the window in which it was last seen.
    slots: Vec<(Class, u64)>,
    window: u64,
}

/// The load of one window.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Load {
    /// The slot of its class.
    pub(super) slot: usize,
    /// Whether the slot held another class, or none, until now.
    pub(super) fresh: bool,
    /// Whether the load has risen by two classes or more since the last window.
    pub(super) surge: bool,
    /// The slots that may stand for this load, the best first.
    pub(super) like: Vec<usize>,
    /// The slot of the class just below, which stands for this load only with an allowance.
    pub(super) below: Option<usize>,
}

impl Classes {
    /// Notes a window's requests a second.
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
        // Less load makes no plane slower, so any higher class may stand in. More load can slow the busy plane by any amount.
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
