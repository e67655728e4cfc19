//! Checks whether a drill of a whole plane may start, and go on. This module only reads the ledger.

use biplane_model::{Field, GroupName, PlaneName, Reason, reasons};

use crate::drill::{SiteDrillKind, SiteDrillWish};
use crate::ledger::evacuation::leaving::Purpose;
use crate::ledger::{Ledger, RefusalReason, limits};

impl Ledger {
    /// Returns the plane that a drill would test, and the other one.
    pub fn planes_of(&self, wish: &SiteDrillWish) -> Result<[&PlaneName; 2], RefusalReason> {
        let config = self.config().ok_or(RefusalReason::NotConfigured)?;
        let [first, second] = config.planes.each_ref().map(|plane| &plane.name);
        let groups_on = |plane| self.routes().values().filter(|it| it.plane == plane).count();
        let tests_first = match &wish.plane {
            Some(plane) if config.plane_index(plane).is_none() => {
                return Err(RefusalReason::NoSuchPlane(plane.clone()));
            }
            Some(plane) => plane == first,
            None => groups_on(first.clone()) < groups_on(second.clone()),
        };
        Ok(if tests_first { [first, second] } else { [second, first] })
    }

    /// Returns the first obstacles to a drill of a whole plane.
    pub fn against_site_drill(&self, wish: &SiteDrillWish, is_scheduled: bool) -> Vec<Reason> {
        let [plane, home] = match self.planes_of(wish) {
            Ok(planes) => planes,
            Err(why) => return vec![why.reason()],
        };
        if let Some(running) = self.site_drill() {
            return vec![reasons::in_progress(&running.id)];
        }
        let moves = wish.kind == SiteDrillKind::Site;
        let evacuation = self.last_evacuation();
        let evacuation = evacuation.filter(|it| it.ended.is_none() || !it.returning.is_empty());
        let mut obstacles = Vec::from_iter(evacuation.map(|it| reasons::in_progress(&it.id)));
        let excluded = self.drained().keys().filter(|it| moves || *it == plane);
        obstacles.extend(excluded.map(|it| reasons::site_drill_plane_excluded(it)));
        obstacles.extend(self.lost_controller().filter(|_| wish.cuts));
        // Each batch of groups takes two steps, and the first to arrive waits for the last.
        let steps = 2 * self.routes().len().div_ceil(limits::SHIFTS_AT_ONCE) as u128;
        let is_long = u128::from(wish.stay_ms) + steps * u128::from(wish.step_ms)
            > limits::DRILL_ALONE.as_millis()
            && !is_scheduled;
        for group in self.routes().keys() {
            obstacles.extend(self.against_testing(group, plane).or_else(|| match wish.kind {
                SiteDrillKind::Isolation => self.against_isolating(group, [plane, home]),
                SiteDrillKind::Site => self.against_moving(group, home, is_long).or_else(|| {
                    let why = self
                        .against_scheduled_move(group, plane)
                        .filter(|_| is_scheduled && self.is_active(group, home))?;
                    Some(reasons::site_drill_group(group, &why))
                }),
            }));
        }
        if moves && obstacles.is_empty() {
            let departures = self.departures(home, Purpose::Drill);
            obstacles
                .extend(departures.is_empty().then(|| reasons::site_drill_moves_nothing(plane)));
            let stay = |(group, why): (GroupName, Option<Reason>)| {
                Some(reasons::site_drill_group(&group, &why?))
            };
            obstacles.extend(departures.into_iter().filter_map(stay));
        }
        obstacles.truncate(limits::SITE_OBSTACLES);
        obstacles
    }

    fn against_testing(&self, group: &GroupName, plane: &PlaneName) -> Option<Reason> {
        let busy =
            |id: &dyn Field| reasons::site_drill_group(group, &reasons::in_progress(&id.reason()));
        let drill = self.drills().live.get(group).map(|id| busy(id));
        let shift = self.shifts().live.get(group).map(|id| busy(id));
        let last = self.last_switchover(group).filter(|it| !it.state.ended());
        let unhealthy = || self.unhealthy(group, plane).filter(|_| !self.is_asleep(group, plane));
        drill.or(shift).or_else(|| last.map(|it| busy(&it.id))).or_else(unhealthy)
    }

    /// Returns why the standby plane must not be cut off for the sake of a group.
    pub(super) fn against_isolating(
        &self,
        group: &GroupName,
        [plane, home]: [&PlaneName; 2],
    ) -> Option<Reason> {
        let is_home = self.routes().get(group).is_some_and(|it| it.plane == *home && it.share == 0);
        let is_moving = self.last_switchover(group).is_some_and(|it| !it.state.ended())
            || self.drills().live.contains_key(group)
            || self.shifts().live.contains_key(group);
        if let Some(why) = self.unhealthy(group, home).filter(|_| is_home) {
            return Some(why);
        }
        if self.failing(group).is_some() {
            return Some(reasons::site_drill_users_fail(group));
        }
        (!is_home || is_moving).then(|| reasons::site_drill_has_users(group, plane))
    }

    fn against_moving(&self, group: &GroupName, home: &PlaneName, is_long: bool) -> Option<Reason> {
        if self.failing(group).is_some() {
            return Some(reasons::site_drill_users_fail(group));
        }
        if !self.is_active(group, home) {
            return None;
        }
        let frozen = self.groups().get(group)?.frozen.as_ref().map(|it| reasons::drill_frozen(it));
        let too_long = (is_long && self.takes_two(group)).then(|| {
            let two = RefusalReason::TwoPersons(group.clone());
            reasons::drill_stay_too_long(&two, &limits::DRILL_ALONE)
        });
        let why = frozen.or(too_long).map(|why| reasons::site_drill_group(group, &why));
        why.or_else(|| self.unhealthy(group, home))
    }

    /// Describes the health of a group on a plane, unless all its critical services are up.
    pub(crate) fn unhealthy(&self, group: &GroupName, plane: &PlaneName) -> Option<Reason> {
        let health = self.reported(group, plane);
        (!health.good()).then(|| reasons::site_drill_unhealthy(group, plane, &health.reason()))
    }

    /// A lost controller may be the first sign of a real failure, or the work of the cut.
    pub(super) fn lost_controller(&self) -> Option<Reason> {
        let mut controllers = self.config()?.members.values();
        let lost = controllers.find(|it| self.observers().get(&it.id).is_none_or(|it| it.lost))?;
        Some(reasons::cut_needs_controllers(&lost.name))
    }
}
