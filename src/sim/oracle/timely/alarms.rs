//! The alarms that Biplane owes, by `docs/guides/alerting.md`. Each time below is the documented
//! wait, and the time to notice the fault comes on top.

use std::time::Duration;

use biplane_kernel::lease::Rejoin;
use biplane_kernel::ledger::{AlarmKind, AskState, Condition, Ledger};
use biplane_kernel::switchover::State;
use biplane_model::DatabaseRole;

use super::{Duties, Subject};
use crate::action::Outsider;
use crate::cluster::PLANES;
use crate::database::DatabaseTrouble;
use crate::oracle::Review;
use crate::oracle::review::time_to_decide;
use crate::paths::PathState;
use crate::troubles::{Trouble, Troubles};
use crate::workload::{ALL, GROUP};

/// While a controller is down, alarms may wait this long to become part of one about its site.
const SITE_WAIT: u64 = 10;

fn open(ledger: &Ledger) -> impl Iterator<Item = &Condition> {
    ledger.alarms_kept().open.values().map(|it| &it.condition)
}

fn is_controller_down(troubles: &Troubles) -> bool {
    troubles.any(|it| matches!(it, Trouble::ControllerDown(_)))
}

fn limit(review: &Review<'_>, troubles: &Troubles, seconds: u64) -> Duration {
    let site = if is_controller_down(troubles) { SITE_WAIT } else { 0 };
    time_to_decide(review.ledger, review.round_trip) + Duration::from_secs(seconds + site)
}

pub(super) fn of_cluster(review: &Review<'_>, troubles: &Troubles, duties: &mut Duties) {
    use AlarmKind::{Ask, GatewayLost, Held, MemberLost, PathBroken, SiteLost, Standby};
    let ledger = review.ledger;
    let limit = |seconds| limit(review, troubles, seconds);
    let has = |kind| open(ledger).any(|it| it.kind == kind || it.kind == SiteLost);
    let is_asking = ledger.asks().values().any(|it| it.state == AskState::Open {});
    if is_controller_down(troubles) && !has(MemberLost) {
        duties.add(limit(5), "a controller is down without an alarm".to_owned());
    }
    if troubles.has(Trouble::GatewayDown)
        && !has(GatewayLost)
        && !troubles.any_since(0, |it| it != Trouble::GatewayDown)
    {
        duties.add(limit(10), "a gateway is down without an alarm".to_owned());
    }
    if is_asking && !has(Ask) {
        duties.add(limit(0), "an approval request is open without an alarm".to_owned());
    }
    if !troubles.any(|_| true) && review.planes.all_well() && !is_asking {
        let is_stale = |kind| {
            matches!(kind, Ask | GatewayLost | Held | MemberLost | PathBroken | SiteLost | Standby)
        };
        let was_woken = ledger.groups().values().any(|it| it.wakings.is_some());
        for alarm in open(ledger).filter(|it| is_stale(it.kind) && !was_woken) {
            duties.add(
                limit(15),
                format!("the alarm `{}` stays open, although nothing fails", alarm.kind.as_str()),
            );
        }
    }
    let hinders = |it| matches!(it, Trouble::Receiver | Trouble::Outside(Outsider::Clients));
    let alarms = ledger.alarms_kept();
    for (receiver, told) in alarms.told.iter().filter(|_| !troubles.any(hinders)) {
        if let Some(notice) = alarms.notices.iter().find(|it| it.id > *told) {
            // After failures, the pause between two attempts grows to a minute.
            let pause = if troubles.any_since(0, hinders) { 60 } else { 0 };
            duties.add(
                limit(pause),
                format!("{receiver} accepts messages, and does not get {}", notice.id),
            );
        }
    }
}

impl Subject<'_> {
    pub(super) fn owed_alarms(&self, duties: &mut Duties) {
        use AlarmKind::{
            Agent, Ask, Database, Failover, Held, PathBroken, Standby, Stuck, UsersFail,
        };
        let (name, troubles, active) = (self.name, self.troubles, self.active);
        let mut owe = |kinds: &[AlarmKind], wait: Duration, what: &str| {
            let covers = |it: &Condition| {
                let is_own =
                    it.group.as_ref().is_none_or(|group| group == name) || it.kind == Agent;
                it.kind == AlarmKind::SiteLost || (kinds.contains(&it.kind) && is_own)
            };
            if !open(self.ledger).any(covers) {
                let what = format!("{name} on {} has no alarm, although {what}", PLANES[active]);
                duties.add(limit(self.review, troubles, 0) + wait, what);
            }
        };
        let seconds = Duration::from_secs;
        let last = self.switchovers().next();
        let is_settled = last.is_none_or(|it| {
            it.state.is_waiting() || (it.state.ended() && it.state != State::Stuck)
        });
        let lease = self.ledger.tenure(name);
        let waking = self.settings.hooks.wake.as_ref().map(|it| it.within);
        let moving = self.time_to_move() - self.time_to_decide() + waking.unwrap_or_default();
        let start = self.settings.exclusive.map(|it| it.start).unwrap_or_default();
        if (0..2).any(|plane| self.has_users(plane) && self.is_dead(plane)) {
            owe(
                &[Ask, Failover, Held, Stuck],
                moving + start + seconds(2),
                "a plane with users is dead",
            );
        } else if self.is_dead(1 - active)
            && self.is_healthy(active)
            && waking.is_none()
            && self.ledger.drained().is_empty()
            && is_settled
        {
            owe(&[Standby], seconds(60), "its standby is dead");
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
        let has_gateways = !troubles
            .any(|it| matches!(it, Trouble::GatewayDown | Trouble::Outside(Outsider::Gateway)));
        if name.as_str() != GROUP || !self.is_healthy(active) || !may_run {
            return;
        }
        if has_gateways
            && is_settled
            && troubles.has(Trouble::GatewayPath(active, PathState::Blocked))
        {
            owe(&[PathBroken], seconds(10), "a gateway cannot reach that plane");
        }
        let failing = self.book.service.last().map_or(0, |it| it.of(active).failing);
        if has_gateways
            && failing >= ALL / 3
            && self.route.share == 0
            && self.review.planes.partial.is_plain(active)
            && !troubles.any(|it| matches!(it, Trouble::GatewayPath(..) | Trouble::WallClock))
        {
            owe(&[UsersFail], seconds(15), "a third of the requests fail");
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
