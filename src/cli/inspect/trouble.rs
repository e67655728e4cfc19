//! Current problems of groups. `explain` and `report` show them first.

use std::fmt::Write as _;

use biplane_kernel::controller::{AlarmStatus, GroupStatus, Status};
use biplane_kernel::health::Verdict;
use biplane_kernel::ledger::{AlarmKind, SplitStatus};
use biplane_kernel::policy::DecisionKind;
use biplane_kernel::switchover::Sleep;
use biplane_model::{GroupName, PlaneName, Reason, ReasonKind, WallTime};
use serde::Serialize;

use crate::block_on;
use crate::client::reach::Reach;
use crate::exit::Failure;

/// Maximum number of groups whose problems `explain` and `report` show in full. The others are only
/// counted.
const MAX_PROBLEMS_SHOWN: usize = 5;

/// The current problem of a group: its users have no service or a degraded one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Trouble {
    pub(crate) group: GroupName,
    /// The time of the group's earliest open alarm.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) since: Option<WallTime>,
    /// The unhealthy services.
    pub(crate) what: String,
    /// The reason why there is no failover.
    pub(crate) why: String,
    /// The next step.
    pub(crate) next: String,
    /// Whether a switchover or shift waits for an operator.
    #[serde(skip)]
    stuck: bool,
}

/// Describes each critical service that is not up on `plane`, unless that is a sleeping standby.
fn unhealthy_services(group: &GroupStatus, plane: &PlaneName) -> Vec<String> {
    let critical = group.services.iter().filter(|service| service.critical);
    let ill = critical.filter_map(|service| {
        let seen =
            service.planes.get(plane).filter(|it| it.sleep.is_none() || *plane == group.plane);
        let verdict = &seen?.verdict;
        (*verdict != Verdict::Up).then(|| format!("{} is {verdict} on {plane}", service.name))
    });
    ill.collect()
}

fn is_waking(group: &GroupStatus) -> bool {
    let mut seen = group.services.iter().flat_map(|service| service.planes.values());
    seen.any(|it| it.sleep == Some(Sleep::Waking))
}

impl Trouble {
    /// Returns the problem of a group, if it has one.
    pub(crate) fn of(group: &GroupStatus, alarms: &[AlarmStatus]) -> Option<Self> {
        let name = &group.name;
        let kinds = [AlarmKind::Held, AlarmKind::Ask, AlarmKind::Stuck];
        let own = |alarm: &&AlarmStatus| {
            alarm.group.as_ref() == Some(name) && kinds.contains(&alarm.kind)
        };
        let own: Vec<&AlarmStatus> = alarms.iter().filter(own).collect();
        let stuck = own.iter().find(|alarm| alarm.kind == AlarmKind::Stuck);
        // A group in a drill is not reported as unhealthy.
        let well = group.decision == DecisionKind::Stay || group.drill.is_some();
        if well && stuck.is_none() {
            return None;
        }
        let mut planes: Vec<&PlaneName> =
            group.services.iter().flat_map(|service| service.planes.keys()).collect();
        planes.sort_by_key(|plane| (**plane != group.plane, *plane));
        planes.dedup();
        let by_plane: Vec<Vec<String>> =
            planes.iter().map(|plane| unhealthy_services(group, plane)).collect();
        let both = by_plane.len() > 1 && by_plane.iter().all(|ill| !ill.is_empty());
        let is_split = group.split.as_ref().is_some_and(SplitStatus::uses_both);
        let shown =
            if both || is_split { by_plane.concat() } else { by_plane.into_iter().next()? };
        // Without an unhealthy service or an alarm there is no problem, even if the group's
        // failover decision is not `stay` (remain on the active plane). That happens while a
        // gradual shift waits for an operator.
        if shown.is_empty() && own.is_empty() {
            return None;
        }
        let what = if shown.is_empty() {
            format!("its users are sent to {}", group.plane)
        } else {
            shown.join(", ")
        };
        let by_hand = format!("`biplane switch {name}` moves it now");
        let reason_of = |alarm: &AlarmStatus| alarm.reasons.reason("text", &alarm.text);
        let next = match DecisionKind::from_name(&group.decision) {
            // Only a switchover that has given up waiting can be retried.
            _ if let Some(alarm) = stuck => {
                match reason_of(alarm).field_of(ReasonKind::SwitchoverStuck, "id") {
                    Some(id) if group.switchover.as_ref() == Some(&id) => {
                        format!("fix the cause, then run `biplane switchover retry {id}`")
                    }
                    _ => "fix the cause: the switchover then continues by itself".to_owned(),
                }
            }
            Some(DecisionKind::Ask) if own.iter().any(|alarm| alarm.kind == AlarmKind::Ask) => {
                format!(
                    "`biplane approve {name}` allows the failover, `biplane deny {name}` refuses it"
                )
            }
            Some(DecisionKind::Ask) => format!("`biplane switch {name}` switches it anyway"),
            Some(DecisionKind::Switch) => "none: the failover is about to start".to_owned(),
            _ if is_waking(group) => "none: wait until the waking has ended".to_owned(),
            _ if both => "repair one of the planes".to_owned(),
            _ if group.database.as_ref().is_some_and(|it| it.guarantee.is_none()) => {
                let to = planes.last().map_or("PLANE", |plane| plane.as_str());
                format!(
                    "repair {}, or accept the loss of data: `biplane switch {name} --to {to} --forced --accept-loss any`",
                    group.plane
                )
            }
            _ if own
                .iter()
                .any(|alarm| reason_of(alarm).mentions(ReasonKind::GroupHeldByPolicy)) =>
            {
                by_hand
            }
            _ if group.frozen.is_some() => {
                format!("`biplane thaw {name}` ends the freeze, or {by_hand}")
            }
            _ if let Some(rule) =
                holding_rule(&group.reasons.reason("because", &group.because)) =>
            {
                format!(
                    "wait until the rule allows it, or switch against it: `biplane switch {name} --override {rule}`"
                )
            }
            _ => format!(
                "wait until this reason no longer applies, or switch manually: `biplane switch {name}`, with --forced --to PLANE if the other plane is not known to be healthy"
            ),
        };
        let why = stuck.map_or_else(|| group.because.clone(), |alarm| alarm.text.clone());
        let since = own.iter().map(|alarm| alarm.at).min();
        Some(Self { group: name.clone(), since, what, why, next, stuck: stuck.is_some() })
    }

    /// Fetches the problems of all groups, or of the group `only`. Returns none if the status
    /// cannot be read.
    pub(crate) fn now(reach: &Reach, only: Option<&GroupName>) -> Result<Vec<Self>, Failure> {
        let Ok(status) = block_on(reach.show::<Status>("/v1/status"))? else {
            return Ok(Vec::new());
        };
        let alarms: Vec<AlarmStatus> = block_on(reach.show("/v1/alarms"))?.unwrap_or_default();
        let groups = status.groups.iter().filter(|group| only.is_none_or(|it| group.name == *it));
        Ok(groups.filter_map(|group| Self::of(group, &alarms)).collect())
    }

    /// Fetches the problems of the cluster itself, formatted one per line.
    pub(crate) fn of_cluster(reach: &Reach) -> Result<String, Failure> {
        let Ok(status) = block_on(reach.show::<Status>("/v1/status"))? else {
            return Ok(String::new());
        };
        let quorum = (!status.quorum).then(|| {
            "NO QUORUM: no switchover is possible until a majority of the controllers is back"
                .to_owned()
        });
        let lines = quorum.iter().chain(&status.warnings).take(MAX_PROBLEMS_SHOWN);
        let mut text: String = lines
            .map(|line| format!("Now: {}\n", crate::output::render::printable(line)))
            .collect();
        if !text.is_empty() {
            text.push('\n');
        }
        Ok(text)
    }

    /// Formats the problem, its reason and the next step as sentences.
    pub(crate) fn sentences(&self) -> [String; 3] {
        let Self { group, since, what, why, next, stuck } = self;
        let (state, cause) = if *stuck {
            ("needs an operator", "Cause")
        } else {
            ("is unhealthy now", "Why there is no failover")
        };
        let since = since.map_or_else(String::new, |at| format!(" (reported at {at})"));
        [
            format!("{group} {state}: {what}{since}."),
            format!("{cause}: {why}."),
            format!("Next step: {next}."),
        ]
    }
}

/// Formats the first few problems as sentences, and counts the rest.
pub(crate) fn sentences(troubles: &[Trouble]) -> Vec<String> {
    let mut all: Vec<String> =
        troubles.iter().take(MAX_PROBLEMS_SHOWN).flat_map(Trouble::sentences).collect();
    let more = troubles.len().saturating_sub(MAX_PROBLEMS_SHOWN);
    if more > 0 {
        all.push(format!("{more} more groups are unhealthy: `biplane status` shows them."));
    }
    all
}

/// Formats problems as a paragraph for a terminal. Returns an empty string if there are none.
pub(crate) fn text(troubles: &[Trouble]) -> String {
    let mut text = String::new();
    for sentence in sentences(troubles) {
        let _ = writeln!(text, "{}", crate::output::render::printable(&sentence));
    }
    if !text.is_empty() {
        text.push('\n');
    }
    text
}

/// Returns the safety rule that the reason for a held decision names first.
fn holding_rule(because: &Reason) -> Option<String> {
    let first_hold = because.field("reasons").and_then(|holds| holds.items().first());
    first_hold.unwrap_or(because).field_of(ReasonKind::HoldRule, "rule")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn group(decision: &str, east: &str, west: &str) -> GroupStatus {
        let seen = |verdict: &str| json!({ "verdict": verdict, "reports": {} });
        serde_json::from_value(json!({
            "name": "shop", "plane": "east", "epoch": "1.1", "mode": "auto", "decision": decision,
            "because": "both planes are bad: switching cannot help", "frozen": null, "switchover": null,
            "services": [{ "name": "web", "critical": true, "planes": { "east": seen(east), "west": seen(west) } }],
        }))
        .unwrap()
    }

    fn held(text: &str) -> AlarmStatus {
        let alarm = json!({
            "id": "a9-0", "kind": "held", "subject": "shop", "group": "shop", "text": text, "at": 1_797_854_592_000_u64,
        });
        serde_json::from_value(alarm).unwrap()
    }

    #[test]
    fn blocked_failover_is_shown_with_cause_time_and_next_step() {
        let trouble = Trouble::of(&group("hold", "down", "down"), &[held("")]).unwrap();
        let output = text(&[trouble]);
        for part in [
            "shop is unhealthy now: web is down on east, web is down on west (reported at 2026-12-21T",
            "Why there is no failover: both planes are bad",
            "Next step: repair one of the planes.",
        ] {
            assert!(output.contains(part), "{part}: {output}");
        }
    }

    #[test]
    fn next_step_names_the_command_an_operator_can_run() {
        let next = |decision, alarm: &str| {
            Trouble::of(&group(decision, "down", "up"), &[held(alarm)]).unwrap().next
        };
        let ask = AlarmStatus { kind: AlarmKind::Ask, ..held("") };
        let asked = Trouble::of(&group("ask", "down", "up"), &[ask]).unwrap();
        assert!(asked.next.starts_with("`biplane approve shop`"));
        assert!(next("ask", "").starts_with("`biplane switch shop`"), "the request was denied");
        let by_hand = "`biplane switch shop` moves it now";
        assert_eq!(next("hold", &format!("shop is not moved: dwell; {by_hand}")), by_hand);
        assert!(next("hold", "").starts_with("wait until this reason no longer applies"));
    }

    #[test]
    fn next_step_of_a_frozen_group_is_to_thaw_it() {
        let frozen = GroupStatus { frozen: Some(String::new()), ..group("hold", "down", "up") };
        assert!(Trouble::of(&frozen, &[]).unwrap().next.starts_with("`biplane thaw shop`"));
    }

    #[test]
    fn retry_is_suggested_only_for_a_stuck_switchover() {
        let next = |text: &str| {
            let alarm = AlarmStatus { kind: AlarmKind::Stuck, ..held(text) };
            let moving = GroupStatus {
                switchover: Some(serde_json::from_value(json!("s9-0")).unwrap()),
                ..group("stay", "up", "up")
            };
            Trouble::of(&moving, &[alarm]).unwrap().next
        };
        assert!(next("s9-0 is stuck: not verified in time").contains("switchover retry s9-0"));
        assert!(!next("an agent has not stopped yet").contains("retry"));
    }

    #[test]
    fn healthy_group_has_no_problem() {
        assert_eq!(Trouble::of(&group("stay", "up", "down"), &[]), None);
        assert_eq!(Trouble::of(&group("hold", "up", "up"), &[]), None, "a shift waits");
    }

    #[test]
    fn problems_over_the_limit_are_only_counted() {
        let trouble = Trouble::of(&group("hold", "down", "down"), &[]).unwrap();
        assert_eq!(
            sentences(&vec![trouble.clone(); MAX_PROBLEMS_SHOWN]).len(),
            3 * MAX_PROBLEMS_SHOWN
        );
        let more = sentences(&vec![trouble; MAX_PROBLEMS_SHOWN + 1]);
        assert!(more.last().unwrap().starts_with("1 more"), "{more:?}");
    }

    #[test]
    fn rule_is_found_in_the_reason_that_controllers_give() {
        use biplane_kernel::policy::Hold;
        use biplane_model::{RuleName, reasons};

        let rule = Hold::Rule(RuleName::new("small").unwrap(), "no room".into());
        let frozen = Hold::Frozen("see rule `small`".into());
        for (holds, expected) in [(vec![&rule, &frozen], Some("small")), (vec![&frozen], None)] {
            let because = reasons::several(&holds);
            assert_eq!(holding_rule(&because).as_deref(), expected);
            assert_eq!(holding_rule(&because.legacy().into()).as_deref(), expected);
        }
    }
}
