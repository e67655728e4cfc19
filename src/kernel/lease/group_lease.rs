//! The replicated lease state (tenure) of an exclusive group: the active plane, the holders that
//! may still be running, and the progress of a fence.
//!
//! The state is part of the ledger. Each command either succeeds, or is refused with a reason and
//! changes nothing.
//!
//! A *tombstone* is the registration of a removed process whose last lease may not have ended.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{Epoch, HolderName, HostName, Pairs, PlaneName};
use serde::{Deserialize, Serialize};

use super::application::ApplicationMemory;
use super::fenced_by::DeviceRequestId;
use super::lease_error::{LeaseResult, TenureError};
use super::limits::{REGISTERED, RUNS_FOLLOWED};
use super::processes::{ProcessReport, ProcessState};
use super::renewal::{Holder, Run, Unwell};
use super::terms::Terms;

mod failed_fence;
mod fenced;
mod judge;
mod lone_primary;
mod restored;

pub(crate) use failed_fence::FailedFence;
pub use restored::RestoredFence;

/// Whether a registered process can still be granted leases.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RegistrationState {
    /// The process can be granted leases.
    Live {},
    /// The process is granted nothing more. Its last lease may not have ended, so a fence still
    /// waits for it.
    Tombstone {
        /// The index of the entry that removed the process, or that registered another one with its
        /// name.
        since: u64,
    },
}

/// The key of a registration (seat): one process on one plane. A gateway registers on both planes,
/// so it has two keys.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RegisteredHolder {
    pub plane: PlaneName,
    pub holder: Holder,
}

/// The registration (seat) of a process that is allowed to run the group's service, or that was
/// removed and might still be running it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Registration {
    /// The host of the process, which a fencing device can cut off.
    pub host: HostName,
    /// The index of the entry that registered the process.
    pub at: u64,
    pub standing: RegistrationState,
    /// The epoch at which the process last reported the service as running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub acts: Option<Epoch>,
    /// The last report that the service is unhealthy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unwell: Option<Unwell>,
    /// Whether the process is a gateway, which only forwards traffic and runs no service.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub gateway: bool,
    /// Earlier processes with the same name. Their delayed registrations must not displace this
    /// one.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub after: BTreeSet<Run>,
    /// The last report about an application's processes. Since ruleset 14.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub processes: Option<Box<ProcessReport>>,
    /// The last report of a process with this name about the present fence. Since ruleset 15.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    fence_word: Option<failed_fence::FenceWord>,
}

impl Registration {
    /// Returns whether the process stopped the service at `epoch` because it was unhealthy.
    pub fn has_stopped(&self, epoch: Epoch) -> bool {
        self.unwell.as_ref().is_some_and(|unwell| unwell.stopped && unwell.epoch == epoch)
    }
}

/// The revocation of a plane's lease, in progress or complete.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Fence {
    /// The index of the entry that set the fence. Every command that ends the fence names this
    /// index.
    pub index: u64,
    /// The plane that must stop the service.
    pub plane: PlaneName,
    /// The highest epoch that is fenced.
    pub epoch: Epoch,
    /// Whether the plane had a holder when it was fenced, or one that had unregistered on exit
    /// (resigned). If it had none, there is no evidence about what runs there, and only waiting can
    /// complete the fence.
    pub anybody: bool,
    /// The proof that completed the fence, or `None` while it is in progress.
    pub done: Option<Proof>,
    /// Set if a restore from a backup created the fence. Leases that were granted after the backup
    /// are then unknown. Since ruleset 9.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored: Option<RestoredFence>,
    /// Whether the plane's primary gave no guarantee, and so may outlast its lease. Since ruleset 15.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_run_alone: bool,
}

/// The evidence that the service has stopped on a fenced plane.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Proof {
    /// The proposing controller has waited for `GroupLease::wait` since it applied the fence, or since the last grant.
    Waited,
    /// Every holder on the plane has confirmed its stop, or its host is confirmed to be cut off.
    Accounted,
}

/// The lease of one group.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct GroupLease {
    /// The active plane and its epoch.
    active: Option<(PlaneName, Epoch)>,
    /// The highest epoch that was activated or fenced.
    last: Epoch,
    fence: Option<Fence>,
    #[serde(with = "Pairs")]
    seats: BTreeMap<RegisteredHolder, Registration>,
    /// The latest device request for each host whose holders the fence waits for.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    asked: BTreeMap<HostName, DeviceRequestId>,
    /// Whether a holder on the active plane has unregistered on exit (resigned) since that plane
    /// was activated.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    resigned: bool,
    terms: Terms,
    /// The field-wise maximum of all terms since the last completed fence. A holder may still be
    /// using any of them.
    longest: Terms,
    /// The index of the entry at which the lease began, or 0 if that was not recorded. A service
    /// started earlier may be running without a lease.
    #[serde(default, skip_serializing_if = "is_zero")]
    began: u64,
    /// Since ruleset 15.
    #[serde(default, skip_serializing_if = "ApplicationMemory::is_empty")]
    pub(crate) application: ApplicationMemory,
    /// Whether earlier settings have let this lease's primary run alone. Its agent may not have seen the
    /// newest. Since ruleset 15.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) was_allowed_alone: bool,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_zero(number: &u64) -> bool {
    *number == 0
}

impl GroupLease {
    /// Creates the lease of a new group, with `plane` active at `epoch`.
    pub fn new(plane: PlaneName, epoch: Epoch, terms: Terms) -> Self {
        let active = Some((plane, epoch));
        let seats = BTreeMap::new();
        let asked = BTreeMap::new();
        let fence = None;
        let resigned = false;
        let last = epoch;
        let longest = terms;
        let began = 0;
        let application = ApplicationMemory::default();
        Self {
            active,
            last,
            fence,
            seats,
            asked,
            resigned,
            terms,
            longest,
            began,
            application,
            was_allowed_alone: false,
        }
    }

    /// Records that the lease begins at log entry `index`, and that epochs up to `last` must not be
    /// reused. The group may have existed before that entry, with or without a lease.
    #[must_use]
    pub fn beginning(mut self, index: u64, last: Epoch) -> Self {
        (self.began, self.last) = (index, self.last.max(last));
        self
    }

    /// Returns the index of the entry at which the lease began.
    pub const fn began(&self) -> u64 {
        self.began
    }

    /// Returns the active plane and its epoch, or `None` while the group is fenced.
    pub fn active(&self) -> Option<(&PlaneName, Epoch)> {
        self.active.as_ref().map(|(plane, epoch)| (plane, *epoch))
    }

    /// Returns the current fence, if any.
    pub const fn fence_standing(&self) -> Option<&Fence> {
        self.fence.as_ref()
    }

    pub const fn terms(&self) -> &Terms {
        &self.terms
    }

    /// Returns whether waiting is not enough to prove that the holders have stopped. That is so if
    /// leases never expire (`Terms::keep`), if an agent has said that its fence has failed, if a primary runs alone, or if operators
    /// have yet to certify that the controllers from before a restore are off. Even with `keep`, waiting is enough for a plane
    /// that had no holder, because no lease was granted there.
    pub fn keeps(&self) -> bool {
        let nobody = self
            .fence
            .as_ref()
            .is_some_and(|fence| !fence.anybody && self.wait_set(&fence.plane).next().is_none());
        let opens = mutants::active(Mutant::M97RestoredOpensUncertified);
        (self.longest.keep && !nobody)
            || (self.awaits_certificate() && !opens)
            || self.failed_fence().is_some()
            || self.awaits_lone_primary()
    }

    /// Returns the time to wait until every lease has expired, under the longest terms that a
    /// holder may still use.
    pub fn wait(&self) -> Duration {
        self.longest.wait()
    }

    /// Returns the highest epoch so far.
    pub const fn last(&self) -> Epoch {
        self.last
    }

    /// Returns all registrations (seats), including those of removed processes that may still run.
    pub const fn seats(&self) -> &BTreeMap<RegisteredHolder, Registration> {
        &self.seats
    }

    /// Returns the number of live holders on `plane`, and how many of them report the service as
    /// running at `epoch`. If the plane has an agent, gateways are not counted, because a gateway
    /// that forwards traffic does not prove that the service runs.
    pub fn acting(&self, plane: &PlaneName, epoch: Epoch) -> (usize, usize) {
        let live = || {
            let here = |(holder, known): &(&RegisteredHolder, &Registration)| {
                holder.plane == *plane && known.standing == RegistrationState::Live {}
            };
            self.seats.iter().filter(here)
        };
        let agents = live().any(|(_, known)| !known.gateway);
        live()
            .filter(|(_, known)| !(agents && known.gateway))
            .fold((0, 0), |(all, acting), (_, known)| {
                (all + 1, acting + usize::from(known.acts == Some(epoch)))
            })
    }

    /// Returns whether the plane with the lease runs the service.
    pub(crate) fn is_acting(&self) -> bool {
        self.active().is_some_and(|(plane, epoch)| self.acting(plane, epoch).1 > 0)
    }

    /// Returns the tombstones, each with the index of the entry that removed the process.
    pub fn buried(&self) -> impl Iterator<Item = (&RegisteredHolder, u64)> {
        self.seats.iter().filter_map(|(holder, known)| match known.standing {
            RegistrationState::Tombstone { since } => Some((holder, since)),
            RegistrationState::Live {} => None,
        })
    }

    /// Registers a process. Other processes with its name become tombstones, which a fence still
    /// waits for. The exception is its predecessors in `after`, which ran on the same host and
    /// disk. They are dropped at once, because the new process has stopped what they left running.
    ///
    /// # Errors
    /// If the plane is being fenced, if the process was removed or superseded by a successor, or if
    /// the group has too many registrations.
    pub fn register(
        &mut self,
        holder: RegisteredHolder,
        (host, after): (HostName, &BTreeSet<Run>),
        index: u64,
    ) -> LeaseResult {
        if let Some(fence) = self.fence.as_ref().filter(|fence| fence.plane == holder.plane) {
            return Err(TenureError::Fencing { plane: fence.plane.clone() });
        }
        if let Some(known) = self.seats.get(&holder) {
            let live = known.standing == RegistrationState::Live {};
            return if live { Ok(()) } else { self.revive_tombstone(&holder, index) };
        }
        let late = |(other, known): (&RegisteredHolder, &Registration)| {
            other.holder.name == holder.holder.name && known.after.contains(&holder.holder.run)
        };
        if self.seats.iter().any(late) {
            return Err(TenureError::Again {});
        }
        let followed = |other: &RegisteredHolder, known: &Registration| {
            other.plane == holder.plane
                && other.holder.name == holder.holder.name
                && known.host == host
                && after.contains(&other.holder.run)
                && other.holder.run != holder.holder.run
        };
        let follows = self.seats.iter().any(|(other, known)| followed(other, known));
        if self.seats.len() >= REGISTERED && !follows {
            return Err(TenureError::Full {});
        }
        // Inherit the predecessors of the processes that this one replaces.
        let theirs = self.seats.iter().filter(|(other, known)| followed(other, known));
        let theirs = theirs.flat_map(|(_, known)| known.after.iter());
        let all = after.iter().chain(theirs).copied().filter(|run| *run != holder.holder.run);
        let mut before = BTreeSet::new();
        for run in all {
            if before.len() < RUNS_FOLLOWED {
                before.insert(run);
            }
        }
        self.seats.retain(|other, known| !followed(other, known));
        self.mark_tombstones(index, |other| {
            other.name == holder.holder.name && *other != holder.holder
        });
        let standing = RegistrationState::Live {};
        let acts = None;
        let unwell = None;
        let gateway = false;
        let after = before;
        let taken = Registration {
            fence_word: None,
            host,
            at: index,
            standing,
            acts,
            unwell,
            gateway,
            after,
            processes: None,
        };
        self.seats.insert(holder, taken);
        Ok(())
    }

    /// Handles a removed process that registers again. With `Terms::keep` its tombstone would never
    /// expire, so the registration becomes live again unless another process has taken over its
    /// name. Without `keep`, the process is refused until its last lease has expired and the
    /// tombstone is gone.
    fn revive_tombstone(&mut self, holder: &RegisteredHolder, index: u64) -> LeaseResult {
        let follows = |(other, known): (&RegisteredHolder, &Registration)| {
            let live = known.standing == RegistrationState::Live {};
            other.holder.name == holder.holder.name
                && (live || known.after.contains(&holder.holder.run))
        };
        if !self.longest.keep || self.seats.iter().any(follows) {
            return Err(TenureError::Again {});
        }
        if let Some(known) = self.seats.get_mut(holder) {
            (known.standing, known.at) = (RegistrationState::Live {}, index);
            (known.acts, known.unwell) = (None, None);
        }
        Ok(())
    }

    /// Marks the holder of `seat` as a gateway.
    pub fn carries(&mut self, holder: &RegisteredHolder) {
        if let Some(known) = self.seats.get_mut(holder) {
            known.gateway = true;
        }
    }

    /// Unregisters a process that has stopped the service and is exiting. No fence waits for it
    /// afterwards.
    ///
    /// # Errors
    /// If the process is not registered.
    pub fn resign(&mut self, holder: &Holder) -> LeaseResult {
        let on = self.active.as_ref().map(|(plane, _)| plane);
        let before = self.seats.len();
        let mut resigned = false;
        self.seats.retain(|registered, _| {
            let own = registered.holder == *holder;
            resigned |= own && Some(&registered.plane) == on;
            !own
        });
        self.resigned |= resigned;
        if self.seats.len() < before { Ok(()) } else { Err(TenureError::Unknown {}) }
    }

    /// Turns every live process called `name` into a tombstone, which is granted nothing more.
    ///
    /// # Errors
    /// If no live process has that name.
    pub fn remove(&mut self, name: &HolderName, index: u64) -> LeaseResult {
        if self.mark_tombstones(index, |holder| holder.name == *name) {
            Ok(())
        } else {
            Err(TenureError::Unknown {})
        }
    }

    fn mark_tombstones(&mut self, since: u64, who: impl Fn(&Holder) -> bool) -> bool {
        let mut any = false;
        for (holder, known) in &mut self.seats {
            if known.standing == (RegistrationState::Live {}) && who(&holder.holder) {
                known.standing = RegistrationState::Tombstone { since };
                any = true;
            }
        }
        if mutants::active(Mutant::M44RemovedForgotten) {
            self.seats.retain(|_, known| known.standing == RegistrationState::Live {});
        }
        any
    }

    /// Drops a tombstone whose last lease has expired. The proposing controller must have waited
    /// for `wait` since it applied the entry `since`.
    ///
    /// # Errors
    /// If `seat` is not a tombstone from that entry.
    pub fn forget(&mut self, holder: &RegisteredHolder, since: u64) -> LeaseResult {
        let known = self.seats.get(holder).map(|known| known.standing);
        if known != Some(RegistrationState::Tombstone { since }) {
            return Err(TenureError::Unknown {});
        }
        self.seats.remove(holder);
        Ok(())
    }

    /// Records a holder's report that the service is running at `epoch`.
    ///
    /// # Errors
    /// If the holder has no live registration, or its plane is not active at that epoch.
    pub fn started(&mut self, holder: &RegisteredHolder, epoch: Epoch) -> LeaseResult {
        if self.active != Some((holder.plane.clone(), epoch)) {
            return Err(TenureError::NotActive { epoch });
        }
        let live = |known: &&mut Registration| known.standing == RegistrationState::Live {};
        let known = self.seats.get_mut(holder).filter(live).ok_or(TenureError::Unknown {})?;
        if !known.has_stopped(epoch) {
            (known.acts, known.unwell) = (Some(epoch), None);
        }
        Ok(())
    }

    /// Returns the live agents' reports about processes under the present lease.
    pub(crate) fn processes(&self) -> impl Iterator<Item = &ProcessReport> {
        let live = self.seats.values().filter(|it| it.standing == RegistrationState::Live {});
        live.filter_map(|it| it.processes.as_deref())
            .filter(|it| self.active() == Some((&it.plane, it.epoch)))
    }

    /// Returns the active plane, if the check of its processes fails.
    pub(crate) fn with_broken_processes(&self) -> Option<&PlaneName> {
        let (plane, epoch) = self.active()?;
        let mut failures = self
            .seats
            .values()
            .filter(|it| it.processes.is_some())
            .filter_map(|it| it.unwell.as_ref());
        failures.any(|it| it.epoch == epoch).then_some(plane)
    }

    /// Records an agent's report, unless a later one has overtaken it.
    pub(crate) fn note_processes(&mut self, holder: &Holder, report: ProcessReport) -> LeaseResult {
        if self.active() != Some((&report.plane, report.epoch)) {
            return Err(TenureError::NotActive { epoch: report.epoch });
        }
        let holder = RegisteredHolder { plane: report.plane.clone(), holder: holder.clone() };
        let live = |known: &&mut Registration| known.standing == RegistrationState::Live {};
        let known = self.seats.get_mut(&holder).filter(live).ok_or(TenureError::Unknown {})?;
        if known.processes.as_ref().is_none_or(|last| last.seq < report.seq) {
            self.application.note_units(&report.units, report.state == ProcessState::Running);
            known.processes = Some(Box::new(report));
        }
        Ok(())
    }

    pub(super) fn holder_mut(&mut self, holder: &RegisteredHolder) -> Option<&mut Registration> {
        self.seats.get_mut(holder)
    }

    /// Fences the active plane at its epoch. From entry `index` on, no renewal is granted.
    ///
    /// # Errors
    /// If the group is already fenced.
    pub fn fence(&mut self, index: u64) -> LeaseResult {
        let Some((plane, epoch)) = self.active.take() else {
            let plane = self.fence.as_ref().map(|fence| fence.plane.clone());
            return Err(
                plane.map_or(TenureError::Unknown {}, |plane| TenureError::Fencing { plane })
            );
        };
        let anybody = self.resigned || self.wait_set(&plane).next().is_some();
        self.fence = Some(Fence {
            index,
            plane,
            epoch,
            anybody,
            done: None,
            restored: None,
            may_run_alone: false,
        });
        self.asked.clear();
        Ok(())
    }

    /// Returns the holders that may still be running on `plane`.
    pub fn wait_set<'a>(&'a self, plane: &'a PlaneName) -> impl Iterator<Item = &'a Holder> {
        self.seats.keys().filter(move |holder| holder.plane == *plane).map(|holder| &holder.holder)
    }

    /// Records a holder's confirmation that it has stopped for `fence`. This drops its registration
    /// on the fenced plane, and those of the exited processes in `after` that ran earlier on its
    /// disk.
    ///
    /// # Errors
    /// If that fence is not in progress, or does not wait for the holder.
    pub fn returned(&mut self, holder: &Holder, after: &BTreeSet<Run>, fence: u64) -> LeaseResult {
        let fence = self.fence_index_with_mutant(fence, Mutant::M43AnyReturnCounts);
        let plane = self.fence_in_progress(fence)?.plane.clone();
        let all = mutants::active(Mutant::M65OneStandsForTwins);
        let before = self.seats.len();
        self.seats.retain(|registered, _| {
            let Holder { name, run } = &registered.holder;
            registered.plane != plane
                || *name != holder.name
                || !(*run == holder.run || after.contains(run) || all)
        });
        if self.seats.len() < before { Ok(()) } else { Err(TenureError::Unknown {}) }
    }

    fn fence_in_progress(&self, named: u64) -> Result<&Fence, TenureError> {
        let fence = self.fence.as_ref().ok_or(TenureError::NotFenced {})?;
        if fence.index != named {
            return Err(TenureError::OtherFence { named, stands: fence.index });
        }
        if fence.done.is_some() { Err(TenureError::Done {}) } else { Ok(fence) }
    }

    /// Checks that every holder on the fenced plane is known to have stopped.
    ///
    /// # Errors
    /// Returns `Unaccounted` if a holder may still be running or the plane had no holder, and
    /// `NotFenced` if there is no fence.
    pub fn accounted(&self) -> LeaseResult {
        let fence = self.fence.as_ref().ok_or(TenureError::NotFenced {})?;
        let left = self.wait_set(&fence.plane).count();
        let anybody = fence.anybody || mutants::active(Mutant::M50NobodyHasReturned);
        if anybody && left == 0 { Ok(()) } else { Err(TenureError::Unaccounted { left }) }
    }

    /// Completes the fence with index `fence`, given a proof that the service has stopped on its
    /// plane.
    ///
    /// # Errors
    /// If that fence is not in progress, or the proof does not hold.
    pub fn fence_done(&mut self, fence: u64, proof: Proof) -> LeaseResult {
        let fence = self.fence_index_with_mutant(fence, Mutant::M51EarlierProofTaken);
        let plane = self.fence_in_progress(fence)?.plane.clone();
        match proof {
            Proof::Accounted => self.accounted()?,
            Proof::Waited if self.keeps() => return Err(TenureError::Keeps {}),
            // Every lease has expired, so the plane's holders must register again.
            Proof::Waited => self.seats.retain(|holder, _| holder.plane != plane),
        }
        if let Some(fence) = &mut self.fence {
            fence.done = Some(proof);
        }
        self.longest = self.terms;
        Ok(())
    }

    /// Makes `plane` active at a new epoch.
    ///
    /// # Errors
    /// If there is no completed fence, or `epoch` is not higher than all earlier ones.
    pub fn activate(&mut self, plane: PlaneName, epoch: Epoch) -> LeaseResult {
        let fence = self.fence.as_ref().ok_or(TenureError::NotFenced {})?;
        if fence.done.is_none() {
            return Err(TenureError::NotDone {});
        }
        if epoch <= self.last && !mutants::active(Mutant::M42WayBackKeepsEpoch) {
            return Err(TenureError::OldEpoch { epoch, last: self.last });
        }
        (self.active, self.last, self.fence) = (Some((plane, epoch)), epoch, None);
        (self.resigned, self.was_allowed_alone) = (false, false);
        self.asked.clear();
        self.application.last.clone_from(&self.application.units);
        Ok(())
    }

    /// Returns `fence` unchanged, unless the deliberate bug `fault` is switched on for a test. Then
    /// returns the index of the current fence, so that a command for an old fence is wrongly
    /// accepted.
    fn fence_index_with_mutant(&self, fence: u64, fault: Mutant) -> u64 {
        let stands = self.fence.as_ref().map_or(fence, |stands| stands.index);
        if stands != fence && mutants::active(fault) { stands } else { fence }
    }

    /// Puts new terms in force. A holder that uses the old terms has its next renewal refused. The
    /// next fence waits long enough for leases under either set of terms to expire.
    pub fn set_terms(&mut self, terms: Terms) {
        let keep = self.longest.keep;
        self.longest = self.longest.longest(terms);
        if self.fence.is_some() {
            // No lease is granted during a fence, so a new `keep` setting must not prevent this
            // fence from completing by waiting.
            self.longest.keep = keep;
        }
        if mutants::active(Mutant::M45LongLeasesForgotten) {
            self.longest = terms;
        }
        self.terms = terms;
    }
}
