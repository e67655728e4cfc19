//! The model's transitions (moves) and their effects.
//!
//! The model is a bounded state machine of one exclusive group's leases, whose states are all
//! explored. A fence is the revocation of a plane's lease in the replicated log. In a read round,
//! the leader confirms its commit index for a linearizable read.

use std::sync::atomic::{AtomicU64, Ordering};

use biplane_kernel::lease::{RenewalReply, Terms, answer};

use super::book::{HolderProcess, LedgerCache, ModelEntry, Page, small};
use super::desk::{FenceTimesEvent, HolderEvent, LeaseStateCache};
use super::state::{Bounds, InFlightRenewal, Round, State};

/// A transition of the model. Members and planes are numbered 0 and 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Move {
    /// One tick of true time passes on all clocks.
    Tick,
    /// The process on a plane sends a renewal at the epoch that member `shown_by` shows. It reaches
    /// the leader immediately, or later as an `Ask`.
    Renew { plane: usize, shown_by: usize },
    /// A renewal reaches the leader late or again, and starts a read round.
    Ask { who: HolderProcess, seq: u8 },
    /// The member that started the read round has applied the round's index, and responds to the
    /// renewal.
    Answer { who: HolderProcess },
    /// A grant reaches the process on a plane.
    Hear { plane: usize, of: HolderProcess, seq: u8 },
    /// The process on a plane learns of a fence.
    Fenced { plane: usize, nth: usize },
    /// The service on a plane has stopped. If that acknowledges a fence, the process reports it and
    /// stores the fence on disk.
    Stopped { plane: usize },
    /// The process on the first plane ends together with its service, and a new process starts.
    Restart,
    /// The process on a plane learns that its plane has no pending fence, and is registered.
    Register { plane: usize },
    /// A `Return`, a holder's acknowledgement of a fence, is logged.
    LogReturn { who: HolderProcess, nth: usize },
    /// The leader appends a switchover to the inactive plane, with its fence.
    Append,
    /// The entry that the leader appended is committed.
    Commit,
    /// The leader activates the target plane.
    Activate,
    /// The leader activates the fenced plane again.
    WayBack,
    /// A member applies one entry.
    Apply { member: usize },
    /// The other member becomes the leader. `keeps` says whether the uncommitted entry survives.
    Elect { keeps: bool },
}

/// Situations that a run must reach at least once. Otherwise the check would be vacuous.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CoverageGoal {
    /// The target plane was activated after waiting for the leases to end.
    OpenedAfterWait,
    /// The target plane was activated after all holders acknowledged the fence.
    OpenedAfterReturns,
    /// The fenced plane was activated again.
    WayBack,
    /// The leader changed while a fence was pending.
    ChangedWhileFencing,
    /// A renewal was refused.
    Refused,
    /// The second process on the first plane became active.
    CameBack,
}

/// The model of one group's leases.
#[derive(Debug)]
pub(crate) struct Leases {
    pub(crate) bounds: Bounds,
    pub(crate) book: LedgerCache,
    pub(crate) desk: LeaseStateCache,
    first: u32,
    seen: [AtomicU64; 6],
}

impl Leases {
    pub(crate) fn new(bounds: Bounds) -> Self {
        let ticks = |count: u8| std::time::Duration::from_secs(count.into());
        let (lease, stop, margin) = (ticks(bounds.lease), ticks(bounds.stop), ticks(0));
        // The drift bound is 10%, because each clock runs either 10% slow or 10% fast.
        let terms = Terms { lease, stop, margin, renew: ticks(1), drift_ppm: 100_000, keep: false };
        let (book, first) = LedgerCache::new(terms);
        Self { bounds, book, desk: LeaseStateCache::new(terms), first, seen: Default::default() }
    }

    /// Returns the initial state for this choice of fast clocks.
    pub(crate) fn first(&self, clocks: u8) -> State {
        let mut log = [0; super::state::BEHIND + 1];
        log[0] = self.first;
        State {
            clocks,
            leader: 0,
            changes: 0,
            log,
            applied: [0; 2],
            appended: 0,
            notes: [self.desk.notes_of_old_leader(), self.desk.no_notes()],
            holds: [HolderProcess::East, HolderProcess::West].map(|who| self.desk.starts(who, 0)),
            again: false,
            kept: 0,
            sent: Default::default(),
            renewals: [0; 3],
            rounds: [None; 3],
            fences: Default::default(),
        }
    }

    /// Returns how often a situation was reached.
    pub(crate) fn seen(&self, what: CoverageGoal) -> u64 {
        self.seen[what as usize].load(Ordering::Relaxed)
    }

    pub(crate) fn saw(&self, what: CoverageGoal) {
        self.seen[what as usize].fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn page(&self, state: &State, member: usize) -> std::sync::Arc<Page> {
        self.book.page(state.page_of(member))
    }

    /// Lists the candidate moves in `state`. `after` drops those that are impossible or change
    /// nothing.
    pub(crate) fn moves(&self, state: &State, moves: &mut Vec<Move>) {
        moves.push(Move::Tick);
        for plane in 0..2 {
            let who = state.who(plane);
            moves.extend([Move::Stopped { plane }, Move::Register { plane }]);
            moves.extend([0, 1].map(|shown_by| Move::Renew { plane, shown_by }));
            let fences = state.fences.iter().enumerate();
            let mine =
                fences.filter(|(_, fence)| fence.is_some_and(|f| usize::from(f.plane) == plane));
            moves.extend(mine.map(|(nth, _)| Move::Fenced { plane, nth }));
            // A grant for the previous process may reach its successor.
            for of in HolderProcess::ALL.into_iter().filter(|of| of.plane() == plane && *of <= who)
            {
                moves.extend(seqs(state, of, true).map(|seq| Move::Hear { plane, of, seq }));
            }
        }
        for who in HolderProcess::ALL {
            moves.extend(seqs(state, who, false).map(|seq| Move::Ask { who, seq }));
            moves.push(Move::Answer { who });
            for (nth, fence) in state.fences.iter().enumerate() {
                if fence.is_some_and(|fence| fence.returns & 1 << who as u8 > 0) {
                    moves.push(Move::LogReturn { who, nth });
                }
            }
        }
        moves.extend([Move::Append, Move::Commit, Move::Activate, Move::WayBack, Move::Restart]);
        moves.extend([0, 1].map(|member| Move::Apply { member }));
        moves.extend([true, false].map(|keeps| Move::Elect { keeps }));
    }

    /// Returns the state after a move, or `None` if the move is impossible or changes nothing.
    pub(crate) fn after(&self, before: &State, it: Move) -> Option<State> {
        let mut state = *before;
        match it {
            Move::Tick => self.tick(&mut state),
            Move::Renew { plane, shown_by } => self.renew(&mut state, plane, shown_by)?,
            Move::Ask { who, seq } => self.ask(&mut state, who, seq)?,
            Move::Answer { who } => self.answer(&mut state, who)?,
            Move::Hear { plane, of, seq } => {
                let sent = state.sent[of as usize][usize::from(seq) - 1]?;
                self.happens(&mut state, plane, HolderEvent::Granted(of, seq, sent.epoch));
                if plane == 0 && state.again && self.desk.stand(state.holds[0]).may_act.is_some() {
                    self.saw(CoverageGoal::CameBack);
                }
            }
            Move::Fenced { plane, nth } => {
                let fence = state.fences[nth]?;
                let applied = (0..2).map(|member| self.page(&state, member).index).max()?;
                let received = HolderEvent::Fenced(fence.epoch, fence.entry);
                (applied >= fence.entry.into())
                    .then(|| self.happens(&mut state, plane, received))?;
            }
            Move::Stopped { plane } => {
                let stopping = self.desk.stand(state.holds[plane]).stopping;
                stopping.then(|| self.happens(&mut state, plane, HolderEvent::Stopped))?;
            }
            Move::Restart => {
                (self.bounds.restart && !state.again).then_some(())?;
                state.again = true;
                state.holds[0] = self.desk.starts(HolderProcess::EastAgain, state.kept);
                // Renewals of the first process that are not granted yet never get a response.
                state.rounds[HolderProcess::East as usize] = None;
                let sent = &mut state.sent[HolderProcess::East as usize];
                sent.iter_mut().for_each(|sent| *sent = sent.filter(|sent| sent.granted));
            }
            Move::Register { plane } => {
                self.log(&mut state, ModelEntry::Register(before.who(plane)))?;
                self.happens(&mut state, plane, HolderEvent::Told);
            }
            Move::LogReturn { who, nth } => {
                self.log(&mut state, ModelEntry::Return(who, before.fences[nth]?.entry))?;
            }
            Move::Append => self.append(&mut state)?,
            Move::Commit => self.commit(&mut state)?,
            Move::Activate => self.open(&mut state, ModelEntry::Activate)?,
            Move::WayBack => self.open(&mut state, ModelEntry::WayBack)?,
            Move::Apply { member } => self.apply(&mut state, member)?,
            Move::Elect { keeps } => self.elect(&mut state, keeps)?,
        }
        self.forget_the_follower(&mut state);
        self.forget_needless_times(&mut state);
        (state != *before).then_some(state)
    }

    /// Reduces the state space: a follower that will never lead again, and has no read round, is
    /// treated as being level with the leader.
    fn forget_the_follower(&self, state: &mut State) {
        let (leader, other) = (usize::from(state.leader), usize::from(1 - state.leader));
        let answers = state.rounds.iter().flatten().any(|round| usize::from(round.member) == other);
        if state.changes == self.bounds.changes && !answers {
            state.applied[other] = state.applied[leader];
            state.trim();
        }
    }

    /// Reduces the state space: times serve only a member that may yet open a plane.
    fn forget_needless_times(&self, state: &mut State) {
        if state.changes == self.bounds.changes {
            state.notes[usize::from(1 - state.leader)] = self.desk.no_notes();
        }
        let is_last_fence = state.fences.iter().flatten().count() == self.bounds.fences;
        if is_last_fence && self.book.page(state.last()).fence().is_none() {
            state.notes = [self.desk.no_notes(); 2];
        }
    }

    fn happens(&self, state: &mut State, plane: usize, what: HolderEvent) {
        state.holds[plane] = self.desk.then(state.holds[plane], what);
        let stand = self.desk.stand(state.holds[plane]);
        let who = state.who(plane);
        // A holder that has stopped for a fence acknowledges it.
        let answered = state.fences.iter_mut().flatten().find(|f| Some(f.entry) == stand.answers);
        if let Some(fence) = answered {
            fence.returns |= 1 << who as u8;
            if plane == 0 {
                state.kept = stand.fenced;
            }
        }
    }

    fn tick(&self, state: &mut State) {
        state.expire_renewals(self.bounds.under_way);
        let clocks = state.clocks;
        let rate = |clock: usize| if clocks & 1 << clock > 0 { 11 } else { 9 };
        for one in 0..2 {
            self.happens(state, one, HolderEvent::Passes(rate(one)));
            state.notes[one] =
                self.desk.noted(state.notes[one], FenceTimesEvent::Passes(rate(2 + one)), None);
        }
    }

    fn renew(&self, state: &mut State, plane: usize, shown_by: usize) -> Option<()> {
        let who = state.who(plane);
        let page = self.page(state, shown_by);
        let (active, epoch) = page.active()?;
        let seated =
            page.tenure.wait_set(&super::book::plane(plane)).any(|one| *one == who.holder());
        let seq = usize::from(state.renewals[who as usize]);
        if active != plane || !seated || seq >= self.bounds.renewals[who as usize] {
            return None;
        }
        let fenced = self.desk.stand(state.holds[plane]).fenced;
        // A holder sends no renewal at an epoch that it knows to be fenced.
        if epoch > fenced {
            state.sent[who as usize][seq] = Some(InFlightRenewal { epoch, granted: false, age: 0 });
            state.renewals[who as usize] += 1;
        }
        self.happens(state, plane, HolderEvent::Renews(epoch));
        let _ = self.ask(state, who, small(seq as u64) + 1);
        Some(())
    }

    /// Starts a read round (a linearizable read) for a renewal. A leader does not repeat a pending
    /// round for the same renewal, because a later round could only grant less.
    fn ask(&self, state: &mut State, who: HolderProcess, seq: u8) -> Option<()> {
        let sent = state.sent[who as usize][usize::from(seq) - 1].is_some();
        let (member, round) = (state.leader, state.rounds[who as usize]);
        if !sent || round.is_some_and(|round| (round.seq, round.member) == (seq, member)) {
            return None;
        }
        let index = small(self.book.page(state.last()).index);
        state.rounds[who as usize] = Some(Round { seq, member, index });
        // A read after the fence grants nothing, and could only lengthen a wait.
        if self.book.page(state.last()).active().is_some_and(|(plane, _)| plane == who.plane()) {
            let notes = &mut state.notes[usize::from(member)];
            *notes = self.desk.noted(*notes, FenceTimesEvent::Asked(who), None);
        }
        Some(())
    }

    fn answer(&self, state: &mut State, who: HolderProcess) -> Option<()> {
        let round = state.rounds[who as usize]?;
        let page = self.page(state, round.member.into());
        if page.index < round.index.into() {
            return None;
        }
        let sent = state.sent[who as usize][usize::from(round.seq) - 1].as_mut()?;
        let renewal = self.desk.renewal(who, round.seq, sent.epoch);
        match answer([renewal], |_| Some(&page.tenure)).pop()? {
            RenewalReply::Granted(_) => sent.granted = true,
            // Ignore the fence in a refusal, because the holder may learn of it at any time anyway.
            RenewalReply::Refused(..) => self.saw(CoverageGoal::Refused),
        }
        state.rounds[who as usize] = None;
        Some(())
    }
}

/// Returns the sequence numbers of a process's renewals in flight that are granted, or not granted,
/// as `granted` says.
fn seqs(state: &State, who: HolderProcess, granted: bool) -> impl Iterator<Item = u8> {
    let sent = state.sent[who as usize];
    let of = move |place: &usize| sent[*place].is_some_and(|sent| sent.granted == granted);
    (0..sent.len()).filter(of).map(|place| small(place as u64) + 1)
}
