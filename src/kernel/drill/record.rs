//! The record of a drill, which the ledger stores and the API returns.

use std::collections::BTreeSet;

use biplane_model::{
    DrillId, GroupName, LedgerTime, PlaneName, Reason, Reasons, RuleName, Stamp, SwitchoverId,
    Verdict, Verification, VerificationResult, WallTime, named, reasons,
};
use serde::{Deserialize, Serialize};

use super::data::DrillData;
use super::fault::DrillFault;
use super::journey::Journey;
use super::table::State;

named! {
    /// The scenario that a drill tests.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum DrillKind {
        /// A planned switchover to the other plane and back.
        #[default]
        Switch = "switch",
        /// The active plane is treated as failed although it is healthy. The quorum decides by the
        /// group's policy, as in a real outage.
        Outage = "outage",
        /// The leader hands over to another controller, and no users move. The group must stay
        /// healthy, and the new leader must be able to decide.
        Controllers = "controllers",
        /// Nothing moves. The drill only checks whether anything would prevent a planned
        /// switchover.
        DryRun = "dry-run",
        /// Gateways fail a share of the active plane's requests. Biplane must notice that by
        /// `max_errors`, and fail the group over.
        Errors = "errors",
        /// Gateways delay the active plane's requests. Biplane must notice that by `when_slow`, and
        /// shift the users.
        Delay = "delay",
    }
}

impl DrillKind {
    /// Returns whether gateways inject a fault into users' requests.
    pub const fn injects(self) -> bool {
        matches!(self, Self::Errors | Self::Delay)
    }

    /// Returns whether the group's policy decides to move it, and not the drill.
    pub const fn tests_policy(self) -> bool {
        matches!(self, Self::Outage) || self.injects()
    }

    /// Returns whether a successful drill has moved the users to the other plane.
    pub const fn moves_users(self) -> bool {
        matches!(self, Self::Switch) || self.tests_policy()
    }
}

/// A drill of one group: `GET /v1/drills/{id}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Drill {
    /// The id of the drill.
    pub id: DrillId,
    /// The scenario that is tested.
    pub kind: DrillKind,
    /// The group under test.
    pub group: GroupName,
    /// The plane that was active when the drill started, and to which the group returns.
    pub home: PlaneName,
    /// The target plane. It equals `home` if no users move.
    pub to: PlaneName,
    /// The requester of the drill.
    pub by: String,
    /// The reason that the requester gave.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// For a scheduled drill, the time at which it was due.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scheduled: Option<WallTime>,
    /// The recovery time goal: the other plane should serve users within this many milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub goal_ms: Option<u64>,
    /// The time that the group stays on the other plane, in milliseconds.
    pub stay_ms: u64,
    /// Names of the safety rules that the outbound switchover ignores.
    #[serde(default, rename = "override", skip_serializing_if = "BTreeSet::is_empty")]
    pub overrides: BTreeSet<RuleName>,
    /// For a `controllers` drill, the Raft term whose leader must hand over.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub term: Option<u64>,
    /// The current state.
    pub state: State,
    /// The start time.
    pub began: Stamp,
    /// The end time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended: Option<Stamp>,
    /// While the group is on the other plane, the time of its return. While an outage drill waits
    /// for a decision, the deadline for that decision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<LedgerTime>,
    /// The switchover to the other plane.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub away: Option<SwitchoverId>,
    /// The latest switchover back to `home`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub back: Option<SwitchoverId>,
    /// The number of failed attempts to return to `home`.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub missed: u32,
    /// The reason for ending early: an operator aborted the drill, or the group was unhealthy on
    /// the other plane.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cut_short: Option<Reason>,
    /// A problem that occurred while the drill was running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trouble: Option<Reason>,
    /// The recovery time: milliseconds from the start of the drill until the other plane was seen
    /// to serve users, or until the new leader made a decision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub took_ms: Option<u64>,
    /// Whether users reached the other plane. A drill can succeed without this evidence if no path
    /// is known to be broken. Recorded from ruleset 12 on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verification: Option<Verification>,
    /// The test rows, if the drill moves a database. Recorded from ruleset 12 on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data: Option<DrillData>,
    /// The progress of the group's hook `journey`. Recorded from ruleset 14 on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub journey: Option<Journey>,
    /// The fault of an `errors` or `delay` drill.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault: Option<DrillFault>,
    /// The result, once the drill has ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verdict: Option<Verdict>,
    /// The reason for the verdict.
    #[serde(default, skip_serializing_if = "Reason::is_empty")]
    pub why: Reason,
    /// The structured form of the text fields.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_zero(count: &u32) -> bool {
    *count == 0
}

impl Drill {
    /// Returns the record in its API form: each reason is rendered as text, with its structured
    /// form in `reasons`.
    pub fn shown(&self) -> Self {
        let mut shown = self.clone();
        shown.reasons.render("why", &mut shown.why);
        shown.verification = self.verification.as_ref().map(Verification::shown);
        if let Some(why) = &mut shown.cut_short {
            shown.reasons.render("cut_short", why);
        }
        if let Some(why) = &mut shown.trouble {
            shown.reasons.render("trouble", why);
        }
        if let Some(fault) = &mut shown.fault {
            shown.reasons.render("fault.evidence", &mut fault.evidence);
        }
        shown
    }

    /// Returns the fault that gateways are injecting for this drill.
    pub fn live_fault(&self) -> Option<&DrillFault> {
        self.fault.as_ref().filter(|fault| fault.ended.is_none() && self.state != State::Ended)
    }

    /// Returns whether the drill still waits for the first test row of its database, or for its journey.
    pub fn is_preparing(&self) -> bool {
        self.data.as_ref().is_some_and(|data| data.started.is_none())
            || self.journey.as_ref().is_some_and(|it| it.started.is_none())
    }

    /// Returns the time from which the recovery time counts.
    pub fn started(&self) -> LedgerTime {
        let after_journey = || self.journey.as_ref()?.started;
        self.data
            .as_ref()
            .and_then(|data| data.started)
            .or_else(after_journey)
            .unwrap_or(self.began.at)
    }

    /// Returns whether the group moved without evidence that its users arrived.
    pub fn is_unverified(&self) -> bool {
        self.verification.as_ref().is_some_and(|it| it.result == VerificationResult::Unverified)
    }

    /// Returns the verdict for display, or the state if there is no verdict yet.
    pub fn result(&self) -> &'static str {
        match self.verdict {
            Some(Verdict::Succeeded) if self.is_unverified() => "not verified",
            verdict => verdict.map_or(self.state.as_str(), Verdict::as_str),
        }
    }

    /// Returns the verdict and its reason, for a drill whose group has returned.
    pub fn judged(&self) -> (Verdict, Reason) {
        if let Some(why) = &self.cut_short {
            return (Verdict::Interrupted, why.clone());
        }
        if let Some(trouble) = &self.trouble {
            return (Verdict::Failed, trouble.clone());
        }
        let Some(took) = self.took_ms else { return (Verdict::Succeeded, Reason::default()) };
        let unverified = self.verification.as_ref().filter(|_| self.is_unverified());
        let done = match &self.verification {
            _ if self.kind == DrillKind::Controllers => reasons::new_leader_decided(),
            Some(_) if unverified.is_some() => reasons::drill_switched(&self.to),
            Some(found) if !found.users_served => reasons::drill_verified(&self.to),
            _ => reasons::users_served(&self.to),
        };
        match (self.goal_ms.filter(|goal| took > *goal), unverified) {
            (Some(goal), _) => (Verdict::Failed, reasons::drill_goal_missed(&done, &took, &goal)),
            (None, Some(found)) => {
                (Verdict::Succeeded, reasons::route_not_verified(&found.unproven))
            }
            (None, None) => (Verdict::Succeeded, reasons::drill_took(&done, &took)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn drill(took_ms: u64, goal_ms: Option<u64>) -> Drill {
        let stamp = Stamp { at: LedgerTime(1), wall: WallTime(1) };
        Drill {
            id: DrillId { index: 1, nth: 0 },
            kind: DrillKind::Switch,
            group: GroupName::new("shop").expect("a good name"),
            home: PlaneName::new("east").expect("a good name"),
            to: PlaneName::new("west").expect("a good name"),
            by: "ann".to_owned(),
            reason: String::new(),
            scheduled: None,
            goal_ms,
            stay_ms: 0,
            overrides: BTreeSet::new(),
            term: None,
            state: State::Returning,
            began: stamp,
            ended: None,
            until: None,
            away: None,
            back: None,
            missed: 0,
            cut_short: None,
            trouble: None,
            took_ms: Some(took_ms),
            verification: None,
            data: None,
            journey: None,
            fault: None,
            verdict: None,
            why: Reason::default(),
            reasons: Reasons::default(),
        }
    }

    #[test]
    fn verdict_reflects_goal_abort_and_trouble() {
        assert_eq!(drill(500, None).judged().0, Verdict::Succeeded);
        assert_eq!(drill(500, Some(500)).judged().0, Verdict::Succeeded);
        let (verdict, why) = drill(501, Some(500)).judged();
        assert_eq!(verdict, Verdict::Failed);
        assert!(why.legacy().contains("501 ms") && why.legacy().contains("500 ms"), "{why}");
        let aborted = Drill { cut_short: Some("aborted by bob".into()), ..drill(1, None) };
        assert_eq!(aborted.judged(), (Verdict::Interrupted, "aborted by bob".into()));
        let trouble = Some("web is down on west".to_owned());
        assert_eq!(
            Drill { trouble: trouble.map(Reason::from), ..drill(1, None) }.judged().0,
            Verdict::Failed
        );
    }
}
