//! A primary without a guarantee runs on without a lease, because nothing could take over unasked. So its fence waits
//! for its agent, a fencing device, or a person who confirms that its host is off. Since ruleset 15.

use super::{GroupLease, RegistrationState};

impl GroupLease {
    /// Records whether the fenced plane may still have such a primary.
    pub(crate) const fn set_lone_primary(&mut self, may_run_alone: bool) {
        if let Some(fence) = &mut self.fence {
            fence.may_run_alone = may_run_alone;
        }
    }

    /// An agent that an operator has removed counts as off.
    pub fn awaits_lone_primary(&self) -> bool {
        let Some(fence) = self.fence.as_ref().filter(|it| it.may_run_alone) else { return false };
        let mut seats = self.seats.iter().filter(|(it, _)| it.plane == fence.plane);
        seats.any(|(_, it)| !it.gateway && it.standing == RegistrationState::Live {})
    }
}
