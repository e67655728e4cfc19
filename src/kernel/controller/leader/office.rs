//! The leader's access to the log. It stamps entries with ledger time, and proposes ticks (entries
//! that do nothing else) to advance that time while a timer depends on it.

use biplane_model::{LedgerTime, Moment, whole_ms};
use serde::{Deserialize, Serialize};

use super::pace::Pace;
use crate::consensus::{Consensus, Membership, NotProposed};
use crate::controller::lease::waits::LeaseWaits;
use crate::controller::member::proposals::Proposals;
use crate::controller::{Context, Level, Measure, Output, Sink, limits};
use crate::ledger::{self, Command, Envelope, FORMAT, Ledger};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Office {
    /// When this node became leader, and the ledger time at that moment. `None` while it does not
    /// lead.
    base: Option<(Moment, LedgerTime)>,
    /// The term of the last leadership, and its base: when it began, and the ledger time then. A
    /// leader that resumes in the same term reuses the base, so that no ledger time is lost.
    last: Option<(u64, (Moment, LedgerTime))>,
    last_proposal: Moment,
    /// The last log index at which no cooldown (dwell) was running.
    no_dwell_at: u64,
    proposed: Proposals,
    #[serde(default)]
    pace: Pace,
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

    /// Returns the ledger time for an entry proposed at this moment, or `None` if this node does
    /// not lead.
    pub(super) fn ledger_now(&self, cx: &Context) -> Option<LedgerTime> {
        self.base.map(|(since, time)| time + cx.now.since(since))
    }

    /// On slow disks, the two writes of each tick would delay the entries of a failover.
    pub(super) fn next_tick(&self, cx: &Context) -> Moment {
        self.last_proposal + limits::LEDGER_TICK + cx.speeds.quorum().write * 2
    }

    /// Returns whether a proposal has been pending for longer than a confirmation round may take.
    /// Such a leader cannot decide anything.
    pub(super) fn is_stalled(&self, cx: &Context) -> bool {
        let window = cx.timing().question_window;
        let waited = self.proposed.oldest().map(|at| cx.now.since(at)).unwrap_or_default();
        waited > window && waited > window + cx.timeout_for_many()
    }

    /// Returns the number of pending proposals whose latency is being measured.
    pub(super) fn proposals_under_way(&self) -> usize {
        self.proposed.measured()
    }

    /// Records the commit latency of an applied entry of this term. Entries are applied in the
    /// order in which they were proposed.
    pub(super) fn note_commit(&mut self, cx: &Context, out: &mut Sink) {
        if let Some(took) = self.proposed.applied(cx.now) {
            out.push(Output::Measured { what: Measure::Commit, took });
        }
    }

    /// Returns whether any cooldown (dwell) is running. Ledger time only advances with entries, so
    /// a negative result is cached per log index.
    fn any_cooldown_runs(&mut self, ledger: &Ledger) -> bool {
        let index = ledger.index();
        if self.no_dwell_at == index {
            return false;
        }
        let cooldowns = ledger.dwells();
        if !cooldowns {
            self.no_dwell_at = index;
        }
        cooldowns
    }

    /// Proposes a tick if the log is idle while a confirmation round, a held decision or a cooldown
    /// needs ledger time to advance.
    pub(super) fn tick_ledger(&mut self, cx: &Context, out: &mut Sink, waiting: bool) {
        let quiet = cx.now.since(self.last_proposal);
        if cx.now < self.next_tick(cx) || !out.commands().is_empty() {
            return;
        }
        let open = cx.ledger.open_questions().next().is_some();
        if open || waiting || (quiet >= limits::DWELL_TICK && self.any_cooldown_runs(&cx.ledger)) {
            out.propose(Command::Tick {});
        }
    }

    /// Proposes a tick at the slow pace of a cooldown, if the log is idle.
    pub(super) fn tick_slowly(&self, cx: &Context, out: &mut Sink) {
        if cx.now.since(self.last_proposal) >= limits::DWELL_TICK && out.commands().is_empty() {
            out.propose(Command::Tick {});
        }
    }

    /// Proposes a tick when the ledger's next timer is due, because timers only expire when an
    /// entry is applied.
    pub(super) fn tick_if_timer_due(&self, cx: &Context, out: &mut Sink) {
        let Some(at) = self.ledger_now(cx) else { return };
        let timer = cx.ledger.next_timer();
        if timer.is_some_and(|timer| timer <= at) && out.commands().is_empty() {
            out.propose(Command::Tick {});
        }
    }

    /// Proposes a command together with a Raft membership change. Does nothing while an earlier
    /// change is not yet applied.
    pub(super) fn propose_change(
        &mut self,
        cx: &Context,
        consensus: &mut Consensus,
        command: Command,
        controllers: &Membership,
    ) {
        let Some(at) = self.ledger_now(cx) else { return };
        let envelope = Envelope {
            format: FORMAT,
            at,
            wall: cx.wall_for_log(),
            by: cx.me,
            commands: vec![command],
        };
        if consensus.propose_change(envelope.encode(), controllers).is_ok() {
            self.last_proposal = cx.now;
            self.proposed.made(cx.now);
        }
    }

    /// Returns whether to delay proposals, because the cluster time for their entries is about to
    /// become known.
    fn awaits_clocks(&self, cx: &Context) -> bool {
        cx.cluster_time().is_none()
            && self.base.is_some_and(|(since, _)| cx.now.since(since) < limits::CLOCKS_AWAITED)
    }

    /// Returns the time until which commands wait to share an entry, if they must wait.
    pub(super) fn paced_until(&self, cx: &Context) -> Option<Moment> {
        Some(self.pace.next_entry()).filter(|at| *at > cx.now)
    }

    /// Proposes the queued commands, in entries of bounded size.
    pub(super) fn flush(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        consensus: &mut Consensus,
        waits: &mut LeaseWaits,
    ) {
        if out.commands().is_empty() || self.awaits_clocks(cx) || self.paced_until(cx).is_some() {
            return;
        }
        // Encoding the growing queue in vain after each input would keep an overloaded leader behind for good.
        if consensus.is_handing_over() {
            return;
        }
        let Some(at) = self.ledger_now(cx) else { return };
        while !out.commands().is_empty() {
            let mut commands = out.take_batch();
            ledger::keep_new_faults(&cx.ledger, &mut commands);
            if commands.is_empty() {
                continue;
            }
            let allowance_ms = whole_ms(cx.speeds.allowance());
            commands.extend((allowance_ms > 0).then_some(Command::Slow { allowance_ms }));
            let mut envelope =
                Envelope { format: FORMAT, at, wall: cx.wall_for_log(), by: cx.me, commands };
            let taken = consensus.propose(envelope.encode());
            if let Err(error @ NotProposed::TooLarge(_)) = taken {
                // The batch can never fit, and keeping it would block all later commands.
                let text = format!("commands that cannot be logged are dropped: {error}");
                out.event(Level::Error, "refused", None, text);
                continue;
            }
            if taken.is_err() {
                // Raft is busy or this node was deposed. If the commands never reach the log, their
                // senders retry.
                envelope.commands.pop_if(|it| matches!(it, Command::Slow { .. }));
                return out.put_back(envelope.commands);
            }
            waits.on_appended(cx, &envelope.commands);
            self.pace.on_entry(cx.now, cx.ledger.groups().len());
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
    fn ledger_time_continues_within_term_and_rebases_in_next() {
        let mut f = Fixture::new(shared());
        let mut office = Office::default();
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
    fn idle_log_ticks_only_while_something_waits() {
        let mut f = Fixture::new(shared());
        let mut office = Office::default();
        office.enter(&f.cx, 1);
        office.tick_ledger(&f.cx, &mut f.out, true);
        f.pass(limits::LEDGER_TICK);
        office.tick_ledger(&f.cx, &mut f.out, false);
        assert_eq!(f.out.commands(), []);
        office.tick_ledger(&f.cx, &mut f.out, true);
        assert_eq!(f.out.commands(), [Command::Tick {}]);
    }
}
