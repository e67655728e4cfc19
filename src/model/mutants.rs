//! Mutants: bugs that are planted on purpose, to measure whether the simulator or
//! the model check of leases finds them.
//!
//! Debug builds include them, so that no second build is needed. In a release build, [`active`] is
//! always false and the faults are compiled out, unless the Cargo feature `mutants` is enabled. The
//! numbers match the table in `docs/mutants.md`.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::enums::listed;

listed! {
    /// A planted fault. Each is named after what the broken code does.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    #[repr(u8)]
    pub enum Mutant {
        /// The vote is not written to disk.
        M1VoteNotPersisted = 1,
        /// The term is not written to disk; a restart takes it from the last entry.
        M2TermNotPersisted = 2,
        /// Messages that promise durability are sent before the disk write is confirmed.
        M3SentBeforePersisted = 3,
        /// Commands are applied before their log entries are durable.
        M7AppliedBeforePersisted = 7,
        /// After a restart, Raft applies entries again that the snapshot already contains.
        M8AppliedFromZero = 8,
        /// A commit index without new entries is not written, but its entries are applied.
        M9CommitNotPersisted = 9,
        /// A new leader proposes entries between a Raft `ready` and its `advance`.
        M10SteppedInReady = 10,
        /// Reads trust the leader's lease instead of asking a quorum.
        M11LeaseReads = 11,
        /// Reads are answered from local state, without a ReadIndex round.
        M12ReadWithoutIndex = 12,
        /// A confirmed read is answered before the state has reached its index.
        M13ReadBeforeApplied = 13,
        /// A repeated read round reuses its context, and so does a restarted controller.
        M14ReadContextReused = 14,
        /// A snapshot lists the cluster's founding controllers instead of the current ones.
        M15FoundersInSnapshot = 15,
        /// A controller with an empty disk returns under its old id.
        M16WipedKeepsItsId = 16,
        /// A snapshot is labelled with the commit index, but contains only the applied state.
        M17SnapshotAtCommit = 17,
        /// Log compaction deletes entries that are committed but not yet applied.
        M18CompactedTooFar = 18,
        /// The other plane opens (may run the exclusive group) at once, without waiting for leases
        /// to end.
        M19NobodyWaitedFor = 19,
        /// The wait for leases ignores clock drift.
        M20NoDriftInWait = 20,
        /// A lease counts from the arrival of its grant, not from sending the renewal.
        M21LeaseFromReceipt = 21,
        /// A lease uses the wall clock, which operators and time servers can set back.
        M22LeaseOnWallClock = 22,
        /// An agent accepts any grant for its group: old, or for another process.
        M23AnyGrantTaken = 23,
        /// A group that returns to a plane keeps its epoch.
        M24EpochNotRaised = 24,
        /// A restarted agent ignores the fences that are recorded on its disk. A fence is the log
        /// entry that revokes a plane's lease.
        M25FencesForgotten = 25,
        /// One health vote is enough for a switchover.
        M26OneBallotSwitches = 26,
        /// A health check that began before the confirmation round counts as an answer.
        M27OldProbesCounted = 27,
        /// An observer counts twice: by its health vote and by its regular report.
        M28CountedTwice = 28,
        /// The leader publishes a route that is not committed.
        M29ActsUncommitted = 29,
        /// Gateways follow the route of a deposed leader, although they know newer routes.
        M30OldRouteFollowed = 30,
        /// If a controller resends an unanswered command, the command is carried out again.
        M31RepeatedNotKnown = 31,
        /// The majority is counted from observers that answer, not from all configured observers.
        M32QuorumOfReachable = 32,
        /// A leader answers reads without confirming that it is still the leader.
        M33LeaderAnswersAlone = 33,
        /// The cooldown is ignored: a group may return at once.
        M34NoDwell = 34,
        /// Applying an entry reads the controller's own clock.
        M35OwnClockInApply = 35,
        /// While an entry is applied, list order differs between controllers.
        M36OwnOrderInApply = 36,
        /// A client's retry with the same idempotency key is carried out again.
        M37RetryDoneAgain = 37,
        /// A frozen group is moved.
        M38FreezeIgnored = 38,
        /// Half of the observers count as a majority.
        M39HalfIsAMajority = 39,
        /// A restarted controller reuses the read-round numbers and name of its previous process.
        M40ReadContextOfBefore = 40,
        /// The wait for leases to end counts from appending the fence to the log, not from applying
        /// it.
        M41WaitFromAppend = 41,
        /// A fenced plane that reopens before the other opens keeps its epoch.
        M42WayBackKeepsEpoch = 42,
        /// An agent's confirmation of an earlier fence counts for the current one.
        M43AnyReturnCounts = 43,
        /// The leader does not wait for an agent that was removed or replaced.
        M44RemovedForgotten = 44,
        /// After leases are shortened, the leader no longer waits for the longer ones.
        M45LongLeasesForgotten = 45,
        /// A health vote from an earlier confirmation round is counted.
        M46OldBallotCounted = 46,
        /// An agent uses a clock that stops while its host sleeps.
        M47ClockSleeps = 47,
        /// An agent begins to stop when its lease ends, not early enough to finish.
        M48StopsTooLate = 48,
        /// A grant counts for the newest renewal, not for the one that it answers.
        M49GrantOfAnotherRenewal = 49,
        /// If a fenced plane has no registered agent, the other plane opens at once.
        M50NobodyHasReturned = 50,
        /// A completed wait for an earlier fence is offered and accepted as proof for the current
        /// one.
        M51EarlierProofTaken = 51,
        /// A read request joins a read round that is already running.
        M52JoinsRoundUnderWay = 52,
        /// A group that is deleted and created again starts at epoch 1.
        M53CreatedAtFirstEpoch = 53,
        /// A fence for an old epoch stops agents that hold a newer one.
        M54LateFenceStops = 54,
        /// A fencing device's answer counts for any fence, however late it arrives.
        M55AnyAnswerOfDevice = 55,
        /// One host that a fencing device has cut off counts for its whole plane.
        M56OneHostForAll = 56,
        /// A drill ends after its stay on the other plane without moving the group back.
        M57DrillStaysAway = 57,
        /// A drill that is aborted leaves its group on the other plane.
        M58AbortStaysAway = 58,
        /// The safety rules of the cluster file are ignored. They limit how many groups may be on a
        /// plane, how many must stay there, and in which order they move.
        M59RulesIgnored = 59,
        /// A removed agent's registration expires with its lease, even with `on_loss = "keep"`.
        M60RemovedSeatFreed = 60,
        /// After a restart, the wait for leases is skipped for fences that are in the snapshot.
        M61SnapshotCountsAsWaited = 61,
        /// The leader checks freezes and excluded planes, but the deciding log entry does not.
        M62LeaderAloneAsksPeople = 62,
        /// A confirmation round stays open after a configuration change, and its votes decide.
        M63OldQuestionStays = 63,
        /// A refused request is not remembered, so a repeat of it is carried out.
        M64RefusalForgotten = 64,
        /// If one process has stopped, all processes with its name count as stopped.
        M65OneStandsForTwins = 65,
        /// A drill moves its group back at once, without the planned stay.
        M66StayNotKept = 66,
        /// In a gradual shift, a plane that serves users worse gets more of them.
        M67WorseIsFit = 67,
        /// The operator who requests a switchover may also approve it.
        M68SamePersonTwice = 68,
        /// One successful drill permits automatic failover forever.
        M69LicenceForEver = 69,
        /// A drill that takes too long continues.
        M70LateDrillGoesOn = 70,
        /// A group is moved although a service that both planes use is down.
        M71SharedIgnored = 71,
        /// A scheduled drill is not marked as done, and starts again.
        M72TimeNotDone = 72,
        /// A freeze window replaces an operator's freeze, and ends it.
        M73WindowEndsFreeze = 73,
        /// A reference address at an observer's own site counts as proof of outside connectivity.
        M74OwnSiteIsOutside = 74,
        /// A switchover that an operator paused continues.
        M75PausedGoesOn = 75,
        /// A planned switchover goes to an excluded plane.
        M76PlannedToDrained = 76,
        /// Safety rules are ignored for a group that is down.
        M77OutageBreaksRules = 77,
        /// Any result of a check of the public endpoint counts as success.
        M78AnyWordOfDoor = 78,
        /// A switchover is complete before any gateway follows it.
        M79NoGatewayWaited = 79,
        /// A rollback sends users to a plane that is down.
        M80WayBackNotLookedAt = 80,
        /// In an evacuation, every ended switchover counts as a group that left the plane.
        M81EndedMeansLeft = 81,
        /// No alarm is sent when a gradual shift waits for an operator.
        M82WaitingShiftSilent = 82,
        /// A new leader does not run the `after` hook of a switchover.
        M83AfterForgotten = 83,
        /// Delivery of one alarm marks newer alarms as delivered, too.
        M84NewestCountsAsTold = 84,
        /// DNS swaps the shares of the two planes in a gradual shift.
        M85ShareTurned = 85,
        /// A gradual shift takes its next step although too few connections were counted.
        M86TooFewAreFit = 86,
        /// The `after` hook of an automatic switchover is never queued.
        M87AfterNotQueued = 87,
        /// An evacuation records a group that has left the plane as one that stayed.
        M88MovedMeansStayed = 88,
        /// A leader that has been removed from the membership keeps leading.
        M89RemovedLeaderStays = 89,
        /// A membership change reaches Raft although a later snapshot is being written.
        M90ChangeBelowSnapshot = 90,
        /// A controller ignores members that joined while it was away.
        M91UnknownNotHeard = 91,
        /// A replaced controller stops as soon as the leader knows that it has left.
        M92ReleasedTooEarly = 92,
        /// A new controller gets its vote before it has the log.
        M93VotesBeforeCaughtUp = 93,
        /// The health votes of a learner count.
        M94LearnerVotesOnHealth = 94,
        /// A restore leaves the old generation in the epochs of the routes.
        M95RestoreKeepsGeneration = 95,
        /// A restore keeps the controller ids, and the outcomes of their requests.
        M96RestoreKeepsIds = 96,
        /// A restored exclusive group opens after the wait for leases, without certification by
        /// operators.
        M97RestoredOpensUncertified = 97,
        /// After a restore, a fence ends when the agents in the backup have confirmed it.
        M98AccountedFromBackup = 98,
        /// A new controller skips the wait for leases for fences that are in its first snapshot.
        M99NewcomerHasWaited = 99,
        /// An upgrade is finished although a responding controller has the old version.
        M100OldMemberPassedOver = 100,
        /// A controller accepts a peer of another lineage (from before a restore) as part of its
        /// own cluster.
        M101LineageIgnored = 101,
        /// `rotate-ca finish` drops the old authority while a controller still presents its
        /// certificate.
        M102OldAuthorityDropped = 102,
        /// Raft learns that a change of the membership is applied before it takes effect.
        M103AppliedBeforeChange = 103,
        /// Users whom a gateway sends back to the old plane do not count against the new one.
        M104FallbackIgnored = 104,
        /// A gateway that follows the route counts as proof that users arrive.
        M105PathsNotJudged = 105,
        /// A group that is renamed, or removed and added again, starts on its preferred plane.
        M106ReturnsToHome = 106,
        /// A controller takes its own wall clock for the cluster time.
        M110OwnClockBelieved = 110,
        /// A log whose wall time is ahead of all clocks is never set back.
        M111TimeNeverRewound = 111,
        /// A database's standby is promoted although its agent has promised not to.
        M120PromiseIgnored = 120,
        /// A restarted agent forgets the promises of its earlier process.
        M121PromisesForgotten = 121,
        /// A primary keeps running past the time that its guarantee allows.
        M122DeadlineIgnored = 122,
        /// The withdrawal of a guarantee counts before the log has recorded it.
        M123WithdrawnUnlogged = 123,
        /// A standby counts as complete without reaching the old primary's final position.
        M124FinalPositionIgnored = 124,
        /// One gateway's observations prove that a plane fails its users.
        M130OneWitnessSuffices = 130,
        /// The two clients with the most failures are not left out of a gateway's observations.
        M131WorstClientCounts = 131,
        /// A shift away from a slow plane goes on although the target is not better.
        M132ReliefNeedsNoGain = 132,
        /// Retries that pass on the other plane count as its sample.
        M133RetriesAreTheSample = 133,
        /// An experiment keeps its old samples although the recent ones contradict them.
        M134OldSamplesKept = 134,
        /// The last step of a shift away from a slow plane ignores a source that has recovered.
        M135RecoveryIgnored = 135,
        /// That step takes the target's latency with most users for its latency with all of them.
        M136LoadNotProjected = 136,
        /// A switchover goes on although its target was excluded after it was accepted.
        M140AdmittedOnce = 140,
        /// Skipping the hook `before` also accepts any loss of data.
        M141SkipAcceptsLoss = 141,
        /// A switchover waits for ever for the target's service to start.
        M142StartAwaitedForEver = 142,
        /// The safety rules count a moving group only on the plane that it leaves.
        M143MovingGroupNotCounted = 143,
        /// A failover whose hold has ended waits for the rest of the backoff.
        M144EndOfHoldMissed = 144,
        /// One client's failures count against the plane that a shift for `when_slow` leaves.
        M145OneClientRelieves = 145,
        /// A redirect or a 4xx status always counts as served.
        M146AnyStatusServes = 146,
        /// Users stay on a plane that serves them worse than the one that they were moved from.
        M147NeverTakenBack = 147,
        /// A move away from a living plane uses the budget that a dead plane needs.
        M148TrialUsesBudget = 148,
        /// A paused switchover keeps the users of a shift on a dead plane.
        M149PauseHoldsShift = 149,
        /// A paused switchover hides the failure of its target in a split.
        M150PauseHidesPlane = 150,
        /// An attempt that moved no users, or a drill, cancels the failback.
        M151AttemptIsLastMove = 151,
        /// A failback replaces a switchover that an operator has paused.
        M152FailbackIgnoresPause = 152,
        /// A planned switchover stops the service although all agents of the standby are silent.
        M153SilentStandbyIsUsed = 153,
    }
}

impl Mutant {
    /// Returns the mutant with an id such as `M26`.
    pub fn named(text: &str) -> Option<Self> {
        let number: u8 = text.strip_prefix('M')?.parse().ok()?;
        Self::ALL.into_iter().find(|mutant| *mutant as u8 == number)
    }
}

/// Whether this build includes the mutants.
pub const PLANTABLE: bool = cfg!(any(feature = "mutants", debug_assertions));

/// The identity and wall clock of the node that applies an entry. Correct code never depends on
/// them. The type is empty in a build without mutants.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ApplyingNode([NodeFacts; PLANTABLE as usize]);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct NodeFacts {
    process: u64,
    wall: u64,
}

impl ApplyingNode {
    pub const fn new(process: u64, wall: u64) -> Self {
        Self([NodeFacts { process, wall }; PLANTABLE as usize])
    }

    /// Returns the wall time of the log. With M35, returns the node's own if that is later.
    pub fn wall_clock(&self, logged: u64) -> u64 {
        match self.0.first() {
            Some(node) if active(Mutant::M35OwnClockInApply) => logged.max(node.wall),
            _ => logged,
        }
    }

    /// With M36, reverses `list` on some nodes, to imitate the order of a randomly seeded hash map.
    pub fn reorder<T>(&self, mut list: Vec<T>) -> Vec<T> {
        let odd = self.0.first().is_some_and(|node| !node.process.is_multiple_of(2));
        if active(Mutant::M36OwnOrderInApply) && odd {
            list.reverse();
        }
        list
    }
}

/// Whether each mutant is planted, by its number.
static PLANTED: [AtomicBool; 256] = [const { AtomicBool::new(false) }; 256];

/// Plants a mutant for the rest of this process, or until another one is planted. Returns `false`
/// in a build without mutants.
pub fn plant(mutant: Mutant) -> bool {
    for each in Mutant::ALL {
        PLANTED[each as usize].store(each == mutant, Ordering::Relaxed);
    }
    PLANTABLE
}

/// Removes the planted mutant.
pub fn uproot() {
    for planted in &PLANTED {
        planted.store(false, Ordering::Relaxed);
    }
}

static REWORDED: AtomicBool = AtomicBool::new(false);

/// Changes every word of every shown reason for the rest of this process, so that a test notices code
/// that decides by a sentence.
pub fn reword() {
    REWORDED.store(true, Ordering::Relaxed);
}

pub(crate) fn is_reworded() -> bool {
    PLANTABLE && REWORDED.load(Ordering::Relaxed)
}

/// A callback for every call of [`active`].
static WATCHER: OnceLock<fn(Mutant)> = OnceLock::new();

/// Registers a callback, so that a search for the mutants can learn which simulator runs reach the
/// code of each one. Only the first call in a process has an effect.
pub fn watch(reached: fn(Mutant)) {
    WATCHER.get_or_init(|| reached);
}

/// Returns whether this mutant is planted. Call it last in a condition, because the search for a
/// mutant skips the simulator runs that never reach this call.
#[inline]
pub fn active(mutant: Mutant) -> bool {
    if PLANTABLE && let Some(reached) = WATCHER.get() {
        reached(mutant);
    }
    PLANTABLE && PLANTED[mutant as usize].load(Ordering::Relaxed)
}
