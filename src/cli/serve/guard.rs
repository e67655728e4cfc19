//! `biplane agent --guard FILE`: the process that an agent starts beside itself.

use std::path::Path;

use biplane_runtime::agent::{GuardInput, run_guard};
use biplane_runtime::config::parse_agent;
use biplane_runtime::shutdown::stop_on_signals;

use crate::exit::{Exit, Failure};
use crate::serve::node::start_log;

/// With `has_ended`, systemd runs it in the place of a guard that has ended.
pub(super) fn run(file: &Path, has_ended: bool) -> Result<Exit, Failure> {
    let failed = |why: String| Failure::failed(why, "only an agent starts its guard");
    // Signals for the agent's terminal or process group must not reach the guard. Under systemd, it has a session already.
    let _ = rustix::process::setsid();
    let input: GuardInput = serde_json::from_reader(std::io::stdin().lock())
        .map_err(|error| failed(error.to_string()))?;
    let read = parse_agent(file, &input.text)?;
    start_log(&read.log)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|error| failed(error.to_string()))?.block_on(async {
        let stop = stop_on_signals().map_err(|error| failed(error.to_string()))?;
        if has_ended {
            stop.cancel();
        }
        run_guard(read, &input, stop).await;
        Ok(Exit::Done)
    })
}
