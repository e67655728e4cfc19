//! Tries the addresses that a new configuration changes, before gateways send users there.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_kernel::domain::Endpoint;
use biplane_kernel::ledger::Cluster;
use futures_util::future::join_all;
use tokio::net::TcpStream;

/// Maximum number of changed addresses that `config diff` and `config apply` try. Further ones are
/// not tried.
const ADDRESSES_TRIED: usize = 64;
/// Timeout of a connection to a changed address.
const ADDRESS_TIMEOUT: Duration = Duration::from_secs(2);

/// An address that the new configuration replaces.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Replaced<'a> {
    was: &'a Endpoint,
    is: &'a Endpoint,
}

/// Returns a warning for each changed endpoint or upstream that accepts no TCP connection from this
/// host although the old one does. If neither does, this host may have no path to the plane.
pub(super) async fn warnings(old: &Cluster, new: &Cluster) -> Vec<String> {
    let tried = replaced(old, new).into_iter().take(ADDRESSES_TRIED);
    let tried = tried.map(async |(Replaced { was, is }, user)| {
        let error = connect(is).await.err()?;
        connect(was).await.ok()?;
        Some(format!("{user}: this host reaches {was}, but not the new address {is} ({error})"))
    });
    join_all(tried).await.into_iter().flatten().collect()
}

/// Returns the replaced addresses, each with the first route or service that uses it.
fn replaced<'a>(old: &'a Cluster, new: &'a Cluster) -> BTreeMap<Replaced<'a>, String> {
    let mut all = BTreeMap::new();
    let mut note = |was: Option<&'a Endpoint>, is: &'a Endpoint, user: &dyn Fn() -> String| {
        if let Some(was) = was.filter(|was| *was != is) {
            all.entry(Replaced { was, is }).or_insert_with(user);
        }
    };
    for (name, route) in &new.routes {
        for (plane, is) in &route.upstream {
            let was = old.routes.get(name).and_then(|it| it.upstream.get(plane));
            note(was, is, &|| format!("route {name} on {plane}"));
        }
    }
    for (name, service) in &new.services {
        for (check, settings) in &service.checks {
            let before = old.services.get(name).and_then(|it| it.checks.get(check));
            for (plane, target) in &settings.targets {
                let was = before.and_then(|it| it.targets.get(plane)).map(|it| &it.endpoint);
                note(was, &target.endpoint, &|| format!("service {name} on {plane}"));
            }
        }
    }
    all
}

async fn connect(endpoint: &Endpoint) -> std::io::Result<TcpStream> {
    let connecting = TcpStream::connect((endpoint.host.as_str(), endpoint.port));
    tokio::time::timeout(ADDRESS_TIMEOUT, connecting).await?
}
