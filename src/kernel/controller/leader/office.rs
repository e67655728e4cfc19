//! The leader's hold on the log: it stamps entries with ledger time, and keeps that time moving while something waits for it.

use serde::{Deserialize, Serialize};

use crate::consensus::{Consensus, Membership, NotProposed};
use crate::controller::lease::waits::LeaseWaits;
use crate::controller::member::proposals::Proposals;
use crate::controller::{Context, Level, Measure, Output, Sink, limits};
use crate::domain::{LedgerTime, Moment};
use crate::ledger::{self, Command, Envelope, FORMAT, Ledger};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Office {
    /// When this leader took office, and the ledger's time then. `None` while it does not lead.
    base: Option<(Moment, LedgerTime)>,
    /// Term and base of the last office. A leader that resumes in the same term keeps the base, so that no ledger time is lost.
    last: Option<(u64, (Moment, LedgerTime))>,
    last_proposal: Moment,
    /// The last index at which no dwell ran.
    no_dwell_at: u64,
    proposed: Proposals,
}

impl Office {
    pub(super) const fn is_held(&self) -> bool {
        self.base.is_some()
    }

    pub(super) fn enter(&mut self, cx: &Context, term: u64) {
        let before = self.last.filter(|(of, _)| *of == term);
        let base = before.map_or_else(|| (cx.now, cx.ledger.time()), |(_, base)| base);
        (self.base, self.last, self.last_proposal) = (Some(base), Some((term, base)), cx.now);
    }

    pub(super) fn vacated(self) -> Self {
        Self { last: self.last, ..Self::default() }
    }

    /// The ledger time that an entry proposed now would carry.
    pub(super) fn ledger_now(&self, cx: &Context) -> Option<LedgerTime> {
        self.base.map(|(since, time)| time + cx.now.since(since))
    }

    pub(super) fn next_tick(&self) -> Moment {
        self.last_proposal + limits::LEDGER_TICK
    }

    /// Whether a proposal has waited for longer than a confirmation round may take. Then this leader can decide nothing.
    pub(super) fn is_stalled(&self, cx: &Context) -> bool {
        let window = cx.timing().question_window;
        let waited = self.proposed.oldest().map(|at| cx.now.since(at)).unwrap_or_default();
        waited > window && waited > window + ledger::time_for_many(&cx.ledger)
    }

    /// How many proposals are under way whose time is measured.
    pub(super) fn proposals_under_way(&self) -> usize {
        self.proposed.measured()
    }

    /// An entry of this leader's term was applied: they come in the order in which it proposed them.
    pub(super) fn note_commit(&mut self, cx: &Context, out: &mut Sink) {
        if let Some(took) = self.proposed.applied(cx.now) {
            out.push(Output::Measured { what: Measure::Commit, took });
        }
    }

    /// Whether a dwell runs. That changes with an entry alone, for the ledger's time stands in entries: it is looked at once for each.
    fn dwells(&mut self, ledger: &Ledger) -> bool {
        let index = ledger.index();
        if self.no_dwell_at == index {
            return false;
        }
        let dwells = ledger::any_dwell_runs(ledger);
        if !dwells {
            self.no_dwell_at = index;
        }
        dwells
    }

    /// While a ledger timer is open the log must carry time on.
    pub(super) fn tick_ledger(&mut self, cx: &Context, out: &mut Sink, waiting: bool) {
        let quiet = cx.now.since(self.last_proposal);
        if quiet < limits::LEDGER_TICK || !out.commands().is_empty() {
            return;
        }
        let open = cx.ledger.open_questions().next().is_some();
        if open || waiting || (quiet >= limits::DWELL_TICK && self.dwells(&cx.ledger)) {
            out.propose(Command::Tick {});
        }
    }

    /// What ends by itself ends when the log says that its time has come.
    pub(super) fn end_by_time(&self, cx: &Context, out: &mut Sink) {
        let Some(at) = self.ledger_now(cx) else { return };
        let timer = cx.ledger.next_timer();
        if timer.is_some_and(|timer| timer <= at) && out.commands().is_empty() {
            out.propose(Command::Tick {});
        }
    }

    /// Logs a command after which the members are others. While an earlier one is not applied, nothing happens.
    pub(super) fn propose_change(
        &mut self,
        cx: &Context,
        consensus: &mut Consensus,
        command: Command,
        members: &Membership,
    ) {
        let Some(at) = self.ledger_now(cx) else { return };
        let envelope = Envelope {
            format: FORMAT,
            at,
            wall: cx.wall_now(),
            by: cx.me,
            commands: vec![command],
        };
        if consensus.propose_change(envelope.encode(), members).is_ok() {
            self.last_proposal = cx.now;
            self.proposed.made(cx.now);
        }
    }

    /// Logs what gathered, in entries of bounded weight.
    pub(super) fn flush(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        consensus: &mut Consensus,
        waits: &mut LeaseWaits,
    ) {
        if out.commands().is_empty() {
            return;
        }
        let Some(at) = self.ledger_now(cx) else { return };
        while !out.commands().is_empty() {
            let mut commands = out.take_batch();
            ledger::keep_new_faults(&cx.ledger, &mut commands);
            if commands.is_empty() {
                continue;
            }
            commands.iter_mut().for_each(|it| it.convert_reasons(cx.ledger.form()));
            let envelope =
                Envelope { format: FORMAT, at, wall: cx.wall_now(), by: cx.me, commands };
            let taken = consensus.propose(envelope.encode());
            if let Err(error @ NotProposed::TooLarge(_)) = taken {
                // It never fits: to keep it would stop everything behind it.
                let text = format!("commands that cannot be logged are dropped: {error}");
                out.event(Level::Error, "refused", None, text);
                continue;
            }
            if taken.is_err() {
                // Busy or deposed: what is not logged is asked for again by those who want it.
                return out.put_back(envelope.commands);
            }
            waits.on_appended(cx, &envelope.commands);
            self.last_proposal = cx.now;
            self.proposed.made(cx.now);
        }
        out.clear_commands();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;

    #[test]
    fn ledger_time_runs_on_within_a_term_and_restarts_from_the_log_in_the_next() {
        let (mut f, mut office) = (Fixture::new(shared()), Office::default());
        office.enter(&f.cx, 1);
        f.pass(MS * 70);
        office = office.vacated();
        assert_eq!(office.ledger_now(&f.cx), None);
        office.enter(&f.cx, 1);
        assert_eq!(office.ledger_now(&f.cx), Some(f.cx.ledger.time() + MS * 70));
        office.enter(&f.cx, 2);
        assert_eq!(office.ledger_now(&f.cx), Some(f.cx.ledger.time()));
    }

    #[test]
    fn a_quiet_log_ticks_only_while_something_waits() {
        let (mut f, mut office) = (Fixture::new(shared()), Office::default());
        office.enter(&f.cx, 1);
        office.tick_ledger(&f.cx, &mut f.out, true);
        f.pass(limits::LEDGER_TICK);
        office.tick_ledger(&f.cx, &mut f.out, false);
        assert_eq!(f.out.commands(), []);
        office.tick_ledger(&f.cx, &mut f.out, true);
        assert_eq!(f.out.commands(), [Command::Tick {}]);
    }
}
