//! `biplane agent FILE`: loads the configuration and runs an agent.

use std::path::{Path, PathBuf};

use biplane_io::telemetry::Metrics;
use biplane_runtime::agent;
use biplane_runtime::config::parse_agent;
use biplane_runtime::shutdown::{outlive_hangups, stop_on_signals};

use crate::Context;
use crate::exit::{Exit, Failure};
use crate::operate::holder::{self, HolderCommand};
use crate::serve::guard;
use crate::serve::node::{on_runtime, start_log};
use crate::setup::programs;

/// Arguments of `biplane agent`.
#[derive(Debug, clap::Args)]
#[command(subcommand_negates_reqs = true)]
#[command(override_usage = "biplane agent <agent.toml>\n       biplane agent <COMMAND>")]
pub struct AgentArgs {
    /// Configuration file of the agent
    #[arg(value_name = "agent.toml", required = true)]
    file: Option<PathBuf>,
    /// Run the guard of the agent that starts this process
    #[arg(long, hide = true)]
    guard: bool,
    /// Take the place of a guard that has ended
    #[arg(long, hide = true, requires = "guard")]
    has_ended: bool,
    /// Hand the groups with files to the other plane, if this host shuts down
    #[arg(long, hide = true, conflicts_with = "guard")]
    hand_over: bool,
    /// Another command on agents.
    #[command(subcommand)]
    command: Option<HolderCommand>,
}

pub(crate) fn run(args: AgentArgs, context: &Context) -> Result<Exit, Failure> {
    match (args.file, args.command) {
        (Some(file), None) if args.guard => guard::run(&file, args.has_ended),
        (Some(file), None) if args.hand_over => hand_over(&file),
        (Some(file), None) => serve(&file),
        (None, Some(command)) => holder::run(command, context),
        _ => Err(super::file_or_command("agent")),
    }
}

fn hand_over(file: &Path) -> Result<Exit, Failure> {
    let settings = parse_agent(file, &super::read_file(file)?)?;
    start_log(&settings.log)?;
    on_runtime(async {
        agent::hand_over(&settings).await.map_err(|error| Failure::failed(error.to_string(), ""))
    })?;
    Ok(Exit::Done)
}

fn serve(file: &Path) -> Result<Exit, Failure> {
    let text = super::read_file(file)?;
    let read =
        parse_agent(file, &text).map_err(|faults| super::refusal("agent", file, &text, faults))?;
    start_log(&read.log)?;
    for warning in programs::of_agent(file, &text, &read) {
        tracing::warn!("{warning}");
    }
    let metrics = Metrics::install().map_err(|error| Failure::failed(error.to_string(), ""))?;
    on_runtime(async {
        let stop = stop_on_signals().map_err(|error| Failure::failed(error.to_string(), ""))?;
        outlive_hangups("reads its `ca` and `token` again, and takes up the groups that were added to agent.toml")
            .map_err(|error| Failure::failed(error.to_string(), ""))?;
        let program = std::env::current_exe()
            .map_err(|error| Failure::failed(error.to_string(), "mount /proc"))?;
        let source = agent::AgentSource { path: file.to_owned(), text, program };
        agent::run(read, source, Some(metrics), stop)
            .await
            .map_err(|error| Failure::failed(error.to_string(), ""))
    })?;
    Ok(Exit::Done)
}
