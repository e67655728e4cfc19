//! The alarms that Biplane owes, by `docs/guides/alerting.md`. Each time below is the documented
//! wait, and the time to notice the fault comes on top.

use std::time::Duration;

use biplane_kernel::lease::Rejoin;
use biplane_kernel::ledger::{AlarmKind, AskState, Condition, Evidence, Ledger, Mode};
use biplane_kernel::shift;
use biplane_kernel::switchover::{Kind, State};
use biplane_model::{DatabaseRole, Verdict};

use super::{Duties, Subject};
use crate::action::Outsider;
use crate::cluster::PLANES;
use crate::database::DatabaseTrouble;
use crate::oracle::Review;
use crate::oracle::review::{switchovers_of, time_to_decide};
use crate::paths::PathState;
use crate::troubles::{Trouble, Troubles};
use crate::workload::GROUP;

/// While a controller is down, alarms may wait this long to become part of one about its site.
const SITE_WAIT: u64 = 10;
/// Most alarms start when their cause has lasted for this long.
const RAISED_AFTER: Duration = Duration::from_secs(2);
/// For this long after a planned move, the failed checks of its followers raise no alarm
/// (`docs/guides/holding-users.md`).
const FOLLOWERS_RECOVER: Duration = Duration::from_secs(15);

fn open(ledger: &Ledger) -> impl Iterator<Item = &Condition> {
    ledger.alarms_kept().open.values().map(|it| &it.condition)
}

fn is_controller_down(troubles: &Troubles) -> bool {
    troubles.any(|it| matches!(it, Trouble::ControllerDown(_)))
}

/// Returns the time to notice a fault and to raise its alarm, beyond the documented wait.
fn time_to_raise(review: &Review<'_>, troubles: &Troubles) -> Duration {
    let site = if is_controller_down(troubles) { SITE_WAIT } else { 0 };
    time_to_decide(review.ledger, review.round_trip) + Duration::from_secs(site)
}

pub(super) fn of_cluster(review: &Review<'_>, troubles: &Troubles, duties: &mut Duties) {
    use AlarmKind::{Ask, GatewayLost, Held, MemberLost, PathBroken, SiteLost, Standby};
    let ledger = review.ledger;
    let mut owe = |seconds, what: String| {
        duties.add_after(Duration::from_secs(seconds), time_to_raise(review, troubles), what);
    };
    let has = |kind| open(ledger).any(|it| it.kind == kind || it.kind == SiteLost);
    let is_asking = ledger.asks().values().any(|it| it.state == AskState::Open {});
    if is_controller_down(troubles) && !has(MemberLost) {
        owe(5, "a controller is down without an alarm".to_owned());
    }
    if troubles.has(Trouble::GatewayDown)
        && !has(GatewayLost)
        && ledger.generation() == 1
        && !troubles.any_since(0, |it| it != Trouble::GatewayDown)
    {
        owe(10, "a gateway is down without an alarm".to_owned());
    }
    if troubles.has(Trouble::ObserverDown) && !has(MemberLost) {
        owe(5, "an observer is down without an alarm".to_owned());
    }
    if is_asking && !has(Ask) {
        owe(0, "an approval request is open without an alarm".to_owned());
    }
    if !troubles.any(|_| true) && review.planes.all_well() && !is_asking {
        let is_stale = |kind| {
            matches!(kind, Ask | GatewayLost | Held | MemberLost | PathBroken | SiteLost | Standby)
        };
        let was_woken = ledger.groups().values().any(|it| it.wakings.is_some());
        for alarm in open(ledger).filter(|it| is_stale(it.kind) && !was_woken) {
            owe(
                15,
                format!("the alarm `{}` stays open, although nothing fails", alarm.kind.as_str()),
            );
        }
    }
    let hinders = |it| matches!(it, Trouble::Receiver | Trouble::Outside(Outsider::Clients));
    let alarms = ledger.alarms_kept();
    let is_behind = |told| alarms.notices.iter().any(|it| it.id > told);
    if troubles.has(Trouble::Receiver)
        && alarms.told.values().copied().any(is_behind)
        && !has(AlarmKind::Notify)
    {
        owe(15, "a receiver takes no messages, and no alarm says so".to_owned());
    }
    for (receiver, told) in alarms.told.iter().filter(|_| !troubles.any(hinders)) {
        if let Some(notice) = alarms.notices.iter().find(|it| it.id > *told) {
            // After failures, the pause between two attempts grows to a minute.
            let pause = if troubles.any_since(0, hinders) { 60 } else { 0 };
            owe(pause, format!("{receiver} accepts messages, and does not get {}", notice.id));
        }
    }
}

impl Subject<'_> {
    pub(super) fn has_alarm(&self, kinds: &[AlarmKind]) -> bool {
        open(self.ledger).any(|it| {
            let is_own = it.group.as_ref().is_none_or(|group| group == self.name)
                || matches!(it.kind, AlarmKind::Agent | AlarmKind::DeviceFailed);
            it.kind == AlarmKind::SiteLost || (kinds.contains(&it.kind) && is_own)
        })
    }

    fn owe_alarm(&self, duties: &mut Duties, kinds: &[AlarmKind], wait: Duration, why: &str) {
        if !self.has_alarm(kinds) {
            let what =
                format!("{} on {} has no alarm, although {why}", self.name, self.route.plane);
            duties.add_after(wait, time_to_raise(self.review, self.troubles), what);
        }
    }

    /// Returns whether a planned move of the group that this one follows may explain its failed checks.
    fn is_recovering_from_move_of_leader(&self) -> bool {
        let Some(leader) = &self.settings.follows else { return false };
        let planned =
            switchovers_of(self.ledger, leader).next().filter(|it| it.kind == Kind::Planned);
        planned
            .and_then(|it| it.steps.last())
            .is_some_and(|it| self.now < it.at + FOLLOWERS_RECOVER)
    }

    fn alarms_of_policy(&self, duties: &mut Duties) {
        let mut owe = |kind, why| self.owe_alarm(duties, &[kind], RAISED_AFTER, why);
        let (ledger, policy, standby) = (self.ledger, &self.settings.policy, 1 - self.active);
        let is_spent = || {
            let facts = ledger.facts(self.name, Evidence::Reports);
            facts.is_some_and(|it| ledger.time().0 + it.budget_left_ms() > self.now.0)
        };
        if self.mode() == Some(Mode::Auto)
            && self.is_dead(self.active)
            && self.is_healthy(standby)
            && self.state.ask.is_none()
            && !self.is_switching()
            && !self.is_barred(standby)
            && is_spent()
        {
            owe(AlarmKind::Budget, "its budget holds it on a dead plane");
        }
        if (0..2).any(|plane| self.failures.surely_flaps(ledger, self.name, plane, self.now)) {
            owe(AlarmKind::Unstable, "a plane has reached the flap limit");
        }
        if policy.mode == Mode::Auto && self.mode() == Some(Mode::Ask) {
            owe(AlarmKind::Drill, "its drill requirement is not met");
        }
        let lag = self.state.lag.as_ref().filter(|it| it.plane.as_str() == PLANES[standby]);
        if let Some((lag, hook)) = lag.zip(self.settings.hooks.replication.as_ref())
            && Duration::from_millis(lag.lag_ms) > hook.max_lag + hook.within
            && !self.is_switching()
        {
            owe(AlarmKind::Lag, "its standby cannot catch up in time");
        }
    }

    fn alarms_of_operations(&self, duties: &mut Duties) {
        let mut owe = |kind, why| self.owe_alarm(duties, &[kind], RAISED_AFTER, why);
        let (drills, standby) = (&self.ledger.drills().kept, 1 - self.active);
        let routed = self.switchovers().find(|it| it.epoch.is_some());
        let drill = routed.filter(|it| it.epoch == Some(self.route.epoch)).and_then(|it| it.drill);
        let mut drills = drills.values().rev().filter(|it| it.group == *self.name);
        if let Some(last) = drills.next().filter(|it| it.verdict.is_some()) {
            if drill == Some(last.id) && last.to == self.route.plane {
                owe(AlarmKind::Drill, "a drill has left it on the other plane");
            } else if last.scheduled.is_some() && last.verdict == Some(Verdict::Failed) {
                owe(AlarmKind::Drill, "its scheduled drill has failed");
            }
        }
        let wakings = self.state.wakings.as_ref().filter(|it| it.running.is_none());
        if wakings
            .and_then(|it| it.last.get(PLANES[standby]))
            .is_some_and(|it| it.failure.is_some())
            && self.is_dead(standby)
            && !self.is_excluded(standby)
            && !self.is_switching()
        {
            if self.is_dead(self.active) {
                owe(AlarmKind::Stuck, "a waking has failed in an outage");
            } else if self.is_healthy(self.active) {
                owe(AlarmKind::Standby, "its last waking has failed");
            }
        }
        let shift = self.ledger.shifts().running_for(self.name);
        if shift.is_some_and(|it| it.state == shift::State::Paused) {
            owe(AlarmKind::Stuck, "its shift waits for a person");
        }
    }

    pub(super) fn owed_alarms(&self, duties: &mut Duties) {
        use AlarmKind::{
            Agent, Answers, Ask, Database, Failover, Held, PathBroken, Standby, Stuck, UsersFail,
        };
        let (name, troubles, active) = (self.name, self.troubles, self.active);
        self.alarms_of_policy(duties);
        self.alarms_of_operations(duties);
        let seconds = Duration::from_secs;
        let last = self.switchovers().next();
        let is_settled = last.is_none_or(|it| {
            it.state.is_waiting() || (it.state.ended() && it.state != State::Stuck)
        });
        let lease = self.ledger.tenure(name);
        let waking = self.settings.hooks.wake.as_ref().map(|it| it.within);
        let moving = self.time_to_move() - self.time_to_decide() + waking.unwrap_or_default();
        let start = self.settings.exclusive.map(|it| it.start).unwrap_or_default();
        if (0..2).any(|plane| self.has_users(plane) && self.is_dead(plane))
            && !self.has_alarm(&[Ask, Failover, Held, Stuck])
            && !self.is_recovering_from_move_of_leader()
        {
            let limit = time_to_raise(self.review, troubles) + moving + start + seconds(2);
            duties.add(limit, format!("{name} has no alarm, although a plane with users is dead"));
        }
        let mut owe = |kinds: &[_], wait, what| self.owe_alarm(duties, kinds, wait, what);
        if !self.has_users(1 - active)
            && self.is_dead(1 - active)
            && self.is_healthy(active)
            && waking.is_none()
            && self.ledger.drained().is_empty()
            && is_settled
        {
            owe(&[Standby, AlarmKind::NotReady], seconds(60), "its standby is dead");
        }
        if last.is_some_and(|it| it.state == State::Stuck) {
            owe(&[Stuck], Duration::ZERO, "its switchover is stuck");
        }
        let may_run =
            lease.is_none_or(|it| it.active().is_some_and(|(on, _)| *on == self.route.plane));
        if !may_run {
            owe(&[Ask, Stuck], 2 * moving + start, "it may not run where its users are");
        }
        if lease.is_some_and(|it| !it.seats().is_empty())
            && may_run
            && (0..2).any(|plane| troubles.has(Trouble::NoAgent(plane)))
        {
            owe(&[Agent], seconds(25), "one plane has no agent");
        }
        if name.as_str() != GROUP || !self.is_healthy(active) || !may_run {
            return;
        }
        if self.has_gateways()
            && is_settled
            && troubles.has(Trouble::GatewayPath(active, PathState::Blocked))
        {
            owe(
                &[PathBroken, Held, UsersFail, Answers],
                seconds(10),
                "a gateway cannot reach that plane",
            );
        }
        if self.has_gateways()
            && is_settled
            && lease.is_none()
            && self.is_healthy(1 - active)
            && troubles.has(Trouble::GatewayPath(1 - active, PathState::Blocked))
        {
            let kinds = [AlarmKind::NotReady, PathBroken];
            owe(&kinds, seconds(35), "a gateway cannot reach its standby");
        }
        if self.fails_users_plainly() {
            owe(&[UsersFail, Answers], seconds(17), "a third of the requests fail");
        }
        if self.fails_writes_plainly() {
            owe(&[UsersFail], seconds(25), "a tenth of the requests are writes that fail");
        }
        let Some((database, settings)) = self.review.database.zip(self.settings.database.as_ref())
        else {
            return;
        };
        let is_forked = database.servers[1 - active].role == DatabaseRole::Forked;
        let is_heard = !troubles
            .any(|it| matches!(it, Trouble::Agent(..) | Trouble::Outside(Outsider::Agents)));
        if is_heard && is_forked && settings.rejoin == Rejoin::Ask {
            owe(&[Database], Duration::ZERO, "the other server is forked");
        } else if is_heard
            && troubles.has(Trouble::Database(active, DatabaseTrouble::ReplicationCut))
        {
            owe(
                &[Database],
                settings.max_loss.span() + seconds(15),
                "its database cannot replicate",
            );
        }
    }
}
