//! `biplane controller`: lists, replaces and moves controllers.

mod edit;
mod files;
mod follow;
mod list;
mod outside;
mod replace;

use biplane_api::ReasonBody;
use biplane_model::MemberName;

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::{Context, block_on};

/// Commands on controllers.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum MemberCommand {
    /// List the controllers, and show what a replacement waits for
    List,
    /// Replace a controller whose disk or host is lost. Writes the files of the new one, and follows it until it votes
    Replace(replace::ReplaceArgs),
    /// Give the new controller its vote as soon as it has the log
    Promote(StepArgs),
    /// Cancel the replacement that is under way
    Cancel(StepArgs),
    /// Give a controller other addresses. It keeps its data directory
    Move(replace::MoveArgs),
}

/// Arguments of `controller promote` and `controller cancel`.
#[derive(Debug, clap::Args)]
pub(crate) struct StepArgs {
    /// The new controller [default: the one that is joining]
    #[arg(value_name = "NAME", value_parser = MemberName::new)]
    name: Option<MemberName>,
    /// Reason, stored in the audit log
    #[arg(long, value_name = "TEXT", default_value = "")]
    reason: String,
}

pub(crate) fn run(command: MemberCommand, context: &Context) -> Result<Exit, Failure> {
    let reach = Reach::open(&context.shared)?;
    match command {
        MemberCommand::List => list::run(reach, context),
        MemberCommand::Replace(args) => block_on(replace::replace(&reach, args, context))?,
        MemberCommand::Move(args) => block_on(replace::relocate(&reach, args, context))?,
        MemberCommand::Promote(args) => {
            block_on(step(&reach, args, follow::ReplacementGoal::Votes, context))?
        }
        MemberCommand::Cancel(args) => {
            block_on(step(&reach, args, follow::ReplacementGoal::Gone, context))?
        }
    }
}

async fn step(
    reach: &Reach,
    args: StepArgs,
    aim: follow::ReplacementGoal,
    context: &Context,
) -> Result<Exit, Failure> {
    let next = "`biplane controller list` shows the controllers";
    let joining = follow::changes(reach).await?.replacement;
    let joining =
        joining.ok_or_else(|| Failure::failed("no controller is being replaced", next))?;
    if let Some(name) = args.name.filter(|name| *name != joining.name) {
        return Err(Failure::failed(
            format!("controller {} is joining, not {name}", joining.name),
            next,
        ));
    }
    let verb = if aim == follow::ReplacementGoal::Gone { "cancel" } else { "promote" };
    let body = ReasonBody { reason: args.reason };
    follow::request(reach, &format!("/v1/members/changes/{verb}"), &body).await?;
    follow::until(reach, (&joining.name, joining.id), aim, context).await
}
