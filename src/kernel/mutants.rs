//! Faults planted on purpose, one at a time, to measure whether the simulator finds them, or the model check of leases does.
//!
//! Debug builds have them, so that nothing is built a second time. In a release [`active`] is constantly false and nothing of this is
//! compiled in, but with the Cargo feature `mutants`.
//! The numbers are those of the mutant table in `docs/mutants.md`.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU8, Ordering};

use crate::enums::listed;

listed! {
    /// A planted fault. Each is named after what the broken code does.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    #[repr(u8)]
    pub enum Mutant {
        /// The vote is not written to disk.
        M1VoteNotPersisted = 1,
        /// The term is not written to disk: after a start it is that of the last entry.
        M2TermNotPersisted = 2,
        /// Messages that promise durability leave before the disk's receipt.
        M3SentBeforePersisted = 3,
        /// Commands are applied before the entries that carry them are durable.
        M7AppliedBeforePersisted = 7,
        /// A start tells raft that nothing is applied, though the snapshot holds it: entries kept below it come twice.
        M8AppliedFromZero = 8,
        /// A commit index that comes without entries is not written, and what it commits is applied.
        M9CommitNotPersisted = 9,
        /// A new leader proposes between a ready and its advance.
        M10SteppedInReady = 10,
        /// Reads trust the leader's lease instead of asking a quorum.
        M11LeaseReads = 11,
        /// Reads are answered from local state, without a ReadIndex round.
        M12ReadWithoutIndex = 12,
        /// A confirmed read is answered before the state has reached its index.
        M13ReadBeforeApplied = 13,
        /// A read round that is tried again keeps its context, and so does a process that is started again.
        M14ReadContextReused = 14,
        /// A snapshot names the members that founded the cluster.
        M15FoundersInSnapshot = 15,
        /// A member whose disk was lost comes back empty under its old id.
        M16WipedKeepsItsId = 16,
        /// A snapshot claims the commit index, though it holds the applied state.
        M17SnapshotAtCommit = 17,
        /// A compaction forgets entries that are committed and not applied.
        M18CompactedTooFar = 18,
        /// The other plane is opened at once: nobody is waited for.
        M19NobodyWaitedFor = 19,
        /// The wait leaves no room for clocks that run wrong.
        M20NoDriftInWait = 20,
        /// A lease counts from when its grant was heard, not from when its renewal was sent.
        M21LeaseFromReceipt = 21,
        /// A lease goes by the wall clock, which people and time servers set back.
        M22LeaseOnWallClock = 22,
        /// A holder takes any grant of its group for its own: an old one, or one of another process.
        M23AnyGrantTaken = 23,
        /// A group that goes back to a plane keeps its epoch.
        M24EpochNotRaised = 24,
        /// An agent that is started again does not know what was fenced before.
        M25FencesForgotten = 25,
        /// One observer's ballot is enough for a switch.
        M26OneBallotSwitches = 26,
        /// A probe that began before the question answers it.
        M27OldProbesCounted = 27,
        /// An observer counts twice: by its ballot and by its report.
        M28CountedTwice = 28,
        /// The leader publishes a route that is not committed.
        M29ActsUncommitted = 29,
        /// What a deposed leader's node still tells is followed, though newer routes are known: no epoch guards it.
        M30OldRouteFollowed = 30,
        /// A command that a node sends again, since nothing was heard of it, is carried out again.
        M31RepeatedNotKnown = 31,
        /// The quorum is counted over the observers that answer, not over those configured.
        M32QuorumOfReachable = 32,
        /// A leader answers reads at once: it was the leader a moment ago.
        M33LeaderAnswersAlone = 33,
        /// A group may go back at once: nothing bars it for the time of its dwell.
        M34NoDwell = 34,
        /// Apply reads the clock of the node that applies.
        M35OwnClockInApply = 35,
        /// Apply goes through lists in an order that differs from node to node.
        M36OwnOrderInApply = 36,
        /// A client's retry under the same key is carried out again.
        M37RetryDoneAgain = 37,
        /// A frozen group is moved.
        M38FreezeIgnored = 38,
        /// Half of the observers count as a majority.
        M39HalfIsAMajority = 39,
        /// A process that is started again counts its read rounds from the beginning, under the name of the one before.
        M40ReadContextOfBefore = 40,
        /// The wait is counted from when the fence was appended, not from when it was applied.
        M41WaitFromAppend = 41,
        /// A plane that was fenced and is opened again, the other never having been, keeps its epoch.
        M42WayBackKeepsEpoch = 42,
        /// What somebody says of an earlier fence counts for this one.
        M43AnyReturnCounts = 43,
        /// Whoever was removed, or followed by another one of its name, is not waited for.
        M44RemovedForgotten = 44,
        /// Leases that were made shorter are waited for as if all were as short.
        M45LongLeasesForgotten = 45,
        /// A ballot of an earlier question is counted.
        M46OldBallotCounted = 46,
        /// A holder goes by a clock that stands still while its host sleeps.
        M47ClockSleeps = 47,
        /// A holder begins to stop when its lease ends, not as long before as stopping takes.
        M48StopsTooLate = 48,
        /// A grant is taken for the newest renewal, whichever it was given for.
        M49GrantOfAnotherRenewal = 49,
        /// Of nobody all have returned.
        M50NobodyHasReturned = 50,
        /// A proof that names an earlier entry than the fence is made, and taken.
        M51EarlierProofTaken = 51,
        /// A request joins the read round that is under way.
        M52JoinsRoundUnderWay = 52,
        /// A group that is created again begins at epoch 1.
        M53CreatedAtFirstEpoch = 53,
        /// A fence of an epoch that is long over stops whoever holds a newer one.
        M54LateFenceStops = 54,
        /// A device's answer counts, whenever and for whichever fence it was asked.
        M55AnyAnswerOfDevice = 55,
        /// One host that is cut off stands for all of its plane.
        M56OneHostForAll = 56,
        /// A drill is over when its stay is, and its group stays where it is.
        M57DrillStaysAway = 57,
        /// Whoever ends a drill early leaves its group where it is.
        M58AbortStaysAway = 58,
        /// A safety rule binds nobody.
        M59RulesIgnored = 59,
        /// A seat that was taken away is free when a lease would have ended, also where its holder goes on until it is fenced.
        M60RemovedSeatFreed = 60,
        /// What a process finds fenced in its snapshot counts as waited for.
        M61SnapshotCountsAsWaited = 61,
        /// Freezes and drains bind the leader that proposes a switchover, and not the entry that decides it.
        M62LeaderAloneAsksPeople = 62,
        /// A question stays open when another configuration is in force, and its ballots decide.
        M63OldQuestionStays = 63,
        /// A request that was refused is not remembered: when it comes again it is carried out.
        M64RefusalForgotten = 64,
        /// What one process says that it has stopped counts for every process of its name.
        M65OneStandsForTwins = 65,
        /// A drill brings its group home at once.
        M66StayNotKept = 66,
        /// A plane that serves users worse takes more of them.
        M67WorseIsFit = 67,
        /// Whoever proposes a switch may approve it.
        M68SamePersonTwice = 68,
        /// A drill that succeeded once lets the quorum decide for ever.
        M69LicenceForEver = 69,
        /// A drill that takes too long goes on.
        M70LateDrillGoesOn = 70,
        /// A group is moved though what both planes use is down.
        M71SharedIgnored = 71,
        /// A time of a schedule is not noted as done with, and its drill begins again.
        M72TimeNotDone = 72,
        /// A freeze window takes the place of a person's freeze, and ends it.
        M73WindowEndsFreeze = 73,
        /// A reference address at an observer's own site shows that it reaches others.
        M74OwnSiteIsOutside = 74,
        /// A switchover that a person paused is driven on.
        M75PausedGoesOn = 75,
        /// A planned switchover goes to a drained plane.
        M76PlannedToDrained = 76,
        /// No safety rule binds a group that is out.
        M77OutageBreaksRules = 77,
        /// Whatever comes of a knock at the front door, it counts as open.
        M78AnyWordOfDoor = 78,
        /// A switchover is done before any gateway follows it.
        M79NoGatewayWaited = 79,
        /// A route goes back to a plane that is down.
        M80WayBackNotLookedAt = 80,
        /// A group whose switchover has ended counts as one that left the plane.
        M81EndedMeansLeft = 81,
        /// Nobody is told that a shift waits for a person.
        M82WaitingShiftSilent = 82,
        /// A new leader does not run the program that comes after a switchover.
        M83AfterForgotten = 83,
        /// Whoever was told of one alarm counts as told of those that came meanwhile.
        M84NewestCountsAsTold = 84,
        /// DNS sends the other plane the share of a shift that is to stay.
        M85ShareTurned = 85,
        /// A gradual shift takes its next step although too few connections were counted.
        M86TooFewAreFit = 86,
        /// The hook `after` of an automatic switchover is never queued.
        M87AfterNotQueued = 87,
        /// An evacuation records a group that has left the plane as one that stayed.
        M88MovedMeansStayed = 88,
        /// A leader that has left the cluster stays leader.
        M89RemovedLeaderStays = 89,
        /// A change of members reaches raft although a later snapshot is on its way to the disk.
        M90ChangeBelowSnapshot = 90,
        /// A member ignores members that joined while it was away.
        M91UnknownNotHeard = 91,
        /// A replaced member is told to stop as soon as the leader knows that it has left.
        M92ReleasedTooEarly = 92,
        /// A new member gets its vote before it has the log.
        M93VotesBeforeCaughtUp = 93,
        /// The ballots of a learner count.
        M94LearnerVotesOnHealth = 94,
        /// A restore leaves the old generation in the epochs of the routes.
        M95RestoreKeepsGeneration = 95,
        /// A restore keeps the member ids, and the outcomes of their requests.
        M96RestoreKeepsIds = 96,
        /// A restored exclusive group opens after the wait for leases, though nobody has certified anything.
        M97RestoredOpensUncertified = 97,
        /// After a restore, a fence ends when the holders in the backup have returned.
        M98AccountedFromBackup = 98,
        /// A new member takes the fences in its first snapshot as waited for.
        M99NewcomerHasWaited = 99,
        /// An upgrade is finished although a member that responds has the old version.
        M100OldMemberPassedOver = 100,
        /// A controller takes one of another lineage for one of its own.
        M101LineageIgnored = 101,
        /// The old authority is dropped while a controller still presents its certificate.
        M102OldAuthorityDropped = 102,
        /// Raft is told that a change of members is applied some ticks before it takes effect.
        M103AppliedBeforeChange = 103,
        /// Users whom a gateway sends back to the old plane do not count against the new one.
        M104FallbackIgnored = 104,
        /// A gateway that follows the route counts as proof that users arrive.
        M105PathsNotJudged = 105,
    }
}

impl Mutant {
    /// The mutant called `M26` and so on.
    pub fn named(text: &str) -> Option<Self> {
        let number: u8 = text.strip_prefix('M')?.parse().ok()?;
        Self::ALL.into_iter().find(|mutant| *mutant as u8 == number)
    }
}

/// Whether this build has them.
pub const PLANTABLE: bool = cfg!(any(feature = "mutants", debug_assertions));

/// Which one was planted.
static CHOSEN: AtomicU8 = AtomicU8::new(0);

/// Plants a mutant for the rest of this process, or until another is planted. False in a build without them.
pub fn plant(mutant: Mutant) -> bool {
    CHOSEN.store(mutant as u8, Ordering::Relaxed);
    PLANTABLE
}

/// The kernel is whole again.
pub fn uproot() {
    CHOSEN.store(0, Ordering::Relaxed);
}

/// Hears of every call of [`active`].
static WATCHER: OnceLock<fn(Mutant)> = OnceLock::new();

/// Lets a search learn which runs reach which fault. Only the first call in a process counts.
pub fn watch(reached: fn(Mutant)) {
    WATCHER.get_or_init(|| reached);
}

/// Whether this mutant was planted. Ask as the last part of a condition: a search skips the runs that never ask.
#[inline]
pub fn active(mutant: Mutant) -> bool {
    if PLANTABLE && let Some(reached) = WATCHER.get() {
        reached(mutant);
    }
    PLANTABLE && CHOSEN.load(Ordering::Relaxed) == mutant as u8
}
