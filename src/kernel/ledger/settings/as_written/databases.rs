//! Converts the databases back to the tables of the cluster file.

use std::collections::BTreeSet;

use biplane_model::{GroupName, MaxLoss};
use serde_json::{Value, json};

use super::values::{span, table};
use crate::health::Service;
use crate::lease::{Database, Store};
use crate::ledger::Cluster;

/// Returns the table `databases`.
pub(super) fn all(cluster: &Cluster) -> Value {
    let databases =
        cluster.groups.iter().filter_map(|(name, group)| Some((name, group.database.as_ref()?)));
    table(databases.flat_map(|(group, database)| {
        database.stores().map(move |(name, store)| (name.to_string(), one(&store, database, group)))
    }))
}

/// Returns the table `services`, without those that databases imply.
pub(super) fn other_services(cluster: &Cluster, words: impl Fn(&Service) -> Value) -> Value {
    let databases = cluster.groups.values().filter_map(|group| group.database.as_ref());
    let implied: BTreeSet<_> = databases.map(|database| &database.name).collect();
    let written = cluster.services.iter().filter(|(name, _)| !implied.contains(name));
    table(written.map(|(name, service)| (name.to_string(), words(service))))
}

fn one(store: &Store, Database { agents, .. }: &Database, group: &GroupName) -> Value {
    let Store { engine, endpoints, max_loss, rejoin, within } = store;
    let max_loss = match max_loss {
        MaxLoss::None => json!("none"),
        MaxLoss::AtMost(most) => span(*most),
    };
    json!({
        "engine": engine.as_str(),
        "group": group,
        "endpoints": endpoints,
        "agents": agents,
        "max_loss": max_loss,
        "rejoin": rejoin.as_str(),
        "within": span(*within),
    })
}
