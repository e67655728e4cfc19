//! Records an agent's report that its service is unhealthy.

use super::renewal::Unwell;
use super::tenure::{GroupLease, RegisteredHolder, RegistrationState};
use super::tenure_error::TenureError;

impl GroupLease {
    /// Records a holder's report that its service is unhealthy (unwell). Once the holder has
    /// reported a stop for that reason, any other report for that epoch is stale and is ignored.
    ///
    /// # Errors
    /// If the holder has no live registration, or its plane is not active at that epoch.
    pub fn unwell(&mut self, seat: &RegisteredHolder, said: &Unwell) -> Result<(), TenureError> {
        if self.active() != Some((&seat.plane, said.epoch)) || said.plane != seat.plane {
            return Err(TenureError::NotActive { epoch: said.epoch });
        }
        let known =
            self.seat_mut(seat).filter(|known| known.standing == RegistrationState::Live {});
        let known = known.ok_or(TenureError::Unknown {})?;
        if !known.has_stopped(said.epoch) {
            known.acts = (!said.stopped).then_some(said.epoch);
            known.unwell = Some(said.clone());
        }
        Ok(())
    }
}
