//! Decides from the replicated state whether a renewal is granted.

use super::{GroupLease, RegisteredHolder, Registration, RegistrationState};
use crate::lease::renewal::{Refusal, Renewal};
use crate::lease::terms::Terms;

/// Maximum number of lease registrations that are searched linearly. More are looked up by key.
const LINEAR_SEARCH_MAX: usize = 16;

impl GroupLease {
    /// Checks whether `renewal` may be granted in this state.
    ///
    /// # Errors
    /// Returns the reason for the refusal.
    pub fn judge(&self, renewal: &Renewal) -> Result<(), Refusal> {
        if let Some(fence) = self.fence.as_ref().filter(|fence| fence.plane == renewal.plane) {
            return Err(Refusal::Fenced { fence: fence.index, epoch: fence.epoch });
        }
        let known = self.seat_of(renewal);
        if known.is_none_or(|known| known.standing != RegistrationState::Live {}) {
            return Err(Refusal::NotRegistered {});
        }
        // While the lease is revoked (fenced), report the plane that was active last.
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
        if self.seats.len() > LINEAR_SEARCH_MAX {
            return self
                .seats
                .get(&RegisteredHolder { plane: plane.clone(), holder: holder.clone() });
        }
        // This is a hot path, because one batch can renew thousands of groups. With few
        // registrations, a scan that compares process ids first is faster than a lookup by name.
        let own = |registered: &RegisteredHolder| {
            registered.holder.run == holder.run
                && registered.plane == *plane
                && registered.holder == *holder
        };
        self.seats.iter().find(|(registered, _)| own(registered)).map(|(_, known)| known)
    }
}
