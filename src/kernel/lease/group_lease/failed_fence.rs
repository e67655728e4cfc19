//! An agent that cannot stop its service. The end of its lease then proves nothing, even if it falls silent. The fence
//! waits until it confirms the stop, its host is cut off, or an operator removes it. Since ruleset 15.

use std::collections::BTreeSet;

use biplane_model::{HolderName, HostName};
use serde::{Deserialize, Serialize};

use super::{GroupLease, RegistrationState};
use crate::lease::lease_error::{LeaseResult, TenureError};
use crate::lease::processes::{ProcessReport, ProcessState};
use crate::lease::renewal::{Holder, Run};

pub(crate) struct FailedFence<'a> {
    pub(crate) agent: &'a HolderName,
    pub(crate) host: &'a HostName,
    pub(crate) error: Option<&'a String>,
}

/// A process's report about a fence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum FenceWord {
    Failed(Run),
    Stopped(Run),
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
            if registered.plane != report.plane || registered.holder.name != agent.name {
                continue;
            }
            match known.fence_word {
                // A process's own report holds until it confirms its stop.
                Some(FenceWord::Failed(run)) if run == registered.holder.run => {}
                // The confirmation has overtaken this report.
                Some(FenceWord::Stopped(run)) if run == agent.run => {}
                _ => {
                    known.processes = Some(Box::new(report.clone()));
                    known.fence_word = Some(FenceWord::Failed(agent.run));
                }
            }
        }
        Ok(())
    }

    /// Forgets what `agent`, or its earlier processes `after`, have said of a fence that has now succeeded. On a new
    /// disk, it knows nothing of the registered process, whose lease the fence therefore still waits for.
    pub(crate) fn forget_failed_fence(
        &mut self,
        agent: &Holder,
        after: &BTreeSet<Run>,
        fence: u64,
    ) -> LeaseResult {
        let plane = self.fence_in_progress(fence)?.plane.clone();
        for (registered, known) in &mut self.seats {
            if registered.plane != plane || registered.holder.name != agent.name {
                continue;
            }
            if let Some(FenceWord::Failed(run)) = known.fence_word {
                if run != agent.run && !after.contains(&run) {
                    continue;
                }
                known.processes = None;
            }
            known.fence_word = Some(FenceWord::Stopped(agent.run));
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
