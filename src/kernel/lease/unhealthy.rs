//! Records an agent's report that its service is unhealthy.

use super::group_lease::{GroupLease, RegisteredHolder, RegistrationState};
use super::lease_error::TenureError;
use super::renewal::Unwell;

impl GroupLease {
    /// Records a holder's report that its service is unhealthy (unwell). Once the holder has
    /// reported a stop for that reason, any other report for that epoch is stale and is ignored.
    ///
    /// # Errors
    /// If the holder has no live registration, or its plane is not active at that epoch.
    pub fn unwell(
        &mut self,
        holder: &RegisteredHolder,
        report: &Unwell,
    ) -> Result<(), TenureError> {
        if self.active() != Some((&holder.plane, report.epoch)) || report.plane != holder.plane {
            return Err(TenureError::NotActive { epoch: report.epoch });
        }
        let known =
            self.holder_mut(holder).filter(|known| known.standing == RegistrationState::Live {});
        let known = known.ok_or(TenureError::Unknown {})?;
        if !known.has_stopped(report.epoch) {
            known.acts = (!report.stopped).then_some(report.epoch);
            known.unwell = Some(report.clone());
        }
        Ok(())
    }
}
