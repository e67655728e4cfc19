//! Finds the files that an agent's host has set aside, and brings them back. It works beside a running agent.

use biplane_database::EngineSettings;
use biplane_database::files::{self, FilesSettings, SetAside};
use biplane_kernel::controller::RouteTable;
use biplane_model::{GroupName, PlaneName, ServiceName};

use super::access;
use crate::config::{AgentSettings, StoreEngine};
use crate::limits::LEASE_REPEATED;

/// One store of files in `agent.toml`.
#[derive(Clone, Copy, Debug)]
pub struct FileStore<'a> {
    file: &'a AgentSettings,
    group: &'a GroupName,
    pub name: &'a ServiceName,
    settings: &'a FilesSettings,
}

/// The result of bringing one set back.
#[derive(Clone, Debug)]
pub struct Restored {
    /// The active plane, which now has the files.
    pub plane: PlaneName,
    /// The number of files that stay set aside, because that plane has others of their names.
    pub left: usize,
}

impl<'a> FileStore<'a> {
    pub fn all(file: &'a AgentSettings) -> Vec<Self> {
        let stores =
            file.stores.iter().flat_map(|(group, stores)| stores.iter().map(move |it| (group, it)));
        let of_files = stores.filter_map(|(group, store)| match &store.engine {
            StoreEngine::BuiltIn(EngineSettings::Files(settings)) => {
                Some(Self { file, group, name: &store.name, settings })
            }
            StoreEngine::BuiltIn(_) | StoreEngine::Hooks(_) => None,
        });
        of_files.collect()
    }

    pub fn set_aside(&self) -> std::io::Result<Vec<SetAside>> {
        files::set_aside(self.settings)
    }

    /// Moves a set's files to the active plane, and replaces none there.
    pub async fn restore(&self, set: &SetAside) -> Result<Restored, String> {
        let client =
            access::client(self.file, LEASE_REPEATED).map_err(|error| error.to_string())?;
        let table: RouteTable =
            client.get_json("/v1/routes").await.map_err(|error| error.to_string())?;
        let Self { group, name, .. } = *self;
        let active = table.leases.get(group).and_then(|entry| {
            let (plane, database) = entry.plane.as_ref().zip(entry.database.as_ref())?;
            let endpoints =
                database.others.get(name).map_or(&database.endpoints, |it| &it.endpoints);
            Some((plane, endpoints.get(plane)?))
        });
        let (plane, address) = active.ok_or_else(|| format!("no plane runs {group} now"))?;
        let left = files::restore(self.settings, set, address).await.map_err(|error| error.0)?;
        Ok(Restored { plane: plane.clone(), left })
    }
}
