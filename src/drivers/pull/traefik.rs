//! Traefik's HTTP provider: serves each route as a weighted HTTP service, a weighted TCP service,
//! and a middleware that adds its epoch.

use std::collections::BTreeSet;

use biplane_kernel::ledger::GatewayRoute;
use biplane_model::{Endpoint, PlaneName, ServiceName};
use serde_json::{Map, Value, json};

use super::http::Refusal;
use super::server::{STALE, ServedRoutes};
use super::table::Placement;

/// The query parameters of the provider URL.
#[derive(Debug, Default)]
pub(super) struct Options {
    /// The routes to serve. Empty means all.
    routes: BTreeSet<String>,
    /// Routes whose upstreams use HTTPS on a port other than 443.
    https: BTreeSet<String>,
    /// The `serversTransport` of the HTTP services.
    transport: Option<String>,
    /// Whether to serve routes that may be outdated instead of refusing.
    stale: bool,
}

impl Options {
    pub(super) fn parse(query: &str) -> Result<Self, Refusal> {
        let mut options = Self::default();
        // Names need no percent-encoding, but some tools encode these two separators.
        let query = query.replace("%2C", ",").replace("%2c", ",").replace("%40", "@");
        for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
            let names =
                |list: &str| list.split(',').map(str::to_ascii_lowercase).collect::<Vec<_>>();
            match parameter.split_once('=') {
                Some(("routes", list)) => options.routes.extend(names(list)),
                Some(("https", list)) => options.https.extend(names(list)),
                Some(("transport", name)) if (1..=TRANSPORT_MAX).contains(&name.len()) => {
                    options.transport = Some(name.to_owned());
                }
                Some(("stale", word @ ("true" | "false"))) => options.stale = word == "true",
                _ => {
                    return Err(Refusal::malformed(format!(
                        "{parameter:?} is not valid: use routes=NAME,…, https=NAME,…, transport=NAME or stale=true"
                    )));
                }
            }
        }
        Ok(options)
    }
}

/// Maximum length of the name of a Traefik `serversTransport`, in bytes.
const TRANSPORT_MAX: usize = 128;

/// Builds Traefik's dynamic configuration. An empty one is refused, because Traefik would drop its
/// services.
pub(super) fn answer(known: &ServedRoutes, options: &Options) -> Result<Value, Refusal> {
    // Traefik does not send its current version, so an old route could replace a newer one.
    if known.stale.is_some() && !options.stale {
        return Err(Refusal::withheld(STALE));
    }
    let table = &known.table;
    for name in options.routes.iter().chain(&options.https) {
        table.route(name).map_err(Refusal::unknown)?;
    }
    let wanted = |name: &&str| options.routes.is_empty() || options.routes.contains(*name);
    let mut http = Map::new();
    let mut tcp = Map::new();
    let mut middlewares = Map::new();
    for name in table.routes.keys().map(ServiceName::as_str).filter(wanted) {
        let (route, group) = table.route(name).map_err(Refusal::withheld)?;
        add_services(&mut tcp, name, route, group, |plane| {
            let server = |to: &Endpoint| json!({ "address": to.to_string() });
            json!({ "servers": route.servers(plane).map(server).collect::<Value>() })
        });
        add_services(&mut http, name, route, group, |plane| {
            let server = |to: &Endpoint| {
                let scheme =
                    if to.port == 443 || options.https.contains(name) { "https" } else { "http" };
                json!({ "url": format!("{scheme}://{to}") })
            };
            let mut balancer =
                json!({ "servers": route.servers(plane).map(server).collect::<Value>() });
            if let Some(transport) = &options.transport {
                balancer["serversTransport"] = transport.as_str().into();
            }
            balancer
        });
        let headers = json!({ "customRequestHeaders": { "Biplane-Epoch": group.route.epoch } });
        middlewares.insert(format!("{name}_epoch"), json!({ "headers": headers }));
    }
    if http.is_empty() {
        let why = "the cluster has no routes: add one under [routes] in the cluster file";
        return Err(Refusal::unknown(why.to_owned()));
    }
    Ok(
        json!({ "http": { "services": http, "middlewares": middlewares }, "tcp": { "services": tcp } }),
    )
}

/// Adds a service `ROUTE_PLANE` for each plane, and a weighted service `ROUTE` over the planes that
/// get users. Route names contain no `_`, so the names cannot collide.
fn add_services(
    services: &mut Map<String, Value>,
    name: &str,
    route: &GatewayRoute,
    group: &Placement,
    balancer: impl Fn(&PlaneName) -> Value,
) {
    let mut weighted = Vec::new();
    for plane in route.upstream.keys() {
        let service = format!("{name}_{plane}");
        let weight = group.share(plane);
        if weight > 0 {
            weighted.push(json!({ "name": service, "weight": weight }));
        }
        services.insert(service, json!({ "loadBalancer": balancer(plane) }));
    }
    services.insert(name.to_owned(), json!({ "weighted": { "services": weighted } }));
}
