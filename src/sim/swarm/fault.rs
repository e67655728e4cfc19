//! The kinds of fault, and the choice of kinds for a seed.

use std::collections::BTreeSet;

use biplane_model::listed;

use crate::rng::Rng;

/// Minimum number of kinds of fault in a seed.
pub const FEWEST: usize = 3;

listed! {
    /// A kind of fault.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Fault {
        /// A plane dies, hangs, slows down or returns errors.
        Plane,
        /// One service on one plane is unhealthy.
        Service,
        /// Both planes are unhealthy at once.
        BothPlanes,
        /// A plane fails and recovers repeatedly.
        Flap,
        /// An observer cannot reach a plane.
        Blind,
        /// Processes are killed.
        Crash,
        /// All controllers are killed at once.
        PowerFailure,
        /// A process is killed right after it sent a Raft vote, while several candidates compete in
        /// that term.
        CrashAfterVote,
        /// A process is killed between two outputs of its kernel, such as messages or disk writes.
        CrashBetweenOutputs,
        /// A process is killed during a disk write.
        CrashInWrite,
        /// The leader dies together with a plane.
        LeaderAndPlane,
        /// A node is cut off.
        CutOff,
        /// The leader is cut off.
        LeaderCutOff,
        /// One link is cut.
        Cut,
        /// One direction of one link is cut.
        OneWay,
        /// Messages are lost.
        Loss,
        /// Messages are duplicated, and the copies arrive late.
        Duplicates,
        /// Messages are delayed.
        Clog,
        /// A process is paused.
        Pause,
        /// A machine is suspended, and its monotonic clock stops.
        Suspend,
        /// A process is stopped cleanly.
        CleanStop,
        /// A process is paused between reading the clock and using it.
        PauseAfterRead,
        /// Clocks drift.
        ClockRate,
        /// Wall clocks jump.
        WallStep,
        /// A disk stalls.
        DiskStall,
        /// A disk fails.
        DiskFail,
        /// A disk reports a sync that it did not do.
        DiskLie,
        /// Responses to reads are delayed, while disks stall.
        SlowAnswers,
        /// Probes are lost.
        ProbeLoss,
        /// The gateway's process dies.
        Gateway,
        /// A broken plane reports that it is healthy.
        Lie,
        /// A plane cannot carry all traffic.
        Overload,
        /// Outsiders, such as gateways, clients or resolvers, cannot reach a node.
        ShutOut,
        /// A disk is full.
        DiskFull,
        /// Messages of one kind between controllers or observers are delayed, lost or duplicated.
        Kinds,
        /// Traffic between a node and outsiders is lost, delayed or duplicated.
        Rough,
        /// A standalone observer crashes, is cut off, cannot reach a plane, or has a drifting
        /// clock.
        Observer,
        /// A plane's site is partitioned, together with its controllers.
        Site,
        /// The configuration changes during a failover.
        Reconfigure,
    }
}

impl Fault {
    /// The faults of `Profile::Plain`.
    const PLAIN: [Self; 6] =
        [Self::Plane, Self::Service, Self::Crash, Self::CutOff, Self::Cut, Self::LeaderAndPlane];
    const NETWORK: [Self; 12] = [
        Self::Plane,
        Self::ShutOut,
        Self::Kinds,
        Self::Rough,
        Self::Site,
        Self::CutOff,
        Self::LeaderCutOff,
        Self::Cut,
        Self::OneWay,
        Self::Loss,
        Self::Duplicates,
        Self::Clog,
    ];
    const DISKS: [Self; 8] = [
        Self::Plane,
        Self::DiskFull,
        Self::Crash,
        Self::PowerFailure,
        Self::CrashInWrite,
        Self::DiskStall,
        Self::DiskFail,
        Self::DiskLie,
    ];
    const CLOCKS: [Self; 6] = [
        Self::Plane,
        Self::Pause,
        Self::Suspend,
        Self::PauseAfterRead,
        Self::ClockRate,
        Self::WallStep,
    ];
    const PLANES: [Self; 10] = [
        Self::Plane,
        Self::Lie,
        Self::Overload,
        Self::Service,
        Self::BothPlanes,
        Self::Flap,
        Self::Blind,
        Self::LeaderAndPlane,
        Self::ProbeLoss,
        Self::Observer,
    ];
}

/// The kinds of fault that a campaign, a series of runs with different seeds, may use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Profile {
    /// Each seed draws its own subset of faults. One seed in five uses the plain profile.
    #[default]
    Swarm,
    /// Plane failures, crashes and cut links.
    Plain,
    /// Plane failures and all network faults.
    Network,
    /// Plane failures, crashes and all disk faults.
    Disks,
    /// Plane failures, pauses and clock faults.
    Clocks,
    /// All faults of planes and of the paths to them.
    Planes,
    /// Like `Swarm`, with an exclusive group in every run.
    Leases,
    /// HTTP users, and faults that hit them while the health checks pass.
    Users,
}

impl Fault {
    pub(super) const fn is_network_fault(self) -> bool {
        matches!(self, Self::Loss | Self::Duplicates | Self::Clog | Self::ProbeLoss)
    }
}

/// Draws the kinds of fault for a seed.
pub(super) fn draw(rng: &mut Rng, profile: Profile) -> BTreeSet<Fault> {
    match profile {
        Profile::Swarm if rng.chance(200) => return Fault::PLAIN.into_iter().collect(),
        Profile::Swarm | Profile::Leases | Profile::Users => {}
        Profile::Plain => return Fault::PLAIN.into_iter().collect(),
        Profile::Network => return Fault::NETWORK.into_iter().collect(),
        Profile::Disks => return Fault::DISKS.into_iter().collect(),
        Profile::Clocks => return Fault::CLOCKS.into_iter().collect(),
        Profile::Planes => return Fault::PLANES.into_iter().collect(),
    }
    let keep = u32::try_from(rng.between(120, 700)).unwrap_or(300);
    let mut faults: BTreeSet<Fault> = Fault::ALL.into_iter().filter(|_| rng.chance(keep)).collect();
    // Plane failures are the main use case, so most runs have them.
    if rng.chance(900) {
        faults.insert(Fault::Plane);
    }
    while faults.len() < FEWEST || faults.iter().all(|fault| fault.is_network_fault()) {
        faults.insert(*rng.pick(&Fault::ALL));
    }
    faults
}
