//! `biplane switchover`: lists switchovers, and acts on one that is running or stuck.

use biplane_api::InterveneBody;
use biplane_kernel::controller::{GroupStatus, SwitchoverRecord};
use biplane_kernel::switchover::{AcceptedLoss, Intervention};
use biplane_model::{GroupName, SwitchoverId};

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::output::show;
use crate::team::TeamFilter;
use crate::{Context, block_on, output, typed};

/// Commands on a switchover.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum SwitchoverCommand {
    /// List running and past switchovers, newest first
    List(ListArgs),
    /// Retry the step at which a switchover is stuck
    Retry(WhichArgs),
    /// Continue without what a switchover waits for: a hook, replication, an agent's confirmation, or the verification
    Skip(SkipArgs),
    /// Abort a switchover and return to the old plane, if no data would be lost
    Abort(WhichArgs),
    /// Pause a switchover that has changed nothing yet. Any other switchover of the group replaces it
    Pause(WhichArgs),
    /// Resume a paused switchover from its prechecks
    Resume(WhichArgs),
}

/// Arguments of `list`.
#[derive(Clone, Debug, clap::Args)]
pub struct ListArgs {
    /// Only the switchovers of this group
    #[arg(value_parser = typed::name::<GroupName>)]
    group: Option<GroupName>,
    #[command(flatten)]
    filter: TeamFilter,
    /// Maximum number of switchovers
    #[arg(long, value_name = "N", default_value_t = 20)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..))]
    limit: u16,
}

/// Arguments of most commands.
#[derive(Clone, Debug, clap::Args)]
pub struct WhichArgs {
    /// The switchover, for example s120-0, or `last` for the newest
    #[arg(value_name = "last|ID")]
    which: String,
    /// Reason, stored in the record
    #[arg(long, value_name = "TEXT", default_value = "")]
    reason: String,
}

/// Arguments of `skip`.
#[derive(Clone, Debug, clap::Args)]
pub struct SkipArgs {
    #[command(flatten)]
    which: WhichArgs,
    /// If the target is behind: accept the loss of up to this much recent data (12s, 2m, any)
    #[arg(long, value_name = "TIME")]
    accept_loss: Option<AcceptedLoss>,
}

pub(crate) fn run(command: SwitchoverCommand, context: &Context) -> Result<Exit, Failure> {
    let (what, which, accept_loss) = match command {
        SwitchoverCommand::List(args) => return list(&args, context),
        SwitchoverCommand::Retry(which) => (Intervention::Retry, which, None),
        SwitchoverCommand::Skip(SkipArgs { which, accept_loss }) => {
            (Intervention::Skip, which, accept_loss)
        }
        SwitchoverCommand::Abort(which) => (Intervention::Abort, which, None),
        SwitchoverCommand::Pause(which) => (Intervention::Pause, which, None),
        SwitchoverCommand::Resume(which) => (Intervention::Resume, which, None),
    };
    let reach = Reach::open(&context.shared)?;
    block_on(intervene(&reach, what, &which, accept_loss, context.shared.json))?
}

fn list(args: &ListArgs, context: &Context) -> Result<Exit, Failure> {
    let reach = Reach::open(&context.shared)?;
    let group = args.group.as_ref().map(|group| format!("&group={group}")).unwrap_or_default();
    let team = args.filter.team.as_ref().map(|team| format!("&team={team}")).unwrap_or_default();
    // Fails if the team is misspelt.
    args.filter.selection(&reach).map(drop)?;
    let limit = usize::from(args.limit);
    // One more, to learn whether older ones exist.
    let path = format!("/v1/switchovers?limit={}{group}{team}", limit + 1);
    let mut records: Vec<SwitchoverRecord> = block_on(reach.show(&path))??;
    if let Some(group) = args.group.as_ref().filter(|_| records.is_empty()) {
        // Fails if the name is misspelt.
        block_on(reach.show::<GroupStatus>(&format!("/v1/groups/{group}")))??;
    }
    let older =
        if records.len() > limit { "older ones are not shown: raise --limit\n" } else { "" };
    records.truncate(limit);
    output(context.shared.json, &records, || show::switchovers(&records) + older)?;
    reach.shown()
}

async fn intervene(
    reach: &Reach,
    what: Intervention,
    args: &WhichArgs,
    accept_loss: Option<AcceptedLoss>,
    json: bool,
) -> Result<Exit, Failure> {
    let id = if args.which == "last" {
        let record: SwitchoverRecord = reach.client.get_json("/v1/switchovers/last").await?;
        record.id
    } else {
        let id = args.which.parse::<SwitchoverId>();
        let wrong = |_| {
            let what = format!("`{}` is not a switchover", args.which);
            Failure::usage(what, "write its id, for example s120-0, or `last`")
        };
        id.map_err(wrong)?.to_string()
    };
    let loss = accept_loss.map(|loss| loss.to_string());
    let body = InterveneBody { accept_loss: loss, reason: args.reason.clone() };
    let path = format!("/v1/switchovers/{id}/{what}");
    let sent = reach.client.post_json::<_, ()>(&path, &body, None).await;
    let next = format!("`biplane explain {id}` shows it; check it before you repeat the command");
    sent.map_err(|error| Failure::unsettled(error, &next))?;
    let value = serde_json::json!({ "switchover": id, "done": what });
    output(json, &value, || format!("{id}: {what}: follow it with `biplane explain {id}`\n"))?;
    Ok(Exit::Done)
}
