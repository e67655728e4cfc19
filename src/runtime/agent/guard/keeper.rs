//! Starts an agent's guard, and starts another whenever none runs.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use biplane_io::agent::process;
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;
use tokio::time::{sleep, timeout};

use super::{GuardInput, unit};
use crate::agent::AgentSource;
use crate::agent::group::Groups;
use crate::config::AgentSettings;
use crate::limits::{GUARD_POLL, GUARD_REPLACED, GUARD_START, LOCK_POLL};

/// The variable by which a systemd unit says that it lets the agent's children outlive it.
const OUTLIVES_UNIT: &str = "BIPLANE_GUARD_OUTLIVES_UNIT";

/// The guard of this agent. Dropping it leaves the guard running.
#[derive(Debug)]
pub(in crate::agent) struct GuardKeeper {
    settings: Arc<AgentSettings>,
    /// The installed program. After an upgrade, it is newer than this process's.
    program: PathBuf,
    file: PathBuf,
    input: Vec<u8>,
    last_resort: String,
}

impl GuardKeeper {
    pub(in crate::agent) async fn start(
        settings: Arc<AgentSettings>,
        source: &AgentSource,
        groups: &Groups,
    ) -> Self {
        let pid = std::process::id();
        let input = GuardInput {
            text: source.text.clone(),
            pid,
            began: process::began_at(pid).unwrap_or_default(),
        };
        let keeper = Self {
            program: source.program.clone(),
            file: std::path::absolute(&source.path).unwrap_or_else(|_| source.path.clone()),
            input: serde_json::to_vec(&input).unwrap_or_default(),
            last_resort: unit::last_resort(&settings, groups),
            settings,
        };
        if let Err(error) = keeper.start_guard().await {
            tracing::error!("cannot start the guard: {error}");
        }
        keeper
    }

    /// Waits a limited time until a guard watches `data_dir`, and returns whether one does.
    pub(in crate::agent) async fn await_guard(data_dir: &Path, time_limit: Duration) -> bool {
        let started = async {
            // Whoever tests a lock holds it for a moment.
            while !(super::runs(data_dir) && super::runs(data_dir)) {
                sleep(LOCK_POLL).await;
            }
        };
        timeout(time_limit, started).await.is_ok()
    }

    /// Returns why this process's children would be killed when it exits, if they would.
    pub(in crate::agent) fn children_die() -> Option<&'static str> {
        let is_set = |name| std::env::var_os(name).is_some_and(|value| !value.is_empty());
        if rustix::process::getpid().is_init() {
            Some("the agent is the first process of its container")
        } else if is_set("NOTIFY_SOCKET") && !is_set(OUTLIVES_UNIT) {
            Some("its systemd unit is not the one that comes with this version")
        } else {
            None
        }
    }

    /// Runs until the future is dropped.
    pub(in crate::agent) async fn keep_running(self) {
        let mut has_failed = false;
        loop {
            sleep(GUARD_POLL).await;
            if super::runs(&self.settings.data_dir) {
                has_failed = false;
                continue;
            }
            let error =
                self.start_guard().await.err().map(|it| format!(", which has failed: {it}"));
            if !std::mem::replace(&mut has_failed, true) {
                tracing::error!(
                    "the guard did not run, and is started again{}",
                    error.unwrap_or_default()
                );
            }
        }
    }

    async fn start_guard(&self) -> io::Result<()> {
        if unit::is_system_service() {
            let started = unit::start(
                &self.settings,
                &self.program,
                &self.file,
                &self.input,
                &self.last_resort,
            );
            // A unit that is late still starts.
            match timeout(GUARD_REPLACED / 2, started).await.unwrap_or(Ok(())) {
                Ok(()) => return Ok(()),
                Err(why) => tracing::error!(
                    "the guard has no unit of its own, so it dies with the agent's: {why}"
                ),
            }
        }
        // This is the agent's own program, even after an upgrade has replaced the file.
        let mut child = Command::new("/proc/self/exe")
            .arg0("biplane")
            .args(["agent", "--guard", "--"])
            .arg(&self.file)
            .env_remove("NOTIFY_SOCKET")
            .env_remove("WATCHDOG_USEC")
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .spawn()?;
        let mut input = child.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
        tokio::spawn(async move { child.wait().await });
        timeout(GUARD_START, input.write_all(&self.input)).await??;
        drop(input);
        Self::await_guard(&self.settings.data_dir, GUARD_START).await;
        Ok(())
    }
}
