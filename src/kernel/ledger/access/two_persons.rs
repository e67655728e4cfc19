//! The two-person rule: one person cannot leave a healthy group with `two_persons` on the other plane.
//!
//! A switchover, shift or evacuation of such a group asks [`Ledger::takes_two`]. One person may drill
//! it, because the drill brings it back. From ruleset 13 on, nobody can prevent that return alone.

use biplane_model::{DrillId, GroupName, PlaneName, Reason, reasons};

use crate::drill::SiteDrillKind;
use crate::ledger::{Command, Effect, EffectKind, Evidence, Ledger, RefusalReason, Ruleset};
use crate::switchover::Switchover;

/// A drill's duty to bring a group back.
struct OwedReturn<'a> {
    drill: DrillId,
    group: &'a GroupName,
    home: &'a PlaneName,
}

impl OwedReturn<'_> {
    fn refusal(self) -> RefusalReason {
        RefusalReason::DrillMustReturn(reasons::drill_must_return(
            &self.drill,
            self.group,
            self.home,
        ))
    }
}

impl Ledger {
    /// Returns whether a switchover of the group needs two operators: it is healthy on its active
    /// plane, and so is a group with `two_persons` that would move.
    pub fn takes_two(&self, group: &GroupName) -> bool {
        let mut protected = self.protected_by_two(group).peekable();
        protected.peek().is_some()
            && self.is_served_well(group)
            && protected.any(|it| self.is_served_well(it))
    }

    /// Returns the groups with `two_persons` among this one and its followers.
    pub(crate) fn protected_by_two<'a>(
        &'a self,
        group: &'a GroupName,
    ) -> impl Iterator<Item = &'a GroupName> {
        let followers = self.followers_of(group).filter(|_| self.has(Ruleset::V13));
        let moved = std::iter::once(group).chain(followers);
        moved.filter(|it| self.settings.group(it).is_some_and(|settings| settings.two_persons))
    }

    /// Returns whether the group is healthy on its active plane, apart from the fault of a drill.
    fn is_served_well(&self, group: &GroupName) -> bool {
        let users = self.routes().get(group).map(|route| &route.plane);
        // The route of an exclusive group can point to a plane without the lease, where users are
        // not served.
        let served = self
            .tenure(group)
            .is_none_or(|lease| lease.active().is_some_and(|(plane, _)| Some(plane) == users));
        served
            && self
                .facts(group, Evidence::Reports)
                .is_some_and(|facts| facts.source.rehearsed || facts.source.good())
    }

    /// Returns whether there is evidence that the group is not served on its active plane.
    pub fn has_outage(&self, group: &GroupName) -> bool {
        let facts = self.facts(group, Evidence::Reports);
        // A lack of health reports is no outage.
        let is_unknown = facts.is_none_or(|it| !it.source.good() && !it.source.fails());
        !is_unknown && !self.is_served_well(group)
    }

    /// Returns whether a drill must bring the group back, even if it is frozen.
    pub(crate) fn owes_return(&self, group: &GroupName) -> bool {
        self.owed_return(group).is_some()
    }

    /// Returns whether a switchover is such a return.
    pub(crate) fn is_owed_return(&self, switchover: &Switchover) -> bool {
        self.owed_return(&switchover.group).is_some_and(|it| *it.home == switchover.to)
    }

    /// Returns the obstacle to a drill that could not bring the group back.
    pub(crate) fn against_unreturnable_drill(&self, group: &GroupName) -> Option<Reason> {
        let home = &self.routes().get(group)?.plane;
        let is_barred = self.drained().contains_key(home) || self.unstable(group, home);
        (self.has(Ruleset::V13) && is_barred && self.takes_two(group)).then(|| {
            reasons::drill_could_not_return(&RefusalReason::TwoPersons(group.clone()), home)
        })
    }

    fn owed_return<'a>(&'a self, group: &'a GroupName) -> Option<OwedReturn<'a>> {
        let own = self.drills().live.get(group).and_then(|id| self.drills().kept.get(id));
        let own = own.filter(|it| it.home != it.to).map(|it| (it.id, &it.home));
        let of_site = || {
            let drill = self.site_drill().filter(|it| it.kind == SiteDrillKind::Site)?;
            let evacuation = self.evacuations().get(&drill.evacuation?)?;
            let takes_part = self.is_active(group, &drill.home)
                || evacuation.departed().any(|it| it == group)
                || evacuation.returning.contains_key(group);
            takes_part.then_some((drill.id, &drill.home))
        };
        let (drill, home) = own.or_else(of_site)?;
        (self.has(Ruleset::V13) && self.takes_two(group)).then_some(OwedReturn {
            drill,
            group,
            home,
        })
    }

    /// Returns the refusal of an evacuation that would prevent a drill's return.
    pub(crate) fn against_evacuating_home(&self, plane: &PlaneName) -> Option<RefusalReason> {
        let mut owed = self.routes().keys().filter_map(|group| self.owed_return(group));
        // Any new evacuation ends the returns of a site drill.
        owed.find(|it| it.home == plane || self.site_drill().is_some()).map(OwedReturn::refusal)
    }

    /// Returns the refusal of a command that holds a group away from where a drill must return it.
    pub(crate) fn against_keeping_away(&self, command: &Command) -> Option<RefusalReason> {
        self.effects(command).into_iter().find_map(|Effect { kind, on }| {
            let EffectKind::Holds { off } = kind else { return None };
            let held = self.routes().keys().filter(|group| on.includes(group));
            let mut owed = held.filter_map(|group| self.owed_return(group));
            owed.find(|it| off.as_ref().is_none_or(|off| off == it.home)).map(OwedReturn::refusal)
        })
    }
}
