//! `biplane observer FILE`: loads the configuration and runs a standalone observer.

use std::path::PathBuf;

use biplane_runtime::config::parse_observer;
use biplane_runtime::observer;
use biplane_runtime::shutdown::{outlive_hangups, stop_on_signals};

use crate::exit::{Exit, Failure};
use crate::serve::node::{on_runtime, read_cluster, start_log};
use crate::setup::check_files;

/// Arguments of `biplane observer`.
#[derive(Debug, clap::Args)]
pub struct ObserverArgs {
    /// Configuration file of the observer
    #[arg(value_name = "observer.toml")]
    file: PathBuf,
}

pub(crate) fn run(args: &ObserverArgs) -> Result<Exit, Failure> {
    let text = super::read_file(&args.file)?;
    let settings = parse_observer(&args.file, &text)
        .map_err(|faults| super::refusal("observer", &args.file, &text, faults))?;
    start_log(&settings.log)?;
    let (cluster, text) = read_cluster(&settings.cluster)?;
    for warning in check_files::missing(&text, &cluster, &settings.secrets, &settings.secret_hosts)
    {
        tracing::warn!("{warning}");
    }
    on_runtime(async {
        let stop = stop_on_signals().map_err(|error| Failure::failed(error.to_string(), ""))?;
        outlive_hangups("reads its certificates again; other files are read only at the start")
            .map_err(|error| Failure::failed(error.to_string(), ""))?;
        observer::run(&settings, cluster, stop)
            .await
            .map_err(|error| Failure::failed(error.to_string(), ""))
    })?;
    Ok(Exit::Done)
}
