//! Warns about settings that are valid, but more often a mistake than intended.

use std::collections::BTreeSet;

use biplane_kernel::health::Check;
use biplane_kernel::ledger::{Cluster, Plane};
use biplane_model::{Endpoint, ProbeKind, nearest};

pub(super) fn warnings(cluster: &Cluster) -> Vec<String> {
    let mut warnings: Vec<_> =
        cluster.planes.iter().filter_map(|plane| misspelt_site(cluster, plane)).collect();
    let moved: BTreeSet<_> = cluster.groups.values().flat_map(|group| &group.services).collect();
    for (name, service) in &cluster.services {
        let common: Option<Vec<_>> = service.checks.values().map(common_endpoint).collect();
        if let Some([endpoint, ..]) = common.as_deref()
            && service.critical
            && moved.contains(name)
        {
            warnings.push(format!(
                "services.{name} is checked at {endpoint} for both planes, so both fail together and its group cannot \
                 fail over; give each plane its own endpoint, or list the service in `shared` of the group"
            ));
        }
        for (check, settings) in &service.checks {
            let what = wrong_protocol(settings);
            warnings.extend(what.map(|what| format!("services.{name}.checks.{check} {what}")));
        }
    }
    warnings
}

/// A plane may be at a site without observers. So only a name that resembles a site with observers
/// and without a plane is suspect, and not if a number tells them apart, as in `dc1` and `dc2`.
fn misspelt_site(cluster: &Cluster, Plane { name, site, .. }: &Plane) -> Option<String> {
    let sites = cluster.sites();
    let known = || sites.keys().map(|it| it.as_str());
    if known().any(|it| it == site.as_str()) {
        return None;
    }
    let digits = |name: &str| name.replace(|c: char| !c.is_ascii_digit(), "");
    let is_free = |it: &str| cluster.planes.iter().all(|plane| plane.site.as_str() != it);
    let alike = known().filter(|it| is_free(it) && digits(it) == digits(site.as_str()));
    let meant = nearest(site.as_str(), alike)?;
    Some(format!(
        "planes.{name}.site is `{site}`, where no controller or observer is: did you mean `{meant}`?"
    ))
}

/// Returns the endpoint of a check that sends the same probe there for both planes.
fn common_endpoint(check: &Check) -> Option<&Endpoint> {
    let mut targets = check.targets.values();
    let (one, other) = targets.next().zip(targets.next())?;
    (one == other).then_some(&one.endpoint)
}

fn wrong_protocol(check: &Check) -> Option<String> {
    check.targets.values().find_map(|target| {
        let ProbeKind::Http(http) = &target.kind else { return None };
        let at = &target.endpoint;
        match (http.tls, at.port) {
            (false, 443) => Some(format!(
                "sends plain HTTP to {at}, the port of HTTPS; write tls = true, or correct the port"
            )),
            (true, 80) => Some(format!(
                "uses TLS at {at}, the port of plain HTTP; remove `tls`, or correct the port"
            )),
            _ => None,
        }
    })
}
