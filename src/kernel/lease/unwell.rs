//! What an agent says of a service that it started and that is not well.

use super::renewal::Unwell;
use super::tenure::{GroupLease, RegisteredHolder, RegistrationState};
use super::tenure_error::TenureError;

impl GroupLease {
    /// A process says that what it started is not well. What it has stopped for that acts no more at that epoch, whatever it said
    /// before comes late.
    ///
    /// # Errors
    /// When it holds no seat there, or its plane may not act at that epoch.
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
