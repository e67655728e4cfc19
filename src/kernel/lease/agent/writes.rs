//! Tracks whether a database server may have accepted writes beyond its last guarantee, so that a start
//! that fails does not cost the bound on the loss.

use biplane_model::{DatabaseRole, DatabaseState};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Writes {
    /// This process has let the server write under a guarantee at the last, or never.
    Bounded,
    /// Like `Bounded`, if the starts since this position have failed.
    Starting { history: String, position: Option<u64> },
    #[default]
    Unbounded,
}

impl Writes {
    pub(super) fn on_start(&mut self, state: &DatabaseState) {
        if *self == Self::Bounded {
            *self = Self::Starting { history: state.history.clone(), position: state.position };
        }
    }

    /// Returns whether only the readings of its role can show that the server has not run.
    pub(super) const fn lacks_position(&self) -> bool {
        matches!(self, Self::Starting { position: None, .. })
    }

    /// Returns whether `state`, read after the starts were stopped, shows that they wrote nothing.
    pub(super) fn is_unchanged(&self, state: &DatabaseState) -> bool {
        state.role == DatabaseRole::Stopped
            && matches!(self, Self::Starting { history, position } if *history == state.history && *position == state.position)
    }
}
