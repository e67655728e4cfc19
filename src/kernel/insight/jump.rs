//! Detects that the time has jumped for good. A history (a series of daily or hourly values) that
//! followed a brief clock error would expire all its data, and one that never followed a jump would
//! stop advancing.

use serde::{Deserialize, Serialize};

/// Seconds for which a jump must last before a history follows it.
const LASTING: u64 = 3_600;
/// The longest gap, in seconds, that a history follows at once. It expires a quarter of the data.
const LONGEST_GAP: u64 = 7 * 86_400;

/// The second since which the time has been far from a history's newest period.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Jump(Option<u64>);

impl Jump {
    /// Returns whether `second` is so far after `newest` that the clocks may be wrong.
    pub(super) const fn is_far_ahead(newest: u64, second: u64) -> bool {
        second.saturating_sub(newest) > LONGEST_GAP
    }

    /// Records whether the time is `far` from the newest period at `second`. Returns whether it has
    /// been for so long that the history should continue from `second`.
    pub(super) fn has_lasted(&mut self, far: bool, second: u64) -> bool {
        self.0 = far.then(|| self.0.map_or(second, |since| since.min(second)));
        self.0.take_if(|since| second - *since >= LASTING).is_some()
    }
}
