//! Makes users wait at the gateways while planned work would fail their requests. Since ruleset 14.

use std::collections::BTreeMap;

use biplane_model::{GroupName, SwitchoverId, UserHold, whole_ms};

use crate::ledger::state::Entry;
use crate::ledger::{Applied, Ledger, Withdrawal, limits};
use crate::switchover::{HeldUsers, HoldStage, State, Switchover};

impl Ledger {
    /// Returns the groups whose users begin to wait at this stage of a move of `moving`.
    pub(crate) fn held_at<'a>(
        &'a self,
        moving: &'a GroupName,
        stage: HoldStage,
    ) -> Vec<&'a GroupName> {
        if stage == HoldStage::Own {
            return vec![moving];
        }
        let groups = self.config().into_iter().flat_map(|config| &config.groups);
        groups.filter(|(_, it)| it.needed().any(|it| it == moving)).map(|(name, _)| name).collect()
    }

    /// Returns the switchovers for which users wait.
    pub(crate) fn holding_users(&self) -> impl Iterator<Item = (&Switchover, HeldUsers)> {
        self.tenures().keys().filter_map(|group| {
            let last: &Switchover = self.last_switchover(group)?;
            Some((last, last.handover.held_users?))
        })
    }

    /// Returns the holds for planned moves, by group. A group that needs several moving ones has
    /// the earliest, so that a later one does not extend it.
    pub fn holds_for_moves(&self) -> BTreeMap<&GroupName, UserHold> {
        let mut holds = BTreeMap::new();
        for (switchover, HeldUsers { index, stage }) in self.holding_users() {
            let stages = HoldStage::ALL.into_iter().filter(|it| *it <= stage);
            for group in stages.flat_map(|it| self.held_at(&switchover.group, it)) {
                let new = UserHold { id: index, after_ms: 0, for_ms: whole_ms(limits::USERS_HELD) };
                let known = holds.entry(group).or_insert(new);
                known.id = known.id.min(index);
            }
        }
        holds
    }

    /// Returns the hold during which a stopping gateway cuts the group's connections to its
    /// databases, so that no request is in a transaction then.
    pub(crate) fn hold_for_stop(&self, group: &GroupName) -> Option<UserHold> {
        let withdrawn = self.groups().get(group)?.withdrawn.as_ref()?;
        self.settings.group(group).filter(|it| !it.gateways.is_empty())?.needed().next()?;
        withdrawn.addresses.iter().any(Withdrawal::stops).then(|| UserHold {
            id: withdrawn.index,
            after_ms: whole_ms(limits::WITHDRAWN_BEFORE_STOP),
            for_ms: whole_ms(limits::USERS_HELD_FOR_STOP),
        })
    }
}

/// Advances the hold of a switchover that has not yet fenced its source.
pub(crate) fn hold_users(
    ledger: &mut Ledger,
    entry: &mut Entry,
    id: SwitchoverId,
    stage: HoldStage,
) {
    let Some(switchover) = ledger.switchovers().get(&id) else { return };
    let before = switchover.handover.held_users;
    if switchover.state != State::Prechecking || before.is_some_and(|it| it.stage >= stage) {
        return;
    }
    let index = before.map_or(entry.index, |it| it.index);
    ledger.switchovers.change(id, |it| it.handover.held_users = Some(HeldUsers { index, stage }));
    ledger.routing.revise(entry.index);
    entry.applied.push(Applied::Switchover(id));
}

/// Ends the hold that the group's undone move has left for the start of its source.
pub(crate) fn release_users(ledger: &mut Ledger, entry: &mut Entry, group: &GroupName) {
    let undone = ledger.last_switchover(group).filter(|it| it.state == State::Undone);
    let Some(id) = undone.filter(|it| it.handover.held_users.is_some()).map(|it| it.id) else {
        return;
    };
    ledger.switchovers.change(id, |it| it.handover.held_users = None);
    ledger.routing.revise(entry.index);
    entry.applied.push(Applied::Switchover(id));
}
