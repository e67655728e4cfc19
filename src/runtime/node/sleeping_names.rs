//! Tells the resolver which hosts belong to sleeping planes. A service that is scaled to zero may
//! have no name, and each of its checks would then go through the whole search list.

use std::collections::BTreeSet;
use std::sync::Arc;

use biplane_kernel::controller::View;
use biplane_kernel::ledger::Cluster;
use biplane_kernel::switchover::Sleep;
use biplane_model::{GroupName, PlaneName};
use biplane_net::names::Names;
use tokio::sync::watch;

use crate::limits::SLEEPING_NAMES_PAUSE;

/// Follows the views until the future is dropped.
pub(super) async fn follow(names: Names, mut views: watch::Receiver<Option<Arc<View>>>) {
    let mut applied = None;
    while views.changed().await.is_ok() {
        let Some(view) = views.borrow_and_update().clone() else { continue };
        let Some(cluster) = &view.cluster else { continue };
        if applied.replace(view.applied) != Some(view.applied) {
            names.set_sleeping(hosts(cluster, |group, plane| view.ledger.sleep(group, plane)));
            drop(view);
            tokio::time::sleep(SLEEPING_NAMES_PAUSE).await;
        }
    }
}

/// Returns the hosts that only the checks of sleeping planes use. A plane that is being woken does
/// not sleep.
fn hosts(
    cluster: &Cluster,
    sleep: impl Fn(&GroupName, &PlaneName) -> Option<Sleep>,
) -> BTreeSet<&str> {
    let mut asleep = BTreeSet::new();
    for (name, group) in cluster.groups.iter().filter(|(_, group)| group.hooks.wake.is_some()) {
        let planes = cluster.planes.iter().map(|plane| &plane.name);
        for plane in planes.filter(|plane| sleep(name, plane) == Some(Sleep::Asleep)) {
            asleep.extend(group.services.iter().map(|service| (service, plane)));
        }
    }
    if asleep.is_empty() {
        return BTreeSet::new();
    }
    let (mut sleeping, mut others) = (BTreeSet::new(), BTreeSet::new());
    for (name, service) in &cluster.services {
        for (plane, target) in service.checks.values().flat_map(|check| &check.targets) {
            let hosts = if asleep.contains(&(name, plane)) { &mut sleeping } else { &mut others };
            hosts.insert(target.endpoint.host.as_str());
        }
    }
    &sleeping - &others
}

#[cfg(test)]
mod tests {
    use biplane_config::parse_cluster;

    use super::*;

    #[test]
    fn host_sleeps_unless_its_plane_wakes_or_another_check_uses_it() {
        let text = r#"
            cluster = "test"
            planes = { east.site = "east", west.site = "west" }
            controllers.a = { id = 1, site = "east", peer = "192.0.2.1:1", api = "192.0.2.1:2", dns = "192.0.2.1:3" }
            services.web.endpoints = { east = "east.test:80", west = "west.test:80" }
            services.web.checks.port.kind = "tcp"
            services.api.endpoints = { east = "both.test:80", west = "both.test:81" }
            services.api.checks.port.kind = "tcp"
            groups.shop = { services = ["web", "api"], hooks.wake = ["/wake"] }
        "#;
        let cluster = parse_cluster("cluster.toml", text).unwrap().cluster;
        let with = |west| hosts(&cluster, |_, plane| (plane.as_str() == "west").then_some(west));
        assert_eq!(with(Sleep::Asleep), ["west.test"].into());
        assert!(with(Sleep::Waking).is_empty());
    }
}
