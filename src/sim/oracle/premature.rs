//! Oracle for the early side of documented waits: Biplane does not act before a wait is over, or
//! while the policy forbids it. The oracles `bounded`, `drills`, `shifts` and `waits` do the same for
//! cooldowns and budgets, the stay of a drill, the steps of a shift, and leases.

mod conditions;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::controller::View;
use biplane_kernel::health;
use biplane_kernel::lease::{GroupLease, RegistrationState};
use biplane_kernel::ledger::{
    Command, Evidence, FAILBACK, Group, Ledger, Mode, SPLIT, SetbackKind, ShiftControl,
    is_take_back,
};
use biplane_kernel::shift::{self, Shift};
use biplane_kernel::switchover::{State, Step, Switchover};
use biplane_model::{Epoch, GroupName, LedgerTime, ShiftId, Verdict};

use super::review::{Failures, is_move, switchovers_of, time_of};
use super::{Book, Committed, Finding, Oracle};
use crate::queue::Micros;

/// Ledger time counts whole milliseconds, and a step is logged a little after its timer began.
const ROUNDING: Duration = Duration::from_millis(5);

#[derive(Clone, Debug, Default)]
pub(super) struct Premature {
    before: Arc<Ledger>,
    /// For each group and plane, a time until which the log showed it as unhealthy.
    unhealthy_until: BTreeMap<(GroupName, usize), LedgerTime>,
    failures: Failures,
    /// The shifts that an operator has aborted before they had turned back.
    aborted: BTreeSet<ShiftId>,
    /// The log index at which an operator last skipped the step of a shift.
    skipped_at: u64,
    /// The log index at which an operator last excluded or included a plane.
    drained_at: u64,
    /// For each group, the last lease under which a gateway served it while its plane had no agent.
    served_without_agent: BTreeMap<GroupName, Epoch>,
}

/// Two successive states of one group under one configuration. A fact of both also held in between.
#[derive(Clone, Copy)]
struct Change<'a> {
    before: &'a Ledger,
    now: &'a Ledger,
    group: &'a GroupName,
    settings: &'a Group,
    /// Whether an operator has asked for the next step of a shift, which overrides a freeze.
    is_skipped: bool,
    /// Whether an operator has excluded or included a plane.
    has_drain: bool,
    /// The last lease under which a gateway served the group while its plane had no agent.
    served_without_agent: Option<Epoch>,
}

impl Change<'_> {
    fn always(self, is: impl Fn(&Ledger) -> bool) -> bool {
        is(self.before) && is(self.now)
    }

    fn is_frozen(self) -> bool {
        self.always(|it| it.groups().get(self.group).is_some_and(|it| it.frozen.is_some()))
    }

    /// Returns why Biplane may start nothing for the group by itself.
    fn against_automation(self) -> Option<&'static str> {
        if self.is_frozen() {
            return Some("the group is frozen");
        }
        (self.settings.policy.mode == Mode::Observe).then_some("the group is only observed")
    }
}

impl Premature {
    fn is_healthy_for(&self, change: Change<'_>, plane: usize, span: Duration) -> bool {
        let until = self.unhealthy_until.get(&(change.group.clone(), plane));
        until.is_none_or(|until| *until + span <= change.now.time())
    }

    /// Returns why a switchover may not have begun yet.
    fn against_switchover(&self, change: Change<'_>, new: &Switchover) -> Option<&'static str> {
        let Change { before, now, group, settings, .. } = change;
        let target = now.config()?.plane_index(&new.to)?;
        let is_failback = new.by == FAILBACK && !is_take_back(new);
        // A failback prefers a flapping plane to one that fails.
        let is_optional = is_failback
            && change.always(|it| !it.sum(group, 1 - target, Evidence::Reports).fails());
        // So does a failover from a plane that serves nobody.
        let is_desperate =
            super::bounded::was_dead(now.config()?, new) || now.dead_way_in(group).is_some();
        if (is_optional || (new.kind.by_ballots() && !is_desperate))
            && self.failures.surely_flaps(now, group, target, now.time())
        {
            return Some("its target has reached the flap limit");
        }
        if !is_failback {
            return change.against_automation().filter(|_| is_take_back(new));
        }
        if settings.policy.mode != Mode::Auto {
            return Some("only the mode `auto` has a failback");
        }
        // A plane that sleeps counts as healthy.
        if settings.hooks.wake.is_none()
            && !self.is_healthy_for(change, target, settings.policy.failback?)
        {
            return Some("its target has not been healthy for long enough");
        }
        if switchovers_of(before, group).next().is_some_and(|last| {
            last.state == State::Paused
                && now.switchovers().get(&last.id).is_some_and(|it| it.state == State::Overtaken)
                && switchovers_of(now, group).nth(1).is_some_and(|it| it.id == last.id)
        }) {
            return Some("an operator has paused a switchover");
        }
        change.against_automation()
    }

    /// Returns why a split may not have begun to return yet.
    fn against_return(&self, change: Change<'_>, new: &Shift) -> Option<&'static str> {
        let Change { now, group, settings, .. } = change;
        let earlier = now.shifts().kept.range(..new.id).rev().map(|(_, it)| it);
        if let Some(last) = earlier.filter(|it| it.group == *group).find(|it| !it.rungs.is_empty())
            && self.aborted.contains(&last.id)
            && last.by == SPLIT
            && last.verdict == Some(Verdict::Interrupted)
            && switchovers_of(now, group).all(|it| it.id.index < last.id.index)
        {
            return Some("an operator has aborted its last return");
        }
        // After a drill, there is no recovery to wait for.
        let mut routed = switchovers_of(now, group).filter(|it| it.epoch.is_some());
        let last = routed.next().filter(|it| is_move(now, it) && now.drills().kept.is_empty())?;
        let since =
            now.shifts().kept.range(..new.id).rev().take_while(|(id, _)| id.index > last.id.index);
        let failed =
            since.take_while(|(_, it)| it.by == SPLIT && it.verdict == Some(Verdict::Failed));
        let wait = settings.policy.failback? * (1 << failed.count().min(6));
        if !(0..2).all(|plane| self.is_healthy_for(change, plane, wait)) {
            return Some("both planes have not been healthy for long enough");
        }
        change.against_automation()
    }

    fn judge(&self, change: Change<'_>) -> Finding {
        let Change { before, now, group, settings, .. } = change;
        if let Some(last) = switchovers_of(now, group).next() {
            let is_new = last.id.index > before.index();
            if let Some(why) = is_new.then(|| self.against_switchover(change, last)).flatten() {
                return Err(format!(
                    "{} by {} moves {group} to {}, although {why}",
                    last.id, last.by, last.to
                ));
            }
            let was_stuck =
                before.switchovers().get(&last.id).is_some_and(|it| it.state == State::Stuck);
            if !was_stuck && gave_up_early(change, last) == Some(true) {
                return Err(format!("{} is stuck before its step has had its time", last.id));
            }
        }
        if let Some(shift) = now.shifts().running_for(group) {
            let is_new = shift.id.index > before.index() && shift.by == SPLIT;
            if let Some(why) = is_new.then(|| self.against_return(change, shift)).flatten() {
                return Err(format!(
                    "{} brings back the split of {group}, although {why}",
                    shift.id
                ));
            }
            if let [.., first, second, third] = &shift.rungs[..]
                && first.share > second.share
                && second.share > third.share
                && third.since.at < second.since.at + shift::limits::BACK_PACE
            {
                return Err(format!(
                    "{} sends users back before the old plane has warmed up",
                    shift.id
                ));
            }
        }
        let waking = now.waking(group).zip(settings.hooks.wake.as_ref());
        if waking.is_some_and(|(it, wake)| {
            it.index > before.index()
                && !(before.time() + wake.within..=now.time() + wake.within).contains(&it.until)
        }) {
            return Err(format!("the waking of {group} does not get the time of `within`"));
        }
        let mut new =
            now.asks().values().filter(|it| it.id.index > before.index() && it.group == *group);
        let expires = settings.policy.ask_expires;
        match new.find(|it| !(before.time() + expires..=now.time() + expires).contains(&it.until)) {
            Some(ask) => Err(format!("{} does not get the time of `ask_expires`", ask.id)),
            None => Ok(()),
        }
    }
}

/// Finds a trial that follows a setback, within its pause.
fn repeated_trial(Change { before, now, group, .. }: Change<'_>) -> Option<String> {
    let (last, setback) = before.standing_setback(group)?;
    let new = now.groups().get(group)?.trial.as_ref().filter(|it| it.began != last.began)?;
    let is_early = new.began.at < setback.at.at + Duration::from_secs(60 << last.repeats.min(4));
    let is_repeated = (&new.to, new.errors.is_some(), last.errors.is_some())
        == (&last.to, true, true)
        && !matches!(setback.kind, SetbackKind::Recovered | SetbackKind::Unmeasured)
        && is_early
        && now.index() == before.index() + 1;
    is_repeated.then(|| format!("the trial of {} is repeated too early", new.to))
}

/// Returns the epoch of the lease, if its plane has live holders that act under it, and all its live holders are gateways.
fn served_without_agent(lease: &GroupLease) -> Option<Epoch> {
    let (plane, epoch) = lease.active()?;
    let mut live = lease
        .seats()
        .iter()
        .filter(|(holder, it)| holder.plane == *plane && it.standing == RegistrationState::Live {});
    (live.clone().all(|(_, it)| it.gateway) && live.any(|(_, it)| it.acts == Some(epoch)))
        .then_some(epoch)
}

/// Returns whether a switchover is stuck before its target's start or its verification has timed out.
fn gave_up_early(change: Change<'_>, switchover: &Switchover) -> Option<bool> {
    let (step, limit) = match switchover.stuck_in? {
        State::Activating => (Step::Fenced, change.settings.exclusive?.start),
        State::Verifying if change.now.config_version() == 1 => {
            (Step::Routed, change.now.config()?.timing.verify_timeout)
        }
        _ => return None,
    };
    Some(time_of(switchover, Step::Stuck)? + ROUNDING < time_of(switchover, step)? + limit)
}

impl Oracle for Premature {
    fn name(&self) -> &'static str {
        "premature"
    }

    fn committed(&mut self, _book: &Book, entry: &Committed) -> Finding {
        for command in entry.envelope.iter().flat_map(|envelope| &envelope.commands) {
            if matches!(command, Command::Steer(it) if it.what == ShiftControl::Skip) {
                self.skipped_at = entry.index;
            } else if matches!(command, Command::Drain { .. }) {
                self.drained_at = entry.index;
            } else if let Command::Steer(steer) = command
                && steer.what == ShiftControl::Abort
                && entry.index == self.before.index() + 1
                && let Some(shift) = self.before.shifts().kept.get(&steer.shift)
                && matches!(shift.state, shift::State::Comparing | shift::State::Paused)
            {
                self.aborted.insert(shift.id);
            }
        }
        Ok(())
    }

    fn published(&mut self, book: &Book, _at: Micros, _node: usize, view: &View) -> Finding {
        let now = view.ledger.as_ref();
        let Some(config) = now.config().filter(|_| now.index() > self.before.index()) else {
            return Ok(());
        };
        let before = &*std::mem::replace(&mut self.before, Arc::clone(&view.ledger));
        let next = book.committed(before.index() + 1).and_then(|it| it.envelope.as_ref());
        let unchanged_until = next.map_or_else(|| before.time(), |it| it.at);
        let is_comparable = before.config_version() == now.config_version();
        for (group, settings) in config.groups.iter().filter(|_| is_comparable) {
            for plane in (0..2).filter(|_| settings.policy.failback.is_some()) {
                // Restarted controllers have no data for a moment, which is no failure.
                let sum = before.sum(group, plane, Evidence::Reports);
                if sum.fails() || matches!(sum.first_not_up, Some((_, health::Verdict::Degraded))) {
                    self.unhealthy_until.insert((group.clone(), plane), unchanged_until);
                }
            }
            let change = Change {
                before,
                now,
                group,
                settings,
                is_skipped: self.skipped_at > before.index(),
                has_drain: self.drained_at > before.index(),
                served_without_agent: self.served_without_agent.get(group).copied(),
            };
            self.judge(change)?;
            change.broken_condition().or_else(|| repeated_trial(change)).map_or(Ok(()), Err)?;
        }
        for (group, lease) in now.tenures() {
            if let Some(epoch) = served_without_agent(lease) {
                self.served_without_agent.insert(group.clone(), epoch);
            }
        }
        self.failures.note(before, now);
        Ok(())
    }
}
