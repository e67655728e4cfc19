//! `biplane agent remove`: removes an agent that is permanently gone.

use biplane_model::HolderName;

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::{Context, block_on, print, print_json, typed};

/// Commands on agents.
#[derive(Clone, Debug, clap::Subcommand)]
pub(crate) enum HolderCommand {
    /// Remove an agent that is gone for good. Switchovers no longer wait for it, and its alarms end
    Remove {
        /// The `name` in the agent's agent.toml
        #[arg(value_parser = typed::name::<HolderName>)]
        name: HolderName,
        /// Reason, stored in the audit log
        #[arg(long, value_name = "TEXT", default_value = "")]
        reason: String,
    },
}

pub(crate) fn run(command: HolderCommand, context: &Context) -> Result<Exit, Failure> {
    let HolderCommand::Remove { name, reason } = command;
    let reach = Reach::open(&context.shared)?;
    let path = format!("/v1/holders/{name}/remove");
    block_on(reach.order(&path, &reason, "it is safe to repeat the command"))??;
    if context.shared.json {
        print_json(&serde_json::json!({ "removed": name }))?;
    } else {
        print(&format!(
            "{name} is marked as gone. If an agent of that name has started again since, it keeps running; run the command \
             again to remove that one too\n"
        ));
    }
    Ok(Exit::Done)
}
