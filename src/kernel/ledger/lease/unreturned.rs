//! Tracks agents that never confirmed their stop before their leases expired and a plane was
//! activated. A live agent has stopped its service by then. If the agent was killed or hung, the
//! service may still be running.
//!
//! It is complete once the service there is proven stopped.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::{Epoch, GroupName, HolderName, HostName, PlaneName, Reason, reasons};

use super::proof::{FenceProof, Unreturned};
use crate::lease::{GroupLease, Holder, Proof, RegisteredHolder, Registration, RegistrationState};
use crate::ledger::{Ledger, Ruleset, limits};

/// Returns the agents whose service may still be running, if the fence is completed only by
/// waiting.
pub(crate) fn unconfirmed_agents(lease: &GroupLease, proof: Proof) -> Vec<(HolderName, HostName)> {
    let Some(fence) = lease.fence_standing().filter(|_| proof == Proof::Waited) else {
        return Vec::new();
    };
    let may_run = |epoch: Epoch, known: &Registration| {
        !known.gateway
            && known.standing == (RegistrationState::Live {})
            && !known.has_stopped(epoch)
    };
    let holders = lease.seats().iter();
    let left = holders
        .filter(|(holder, known)| holder.plane == fence.plane && may_run(fence.epoch, known));
    let who = |(holder, known): (&RegisteredHolder, &Registration)| {
        (holder.holder.name.clone(), known.host.clone())
    };
    left.map(who).collect()
}

/// Records the agents on other hosts whose name a new agent has taken over. The services that they
/// started may still be running.
pub(super) fn note_replaced(
    ledger: &mut Ledger,
    group: &GroupName,
    holder: &Holder,
    host: &HostName,
    index: u64,
) {
    let buried = RegistrationState::Tombstone { since: index };
    let Some(lease) = ledger.last_tenure(group) else { return };
    let left = lease.seats().iter().filter(|(registered, known)| {
        registered.holder.name == holder.name
            && known.standing == buried
            && known.host != *host
            && !known.gateway
    });
    let left: Vec<(PlaneName, HostName)> =
        left.map(|(registered, known)| (registered.plane.clone(), known.host.clone())).collect();
    for (plane, host) in left {
        note_silent(ledger, group, &plane, vec![(holder.name.clone(), host)]);
    }
}

/// Returns, for the switchover's record, the stop confirmations that were still missing when a
/// plane was activated.
pub fn missing_stop_reports(
    ledger: &Ledger,
    group: &GroupName,
    proof: Option<FenceProof>,
) -> Vec<Reason> {
    let lease = ledger.last_tenure(group).filter(|_| ledger.has(Ruleset::V5));
    let left = lease.zip(proof).map(|(lease, proof)| unconfirmed_agents(lease, proof.proof));
    let words = |(name, host)| ledger.form().of(reasons::skipped_stop_report(&name, &host));
    left.unwrap_or_default().into_iter().take(limits::UNSAID_NAMED).map(words).collect()
}

pub(crate) fn note_silent(
    ledger: &mut Ledger,
    group: &GroupName,
    plane: &PlaneName,
    who: Vec<(HolderName, HostName)>,
) {
    if !ledger.has(Ruleset::V5) || who.is_empty() {
        return;
    }
    let all = Arc::make_mut(&mut ledger.leases.unreturned);
    for (name, host) in who {
        let full = all.values().map(BTreeMap::len).sum::<usize>() >= limits::UNRETURNED_KEPT;
        let known = all.get(&host).is_some_and(|here| here.contains_key(&name));
        if full && !known {
            continue;
        }
        let new = || Unreturned { plane: plane.clone(), groups: BTreeSet::new() };
        let left = all.entry(host).or_default().entry(name).or_insert_with(new);
        left.plane = plane.clone();
        left.groups.insert(group.clone());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn silent_agents_are_remembered_up_to_a_limit() {
        let mut ledger = Ledger { ruleset: Ruleset::V5.number(), ..Ledger::default() };
        let (shop, east) = (GroupName::new("shop").unwrap(), PlaneName::new("east").unwrap());
        let who = |n: usize| {
            let name = HolderName::new(&format!("a{n}")).expect("a good name");
            (name, HostName::new(&format!("h{n}")).expect("a good name"))
        };
        for (count, kept) in
            [(limits::UNRETURNED_KEPT, limits::UNRETURNED_KEPT), (1, limits::UNRETURNED_KEPT)]
        {
            let from = ledger.unreturned().len();
            note_silent(&mut ledger, &shop, &east, (from..from + count).map(who).collect());
            assert_eq!(ledger.unreturned().len(), kept);
        }
        let host = who(0).1;
        note_silent(&mut ledger, &shop, &east, vec![(who(1).0, host.clone())]);
        assert_eq!(ledger.unreturned()[&host].len(), 1, "the limit applies to known hosts too");
    }
}
