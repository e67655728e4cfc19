//! Accounts for holders whose hosts are cut off, as confirmed by a fencing device that was called
//! after the fence, or by two operators.

use std::collections::BTreeSet;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{Collect as _, HostName, PlaneName};

use super::GroupLease;
use crate::lease::fenced_by::DeviceRequestId;
use crate::lease::lease_error::{LeaseResult, TenureError};

impl GroupLease {
    /// Returns the hosts of the holders that a fence in progress still waits for.
    pub fn hosts_waited_for(&self) -> BTreeSet<&HostName> {
        let Some(fence) = self.fence.as_ref().filter(|fence| fence.done.is_none()) else {
            return BTreeSet::new();
        };
        let waited_for = self.seats.iter().filter(|(holder, _)| holder.plane == fence.plane);
        waited_for.map(|(_, known)| &known.host).collect_set()
    }

    /// Returns the latest device request to cut off `host`.
    pub fn asked(&self, host: &HostName) -> Option<DeviceRequestId> {
        self.asked.get(host).copied()
    }

    /// Records a request to a device to cut off `host` for this fence. It supersedes any earlier
    /// request for that host.
    ///
    /// # Errors
    /// If that fence is not in progress, or waits for no holder on that host.
    pub fn ask_device(
        &mut self,
        host: &HostName,
        fence: u64,
        asked: DeviceRequestId,
    ) -> LeaseResult {
        self.fence_in_progress(fence)?;
        if !self.hosts_waited_for().contains(host) {
            return Err(TenureError::Unknown {});
        }
        self.asked.insert(host.clone(), asked);
        Ok(())
    }

    /// Records a device's confirmation that it has cut off `host`, and drops the holders there from
    /// the fenced plane.
    ///
    /// # Errors
    /// If that fence is not in progress, if `asked` is not the latest request, or if the fence
    /// waits for no holder on that host.
    pub fn confirmed(
        &mut self,
        host: &HostName,
        fence: u64,
        asked: DeviceRequestId,
    ) -> LeaseResult {
        let fence = self.fence_index_with_mutant(fence, Mutant::M55AnyAnswerOfDevice);
        let plane = self.fence_in_progress(fence)?.plane.clone();
        if self.asked(host) != Some(asked) && !mutants::active(Mutant::M55AnyAnswerOfDevice) {
            return Err(TenureError::NotAsked {});
        }
        let all = mutants::active(Mutant::M56OneHostForAll);
        let before = self.seats.len();
        self.seats.retain(|holder, known| holder.plane != plane || !(all || known.host == *host));
        self.asked.remove(host);
        if self.seats.len() < before { Ok(()) } else { Err(TenureError::Unknown {}) }
    }

    /// Records the operators' certification that the service has stopped on all hosts of the fenced
    /// plane, and returns those hosts.
    ///
    /// # Errors
    /// If that fence is not in progress, or waits for no holder.
    pub fn certified(
        &mut self,
        plane: &PlaneName,
        fence: u64,
    ) -> Result<BTreeSet<HostName>, TenureError> {
        let hosts = self.may_be_certified(plane, Some(fence))?.1;
        self.seats.retain(|holder, _| holder.plane != *plane);
        self.asked.clear();
        Ok(hosts)
    }

    /// Returns the index of the fence on `plane`, and the hosts that a certification would cover.
    ///
    /// # Errors
    /// If no fence of that plane is in progress, if `named` is a different fence, or if the fence
    /// waits for no holder.
    pub fn may_be_certified(
        &self,
        plane: &PlaneName,
        named: Option<u64>,
    ) -> Result<(u64, BTreeSet<HostName>), TenureError> {
        let stands = self.fence.as_ref().filter(|fence| fence.plane == *plane);
        let index = stands.ok_or(TenureError::NotFenced {})?.index;
        self.fence_in_progress(named.unwrap_or(index))?;
        let hosts: BTreeSet<HostName> = self.hosts_waited_for().into_iter().cloned().collect_set();
        let nobody = hosts.is_empty() && !self.awaits_certificate();
        if nobody { Err(TenureError::NobodyWaitedFor {}) } else { Ok((index, hosts)) }
    }
}
