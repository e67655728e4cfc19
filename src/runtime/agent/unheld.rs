//! Detects configured groups that an agent can never hold: the cluster has no such exclusive group,
//! or the agent's disk has newer epochs.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Mutex;
use std::time::Duration;

use biplane_kernel::controller::RouteTable;
use biplane_kernel::lease::Agent;
use biplane_model::{Epoch, GroupName, Moment};

use crate::config::AgentSettings;

use super::{database, locked};

/// The groups that the agent cannot hold, each with an explanation. Only the agent can report them,
/// because no controller hears of a group that does not exist.
#[derive(Debug, Default)]
pub(super) struct UnholdableGroups {
    missing: Mutex<BTreeMap<GroupName, String>>,
    /// The groups about whose database `agent.toml` and the cluster file disagree.
    mismatched: Mutex<BTreeMap<GroupName, String>>,
    /// For each group that is blocked by a newer epoch on disk: when that began, and the message
    /// once it has been logged.
    barred: Mutex<BTreeMap<GroupName, (Moment, Option<String>)>>,
}

/// Time before an agent reports that its stored epoch is newer than the controllers'. A lagging
/// controller also shows old epochs, but not for this long.
const NEWER_EPOCH_GRACE: Duration = Duration::from_secs(30);

impl UnholdableGroups {
    /// Compares the configured groups with the controllers' route table, and logs changes.
    pub(super) fn judge(&self, groups: &[GroupName], table: &RouteTable) {
        let unheld = groups.iter().filter(|group| !table.leases.contains_key(*group));
        let unheld: BTreeMap<_, _> =
            unheld.map(|group| (group.clone(), reason(group, table))).collect();
        let mut before = locked(&self.missing);
        for (group, why) in unheld.iter().filter(|(group, why)| before.get(*group) != Some(*why)) {
            tracing::error!(%group, "{why}");
        }
        for group in before.keys().filter(|group| !unheld.contains_key(*group)) {
            tracing::info!(%group, "the cluster has this exclusive group now");
        }
        *before = unheld;
    }

    /// Compares the configured databases with those in the route table, and logs changes.
    pub(super) fn judge_databases(&self, file: &AgentSettings, table: &RouteTable) {
        let mismatch = |group: &GroupName| {
            Some((group.clone(), database::mismatch(file, group, table.leases.get(group)?)?))
        };
        let found: BTreeMap<_, _> = file.groups.keys().filter_map(mismatch).collect();
        let mut before = locked(&self.mismatched);
        for (group, why) in found.iter().filter(|(group, why)| before.get(*group) != Some(*why)) {
            tracing::error!(%group, "{why}");
        }
        *before = found;
    }

    /// Returns why this agent cannot hold `group`, or `None` if it can.
    pub(super) fn why(&self, group: &GroupName) -> Option<String> {
        let missing = locked(&self.missing).get(group).cloned();
        let missing = missing.or_else(|| locked(&self.mismatched).get(group).cloned());
        missing.or_else(|| locked(&self.barred).get(group)?.1.clone())
    }

    /// Finds groups blocked by a newer epoch on disk, and logs each once it has been blocked for a
    /// while.
    pub(super) fn check_stored_epochs(&self, machine: &Agent, data_dir: &Path, now: Moment) {
        let mut known = locked(&self.barred);
        known.retain(|group, _| machine.barred(group).is_some());
        for group in machine.groups() {
            let Some(epochs) = machine.barred(group) else { continue };
            let (since, last_logged) = known.entry(group.clone()).or_insert((now, None));
            if last_logged.is_none() && now.since(*since) >= NEWER_EPOCH_GRACE {
                let why = barred(group, data_dir, epochs);
                tracing::error!(%group, "{why}");
                *last_logged = Some(why);
            }
        }
    }
}

fn reason(group: &GroupName, table: &RouteTable) -> String {
    if table.routes.values().any(|route| route.group == *group && !route.exclusive) {
        return format!(
            "group {group} is shared: it may run on both planes, so this agent never starts its service. Remove [groups.{group}] from agent.toml, or set kind = \"exclusive\" in the cluster file and `biplane config apply` it"
        );
    }
    format!(
        "the cluster has no exclusive group {group}, so this agent never starts its service. `biplane status` shows the groups: correct [groups.{group}] in agent.toml, or add the group to the cluster file with kind = \"exclusive\" and `biplane config apply` it"
    )
}

/// Returns the message for a group whose fenced epoch on disk is newer than the controllers' epoch.
fn barred(group: &GroupName, data_dir: &Path, (fenced, offered): (Epoch, Epoch)) -> String {
    format!(
        "{group}: this host has seen epoch {fenced}, but the controllers are at the older {offered}. The cluster is new or was restored. Make sure that {group} runs nowhere under the old cluster, then delete fenced.json in {} and restart this agent",
        data_dir.display()
    )
}

#[cfg(test)]
mod tests {
    use biplane_kernel::lease::AgentInput;
    use biplane_model::PlaneName;

    use super::*;

    #[test]
    fn missing_and_shared_groups_get_different_explanations() {
        let table = serde_json::json!({ "revision": 1, "routes": { "web": {
            "group": "shop", "plane": "east", "epoch": "1.1", "on_switch": "drain", "upstream": {},
        } } });
        let table: RouteTable = serde_json::from_value(table).unwrap();
        let [shop, db] = ["shop", "db"].map(|name| GroupName::new(name).unwrap());
        let unheld = UnholdableGroups::default();
        unheld.judge(&[shop.clone(), db.clone()], &table);
        assert!(unheld.why(&shop).unwrap().starts_with("group shop is shared"));
        assert!(unheld.why(&db).unwrap().starts_with("the cluster has no exclusive group db"));
        // Each call replaces the previous findings.
        unheld.judge(&[shop], &table);
        assert_eq!(unheld.why(&db), None);
    }

    #[test]
    fn newer_stored_epoch_is_reported_after_grace_until_resolved() {
        let named = "0123456789abcdef0123456789abcdef";
        let holder =
            serde_json::from_value(serde_json::json!({ "name": "agent", "run": named })).unwrap();
        let shop = GroupName::new("shop").unwrap();
        let east = PlaneName::new("east").unwrap();
        let epoch = |text: &str| text.parse::<Epoch>().unwrap();
        let now = Moment::from_micros(1_000_000);
        let second = Duration::from_secs(1);
        let fenced = [(shop.clone(), Some(epoch("1.7")))].into();
        let mut machine = Agent::new(&holder, &east, fenced, second, now);
        let mut shows = |epoch: &str| {
            let entry = serde_json::json!({
                "plane": "east", "epoch": epoch, "length_ms": 5000, "stop_ms": 1000, "renew_ms": 500,
            });
            let table = [(shop.clone(), serde_json::from_value(entry).unwrap())].into();
            machine.handle(now, AgentInput::Followed(table));
            machine.clone()
        };
        let unheld = UnholdableGroups::default();
        let dir = Path::new("/var/lib/agent");
        let old = shows("1.1");
        unheld.check_stored_epochs(&old, dir, now);
        unheld.check_stored_epochs(&old, dir, now + (NEWER_EPOCH_GRACE - second));
        assert_eq!(unheld.why(&shop), None, "a member that is behind shows the same");
        unheld.check_stored_epochs(&old, dir, now + NEWER_EPOCH_GRACE);
        let why = unheld.why(&shop).unwrap();
        assert!(
            why.contains("1.7") && why.contains("1.1") && why.contains("/var/lib/agent"),
            "{why}"
        );
        unheld.check_stored_epochs(&shows("1.8"), dir, now + NEWER_EPOCH_GRACE);
        assert_eq!(unheld.why(&shop), None);
    }
}
