//! Makes users wait at the gateways while a move or planned work would fail their requests. Since ruleset 14.

use std::collections::BTreeMap;

use biplane_model::{EngineKind, GroupName, SwitchoverId, UserHold, whole_ms};

use super::follows::follow_leaders;
use crate::lease::{GroupLease, ProcessReport, ProcessState};
use crate::ledger::state::Entry;
use crate::ledger::{Applied, Ledger, Ruleset, Withdrawal, limits};
use crate::switchover::{HeldUsers, HoldStage, State, Step, Switchover};

impl Ledger {
    /// Returns the groups whose users begin to wait at this stage of a move of `moving`.
    pub(crate) fn held_at<'a>(
        &'a self,
        moving: &'a GroupName,
        stage: HoldStage,
    ) -> Vec<&'a GroupName> {
        match stage {
            HoldStage::Dependents => {}
            HoldStage::Own => return vec![moving],
            HoldStage::Stop => return Vec::new(),
        }
        let groups = self.config().into_iter().flat_map(|config| &config.groups);
        groups.filter(|(_, it)| it.needed().any(|it| it == moving)).map(|(name, _)| name).collect()
    }

    /// Returns whether a move of the group must also start an application, or copy files.
    fn needs_long_hold(&self, group: &GroupName) -> bool {
        let copies_files = self
            .database(group)
            .is_some_and(|(it, _)| it.stores().any(|(_, it)| it.engine == EngineKind::Files));
        copies_files || self.processes_stopped_by(group).next().is_some()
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
        for (switchover, HeldUsers { index, stage, is_long }) in self.holding_users() {
            let longest = if is_long { limits::USERS_HELD_FOR_RESTART } else { limits::USERS_HELD };
            let stages = HoldStage::ALL.into_iter().filter(|it| *it <= stage);
            for group in stages.flat_map(|it| self.held_at(&switchover.group, it)) {
                let closes_streams = is_long
                    && (*group == switchover.group
                        || self.leader_of(group) == Some(&switchover.group));
                let new =
                    UserHold { id: index, after_ms: 0, for_ms: whole_ms(longest), closes_streams };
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
            closes_streams: false,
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
    let is_long = ledger.needs_long_hold(&switchover.group);
    let (at, wall) = (ledger.time, ledger.wall);
    ledger.switchovers.change(id, |it| {
        it.handover.held_users = Some(HeldUsers { index, stage, is_long });
        if stage == HoldStage::Stop {
            it.note(Step::Stopping.as_str(), at, wall, entry.term);
        }
    });
    ledger.routing.revise(entry.index);
    entry.applied.push(Applied::Switchover(id));
}

/// Makes users wait from the fence of a failover on, because no plane could serve them. Since ruleset 15.
pub(super) fn hold_users_in_failover(ledger: &mut Ledger, entry: &Entry, switchover: &Switchover) {
    if !ledger.has(Ruleset::V15)
        || !switchover.kind.by_ballots()
        || switchover.handover.held_users.is_some()
    {
        return;
    }
    let is_long = ledger.needs_long_hold(&switchover.group);
    let held = HeldUsers { index: entry.index, stage: HoldStage::Own, is_long };
    ledger.switchovers.change(switchover.id, |it| it.handover.held_users = Some(held));
    ledger.routing.revise(entry.index);
}

/// Lets the users of a group's exclusive followers wait on, while those start on its new plane.
pub(super) fn pass_hold_on(
    ledger: &mut Ledger,
    entry: &mut Entry,
    leader: &GroupName,
    held: HeldUsers,
) {
    follow_leaders(ledger, entry);
    let moves = ledger.followers_of(leader).filter(|it| ledger.tenure(it).is_some());
    let moves =
        moves.filter_map(|it| ledger.last_switchover(it)).filter(|it| it.id.index == entry.index);
    let held = HeldUsers { stage: held.stage.max(HoldStage::Own), ..held };
    for id in moves.map(|it| it.id).collect::<Vec<_>>() {
        ledger.switchovers.change(id, |it| it.handover.held_users = Some(held));
    }
}

/// Ends the hold of an undone move of this group or of its leader, once all that it has stopped runs again.
pub(crate) fn release_if_started(ledger: &mut Ledger, entry: &mut Entry, group: &GroupName) {
    for moved in [Some(group.clone()), ledger.leader_of(group).cloned()].into_iter().flatten() {
        let Some(held) = ledger.last_switchover(&moved).and_then(|it| it.handover.held_users)
        else {
            continue;
        };
        // Users gain nothing from waiting for a start that has failed.
        let has_tried = |(_, it): (_, &ProcessReport)| {
            it.answers == Some(held.index)
                && matches!(it.state, ProcessState::Running | ProcessState::StartFailed)
        };
        if ledger.tenure(&moved).is_some_and(GroupLease::is_acting)
            && (held.stage < HoldStage::Stop || ledger.processes_stopped_by(&moved).all(has_tried))
        {
            release_users(ledger, entry, &moved);
        }
    }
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
