//! The current outages of groups, in the form in which `report` shows them first.

use std::fmt::Write as _;

use biplane_api::summary::{Facts, Kind, Scope, Severity};
use biplane_kernel::controller::limits::OVERVIEW_GROUPS;
use biplane_kernel::controller::{AlarmStatus, AskStatus, GroupRow, Overview, Status};
use biplane_kernel::ledger::AlarmKind;
use biplane_model::{GroupName, WallTime};
use serde::Serialize;

use crate::block_on;
use crate::client::reach::Reach;
use crate::exit::Failure;
use crate::output::render::listed;

/// Maximum number of groups whose problems `report` shows in full. The others are only
/// counted.
const MAX_PROBLEMS_SHOWN: usize = 5;

/// The current problem of a group: its users have no service or a degraded one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(serde::Deserialize))]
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

/// Names the worst service on each plane that is not up, unless that is a sleeping standby.
fn unhealthy_services(row: &GroupRow) -> String {
    let awake = row.health.iter().filter(|(_, health)| health.sleep.is_none());
    let ill = listed(awake.filter_map(|(plane, health)| {
        Some(format!("{} is {} on {plane}", health.worst.as_ref()?, health.verdict))
    }));
    if ill.is_empty() { format!("its users are sent to {}", row.plane) } else { ill }
}

impl Trouble {
    /// Returns the problem of a group, if it is unhealthy or waits for an operator.
    fn of(row: &GroupRow, facts: &Facts<'_>, alarms: &[AlarmStatus]) -> Option<Self> {
        let problem = facts.problem_of(&row.name)?;
        let stuck = problem.kind == Kind::Stuck;
        let is_outage = row.unhealthy && problem.severity == Severity::Critical;
        let kinds = [AlarmKind::Held, AlarmKind::Ask, AlarmKind::Stuck];
        let own = alarms.iter().filter(|it| it.group.as_ref() == Some(&row.name));
        (stuck || is_outage).then(|| Self {
            group: row.name.clone(),
            since: own.filter(|it| kinds.contains(&it.kind)).map(|it| it.at).min(),
            what: unhealthy_services(row),
            why: problem.details.first().filter(|_| stuck).unwrap_or(&row.because).clone(),
            next: problem.next,
            stuck,
        })
    }

    /// Fetches the problems of all groups, or of the group `only`. Returns none if the overview
    /// cannot be read.
    pub(crate) fn now(reach: &Reach, only: Option<&GroupName>) -> Result<Vec<Self>, Failure> {
        let alarms: Vec<AlarmStatus> = block_on(reach.show("/v1/alarms"))?.unwrap_or_default();
        let asks: Vec<AskStatus> = block_on(reach.show("/v1/asks"))?.unwrap_or_default();
        let scope = only.map_or(Scope::Cluster, Scope::Group);
        let search = only.map_or("", GroupName::as_str);
        let mut troubles = Vec::new();
        for skip in (0..).step_by(OVERVIEW_GROUPS) {
            let path = format!("/v1/overview?search={search}&skip={skip}");
            let Ok(page) = block_on(reach.show::<Overview>(&path))? else { break };
            let facts = Facts::new(&page, alarms.clone(), scope).with_asks(&asks);
            troubles.extend(page.groups.iter().filter_map(|row| Self::of(row, &facts, &alarms)));
            // Troubled groups come first.
            let last = page.groups.get(OVERVIEW_GROUPS - 1).filter(|_| only.is_none());
            if !last.is_some_and(|it| it.unhealthy || it.switchover.is_some() || it.shift.is_some())
            {
                break;
            }
        }
        troubles.sort_by(|one, other| one.group.cmp(&other.group));
        Ok(troubles)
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn trouble(verdict: &str) -> Option<Trouble> {
        let health =
            json!({ "verdict": verdict, "services": 1, "up": 0, "votes": 3, "worst": "web" });
        let overview: Overview = serde_json::from_value(json!({
            "cluster": "prod", "node": "a", "quorum": true, "config_version": 1,
            "goals": biplane_kernel::controller::GoalsShown::default(),
            "counts": biplane_kernel::controller::Counts::default(),
            "planes": [], "warnings": [], "members": [], "gateways": [], "asks": [], "switchovers": [], "events": [],
            "alarms": [{ "id": "a9-0", "kind": "held", "subject": "shop", "group": "shop", "text": "", "at": 1_797_854_592_000_u64 }],
            "groups": [{
                "name": "shop", "plane": "east", "epoch": "1.1", "share": 0, "mode": "auto", "exclusive": false,
                "unhealthy": verdict != "up", "decision": "hold", "because": "both planes are bad",
                "drill_overdue": false, "health": { "east": health, "west": health },
            }],
        }))
        .unwrap();
        let facts = Facts::new(&overview, overview.alarms.clone(), Scope::Cluster);
        Trouble::of(&overview.groups[0], &facts, &overview.alarms)
    }

    #[test]
    fn blocked_failover_is_shown_with_cause_time_and_next_step() {
        let output = text(&[trouble("down").unwrap()]);
        for part in [
            "shop is unhealthy now: web is down on east, web is down on west (reported at 2026-12-21T",
            "Why there is no failover: both planes are bad",
            "Next step: a switch cannot help: repair one of the planes",
        ] {
            assert!(output.contains(part), "{part}: {output}");
        }
    }

    #[test]
    fn healthy_group_has_no_problem() {
        assert_eq!(trouble("up"), None);
    }

    #[test]
    fn problems_over_the_limit_are_only_counted() {
        let troubles = vec![trouble("down").unwrap(); MAX_PROBLEMS_SHOWN + 1];
        assert_eq!(sentences(&troubles[1..]).len(), 3 * MAX_PROBLEMS_SHOWN);
        let more = sentences(&troubles);
        assert!(more.last().unwrap().starts_with("1 more"), "{more:?}");
    }
}
