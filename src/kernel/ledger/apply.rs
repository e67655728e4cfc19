//! Applies one entry of the log: advances time, runs its commands, then advances whatever depends
//! on them, such as drills, shifts and alarms.

use std::sync::Arc;
use std::time::Duration;

use biplane_model::{JsonError, LedgerTime, whole_ms};

use super::alarm::failover::update_failover_alarms;
use super::approval::apply::expire_asks;
use super::database::order::expire_orders;
use super::dispatch::apply_command;
use super::drill::apply::follow_drills;
use super::evacuation::apply::follow_evacuation;
use super::freeze::apply::thaw_the_expired;
use super::freeze::exclusion::expire_drains;
use super::outage::faults::forget_faults;
use super::outage::track::look_at_planes;
use super::rewind::end_rewinds;
use super::round::apply::close_rounds;
use super::round::changes::note_verdicts;
use super::shift::apply::follow_shifts;
use super::split::comeback::follow_splits;
use super::standby::apply::follow_site_drill;
use super::state::{Entry, Ledger};
use super::switchover::failback::start_due_failbacks;
use super::switchover::follows::follow_leaders;
use super::switchover::wake::{expire_wakings, follow_wakings};
use super::users::errors::expire_user_errors;
use super::{Applied, Command, Envelope, RefusalReason, Refused, Ruleset, limits};

impl Ledger {
    /// Applies one committed entry. This never fails: a command that cannot be carried out is
    /// refused with a reason.
    ///
    /// # Panics
    /// If entries arrive out of order. That is a bug in consensus, and continuing would lose
    /// history.
    pub fn apply(&mut self, index: u64, term: u64, data: &[u8]) -> Vec<Applied> {
        assert_eq!(index, self.index + 1, "entries are applied in order, without gaps");
        assert!(term >= self.term, "terms never go back along the log");
        let mut entry = Entry { index, term, ..Entry::default() };
        self.index = index;
        if term > self.term {
            self.term = term;
            close_rounds(self, &mut entry, |_, _| true);
            self.switchovers.mark_change_of_leader(self.time, self.wall, term);
        }
        if data.is_empty() {
            return entry.applied;
        }
        self.audit.chain(index, term, data);
        match Envelope::decode(data) {
            Ok((envelope, unknown)) => apply_envelope(self, &mut entry, envelope, unknown),
            Err(error) => {
                let reason = RefusalReason::Unknown(error.to_string().into());
                entry.refuse(Refused::Entry, reason);
            }
        }
        self.routing.raise_serials(&entry.routed, self.settings.config().as_deref(), index);
        prune_history(self);
        entry.applied
    }
}

fn apply_envelope(
    ledger: &mut Ledger,
    entry: &mut Entry,
    envelope: Envelope,
    unknown: Vec<(usize, JsonError)>,
) {
    let ruleset = ledger.ruleset();
    let jump_ms = ledger.jump_ms(envelope.at, envelope.wall);
    ledger.time = ledger.time.max(envelope.at);
    ledger.wall = ledger.wall.max(envelope.wall);
    ledger.wall.0 = ledger.applying_node.wall_clock(ledger.wall.0);
    end_rewinds(ledger, entry, jump_ms);
    let now = ledger.time;
    let allowance = allowance(ledger, &envelope);
    let more = ledger.time_for_many() + allowance;
    close_rounds(ledger, entry, |_, round| round.until + more <= now);
    fire_due_timers(ledger, entry, allowance);
    for (_, error) in unknown {
        entry.refuse(Refused::Command, RefusalReason::Unknown(error.to_string().into()));
    }
    for command in envelope.commands {
        apply_command(ledger, entry, command);
    }
    forget_faults(ledger, entry);
    note_verdicts(ledger, entry, ruleset);
    follow_wakings(ledger, entry);
    if !ledger.drills().live.is_empty() {
        follow_drills(ledger, entry);
    }
    follow_leaders(ledger, entry);
    follow_evacuation(ledger, entry);
    if !ledger.shifts().live.is_empty() {
        follow_shifts(ledger, entry);
        // A group whose shift has just rolled back may thereby have left the evacuated plane.
        follow_evacuation(ledger, entry);
    }
    follow_site_drill(ledger, entry);
    follow_splits(ledger, entry);
    look_at_planes(ledger, entry);
    update_failover_alarms(ledger, entry);
}

/// Returns the further time that the leader asks for, because the controllers are slow.
fn allowance(ledger: &Ledger, envelope: &Envelope) -> Duration {
    match envelope.commands.last() {
        Some(Command::Slow { allowance_ms }) if ledger.has(Ruleset::V14) => {
            Duration::from_millis(*allowance_ms).min(limits::ALLOWANCE_MAX)
        }
        _ => Duration::ZERO,
    }
}

/// Handles the timers that have expired.
fn fire_due_timers(ledger: &mut Ledger, entry: &mut Entry, allowance: Duration) {
    if ledger.next_timer.is_none_or(|timer| timer > ledger.time) {
        return;
    }
    expire_asks(ledger, entry, allowance);
    expire_user_errors(ledger, entry);
    thaw_the_expired(ledger, entry);
    expire_wakings(ledger, entry);
    start_due_failbacks(ledger, entry);
    expire_drains(ledger, entry);
    expire_orders(ledger, entry);
    ledger.set_timers();
}

fn prune_history(ledger: &mut Ledger) {
    ledger.votes.forget_old();
    ledger.switchovers.forget_old(ledger.groups.all());
    let oldest = LedgerTime(ledger.time.0.saturating_sub(whole_ms(limits::OUTCOMES_KEPT_FOR)));
    if ledger.settled.is_due(oldest) {
        Arc::make_mut(&mut ledger.settled).forget(oldest);
    }
}
