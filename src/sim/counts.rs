//! What a campaign must have seen at least once, or it proved little.

use biplane_kernel::domain::labelled;

labelled! {
    /// A class of trouble, or of what came of it.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    #[repr(usize)]
    pub enum Class {
        /// The quorum moved a group.
        AutomaticSwitchover = "automatic-switchover",
        /// A leader was followed by another.
        LeaderChange = "leader-change",
        /// That happened while a switchover was under way, and it went on.
        LeaderChangeInMidSwitch = "leader-change-in-mid-switch",
        /// An automatic switchover while a link between members was cut.
        SwitchoverInPartition = "switchover-in-partition",
        /// Something was wrong, and moving was held.
        HeldDecision = "held-decision",
        /// An operator's switchover was done.
        OperatorSwitchover = "operator-switchover",
        /// A repeated request was recognised.
        RepeatedRequest = "repeated-request",
        /// A request stayed unknown.
        UnknownRequest = "unknown-request",
        /// A process was killed.
        Crash = "crash",
        /// Right after it told a vote.
        CrashAfterVote = "crash-after-vote",
        /// Between two outputs of one turn.
        CrashBetweenOutputs = "crash-between-outputs",
        /// A write under way was lost in a crash.
        LostWrite = "lost-write",
        /// A write under way was kept in a crash, though nobody was told.
        KeptWrite = "kept-write",
        /// An unsynced write below the store of production was lost whole.
        LostTail = "lost-tail",
        /// One was written in part.
        TornPage = "torn-page",
        /// A disk failed, and its node left consensus.
        FailedDisk = "failed-disk",
        /// A sync below it failed.
        FailedSync = "failed-sync",
        /// One said "done" and was not.
        LyingSync = "lying-sync",
        /// A process was paused.
        Pause = "pause",
        /// It was paused between reading the clock and using it.
        PauseAfterRead = "pause-after-read",
        /// A link between members was cut both ways.
        Partition = "partition",
        /// A link was cut one way.
        OneWayCut = "one-way-cut",
        /// A message was lost.
        LostMessage = "lost-message",
        /// A message came twice.
        DuplicateMessage = "duplicate-message",
        /// An answer to a read round was held up.
        HeldReadAnswer = "held-read-answer",
        /// A path of users led to the wrong plane.
        WrongWiring = "wrong-wiring",
        /// A path of users accepted no connections.
        BlockedPath = "blocked-path",
        /// A gateway sent users to the other plane, because their own accepted no connection.
        FallbackAtGateway = "fallback-at-gateway",
        /// A switchover was verified on every path of users.
        VerifiedSwitchover = "verified-switchover",
        /// A switchover ended with a broken path.
        BrokenSwitchover = "broken-switchover",
        /// A service on a plane was sick.
        SickService = "sick-service",
        /// A whole plane was sick.
        SickPlane = "sick-plane",
        /// Both planes were sick at once.
        BothPlanesSick = "both-planes-sick",
        /// An observer could not see a plane.
        BlindObserver = "blind-observer",
        /// A wall clock jumped.
        WallStep = "wall-step",
        /// A gateway went to another node.
        GatewayMoved = "gateway-moved",
        /// A node took over a leader's snapshot.
        SnapshotInstalled = "snapshot-installed",
        /// A plane had more traffic than it could carry.
        OverloadedPlane = "overloaded-plane",
        /// A plane said that all is well, and it was not.
        LyingPlane = "lying-plane",
        /// A gateway, a client or a resolver could not reach a node.
        OutsiderShutOut = "outsider-shut-out",
        /// An agent died.
        AgentCrash = "agent-crash",
        /// An agent stood still.
        AgentPaused = "agent-paused",
        /// An agent that nobody hears and that hears nobody.
        AgentCutOff = "agent-cut-off",
        /// An agent that hears everything late.
        AgentHearsLate = "agent-hears-late",
        /// An agent of which every word comes again, seconds later.
        AgentEchoed = "agent-echoed",
        /// A host with an agent slept, and its clock counted on.
        HostSlept = "host-slept",
        /// An exclusive group was taken out of the configuration, fenced, and is there again.
        GroupCameAgain = "group-came-again",
        /// A renewal was refused.
        RenewalRefused = "renewal-refused",
        /// What an agent had started was not well, and the controllers were to hear it.
        CheckFailed = "check-failed",
        /// A lease ended.
        LeaseEnded = "lease-ended",
        /// The lease of a gateway ended, and it let nobody through any more.
        WayShut = "way-shut",
        /// A store refused a write of an older epoch than the newest that it had taken.
        OldWriteRefused = "old-write-refused",
        /// A plane that may act wrote.
        ExclusiveWrite = "exclusive-write",
        /// A fencing device was asked to cut off a host.
        DeviceAsked = "device-asked",
        /// It failed, hung, was late, stopped halfway, or lied.
        DeviceFailed = "device-failed",
        /// It cut off a host.
        HostCutOff = "host-cut-off",
        /// A disk was full.
        FullDisk = "full-disk",
        /// Bits of a disk changed.
        RottenDisk = "rotten-disk",
        /// A store refused to open on it.
        RotNoticed = "rot-noticed",
        /// A person answered an ask.
        AskAnswered = "ask-answered",
        /// A resolver gave an old answer, because no server was to be reached.
        StaleAnswer = "stale-answer",
        /// A user arrived at a plane that does not serve.
        UserLost = "user-lost",
        /// A user arrived at a plane that the gateway sends nobody to any more.
        ResidualTraffic = "residual-traffic",
        /// A leader died when the intent of a switchover was committed and its route had not changed.
        CrashBeforeEffect = "crash-before-effect",
        /// An operator's switch stood in the log twice, and moved its group once.
        DuplicateSuppressed = "duplicate-suppressed",
        /// A node without a quorum refused an operator's switch; or, as a leader, wrote a move that was never committed.
        MinorityRefused = "minority-refused",
        /// A route of an older epoch was shown to a gateway and not taken; or a deposed leader wrote a move that was never
        /// committed.
        OldLeaderFenced = "old-leader-fenced",
        /// A node took over a snapshot while a switchover was under way.
        SnapshotInMidSwitch = "snapshot-in-mid-switch",
        /// A leader that was cut off from every quorum, or deposed, refused a read.
        StaleReadRefused = "stale-read-refused",
        /// An automatic switchover had the ballot of an observer beside the members.
        ObserverBallot = "observer-ballot",
        /// An observer beside the members died.
        ObserverCrash = "observer-crash",
        /// Frames of one kind were held up or lost, and the others were not.
        KindStruck = "kind-struck",
        /// What an outsider sent to a node, or was sent by it, was lost or late.
        RoughWay = "rough-way",
        /// Another configuration came into force while a switchover was under way.
        ConfiguredInMidSwitch = "configured-in-mid-switch",
        /// Two gateways sent the same group to different planes.
        GatewaysApart = "gateways-apart",
        /// A machine slept, and its clock with it.
        Suspend = "suspend",
        /// A process was asked to stop.
        CleanStop = "clean-stop",
        /// Two cuts lay on the same way at once.
        CutsOverlap = "cuts-overlap",
        /// Whatever travelled on a link of one member was held up, lost or doubled.
        LinkStruck = "link-struck",
        /// An observer's way to a plane was lossy or slow.
        RoughSight = "rough-sight",
        /// What passed between an outsider and a node came twice.
        DoubledFromOutside = "doubled-from-outside",
        /// A drill went well.
        DrillSucceeded = "drill-succeeded",
        /// One did not, or something came in between.
        DrillCutShort = "drill-cut-short",
        /// One did not begin.
        DrillRefused = "drill-refused",
        /// A shift took all users to the other plane.
        ShiftSucceeded = "shift-succeeded",
        /// One did not, or something came in between.
        ShiftTurnedBack = "shift-turned-back",
        /// One did not begin.
        ShiftRefused = "shift-refused",
        /// A group that an outage had moved went home by itself.
        WentHome = "went-home",
        /// A program of a switchover, to run before or after it, ran once more.
        ProgramAgain = "program-again",
        /// A DNS server answered with what others showed, because its own node was behind.
        FollowedAnswer = "followed-answer",
        /// One deferred to another that knew better.
        DeferredAnswer = "deferred-answer",
        /// The disk of a controller was lost for good.
        LostDisk = "lost-disk",
        /// A disk that was lost or replaced started again.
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
        /// All three steps of `rotate-ca` were done.
        AuthorityReplaced = "authority-replaced",
        /// A process had an expired certificate.
        CertificateExpired = "certificate-expired",
    }
}

impl Class {
    /// Whether only the store of production, over its simulated disk, can show it.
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

/// How often each class was seen in one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Counts([u64; Class::ALL.len()]);

impl Default for Counts {
    fn default() -> Self {
        Self([0; Class::ALL.len()])
    }
}

impl Counts {
    /// Sees one.
    pub const fn see(&mut self, class: Class) {
        self.0[class as usize] += 1;
    }

    /// Sees many.
    pub const fn add(&mut self, class: Class, count: u64) {
        self.0[class as usize] += count;
    }

    /// How many.
    pub const fn of(&self, class: Class) -> u64 {
        self.0[class as usize]
    }
}
