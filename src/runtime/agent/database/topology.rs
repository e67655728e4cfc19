//! Gives engines and hooks the servers' addresses from the cluster file. They log in there, so they get
//! only those that `secret_hosts` allows.

use biplane_database::{EngineError, Topology};
use biplane_model::{Concern, ConcernKind, EngineKind, MaxLoss};
use biplane_net::secret_hosts::UnlistedHost;

use super::{Database, other_plane};

/// The reason why a step gets no addresses.
#[derive(Debug, thiserror::Error)]
pub(super) enum NoTopology {
    #[error("the cluster file has no database in this group on this plane")]
    Missing,
    #[error("{0}: {advice} in agent.toml", advice = UnlistedHost::ADVICE)]
    Unlisted(#[from] UnlistedHost),
}

impl From<NoTopology> for EngineError {
    fn from(error: NoTopology) -> Self {
        Self(error.to_string())
    }
}

impl Database {
    fn topology_as_written(&self) -> Option<Topology> {
        let database = self.cluster()?;
        let own = database.endpoints.get(&self.plane)?.clone();
        let (_, other) = other_plane(&database.endpoints, &self.plane)?;
        Some(Topology {
            own,
            other: other.clone(),
            max_loss: database.max_loss,
            promotions: database.promotions.clone().unwrap_or_default(),
            commits_wait: database.max_loss == MaxLoss::None && database.catch_up.is_some(),
        })
    }

    pub(super) fn topology(&self) -> Result<Topology, NoTopology> {
        let topology = self.topology_as_written().ok_or(NoTopology::Missing)?;
        // Files go only to a host that has their key.
        if self.kind != EngineKind::Files {
            self.secret_hosts.check(&topology.own.endpoint())?;
            self.secret_hosts.check(&topology.other.endpoint())?;
        }
        Ok(topology)
    }

    /// Like `topology`, but an incomplete list keeps no primary down whose activation uses neither
    /// address. Patroni's does: it first makes the site a standby of the other one.
    pub(super) fn topology_for_activation(&self) -> Result<Topology, NoTopology> {
        match self.kind {
            EngineKind::Postgresql | EngineKind::Mysql | EngineKind::Files => {
                self.topology_as_written().ok_or(NoTopology::Missing)
            }
            EngineKind::Patroni | EngineKind::Hooks => self.topology(),
        }
    }

    /// Returns the concern about an endpoint that may not get the login, if there is one.
    pub(super) fn unlisted_endpoint(&self) -> Option<Concern> {
        let Err(NoTopology::Unlisted(why)) = self.topology() else { return None };
        let advice = format!("{} in agent.toml", UnlistedHost::ADVICE);
        Some(Concern::new(ConcernKind::Error, why.to_string(), advice))
    }

    /// Returns the variables that all hooks of a database get.
    pub(super) fn environment(&self) -> Vec<(&'static str, String)> {
        let Some(Topology { own, other, .. }) = self.topology_as_written() else {
            return Vec::new();
        };
        [("BIPLANE_OWN_ENDPOINT", own), ("BIPLANE_OTHER_ENDPOINT", other)]
            .into_iter()
            .filter(|(_, address)| self.secret_hosts.check(&address.endpoint()).is_ok())
            .map(|(name, address)| (name, address.to_string()))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;

    use super::*;
    use crate::agent::hooks::HookRunner;
    use crate::config::parse_agent;

    /// Returns the database of an agent on `east` that lists only 192.0.2.0/24.
    fn database(other: &str) -> Database {
        let dir = tempfile::tempdir().unwrap();
        let text = "name = 'a'\nplane = 'east'\ncontrollers = ['192.0.2.1:7400']\nca = 'ca'\n\
                    token = 't'\ndata_dir = 'd'\nsecret_hosts = ['192.0.2.0/24']\n\
                    [databases.orders]\nengine = 'postgresql'\ndata_dir = '/data'\n\
                    login = { user = 'biplane', password = { file = 'password' } }";
        let settings = Arc::new(parse_agent(&dir.path().join("agent.toml"), text).unwrap());
        let hooks = Arc::new(HookRunner::unrecorded(Arc::clone(&settings)));
        let group = settings.groups.keys().next().unwrap();
        let lease = Arc::new(crate::agent::guard::GuardedLease::new(&settings.data_dir, group));
        let database = Database::open(&settings, group, &hooks, lease, None).unwrap();
        let entry = json!({
            "epoch": "1.1", "length_ms": 4000, "stop_ms": 1000, "renew_ms": 500,
            "database": {
                "name": "orders", "engine": "postgresql", "agents": {}, "promise_ms": 0,
                "max_loss": MaxLoss::None,
                "endpoints": { "east": "192.0.2.50:5432", "west": other },
            },
        });
        database.follow_entry(Some(&serde_json::from_value(entry).unwrap()));
        database
    }

    #[test]
    fn unlisted_endpoint_reaches_no_login_or_hook_and_keeps_no_primary_down() {
        let listed = database("192.0.2.51:5432");
        assert!(listed.topology().is_ok() && listed.unlisted_endpoint().is_none());
        assert_eq!(listed.environment().len(), 2);

        let unlisted = database("198.51.100.50:5432");
        assert!(matches!(unlisted.topology(), Err(NoTopology::Unlisted(_))));
        assert_eq!(unlisted.unlisted_endpoint().unwrap().kind, ConcernKind::Error);
        assert_eq!(
            unlisted.environment(),
            [("BIPLANE_OWN_ENDPOINT", "192.0.2.50:5432".to_owned())]
        );
        assert!(unlisted.topology_for_activation().is_ok());
    }
}
