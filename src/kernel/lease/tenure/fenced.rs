//! Hosts that are cut off: by a device that was asked after the fence, or as two people say. Whoever ran there acts no more.

use std::collections::BTreeSet;

use super::GroupLease;
use crate::domain::{HostName, PlaneName};
use crate::lease::fenced_by::Asked;
use crate::lease::tenure_error::{Outcome, TenureError};
use crate::mutants::{self, Mutant};

impl GroupLease {
    /// The hosts on which somebody is waited for, while a fence is under way.
    pub fn hosts_waited_for(&self) -> BTreeSet<&HostName> {
        let Some(fence) = self.fence.as_ref().filter(|fence| fence.done.is_none()) else {
            return BTreeSet::new();
        };
        let waited_for = self.seats.iter().filter(|(seat, _)| seat.plane == fence.plane);
        waited_for.map(|(_, known)| &known.host).collect()
    }

    /// What was asked last to cut off a host.
    pub fn asked(&self, host: &HostName) -> Option<Asked> {
        self.asked.get(host).copied()
    }

    /// A device is to be asked, for this fence, to cut off a host. What was asked before counts no more.
    ///
    /// # Errors
    /// When that fence does not stand, or nobody is waited for there.
    pub fn ask_device(&mut self, host: &HostName, fence: u64, asked: Asked) -> Outcome {
        self.under_way(fence)?;
        if !self.hosts_waited_for().contains(host) {
            return Err(TenureError::Unknown {});
        }
        self.asked.insert(host.clone(), asked);
        Ok(())
    }

    /// A device has cut off a host, when it was asked so, for this fence: whoever runs there acts no more.
    ///
    /// # Errors
    /// When that fence does not stand, when the answer is to another request than the last, or nobody is waited for there.
    pub fn confirmed(&mut self, host: &HostName, fence: u64, asked: Asked) -> Outcome {
        let fence = self.mistaken(fence, Mutant::M55AnyAnswerOfDevice);
        let plane = self.under_way(fence)?.plane.clone();
        if self.asked(host) != Some(asked) && !mutants::active(Mutant::M55AnyAnswerOfDevice) {
            return Err(TenureError::NotAsked {});
        }
        let all = mutants::active(Mutant::M56OneHostForAll);
        let before = self.seats.len();
        self.seats.retain(|seat, known| seat.plane != plane || !(all || known.host == *host));
        self.asked.remove(host);
        if self.seats.len() < before { Ok(()) } else { Err(TenureError::Unknown {}) }
    }

    /// People say, for this fence, that nobody acts any more on any host of its plane: these are the hosts.
    ///
    /// # Errors
    /// When that fence does not stand, or nobody is waited for.
    pub fn certified(
        &mut self,
        plane: &PlaneName,
        fence: u64,
    ) -> Result<BTreeSet<HostName>, TenureError> {
        let hosts = self.may_be_certified(plane, Some(fence))?.1;
        self.seats.retain(|seat, _| seat.plane != *plane);
        self.asked.clear();
        Ok(hosts)
    }

    /// The fence that stands on this plane, and the hosts on which somebody is waited for: what people would speak of.
    ///
    /// # Errors
    /// When no fence of that plane stands, another one than is named does, or nobody is waited for.
    pub fn may_be_certified(
        &self,
        plane: &PlaneName,
        named: Option<u64>,
    ) -> Result<(u64, BTreeSet<HostName>), TenureError> {
        let stands = self.fence.as_ref().filter(|fence| fence.plane == *plane);
        let index = stands.ok_or(TenureError::NotFenced {})?.index;
        self.under_way(named.unwrap_or(index))?;
        let hosts: BTreeSet<HostName> = self.hosts_waited_for().into_iter().cloned().collect();
        let nobody = hosts.is_empty() && !self.awaits_certificate();
        if nobody { Err(TenureError::NobodyWaitedFor {}) } else { Ok((index, hosts)) }
    }
}
