//! Applies the commands about the leases of exclusive groups, and the switchover steps that fence
//! one plane and activate the other.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use biplane_model::mutants::{self, Mutant, PLANTABLE};
use biplane_model::{Epoch, GroupName, HolderName, HostName, PlaneName, reasons};

use super::application::note_health;
use super::proof::FenceProof;
use super::unreturned::{note_replaced, note_silent, unconfirmed_agents};
use crate::lease::{
    Fence, GroupLease, Holder, LeaseEntry, ProcessReport, Proof, RegisteredHolder, Run,
    TenureError, Unwell,
};
use crate::ledger::approval::apply::close_certifications;
use crate::ledger::author::shortened;
use crate::ledger::database::apply::{
    agent_registered, check_only_agent, configure_databases, lease_began,
};
use crate::ledger::lease::state::LeaseStore;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::switchover::planned_stop::note_processes;
use crate::ledger::switchover::user_hold::release_if_started;
use crate::ledger::{Applied, Cluster, EventKind, Outcome, RefusalReason, Refused, Ruleset};
use crate::switchover::Switchover;

type Refusals = BTreeMap<GroupName, RefusalReason>;

/// The process that registers. The fields are those of `Command::Register`.
pub(crate) struct RegisteringProcess {
    pub(crate) host: HostName,
    pub(crate) after: BTreeSet<Run>,
    pub(crate) gateway: bool,
}

impl Ledger {
    /// Returns the lease table that the holders of exclusive groups follow.
    pub fn lease_entries(&self) -> BTreeMap<GroupName, LeaseEntry> {
        let entry = |(group, lease): (&GroupName, &Arc<GroupLease>)| {
            let exclusive = self.config().and_then(|config| config.groups.get(group)?.exclusive);
            let timeout = exclusive.map_or(Duration::ZERO, |exclusive| exclusive.timeout);
            let database = self.database_entry(group).map(Box::new);
            (
                group.clone(),
                LeaseEntry {
                    database,
                    processes: self.process_order(group),
                    application: self.application_entry(group).map(Box::new),
                    ..LeaseEntry::new(lease, timeout)
                },
            )
        };
        self.tenures().iter().map(entry).collect()
    }
}

/// Applies `how` to a group's lease. Fails if the group has no lease, or if `how` refuses.
pub(crate) fn change_lease(
    leases: &mut LeaseStore,
    entry: &mut Entry,
    group: &GroupName,
    how: impl FnOnce(&mut GroupLease) -> Result<(), TenureError>,
) -> Result<(), RefusalReason> {
    let tenures = Arc::make_mut(&mut leases.tenures);
    let Some(lease) = tenures.get_mut(group) else {
        return Err(RefusalReason::NotExclusive(group.clone()));
    };
    // A refusal leaves the lease unchanged.
    how(Arc::make_mut(lease)).map_err(RefusalReason::Lease)?;
    entry.applied.push(Applied::Lease(group.clone()));
    Ok(())
}

pub(crate) fn register(
    ledger: &mut Ledger,
    entry: &mut Entry,
    holder: &Holder,
    RegisteringProcess { ref host, ref after, gateway }: RegisteringProcess,
    planes: &BTreeSet<PlaneName>,
    groups: BTreeSet<GroupName>,
) -> Outcome {
    let unknown = |plane: &&PlaneName| {
        ledger.config().is_none_or(|config| config.plane_index(plane).is_none())
    };
    if let Some(plane) = planes.iter().find(unknown) {
        return Outcome::Refused(RefusalReason::NoSuchPlane(plane.clone()));
    }
    let index = entry.index;
    let mut refused = Refusals::new();
    for group in groups {
        let known = ledger.config().is_some_and(|c| c.groups.contains_key(&group));
        let mut buried = false;
        let taken = planes.iter().map(|plane| {
            if !known {
                return Err(RefusalReason::NoSuchGroup(group.clone()));
            }
            let registered = RegisteredHolder { plane: plane.clone(), holder: holder.clone() };
            if !gateway {
                check_only_agent(ledger, &group, &registered, after)?;
            }
            change_lease(&mut ledger.leases, entry, &group, |lease| {
                let taken = lease.register(registered.clone(), (host.clone(), after), index);
                if gateway {
                    lease.carries(&registered);
                }
                buried |= lease.buried().any(|(_, since)| since == index);
                taken
            })?;
            if !gateway {
                agent_registered(ledger, entry, &group, &registered);
            }
            Ok(())
        });
        match taken.filter_map(Result::err).last() {
            Some(why) => drop(refused.insert(group.clone(), why)),
            // The new process has stopped anything that its predecessors left on this host.
            None => {
                ledger.leases.clear_unconfirmed_stops(|at, name, of| {
                    at == host && *name == holder.name && *of == group
                });
            }
        }
        if buried {
            note_replaced(ledger, &group, holder, host, index);
            entry.applied.push(Applied::Waits(group, index));
        }
    }
    Outcome::Leases { refused }
}

pub(crate) fn started(
    ledger: &mut Ledger,
    entry: &mut Entry,
    holder: &Holder,
    acts: BTreeMap<GroupName, (PlaneName, Epoch)>,
    unwell: BTreeMap<GroupName, Unwell>,
    processes: BTreeMap<GroupName, ProcessReport>,
) -> Outcome {
    let mut refused = note_processes(ledger, entry, holder, processes);
    for (group, (plane, epoch)) in acts {
        let registered = RegisteredHolder { plane, holder: holder.clone() };
        if let Err(why) =
            change_lease(&mut ledger.leases, entry, &group, |t| t.started(&registered, epoch))
        {
            refused.insert(group, why);
        } else {
            note_health(ledger, &group);
            release_if_started(ledger, entry, &group);
        }
    }
    for (group, report) in unwell {
        let registered = RegisteredHolder { plane: report.plane.clone(), holder: holder.clone() };
        match change_lease(&mut ledger.leases, entry, &group, |t| t.unwell(&registered, &report)) {
            Ok(()) => {
                note_health(ledger, &group);
                emit_unhealthy_event(ledger, entry, holder, group, &report);
            }
            Err(why) => drop(refused.insert(group, why)),
        }
    }
    Outcome::Leases { refused }
}

fn emit_unhealthy_event(
    ledger: &mut Ledger,
    entry: &mut Entry,
    holder: &Holder,
    group: GroupName,
    Unwell { plane, epoch, stopped }: &Unwell,
) {
    let agent = &holder.name;
    let text = if *stopped {
        reasons::holder_unhealthy_stopped(&group, &plane, &epoch, &agent)
    } else {
        reasons::holder_unhealthy(&group, &plane, &epoch, &agent)
    };
    ledger.emit(entry, EventKind::Lease, Some(group), text);
}

pub(crate) fn returned(
    ledger: &mut Ledger,
    entry: &mut Entry,
    holder: &Holder,
    after: &BTreeSet<Run>,
    resigns: &BTreeSet<GroupName>,
    fences: BTreeMap<GroupName, u64>,
) -> Outcome {
    let mut refused = Refusals::new();
    for (group, fence) in fences {
        if ledger.has(Ruleset::V15) {
            // `returned` gives the same refusal.
            let _ = change_lease(&mut ledger.leases, entry, &group, |it| {
                it.forget_failed_fence(holder, after, fence)
            });
        }
        if let Err(why) =
            change_lease(&mut ledger.leases, entry, &group, |t| t.returned(holder, after, fence))
        {
            refused.insert(group, why);
        }
    }
    for group in resigns {
        if let Err(why) =
            change_lease(&mut ledger.leases, entry, group, |lease| lease.resign(holder))
        {
            refused.insert(group.clone(), why);
        }
    }
    Outcome::Leases { refused }
}

pub(crate) fn remove_holder(
    ledger: &mut Ledger,
    entry: &mut Entry,
    by: &str,
    name: &HolderName,
    reason: String,
) -> Outcome {
    // A lost agent may have been replaced by one with the same name on another host, which must
    // keep running. The first `RemoveHolder` command therefore only drops the record of the lost
    // agent. A second one removes the live agent.
    if ledger.leases.clear_unconfirmed_stops(|_, silent, _| silent == name) {
        let reason = shortened(reason);
        let text = reasons::lost_holder_removed(&name, &by, &reason);
        ledger.emit(entry, EventKind::Lease, None, text);
        return Outcome::Done {};
    }
    let index = entry.index;
    let groups: Vec<GroupName> = ledger.tenures().keys().cloned().collect();
    let mut removed = 0_usize;
    for group in groups {
        if change_lease(&mut ledger.leases, entry, &group, |t| t.remove(name, index)).is_ok() {
            entry.applied.push(Applied::Waits(group, index));
            removed += 1;
        }
    }
    if removed == 0 {
        return Outcome::Refused(RefusalReason::Lease(TenureError::Unknown {}));
    }
    let reason = shortened(reason);
    let text = reasons::holder_removed(&name, &removed, &by, &reason);
    ledger.emit(entry, EventKind::Lease, None, text);
    Outcome::Done {}
}

pub(crate) fn forget_seats(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
    holders: &[(RegisteredHolder, u64)],
) {
    for (holder, since) in holders {
        if let Err(why) =
            change_lease(&mut ledger.leases, entry, group, |t| t.forget(holder, *since))
        {
            entry.refuse(Refused::Lease(group.clone()), why);
        }
    }
}

/// Drops the lease of a group that was removed or made shared, once its service has stopped. This
/// frees the group's name. The command is refused for a group that is still exclusive.
pub(crate) fn dissolve(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
    proof: FenceProof,
) {
    let done = if !ledger.is_exclusive(group) {
        let FenceProof { fence, proof } = proof;
        change_lease(&mut ledger.leases, entry, group, |lease| lease.fence_done(fence, proof))
    } else {
        Err(RefusalReason::NotExclusive(group.clone()))
    };
    match done {
        Ok(()) => {
            Arc::make_mut(&mut ledger.leases.tenures).remove(group);
            ledger.leases.clear_unconfirmed_stops(|_, _, of| of == group);
            close_certifications(ledger, entry, group);
            ledger.routing.revise(entry.index);
            let text = if ledger.groups().contains_key(group) {
                reasons::lease_dissolved(&group)
            } else {
                reasons::group_name_freed(&group)
            };
            ledger.emit(entry, EventKind::Lease, Some(group.clone()), text);
        }
        Err(why) => entry.refuse(Refused::Lease(group.clone()), why),
    }
}

/// Fences the group, so that no lease is granted from this entry on. An existing fence is reused,
/// because an epoch is fenced only once.
pub(crate) fn fence_group(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
) -> Result<(), RefusalReason> {
    let index = entry.index;
    if ledger.last_tenure(group).is_some_and(|lease| lease.fence_standing().is_some()) {
        return Ok(());
    }
    let may_run_alone = ledger.may_run_alone(group);
    change_lease(&mut ledger.leases, entry, group, |lease| lease.fence(index))?;
    set_lone_primary(ledger, group, may_run_alone);
    ledger.routing.revise(index);
    entry.applied.push(Applied::Waits(group.clone(), index));
    Ok(())
}

/// Sets whether the group's fence waits for a lone primary.
pub(crate) fn set_lone_primary(ledger: &mut Ledger, group: &GroupName, may_run_alone: bool) {
    let fence = ledger.last_tenure(group).and_then(|it| it.fence_standing());
    if fence.is_some_and(|it| it.may_run_alone != may_run_alone)
        && let Some(lease) = ledger.leases.tenure_mut(group)
    {
        lease.set_lone_primary(may_run_alone);
    }
}

/// Completes the fence and activates `plane` at a new epoch, which is returned.
pub(crate) fn open_plane(
    ledger: &mut Ledger,
    entry: &mut Entry,
    group: &GroupName,
    plane: &PlaneName,
    proof: Option<FenceProof>,
) -> Result<Epoch, RefusalReason> {
    let FenceProof { fence, proof } = proof.ok_or(RefusalReason::NoProof)?;
    let lease = ledger.tenure(group);
    let lease = lease.ok_or_else(|| RefusalReason::NotExclusive(group.clone()))?;
    let last = lease.last();
    let mut epoch = ledger.routes().get(group).map_or(last, |route| route.epoch.max(last)).next();
    if mutants::active(Mutant::M42WayBackKeepsEpoch) {
        let back = lease.fence_standing().filter(|fence| fence.plane == *plane);
        epoch = back.map_or(epoch, |fence| fence.epoch);
    }
    let fenced = lease.fence_standing().map(|it| Fence { done: Some(proof), ..it.clone() });
    let silent = unconfirmed_agents(lease, proof);
    let unconfirmed = ledger.unconfirmed_on_source(group, plane);
    change_lease(&mut ledger.leases, entry, group, |lease| {
        lease.fence_done(fence, proof)?;
        // This cannot fail, because the fence is complete and the epoch is new. The lease is never
        // left half changed.
        lease.activate(plane.clone(), epoch)
    })?;
    ledger.routing.revise(entry.index);
    close_certifications(ledger, entry, group);
    lease_began(ledger, entry, group, plane, fenced.as_ref(), unconfirmed);
    let how = match proof {
        Proof::Waited => reasons::leases_expired(),
        Proof::Accounted => reasons::holders_accounted_for(),
    };
    let first_silent = silent.first().filter(|_| ledger.has(Ruleset::V5));
    let never = first_silent.map(|(name, host)| {
        let more = silent.len() - 1;
        reasons::stop_unconfirmed(&name, &host, &(more > 0).then_some(more))
    });

    if let Some(fenced) = fenced {
        note_silent(ledger, group, &fenced.plane, silent);
    }
    let text = reasons::plane_activated(&plane, &group, &epoch, &how, &never);
    ledger.emit(entry, EventKind::Lease, Some(group.clone()), text);
    Ok(epoch)
}

/// Returns the lease epoch for a switchover's new route, or `None` if the group is not exclusive.
/// Fails unless the switchover has activated its target.
pub(crate) fn opened_epoch(
    ledger: &Ledger,
    switchover: &Switchover,
) -> Result<Option<Epoch>, RefusalReason> {
    let Some(lease) = ledger.tenure(&switchover.group) else { return Ok(None) };
    match lease.active() {
        Some((plane, epoch)) if *plane == switchover.to && switchover.epoch == Some(epoch) => {
            Ok(Some(epoch))
        }
        _ => Err(RefusalReason::NotActive(switchover.to.clone())),
    }
}

/// Updates the leases for a new configuration. An added exclusive group gets a lease on the plane
/// of its route, and an existing one takes its new terms. For a group that was shared, the lease
/// starts on the standby plane, so that `open_anew` fences that plane. A group that was removed or
/// made shared is fenced until its service has stopped.
pub(crate) fn configure_leases(
    ledger: &mut Ledger,
    entry: &mut Entry,
    old: Option<&Cluster>,
    new: &Cluster,
) {
    let ruleset = ledger.ruleset();
    let index = entry.index;
    let generation = ledger.routing.first_epoch().generation;
    for (name, group) in &new.groups {
        let Some(exclusive) = &group.exclusive else { continue };
        let tenures = Arc::make_mut(&mut ledger.leases.tenures);
        if let Some(lease) = tenures.get_mut(name) {
            if *lease.terms() != exclusive.terms {
                Arc::make_mut(lease).set_terms(exclusive.terms);
            }
            continue;
        }
        let Some(route) = ledger.routing.routes().get(name) else { continue };
        let was_shared = old.is_some_and(|old| old.groups.contains_key(name));
        let other = new.other_plane(&route.plane).filter(|_| was_shared);
        let acts = other.unwrap_or(&route.plane).clone();
        let mut lease = GroupLease::new(acts, route.epoch, exclusive.terms);
        if ruleset >= Ruleset::V6.number() {
            // The group may have had an earlier lease, with higher epochs than its route.
            let last = Epoch { generation, counter: if was_shared { index } else { 1 } };
            lease = lease.beginning(index, last);
        }
        tenures.insert(name.clone(), Arc::new(lease));
        entry.applied.push(Applied::Lease(name.clone()));
    }
    configure_databases(ledger, new);
    let holds = |name: &GroupName| new.groups.get(name).is_some_and(|g| g.exclusive.is_some());
    let gone = |name: &&GroupName| !holds(name);
    let gone: Vec<GroupName> = ledger.tenures().keys().filter(gone).cloned().collect();
    for name in gone {
        // If the group is already fenced, `fence_group` reuses that fence.
        let fenced = fence_group(ledger, entry, &name);
        // Only builds for tests check this, because a panic here would stop every controller.
        assert!(fenced.is_ok() || !PLANTABLE, "a lease is open or fenced: {fenced:?}");
    }
}
