//! The record of a gradual shift. The ledger stores it, and the API shows the same structure.
//!
//! The verdict of a shift is its result, such as `succeeded`, and not the health of a service.

use biplane_model::{
    Epoch, GroupName, LedgerTime, Origin, PlaneName, Reason, Reasons, ShiftId, Stamp, SwitchoverId,
    Verdict, WallTime,
};
use serde::{Deserialize, Serialize};

use super::relief::Relief;
use super::table::State;
use crate::served::tally::Tally;

/// The result of the leader's comparison of the planes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
#[cfg_attr(feature = "schemas", schemars(rename = "Found"))]
pub enum StepComparisonResult {
    /// The target plane is not worse.
    Fit,
    /// The target plane is worse.
    Worse,
    /// Too few connections were answered to decide.
    Unsure,
}

/// The gateways' measurements of one plane during a step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemas", schemars(rename = "Seen"))]
pub struct PlaneTrafficSummary {
    /// Number of connections that the plane answered.
    pub answered: u64,
    /// Number of connections that failed.
    pub failed: u64,
    /// Median response time, in microseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub half_us: Option<u64>,
    /// 99th percentile of the response time, in microseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub most_us: Option<u64>,
}

impl From<&Tally> for PlaneTrafficSummary {
    fn from(tally: &Tally) -> Self {
        Self {
            answered: tally.answered,
            failed: tally.failed,
            half_us: tally.waits.within_us(50),
            most_us: tally.waits.within_us(99),
        }
    }
}

/// The comparison of the planes at the end of a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Compared {
    /// The result of the comparison.
    pub found: StepComparisonResult,
    /// An explanation, unless the result is `fit`.
    #[serde(default, skip_serializing_if = "Reason::is_empty")]
    pub why: Reason,
    /// Measurements of the plane that the users come from.
    pub home: PlaneTrafficSummary,
    /// Measurements of the target plane.
    pub to: PlaneTrafficSummary,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

/// One step of a gradual shift or of its rollback.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemas", schemars(rename = "Rung"))]
pub struct ShiftStep {
    /// Percentage of users on the target plane.
    pub share: u8,
    /// The route's epoch at the start of the step.
    pub epoch: Epoch,
    /// When the step began.
    pub since: Stamp,
    /// The comparison of the planes, if one was made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compared: Option<Compared>,
}

/// The result of the last trial shift to a group's standby plane.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemas", schemars(rename = "Tried"))]
pub struct TrialResult {
    /// The trial shift.
    pub shift: ShiftId,
    /// The plane that was tested.
    pub plane: PlaneName,
    /// When the trial ended.
    pub at: WallTime,
    /// Whether the plane served users as well as the active plane.
    pub well: bool,
    /// The share of users that was served, or how the plane was worse.
    pub why: Reason,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

impl TrialResult {
    /// Returns the record as the API shows it: every reason is text, and its structured form is in
    /// `reasons`.
    pub fn shown(&self) -> Self {
        let mut shown = self.clone();
        shown.reasons.render("why", &mut shown.why);
        shown
    }
}

/// A gradual shift of one group: `GET /v1/shifts/{id}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Shift {
    /// The id of the shift.
    pub id: ShiftId,
    /// The group whose users are shifted.
    pub group: GroupName,
    /// The plane that the users come from, and return to in a rollback.
    pub home: PlaneName,
    /// The target plane.
    pub to: PlaneName,
    /// The name of the requester.
    pub by: String,
    /// The reason that the requester gave.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// Percentage of users on the target plane at each step. After the last step, all users move.
    pub steps: Vec<u8>,
    /// Time for which the planes are compared at each step, in milliseconds.
    pub bake_ms: u64,
    /// Number of connections that each plane must answer in a step. The step is extended to wait
    /// for them.
    pub answers: u64,
    /// Minimum success rate of the target plane, per thousand connections, for admitting more
    /// users.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admit_permille: Option<u16>,
    /// Whether this is a trial. A trial only tests the target plane, so its users return after the
    /// last step even if it succeeds.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub trial: bool,
    /// Set if the shift leaves a slow or failing plane. It then goes on only if the target is better.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub relief: Option<Relief>,
    /// Whether the last step is the group's configured split, at which the users then stay.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub to_split: bool,
    /// If the shift began at a split, the percentage of users that the target plane had then. A
    /// rollback ends there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from_share: Option<u8>,
    /// The operation or the person that the shift comes from. Absent before ruleset 14.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
    /// The current state.
    pub state: State,
    /// The steps taken so far, in order.
    pub rungs: Vec<ShiftStep>,
    /// When the shift began.
    pub began: Stamp,
    /// When the shift ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended: Option<Stamp>,
    /// When the current step ends. In a rollback, when the next step begins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<LedgerTime>,
    /// The switchover that moves the remaining users.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub switchover: Option<SwitchoverId>,
    /// Why the shift is paused for an operator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused: Option<Reason>,
    /// In a rollback, the verdict and explanation that the shift will have once all users are back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub turned: Option<(Verdict, Reason)>,
    /// The result, once the shift has ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verdict: Option<Verdict>,
    /// The explanation of the verdict.
    #[serde(default, skip_serializing_if = "Reason::is_empty")]
    pub why: Reason,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

impl Shift {
    /// Returns the record as the API shows it: every reason is text, and its structured form is in
    /// `reasons`.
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

    /// Returns the percentage of users on the target at the current step.
    pub fn share(&self) -> u8 {
        self.rungs.last().map_or(0, |rung| rung.share)
    }

    /// Returns whether the shift has yet to take its first step, because its target is being woken.
    pub fn awaits_target(&self) -> bool {
        self.state == State::Comparing && self.rungs.is_empty()
    }

    /// Returns the next higher share, or `None` if all users move next.
    pub fn higher(&self) -> Option<u8> {
        self.steps.iter().copied().find(|step| *step > self.share())
    }

    /// Returns the next lower share, or `None` if all remaining users return next.
    pub fn lower(&self) -> Option<u8> {
        self.steps.iter().rev().copied().find(|step| *step < self.share())
    }
}
