//! Current problems of groups. `explain` and `report` show them first.

use std::fmt::Write as _;

use biplane_kernel::controller::{AlarmStatus, GroupStatus, Status};
use biplane_kernel::domain::{GroupName, PlaneName, WallTime};
use biplane_kernel::ledger::AlarmKind;
use serde::Serialize;

use super::block_on;
use super::exit::Failure;
use super::reach::Reach;

/// The most groups whose problems are shown in full; the others are counted.
const TOLD: usize = 5;

/// A group whose users have no service or a degraded one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Trouble {
    pub(super) group: GroupName,
    /// The time of its first alarm.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) since: Option<WallTime>,
    /// The unhealthy services.
    pub(super) what: String,
    /// The reason why there is no failover.
    pub(super) why: String,
    /// The next step.
    pub(super) next: String,
    /// Whether a switchover or shift waits for a person.
    #[serde(skip)]
    stuck: bool,
}

/// Critical services that are not up on a plane.
fn ill(group: &GroupStatus, plane: &PlaneName) -> Vec<String> {
    let critical = group.services.iter().filter(|service| service.critical);
    let ill = critical.filter_map(|service| {
        let verdict = service.planes.get(plane).map(|seen| seen.verdict.as_str())?;
        (verdict != "up").then(|| format!("{} is {verdict} on {plane}", service.name))
    });
    ill.collect()
}

impl Trouble {
    /// The problem of a group, if it has one.
    pub(super) fn of(group: &GroupStatus, alarms: &[AlarmStatus]) -> Option<Self> {
        let name = &group.name;
        let kinds = [AlarmKind::Held, AlarmKind::Ask, AlarmKind::Stuck];
        let own = |alarm: &&AlarmStatus| {
            alarm.group.as_ref() == Some(name) && kinds.contains(&alarm.kind)
        };
        let own: Vec<&AlarmStatus> = alarms.iter().filter(own).collect();
        let stuck = own.iter().find(|alarm| alarm.kind == AlarmKind::Stuck);
        // A drill is not a problem.
        let well = group.decision == "stay" || group.drill.is_some();
        if well && stuck.is_none() {
            return None;
        }
        let mut planes: Vec<&PlaneName> =
            group.services.iter().flat_map(|service| service.planes.keys()).collect();
        planes.sort_by_key(|plane| (**plane != group.plane, *plane));
        planes.dedup();
        let by_plane: Vec<Vec<String>> = planes.iter().map(|plane| ill(group, plane)).collect();
        let both = by_plane.len() > 1 && by_plane.iter().all(|ill| !ill.is_empty());
        let shown = if both { by_plane.concat() } else { by_plane.into_iter().next()? };
        // A shift that waits for a person holds the group, and nothing is unhealthy.
        if shown.is_empty() && own.is_empty() {
            return None;
        }
        let what = if shown.is_empty() {
            format!("its users are sent to {}", group.plane)
        } else {
            shown.join(", ")
        };
        let by_hand = format!("`biplane switch {name}` moves it now");
        let next = match group.decision.as_str() {
            // Only a switchover that waits no longer by itself can be retried: its alarm says so.
            _ if let Some(alarm) = stuck => match &group.switchover {
                Some(id)
                    if let text = alarm.reasons.legacy("text", &alarm.text)
                        && text.starts_with(&format!("{id} is stuck")) =>
                {
                    format!("fix the cause, then run `biplane switchover retry {id}`")
                }
                _ => "fix the cause: the switchover then continues by itself".to_owned(),
            },
            "ask" if own.iter().any(|alarm| alarm.kind == AlarmKind::Ask) => {
                format!(
                    "`biplane approve {name}` allows the failover, `biplane deny {name}` refuses it"
                )
            }
            "ask" => format!("`biplane switch {name}` switches it anyway"),
            "switch" => "none: the failover is about to start".to_owned(),
            _ if both => "repair one of the planes".to_owned(),
            _ if own
                .iter()
                .any(|alarm| alarm.reasons.legacy("text", &alarm.text).contains(&by_hand)) =>
            {
                by_hand
            }
            _ => format!(
                "wait until this reason no longer applies, or switch manually: `biplane switch {name}`, with --forced --to PLANE if the other plane is not known to be healthy"
            ),
        };
        let why = stuck.map_or_else(|| group.because.clone(), |alarm| alarm.text.clone());
        let since = own.iter().map(|alarm| alarm.at).min();
        Some(Self { group: name.clone(), since, what, why, next, stuck: stuck.is_some() })
    }

    /// The problems of all groups, or of this one. Empty if they cannot be read.
    pub(super) fn now(reach: &Reach, only: Option<&GroupName>) -> Result<Vec<Self>, Failure> {
        let Ok(status) = block_on(reach.show::<Status>("/v1/status"))? else {
            return Ok(Vec::new());
        };
        let alarms: Vec<AlarmStatus> = block_on(reach.show("/v1/alarms"))?.unwrap_or_default();
        let groups = status.groups.iter().filter(|group| only.is_none_or(|it| group.name == *it));
        Ok(groups.filter_map(|group| Self::of(group, &alarms)).collect())
    }

    /// The problems of the cluster itself, one on each line.
    pub(super) fn of_cluster(reach: &Reach) -> Result<String, Failure> {
        let Ok(status) = block_on(reach.show::<Status>("/v1/status"))? else {
            return Ok(String::new());
        };
        let quorum = (!status.quorum).then(|| {
            "NO QUORUM: no switchover is possible until a majority of the controllers is back"
                .to_owned()
        });
        let lines = quorum.iter().chain(&status.warnings).take(TOLD);
        let mut text: String =
            lines.map(|line| format!("Now: {}\n", super::render::printable(line))).collect();
        if !text.is_empty() {
            text.push('\n');
        }
        Ok(text)
    }

    /// The problem, its reason and the next step, as sentences.
    pub(super) fn sentences(&self) -> [String; 3] {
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

/// The first problems as sentences, and the number of the others.
pub(super) fn sentences(troubles: &[Trouble]) -> Vec<String> {
    let mut all: Vec<String> = troubles.iter().take(TOLD).flat_map(Trouble::sentences).collect();
    let more = troubles.len().saturating_sub(TOLD);
    if more > 0 {
        all.push(format!("{more} more groups are unhealthy: `biplane status` shows them."));
    }
    all
}

/// For a terminal: a paragraph, or nothing.
pub(super) fn text(troubles: &[Trouble]) -> String {
    let mut text = String::new();
    for sentence in sentences(troubles) {
        let _ = writeln!(text, "{}", super::render::printable(&sentence));
    }
    if !text.is_empty() {
        text.push('\n');
    }
    text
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
    fn a_group_that_is_down_and_held_is_told_with_why_since_when_and_what_to_do() {
        let trouble = Trouble::of(&group("hold", "down", "down"), &[held("")]).unwrap();
        let said = text(&[trouble]);
        for part in [
            "shop is unhealthy now: web is down on east, web is down on west (reported at 2026-12-21T",
            "Why there is no failover: both planes are bad",
            "Next step: repair one of the planes.",
        ] {
            assert!(said.contains(part), "{part}: {said}");
        }
    }

    #[test]
    fn what_a_person_can_do_at_once_is_said() {
        let next = |decision, alarm: &str| {
            Trouble::of(&group(decision, "down", "up"), &[held(alarm)]).unwrap().next
        };
        let ask = AlarmStatus { kind: AlarmKind::Ask, ..held("") };
        let asked = Trouble::of(&group("ask", "down", "up"), &[ask]).unwrap();
        assert!(asked.next.starts_with("`biplane approve shop`"));
        assert!(next("ask", "").starts_with("`biplane switch shop`"), "the request was denied");
        let by_hand = "`biplane switch shop` moves it now";
        assert_eq!(next("hold", &format!("dwell; {by_hand}")), by_hand);
        assert!(next("hold", "").starts_with("wait until this reason no longer applies"));
    }

    #[test]
    fn only_a_switchover_that_is_stuck_can_be_retried() {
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
    fn a_group_that_is_well_is_in_no_trouble() {
        assert_eq!(Trouble::of(&group("stay", "up", "down"), &[]), None);
        assert_eq!(Trouble::of(&group("hold", "up", "up"), &[]), None, "a shift waits");
    }

    #[test]
    fn so_many_groups_are_told_of_and_the_others_are_counted() {
        let trouble = Trouble::of(&group("hold", "down", "down"), &[]).unwrap();
        assert_eq!(sentences(&vec![trouble.clone(); TOLD]).len(), 3 * TOLD);
        let more = sentences(&vec![trouble; TOLD + 1]);
        assert!(more.last().unwrap().starts_with("1 more"), "{more:?}");
    }
}
