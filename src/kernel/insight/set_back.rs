//! Detects that the time was set back for good. A history whose newest period lies in the future
//! would not advance until the time has caught up.

use serde::{Deserialize, Serialize};

/// Seconds for which the time must stay behind before a history continues from it. If it did so
/// after a brief clock error, the correction would look like a long gap and expire all its data.
const LASTING: u64 = 3_600;

/// The second since which the time has been behind a history's newest period.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SetBack(Option<u64>);

impl SetBack {
    /// Records whether the time is `behind` at `second`. Returns whether it has been for so long
    /// that the history should continue from `second`.
    pub(super) fn has_lasted(&mut self, behind: bool, second: u64) -> bool {
        self.0 = behind.then(|| self.0.map_or(second, |since| since.min(second)));
        self.0.take_if(|since| second - *since >= LASTING).is_some()
    }
}
