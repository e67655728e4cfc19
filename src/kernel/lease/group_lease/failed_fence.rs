//! An agent that cannot stop its service. The end of its lease then proves nothing, even if it falls silent. The fence
//! waits until it confirms the stop, its host is cut off, or an operator removes it. Since ruleset 15.

use biplane_model::{HolderName, HostName};

use super::{GroupLease, RegistrationState};
use crate::lease::lease_error::{LeaseResult, TenureError};
use crate::lease::processes::{ProcessReport, ProcessState};

pub(crate) struct FailedFence<'a> {
    pub(crate) agent: &'a HolderName,
    pub(crate) host: &'a HostName,
    pub(crate) error: Option<&'a String>,
}

impl GroupLease {
    /// Records the report for each process of that name, because a new one cannot register during the fence.
    pub(crate) fn note_failed_fence(
        &mut self,
        agent: &HolderName,
        report: &ProcessReport,
    ) -> LeaseResult {
        let fence = self.fence.as_ref().ok_or(TenureError::NotFenced {})?;
        if fence.plane != report.plane || fence.epoch != report.epoch || fence.done.is_some() {
            return Err(TenureError::NotFenced {});
        }
        for (registered, known) in &mut self.seats {
            if registered.plane == report.plane && registered.holder.name == *agent {
                known.processes = Some(Box::new(report.clone()));
            }
        }
        Ok(())
    }

    /// Returns the first agent that the present fence waits for, and that has said that it cannot stop.
    pub(crate) fn failed_fence(&self) -> Option<FailedFence<'_>> {
        self.fence.as_ref()?;
        let mut live =
            self.seats.iter().filter(|(_, it)| it.standing == RegistrationState::Live {});
        live.find_map(|(registered, known)| {
            let report = known.processes.as_ref()?;
            (report.state == ProcessState::FenceFailed).then_some(FailedFence {
                agent: &registered.holder.name,
                host: &known.host,
                error: report.error.as_ref(),
            })
        })
    }
}
