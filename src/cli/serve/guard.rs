//! `biplane agent --guard FILE`: the process that an agent with a database starts beside itself.
//!
//! The guard gets the text of `agent.toml` from its agent, because the file may have changed since
//! the agent read it.

use std::path::Path;

use biplane_runtime::agent::{GuardCommand, run_guard};
use biplane_runtime::config::parse_agent;
use biplane_runtime::shutdown::stop_on_signals;
use tokio_util::sync::CancellationToken;

use crate::exit::{Exit, Failure};
use crate::serve::node::start_log;

/// Returns the command that starts the guard for the agent with this file and text.
pub(super) fn command(file: &Path, text: &str) -> GuardCommand {
    GuardCommand {
        // This is the agent's own program, even after an upgrade has replaced the file.
        program: "/proc/self/exe".into(),
        arguments: vec!["agent".into(), "--guard".into(), "--".into(), file.into()],
        input: format!("{}\n", serde_json::Value::from(text)).into_bytes(),
    }
}

pub(super) fn run(file: &Path) -> Result<Exit, Failure> {
    let failed = |why: String| Failure::failed(why, "only an agent starts its guard");
    // Signals for the agent's terminal or process group must not reach the guard.
    rustix::process::setsid().map_err(|error| failed(format!("cannot detach: {error}")))?;
    let mut line = String::new();
    std::io::stdin().read_line(&mut line).map_err(|error| failed(error.to_string()))?;
    let text: String = serde_json::from_str(&line).map_err(|error| failed(error.to_string()))?;
    let read = parse_agent(file, &text)?;
    start_log(&read.log)?;
    let orphaned = CancellationToken::new();
    let on_exit = orphaned.clone().drop_guard();
    std::thread::spawn(move || {
        // The input ends when the agent exits.
        let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
        drop(on_exit);
    });
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|error| failed(error.to_string()))?.block_on(async {
        let stop = stop_on_signals().map_err(|error| failed(error.to_string()))?;
        run_guard(read, orphaned, stop).await;
        Ok(Exit::Done)
    })
}
