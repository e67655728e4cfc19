//! `biplane agent FILE`: loads the configuration and runs an agent.

use std::path::PathBuf;

use biplane_config::parse_agent;
use biplane_edge::telemetry::Metrics;
use biplane_runtime::agent;
use biplane_runtime::shutdown::{outlive_hangups, stop_on_signals};

use crate::client::reach;
use crate::exit::{Exit, Failure};
use crate::serve::guard;
use crate::serve::node::{on_runtime, start_log};
use crate::setup::programs;

/// Arguments of `biplane agent`.
#[derive(Debug, clap::Args)]
pub struct AgentArgs {
    /// Configuration file of the agent
    #[arg(value_name = "agent.toml")]
    file: PathBuf,
    /// Run the guard of the agent that starts this process
    #[arg(long, hide = true)]
    guard: bool,
}

pub(crate) fn run(args: &AgentArgs) -> Result<Exit, Failure> {
    if args.guard {
        return guard::run(&args.file);
    }
    let text = reach::read(&args.file)?;
    let settings = parse_agent(&args.file, &text)?;
    start_log(&settings.log)?;
    for warning in programs::of_agent(&args.file, &text, &settings) {
        tracing::warn!("{warning}");
    }
    let metrics = Metrics::install().map_err(|error| Failure::failed(error.to_string(), ""))?;
    on_runtime(async {
        let stop = stop_on_signals().map_err(|error| Failure::failed(error.to_string(), ""))?;
        outlive_hangups("reads its `ca` and `token` again; agent.toml is read only at the start")
            .map_err(|error| Failure::failed(error.to_string(), ""))?;
        agent::run_guarded(settings, guard::command(&args.file, &text), Some(metrics), stop)
            .await
            .map_err(|error| Failure::failed(error.to_string(), ""))
    })?;
    Ok(Exit::Done)
}
