//! What is known of a drill: kept in the ledger, and shown as it is kept.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::table::State;
use crate::domain::{
    DrillId, GroupName, LedgerTime, PlaneName, Reason, Reasons, RuleName, Stamp, SwitchoverId,
    Verdict, Verification, VerificationResult, WallTime, named, reasons,
};

named! {
    /// What is practised.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum DrillKind {
        /// A planned switchover to the other plane, and one home.
        #[default]
        Switch = "switch",
        /// The active plane counts as out, though it is well: the quorum decides, by the group's own policy, as it would.
        Outage = "outage",
        /// The leader of the controllers hands over, and nobody is moved: the group stays well where it is, and the next leader decides.
        Controllers = "controllers",
        /// Nothing is moved: only what would keep a planned switchover from beginning is looked at.
        DryRun = "dry-run",
    }
}

/// A drill of one group: `GET /v1/drills/{id}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Drill {
    /// Its id.
    pub id: DrillId,
    /// What is practised.
    pub kind: DrillKind,
    /// The group.
    pub group: GroupName,
    /// The plane on which it was found, and to which it comes back.
    pub home: PlaneName,
    /// The other one; home, where nobody is moved.
    pub to: PlaneName,
    /// Who wanted it.
    pub by: String,
    /// Why.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// The time of the group's schedule that it was begun for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scheduled: Option<WallTime>,
    /// Users are to be served by the other plane after so many milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub goal_ms: Option<u64>,
    /// For so many milliseconds the group stays there.
    pub stay_ms: u64,
    /// Safety rules that are not to stand in the way of the switchover there, by their names.
    #[serde(default, rename = "override", skip_serializing_if = "BTreeSet::is_empty")]
    pub overrides: BTreeSet<RuleName>,
    /// Of `controllers`: the term whose leader is to hand over.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub term: Option<u64>,
    /// Where it stands.
    pub state: State,
    /// When it began.
    pub began: Stamp,
    /// When it ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended: Option<Stamp>,
    /// While it is away: when it is brought home. While nothing is decided on a rehearsed outage: when that counts as a failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<LedgerTime>,
    /// The switchover to the other plane.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub away: Option<SwitchoverId>,
    /// The last one home.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub back: Option<SwitchoverId>,
    /// How often the way home was not open.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub missed: u32,
    /// Why it ends early: somebody aborted it, or the group was not well on the other plane.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cut_short: Option<Reason>,
    /// What went wrong, while it goes on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trouble: Option<Reason>,
    /// The recovery time: milliseconds from its beginning until users were seen to be served by the other plane, or until the next
    /// leader decided.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub took_ms: Option<u64>,
    /// Whether users reached the other plane. A drill can succeed without that evidence, if nothing is known to be broken.
    /// Since ruleset 12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verification: Option<Verification>,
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

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde hands it over by reference")]
const fn is_zero(count: &u32) -> bool {
    *count == 0
}

impl Drill {
    /// The record as the API shows it: every reason is text, and its structured form is in `reasons`.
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
        shown
    }

    /// Whether the group was moved, and nothing showed that its users arrived.
    pub fn is_unverified(&self) -> bool {
        self.verification.as_ref().is_some_and(|it| it.result == VerificationResult::Unverified)
    }

    /// Its verdict for people, or its state while it has none.
    pub fn result(&self) -> &'static str {
        match self.verdict {
            Some(Verdict::Succeeded) if self.is_unverified() => "not verified",
            verdict => verdict.map_or(self.state.as_str(), Verdict::as_str),
        }
    }

    /// What came of one that is home again, and why.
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
            verdict: None,
            why: Reason::default(),
            reasons: Reasons::default(),
        }
    }

    #[test]
    fn a_drill_succeeds_up_to_its_goal_and_not_beyond() {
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
