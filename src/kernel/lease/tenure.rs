//! What the log says of an exclusive group's lease: who may act, who might still, and what is accounted for. Part of the ledger's
//! state: a fold of commands, each total, each refused with a reason that changes nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::fenced_by::Asked;
use super::limits::{REGISTERED, RUNS_FOLLOWED};
use super::renewal::{Holder, Run, Unwell};
use super::tenure_error::{Outcome, TenureError};
use super::terms::Terms;
use crate::domain::{Epoch, HolderName, HostName, PlaneName, pairs};
use crate::mutants::{self, Mutant};

mod fenced;
mod judge;
mod restored;

pub use restored::RestoredFence;

/// Whether a registered process may still be granted anything.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RegistrationState {
    /// It may.
    Live {},
    /// Not since the entry at this index, and what it was granted before may not have ended: it is waited for all the same.
    Tombstone {
        /// The entry that removed it, or that brought another process of its name.
        since: u64,
    },
}

/// One process as a holder on one plane: a gateway is one on both.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RegisteredHolder {
    /// On which plane.
    pub plane: PlaneName,
    /// Who.
    pub holder: Holder,
}

/// One seat: it may act for the group, or might.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Registration {
    /// On which host: what a fencing device confirms.
    pub host: HostName,
    /// The entry that registered it.
    pub at: u64,
    /// Whether it is one still.
    pub standing: RegistrationState,
    /// The epoch at which it last said that it acts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub acts: Option<Epoch>,
    /// What it last said of a service that is not well.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unwell: Option<Unwell>,
    /// Whether it is a gateway: it lets nobody through, and runs nothing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub gateway: bool,
    /// Those of its name that ran before it: what they said is late, and takes its seat from nobody.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub after: BTreeSet<Run>,
}

impl Registration {
    /// Whether it stopped what it had started at this epoch because that was not well.
    pub fn has_stopped(&self, epoch: Epoch) -> bool {
        self.unwell.as_ref().is_some_and(|unwell| unwell.stopped && unwell.epoch == epoch)
    }
}

/// A fence under way, or done.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Fence {
    /// The entry that fenced: everything that ends it names it.
    pub index: u64,
    /// The plane that may act no more.
    pub plane: PlaneName,
    /// Up to this epoch.
    pub epoch: Epoch,
    /// Whether there was anybody to be accounted for, or whoever was has resigned. Of nobody nothing is known: then only time will
    /// do.
    pub anybody: bool,
    /// How it was ended; while it is under way, nothing.
    pub done: Option<Proof>,
    /// Whether it was set by a restore, which knows nothing of the grants since the backup. Since ruleset 9.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored: Option<RestoredFence>,
}

/// Why nobody acts on a fenced plane any more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Proof {
    /// Whoever says so has waited W since it applied the fence.
    Waited,
    /// Everybody of the wait set has returned, or its host is confirmed to be fenced.
    Accounted,
}

/// The lease of one group.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct GroupLease {
    /// Which plane may act, and at which epoch.
    active: Option<(PlaneName, Epoch)>,
    /// The newest epoch that any plane was given, or that was fenced.
    last: Epoch,
    fence: Option<Fence>,
    #[serde(with = "pairs")]
    seats: BTreeMap<RegisteredHolder, Registration>,
    /// What was asked last to cut off each host whose holders are waited for.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    asked: BTreeMap<HostName, Asked>,
    /// Whether somebody has resigned from the plane that may act, since it may.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    resigned: bool,
    terms: Terms,
    /// The longest of each that a holder may still go by: since the last fence that is done.
    longest: Terms,
    /// The entry that it began with: what ran before may run without a lease. 0 where nobody wrote it down.
    #[serde(default, skip_serializing_if = "is_zero")]
    began: u64,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_zero(number: &u64) -> bool {
    *number == 0
}

impl GroupLease {
    /// A group begins: this plane may act, at this epoch.
    pub const fn new(plane: PlaneName, epoch: Epoch, terms: Terms) -> Self {
        let active = Some((plane, epoch));
        let seats = BTreeMap::new();
        let asked = BTreeMap::new();
        let (fence, resigned) = (None, false);
        let (last, longest, began) = (epoch, terms, 0);
        Self { active, last, fence, seats, asked, resigned, terms, longest, began }
    }

    /// The same, of a group that had a lease before, or none: it begins with this entry, and no epoch up to this one is given again.
    #[must_use]
    pub fn beginning(mut self, index: u64, last: Epoch) -> Self {
        (self.began, self.last) = (index, self.last.max(last));
        self
    }

    /// The entry that it began with.
    pub const fn began(&self) -> u64 {
        self.began
    }

    /// Which plane may act, and at which epoch; none while a fence stands.
    pub fn active(&self) -> Option<(&PlaneName, Epoch)> {
        self.active.as_ref().map(|(plane, epoch)| (plane, *epoch))
    }

    /// The fence that stands.
    pub const fn fence_standing(&self) -> Option<&Fence> {
        self.fence.as_ref()
    }

    /// The terms in force.
    pub const fn terms(&self) -> &Terms {
        &self.terms
    }

    /// Whether no time makes sure that its holders have stopped. Of a plane on which nobody was registered it does: nobody was
    /// granted anything there.
    pub fn keeps(&self) -> bool {
        let nobody = self
            .fence
            .as_ref()
            .is_some_and(|fence| !fence.anybody && self.wait_set(&fence.plane).next().is_none());
        let opens = mutants::active(Mutant::M97RestoredOpensUncertified);
        (self.longest.keep && !nobody) || (self.awaits_certificate() && !opens)
    }

    /// W: how long the end of every lease is waited for, under the longest terms that anybody may still go by.
    pub fn wait(&self) -> Duration {
        self.longest.wait()
    }

    /// The newest epoch that any plane was given.
    pub const fn last(&self) -> Epoch {
        self.last
    }

    /// Everybody who is registered, or was and is waited for.
    pub const fn seats(&self) -> &BTreeMap<RegisteredHolder, Registration> {
        &self.seats
    }

    /// How many processes of a plane may be granted something, and how many of them say that they act at this epoch. Where an
    /// agent runs what acts, gateways are not counted: a way that is open leads nowhere by itself.
    pub fn acting(&self, plane: &PlaneName, epoch: Epoch) -> (usize, usize) {
        let live = || {
            let here = |(seat, known): &(&RegisteredHolder, &Registration)| {
                seat.plane == *plane && known.standing == RegistrationState::Live {}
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

    /// The entries that those who are waited for without a fence were removed by.
    pub fn buried(&self) -> impl Iterator<Item = (&RegisteredHolder, u64)> {
        self.seats.iter().filter_map(|(seat, known)| match known.standing {
            RegistrationState::Tombstone { since } => Some((seat, since)),
            RegistrationState::Live {} => None,
        })
    }

    /// A process takes a seat. Another one of its name is granted nothing from now on; of those that ran before it on its disk,
    /// and have ended, nobody has to wait for anything: it has stopped what they left.
    ///
    /// # Errors
    /// While that plane is being fenced, for a process that was removed or followed, by one that came after it too, or when there
    /// are too many.
    pub fn register(
        &mut self,
        seat: RegisteredHolder,
        (host, after): (HostName, &BTreeSet<Run>),
        index: u64,
    ) -> Outcome {
        if let Some(fence) = self.fence.as_ref().filter(|fence| fence.plane == seat.plane) {
            return Err(TenureError::Fencing { plane: fence.plane.clone() });
        }
        if let Some(known) = self.seats.get(&seat) {
            let live = known.standing == RegistrationState::Live {};
            return if live { Ok(()) } else { self.take_back(&seat, index) };
        }
        let late = |(other, known): (&RegisteredHolder, &Registration)| {
            other.holder.name == seat.holder.name && known.after.contains(&seat.holder.run)
        };
        if self.seats.iter().any(late) {
            return Err(TenureError::Again {});
        }
        let followed = |other: &RegisteredHolder, known: &Registration| {
            other.plane == seat.plane
                && other.holder.name == seat.holder.name
                && known.host == host
                && after.contains(&other.holder.run)
                && other.holder.run != seat.holder.run
        };
        let follows = self.seats.iter().any(|(other, known)| followed(other, known));
        if self.seats.len() >= REGISTERED && !follows {
            return Err(TenureError::Full {});
        }
        // Those before it that have ended followed others, and so does it.
        let theirs = self.seats.iter().filter(|(other, known)| followed(other, known));
        let theirs = theirs.flat_map(|(_, known)| known.after.iter());
        let all = after.iter().chain(theirs).copied().filter(|run| *run != seat.holder.run);
        let mut before = BTreeSet::new();
        for run in all {
            if before.len() < RUNS_FOLLOWED {
                before.insert(run);
            }
        }
        self.seats.retain(|other, known| !followed(other, known));
        self.bury(index, |other| other.name == seat.holder.name && *other != seat.holder);
        let standing = RegistrationState::Live {};
        let (acts, unwell, gateway, after) = (None, None, false, before);
        let taken = Registration { host, at: index, standing, acts, unwell, gateway, after };
        self.seats.insert(seat, taken);
        Ok(())
    }

    /// A process that was removed asks once more. With `keep` no time frees its seat, and it is waited for as long as it lives: it takes
    /// the seat back. Elsewhere it is given another one when the end of its last lease was waited for.
    fn take_back(&mut self, seat: &RegisteredHolder, index: u64) -> Outcome {
        let follows = |(other, known): (&RegisteredHolder, &Registration)| {
            let live = known.standing == RegistrationState::Live {};
            other.holder.name == seat.holder.name
                && (live || known.after.contains(&seat.holder.run))
        };
        if !self.longest.keep || self.seats.iter().any(follows) {
            return Err(TenureError::Again {});
        }
        if let Some(known) = self.seats.get_mut(seat) {
            (known.standing, known.at) = (RegistrationState::Live {}, index);
            (known.acts, known.unwell) = (None, None);
        }
        Ok(())
    }

    /// Who has this seat is a gateway.
    pub fn carries(&mut self, seat: &RegisteredHolder) {
        if let Some(known) = self.seats.get_mut(seat) {
            known.gateway = true;
        }
    }

    /// A process says that it has stopped, and ends: it asks for nothing any more, and nobody waits for it.
    ///
    /// # Errors
    /// When it has no seat.
    pub fn resign(&mut self, holder: &Holder) -> Outcome {
        let on = self.active.as_ref().map(|(plane, _)| plane);
        let (before, mut resigned) = (self.seats.len(), false);
        self.seats.retain(|seat, _| {
            let own = seat.holder == *holder;
            resigned |= own && Some(&seat.plane) == on;
            !own
        });
        self.resigned |= resigned;
        if self.seats.len() < before { Ok(()) } else { Err(TenureError::Unknown {}) }
    }

    /// Whoever is called so is granted nothing from now on.
    ///
    /// # Errors
    /// When nobody live is.
    pub fn remove(&mut self, name: &HolderName, index: u64) -> Outcome {
        if self.bury(index, |holder| holder.name == *name) {
            Ok(())
        } else {
            Err(TenureError::Unknown {})
        }
    }

    fn bury(&mut self, since: u64, who: impl Fn(&Holder) -> bool) -> bool {
        let mut any = false;
        for (seat, known) in &mut self.seats {
            if known.standing == (RegistrationState::Live {}) && who(&seat.holder) {
                known.standing = RegistrationState::Tombstone { since };
                any = true;
            }
        }
        if mutants::active(Mutant::M44RemovedForgotten) {
            self.seats.retain(|_, known| known.standing == RegistrationState::Live {});
        }
        any
    }

    /// A tombstone's last lease has ended: whoever says so has waited W since it applied the entry that made it one.
    ///
    /// # Errors
    /// When it is none of that entry.
    pub fn forget(&mut self, seat: &RegisteredHolder, since: u64) -> Outcome {
        let known = self.seats.get(seat).map(|known| known.standing);
        if known != Some(RegistrationState::Tombstone { since }) {
            return Err(TenureError::Unknown {});
        }
        self.seats.remove(seat);
        Ok(())
    }

    /// A process says that it acts, at this epoch.
    ///
    /// # Errors
    /// When it holds no seat there, or its plane may not act at that epoch.
    pub fn started(&mut self, seat: &RegisteredHolder, epoch: Epoch) -> Outcome {
        if self.active != Some((seat.plane.clone(), epoch)) {
            return Err(TenureError::NotActive { epoch });
        }
        let live = |known: &&mut Registration| known.standing == RegistrationState::Live {};
        let known = self.seats.get_mut(seat).filter(live).ok_or(TenureError::Unknown {})?;
        if !known.has_stopped(epoch) {
            (known.acts, known.unwell) = (Some(epoch), None);
        }
        Ok(())
    }

    pub(super) fn seat_mut(&mut self, seat: &RegisteredHolder) -> Option<&mut Registration> {
        self.seats.get_mut(seat)
    }

    /// From this entry on nobody is granted anything: the plane that could act is fenced, at its epoch.
    ///
    /// # Errors
    /// When a fence stands.
    pub fn fence(&mut self, index: u64) -> Outcome {
        let Some((plane, epoch)) = self.active.take() else {
            let plane = self.fence.as_ref().map(|fence| fence.plane.clone());
            return Err(
                plane.map_or(TenureError::Unknown {}, |plane| TenureError::Fencing { plane })
            );
        };
        let anybody = self.resigned || self.wait_set(&plane).next().is_some();
        self.fence = Some(Fence { index, plane, epoch, anybody, done: None, restored: None });
        self.asked.clear();
        Ok(())
    }

    /// Everybody who may still act on a plane.
    pub fn wait_set<'a>(&'a self, plane: &'a PlaneName) -> impl Iterator<Item = &'a Holder> {
        self.seats.keys().filter(move |seat| seat.plane == *plane).map(|seat| &seat.holder)
    }

    /// A process says that it has stopped, for this fence: nothing that it was granted counts any more, nor that those were who ran
    /// before it on its disk and have ended.
    ///
    /// # Errors
    /// When that fence does not stand, or the process is not waited for.
    pub fn returned(&mut self, holder: &Holder, after: &BTreeSet<Run>, fence: u64) -> Outcome {
        let fence = self.mistaken(fence, Mutant::M43AnyReturnCounts);
        let plane = self.under_way(fence)?.plane.clone();
        let all = mutants::active(Mutant::M65OneStandsForTwins);
        let before = self.seats.len();
        self.seats.retain(|seat, _| {
            let Holder { name, run } = &seat.holder;
            seat.plane != plane
                || *name != holder.name
                || !(*run == holder.run || after.contains(run) || all)
        });
        if self.seats.len() < before { Ok(()) } else { Err(TenureError::Unknown {}) }
    }

    fn under_way(&self, named: u64) -> Result<&Fence, TenureError> {
        let fence = self.fence.as_ref().ok_or(TenureError::NotFenced {})?;
        if fence.index != named {
            return Err(TenureError::OtherFence { named, stands: fence.index });
        }
        if fence.done.is_some() { Err(TenureError::Done {}) } else { Ok(fence) }
    }

    /// Whether everybody of the wait set of the fence that stands is accounted for.
    ///
    /// # Errors
    /// How many are not.
    pub fn accounted(&self) -> Outcome {
        let fence = self.fence.as_ref().ok_or(TenureError::NotFenced {})?;
        let left = self.wait_set(&fence.plane).count();
        let anybody = fence.anybody || mutants::active(Mutant::M50NobodyHasReturned);
        if anybody && left == 0 { Ok(()) } else { Err(TenureError::Unaccounted { left }) }
    }

    /// The fence of this entry is done: nobody acts on its plane.
    ///
    /// # Errors
    /// When another one stands, or the proof does not hold.
    pub fn fence_done(&mut self, fence: u64, proof: Proof) -> Outcome {
        let fence = self.mistaken(fence, Mutant::M51EarlierProofTaken);
        let plane = self.under_way(fence)?.plane.clone();
        match proof {
            Proof::Accounted => self.accounted()?,
            Proof::Waited if self.keeps() => return Err(TenureError::Keeps {}),
            // Every lease has ended, and whoever had one must register anew.
            Proof::Waited => self.seats.retain(|seat, _| seat.plane != plane),
        }
        if let Some(fence) = &mut self.fence {
            fence.done = Some(proof);
        }
        self.longest = self.terms;
        Ok(())
    }

    /// A plane may act, at a new epoch.
    ///
    /// # Errors
    /// Before a fence is done, or at an epoch that is not new.
    pub fn activate(&mut self, plane: PlaneName, epoch: Epoch) -> Outcome {
        let fence = self.fence.as_ref().ok_or(TenureError::NotFenced {})?;
        if fence.done.is_none() {
            return Err(TenureError::NotDone {});
        }
        if epoch <= self.last && !mutants::active(Mutant::M42WayBackKeepsEpoch) {
            return Err(TenureError::OldEpoch { epoch, last: self.last });
        }
        (self.active, self.last, self.fence) = (Some((plane, epoch)), epoch, None);
        self.resigned = false;
        self.asked.clear();
        Ok(())
    }

    /// This fence; with the planted fault, the one that stands.
    fn mistaken(&self, fence: u64, fault: Mutant) -> u64 {
        let stands = self.fence.as_ref().map_or(fence, |stands| stands.index);
        if stands != fence && mutants::active(fault) { stands } else { fence }
    }

    /// Other terms are in force from now on. Whoever goes by the old ones is refused its next renewal, and is waited for by the
    /// longer of both.
    pub fn set_terms(&mut self, terms: Terms) {
        let keep = self.longest.keep;
        self.longest = self.longest.longest(terms);
        if self.fence.is_some() {
            // Nobody is granted anything by the new terms before the next plane is opened.
            self.longest.keep = keep;
        }
        if mutants::active(Mutant::M45LongLeasesForgotten) {
            self.longest = terms;
        }
        self.terms = terms;
    }
}
