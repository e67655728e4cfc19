//! The steps that a running operation owes when the world changes, by the tables of its guide.

use std::time::Duration;

use biplane_kernel::drill::{self, DrillKind, SiteDrillState};
use biplane_kernel::lease::Rejoin;
use biplane_kernel::ledger::AskState;
use biplane_kernel::shift;
use biplane_kernel::switchover::{Hook, Kind, State, Switchover};
use biplane_model::{DatabaseRole, PlaneName};

use super::{Duties, Subject};
use crate::action::AgentTrouble;
use crate::paths::PathState;
use crate::troubles::Trouble;
use crate::workload::GROUP;

/// The pause between two attempts to bring a group back, and the time to notice a broken path.
const NEXT_LOOK: Duration = Duration::from_secs(10);

impl Subject<'_> {
    pub(super) fn owed_steps(&self, duties: &mut Duties) {
        self.steps_of_drill(duties);
        self.steps_of_site_drill(duties);
        self.steps_of_evacuation(duties);
        self.steps_of_shift(duties);
        self.end_of_request(duties);
        self.runs_of_hooks(duties);
        self.guarantee(duties);
        if let Some(last) = self.switchovers().next() {
            self.steps_of_handover(last, duties);
        }
    }

    fn index_of(&self, plane: &PlaneName) -> usize {
        if *plane == self.route.plane { self.active } else { 1 - self.active }
    }

    /// Returns whether a planned switchover to this plane can start at once.
    fn is_open(&self, plane: usize) -> bool {
        self.is_healthy(plane)
            && !self.is_barred(plane)
            && !self.is_switching()
            && !self.troubles.has(Trouble::Hook(Hook::Before))
            && self.settings.database.is_none()
            && self.ledger.config().is_some_and(|it| it.rules.is_empty())
    }

    fn steps_of_drill(&self, duties: &mut Duties) {
        let Some(drill) = self.ledger.drills().running_for(self.name) else { return };
        let (home, to) = (self.index_of(&drill.home), self.index_of(&drill.to));
        let is_frozen = self.state.frozen.is_some();
        let mut owe = |wait, why| {
            let what = format!("{} is still {}, although {why}", drill.id, drill.state);
            duties.add_after(wait, self.time_to_decide(), what);
        };
        let awaits_decision = drill.state == drill::State::Leaving
            && drill.away.is_none()
            && (drill.kind == DrillKind::Outage || drill.kind.injects())
            && self.route.share == 0;
        let is_away = drill.state == drill::State::Away && home != to;
        // A freeze holds a group with `two_persons` only in an outage, which one person may end.
        let ignores_freeze =
            self.settings.two_persons && self.is_healthy(to) && !self.ledger.has_outage(self.name);
        let may_rest = self.settings.hooks.wake.is_some() || self.settings.database.is_some();
        if self.is_dead(home) && (awaits_decision || (is_away && !may_rest)) {
            owe(Duration::ZERO, "the plane that it began on is dead");
        } else if awaits_decision && is_frozen {
            owe(Duration::ZERO, "its group is frozen");
        } else if awaits_decision && drill.kind.injects() && self.is_excluded(to) {
            owe(Duration::ZERO, "its target is excluded");
        } else if is_away
            && drill.missed == 0
            && self.is_open(home)
            && (!is_frozen || ignores_freeze)
        {
            let is_blocked = self.troubles.has(Trouble::GatewayPath(to, PathState::Blocked));
            if self.is_dead(to) {
                owe(Duration::ZERO, "its target is dead");
            } else if drill.cut_short.is_some() || drill.until.is_some_and(|it| it < self.now) {
                owe(Duration::ZERO, "its stay is over");
            } else if is_blocked && self.has_gateways() && self.name.as_str() == GROUP {
                owe(NEXT_LOOK, "a gateway cannot reach its target");
            }
        }
    }

    fn steps_of_site_drill(&self, duties: &mut Duties) {
        let drill = self.ledger.site_drill().filter(|it| it.state != SiteDrillState::Returning);
        let Some(drill) = drill else { return };
        let evacuation = drill.evacuation.and_then(|id| self.ledger.evacuations().get(&id));
        let is_there = self.route.plane == drill.plane
            && evacuation.is_some_and(|it| {
                it.moved.contains(self.name)
                    || (drill.state == SiteDrillState::Staying && !it.moved.is_empty())
            });
        let why = if is_there && self.is_dead(self.active) {
            "its plane is dead"
        } else if drill.config != self.ledger.config_version() {
            "the configuration has changed"
        } else if self.state.frozen_by.as_ref().is_some_and(|it| it.at > drill.began.wall) {
            "a group is frozen"
        } else if drill.until.is_some_and(|it| it < self.now) {
            "its time is over"
        } else if is_there && self.fails_users_plainly() {
            let what = format!("{} goes on, although a third of the requests fail", drill.id);
            return duties.add_after(NEXT_LOOK, NEXT_LOOK + self.time_to_decide(), what);
        } else {
            return;
        };
        let what = format!("{} is still {}, although {why}", drill.id, drill.state);
        duties.add(self.time_to_decide(), what);
    }

    fn steps_of_evacuation(&self, duties: &mut Duties) {
        let (ledger, name) = (self.ledger, self.name);
        let Some(evacuation) = ledger.evacuations().values().next_back() else { return };
        if !self.is_open(1 - self.active)
            || ledger.drills().live.contains_key(name)
            || ledger.shifts().live.contains_key(name)
        {
            return;
        }
        let is_idle = evacuation.moving.is_empty() && evacuation.shifting.is_empty();
        if evacuation.waiting.contains(name) && is_idle {
            duties.add(self.time_to_decide(), format!("{} does not move {name}", evacuation.id));
        } else if evacuation.returning.contains_key(name) && self.state.frozen.is_none() {
            let what = format!("{} does not bring {name} back", evacuation.id);
            duties.add(NEXT_LOOK + self.time_to_decide(), what);
        }
    }

    fn steps_of_shift(&self, duties: &mut Duties) {
        if let Some(shift) = self.ledger.shifts().running_for(self.name)
            && matches!(shift.state, shift::State::Comparing | shift::State::Paused)
            && self.is_excluded(self.index_of(&shift.to))
            && self.state.frozen.is_none()
            && !self.is_switching()
        {
            let what = format!("{} keeps users on {}, which is excluded", shift.id, shift.to);
            duties.add(self.time_to_decide(), what);
        }
    }

    /// A request for a failover ends with its outage, and so does a denial.
    fn end_of_request(&self, duties: &mut Duties) {
        let Some(ask) = self.state.ask.and_then(|id| self.ledger.asks().get(&id)) else { return };
        let is_for_failover =
            ask.proposes.is_none() && ask.certifies.is_none() && ask.shifts.is_none();
        let fails_users =
            |it| matches!(it, Trouble::Users(_) | Trouble::GatewayPath(..) | Trouble::DnsPath(_));
        if is_for_failover
            && (ask.state.live() || matches!(ask.state, AskState::Denied { .. }))
            && self.is_healthy(1 - self.index_of(&ask.to))
            && !self.ledger.drills().live.contains_key(self.name)
            && self.state.user_errors.is_none()
            && !self.troubles.any(fails_users)
        {
            let what =
                format!("{} stays {}, although its outage is over", ask.id, ask.state.word());
            duties.add(self.time_to_decide(), what);
        }
    }

    fn runs_of_hooks(&self, duties: &mut Duties) {
        let is_waking = self.ledger.waking(self.name).is_some_and(|it| it.hook.is_none());
        let owes_after = self.switchovers().next().is_some_and(|it| it.handover.owes_after);
        for (hook, is_owed) in [(Hook::Wake, is_waking), (Hook::After, owes_after)] {
            if is_owed && !self.troubles.has(Trouble::Hook(hook)) {
                let what = format!("the hook `{hook}` of {} is due, and does not run", self.name);
                duties.add(self.time_to_decide(), what);
            }
        }
    }

    /// The service of an exclusive group is down during these waits.
    fn steps_of_handover(&self, last: &Switchover, duties: &mut Duties) {
        let Some(lease) = self.ledger.tenure(self.name) else { return };
        let (from, to) = (self.index_of(&last.from), self.index_of(&last.to));
        let awaits_start = last.state == State::Activating
            || (last.state == State::Stuck && last.stuck_in == Some(State::Activating));
        // No repair ends a hook that hangs already.
        let has_hung =
            self.troubles.any_since(0, |it| it == Trouble::Agent(to, AgentTrouble::Hang));
        if awaits_start
            && !has_hung
            && self.review.writers.acts(self.name, to)
            && !self.cannot_start_on(to)
        {
            let what = format!("{} runs on {}, and its users do not follow", self.name, last.to);
            duties.add(self.time_to_decide(), what);
        }
        let fence = lease.fence_standing().filter(|it| it.restored.is_none());
        let Some(fence) = fence.filter(|_| last.state == State::Fencing) else { return };
        let has_device = self.ledger.config().is_some_and(|it| !it.devices.is_empty())
            && !self.troubles.any_since(0, |it| it == Trouble::Device);
        let may_return = last.kind != Kind::Forced
            && (last.graceful() || self.is_dead(to) || self.is_excluded(to))
            && (from, &fence.plane) == (self.active, &last.from)
            && self.is_healthy(from);
        if lease.keeps() && lease.wait_set(&fence.plane).next().is_some() {
            if has_device {
                duties.add(self.time_to_move(), format!("no device ends the fence of {}", last.id));
            }
        } else if may_return {
            let catch_up = self.settings.hooks.replication.as_ref().map(|it| it.within);
            let limit = self.time_to_move() + self.time_to_decide() + catch_up.unwrap_or_default();
            duties.add(limit, format!("{} neither starts its target nor returns", last.id));
        }
    }

    /// Once nothing fails, the other server becomes a standby, unless its fork needs a person.
    fn guarantee(&self, duties: &mut Duties) {
        let database = self.review.database.zip(self.ledger.database(self.name));
        let Some((database, (settings, status))) = database else { return };
        let is_forked = database.servers[1 - self.active].role == DatabaseRole::Forked;
        if !status.is_protected()
            && (!is_forked || settings.rejoin == Rejoin::Auto)
            && self.review.writers.acts(self.name, self.active)
            && !self.troubles.any(|_| true)
        {
            let what = format!("nothing fails, and the database of {} has no guarantee", self.name);
            duties.add(self.time_to_move(), what);
        }
    }
}
