//! Coverage counters: the situations that a campaign (the simulations of many seeds) must reach at
//! least once to be meaningful.
//!
//! The production store is a controller's real storage code on a simulated disk. Other runs use an
//! in-memory stand-in.

use biplane_model::labelled;

use crate::outages::UserCounts;

labelled! {
    /// A kind of fault or outcome that a run can cover.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    #[repr(usize)]
    pub enum Class {
        /// The quorum failed a group over.
        AutomaticSwitchover = "automatic-switchover",
        /// The leader changed.
        LeaderChange = "leader-change",
        /// The leader changed during a switchover, and the switchover continued.
        LeaderChangeInMidSwitch = "leader-change-in-mid-switch",
        /// An automatic switchover happened while a link between controllers was cut.
        SwitchoverInPartition = "switchover-in-partition",
        /// A plane was unhealthy, but the leader held back the failover.
        HeldDecision = "held-decision",
        /// A manual switchover completed.
        OperatorSwitchover = "operator-switchover",
        /// A repeated request was recognised.
        RepeatedRequest = "repeated-request",
        /// The outcome of a request stayed unknown.
        UnknownRequest = "unknown-request",
        /// A process was killed.
        Crash = "crash",
        /// A process was killed right after it sent a Raft vote.
        CrashAfterVote = "crash-after-vote",
        /// A process was killed between two of the outputs that one input caused.
        CrashBetweenOutputs = "crash-between-outputs",
        /// A pending write was lost in a crash.
        LostWrite = "lost-write",
        /// A pending write survived a crash, although it was never acknowledged.
        KeptWrite = "kept-write",
        /// An unsynced write of the production store was lost entirely.
        LostTail = "lost-tail",
        /// An unsynced write of the production store was applied in part.
        TornPage = "torn-page",
        /// A disk failed, and its node left consensus.
        FailedDisk = "failed-disk",
        /// A sync of the production store failed.
        FailedSync = "failed-sync",
        /// A sync reported success without making the data durable.
        LyingSync = "lying-sync",
        /// A process was paused.
        Pause = "pause",
        /// A process was paused between reading the clock and using the value.
        PauseAfterRead = "pause-after-read",
        /// A link between controllers was cut both ways.
        Partition = "partition",
        /// A link was cut one way.
        OneWayCut = "one-way-cut",
        /// A message was lost.
        LostMessage = "lost-message",
        /// A message was delivered twice.
        DuplicateMessage = "duplicate-message",
        /// A response to a Raft read-index request was delayed.
        HeldReadAnswer = "held-read-answer",
        /// A path of users led to the wrong plane.
        WrongWiring = "wrong-wiring",
        /// A path of users accepted no connections.
        BlockedPath = "blocked-path",
        /// A gateway sent users to the other plane, because the active one accepted no connection.
        FallbackAtGateway = "fallback-at-gateway",
        /// A switchover was verified on every path of users.
        VerifiedSwitchover = "verified-switchover",
        /// A switchover ended with a broken path.
        BrokenSwitchover = "broken-switchover",
        /// A service on a plane was unhealthy.
        SickService = "sick-service",
        /// A whole plane was unhealthy.
        SickPlane = "sick-plane",
        /// Both planes were unhealthy at once.
        BothPlanesSick = "both-planes-sick",
        /// An observer could not reach a plane.
        BlindObserver = "blind-observer",
        /// A wall clock jumped.
        WallStep = "wall-step",
        /// A gateway switched to following another node.
        GatewayMoved = "gateway-moved",
        /// A node installed a leader's snapshot.
        SnapshotInstalled = "snapshot-installed",
        /// A plane had more traffic than it could carry.
        OverloadedPlane = "overloaded-plane",
        /// A plane returned a successful status with the wrong content.
        LyingPlane = "lying-plane",
        /// A gateway, a client or a resolver could not reach a node.
        OutsiderShutOut = "outsider-shut-out",
        /// An agent died.
        AgentCrash = "agent-crash",
        /// An agent was paused.
        AgentPaused = "agent-paused",
        /// An agent could neither send nor receive.
        AgentCutOff = "agent-cut-off",
        /// Messages to an agent were delayed.
        AgentHearsLate = "agent-hears-late",
        /// An agent's requests were delivered again seconds later.
        AgentEchoed = "agent-echoed",
        /// An agent's host was suspended, and its clock kept counting.
        HostSlept = "host-slept",
        /// An exclusive group was removed from the configuration, fenced, and added again.
        GroupCameAgain = "group-came-again",
        /// A lease renewal was refused.
        RenewalRefused = "renewal-refused",
        /// An agent's check of its service failed, which it must report to the controllers.
        CheckFailed = "check-failed",
        /// A lease ended.
        LeaseEnded = "lease-ended",
        /// A gateway's lease ended, and it stopped admitting connections.
        WayShut = "way-shut",
        /// An application's store refused a write with an older epoch than the newest it had
        /// accepted.
        OldWriteRefused = "old-write-refused",
        /// The active plane of an exclusive group made a write.
        ExclusiveWrite = "exclusive-write",
        /// A fencing device was asked to fence a host.
        DeviceAsked = "device-asked",
        /// A fencing device failed, hung, was late, stopped halfway or lied.
        DeviceFailed = "device-failed",
        /// A fencing device fenced a host.
        HostCutOff = "host-cut-off",
        /// A disk was full.
        FullDisk = "full-disk",
        /// Bits on a disk were flipped.
        RottenDisk = "rotten-disk",
        /// A store refused to open on a corrupted disk.
        RotNoticed = "rot-noticed",
        /// An operator answered an approval request.
        AskAnswered = "ask-answered",
        /// A resolver served a stale answer because it reached no server.
        StaleAnswer = "stale-answer",
        /// A user arrived at a plane that was not serving.
        UserLost = "user-lost",
        /// A user arrived at a plane to which the gateway had stopped routing.
        ResidualTraffic = "residual-traffic",
        /// A leader died after a switchover was committed but before its route changed.
        CrashBeforeEffect = "crash-before-effect",
        /// An operator's switchover request was logged twice, and moved its group only once.
        DuplicateSuppressed = "duplicate-suppressed",
        /// A node without a quorum refused an operator's switchover request, or as leader logged a
        /// switchover that was never committed.
        MinorityRefused = "minority-refused",
        /// A gateway rejected a route with an older epoch, or a deposed leader logged a move that
        /// was never committed.
        OldLeaderFenced = "old-leader-fenced",
        /// A node installed a snapshot during a switchover.
        SnapshotInMidSwitch = "snapshot-in-mid-switch",
        /// A deposed or partitioned leader refused a read.
        StaleReadRefused = "stale-read-refused",
        /// An automatic switchover included the vote of a standalone observer.
        ObserverBallot = "observer-ballot",
        /// A standalone observer died.
        ObserverCrash = "observer-crash",
        /// Frames of only one kind were delayed or lost.
        KindStruck = "kind-struck",
        /// A message between an outside party and a node was lost or delayed.
        RoughWay = "rough-way",
        /// The configuration changed during a switchover.
        ConfiguredInMidSwitch = "configured-in-mid-switch",
        /// Two gateways sent the same group to different planes.
        GatewaysApart = "gateways-apart",
        /// A machine was suspended, and its monotonic clock stopped.
        Suspend = "suspend",
        /// A process was stopped gracefully.
        CleanStop = "clean-stop",
        /// Two cuts applied to the same link at once.
        CutsOverlap = "cuts-overlap",
        /// All frames on a link of one controller were subject to delay, loss or duplication.
        LinkStruck = "link-struck",
        /// An observer's link to a plane was lossy or slow.
        RoughSight = "rough-sight",
        /// A message between an outside party and a node was delivered twice.
        DoubledFromOutside = "doubled-from-outside",
        /// A drill succeeded.
        DrillSucceeded = "drill-succeeded",
        /// A drill failed or was interrupted.
        DrillCutShort = "drill-cut-short",
        /// A drill was refused.
        DrillRefused = "drill-refused",
        /// A shift moved all users to the other plane.
        ShiftSucceeded = "shift-succeeded",
        /// A shift failed or was interrupted.
        ShiftTurnedBack = "shift-turned-back",
        /// A shift was refused.
        ShiftRefused = "shift-refused",
        /// A group failed back automatically.
        WentHome = "went-home",
        /// A `before` or `after` hook ran a second time for one switchover.
        ProgramAgain = "program-again",
        /// A DNS server answered with routes from other controllers, because its own node was
        /// behind.
        FollowedAnswer = "followed-answer",
        /// A DNS server withheld its answer in favour of a server with newer routes.
        DeferredAnswer = "deferred-answer",
        /// A controller's disk was lost permanently.
        LostDisk = "lost-disk",
        /// A lost or replaced disk was started again.
        OldDiskReturned = "old-disk-returned",
        /// A controller was replaced.
        Replaced = "replaced",
        /// A new controller ran, and its admission was cancelled.
        ReplacementCancelled = "replacement-cancelled",
        /// A new cluster started from a backup.
        Restored = "restored",
        /// A controller restarted with another version.
        VersionChanged = "version-changed",
        /// The ruleset of the new version came into force after an upgrade.
        Upgraded = "upgraded",
        /// Controllers from before a restore ran again.
        OldControllerReturned = "old-controller-returned",
        /// All three steps of `rotate-ca` completed.
        AuthorityReplaced = "authority-replaced",
        /// A process had an expired certificate.
        CertificateExpired = "certificate-expired",
        /// A database's standby agent renewed the primary's lease.
        DatabasePromise = "database-promise",
        /// A database's agent handed over to its next process.
        DatabaseHandOver = "database-hand-over",
        /// A database's new primary lacked an acknowledged write.
        DatabaseWriteLost = "database-write-lost",
        /// A database server discarded a fork in order to follow the primary.
        DatabaseForkDiscarded = "database-fork-discarded",
        /// A request or a fault was placed at a change of state.
        ActionAtStep = "action-at-step",
        /// The hook `wake` ran.
        WakeHook = "wake-hook",
        /// A receiver of alarms refused a message, was busy or did not answer.
        ReceiverTrouble = "receiver-trouble",
        /// A caller with the role `proposer` requested approval.
        ProposerAsked = "proposer-asked",
    }
}

impl Class {
    /// Returns whether this class can occur only with the production store on a simulated disk.
    pub const fn is_of_the_real_disk(self) -> bool {
        matches!(
            self,
            Self::LostTail
                | Self::TornPage
                | Self::FailedSync
                | Self::LyingSync
                | Self::RottenDisk
                | Self::RotNoticed
        )
    }
}

/// The number of occurrences of each class in one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Counts {
    classes: [u64; Class::ALL.len()],
    /// The moves and partial outages of the HTTP users.
    pub users: UserCounts,
}

impl Default for Counts {
    fn default() -> Self {
        Self { classes: [0; Class::ALL.len()], users: UserCounts::default() }
    }
}

impl Counts {
    /// Counts one occurrence.
    pub const fn see(&mut self, class: Class) {
        self.classes[class as usize] += 1;
    }

    /// Counts several occurrences.
    pub const fn add(&mut self, class: Class, count: u64) {
        self.classes[class as usize] += count;
    }

    /// Returns the number of occurrences.
    pub const fn of(&self, class: Class) -> u64 {
        self.classes[class as usize]
    }
}
