//! Lets users turn to the other gateways while this one is withdrawn from DNS, and before it stops.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use biplane_gateway::Gateway;
use biplane_io::probe::local_addresses;
use biplane_kernel::ledger::limits::{USERS_HELD_FOR_STOP, WITHDRAWN_BEFORE_STOP};
use tokio::time::{sleep, timeout};

/// The longest wait for the controllers to withdraw this gateway.
const WITHDRAWN_WITHIN: Duration = Duration::from_secs(4);
/// The part of the hold that is left when connections are cut. Gateways see it at slightly different times.
const HOLD_MARGIN: Duration = Duration::from_millis(400);

/// The addresses of this gateway that it has seen in DNS.
#[derive(Debug, Default)]
pub(super) struct Published(BTreeSet<IpAddr>);

impl Published {
    /// Makes the clients of a withdrawn gateway look for another.
    pub(super) fn watch(&mut self, gateway: &Gateway, public: &[IpAddr]) {
        let (own, all) = (own_in_dns(gateway, public), gateway.addresses_in_dns());
        if own.is_empty() && !all.is_empty() && !self.0.is_empty() {
            gateway.ask_clients_to_reconnect();
        } else {
            self.0 = own;
        }
    }
}

/// Returns the addresses of this gateway that DNS gives out. `public` are those that NAT translates.
pub(super) fn own_in_dns(gateway: &Gateway, public: &[IpAddr]) -> BTreeSet<IpAddr> {
    let mut addresses = gateway.addresses_in_dns();
    let mut own: Vec<_> = gateway.listening().iter().map(|(at, _)| at.ip()).collect();
    if !addresses.is_empty() && own.iter().any(IpAddr::is_unspecified) {
        own.extend(local_addresses());
    }
    addresses.retain(|it| own.contains(it) || public.contains(it));
    addresses
}

/// Serves on until resolvers have forgotten this gateway, which must have signed off. The last one
/// waits too, since another may be about to return from its own restart.
pub(super) async fn await_withdrawal(gateway: &Gateway, own: &BTreeSet<IpAddr>) {
    let mut changes = gateway.changes();
    let withdrawn = async {
        while own.is_subset(&gateway.addresses_in_dns()) && changes.changed().await.is_ok() {}
    };
    if timeout(WITHDRAWN_WITHIN, withdrawn).await.is_err() {
        return tracing::warn!(
            "stops while DNS still gives it out: it is the last gateway, or the controllers have not answered"
        );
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
