//! Adds a restore, an upgrade or a CA rotation to some runs, on top of their other faults.

use super::{END, FAULTS_FROM, HEALED_AT, Plan};
use crate::action::{Action, Outsider, ProcessSelector};
use crate::lifecycle::{LifecycleAction, Return};
use crate::queue::{MS, Micros, SECOND};
use crate::rng::Rng;

/// Upgrades per thousand runs that replace no controller.
const UPGRADES: u32 = 60;
/// Restores per thousand remaining runs without standalone observers: without an exclusive group,
/// and with one.
const RESTORES: [u32; 2] = [60, 160];
/// CA rotations per thousand remaining runs.
const ROTATIONS: u32 = 120;
/// Restores per thousand runs that replace controllers.
const RESTORES_WITH_REPLACEMENTS: u32 = 200;
/// Upgrades in the order of the guide, per thousand runs without any other upgrade: without
/// replacements or restores, and with them.
const FULL_UPGRADES: [u32; 2] = [60, 250];

impl Plan {
    pub(super) fn draw_lifecycle(&mut self, rng: &mut Rng) {
        let restores = RESTORES[usize::from(self.params.shape.exclusive.is_some())];
        if self.params.cluster.is_some() {
            return;
        }
        if rng.chance(UPGRADES) {
            self.draw_upgrade(rng);
        } else if self.is_restorable() && rng.chance(restores) {
            self.draw_restore(rng);
        } else if rng.chance(ROTATIONS) {
            self.draw_certificates(rng);
        }
    }

    /// Adds a restore to some runs with replacements, and an upgrade that finishes to some runs
    /// of any kind.
    pub(super) fn combine_upkeep(&mut self, rng: &mut Rng, replaces: bool) {
        if self.params.cluster.is_some() || self.params.shape.database.is_some() {
            return;
        }
        if replaces && self.is_restorable() && rng.chance(RESTORES_WITH_REPLACEMENTS) {
            self.draw_restore(rng);
        }
        let restore = Action::Lifecycle(LifecycleAction::Restore);
        let has_upkeep = replaces || self.actions.iter().any(|(_, action)| *action == restore);
        if self.params.old_version {
            // The random steps of `draw_upgrade` seldom reach the end. Finish after the last one.
            if rng.chance(600) {
                self.upgrade_all(rng, HEALED_AT + SECOND);
            }
        } else if rng.chance(FULL_UPGRADES[usize::from(has_upkeep)]) {
            self.params.old_version = true;
            self.params.raise_after = rng.chance(400).then(|| rng.between(1, 5) * SECOND);
            // A replacement holds a raise back, so the upgrade comes first.
            let latest = if has_upkeep { 2 * SECOND } else { 20 * SECOND };
            let from = 3 * SECOND + rng.below(latest);
            self.upgrade_all(rng, from);
        }
    }

    /// Upgrades one controller after the other. Then asks for the new ruleset a few times, unless
    /// it rises by itself.
    pub(super) fn upgrade_all(&mut self, rng: &mut Rng, mut at: Micros) {
        let first = rng.place(self.nodes());
        for nth in 0..self.nodes() {
            let who = ProcessSelector::Node((first + nth) % self.nodes());
            self.lifecycle(at, LifecycleAction::Upgrade(who));
            at += rng.between(300 * MS, 1_200 * MS);
        }
        self.struck += 1;
        if self.params.raise_after.is_none() {
            for wait in [0, 1, 3, 7] {
                self.lifecycle(at + wait * SECOND, LifecycleAction::FinishUpgrade);
            }
        }
    }

    /// With `on_loss keep`, a holder keeps running without a lease, even if operators certify after
    /// a restore that its plane has stopped.
    const fn is_restorable(&self) -> bool {
        self.params.shape.observers == 0 && !self.params.shape.keep
    }

    fn lifecycle(&mut self, at: Micros, action: LifecycleAction) {
        self.put(at, Action::Lifecycle(action));
    }

    fn draw_restore(&mut self, rng: &mut Rng) {
        let backup = FAULTS_FROM + rng.below(15 * SECOND);
        let restore = backup + 1 + rng.below(10 * SECOND);
        self.lifecycle(backup, LifecycleAction::BackUp);
        self.lifecycle(restore, LifecycleAction::Restore);
        if rng.chance(300) {
            self.lifecycle(restore + 1 + rng.below(9 * SECOND), LifecycleAction::Restore);
        }
        self.struck += 1;
        if self.params.shape.exclusive.is_some() {
            let slow = if rng.chance(400) { rng.below(15 * SECOND) } else { 0 };
            for at in (restore + slow + 500 * MS..END).step_by(800_000) {
                self.lifecycle(at, LifecycleAction::Certify);
            }
        }
        if rng.chance(700) {
            self.draw_old_controllers(rng, restore);
        }
    }

    /// Brings back the controllers from before the restore, but never from backup copies. Those
    /// would issue epochs twice, which an agent with a new disk cannot detect.
    fn draw_old_controllers(&mut self, rng: &mut Rng, restore: Micros) {
        let at = restore + 1 + rng.small(8 * SECOND);
        let how = if rng.chance(500) { Return::Apart } else { Return::Near };
        let span = rng.between(3 * SECOND, 15 * SECOND);
        self.lifecycle(at, LifecycleAction::OldControllers(how, span));
        if self.params.shape.exclusive.is_some() && rng.chance(600) {
            // The agents learn of the restore late.
            let from = Outsider::Agents;
            let span = Some(rng.between(SECOND, 15 * SECOND));
            self.put(restore, Action::CutApi { who: ProcessSelector::All, from, on: true, span });
        }
    }

    fn draw_upgrade(&mut self, rng: &mut Rng) {
        self.params.old_version = true;
        let mut at = FAULTS_FROM + rng.below(3 * SECOND);
        while at < HEALED_AT - SECOND {
            let who = ProcessSelector::Node(rng.place(self.nodes()));
            let action = match rng.below(10) {
                0..6 => LifecycleAction::Upgrade(who),
                6 => LifecycleAction::Downgrade(who),
                _ => LifecycleAction::FinishUpgrade,
            };
            self.lifecycle(at, action);
            self.struck += 1;
            at += rng.between(300 * MS, 4 * SECOND);
        }
    }
}
