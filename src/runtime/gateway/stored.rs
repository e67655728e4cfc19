//! Stores a gateway's routes on disk, so that it can start while no controller responds.

use std::sync::Arc;

use biplane_gateway::{Gateway, RoutesFrom, StoredRoutes};
use biplane_kernel::controller::RouteTable;
use biplane_net::identity::Current;
use tokio::sync::watch;
use tokio::time::timeout;

use crate::limits::ROUTES_CONFIRMED_EVERY;

/// Returns the initial route table and its source. The table is empty if no usable routes are
/// stored.
pub(crate) fn initial_routes(stored: Option<&StoredRoutes>) -> (RouteTable, RoutesFrom) {
    let Some(stored) = stored else {
        tracing::warn!(
            "`data_dir` is missing in gateway.toml: this gateway does not keep its routes, so it cannot serve traffic after a restart until a controller answers"
        );
        return Default::default();
    };
    let file = stored.file();
    match stored.read() {
        Ok(Some((table, confirmed))) if !table.routes.is_empty() => {
            let source = RoutesFrom::Disk(confirmed);
            let routes = table.routes.len();
            let age = source.age().unwrap_or_default().as_secs();
            tracing::info!(
                routes,
                "begins with the routes of {}, which a controller confirmed {age} s ago, until one answers",
                file.display()
            );
            (table, source)
        }
        Ok(_) => Default::default(),
        Err(why) => {
            tracing::warn!(
                "{} is not used: {why}; the gateway gets its routes from a controller and replaces the file",
                file.display()
            );
            Default::default()
        }
    }
}

/// Writes the routes whenever they change, and records that a controller still confirms them. While
/// that fails, `unsaved` says why. Runs until the future is dropped.
pub(crate) async fn save_routes(
    gateway: Arc<Gateway>,
    table: watch::Receiver<Arc<RouteTable>>,
    stored: StoredRoutes,
    unsaved: Current<Option<String>>,
) {
    let mut changes = gateway.changes();
    let mut last = None;
    loop {
        changes.mark_unchanged();
        // Unconfirmed routes must not get a newer timestamp.
        if gateway.source() == RoutesFrom::Controller {
            let mut now = gateway.followed();
            let leases = table.borrow().leases.clone();
            let is_served = |group: &_| now.routes.values().any(|route| route.group == *group);
            let leases =
                leases.into_iter().filter(|(group, it)| !it.binds_gateways() && is_served(group));
            now.leases = leases.collect();
            let file = stored.clone();
            let change = (last.as_ref() != Some(&now)).then(|| now.clone());
            let write = move || change.map_or_else(|| file.confirm(), |now| file.write(now));
            match tokio::task::spawn_blocking(write).await {
                Ok(Ok(())) => {
                    last = Some(now);
                    unsaved.set(None);
                }
                Ok(Err(error)) => {
                    if unsaved.get().is_none() {
                        let file = stored.file();
                        tracing::warn!("the routes are not kept: {}: {error}", file.display());
                    }
                    unsaved.set(Some(format!(
                        "it cannot write routes.json: {error}. After a restart it would follow old routes \
                         until a controller answers: repair the disk of its `data_dir`"
                    )));
                    last = None;
                }
                Err(error) => {
                    tracing::error!(%error, "keeping the routes ended in a panic: this is a bug")
                }
            }
        }
        // The sender lives as long as the gateway.
        let _ = timeout(ROUTES_CONFIRMED_EVERY, changes.changed()).await;
    }
}
