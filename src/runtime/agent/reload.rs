//! Reads `agent.toml` again on SIGHUP, so that a group can be added while the others run.

use std::path::PathBuf;

use biplane_files::{TEXT_BYTES, read_text};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;

use crate::config::{AgentSettings, parse_agent};
use crate::reload::off_thread;

/// The file from which an agent has its settings.
#[derive(Clone, Debug)]
pub struct AgentSource {
    pub path: PathBuf,
    /// Its text when the agent starts.
    pub text: String,
    /// The installed program, for the guard's unit.
    pub program: PathBuf,
}

/// A file that has further groups, and no other change.
#[derive(Debug)]
pub(super) struct Addition {
    pub(super) file: AgentSettings,
    pub(super) source: AgentSource,
}

/// Runs until the future is dropped.
pub(super) async fn watch(
    source: AgentSource,
    mut current: AgentSettings,
    additions: mpsc::Sender<Addition>,
) {
    let Ok(mut hangups) = signal(SignalKind::hangup()) else { return };
    while hangups.recv().await.is_some() {
        let path = source.path.clone();
        let read = off_thread(move || {
            let text = read_text(&path, TEXT_BYTES).map_err(|error| error.to_string())?;
            Ok((parse_agent(&path, &text).map_err(|faults| faults.to_string())?, text))
        });
        let shown = source.path.display();
        match read.await {
            Ok((file, _)) if file == current => {}
            Ok((file, text)) if file.only_adds_to(&current) => {
                current = file.clone();
                let _ = additions
                    .send(Addition { file, source: AgentSource { text, ..source.clone() } })
                    .await;
            }
            Ok(_) => tracing::error!(
                "{shown} is not used: a reload only adds groups, and any other change needs a restart"
            ),
            Err(why) => tracing::error!("{shown} is not used: {why}"),
        }
    }
}
