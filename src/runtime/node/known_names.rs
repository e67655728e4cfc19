//! Keeps the host names of webhooks and public endpoints resolved on every controller. Only the
//! leader uses them, but a new leader may take over while the name servers are down too.

use std::sync::Arc;

use biplane_kernel::controller::View;
use biplane_kernel::ledger::{Cluster, NotifyKind};
use biplane_model::{Endpoint, Url};
use biplane_net::names::Names;
use tokio::sync::watch;
use tokio::time::{MissedTickBehavior, interval};

use crate::limits::KNOWN_NAMES_EVERY;

/// Resolves the names periodically until the future is dropped.
pub(crate) async fn keep_resolved(names: Names, views: watch::Receiver<Option<Arc<View>>>) {
    let mut turn = interval(KNOWN_NAMES_EVERY);
    turn.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        turn.tick().await;
        let cluster = views.borrow().as_ref().and_then(|view| view.cluster.clone());
        for endpoint in cluster.iter().flat_map(|cluster| needed(cluster)) {
            names.prepare(&endpoint);
        }
    }
}

/// Returns the endpoints of webhooks and public endpoints.
fn needed(cluster: &Cluster) -> impl Iterator<Item = Endpoint> {
    let webhooks = cluster.notify.values().filter_map(|notify| match &notify.kind {
        NotifyKind::Webhook { url } => {
            let Url { host, port, .. } = Url::parse(url).ok()?;
            Some(Endpoint { host, port })
        }
        NotifyKind::Program {} => None,
    });
    let doors = cluster.routes.values().filter_map(|route| route.front_door.clone());
    webhooks.chain(doors)
}

#[cfg(test)]
mod tests {
    use biplane_config::parse_cluster;

    use super::*;

    #[test]
    fn webhook_and_public_endpoint_names_are_resolved_in_advance() {
        let text = include_str!("../../../config/cluster.toml").replace(
            "public_endpoint = \"203.0.113.80:443\"",
            "public_endpoint = \"www.shop.test:443\"",
        );
        let text = format!("{text}\n[notify.ops-hook]\nwebhook = \"https://hooks.test/x\"\n");
        let cluster = parse_cluster("cluster.toml", &text).expect("it is sound").cluster;
        let all: Vec<String> = needed(&cluster).map(|endpoint| endpoint.to_string()).collect();
        for due in ["www.shop.test:443", "hooks.test:443"] {
            assert!(all.iter().any(|found| found == due), "{due}: {all:?}");
        }
    }
}
