//! The conditions that the guides put on each step of an operation. Each function returns the first
//! one that a new step has broken.

use biplane_kernel::drill::{self, SiteDrillState};
use biplane_kernel::lease::RegistrationState;
use biplane_kernel::ledger::{
    AlarmKind, AskState, Evidence, FAILBACK, Ledger, Mode, SPLIT, is_take_back,
};
use biplane_kernel::shift;
use biplane_kernel::switchover::{Kind, Step, Switchover};
use biplane_model::{PlaneName, Verdict, whole_ms};

use super::Change;
use crate::oracle::review::{is_for_errors, is_move, is_practice, switchovers_of, time_of};

/// Returns the description of the first condition that is marked as broken.
fn first_broken<const N: usize>(conditions: [(bool, &'static str); N]) -> Option<&'static str> {
    conditions.into_iter().find_map(|(is_broken, what)| is_broken.then_some(what))
}

impl Change<'_> {
    pub(super) fn broken_condition(self) -> Option<String> {
        let last = switchovers_of(self.now, self.group).next();
        let of_switchover = last.and_then(|it| {
            let what = self.of_new_switchover(it).or_else(|| self.of_handover(it))?;
            Some(format!("{} {what}", it.id))
        });
        let others = [
            Self::of_shift,
            Self::of_ended_shift,
            Self::of_request,
            Self::of_waking,
            Self::of_evacuation,
            Self::of_drill,
            Self::of_site_drill,
        ];
        of_switchover.or_else(|| others.into_iter().find_map(|broken| broken(self)))
    }

    fn is_excluded(self, plane: &PlaneName) -> bool {
        !self.has_drain && self.always(|it| it.drained().contains_key(plane))
    }

    fn is_healthy(self, plane: &PlaneName) -> bool {
        let index = self.now.config().and_then(|it| it.plane_index(plane)).unwrap_or(0);
        self.always(|it| it.sum(self.group, index, Evidence::Reports).good())
    }

    fn has_users(self, ledger: &Ledger, plane: &PlaneName) -> bool {
        ledger.routes().get(self.group).is_some_and(|it| it.percent_on(plane) > 0)
    }

    fn is_shared_dependency_down(self) -> bool {
        !self.settings.shared.is_empty()
            && self.always(|it| {
                it.facts(self.group, Evidence::Reports).is_some_and(|it| it.shared_down.is_some())
            })
    }

    fn of_new_switchover(self, new: &Switchover) -> Option<&'static str> {
        let Self { before, now, group, settings, .. } = self;
        if new.id.index <= before.index() {
            return None;
        }
        let is_failback = new.by == FAILBACK && !is_take_back(new);
        let last_move = switchovers_of(before, group).find(|it| is_move(before, it));
        let approval = AskState::Switched { switchover: new.id };
        let proposal = now.asks().values().find(|it| it.state == approval && it.proposes.is_some());
        let is_void = proposal.is_some_and(|ask| {
            ask.base != new.base || ask.proposes.iter().any(|it| it.config != now.config_version())
        });
        let runs = self.always(|it| {
            let lease = it.tenure(group).filter(|it| it.active() == Some((&new.from, new.base)));
            lease.is_some_and(|it| it.acting(&new.from, new.base).1 > 0)
        });
        let is_by_one_person = !new.kind.by_ballots()
            && new.by != FAILBACK
            && proposal.is_none()
            && !is_practice(now, new);
        let evacuation = new.evacuation.and_then(|id| before.evacuations().get(&id));
        let is_silent = (new.kind == Kind::Automatic || new.by == FAILBACK)
            && new.drill.is_none()
            && !new.state.ended()
            && now.alarms_kept().open.values().all(|it| it.condition.kind != AlarmKind::Failover);
        let is_site_drill = new.drill.is_none() && is_practice(now, new) && !settings.two_persons;
        first_broken([
            (new.kind != Kind::Forced && self.is_excluded(&new.to), "goes to an excluded plane"),
            (
                (new.kind == Kind::Automatic || is_site_drill) && self.is_frozen(),
                "moves a frozen group",
            ),
            (
                new.kind.by_ballots() && self.is_shared_dependency_down(),
                "begins while a shared dependency is down",
            ),
            (
                is_failback && last_move.is_some_and(is_for_errors),
                "fails back to a plane that was left for its errors",
            ),
            (is_silent, "begins without the alarm `failover`"),
            (is_void, "follows a proposal that is void"),
            (
                settings.two_persons && is_by_one_person && runs && self.is_healthy(&new.from),
                "stops a healthy service without a second person",
            ),
            (
                evacuation.is_some_and(|it| it.aborted.is_some() && it.plane == new.from),
                "belongs to an evacuation that was aborted",
            ),
        ])
    }

    fn of_handover(self, last: &Switchover) -> Option<&'static str> {
        let (group, to) = (self.group, &last.to);
        let (was, lease) = self.before.switchovers().get(&last.id).zip(self.now.tenure(group))?;
        let takes = |step| time_of(was, step).is_none() && time_of(last, step).is_some();
        let awaits_agent = |ledger: &Ledger| {
            let seats = ledger.tenure(group).into_iter().flat_map(|it| it.seats());
            // An agent may start the service, and then lose its registration to a twin.
            let mut agents = seats.filter(|(holder, it)| holder.plane == *to && !it.gateway);
            agents.clone().any(|(_, it)| it.standing == RegistrationState::Live {})
                && agents.all(|(_, it)| it.acts != last.epoch)
        };
        // The leader may have proposed the route then, before an agent's registration was applied.
        let was_served = self.served_without_agent.is_some_and(|it| Some(it) == last.epoch);
        let is_too_far_behind = |ledger: &Ledger| {
            let lag = ledger.groups().get(group).and_then(|it| it.lag.as_ref());
            let limit = self.settings.hooks.replication.as_ref().map(|it| it.max_lag + it.within);
            lag.zip(limit).is_some_and(|(it, limit)| it.plane == *to && it.lag_ms > whole_ms(limit))
        };
        let stops_source = takes(Step::Fencing)
            && self.before.tenure(group)?.active().is_some_and(|(on, _)| on != to);
        first_broken([
            (
                takes(Step::Routed)
                    && last.skipped == was.skipped
                    && !was_served
                    && self.always(awaits_agent),
                "moves the users before an agent has started the service",
            ),
            (
                takes(Step::Undoing)
                    && time_of(was, Step::Routed).is_some()
                    && lease.began() < last.id.index,
                "is rolled back after its target has started",
            ),
            (
                stops_source
                    && last.handover.accepted_loss.is_none()
                    && self.always(is_too_far_behind),
                "stops the service for a target that cannot catch up in time",
            ),
        ])
    }

    fn of_shift(self) -> Option<String> {
        let Self { before, now, group, settings, .. } = self;
        let shift = now.shifts().running_for(group)?;
        let was = before.shifts().kept.get(&shift.id);
        let is_switching = |it: &shift::Shift| it.state == shift::State::Switching;
        let advances = !self.is_skipped
            && was.is_none_or(|was| {
                was.share() < shift.share() || (is_switching(shift) && !is_switching(was))
            });
        let is_return = was.is_none() && shift.by == SPLIT;
        let is_spent = |ledger: &Ledger| {
            let facts = ledger.facts(group, Evidence::Reports);
            facts.is_some_and(|it| it.mode() == Mode::Auto && it.budget_left_ms() > 0)
        };
        let is_in_drill = |it: &Ledger| it.drills().live.contains_key(group);
        let what = first_broken([
            (advances && self.is_frozen(), "moves more users of a frozen group"),
            (advances && self.is_excluded(&shift.to), "moves more users to an excluded plane"),
            (advances && was.is_some_and(|it| it.turned.is_some()), "advances in its rollback"),
            (
                was.is_none()
                    && (settings.two_persons
                        || settings.exclusive.is_some()
                        || settings.hooks.before.is_some()),
                "moves a group that cannot shift",
            ),
            (
                was.is_none() && shift.relief.is_none() && self.always(is_in_drill),
                "begins during a drill",
            ),
            (
                advances
                    && shift.relief == Some(shift::Relief::Automatic)
                    && settings.policy.mode != Mode::Auto,
                "advances by itself, although the mode is not `auto`",
            ),
            (is_return && self.always(is_spent), "brings back a split that could not fail over"),
        ])?;
        Some(format!("{} {what}", shift.id))
    }

    /// A shift that began at a split, and that no switchover has ended, goes back to that split.
    fn of_ended_shift(self) -> Option<String> {
        let Self { before, now, group, .. } = self;
        let shift = now.shifts().kept.get(&before.shifts().running_for(group)?.id)?;
        let is_lost = shift.verdict? != Verdict::Succeeded
            && now.shifts().running_for(group).is_none()
            && switchovers_of(now, group).all(|it| it.id.index < shift.id.index)
            && now.routes().get(group)?.percent_on(&shift.to) != shift.from_share?;
        is_lost.then(|| format!("{} ends early, and does not restore the split", shift.id))
    }

    fn of_request(self) -> Option<String> {
        let Self { before, now, group, settings, .. } = self;
        let id = now.groups().get(group)?.ask.filter(|id| id.index > before.index())?;
        let ask =
            now.asks().get(&id).filter(|it| it.proposes.is_none() && it.certifies.is_none())?;
        let what = first_broken([
            (settings.policy.mode == Mode::Observe, "the group is only observed"),
            (self.is_excluded(&ask.to), "its target is excluded"),
            (self.is_shared_dependency_down(), "a shared dependency is down"),
        ])?;
        Some(format!("{id} asks to move {group}, although {what}"))
    }

    fn of_waking(self) -> Option<String> {
        let (group, policy) = (self.group, &self.settings.policy);
        let waking = self.now.waking(group).filter(|it| it.index > self.before.index())?;
        let may_ask = policy.mode == Mode::Ask || policy.license.is_some();
        let what = first_broken([(self.is_excluded(&waking.plane), "it is excluded")])
            .or_else(|| self.against_automation().filter(|_| !may_ask))
            .filter(|_| waking.cause.kind == Kind::Automatic)?;
        Some(format!("{} is woken for {group}, although {what}", waking.plane))
    }

    fn of_evacuation(self) -> Option<String> {
        let Self { before, now, group, .. } = self;
        let new = now.evacuations().values().next_back().filter(|it| it.id.index == now.index())?;
        let is_listed = new.waiting.contains(group)
            || new.moving.contains_key(group)
            || new.shifting.contains_key(group)
            || new.left.contains_key(group);
        let is_there = self.has_users(before, &new.plane) && self.has_users(now, &new.plane);
        let what = first_broken([
            (is_there && !is_listed, "leaves out the group, which has users there"),
            (
                new.drill.is_none() && !self.has_drain && !now.drained().contains_key(&new.plane),
                "excludes nothing",
            ),
        ])?;
        Some(format!("{} of {} for {group} {what}", new.id, new.plane))
    }

    fn of_drill(self) -> Option<String> {
        let Self { before, now, group, .. } = self;
        let was = before.drills().running_for(group)?;
        let drill = now.drills().kept.get(&was.id)?;
        let is_broken = [drill.away, drill.back].into_iter().flatten().any(|id| {
            now.switchovers().get(&id).is_some_and(|it| time_of(it, Step::Broken).is_some())
        });
        let has_failed = is_broken || drill.trouble.is_some() || drill.cut_short.is_some();
        let (old, new) = before.groups().get(group).zip(now.groups().get(group))?;
        let is_kept_away = self.settings.two_persons
            && (was.state, drill.state) == (drill::State::Away, drill::State::Away)
            && drill.home != drill.to
            && now.drained().contains_key(&drill.home)
            && !before.drained().contains_key(&drill.home)
            && self.is_healthy(&drill.home)
            && self.is_healthy(&drill.to);
        let is_counted = new.automatic.last() > old.automatic.last()
            && switchovers_of(now, group).next().is_some_and(|it| it.drill.is_some());
        let what = first_broken([
            (drill.verdict == Some(Verdict::Succeeded) && has_failed, "succeeds after a failure"),
            (is_counted, "uses the budget"),
            (is_kept_away, "is kept from returning by one person's exclusion"),
        ])?;
        Some(format!("{} {what}", drill.id))
    }

    fn of_site_drill(self) -> Option<String> {
        let was = self.before.site_drill().filter(|it| it.verdict.is_none())?;
        let drill = self.now.site_drills().get(&was.id)?;
        drill.verdict.filter(|it| *it == Verdict::Succeeded)?;
        let has_stayed =
            drill.stayed.is_some_and(|it| it.at.0 + drill.stay_ms <= self.now.time().0);
        let is_away = was.state == SiteDrillState::Staying
            && self.before.routes().get(self.group)?.plane == was.home;
        let what = first_broken([
            (!has_stayed, "its stay is not over"),
            (is_away, "a group is not on its plane"),
        ])?;
        Some(format!("{} succeeds, although {what}", drill.id))
    }
}
