//! The actions that a scenario can apply to a simulation: faults, repairs and client requests.

use biplane_kernel::switchover::Hook;
use biplane_model::{GroupName, labelled, listed};

use super::certificates::CertificateAction;
use super::client::ClientOperation;
use super::database::DatabaseTrouble;
use super::frame::Kind;
use super::lifecycle::LifecycleAction;
use super::paths::{PathState, Via};
use super::plane::ServiceState;
use super::programs::HookBehaviour;
use super::queue::Micros;
use super::receivers::ReceiverBehaviour;
use super::workload::UserAction;

/// The process that an action applies to. Roles are resolved when the action runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcessSelector {
    /// The node with this index.
    Node(usize),
    /// The current leader, or the first node if there is none.
    Leader,
    /// The first node that is not the leader.
    Follower,
    /// Every node.
    All,
    /// The standalone observer with this index. It can be killed, started, partitioned, cut off
    /// from a plane, and given a faulty clock.
    Observer(usize),
}

/// The directions of a network cut.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ways {
    /// The node neither sends nor receives.
    Both,
    /// The node receives nothing.
    In,
    /// The node's messages are lost.
    Out,
}

listed! {
    /// A kind of party outside the cluster that communicates with nodes.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Outsider {
        Gateway,
        /// Operators and their programs.
        Clients,
        /// Resolvers that query the node's DNS server.
        Resolvers,
        /// The public endpoint, which nodes check to verify a switchover.
        Door,
        /// The agents of exclusive groups.
        Agents,
    }
}

labelled! {
    /// A fault of an agent or its host.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum AgentTrouble {
        /// The process dies, and the service that it started keeps running.
        Crash = "crashes",
        /// The host dies, with everything that runs on it.
        Down = "host-dies",
        /// The host dies and comes back with an empty disk.
        Wiped = "host-is-new",
        /// The process is paused.
        Pause = "stands-still",
        /// The agent's hooks never end.
        Hang = "hooks-hang",
        /// Stop hooks use all their allowed time, but end before their deadline.
        Last = "hooks-last",
        /// The agent can neither send nor receive. Its service keeps running.
        CutOff = "is-cut-off",
        /// Messages to the agent are delayed: each grant by a random time within the fault, and
        /// news of fences until the fault ends.
        Late = "hears-late",
        /// Each request of the agent is delivered again, one fault duration later.
        Echo = "is-echoed",
        /// The agent's clock runs at the slowest rate of this simulation.
        SlowClock = "clock-is-slow",
        /// The host is suspended: nothing runs, and messages to it are lost. Its clock counts the
        /// time in suspend.
        Sleep = "host-sleeps",
        /// The wall clock is set back by the fault's duration. A correct agent ignores this,
        /// because leases use the monotonic clock. The fault exposes the mutant
        /// `M22LeaseOnWallClock`.
        WallBack = "wall-clock-goes-back",
    }
}

labelled! {
    /// A fault of a fencing device, with respect to one host.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum DeviceTrouble {
        /// The device does nothing and reports a failure.
        Fails = "fails",
        /// The device does nothing and never responds.
        Hangs = "hangs",
        /// The device fences the host but never responds.
        Halfway = "stops-halfway",
        /// The device fences the host, but responds only when the fault ends, and not before its
        /// deadline.
        Late = "is-late",
        /// The device does nothing and reports success. No controller can detect this, so it breaks
        /// the assumption that fencing relies on.
        Lies = "lies",
    }
}

impl DeviceTrouble {
    /// All faults except `Lies`.
    pub const HONEST: [Self; 4] = [Self::Fails, Self::Hangs, Self::Halfway, Self::Late];
}

/// The loss, duplication and delay on a link between a node and an outside party.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct LinkQuality {
    /// Lost messages per thousand.
    pub lost: u32,
    /// Duplicated messages per thousand delivered.
    pub twice: u32,
    /// Maximum extra delay of a delivered message.
    pub late: Micros,
}

/// Written by hand, so that renaming the type does not change the trace of any seed.
impl std::fmt::Debug for LinkQuality {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { lost, twice, late } = self;
        write!(f, "Rough {{ lost: {lost}, twice: {twice}, late: {late:?} }}")
    }
}

/// A filter that selects frames by kind, sender and receiver. `None` matches any.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Frames {
    pub kind: Option<Kind>,
    /// Index of the sending controller or observer.
    pub from: Option<usize>,
    /// Index of the receiving controller or observer.
    pub to: Option<usize>,
}

impl Frames {
    /// Selects the frames of one kind on every link.
    pub const fn all(kind: Kind) -> Self {
        Self { kind: Some(kind), from: None, to: None }
    }

    /// Selects all frames that a controller or observer sends (if `sent`) or receives.
    pub const fn of(place: usize, sent: bool) -> Self {
        if sent {
            Self { kind: None, from: Some(place), to: None }
        } else {
            Self { kind: None, from: None, to: Some(place) }
        }
    }

    /// Returns whether a frame of this kind on this link matches.
    pub fn has(&self, kind: Kind, from: usize, to: usize) -> bool {
        let is = |wanted: Option<usize>, place| wanted.is_none_or(|wanted| wanted == place);
        self.kind.is_none_or(|wanted| wanted == kind) && is(self.from, from) && is(self.to, to)
    }
}

/// The point at which a scheduled crash happens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CrashPoint {
    /// After this many more outputs of the kernel, such as messages and disk writes, have been
    /// carried out.
    AfterOutputs(u32),
    /// Right after the process has sent a Raft vote.
    AfterVote,
    /// During the process's next disk write.
    InWrite,
}

/// The permanent loss of a controller's disk, and the operator's steps to replace a controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberAction {
    /// The process dies, and its disk is lost.
    LoseDisk(ProcessSelector),
    /// The most recently lost or replaced disk starts on a spare machine.
    OldDiskReturns,
    /// An operator replaces a controller, whether or not it is running.
    Replace {
        who: ProcessSelector,
        /// Whether the new controller stays a learner until it is promoted.
        hold: bool,
    },
    /// An operator promotes the learner.
    Promote,
    /// An operator cancels the replacement.
    Cancel,
    /// An operator finishes any open work: replaces a lost disk, promotes a learner, or cancels a
    /// replacement that cannot continue.
    Mend,
}

labelled! {
    /// A claim of the leader about a group's future.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Forecast {
        /// Whether the group survives the failure of its active plane.
        Ready = "ready",
        /// Whether it survives the loss of that plane's whole site.
        ReadyForSite = "ready-for-site",
        /// Whether it would fail over by itself.
        Explain = "explain",
        /// Whether a planned switchover would succeed.
        DryRun = "dry-run",
    }
}

labelled! {
    /// An operator's work that moves no group, and whose result no client waits for.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Chore {
        /// Reads the state without a quorum.
        Look = "look",
        Explain = "explain",
        /// Acknowledges the oldest open alarm.
        Acknowledge = "acknowledge",
        CreateToken = "create-token",
        /// Logs in with an invalid token.
        FailLogin = "fail-login",
        /// Removes the first gateway.
        RemoveGateway = "remove-gateway",
        /// Begins five seconds of maintenance of the database.
        Maintain = "maintain",
        /// Gives the controllers the text of their cluster file, from their next start on.
        CopyFile = "copy-file",
        /// Restores the first gateway from a copy that has a later epoch than the controllers.
        RestoreGateway = "restore-gateway",
        /// Announces five seconds of work at the site without a plane.
        AnnounceWork = "announce-work",
    }
}

/// One action of a scenario. Planes are identified by index, 0 or 1.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Changes the state of a service on a plane.
    Plane {
        plane: usize,
        /// Index of the service, or `None` for all services.
        service: Option<usize>,
        state: ServiceState,
    },
    /// Kills a process.
    Crash {
        who: ProcessSelector,
        /// Time until the process restarts. With `None` it stays down.
        down: Option<Micros>,
    },
    /// Starts a process that is down.
    Start(ProcessSelector),
    /// Schedules a crash at a particular point.
    Doom {
        who: ProcessSelector,
        doom: CrashPoint,
        /// Time until the process restarts.
        down: Micros,
    },
    /// Partitions a node from all others.
    CutOff {
        who: ProcessSelector,
        ways: Ways,
        /// Duration of the cut. With `None` it lasts until links are healed.
        span: Option<Micros>,
    },
    /// Cuts the link between two nodes.
    Cut {
        from: usize,
        to: usize,
        /// Whether only messages from `from` to `to` are lost.
        one_way: bool,
        /// Duration of the cut. With `None` it lasts until links are healed.
        span: Option<Micros>,
    },
    /// Injects a temporary fault into an agent or its host.
    Agent {
        /// Index of the agent among the planes' hosts.
        which: usize,
        trouble: AgentTrouble,
        span: Micros,
    },
    /// Crashes an agent after a number of outputs, and restarts it later.
    AgentDoom {
        /// Index of the agent.
        which: usize,
        /// Number of further outputs before the crash.
        outputs: u32,
        /// Time until the agent restarts.
        down: Micros,
    },
    /// Injects a temporary fault into the database, on one plane.
    Database { plane: usize, trouble: DatabaseTrouble, span: Micros },
    /// Injects a temporary fault into the fencing device, with respect to one host.
    Device {
        /// Index of the agent on that host.
        which: usize,
        trouble: DeviceTrouble,
        span: Micros,
    },
    /// Removes all cuts: between controllers, to the planes and from outside.
    Heal,
    /// Cuts or restores an observer's link to a plane.
    Blind {
        who: ProcessSelector,
        plane: usize,
        /// `true` cuts the link, and `false` restores it.
        on: bool,
        /// Duration of the cut. With `None` it lasts until it is restored.
        span: Option<Micros>,
    },
    /// Makes an observer's link to a plane lossy and slow.
    RoughSight {
        who: ProcessSelector,
        plane: usize,
        /// Lost health checks per thousand.
        lost: u32,
        /// Maximum extra delay of the other checks.
        late: Micros,
    },
    /// Pauses a process.
    Pause {
        who: ProcessSelector,
        span: Micros,
        /// Whether to pause in the middle of the next input, right after the clock is read.
        after_read: bool,
    },
    /// Suspends a machine. Its monotonic clock stops, and its wall clock continues.
    Suspend { who: ProcessSelector, span: Micros },
    /// Stops a process gracefully, as a service manager would, and restarts it later.
    Retire {
        who: ProcessSelector,
        /// Time until the process restarts.
        down: Micros,
    },
    /// Changes the rate of a monotonic clock.
    ClockRate {
        who: ProcessSelector,
        /// Deviation from true time, in parts per million.
        ppm: i64,
    },
    /// Steps a wall clock.
    WallStep { who: ProcessSelector, by_ms: i64 },
    /// Stalls a disk.
    DiskStall { who: ProcessSelector, span: Micros },
    /// Makes each further write of a disk take this long. Writes that have waited share one.
    DiskSlow { who: ProcessSelector, write: Micros },
    /// Does a chore at the leader.
    Chore(Chore),
    /// Makes a disk fail.
    DiskFail {
        who: ProcessSelector,
        /// Time until the process restarts on a repaired disk.
        mended: Micros,
    },
    /// Fills a disk, so that writes fail until the process restarts.
    DiskFull {
        who: ProcessSelector,
        /// Time until the process restarts with free space.
        mended: Micros,
    },
    /// Flips some bits on a disk. This affects only the production store, because its in-memory
    /// stand-in has no bytes.
    DiskRots(ProcessSelector),
    /// Makes the next syncs of a disk report success without making the data durable.
    DiskLie { who: ProcessSelector, syncs: u32 },
    /// Delays matching frames.
    Hold {
        frames: Frames,
        /// Maximum delay. Zero ends the fault.
        by: Micros,
    },
    /// Drops matching frames.
    Lose {
        frames: Frames,
        /// Lost frames per thousand. Zero ends the fault.
        lost: u32,
    },
    /// Duplicates matching frames.
    Double {
        frames: Frames,
        /// Duplicated frames per thousand. Zero ends the fault.
        twice: u32,
        /// Maximum delay of the duplicate.
        within: Micros,
    },
    /// Limits a plane's capacity. Beyond it, all of the plane's services respond too slowly.
    Room {
        plane: usize,
        /// Number of groups that the plane can serve, or `None` for no limit.
        groups: Option<usize>,
    },
    /// Sets the behaviour of a switchover hook.
    Program { hook: Hook, does: HookBehaviour },
    /// Sets how the receiver of alarms with this index answers.
    Receiver { which: usize, does: ReceiverBehaviour },
    /// Stops or starts a gateway's process.
    Gateway {
        /// Index of the gateway.
        which: usize,
        /// `true` starts the process.
        up: bool,
    },
    /// Changes the state of a path from users to a plane.
    Path { via: Via, plane: usize, state: PathState },
    /// Changes what HTTP users send, or how a plane serves them.
    Users(UserAction),
    /// Cuts or restores the link between a node and one kind of outside party.
    CutApi {
        who: ProcessSelector,
        from: Outsider,
        /// `true` cuts the link, and `false` restores it.
        on: bool,
        /// Duration of the cut. With `None` it lasts until it is restored.
        span: Option<Micros>,
    },
    /// Makes the link between a node's API or DNS server and one kind of outside party lossy and
    /// slow.
    RoughApi { who: ProcessSelector, from: Outsider, rough: LinkQuality },
    /// Sends a client request to a node.
    Ask { who: ProcessSelector, wish: ClientOperation },
    /// Loses or replaces a controller.
    Member(MemberAction),
    /// Backs up, restores or upgrades the cluster.
    Lifecycle(LifecycleAction),
    /// Renews certificates, or replaces their CA.
    Certificates(CertificateAction),
    /// Ends the loss, duplication and delay on all links, and the faults of paths, users, hooks,
    /// receivers, agents, databases and fencing devices. Restores the usual disk latency, and cancels
    /// scheduled crashes. Cuts, failed planes, other disk faults and the controllers' clocks stay as
    /// they are.
    Calm,
    /// Tests a claim by trying it.
    Test { forecast: Forecast, group: GroupName },
}
