//! Starts an agent's guard, and starts it again if it dies.

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use tokio::io::AsyncWriteExt as _;
use tokio::process::{Child, ChildStdin, Command};
use tokio::time::{sleep, timeout};

use crate::limits::{AGENT_ANSWER, GUARD_POLL, GUARD_START};

/// The variable by which a systemd unit says that it lets the guard outlive the agent.
const OUTLIVES_UNIT: &str = "BIPLANE_GUARD_OUTLIVES_UNIT";

/// The command that runs [`super::run_guard`] in a new process.
#[derive(Clone, Debug)]
pub struct GuardCommand {
    pub program: PathBuf,
    pub arguments: Vec<OsString>,
    /// Written to the guard's standard input, which then stays open until the agent exits.
    pub input: Vec<u8>,
}

/// The guard of this agent. Dropping it leaves the guard running.
#[derive(Debug)]
pub(in crate::agent) struct GuardKeeper {
    command: GuardCommand,
    process: io::Result<(Child, ChildStdin)>,
}

impl GuardKeeper {
    pub(in crate::agent) async fn start(command: GuardCommand) -> Self {
        Self { process: spawn(&command).await, command }
    }

    /// Waits a limited time until a guard watches `data_dir`, and returns whether one does.
    pub(in crate::agent) async fn await_guard(data_dir: &Path) -> bool {
        let started = async {
            while !super::runs(data_dir) {
                sleep(GUARD_POLL).await;
            }
        };
        timeout(GUARD_START, started).await.is_ok()
    }

    /// Returns why the guard would be killed when this process exits, if it would.
    pub(in crate::agent) fn dies_with_agent() -> Option<&'static str> {
        let is_set = |name| std::env::var_os(name).is_some_and(|value| !value.is_empty());
        if rustix::process::getpid().is_init() {
            Some("the agent is the first process of its container")
        } else if is_set("NOTIFY_SOCKET") && !is_set(OUTLIVES_UNIT) {
            Some("its systemd unit is not biplane-database-agent.service")
        } else {
            None
        }
    }

    /// Starts the guard again whenever it ends. Runs until the future is dropped.
    pub(in crate::agent) async fn keep_running(mut self) {
        let mut last = None;
        loop {
            let why = match &mut self.process {
                Ok((child, _)) => {
                    child.wait().await.map_or_else(|it| it.to_string(), |it| it.to_string())
                }
                Err(error) => error.to_string(),
            };
            if last.replace(why.clone()).as_ref() == Some(&why) {
                sleep(AGENT_ANSWER).await;
            } else {
                tracing::error!("the guard does not run ({why}): starting it again");
            }
            self.process = spawn(&self.command).await;
        }
    }
}

async fn spawn(command: &GuardCommand) -> io::Result<(Child, ChildStdin)> {
    let mut child = Command::new(&command.program)
        .arg0("biplane")
        .args(&command.arguments)
        .env_remove("NOTIFY_SOCKET")
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .spawn()?;
    let mut input = child.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
    timeout(GUARD_START, input.write_all(&command.input)).await??;
    Ok((child, input))
}
