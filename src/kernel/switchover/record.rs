//! A switchover and its record: they are one thing, kept in the ledger.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::failed_check::FailedCheck;
use super::guards::Guards;
use super::hooks::{AcceptedLoss, HookNotes, KnownLag};
use super::table::{Event, IllegalEvent, State};
use crate::domain::{
    DrillId, Epoch, EvacuationId, Form, GroupName, HostName, LedgerTime, MemberId, PlaneName,
    QuestionId, Reason, Reasons, ServiceName, ShiftId, StatePair, SwitchoverId, Verification,
    VerificationResult, WallTime, named,
};
use crate::lease::{Enforcement, FencedBy};

named! {
    /// Who set it off, and how much is checked first.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Kind {
        /// By an operator, with every precheck.
        Planned = "planned",
        /// By an operator, with none.
        Forced = "forced",
        /// By the quorum.
        Automatic = "automatic",
        /// By the quorum, after a person who was asked had approved.
        Approved = "approved",
    }
}

impl Kind {
    /// Whether ballots against the source stand behind it.
    pub const fn by_ballots(self) -> bool {
        matches!(self, Self::Automatic | Self::Approved)
    }
}

/// When something was done.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepTime {
    /// `detected`, `decided`, `fenced`, `routed`, `verified`, or an event of the table.
    pub step: String,
    /// Ledger time.
    pub at: LedgerTime,
    /// Wall clock of the leader that logged it.
    pub wall: WallTime,
    /// Raft term of the entry.
    pub term: u64,
}

/// One attempt to make sure that a host acts no more.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fencing {
    /// Which host.
    pub host: HostName,
    /// Who says so.
    pub by: FencedBy,
    /// Whether it is sure.
    pub well: bool,
    /// What the device said, or what the people gave as a reason.
    #[serde(default, skip_serializing_if = "Reason::is_empty")]
    pub said: Reason,
    /// Wall clock of the leader that logged it.
    pub wall: WallTime,
}

/// What kept a group on a plane that was out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Delay {
    /// In words, as they were when it began.
    pub why: Reason,
    /// For so many milliseconds.
    pub ms: u64,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

impl Delay {
    /// The record as the API shows it: every reason is text, and its structured form is in `reasons`.
    pub fn shown(&self) -> Self {
        let mut shown = self.clone();
        shown.reasons.render("why", &mut shown.why);
        shown
    }
}

/// One move of one group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Switchover {
    /// Its id.
    pub id: SwitchoverId,
    /// The group.
    pub group: GroupName,
    /// From this plane.
    pub from: PlaneName,
    /// To this one.
    pub to: PlaneName,
    /// Who set it off.
    pub kind: Kind,
    /// Where it stands.
    pub state: State,
    /// The epoch of the route that it was based on.
    pub base: Epoch,
    /// The epoch of the route that it made.
    pub epoch: Option<Epoch>,
    /// A principal, or `quorum`.
    pub by: Reason,
    /// Why, in words.
    pub cause: Reason,
    /// The question whose ballots decided it.
    pub question: Option<QuestionId>,
    /// Those ballots, for the group's services: two letters a service, one a plane.
    pub ballots: BTreeMap<MemberId, BTreeMap<ServiceName, StatePair>>,
    /// What each guard said when it was decided; records of earlier rules do not say it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub guards: Option<Arc<Guards>>,
    /// How a switchover hands the service over: enforcement, hooks and replication lag.
    #[serde(flatten)]
    pub handover: Handover,
    /// The drill that it belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill: Option<DrillId>,
    /// The evacuation that it belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evacuation: Option<EvacuationId>,
    /// The shift that it belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shift: Option<ShiftId>,
    /// What a switchover cost its users.
    #[serde(flatten)]
    pub impact: Impact,
    /// In which state it got stuck.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stuck_in: Option<State>,
    /// What was done to cut off hosts of the plane that was fenced.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fencing: Vec<Fencing>,
    /// Prechecks that were skipped.
    pub skipped: Vec<Reason>,
    /// What colleagues had put in place or begun, and this one passed over or ended: a freeze, a drill. One sentence each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub passed_over: Vec<Reason>,
    /// What was done when.
    pub steps: Vec<StepTime>,
    /// Who had not shown the new epoch at the end.
    pub converging: Vec<Reason>,
    /// How it ended, or what a person has to do.
    pub outcome: Reason,
}

/// How a switchover hands the service over: enforcement, hooks and replication lag.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Handover {
    /// What keeps a plane of an exclusive group from acting after its lease, as the settings said when it was decided.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub enforcement: Option<Enforcement>,
    /// What came of the programs that it ran.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub hooks: HookNotes,
    /// How far the target was behind when it was last asked before the source was fenced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub known_lag: Option<KnownLag>,
    /// How much of what the source wrote somebody is ready to lose.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accepted_loss: Option<AcceptedLoss>,
    /// Whether it is done and has still to run the program that comes after: one that was configured later is not for it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub owes_after: bool,
}

/// What a switchover cost its users.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Impact {
    /// How many connections gateways lost for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connections_lost: Option<u64>,
    /// What kept it from beginning for longest, if anything did for long. Since ruleset 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delayed: Option<Delay>,
    /// What the comparison of the planes had found when it began. Since ruleset 11.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub worse: Option<WorsePlane>,
    /// Whether users reached the new plane. Since ruleset 12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verification: Option<Arc<Verification>>,
    /// What the checks saw on the plane that failed. Since ruleset 12.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failed_checks: Vec<FailedCheck>,
}

/// A plane that did worse than usual, compared with the other.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorsePlane {
    /// Which.
    pub plane: PlaneName,
    /// What was measured.
    pub finding: Reason,
}

/// The names of the steps with which a switchover becomes done.
pub const DONE_STEPS: [&str; 4] = ["verified", "unverified", "broken", "accepted"];
/// Most steps that a record keeps. Further ones, such as repeated attempts by an operator, are not recorded.
const STEPS_MAX: usize = 24;
/// Most attempts to cut off hosts that a record keeps. The oldest failed attempt is removed first.
const FENCINGS_MAX: usize = 64;

impl Switchover {
    /// Brings the reasons of the record itself into `form`. Guards, hooks and fencing are converted where they are added.
    pub(crate) fn convert_reasons(&mut self, form: Form) {
        let Self { by, cause, outcome, skipped, passed_over, converging, .. } = self;
        let lists = skipped.iter_mut().chain(passed_over).chain(converging);
        lists.chain([by, cause, outcome]).for_each(|it| form.convert(it));
    }

    /// Takes an event of the table and notes its time.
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
        let step = match event {
            Event::Fence => "fencing",
            Event::Activate => "fenced",
            Event::Route => "routed",
            Event::Verified => match self.impact.verification.as_ref().map(|it| it.result) {
                None | Some(VerificationResult::Verified) => "verified",
                Some(VerificationResult::Unverified) => "unverified",
                Some(VerificationResult::Broken) => "broken",
            },
            Event::Precheck => "prechecking",
            Event::Verify => "verifying",
            Event::Abandon => "abandoned",
            Event::Undo => "undoing",
            Event::UndoRouted => "undone",
            Event::Strand => "stuck",
            Event::Overtake => "overtaken",
            Event::Prepare => "preparing",
            Event::Pause => "paused",
            Event::Resume => "resumed",
            Event::RetryActivating => "activating-again",
            Event::RetryVerifying => "verifying-again",
            Event::Accept => "accepted",
        };
        self.note(step, at, wall, term);
        Ok(())
    }

    /// Notes a time.
    pub fn note(&mut self, step: &str, at: LedgerTime, wall: WallTime, term: u64) {
        if self.steps.len() < STEPS_MAX {
            self.steps.push(StepTime { step: step.to_owned(), at, wall, term });
        }
    }

    /// Notes what was done to cut off a host.
    pub fn note_fencing(&mut self, fencing: Fencing) {
        if self.fencing.len() >= FENCINGS_MAX {
            let failed = self.fencing.iter().position(|known| !known.well);
            self.fencing.remove(failed.unwrap_or_default());
        }
        self.fencing.push(fencing);
    }

    /// Whether the source is left though it is well: then nothing is done to it that it need not bear.
    pub const fn graceful(&self) -> bool {
        matches!(self.kind, Kind::Planned) || self.drill.is_some()
    }

    /// Whether a path was found not to lead users to the new plane.
    pub fn is_broken(&self) -> bool {
        self.impact.verification.as_ref().is_some_and(|it| it.is_broken())
    }

    /// The step with which it became done, whether or not users were shown to arrive.
    pub fn done_step(&self) -> Option<&StepTime> {
        self.steps.iter().rfind(|it| DONE_STEPS.contains(&it.step.as_str()))
    }

    /// The term in which its route was logged.
    pub fn routed_in(&self) -> Option<u64> {
        self.steps.iter().find(|step| step.step == "routed").map(|step| step.term)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::{Epoch, SwitchoverId};

    #[test]
    fn a_record_keeps_so_many_steps_and_not_one_more() {
        let mut record = Switchover {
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
