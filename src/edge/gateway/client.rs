//! Whose connection it is.

use std::sync::{Mutex, PoisonError};

use tokio::net::TcpStream;
use tokio::time::Instant;

use super::limits;
use super::proxy::{self, Ends, ProxyFault};
use super::route::CarriedRoute;
use super::settings::Listen;
use crate::kernel::ledger::ProxyProtocol;

/// A client, as planes are told of it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Client {
    /// Unknown where the system does not tell.
    pub(super) ends: Option<Ends>,
    /// What its listener says of telling; else the route does.
    pub(super) proxy_protocol: Option<ProxyProtocol>,
}

/// This connection is not carried.
#[derive(Debug)]
pub(super) struct Refused;

/// When a refusal was logged last, by route there is one.
#[derive(Debug, Default)]
pub(super) struct Told(Mutex<Option<Instant>>);

impl Told {
    /// Whether it is time to say it again.
    fn again(&self) -> bool {
        let mut told = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let again = told.is_none_or(|at| at.elapsed() >= limits::REFUSED_AGAIN);
        if again {
            *told = Some(Instant::now());
        }
        again
    }
}

/// The ends of a client's connection: as the proxy before this listener tells, or else as the socket does.
pub(super) async fn ends(
    stream: &mut TcpStream,
    route: &CarriedRoute,
    listen: &Listen,
) -> Result<Option<Ends>, Refused> {
    let own = Ends::of(stream).ok();
    if listen.proxies.is_empty() {
        return Ok(own);
    }
    // Whoever only looks whether the port is open may have gone.
    let Some(own) = own else {
        route.refused("no-header");
        return Err(Refused);
    };
    let refuse = |result, why: &dyn std::fmt::Display| {
        route.refused(result);
        if route.told.again() {
            let (route, at) = (&route.name, listen.address);
            let from = own.source.ip();
            tracing::warn!(%route, %at, %from, "refused a connection: {why}");
        }
        Refused
    };
    if !listen.proxies.iter().any(|proxy| proxy.contains(own.source.ip())) {
        let why = "its sender is not in `proxies` of this listener in gateway.toml";
        return Err(refuse("sender", &why));
    }
    match proxy::read(stream, limits::PROXY_HEADER).await {
        Ok(told) => Ok(told.or(Some(own))),
        // Whoever looks whether the port is open says nothing.
        Err(ProxyFault::Ended(_)) => {
            route.refused("no-header");
            Err(Refused)
        }
        Err(why) => Err(refuse("no-header", &why)),
    }
}
