//! `biplane gateway FILE`: loads the configuration and runs a gateway.

use std::path::{Path, PathBuf};

use biplane_gateway::{Sockets, scheduler};
use biplane_io::telemetry::Metrics;
use biplane_runtime::config::parse_gateway;
use biplane_runtime::gateway::life::{self as gateway_life, GatewayStartOptions};
use biplane_runtime::shutdown::stop_on_signals;
use listenfd::ListenFd;

use crate::Context;
use crate::exit::{Exit, Failure};
use crate::operate::remove_gateway::{self, GatewayCommand};
use crate::serve::node::{on_runtime_of, start_log};

/// Arguments of `biplane gateway`.
#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub struct GatewayArgs {
    /// Configuration file of the gateway
    #[arg(value_name = "gateway.toml", required = true)]
    file: Option<PathBuf>,
    /// Take over the listening sockets of the process that runs with this file, without refusing a connection. That process
    /// exits when its connections have ended
    #[arg(long)]
    takeover: bool,
    /// Another command on gateways.
    #[command(subcommand)]
    command: Option<GatewayCommand>,
}

pub(crate) fn run(args: &GatewayArgs, context: &Context) -> Result<Exit, Failure> {
    if let Some(command) = &args.command {
        return remove_gateway::run(command, context);
    }
    // This must run before any other thread starts, because it removes environment variables.
    let given = systemd_sockets();
    super::use_small_pages();
    let file = args.file.as_deref().unwrap_or_else(|| Path::new("gateway.toml"));
    let text = super::read_file(file)?;
    let parsed = parse_gateway(file, &text)
        .map_err(|faults| super::refusal("gateway", file, &text, faults))?;
    start_log(&parsed.log)?;
    let metrics = Metrics::install().map_err(|error| Failure::failed(error.to_string(), ""))?;
    let begin = GatewayStartOptions { file: file.to_owned(), takeover: args.takeover, given };
    on_runtime_of(scheduler(), async {
        let stop = stop_on_signals().map_err(|error| Failure::failed(error.to_string(), ""))?;
        gateway_life::run(begin, parsed, metrics, stop)
            .await
            .map_err(|error| Failure::failed(error.to_string(), ""))
    })?;
    Ok(Exit::Done)
}

/// Takes the sockets that systemd opened for this process (sd_listen_fds(3)), with their names from
/// the socket unit.
fn systemd_sockets() -> Sockets {
    let names = std::env::var("LISTEN_FDNAMES").unwrap_or_default();
    let mut names = names.split(':').map(str::to_owned);
    let mut given = ListenFd::from_env();
    let count = given.len();
    // Sockets other than TCP listeners are ignored.
    let socket = |at| Some((names.next().unwrap_or_default(), given.take_tcp_listener(at).ok()??));
    Sockets::new((0..count).filter_map(socket).collect())
}
