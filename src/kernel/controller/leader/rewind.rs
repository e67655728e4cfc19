//! Notices that the log's wall time (the date and time that its entries carry) is ahead of the
//! clocks of a majority, and proposes to set it back (a rewind).

use biplane_model::Moment;
use biplane_model::mutants::{self, Mutant};
use serde::{Deserialize, Serialize};

use crate::controller::{Context, Sink, limits};
use crate::ledger::Command;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Rewinding {
    /// Since when the log's wall time has been ahead.
    ahead_since: Option<Moment>,
}

impl Rewinding {
    /// Proposes a rewind once the log has been ahead for long enough to rule out late messages.
    pub(super) fn watch(&mut self, cx: &Context, out: &mut Sink) {
        // Only an entry undoes the last rewind or makes it final, and an idle log has none.
        if cx.ledger.rewind_needs_entry(cx.wall_for_log()) {
            out.propose(Command::Tick {});
        }
        let latest = cx.majority_range().map(|range| *range.end());
        let Some(to) = latest.filter(|latest| cx.ledger.is_ahead_of(*latest)) else {
            self.ahead_since = None;
            return;
        };
        let since = *self.ahead_since.get_or_insert(cx.now);
        if cx.now.since(since) >= limits::REWIND_AFTER
            && !mutants::active(Mutant::M111TimeNeverRewound)
        {
            out.propose(Command::RewindTime { to });
            self.ahead_since = None;
        }
    }
}
