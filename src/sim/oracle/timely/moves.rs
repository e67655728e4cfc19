//! The moves that Biplane owes, by `docs/guides/failover-policy.md` and the guides beside it.

use std::time::Duration;

use biplane_kernel::ledger::{AlarmKind, AskState, Evidence, FAILBACK, Mode, SPLIT, limits};
use biplane_kernel::policy::Demand;
use biplane_kernel::switchover::{Hook, Kind, Step, Switchover};
use biplane_model::Verdict;

use super::{Duties, Subject};
use crate::action::Outsider;
use crate::cluster::PLANES;
use crate::oracle::review::{has_interrupted, is_for_errors, is_move, time_of};
use crate::queue::{Micros, SECOND};
use crate::troubles::Trouble;
use crate::workload::{ALL, GROUP};

/// The time for gateways to prove that a plane fails a third of its users, and for the decision.
const ERRORS_PROVEN: Duration = Duration::from_secs(30);

/// The time for which an experiment remembers that the other plane has failed its samples.
const SAMPLES_KEPT: Micros = 40 * SECOND;

/// The least time after a failed waking until the next one.
const WAKE_AGAIN: Duration = Duration::from_secs(30);

impl Subject<'_> {
    pub(super) fn owed_moves(&self, duties: &mut Duties) {
        for source in (0..2).filter(|it| self.has_users(*it) && self.is_dead(*it)) {
            self.away_from_dead_plane(source, duties);
        }
        if self.is_healthy(0) && self.is_healthy(1) {
            self.failback(duties);
            self.return_of_split(duties);
            self.away_from_errors(duties);
            self.take_back(duties);
        }
        self.service(duties);
    }

    fn away_from_dead_plane(&self, source: usize, duties: &mut Duties) {
        let (name, target, from) = (self.name, 1 - source, PLANES[source]);
        if self.ledger.sum(name, source, Evidence::Reports).unproven.is_some() {
            return;
        }
        if source != self.active && !self.ledger.is_split(name) {
            if self.is_healthy(target) && !self.troubles.has(Trouble::Users(target)) {
                duties.add(
                    self.time_to_decide(),
                    format!("a shift keeps users of {name} on {from}, which is dead"),
                );
            }
            return;
        }
        self.waking(target, duties);
        if self.is_barred(target) || !self.is_healthy(target) {
            return;
        }
        let ask = self.state.ask.and_then(|id| self.ledger.asks().get(&id));
        let is_approved = ask.is_some_and(|it| matches!(it.state, AskState::Approved { .. }));
        if self.may_fail_over() || is_approved {
            duties.add(
                self.time_to_move(),
                format!(
                    "users of {name} stay on {from}, which is dead, although nothing holds them"
                ),
            );
        } else if self.mode() == Some(Mode::Ask) && ask.is_none() {
            duties.add(
                self.time_to_move(),
                format!("{from} is dead, and no one is asked to move {name}"),
            );
        }
    }

    /// A standby is woken even if a cooldown, the budget or a rule holds the failover.
    fn waking(&self, target: usize, duties: &mut Duties) {
        let mode = self.settings.policy.mode;
        if self.settings.hooks.wake.is_some()
            && (mode == Mode::Ask || (mode == Mode::Auto && self.state.frozen.is_none()))
            && self.is_dead(target)
            && !self.is_excluded(target)
            && !self.is_switching()
            && self.ledger.waking(self.name).is_none()
        {
            let last = self.state.wakings.as_ref().and_then(|it| it.last.get(PLANES[target]));
            let has_failed = last.is_some_and(|it| it.for_outage && it.failure.is_some());
            let wait = if has_failed { WAKE_AGAIN } else { Duration::ZERO };
            let what = format!("the plane of {} is dead, and its standby is not woken", self.name);
            duties.add_after(wait, 2 * wait + self.time_to_decide(), what);
        }
    }

    /// Returns the mode in effect, or `None` while the drill requirement may or may not be met.
    pub(super) fn mode(&self) -> Option<Mode> {
        let policy = &self.settings.policy;
        let Some(period) = policy.license.filter(|_| policy.mode == Mode::Auto) else {
            return Some(policy.mode);
        };
        let drills = self.ledger.drills().kept.values().filter(|it| it.group == *self.name);
        let passed =
            drills.filter(|it| it.verdict == Some(Verdict::Succeeded) && it.away.is_some());
        let is_met = passed.into_iter().any(|it| self.now < it.began.at + period);
        match self.state.drilled {
            _ if is_met && self.ledger.licensed(self.name) => Some(Mode::Auto),
            None => Some(Mode::Ask),
            Some(_) => None,
        }
    }

    /// Returns whether the mode, the freeze, the cooldown and the budget surely allow a failover.
    fn may_fail_over(&self) -> bool {
        let policy = &self.settings.policy;
        let is_failover = |it: &Switchover| it.kind == Kind::Automatic && !is_for_errors(it);
        let is_recent = |it: &Switchover, span: Duration| {
            it.steps.last().is_some_and(|step| self.now < step.at + span)
        };
        // An operator's switchover ends the cooldown.
        let is_by_operator = |it: &Switchover| {
            !it.kind.by_ballots()
                && it.by != FAILBACK
                && it.shift.is_none()
                && is_move(self.ledger, it)
        };
        let mut since_operator = self.switchovers().take_while(|it| !is_by_operator(it));
        let cools_down = since_operator
            .any(|it| is_failover(it) && it.state.ended() && is_recent(it, policy.dwell));
        // A restore begins one too.
        let restored = self.state.changed_at.filter(|_| self.ledger.generation() > 1);
        let cools_down = cools_down || restored.is_some_and(|at| self.now < at + policy.dwell);
        let is_spent = policy.budget.is_some_and(|budget| {
            let counts = |it: &&Switchover| {
                is_failover(it)
                    && it.drill.is_none()
                    && (it.origin.is_none() || time_of(it, Step::Routed).is_some())
                    && is_recent(it, budget.window)
            };
            self.switchovers().filter(counts).count() as u64 >= budget.switches.into()
        });
        let was_renamed = !self.state.former_names.is_empty();
        self.mode() == Some(Mode::Auto)
            && self.state.frozen.is_none()
            && !cools_down
            && !is_spent
            && !was_renamed
    }

    /// Returns whether anything but its health may keep the group from `target`, even with approval.
    pub(super) fn is_barred(&self, target: usize) -> bool {
        let (ledger, name) = (self.ledger, self.name);
        let rules = ledger.config().into_iter().flat_map(|it| it.rules.values());
        let yields = rules
            .into_iter()
            .any(|it| matches!(&it.demand, Demand::AtMost { yields, .. } if yields.contains(name)));
        let is_sick = |plane| {
            self.troubles.has(Trouble::Dead(plane)) || self.troubles.has(Trouble::Sick(plane))
        };
        let fails_users = self.troubles.any(|it| {
            it.plane() == Some(target) && matches!(it, Trouble::Users(_) | Trouble::GatewayPath(..))
        });
        // Controllers that catch up apply several changes of health before they publish one.
        let may_flap = self.failures.may_flap(ledger, name, target, self.now)
            || (self.troubles.any_since(0, Trouble::hinders_decisions)
                && self.has_alarm(&[AlarmKind::Unstable]));
        self.is_excluded(target)
            || self.troubles.has(Trouble::DnsPath(target))
            || yields
            || (!self.settings.shared.is_empty() && is_sick(0) && is_sick(1))
            || (may_flap && !self.review.planes.bad(name, 1 - target).all(|(_, is_bad)| is_bad))
            || (fails_users && self.settings.policy.max_errors.is_some())
            || self.troubles.any(|it| matches!(it, Trouble::Hook(Hook::Replication | Hook::Wake)))
            || self.settings.follows.is_some()
            || self.may_lack_data()
            || self.cannot_start_on(target)
    }

    /// Returns whether an exclusive group may have to wait for an agent, for data or for a person.
    pub(super) fn cannot_start_on(&self, target: usize) -> bool {
        let Some(lease) = self.ledger.tenure(self.name) else { return false };

        self.troubles.any(|it| it.hinders_start_on(target))
            || (lease.keeps() && lease.active().is_none())
            || lease.awaits_certificate()
            || (lease.active().is_none() && self.may_lack_data())
    }

    fn may_lack_data(&self) -> bool {
        self.settings.database.is_some() && self.book.protection.is_doubtful(self.troubles)
    }

    /// Returns whether an operation, a freeze, a rule or a fault may put off a move without urgency.
    fn is_occupied(&self) -> bool {
        let (ledger, name) = (self.ledger, self.name);
        let is_harmless = |it| matches!(it, Trouble::ControllerDown(_) | Trouble::Receiver);
        self.is_switching()
            || ledger.drills().live.contains_key(name)
            || ledger.shifts().live.contains_key(name)
            || ledger.site_drill().is_some()
            || self.state.frozen.is_some()
            || ledger.config().is_some_and(|it| !it.rules.is_empty())
            || self.troubles.any(|it| !is_harmless(it))
            || self.is_barred(1 - self.active)
    }

    /// Returns whether a failover could surely bring the group back to where it is now.
    fn has_way_out(&self) -> bool {
        self.may_fail_over()
            && !self.failures.may_flap(self.ledger, self.name, self.active, self.now)
    }

    /// Returns the failover that has put the group where it is, unless a restore came after it.
    fn last_failover(&self) -> Option<&Switchover> {
        let last = self.switchovers().find(|it| is_move(self.ledger, it))?;
        let is_current =
            last.to == self.route.plane && last.base.generation == self.ledger.generation();
        (is_current && last.kind.by_ballots() && !is_for_errors(last)).then_some(last)
    }

    fn failback(&self, duties: &mut Duties) {
        let Some(after) = self.settings.policy.failback else { return };
        let is_away = self.route.plane != self.settings.home && self.settings.split.is_empty();
        // Few groups fail back at a time.
        let is_its_turn =
            || self.ledger.switchovers().values().all(|it| it.by != FAILBACK || it.state.ended());
        if is_away
            && self.name.as_str() == GROUP
            && let Some(failover) = self.last_failover()
            && self.mode() == Some(Mode::Auto)
            && !self.is_occupied()
            && is_its_turn()
            && self.has_way_out()
            && !self
                .switchovers()
                .take_while(|it| it.id != failover.id)
                .any(|it| it.is_failback() && has_interrupted(it))
        {
            let what = format!(
                "{} is healthy, and {} does not fail back after {}",
                failover.from, self.name, failover.id
            );
            duties.add_after(after, limits::FAILBACK_LOOK + self.time_to_decide(), what);
        }
    }

    /// Only the first return of a split is owed at a known time, because setbacks double the wait.
    fn return_of_split(&self, duties: &mut Duties) {
        let after = self.settings.policy.failback.filter(|_| !self.settings.split.is_empty());
        let Some(after) = after.filter(|_| self.route.share == 0) else { return };
        let has_shifted =
            self.ledger.shifts().kept.values().any(|it| it.by == SPLIT || !it.rungs.is_empty());
        let was_split = self.ledger.config_version() == 1
            && self.switchovers().all(|it| {
                it.kind.by_ballots() || it.drill.is_some() || time_of(it, Step::Routed).is_none()
            });
        if was_split
            && !has_shifted
            && self.last_failover().is_some()
            && self.has_way_out()
            && !self.is_occupied()
        {
            duties.add_after(
                after,
                limits::FAILBACK_LOOK + self.time_to_decide(),
                format!("both planes are healthy, and the split of {} does not return", self.name),
            );
        }
    }

    /// Only a first trial is owed, because a setback may forbid the next one.
    fn away_from_errors(&self, duties: &mut Duties) {
        let Some(level) = self.book.service.last().filter(|_| self.name.as_str() == GROUP) else {
            return;
        };
        let (here, there) = (level.of(self.active), level.of(1 - self.active));
        let is_free = self.state.trial.is_none()
            && self.state.ask.is_none()
            && self.route.share == 0
            && !self.ledger.drills().live.contains_key(self.name)
            && !self.troubles.any(|it| it != Trouble::Users(self.active))
            && !self.troubles.any_since(self.review.at.saturating_sub(SAMPLES_KEPT), |it| {
                it.plane() == Some(1 - self.active)
            });
        if self.settings.policy.max_errors.is_some_and(|it| it <= 10)
            && here.failing_safe >= ALL / 3
            && there.failing == 0
            && self.review.planes.partial.is_plain(self.active)
            && is_free
            && self.may_fail_over()
            && !self.is_barred(1 - self.active)
        {
            duties.add(
                ERRORS_PROVEN,
                format!(
                    "{} fails a third of the users, and the other plane is not tried",
                    self.route.plane
                ),
            );
        }
    }

    /// Users who are far worse off after a trial are taken back. Writes show it, as no retry saves them.
    fn take_back(&self, duties: &mut Duties) {
        let trial = self.state.trial.as_ref().filter(|it| it.setback.is_none());
        let Some((trial, level)) = trial.zip(self.book.service.last()) else { return };
        let last = self.switchovers().find(|it| time_of(it, Step::Routed).is_some());
        let is_watched = last.is_some_and(|it| {
            Some(it.id) == trial.switchover && it.epoch == Some(self.route.epoch)
        });
        let here = level.of(self.active);
        if is_watched
            && self.now < trial.began.at + Duration::from_secs(240)
            && (here.failing, here.failing_writes) == (ALL, ALL)
            && 4 * trial.plane_before.failed < trial.plane_before.requests
            && level.of(1 - self.active).failing < ALL / 4
            && self.settings.split.is_empty()
            && self.settings.policy.mode != Mode::Observe
            && self.state.frozen.is_none()
            && !self.is_excluded(1 - self.active)
            && self.ledger.config().is_some_and(|it| it.rules.is_empty())
            && self.ledger.drills().live.is_empty()
            && !self.troubles.any(|it| !matches!(it, Trouble::Users(_)))
        {
            let what = format!("all users fail on {}, and are not taken back", trial.to);
            duties.add(ERRORS_PROVEN, what);
        }
    }

    /// Gateways follow the route, and an exclusive group runs on the plane that has its lease.
    fn service(&self, duties: &mut Duties) {
        let (name, epoch) = (self.name, self.route.epoch);
        let running = self.review.gateways.iter().filter(|it| it.up);
        let mut behind = running.filter(|it| it.epochs().get(name).is_some_and(|it| *it < epoch));
        if let Some(gateway) =
            behind.next().filter(|_| !self.troubles.has(Trouble::Outside(Outsider::Gateway)))
        {
            duties.add(
                self.time_to_decide(),
                format!("the gateway {} does not follow {name} to {epoch}", gateway.name()),
            );
        }
        let leased = self.ledger.tenure(name).and_then(|it| it.active());
        if leased.is_some_and(|(plane, _)| *plane == self.route.plane)
            && !self.review.writers.acts(name, self.active)
            && !self.cannot_start_on(self.active)
            && (self.settings.database.is_none() || !self.cannot_start_on(1 - self.active))
        {
            duties.add(
                2 * self.time_to_move(),
                format!("{name} has its lease of {epoch}, and does not run"),
            );
        }
    }
}
