//! Limits what gateways and drivers report to the groups of their token, and names that token in
//! their reports, because witnesses are counted by credential.
//!
//! Parts about other groups are dropped, not refused, because the rest of the report is still
//! needed. Reports are destructured completely, so that a new field does not compile until its scope
//! is decided.

use biplane_kernel::controller::{CarrierReport, GatewayReport, View};
use biplane_model::{GatewayName, Principal, ServiceName};

use super::problem::{Problem, ProblemKind};

/// Refuses a name under which another group's gateway reports. A report replaces the previous one
/// of that name, so it would sign that gateway off.
pub(super) fn check_name(
    principal: &Principal,
    view: &View,
    name: &GatewayName,
) -> Result<(), Problem> {
    let mut groups = view.gateways.get(name).into_iter().flat_map(|(groups, _)| groups.keys());
    let Some(other) = groups.find(|group| !principal.reaches(group)) else { return Ok(()) };
    Err(Problem::new(
        ProblemKind::Forbidden,
        format!(
            "the gateway `{name}` carries the group `{other}`, which the token of `{}` does not cover",
            principal.name
        ),
        format!(
            "give each gateway its own name. If the other one is gone, run `biplane gateway remove {name}`"
        ),
    ))
}

pub(super) fn limit_report(principal: &Principal, report: &mut GatewayReport) {
    let GatewayReport {
        groups,
        lost,
        traffic,
        users,
        served,
        drained,
        credential,
        gateway: _,
        incarnation: _,
        connections_failed: _,
    } = report;
    groups.retain(|group, _| principal.reaches(group));
    lost.retain(|group, _| principal.reaches(group));
    drained.retain(|group, _| principal.reaches(group));
    served.retain(|group, _| principal.reaches(group));
    traffic.retain(|group, _| principal.reaches(group));
    users.retain(|group, _| principal.reaches(group));
    *credential = (!users.is_empty() || !served.is_empty()).then(|| principal.name.clone());
}

pub(super) fn limit_paths(principal: &Principal, view: &View, report: &mut CarrierReport) {
    let CarrierReport {
        routes,
        http_routes,
        users,
        usual,
        mirrored,
        ports,
        under_cut,
        credential,
        // These concern the sender itself, or only the routes above.
        gateway: _,
        incarnation: _,
        sequence: _,
        kind: _,
        listeners: _,
        addresses: _,
        controllers: _,
        certificates: _,
        rejected_files: _,
        shortage: _,
        fault: _,
        on_all_servers: _,
        required: _,
        lacks_weights: _,
        hosts: _,
        site: _,
        host_addresses: _,
        lasting_target: _,
    } = report;
    *credential = Some(principal.name.clone());
    routes.retain(|route, _| covers_route(principal, view, route));
    ports.retain(|route, _| covers_route(principal, view, route));
    http_routes.retain(|route| covers_route(principal, view, route));
    users.retain(|group, _| principal.reaches(group));
    usual.retain(|group, _| principal.reaches(group));
    mirrored.retain(|group, _| principal.reaches(group));
    under_cut.iter_mut().for_each(|it| it.pages.retain(|group, _| principal.reaches(group)));
}

/// An unknown route belongs to no group. It passes, so that `biplane ready` can name the typo.
pub(super) fn covers_route(principal: &Principal, view: &View, route: &ServiceName) -> bool {
    let route = view.cluster.as_ref().and_then(|cluster| cluster.routes.get(route));
    route.is_none_or(|route| principal.reaches(&route.group))
}

/// Returns whether the token may relay the name table. A part of the table is of no use: with its
/// serials, the controller would serve the other groups' old routes as if they were current.
pub(super) fn covers_all_names(principal: &Principal, view: &View) -> bool {
    let Some(cluster) = &view.cluster else { return !principal.is_limited() };
    cluster.zones.values().flat_map(|zone| &zone.names).all(|name| principal.reaches(&name.group))
}
