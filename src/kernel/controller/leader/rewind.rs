//! Notices that the log's wall time (the date and time that its entries carry) is ahead of the
//! clocks of a majority, and proposes to set it back (a rewind).

use biplane_model::mutants::{self, Mutant};
use biplane_model::{Moment, Reason, reasons};
use serde::{Deserialize, Serialize};

use crate::controller::alarm::conditions::Conditions;
use crate::controller::{Context, Sink, limits};
use crate::ledger::{AlarmKind, Command, MAJORITY_TIME_SINCE};

/// The subject of the alarm. It has a space, so that no controller has this name.
const SUBJECT: &str = "cluster time";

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
            && cx.ledger.ruleset() >= MAJORITY_TIME_SINCE
            && !mutants::active(Mutant::M111TimeNeverRewound)
        {
            out.propose(Command::RewindTime { to });
            self.ahead_since = None;
        }
    }

    /// Reports a log that is ahead while its ruleset cannot set it back.
    pub(super) fn conditions(&self, cx: &Context, all: &mut Conditions) {
        if self.ahead_since.is_some() && cx.ledger.ruleset() < MAJORITY_TIME_SINCE {
            // An older controller cannot render this reason.
            let text = Reason::from(reasons::time_ahead(&cx.ledger.wall()).to_string());
            all.add(AlarmKind::Clock, SUBJECT, text);
        }
    }
}
