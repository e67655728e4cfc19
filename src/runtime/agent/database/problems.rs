//! Finds where `agent.toml` and the cluster file disagree about a group's database.

use biplane_database::EngineSettings;
use biplane_kernel::lease::{LeaseEntry, Store};
use biplane_model::{EngineKind, GroupName, MaxLoss, ServiceName};

use crate::config::{AgentSettings, StoreEngine, StoreSettings};

/// Returns the disagreement about `group`, with advice, if there is one.
pub(in crate::agent) fn mismatch(
    settings: &AgentSettings,
    group: &GroupName,
    entry: &LeaseEntry,
) -> Option<String> {
    let own = settings.databases.get(group);
    let engine = own.map(|it| it.engine.as_ref().map_or(EngineKind::Hooks, EngineSettings::kind));
    let Some(cluster) = entry.database.as_deref() else {
        let name = &own?.name;
        return Some(format!(
            "agent.toml has a database in group {group}, but the cluster file has none: add [databases.{name}] to it, and `biplane config apply` it"
        ));
    };
    let (name, wanted, plane) = (&cluster.name, cluster.engine.as_str(), &settings.plane);
    let advice = match cluster.engine {
        EngineKind::Hooks => format!("write [groups.{group}] with the hooks `state` and `follow`"),
        _ => format!("write [databases.{name}] with engine = \"{wanted}\""),
    };
    let stores = settings.stores.get(group).map(Vec::as_slice).unwrap_or_default();
    let can_wait = match stores.first().map(|it| &it.engine) {
        Some(StoreEngine::Hooks(hooks)) => !hooks.synchronous.is_empty(),
        _ => settings.groups.get(group).is_some_and(|hooks| !hooks.synchronous.is_empty()),
    };
    let is_missing = |(name, store): &(&ServiceName, &Store)| {
        !stores.iter().any(|it| it.name == **name && it.engine.kind() == store.engine)
    };
    let cannot_wait = stores.iter().find(|it| {
        matches!(&it.engine, StoreEngine::Hooks(hooks) if hooks.synchronous.is_empty())
            && cluster.others.get(&it.name).is_some_and(|it| it.max_loss == MaxLoss::None)
    });
    if let Some(StoreSettings { name, .. }) = cannot_wait {
        return Some(format!(
            "{name} has max_loss = \"none\", which needs the hook `synchronous`: add it to [databases.{name}] in agent.toml, or allow some loss"
        ));
    }
    match engine {
        None => Some(format!(
            "the cluster file has the database {name} in group {group}, but agent.toml has none: {advice}"
        )),
        Some(engine) if engine != cluster.engine => Some(format!(
            "the engine of {name} is \"{wanted}\" in the cluster file, but \"{}\" in agent.toml: correct the cluster file, or {advice}",
            engine.as_str()
        )),
        Some(_) if !cluster.endpoints.contains_key(plane) => Some(format!(
            "{name} has no endpoint on the plane {plane}: correct `plane` in agent.toml"
        )),
        Some(EngineKind::Hooks) if cluster.max_loss == MaxLoss::None && !can_wait => Some(format!(
            "{name} has max_loss = \"none\", which needs the hook `synchronous`: add it to [groups.{group}] in agent.toml, or allow some loss"
        )),
        Some(_) if !stores.is_empty() && stores[0].name != *name => Some(format!(
            "the first store of group {group} is {name} in the cluster file, but {} in agent.toml: use the same names in both", stores[0].name
        )),
        Some(_) => cluster.others.iter().find(is_missing).map(|(name, store)| format!(
            "the cluster file has the store {name} in group {group}, but agent.toml does not: write [databases.{name}] with engine = \"{}\" and group = \"{group}\"", store.engine.as_str()
        )),
    }
}
