//! Lets users turn to the other gateways while this one is withdrawn from DNS, and before it stops.

use std::collections::BTreeSet;
use std::convert::Infallible;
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
/// waits too, since another may be about to return from its own restart. Returns whether DNS has withdrawn it.
pub(super) async fn await_withdrawal(gateway: &Gateway, own: &BTreeSet<IpAddr>) -> bool {
    let mut changes = gateway.changes();
    let withdrawn = async {
        while own.is_subset(&gateway.addresses_in_dns()) && changes.changed().await.is_ok() {}
    };
    if timeout(WITHDRAWN_WITHIN, withdrawn).await.is_err() {
        tracing::warn!(
            "stops while DNS still gives it out: it is the last gateway, or the controllers have not answered"
        );
        return false;
    }
    tracing::info!(
        "is withdrawn from DNS, and serves for {} s more",
        WITHDRAWN_BEFORE_STOP.as_secs()
    );
    sleep(WITHDRAWN_BEFORE_STOP).await;
    true
}

/// Closes the ports and the database connections of a withdrawn gateway, if all gateways begin to hold their
/// users now. The applications' connections are then idle.
pub(super) async fn close_during_hold(gateway: &Gateway) {
    if gateway.followed().routes.values().all(|it| it.hold.is_none()) {
        return;
    }
    sleep(USERS_HELD_FOR_STOP - HOLD_MARGIN).await;
    gateway.close_listeners().await;
    cut_databases(gateway).await;
    // `stop_timeout` counts from the release of this gateway's own users.
    let _ = timeout(USERS_HELD_FOR_STOP, gateway.drained()).await;
}

/// Lets a process that another has taken over from use the hold for its successor's stop. It would
/// otherwise be stopped just afterwards, and cut transactions.
pub(super) async fn leave_databases_at_next_stop(gateway: &Gateway) -> Infallible {
    // Only the hold for a stop is announced in advance.
    let announced = || {
        let routes = gateway.followed().routes;
        routes.values().find_map(|it| it.hold.filter(|hold| hold.after_ms > 0))
    };
    let (mut changes, earlier) = (gateway.changes(), announced());
    while announced().is_none_or(|it| Some(it) == earlier) && changes.changed().await.is_ok() {}
    sleep(WITHDRAWN_BEFORE_STOP + USERS_HELD_FOR_STOP - HOLD_MARGIN).await;
    cut_databases(gateway).await;
    std::future::pending().await
}

async fn cut_databases(gateway: &Gateway) {
    let in_http_mode = gateway.http_routes();
    for (name, entry) in gateway.followed().routes {
        if entry.exclusive && !in_http_mode.contains(&name) {
            gateway.shut(&entry.group, &entry.plane).await;
        }
    }
}
