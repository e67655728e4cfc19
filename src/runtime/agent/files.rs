//! The agent's side of its stores of files: it pauses the application for them, and lets a command on its host ask them.

use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use biplane_database::EngineSettings;
use biplane_database::files::{self, Application};
use biplane_io::agent::DatabaseFiles;
use biplane_kernel::controller::limits;
use biplane_kernel::lease::{Agent, AgentInput, ProcessState};
use biplane_model::{FilesAnswer, FilesRequest, GroupName, ServiceName};
use tokio::sync::mpsc;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::database::store_directory;
use super::locked;
use crate::config::{AgentSettings, StoreEngine};
use crate::limits::LOCK_POLL;

/// One store of files in `agent.toml`.
#[derive(Clone, Debug)]
pub struct FileStore {
    pub group: GroupName,
    pub name: ServiceName,
    directory: PathBuf,
}

impl FileStore {
    pub fn all(file: &AgentSettings) -> Vec<Self> {
        let stores =
            file.stores.iter().flat_map(|(group, stores)| stores.iter().map(move |it| (group, it)));
        let of_files = stores
            .filter(|(_, it)| matches!(it.engine, StoreEngine::BuiltIn(EngineSettings::Files(_))));
        let store = |(group, it): (&GroupName, &crate::config::StoreSettings)| Self {
            directory: store_directory(
                &DatabaseFiles::new(&file.data_dir, group).engine_dir(),
                &it.name,
            ),
            group: group.clone(),
            name: it.name.clone(),
        };
        of_files.map(store).collect()
    }

    /// Asks the running agent. `progress` gets what it is doing.
    pub async fn ask(
        &self,
        request: &FilesRequest,
        progress: impl Fn(&str),
    ) -> io::Result<FilesAnswer> {
        files::ask(&self.directory, request, progress).await
    }
}

/// Stops and starts a group's processes by the state machine, so that they start only under its lease.
#[derive(Debug)]
pub(super) struct Pauser {
    group: GroupName,
    machine: Arc<Mutex<Agent>>,
    inputs: mpsc::Sender<AgentInput>,
    end: CancellationToken,
    /// Exists during a pause, so that the agent's next process does not take the application for running.
    marker: PathBuf,
    /// The number of stores that have asked for the pause.
    askers: Mutex<u32>,
}

impl Pauser {
    pub(super) fn new(
        group: GroupName,
        files: &DatabaseFiles,
        machine: Arc<Mutex<Agent>>,
        inputs: mpsc::Sender<AgentInput>,
        end: CancellationToken,
    ) -> Self {
        let marker = files.engine_dir().with_file_name("paused");
        if std::fs::remove_file(&marker).is_ok() {
            locked(&machine).pause_processes(&group, false);
        }
        Self { group, machine, inputs, end, marker, askers: Mutex::default() }
    }

    fn state(&self) -> ProcessState {
        locked(&self.machine).state_of_processes(&self.group)
    }

    fn tell(&self, change: impl FnOnce(&mut Agent, &GroupName)) {
        change(&mut locked(&self.machine), &self.group);
        // A full queue wakes the state machine as well.
        let _ = self.inputs.try_send(AgentInput::TimePassed);
    }
}

#[async_trait]
impl Application for Pauser {
    async fn pause(&self) -> Result<(), String> {
        *locked(&self.askers) += 1;
        std::fs::write(&self.marker, "")
            .map_err(|error| format!("cannot write {}: {error}", self.marker.display()))?;
        // The end of a start ends the users' wait, so it must not come after this announcement.
        while self.state() == ProcessState::Starting && !self.end.is_cancelled() {
            sleep(LOCK_POLL / 5).await;
        }
        self.tell(Agent::announce_pause);
        sleep(limits::REQUESTS_FINISH).await;
        self.tell(|machine, group| machine.pause_processes(group, true));
        loop {
            match self.state() {
                _ if self.end.is_cancelled() => return Err("the agent stops".to_owned()),
                ProcessState::Stopped => return Ok(()),
                ProcessState::StopFailed => {
                    return Err("the application did not stop within `stop_timeout`".to_owned());
                }
                _ => sleep(LOCK_POLL / 5).await,
            }
        }
    }

    fn resume(&self) {
        let mut askers = locked(&self.askers);
        *askers = askers.saturating_sub(1);
        if *askers == 0 && !self.end.is_cancelled() {
            self.tell(|machine, group| machine.pause_processes(group, false));
            // If it stays, the next process only starts what runs already.
            let _ = std::fs::remove_file(&self.marker);
        }
    }
}
