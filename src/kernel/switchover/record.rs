//! The record of a switchover. The ledger stores it, and it is also the switchover's live state.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::{
    DrillId, Epoch, EvacuationId, Form, GroupName, HostName, LedgerTime, MemberId, PlaneName,
    QuestionId, Reason, Reasons, ServiceName, ShiftId, StatePair, SwitchoverId, Verification,
    VerificationResult, WallTime, named, reasons,
};
use serde::{Deserialize, Serialize};

use super::Origin;
use super::conditions::Guards;
use super::data_loss::DataLoss;
use super::failed_check::FailedCheck;
use super::hooks::{AcceptedLoss, HookNotes, KnownLag};
use super::step::Step;
use super::table::{Event, IllegalEvent, State};
use crate::lease::{Enforcement, FencedBy};
use crate::served::UserImpact;

named! {
    /// How a switchover was decided, which determines its prechecks.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Kind {
        /// Requested by an operator, with all prechecks.
        Planned = "planned",
        /// Requested by an operator, without prechecks.
        Forced = "forced",
        /// Decided by the quorum.
        Automatic = "automatic",
        /// Decided by the quorum after an operator approved it.
        Approved = "approved",
    }
}

impl Kind {
    /// Returns whether the switchover is based on health votes (ballots) against the source.
    pub const fn by_ballots(self) -> bool {
        matches!(self, Self::Automatic | Self::Approved)
    }
}

/// The time at which a step was taken.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepTime {
    /// The step's name: `detected`, `decided`, `fenced`, `routed`, `verified`, or a name for
    /// another event of the state machine.
    pub step: String,
    pub at: LedgerTime,
    /// The cluster time at which the step was logged.
    pub wall: WallTime,
    /// Raft term of the entry.
    pub term: u64,
}

/// One attempt to make sure that a host has stopped running the service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fencing {
    pub host: HostName,
    /// The device or the operators that report the result.
    pub by: FencedBy,
    /// Whether the host is confirmed to be fenced.
    pub well: bool,
    /// The device's output, or the reason that the operators gave.
    #[serde(default, skip_serializing_if = "Reason::is_empty")]
    pub said: Reason,
    /// The cluster time at which the attempt was logged.
    pub wall: WallTime,
}

/// A delay that kept a group on a failed plane.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Delay {
    /// The cause, as it was described when the delay began.
    pub why: Reason,
    /// The length of the delay, in milliseconds.
    pub ms: u64,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

impl Delay {
    /// Returns the record as the API shows it: every reason is text, and its structured form is in
    /// `reasons`.
    pub fn shown(&self) -> Self {
        let mut shown = self.clone();
        shown.reasons.render("why", &mut shown.why);
        shown
    }
}

/// One move of a group to the other plane.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Switchover {
    pub id: SwitchoverId,
    pub group: GroupName,
    pub from: PlaneName,
    pub to: PlaneName,
    pub kind: Kind,
    /// Since ruleset 14, like the deadline.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
    /// The time by which the switchover must have ended, also if it is paused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline: Option<LedgerTime>,
    pub state: State,
    /// The route's epoch on which the decision was based.
    pub base: Epoch,
    /// The epoch of the new route, once there is one.
    pub epoch: Option<Epoch>,
    /// The requesting principal, or `quorum`.
    pub by: Reason,
    /// The reason for the switchover.
    pub cause: Reason,
    /// The confirmation round whose votes decided it.
    pub question: Option<QuestionId>,
    /// The votes of that round on the group's services, by observer. Each vote is the health of one
    /// service on both planes.
    pub ballots: BTreeMap<MemberId, BTreeMap<ServiceName, StatePair>>,
    /// The failover conditions at the time of the decision. Absent in records of older rulesets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub guards: Option<Arc<Guards>>,
    #[serde(flatten)]
    pub handover: Handover,
    /// The drill that started this switchover, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill: Option<DrillId>,
    /// The evacuation that started this switchover, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evacuation: Option<EvacuationId>,
    /// The gradual shift that started this switchover, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shift: Option<ShiftId>,
    #[serde(flatten)]
    pub impact: Impact,
    /// The state in which the switchover got stuck.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stuck_in: Option<State>,
    /// The attempts to fence hosts of the source.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fencing: Vec<Fencing>,
    /// Prechecks that were skipped.
    pub skipped: Vec<Reason>,
    /// Other operators' measures that this switchover overrode or ended, such as a freeze or a
    /// drill. One sentence each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub passed_over: Vec<Reason>,
    /// The steps taken, with their times.
    pub steps: Vec<StepTime>,
    /// The parties, such as gateways, that had not shown the new epoch by the end.
    pub converging: Vec<Reason>,
    /// How the switchover ended, or what an operator must do.
    pub outcome: Reason,
}

/// How a switchover hands the service over: enforcement, hooks and replication lag.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Handover {
    /// How an exclusive group is kept from running after its lease ends, as configured at the time
    /// of the decision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub enforcement: Option<Enforcement>,
    /// The results of the hooks that ran.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub hooks: HookNotes,
    /// The target's replication lag, as last measured before the source was fenced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub known_lag: Option<KnownLag>,
    /// For a database, the writes that were lost. It is set when the target gets the lease. Since
    /// ruleset 12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data: Option<DataLoss>,
    /// The loss of the source's writes that an operator has accepted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accepted_loss: Option<AcceptedLoss>,
    /// The operator who accepted that loss while the switchover waited. Since ruleset 12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accepted_by: Option<String>,
    /// Whether an operator has confirmed that the source's host is off. Since ruleset 15.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_host_off: bool,
    /// Whether the switchover is done and must still run the `after` hook. A hook that is
    /// configured later does not run for it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub owes_after: bool,
    /// Whether the `before` hook has begun, so that `undo` must run unless the switchover gets done.
    /// Since ruleset 14.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub owes_undo: bool,
    /// Present while users wait at the gateways for this switchover. Since ruleset 14.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held_users: Option<HeldUsers>,
}

/// The users who wait for a planned move.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldUsers {
    /// The index of the log entry from which the first of them wait.
    pub index: u64,
    pub stage: HoldStage,
    /// Whether the move restarts an application, for which users wait longer.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_long: bool,
}

/// How far a hold reaches. A running request may still have to connect to the moving database, so
/// its connections wait last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HoldStage {
    /// The users of the groups that need the moving one.
    Dependents,
    /// Also those of the moving group.
    Own,
    /// The agents stop the processes of the moving group and of its followers.
    Stop,
}

impl HoldStage {
    pub(crate) const ALL: [Self; 3] = [Self::Dependents, Self::Own, Self::Stop];
}

/// The effect of a switchover on users.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Impact {
    /// Number of connections that gateways lost because of the switchover.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connections_lost: Option<u64>,
    /// The longest delay before the switchover began, if it was significant. Since ruleset 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delayed: Option<Delay>,
    /// The finding of the plane comparison when the switchover began. Since ruleset 11.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub worse: Option<WorsePlane>,
    /// Whether users reached the new plane. Since ruleset 12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verification: Option<Arc<Verification>>,
    /// The failed health checks on the source. Since ruleset 12.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failed_checks: Vec<FailedCheck>,
    /// The measured time from the first failed request to the detection, in milliseconds. Since
    /// ruleset 13.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seen_within_ms: Option<u64>,
    /// The requests and failures during the outage. Since ruleset 13.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub users: Option<Box<UserImpact>>,
}

/// A plane that performed worse than usual, relative to the other.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorsePlane {
    pub plane: PlaneName,
    /// The measurement that showed it.
    pub finding: Reason,
}

/// The author that the record of an automatic failback names.
pub const FAILBACK: &str = "failback";

/// The author of a follower's switchover.
pub const FOLLOWS: &str = "follows";

/// The names of the steps that complete a switchover.
pub const DONE_STEPS: [&str; 4] = [
    Step::Verified.as_str(),
    Step::Unverified.as_str(),
    Step::Broken.as_str(),
    Step::Accepted.as_str(),
];
/// Maximum number of steps in a switchover's record. Further steps, such as an operator's repeated
/// retries, are not recorded.
const STEPS_MAX: usize = 24;
/// Maximum number of fencing attempts in a switchover's record. The oldest failed attempt is
/// removed first.
const FENCINGS_MAX: usize = 64;

impl Switchover {
    /// Converts the record's own reasons to `form`, the way in which a ruleset stores them. Those
    /// of conditions, hooks and fencing are converted where they are added.
    pub(crate) fn convert_reasons(&mut self, form: Form) {
        let Self { by, cause, outcome, skipped, passed_over, converging, .. } = self;
        let lists = skipped.iter_mut().chain(passed_over).chain(converging);
        lists.chain([by, cause, outcome]).for_each(|it| form.convert(it));
    }

    /// Applies an event to the state machine, and records its time.
    pub fn advance(
        &mut self,
        event: Event,
        at: LedgerTime,
        wall: WallTime,
        term: u64,
    ) -> Result<(), IllegalEvent> {
        let before = self.state;
        self.state = before.next(event)?;
        self.stuck_in = (self.state == State::Stuck).then_some(before);
        // A move that is routed back has only given its source the lease. Its users wait for the start.
        // So do those of a move that is cancelled after it has stopped processes.
        let restarts =
            event == Event::UndoRouted || (event == Event::Abandon && self.has_stopped_processes());
        if !matches!(self.state, State::Fencing | State::Activating | State::Undoing) && !restarts {
            self.handover.held_users = None;
        }
        let step = match event {
            Event::Fence => Step::Fencing,
            Event::Activate => Step::Fenced,
            Event::Route => Step::Routed,
            Event::Verified => match self.impact.verification.as_ref().map(|it| it.result) {
                None | Some(VerificationResult::Verified) => Step::Verified,
                Some(VerificationResult::Unverified) => Step::Unverified,
                Some(VerificationResult::Broken) => Step::Broken,
            },
            Event::Precheck => Step::Prechecking,
            Event::Verify => Step::Verifying,
            Event::Abandon => Step::Abandoned,
            Event::Undo => Step::Undoing,
            Event::UndoRouted => Step::Undone,
            Event::Strand => Step::Stuck,
            Event::Overtake => Step::Overtaken,
            Event::Prepare => Step::Preparing,
            Event::Pause => Step::Paused,
            Event::Resume => Step::Resumed,
            Event::RetryActivating => Step::ActivatingAgain,
            Event::RetryVerifying => Step::VerifyingAgain,
            Event::Accept => Step::Accepted,
        };
        self.note(step.as_str(), at, wall, term);
        Ok(())
    }

    /// Returns whether users wait while the agents have the order to stop processes, or to start them again.
    pub(crate) fn has_stopped_processes(&self) -> bool {
        self.handover.held_users.is_some_and(|it| it.stage == HoldStage::Stop)
    }

    /// Returns whether the hook `undo` is to run. It may release users, so it waits as long as they do.
    pub(crate) const fn is_undo_due(&self) -> bool {
        self.handover.owes_undo
            && self.handover.held_users.is_none()
            && matches!(self.state, State::Undone | State::Overtaken)
    }

    /// Records a step, unless the record is full.
    pub fn note(&mut self, step: &str, at: LedgerTime, wall: WallTime, term: u64) {
        if self.steps.len() < STEPS_MAX {
            self.steps.push(StepTime { step: step.to_owned(), at, wall, term });
        }
    }

    /// Records an attempt to fence a host.
    pub fn note_fencing(&mut self, fencing: Fencing) {
        if self.fencing.len() >= FENCINGS_MAX {
            let failed = self.fencing.iter().position(|known| !known.well);
            self.fencing.remove(failed.unwrap_or_default());
        }
        self.fencing.push(fencing);
    }

    /// Returns whether the switchover is planned or part of a drill. Such a move is not urgent, so
    /// it waits or is undone rather than disrupt the service.
    pub const fn graceful(&self) -> bool {
        matches!(self.kind, Kind::Planned) || self.drill.is_some()
    }

    /// Returns whether Biplane may take the lease back from the target. It does so only once, so that it cannot
    /// interrupt a slow promotion again and again.
    pub(crate) fn may_be_undone(&self) -> bool {
        self.kind != Kind::Forced
            && self.origin != Some(Origin::FailedTarget)
            && self.steps.iter().all(|it| it.step != Step::Undoing)
    }

    /// Returns whether Biplane returns the group by itself, after a failover or a trial. A record from
    /// before ruleset 14 shows that only by its author.
    pub fn is_failback(&self) -> bool {
        self.origin.map_or_else(
            || self.by == FAILBACK,
            |it| matches!(it, Origin::Failback | Origin::TakeBack),
        )
    }

    /// Returns whether the group moves because the one that it follows has moved.
    pub fn is_of_follower(&self) -> bool {
        self.origin.map_or_else(|| self.by == FOLLOWS, |it| it == Origin::Follower)
    }

    /// Returns whether the switchover has stopped the service or changed the route.
    pub(crate) fn has_interrupted(&self) -> bool {
        self.steps.iter().any(|it| {
            [Step::Stopping, Step::Fencing, Step::Routed].iter().any(|step| it.step == *step)
        })
    }

    /// Returns whether the switchover should have ended by `now`, and has not.
    pub(crate) fn is_overdue(&self, now: LedgerTime) -> bool {
        self.deadline.is_some_and(|it| it <= now) && !self.state.ended()
    }

    /// Returns whether the switchover was given up because it was overdue.
    pub(crate) fn has_expired(&self) -> bool {
        self.state == State::Undone && self.outcome.kind() == reasons::hold_overdue().kind()
    }

    /// Returns whether verification found a path that does not lead to the new plane.
    pub fn is_broken(&self) -> bool {
        self.impact.verification.as_ref().is_some_and(|it| it.is_broken())
    }

    /// Returns the step that completed the switchover, whether or not verification succeeded.
    pub fn done_step(&self) -> Option<&StepTime> {
        self.steps.iter().rfind(|it| DONE_STEPS.contains(&it.step.as_str()))
    }

    /// Returns the Raft term in which the route change was logged.
    pub fn routed_in(&self) -> Option<u64> {
        self.steps.iter().find(|step| step.step == Step::Routed).map(|step| step.term)
    }
}

#[cfg(test)]
mod tests {
    use biplane_model::{Epoch, SwitchoverId};

    use super::*;

    #[test]
    fn recorded_steps_and_fencing_attempts_are_bounded() {
        let mut record = Switchover {
            origin: None,
            deadline: None,
            id: SwitchoverId { index: 1, nth: 0 },
            group: GroupName::new("shop").expect("a good name"),
            from: PlaneName::new("east").expect("a good name"),
            to: PlaneName::new("west").expect("a good name"),
            kind: Kind::Planned,
            state: State::Prechecking,
            base: Epoch { generation: 1, counter: 1 },
            epoch: None,
            by: Reason::default(),
            cause: Reason::default(),
            question: None,
            ballots: BTreeMap::new(),
            guards: None,
            handover: Handover::default(),
            impact: Impact::default(),
            drill: None,
            shift: None,
            evacuation: None,
            stuck_in: None,
            fencing: Vec::new(),
            skipped: Vec::new(),
            passed_over: Vec::new(),
            steps: Vec::new(),
            converging: Vec::new(),
            outcome: Reason::default(),
        };
        for noted in 1..=STEPS_MAX + 1 {
            record.note(&noted.to_string(), LedgerTime(0), WallTime(0), 1);
            assert_eq!(record.steps.len(), noted.min(STEPS_MAX));
        }
        assert_eq!(record.steps.last().map(|step| step.step.clone()), Some(STEPS_MAX.to_string()));
        let fencing = |at: usize, well| Fencing {
            host: HostName::new(&format!("host-{at}")).expect("a good name"),
            by: FencedBy::People { certified: "ada".to_owned(), approved: "bob".to_owned() },
            well,
            said: Reason::default(),
            wall: WallTime(0),
        };
        record.note_fencing(fencing(0, true));
        for at in 1..=FENCINGS_MAX {
            record.note_fencing(fencing(at, false));
        }
        let kept: Vec<&str> = record.fencing.iter().map(|fencing| fencing.host.as_str()).collect();
        assert_eq!(kept.len(), FENCINGS_MAX);
        assert_eq!(kept[..2], ["host-0", "host-2"], "what is sure stays");
    }
}
