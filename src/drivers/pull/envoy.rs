//! Envoy's endpoint discovery (EDS) over REST: a `DiscoveryRequest` and a `DiscoveryResponse` in
//! JSON.
//!
//! Envoy accepts any version, and repeats the last accepted one in each request. The version
//! therefore contains the group and the epoch of each route, and a controller with an older version
//! refuses the request.

use std::collections::BTreeSet;
use std::fmt;
use std::net::SocketAddr;

use biplane_kernel::ledger::GatewayRoute;
use biplane_model::Epoch;
use biplane_net::names::Names;
use futures_util::future::try_join_all;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::http::Refusal;
use super::limits::{MAX_RESOURCES, RESOLVE_WAIT};
use super::table::{Placement, Table};

const ASSIGNMENT: &str = "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment";

/// The relevant fields of a `DiscoveryRequest`. Protobuf's JSON mapping allows both snake case and
/// camel case.
#[derive(Debug, Deserialize)]
pub(super) struct Request {
    #[serde(default, alias = "versionInfo")]
    version_info: String,
    #[serde(default, alias = "resourceNames")]
    resource_names: BTreeSet<String>,
}

impl Request {
    pub(super) fn parse(body: &[u8]) -> Result<Self, Refusal> {
        let request: Self = serde_json::from_slice(body).map_err(|error| {
            Refusal::malformed(format!("the body is not a DiscoveryRequest in JSON: {error}"))
        })?;
        if !(1..=MAX_RESOURCES).contains(&request.resource_names.len()) {
            let why = format!("resource_names must name 1 to {MAX_RESOURCES} routes");
            return Err(Refusal::malformed(why));
        }
        Ok(request)
    }

    /// Returns the version of `route` that Envoy has.
    fn version_of<'a>(&'a self, route: &'a str) -> Option<Version<'a>> {
        let entry = |separator: char| {
            let mut entries = self.version_info.split(',');
            entries.find_map(|entry| entry.strip_prefix(route)?.strip_prefix(separator))
        };
        let (epoch, config) = entry(':')?.split_once(':')?;
        let (epoch, config) = (epoch.parse().ok()?, config.parse().ok()?);
        Some(Version { route, group: entry('='), epoch, config })
    }
}

/// The version of one route: `ROUTE:EPOCH:CONFIGURATION,ROUTE=GROUP`. The group is a separate entry
/// so that controllers of earlier releases, which skip it, can still read the epoch.
#[derive(Clone, Copy, Debug)]
struct Version<'a> {
    route: &'a str,
    /// `None` in a version from a controller of an earlier release.
    group: Option<&'a str>,
    epoch: Epoch,
    config: u64,
}

impl Version<'_> {
    fn is_newer_than(self, other: Self) -> bool {
        if self.group.zip(other.group).is_some_and(|(own, others)| own != others) {
            // The route was moved to another group, and epochs of different groups cannot be
            // compared. The generation comes first, because a restore can lower the number of the
            // configuration.
            return (self.epoch.generation, self.config) > (other.epoch.generation, other.config);
        }
        (self.epoch, self.config) > (other.epoch, other.config)
    }
}

impl fmt::Display for Version<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { route, group, epoch, config } = self;
        write!(f, "{route}:{epoch}:{config}")?;
        group.map_or(Ok(()), |group| write!(f, ",{route}={group}"))
    }
}

/// Builds the `DiscoveryResponse`, with at least one endpoint for each requested route.
pub(super) async fn answer(
    table: &Table,
    request: &Request,
    names: &Names,
) -> Result<Value, Refusal> {
    let deadline = Instant::now() + RESOLVE_WAIT;
    let mut versions = Vec::new();
    let mut assignments = Vec::new();
    for name in &request.resource_names {
        let (route, group) = table.route(name).map_err(Refusal::unknown)?;
        let epoch = group.route.epoch;
        let config = table.config;
        let version = Version { route: name, group: Some(route.group.as_str()), epoch, config };
        if request.version_of(name).is_some_and(|known| known.is_newer_than(version)) {
            return Err(Refusal::withheld(format!(
                "Envoy has a newer version of {name} than {epoch}:{config}: ask another controller"
            )));
        }
        versions.push(version.to_string());
        assignments.push(assignment(name, route, group, names, deadline));
    }
    let resources = try_join_all(assignments).await?;
    Ok(
        json!({ "version_info": versions.join(","), "type_url": ASSIGNMENT, "resources": resources }),
    )
}

/// Builds a `ClusterLoadAssignment` with one locality for each plane that gets users. Envoy does
/// not accept a weight of 0.
async fn assignment(
    name: &str,
    route: &GatewayRoute,
    group: &Placement,
    names: &Names,
    deadline: Instant,
) -> Result<Value, Refusal> {
    let mut planes = Vec::new();
    for plane in route.upstream.keys().filter(|plane| group.share(plane) > 0) {
        // EDS carries IP addresses only.
        let mut addresses = Vec::new();
        let mut unresolved = None;
        for upstream in route.servers(plane) {
            match names.addresses(upstream, deadline).await {
                Ok(found) => addresses.extend(found),
                Err(fault) => unresolved = Some((upstream, fault)),
            }
        }
        if let Some((upstream, fault)) = unresolved.filter(|_| addresses.is_empty()) {
            let why = format!("the upstream {upstream} of {name} has no address: {fault}");
            return Err(Refusal::withheld(why));
        }
        planes.push((plane, usize::from(group.share(plane)), addresses));
    }
    if planes.is_empty() {
        return Err(Refusal::withheld(format!("{name} has no upstream on {}", group.route.plane)));
    }
    // Envoy uses locality weights only if configured to. Scale the endpoint weights so that they
    // yield the same shares.
    let scale: usize = planes.iter().map(|(_, _, addresses)| addresses.len()).product();
    let locality = |(plane, share, addresses): &(_, usize, Vec<SocketAddr>)| {
        let endpoint = |address: &SocketAddr| {
            json!({
                "endpoint": { "address": {
                    "socket_address": { "address": address.ip(), "port_value": address.port() },
                } },
                "load_balancing_weight": share * scale / addresses.len(),
            })
        };
        let endpoints: Vec<Value> = addresses.iter().map(endpoint).collect();
        json!({ "locality": { "region": plane }, "load_balancing_weight": share, "lb_endpoints": endpoints })
    };
    let localities: Vec<Value> = planes.iter().map(locality).collect();
    Ok(json!({ "@type": ASSIGNMENT, "cluster_name": name, "endpoints": localities }))
}
