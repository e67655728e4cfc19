//! Keeps Docker from starting a group's containers by itself. It would do so at boot, on the standby too. The agent
//! takes each restart policy away, and carries it out while the host has the lease.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Mutex;

use biplane_io::agent::Container;

use super::claims::Claim;
use crate::agent::locked;

#[derive(Debug)]
pub(super) struct Policies {
    /// It has a file for each container whose policy was taken away, with the name of that policy.
    directory: PathBuf,
    /// The containers that are known to have none.
    seen: Mutex<BTreeSet<String>>,
    /// The containers that somebody has stopped. Docker soon forgets that.
    stopped: Mutex<BTreeSet<String>>,
}

/// Returns the containers with one of these claims, or `None` if Docker does not run.
pub(super) async fn claimed(claims: &[Claim]) -> Result<Option<Vec<Container>>, String> {
    if claims.is_empty() {
        return Ok(Some(Vec::new()));
    }
    let mut all = Container::all().await?;
    all.iter_mut()
        .for_each(|all| all.retain(|container| claims.iter().any(|it| it.covers(container))));
    Ok(all)
}

impl Policies {
    pub(super) fn new(directory: PathBuf) -> Self {
        Self { directory, seen: Mutex::default(), stopped: Mutex::default() }
    }

    /// `containers` are all of the group's.
    pub(super) async fn take_over(&self, containers: &[Container]) -> Result<(), String> {
        let ids = BTreeSet::from_iter(containers.iter().map(|it| it.id.as_str()));
        for known in [&self.seen, &self.stopped] {
            locked(known).retain(|it| ids.contains(it.as_str()));
        }
        for file in std::fs::read_dir(&self.directory).into_iter().flatten().flatten() {
            if !ids.contains(&*file.file_name().to_string_lossy()) {
                // A file that stays names no container.
                let _ = std::fs::remove_file(file.path());
            }
        }
        for container in containers {
            if locked(&self.seen).contains(&container.id) {
                continue;
            }
            if let Some(policy) = container.restart_policy().await? {
                let noted = std::fs::create_dir_all(&self.directory)
                    .and_then(|()| std::fs::write(self.directory.join(&container.id), &policy));
                container.remove_restart_policy().await?;
                noted.map_err(|error| {
                    format!("cannot write to {}: {error}", self.directory.display())
                })?;
                tracing::info!(
                    container = container.names.concat(),
                    "the agent takes over the restart policy `{policy}` from Docker"
                );
            }
            locked(&self.seen).insert(container.id.clone());
        }
        Ok(())
    }

    /// Starts a container that has ended by itself, if its policy would have.
    pub(super) async fn revive(&self, container: &Container) -> Result<(), String> {
        let Ok(policy) = std::fs::read_to_string(self.directory.join(&container.id)) else {
            return Ok(());
        };
        if !container.has_ended() {
            locked(&self.stopped).remove(&container.id);
            return Ok(());
        }
        if locked(&self.stopped).contains(&container.id) || container.was_stopped().await? {
            locked(&self.stopped).insert(container.id.clone());
            return Ok(());
        }
        if policy == "on-failure" && container.exit_code().await? == 0 {
            return Ok(());
        }
        tracing::info!(
            container = container.names.concat(),
            "the container has ended, and is started again"
        );
        container.start().await
    }
}
