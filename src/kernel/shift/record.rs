//! What is known of a shift: kept in the ledger, and shown as it is kept.

use serde::{Deserialize, Serialize};

use super::table::State;
use super::tally::Tally;
use crate::domain::{
    Epoch, GroupName, LedgerTime, PlaneName, Reason, Reasons, ShiftId, Stamp, SwitchoverId,
    Verdict, WallTime,
};

/// What the leader found when it compared the planes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Found {
    /// The other plane is not worse.
    Fit,
    /// It is.
    Worse,
    /// Too little was answered to tell.
    Unsure,
}

/// What gateways saw of one plane during a step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Seen {
    /// Connections that the plane answered.
    pub answered: u64,
    /// Connections that it failed.
    pub failed: u64,
    /// Half of them were answered within so many microseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub half_us: Option<u64>,
    /// And 99 of a hundred within so many.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub most_us: Option<u64>,
}

impl From<&Tally> for Seen {
    fn from(tally: &Tally) -> Self {
        Self {
            answered: tally.answered,
            failed: tally.failed,
            half_us: tally.waits.within_us(50),
            most_us: tally.waits.within_us(99),
        }
    }
}

/// How the planes compared at the end of a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Compared {
    /// What was found.
    pub found: Found,
    /// In words, where it is not `fit`.
    #[serde(default, skip_serializing_if = "Reason::is_empty")]
    pub why: Reason,
    /// The plane that the users come from.
    pub home: Seen,
    /// The other one.
    pub to: Seen,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

/// One step of a shift, there or back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Rung {
    /// Of a hundred users so many were on the other plane.
    pub share: u8,
    /// Since this epoch of the route.
    pub epoch: Epoch,
    /// Since when.
    pub since: Stamp,
    /// How the planes compared, where they were.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compared: Option<Compared>,
}

/// What the last trial of a group's other plane came to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Tried {
    /// The shift that tried it.
    pub shift: ShiftId,
    /// The plane that was tried.
    pub plane: PlaneName,
    /// When it ended.
    pub at: WallTime,
    /// Whether users were served there as at home.
    pub well: bool,
    /// How many there were, or what was worse.
    pub why: Reason,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

impl Tried {
    /// The record as the API shows it: every reason is text, and its structured form is in `reasons`.
    pub fn shown(&self) -> Self {
        let mut shown = self.clone();
        shown.reasons.render("why", &mut shown.why);
        shown
    }
}

/// A shift of one group: `GET /v1/shifts/{id}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Shift {
    /// Its id.
    pub id: ShiftId,
    /// The group.
    pub group: GroupName,
    /// The plane that its users come from, and go back to if need be.
    pub home: PlaneName,
    /// The other one.
    pub to: PlaneName,
    /// Who wanted it.
    pub by: String,
    /// Why.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// Of a hundred users so many are sent to the other plane, one step after the other; then all.
    pub steps: Vec<u8>,
    /// For so many milliseconds the planes are compared at each step.
    pub bake_ms: u64,
    /// Each plane has to have answered so many connections by then, or it is waited for them.
    pub answers: u64,
    /// More users are admitted there only while it answers so many of a thousand connections well.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admit_permille: Option<u16>,
    /// Whether its users come home after the last step, as good as it went: it was to show that the other plane serves them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub trial: bool,
    /// Where it stands.
    pub state: State,
    /// What was done, in order.
    pub rungs: Vec<Rung>,
    /// When it began.
    pub began: Stamp,
    /// When it ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended: Option<Stamp>,
    /// When the step is over; on the way back: when the next one begins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<LedgerTime>,
    /// The switchover that takes the last users there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub switchover: Option<SwitchoverId>,
    /// What it waits for a person for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused: Option<Reason>,
    /// What will have come of it when its users are back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub turned: Option<(Verdict, Reason)>,
    /// What came of it, once it has ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verdict: Option<Verdict>,
    /// Why that verdict.
    #[serde(default, skip_serializing_if = "Reason::is_empty")]
    pub why: Reason,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

impl Shift {
    /// The record as the API shows it: every reason is text, and its structured form is in `reasons`.
    pub fn shown(&self) -> Self {
        let mut shown = self.clone();
        shown.reasons.render("why", &mut shown.why);
        if let Some(why) = &mut shown.paused {
            shown.reasons.render("paused", why);
        }
        if let Some((_, why)) = &mut shown.turned {
            shown.reasons.render("turned", why);
        }
        for compared in shown.rungs.iter_mut().filter_map(|rung| rung.compared.as_mut()) {
            compared.reasons.render("why", &mut compared.why);
        }
        shown
    }

    /// The share of the step that it is at.
    pub fn share(&self) -> u8 {
        self.rungs.last().map_or(0, |rung| rung.share)
    }

    /// The next greater share; nothing where all users are next.
    pub fn higher(&self) -> Option<u8> {
        self.steps.iter().copied().find(|step| *step > self.share())
    }

    /// The next smaller one; nothing where nobody is left.
    pub fn lower(&self) -> Option<u8> {
        self.steps.iter().rev().copied().find(|step| *step < self.share())
    }
}
