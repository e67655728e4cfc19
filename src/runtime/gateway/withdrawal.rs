//! Lets users turn to the other gateways before this one stops.

use std::net::IpAddr;
use std::time::Duration;

use biplane_gateway::Gateway;
use biplane_kernel::ledger::limits::{USERS_HELD_FOR_STOP, WITHDRAWN_BEFORE_STOP};
use biplane_model::RouteEntry;
use tokio::time::{sleep, timeout};

/// The longest wait for the controllers to withdraw this gateway.
const WITHDRAWN_WITHIN: Duration = Duration::from_secs(4);
/// The part of the hold that is left when connections are cut. Gateways see it at slightly different times.
const HOLD_MARGIN: Duration = Duration::from_millis(400);

/// Returns whether DNS gives out one of these addresses, and would have another without it.
pub(super) fn can_be_withdrawn(gateway: &Gateway, own: &[IpAddr]) -> bool {
    gateway.followed().routes.values().any(|RouteEntry { gateways, .. }| {
        let has_other = |ip: &IpAddr| {
            gateways.iter().any(|it| it.is_ipv4() == ip.is_ipv4() && !own.contains(it))
        };
        own.iter().any(|ip| gateways.contains(ip) && has_other(ip))
    })
}

/// Serves on until resolvers have forgotten this gateway, which must have signed off.
pub(super) async fn await_withdrawal(gateway: &Gateway, own: &[IpAddr]) {
    let mut changes = gateway.changes();
    let withdrawn =
        async { while can_be_withdrawn(gateway, own) && changes.changed().await.is_ok() {} };
    if timeout(WITHDRAWN_WITHIN, withdrawn).await.is_err() {
        return tracing::warn!("stops although no controller has withdrawn it from DNS");
    }
    tracing::info!(
        "is withdrawn from DNS, and serves for {} s more",
        WITHDRAWN_BEFORE_STOP.as_secs()
    );
    sleep(WITHDRAWN_BEFORE_STOP).await;

    let routes = gateway.followed().routes;
    if routes.values().any(|it| it.hold.is_some()) {
        // All gateways hold their users now, so the applications' database connections become idle.
        sleep(USERS_HELD_FOR_STOP - HOLD_MARGIN).await;
        gateway.close_listeners().await;
        let in_http_mode = gateway.http_routes();
        for (_, entry) in
            routes.iter().filter(|(name, it)| it.exclusive && !in_http_mode.contains(*name))
        {
            gateway.shut(&entry.group, &entry.plane).await;
        }
        // `stop_timeout` counts from the release of this gateway's own users.
        let _ = timeout(USERS_HELD_FOR_STOP, gateway.drained()).await;
    }
}
