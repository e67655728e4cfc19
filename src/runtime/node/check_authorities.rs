//! Watches when the authorities in the `ca` files of health checks expire.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use biplane_kernel::controller::View;
use biplane_kernel::ledger::Cluster;
use biplane_model::WatchedCertificate;
use biplane_net::identity::{Current, watch_bundle};
use tokio::sync::watch;

use crate::limits::CERTIFICATE_FILES_EVERY;

/// Reads the `ca` file of each health check, and returns the authorities that expire first.
pub fn watched(cluster: &Cluster) -> Vec<WatchedCertificate> {
    let of_services = cluster.services.iter().flat_map(|(name, service)| {
        let targets = service.checks.values().flat_map(|check| check.targets.values());
        targets.map(move |target| (target.kind.ca(), ("service", name.as_str())))
    });
    let of_drills = cluster.groups.iter().filter_map(|(name, group)| {
        Some((group.abort.as_ref()?.check.as_ref()?.kind.ca(), ("group", name.as_str())))
    });
    let of_routes = cluster.routes.iter().filter_map(|(name, route)| {
        Some((route.door_check.as_ref()?.kind.ca(), ("route", name.as_str())))
    });
    // Thousands of checks may share one file.
    let checks = of_services.chain(of_drills).chain(of_routes);
    let files: BTreeMap<_, _> = checks.filter(|(ca, _)| ca.starts_with('/')).collect();
    let read = files.into_iter().flat_map(|(ca, (kind, name))| {
        watch_bundle(&format!("a check for {kind} {name}"), Path::new(ca))
    });
    let mut all = read.collect();
    WatchedCertificate::keep_most_urgent(&mut all);
    all
}

/// Sets `found` to [`watched`] for the configuration in force, as that and the files change. Runs
/// until the future is dropped.
pub(crate) async fn keep_current(
    views: watch::Receiver<Option<Arc<View>>>,
    found: Current<Vec<WatchedCertificate>>,
) {
    loop {
        let cluster = views.borrow().as_ref().and_then(|view| view.cluster.clone());
        if let Some(cluster) = cluster {
            let read = tokio::task::spawn_blocking(move || watched(&cluster)).await;
            found.set(read.unwrap_or_default());
        }
        tokio::time::sleep(CERTIFICATE_FILES_EVERY).await;
    }
}
