//! `--team`: selects the groups of one team, and reports what a command has done with each.

use std::collections::BTreeSet;

use biplane_kernel::controller::{GroupStatus, Status};
use biplane_model::{GroupName, TeamName, nearest};
use serde::Serialize;

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::output::table::Table;
use crate::{block_on, output, typed};

/// The option of commands that list something.
#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct TeamFilter {
    /// Only the groups of this team
    #[arg(long, value_name = "TEAM", value_parser = typed::name::<TeamName>)]
    pub(crate) team: Option<TeamName>,
}

impl TeamFilter {
    /// Returns a test for the selected groups. Fails if the team is misspelt.
    pub(crate) fn selection(
        &self,
        reach: &Reach,
    ) -> Result<impl Fn(&GroupName) -> bool + use<>, Failure> {
        let read = |name| Team::of(&block_on(reach.show("/v1/status"))??, name);
        let team = self.team.as_ref().map(read).transpose()?;
        Ok(move |group: &GroupName| team.as_ref().is_none_or(|team| team.owns(group)))
    }
}

/// A team that has at least one group.
pub(crate) struct Team {
    pub(crate) groups: Vec<GroupStatus>,
}

impl Team {
    pub(crate) async fn read(reach: &Reach, name: &TeamName) -> Result<Self, Failure> {
        Self::of(&reach.client.get_json("/v1/status").await?, name)
    }

    pub(crate) fn of(status: &Status, name: &TeamName) -> Result<Self, Failure> {
        let own = status.groups.iter().filter(|it| it.team.as_ref() == Some(name));
        let groups: Vec<GroupStatus> = own.cloned().collect();
        if !groups.is_empty() {
            return Ok(Self { groups });
        }
        let teams: BTreeSet<&str> =
            status.groups.iter().filter_map(|it| Some(it.team.as_ref()?.as_str())).collect();
        let next = match nearest(name.as_str(), teams.iter().copied()) {
            Some(near) => format!("did you mean `{near}`?"),
            None if teams.is_empty() => {
                format!("write team = \"{name}\" in the table of each of its groups")
            }
            None => format!("the teams are {}", Vec::from_iter(teams).join(", ")),
        };
        Err(Failure::failed(format!("no group has the team `{name}`"), next))
    }

    pub(crate) fn owns(&self, group: &GroupName) -> bool {
        self.groups.iter().any(|it| it.name == *group)
    }
}

/// The result of a command for one of a team's groups, requests or alarms.
#[derive(Debug, Serialize)]
pub(crate) struct ItemResult {
    /// The group, or the subject of an alarm without one.
    pub(crate) group: String,
    /// The switchover, request or alarm.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) id: Option<String>,
    pub(crate) ok: bool,
    pub(crate) result: String,
    #[serde(skip)]
    is_unknown: bool,
}

impl ItemResult {
    pub(crate) fn new(
        group: &impl ToString,
        id: Option<String>,
        result: Result<String, Failure>,
    ) -> Self {
        let is_unknown = result.as_ref().is_err_and(|it| it.exit == Exit::Unknown);
        let ok = result.is_ok();
        let result =
            result.unwrap_or_else(
                |Failure { what, next, .. }| {
                    if next.is_empty() { what } else { format!("{what}; {next}") }
                },
            );
        Self { group: group.to_string(), id, ok, result, is_unknown }
    }
}

/// Prints a line for each item, or `if_none`. Fails unless all have succeeded.
pub(crate) fn report(
    mut results: Vec<ItemResult>,
    if_none: &str,
    json: bool,
) -> Result<Exit, Failure> {
    results.sort_by(|one, other| one.group.cmp(&other.group));
    output(json, &results, || {
        let has_ids = results.iter().any(|it| it.id.is_some());
        let mut table =
            Table::new(if has_ids { &["GROUP", "ID", "RESULT"] } else { &["GROUP", "RESULT"] });
        for ItemResult { group, id, result, .. } in &results {
            let id = has_ids.then(|| id.clone().unwrap_or_default());
            table.row([Some(group.clone()), id, Some(result.clone())].into_iter().flatten());
        }
        table.render_or(if_none)
    })?;
    let failed: BTreeSet<&str> =
        results.iter().filter(|it| !it.ok).map(|it| it.group.as_str()).collect();
    if failed.is_empty() {
        return Ok(Exit::Done);
    }
    Err(Failure {
        exit: if results.iter().any(|it| it.is_unknown) { Exit::Unknown } else { Exit::Failed },
        what: format!("not done for {}", Vec::from_iter(failed).join(", ")),
        next: "the list says why. It is safe to repeat the command".to_owned(),
    })
}
