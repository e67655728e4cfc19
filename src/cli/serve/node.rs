//! `biplane controller FILE`: loads the configuration and runs a controller.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use biplane_config::ClusterText;
use biplane_io::orphans;
use biplane_io::telemetry::{LogFormat, Metrics, init_logging};
use biplane_kernel::ledger::Cluster;
use biplane_runtime::config::{LogSettings, parse_node};
use biplane_runtime::node::{self, NodeError};
use biplane_runtime::shutdown::{outlive_hangups, stop_on_signals};

use crate::Context;
use crate::exit::{Exit, Failure};
use crate::member::{self, MemberCommand};
use crate::setup::{controller_file, programs};

/// Arguments of `biplane controller`.
#[derive(Debug, clap::Args)]
#[command(subcommand_negates_reqs = true)]
#[command(
    override_usage = "biplane controller <controller.toml>\n       biplane controller <COMMAND>"
)]
pub struct NodeArgs {
    /// Configuration file of the controller
    #[arg(value_name = "controller.toml", required = true)]
    file: Option<PathBuf>,
    /// Another command on controllers.
    #[command(subcommand)]
    command: Option<MemberCommand>,
}

pub(crate) fn run(args: NodeArgs, context: &Context) -> Result<Exit, Failure> {
    match (args.file, args.command) {
        (Some(file), None) => serve(&controller_file::find(&file)),
        (None, Some(command)) => member::run(command, context),
        _ => Err(super::file_or_command("controller")),
    }
}

fn serve(file: &Path) -> Result<Exit, Failure> {
    super::use_small_pages();
    let text = super::read_file(file)?;
    let settings = parse_node(file, &text)
        .map_err(|faults| super::refusal("controller", file, &text, faults))?;
    start_log(&settings.log)?;
    let copy = controller_file::differing_copy(file, &text);
    for warning in programs::of_node(file, &text, &settings).into_iter().chain(copy) {
        tracing::warn!("{warning}");
    }
    let (cluster, text) = read_cluster(&settings.cluster)?;
    let text = Arc::from(text.into_text());
    let metrics = Metrics::install().map_err(|e| Failure::failed(e.to_string(), ""))?;
    on_runtime(async {
        let stop = stop_on_signals().map_err(|error| Failure::failed(error.to_string(), ""))?;
        outlive_hangups("reads its certificates, tokens, secrets and [notify] tables again")
            .map_err(|error| Failure::failed(error.to_string(), ""))?;
        tracing::info!(member = %settings.member, "starting");
        node::run(file, &settings, cluster, text, Some(metrics), stop).await.map_err(|error| {
            let exit =
                if matches!(error, NodeError::Replaced) { Exit::Replaced } else { Exit::Failed };
            Failure { exit, ..Failure::failed(error.to_string(), "") }
        })
    })?;
    Ok(Exit::Done)
}

/// Initialises logging for the process.
pub(crate) fn start_log(log: &LogSettings) -> Result<(), Failure> {
    let format = if log.json { LogFormat::Json } else { LogFormat::Text };
    init_logging(format, &log.filter).map_err(|error| Failure::failed(error.to_string(), ""))
}

/// Runs `work` on a multi-threaded runtime, for long-running processes.
pub(crate) fn on_runtime<T>(work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    on_runtime_of(tokio::runtime::Builder::new_multi_thread(), work)
}

/// Like [`on_runtime`], with the caller's choice of scheduler.
pub(crate) fn on_runtime_of<T>(
    mut builder: tokio::runtime::Builder,
    work: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    orphans::start_reaper();
    let runtime = builder
        .enable_all()
        .build()
        .map_err(|error| Failure::failed(format!("cannot start the async runtime: {error}"), ""))?;
    runtime.block_on(work)
}

/// Reads and validates the cluster file or directory. Returns the cluster and its text.
pub(crate) fn read_cluster(file: &Path) -> Result<(Arc<Cluster>, ClusterText), Failure> {
    let text = ClusterText::read(file)?;
    let checked = text.parse()?;
    for warning in &checked.warnings {
        tracing::warn!("{warning}");
    }
    Ok((Arc::new(checked.cluster), text))
}
