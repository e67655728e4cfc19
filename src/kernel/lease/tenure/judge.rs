//! What a renewal is answered, by what the log says.

use super::{GroupLease, RegisteredHolder, Registration, RegistrationState};
use crate::lease::renewal::{Refusal, Renewal};
use crate::lease::terms::Terms;

/// Seats that are looked through one after the other.
const FEW: usize = 16;

impl GroupLease {
    /// Whether a renewal may be granted, as of this state.
    ///
    /// # Errors
    /// Why not.
    pub fn judge(&self, renewal: &Renewal) -> Result<(), Refusal> {
        if let Some(fence) = self.fence.as_ref().filter(|fence| fence.plane == renewal.plane) {
            return Err(Refusal::Fenced { fence: fence.index, epoch: fence.epoch });
        }
        let known = self.seat_of(renewal);
        if known.is_none_or(|known| known.standing != RegistrationState::Live {}) {
            return Err(Refusal::NotRegistered {});
        }
        // While a fence stands, the last that did.
        let last = || self.fence.as_ref().map(|fence| (&fence.plane, fence.epoch));
        let (plane, epoch) = self.active().or_else(last).ok_or(Refusal::NoGroup {})?;
        if self.active.is_none() || renewal.plane != *plane || renewal.epoch != epoch {
            return Err(Refusal::NotActive { plane: plane.clone(), epoch });
        }
        let Terms { lease, keep, .. } = self.terms;
        if (renewal.lease, renewal.keep) == (lease, keep) {
            Ok(())
        } else {
            Err(Refusal::OtherTerms { lease, keep })
        }
    }

    fn seat_of(&self, renewal: &Renewal) -> Option<&Registration> {
        let Renewal { plane, holder, .. } = renewal;
        if self.seats.len() > FEW {
            return self
                .seats
                .get(&RegisteredHolder { plane: plane.clone(), holder: holder.clone() });
        }
        // Thousands of groups are asked about at once: of few processes one is found by its number sooner than by names.
        let own = |seat: &RegisteredHolder| {
            seat.holder.run == holder.run && seat.plane == *plane && seat.holder == *holder
        };
        self.seats.iter().find(|(seat, _)| own(seat)).map(|(_, known)| known)
    }
}
