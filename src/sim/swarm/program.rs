//! Generates faults of switchover hooks.

use biplane_kernel::switchover::Hook;

use super::{FAULTS_FROM, HEALED_AT, Plan};
use crate::action::Action;
use crate::programs::HookBehaviour;
use crate::rng::Rng;

impl Plan {
    /// Makes hooks fail, hang or report replication lag at random times. All hooks pass again in
    /// the run's last phase, when faults are healed.
    pub(super) fn draw_programs(&mut self, rng: &mut Rng) {
        if !self.params.shape.hooks {
            return;
        }
        for _ in 0..rng.between(0, 6) {
            let at = rng.between(FAULTS_FROM, HEALED_AT);
            let hook =
                *rng.pick(&[Hook::Before, Hook::Replication, Hook::Replication, Hook::After]);
            let lags = HookBehaviour::Lags(rng.between(0, 3_000));
            let does = match rng.below(10) {
                0..4 => HookBehaviour::Passes,
                4..7 if hook == Hook::Replication => lags,
                4..8 => HookBehaviour::Fails,
                _ => HookBehaviour::Hangs,
            };
            self.put(at, Action::Program { hook, does });
        }
    }
}
