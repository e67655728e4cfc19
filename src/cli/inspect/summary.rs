//! Fetches the summary that the console shows too.

use biplane_api::summary::{Scope, Summary};
use biplane_model::GroupName;
use serde::Deserialize as _;
use serde_json::Value;

use crate::block_on;
use crate::client::reach::Reach;
use crate::team::TeamFilter;

/// Returns the scope that the arguments of a command select.
pub(crate) fn scope<'a>(group: Option<&'a GroupName>, filter: &'a TeamFilter) -> Scope<'a> {
    let team = filter.team.as_ref().map_or(Scope::Cluster, Scope::Team);
    group.map_or(team, Scope::Group)
}

/// Returns `None` if the overview cannot be read. A command then shows what it has read itself.
pub(crate) fn fetch(reach: &Reach, scope: Scope<'_>, stale: bool) -> Option<Summary> {
    let path = match scope {
        Scope::Cluster => "/v1/overview".to_owned(),
        Scope::Team(team) => format!("/v1/overview?team={team}"),
        Scope::Group(group) => format!("/v1/overview?search={group}"),
    };
    let read = async {
        let (body, _) = reach.read::<Value>(&path, stale).await.ok()?;
        Summary::deserialize(&body["summary"]).ok()
    };
    block_on(read).ok()?
}
