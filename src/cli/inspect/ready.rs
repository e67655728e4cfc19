//! `biplane ready`: shows whether groups could fail over now.

use biplane_api::summary::Severity;
use biplane_kernel::controller::Readiness;
use biplane_model::GroupName;

use crate::client::reach;
use crate::exit::{Exit, Failure};
use crate::inspect::summary;
use crate::output::show::comparison::labelled;
use crate::output::show::readiness;
use crate::team::{Team, TeamFilter};
use crate::{Context, block_on, print, print_json, typed};

/// Arguments.
#[derive(Clone, Debug, clap::Args)]
pub struct ReadyArgs {
    /// Show every check of this group [default: all groups, without the checks that pass]
    #[arg(value_name = "GROUP", conflicts_with = "team")]
    group: Option<String>,
    #[command(flatten)]
    filter: TeamFilter,
    /// Let one controller answer from its own state, which may be old. This also happens when there is no quorum
    #[arg(long)]
    stale: bool,
}

/// Prints the readiness of one group or of all. Exits with 1 if a group is not ready.
pub(crate) fn run(args: &ReadyArgs, context: &Context) -> Result<Exit, Failure> {
    let group = args.group.as_deref().map(typed::name::<GroupName>).transpose();
    let group = group
        .map_err(|error| Failure::usage(error.to_string(), "`biplane status` lists the groups"))?;
    let reach = reach::Reach::open(&context.shared)?;
    let (mut groups, refused) = match &group {
        Some(group) => {
            let path = format!("/v1/readiness/{group}");
            let (one, refused) = block_on(reach.read::<Readiness>(&path, args.stale))??;
            (vec![one], refused)
        }
        None => block_on(reach.read::<Vec<Readiness>>("/v1/readiness", args.stale))??,
    };
    if let Some(name) = &args.filter.team {
        let (status, _) = block_on(reach.read("/v1/status", args.stale || refused.is_some()))??;
        let team = Team::of(&status, name)?;
        groups.retain(|it| team.owns(&it.group));
    }
    if !context.shared.json {
        // In an outage, "ready" alone would read as "all is well".
        let scope = summary::scope(group.as_ref(), &args.filter);
        let found = summary::fetch(&reach, scope, args.stale || refused.is_some());
        if let Some(found) = found.filter(|it| it.severity == Severity::Critical) {
            print(&(labelled("CRITICAL", &found.headline) + "\n"));
        }
    }
    match (context.shared.json, groups.first().filter(|_| group.is_some())) {
        (true, Some(one)) => print_json(one)?,
        (true, None) => print_json(&groups)?,
        (false, Some(one)) => print(&readiness::one(one)),
        (false, None) => print(&readiness::all(&groups)),
    }
    if let Some(refused) = refused {
        return Err(refused);
    }
    if group.is_none() && args.filter.team.is_none() && !args.stale {
        crate::hosts::ready::check(context)?;
    }
    Ok(if groups.iter().all(|it| it.ready) { Exit::Done } else { Exit::Failed })
}
