//! `biplane compare`: shows the plane comparison of one group or of all groups.

use biplane_kernel::controller::GroupComparison;
use biplane_model::GroupName;

use crate::client::reach;
use crate::exit::{Exit, Failure};
use crate::output::show::comparison;
use crate::{Context, block_on, print, print_json, typed};

/// Arguments.
#[derive(Clone, Debug, clap::Args)]
pub struct CompareArgs {
    /// The group [default: all groups]
    #[arg(value_name = "GROUP")]
    group: Option<String>,
    /// Let one controller answer from its own state, which may be old. This also happens when there is no quorum
    #[arg(long)]
    stale: bool,
}

/// Fetches the comparison and prints it.
pub(crate) fn run(args: &CompareArgs, context: &Context) -> Result<Exit, Failure> {
    let group = args.group.as_deref().map(typed::name::<GroupName>).transpose();
    let group = group
        .map_err(|error| Failure::usage(error.to_string(), "`biplane status` lists the groups"))?;
    let reach = reach::Reach::open(&context.shared)?;
    let (groups, refused) = match group {
        Some(group) => {
            let path = format!("/v1/comparison/{group}");
            let (one, refused) = block_on(reach.read::<GroupComparison>(&path, args.stale))??;
            (vec![one], refused)
        }
        None => block_on(reach.read::<Vec<GroupComparison>>("/v1/comparison", args.stale))??,
    };
    match (context.shared.json, &groups[..]) {
        (true, [one]) if args.group.is_some() => print_json(one)?,
        (true, _) => print_json(&groups)?,
        (false, _) => print(&comparison::groups(&groups)),
    }
    refused.map_or(Ok(Exit::Done), Err)
}
