//! Computes when the next freeze, drain, approval request, failback, waking, drill step or shift
//! step is due.

use super::{GroupState, Ledger};

impl Ledger {
    /// Recomputes `next_timer`. Call it after any change that sets or ends a timer.
    pub(super) fn set_timers(&mut self) {
        let of_group = |state: &GroupState| {
            let ask = state.ask.and_then(|id| self.asks().get(&id)).map(|ask| ask.until);
            let freeze = state.frozen_by.as_ref().and_then(|placed| placed.until);
            let home = state.home_well.map(|well| well.due);
            let errors = state.user_errors.as_ref().filter(|it| it.current).map(|it| it.until);
            let split = state.split.as_ref().and_then(|it| it.due);
            let waking = state.wakings.as_ref().and_then(|it| it.next_timer());
            let order = state.database.as_ref().and_then(|it| Some(it.order.as_ref()?.until.at));
            let files = state.database.as_ref().and_then(|it| Some(it.files.as_ref()?.until));
            [ask, freeze, home, errors, split, waking, order, files].into_iter().flatten().min()
        };
        let groups = self.groups().values().filter_map(of_group);
        let drains = self.drains().values().filter_map(|placed| placed.until);
        let certificates = self.approvals.live_certifications().map(|ask| ask.until);
        let reliefs = self.approvals.live_reliefs().map(|ask| ask.until);
        let proposals = self.approvals.live_proposals().map(|(ask, _)| ask.until);
        let drills = self.drills.next_timer(self.time);
        let shifts = self.shifts.next_timer(self.time);
        let all =
            groups.chain(drains).chain(certificates).chain(proposals).chain(drills).chain(shifts);
        let site_drill = self.site_drill().and_then(|it| it.until);
        let evacuation = [self.end_of_standby_wait(), self.way_back_timer(), site_drill];
        self.next_timer = all.chain(reliefs).chain(evacuation.into_iter().flatten()).min();
    }
}
