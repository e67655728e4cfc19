//! An agent that cannot stop its service. The end of its lease then proves nothing, even if it falls silent. The fence
//! waits until it confirms the stop, its host is cut off, or an operator removes it. Since ruleset 15.

use std::collections::BTreeSet;

use biplane_model::{HolderName, HostName};

use super::{GroupLease, RegistrationState};
use crate::lease::lease_error::{LeaseResult, TenureError};
use crate::lease::processes::{ProcessReport, ProcessState};
use crate::lease::renewal::{Holder, Run};

pub(crate) struct FailedFence<'a> {
    pub(crate) agent: &'a HolderName,
    pub(crate) host: &'a HostName,
    pub(crate) error: Option<&'a String>,
}

impl GroupLease {
    /// Records the report for each process of that name, because a new one cannot register during the fence.
    pub(crate) fn note_failed_fence(
        &mut self,
        agent: &Holder,
        report: &ProcessReport,
    ) -> LeaseResult {
        let fence = self.fence.as_ref().ok_or(TenureError::NotFenced {})?;
        if fence.plane != report.plane || fence.epoch != report.epoch || fence.done.is_some() {
            return Err(TenureError::NotFenced {});
        }
        for (registered, known) in &mut self.seats {
            // A process's own word stands until it confirms its stop.
            let has_own_word = known.fence_failed_by == Some(registered.holder.run);
            if registered.plane == report.plane
                && registered.holder.name == agent.name
                && !has_own_word
            {
                known.processes = Some(Box::new(report.clone()));
                known.fence_failed_by = Some(agent.run);
            }
        }
        Ok(())
    }

    /// Forgets what `agent`, or its earlier processes `after`, have said of a fence that has now succeeded. Returns
    /// whether they had said anything.
    pub(super) fn forget_failed_fence(&mut self, agent: &Holder, after: &BTreeSet<Run>) -> bool {
        let mut is_changed = false;
        for (registered, known) in &mut self.seats {
            let Some(run) = known.fence_failed_by else { continue };
            if registered.holder.name == agent.name && (run == agent.run || after.contains(&run)) {
                (known.processes, known.fence_failed_by) = (None, None);
                is_changed = true;
            }
        }
        is_changed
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
