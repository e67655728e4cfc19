//! The newest path report of each gateway, driver and controller. Every controller keeps them,
//! because any of them may lead next.

use std::sync::Arc;

use biplane_model::{
    Collect as _, GatewayName, GroupName, MemberId, Moment, PlaneName, WatchedCertificate, legible,
    whole_ms,
};
use serde::{Deserialize, Serialize};

use super::received::{PathReports, Received};
use super::report::{CarrierReport, ControllerReport, PathResult};
use super::wiring::Wiring;
use crate::controller::peer::PeerMessage;
use crate::controller::users::records::UsersShown;
use crate::controller::{Context, Sink, limits};
use crate::drill::{self, CrossingReport};
use crate::ledger::{Cluster, Ledger};
use crate::served::limits::ROUTES_SHARED;

/// Receives path reports, and passes them on to the other controllers.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Paths {
    reports: Arc<PathReports>,
    #[serde(skip)]
    wiring: Arc<Wiring>,
}

impl Paths {
    pub(crate) const fn reports(&self) -> &Arc<PathReports> {
        &self.reports
    }

    pub(crate) fn size(&self) -> usize {
        self.reports.carriers.len()
    }

    /// Returns the wiring of the active configuration: each group's routes and DNS addresses.
    pub(crate) fn wiring(&self, ledger: &Ledger) -> Arc<Wiring> {
        let version = ledger.config_version();
        match ledger.config() {
            Some(config) if self.wiring.version != version => {
                Arc::new(Wiring::new(config, version))
            }
            _ => Arc::clone(&self.wiring),
        }
    }

    /// Caches the wiring for later calls. The cache is not part of a journal checkpoint.
    pub(crate) fn cache_wiring(&mut self, ledger: &Ledger) {
        if self.wiring.version != ledger.config_version() {
            self.wiring = self.wiring(ledger);
        }
    }

    /// Forgets groups and controllers that have left the configuration.
    pub(crate) fn configure(&mut self, cx: &Context) {
        let reports = Arc::make_mut(&mut self.reports);
        reports.served.retain(|group, _| cx.ledger.routes().contains_key(group));
        reports.users.retain(|group, _| cx.ledger.routes().contains_key(group));
        reports.controllers.retain(|id, _| cx.roster().get(*id).is_some());
        self.cache_wiring(&cx.ledger);
    }

    pub(crate) fn remove(&mut self, name: &GatewayName) {
        Arc::make_mut(&mut self.reports).carriers.remove(name);
    }

    /// Stores the report of a gateway or driver and returns its sanitised form. Returns `None` if
    /// it is not stored, for example because it is outdated or the table is full.
    pub(crate) fn on_carrier(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        report: CarrierReport,
    ) -> Option<Arc<CarrierReport>> {
        let config = cx.ledger.config()?;
        let known = self.reports.carriers.get(&report.gateway).cloned();
        if known.as_ref().is_some_and(|known| is_outdated(&report, known, cx.now)) {
            return None;
        }
        let reports = Arc::make_mut(&mut self.reports);
        if known.is_none() && reports.carriers.len() >= limits::GATEWAYS {
            reports
                .carriers
                .retain(|_, it| it.current(cx.now).is_some() || it.report.required.is_some());
            if reports.carriers.len() >= limits::GATEWAYS {
                return None;
            }
        }
        let mut report = bounded(report, config);
        if let Some(known) = known.as_ref().filter(|_| report.usual.is_empty()) {
            // A gateway that has restarted gets back what it had learned.
            let held_ms = whole_ms(cx.now.since(known.at));
            report.usual.clone_from(&known.report.usual);
            let routes = report.usual.values_mut().flatten();
            routes.for_each(|route| route.age_ms = route.age_ms.saturating_add(held_ms));
        }
        let report = Arc::new(report);
        if let Some(known) = &known {
            note_served(cx, &self.wiring, reports, &known.report, &report);
        }
        let is_news = |it: &CarrierReport| {
            (&it.routes, &it.fault, &it.site, &it.listeners)
                != (&report.routes, &report.fault, &report.site, &report.listeners)
        };
        if known.is_none_or(|it| is_news(&it.report)) {
            out.view_changed();
        }
        let received = Received { report: Arc::clone(&report), at: cx.now };
        reports.carriers.insert(report.gateway.clone(), received);
        Some(report)
    }

    /// Stores an agent's report, cut to the limits.
    pub(crate) fn on_agent(&mut self, cx: &Context, out: &mut Sink, mut report: CrossingReport) {
        let agents = &mut Arc::make_mut(&mut self.reports).agents;
        agents.retain(|_, it| it.current(cx.now).is_some());
        let known = agents.get(&report.agent);
        if known.is_none() && agents.len() >= limits::GATEWAYS {
            return;
        }
        report.addresses.truncate(limits::LISTENERS_REPORTED);
        report.crossings.truncate(drill::limits::CROSSINGS_REPORTED);
        report.fault.iter_mut().for_each(|fault| shorten_to(fault, limits::TARGET_FAULT_CHARS));
        let is_news = |it: &CrossingReport| {
            it.fault != report.fault
                || it.conntrack_percent != report.conntrack_percent
                || it.crossings.len() != report.crossings.len()
        };
        if known.is_none_or(|it| is_news(&it.report)) {
            out.view_changed();
        }
        agents.insert(report.agent.clone(), Received { report: Arc::new(report), at: cx.now });
    }

    /// Stores what the users of some groups get. New rates wait for the next regular snapshot.
    pub(crate) fn show_users(&mut self, out: &mut Sink, users: Vec<(GroupName, UsersShown)>) {
        for (group, shown) in users {
            let has_pages = shown.to_confirm.is_some();
            let before = Arc::make_mut(&mut self.reports).users.insert(group, shown);
            if before.is_none_or(|it| it.to_confirm.is_some() != has_pages) {
                out.view_changed();
            }
        }
    }

    /// Stores the report of this controller or another one.
    pub(crate) fn on_controller(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        from: MemberId,
        report: Arc<ControllerReport>,
    ) {
        let known = self.reports.controllers.get(&from);
        // This controller's own report arrives regularly. Publish a snapshot of the state (`View`)
        // each time, even if nothing has changed, so that the reports that the API reads from it do
        // not expire.
        if from == cx.me || known.is_none_or(|known| known.report != report) {
            out.view_changed();
        }
        let received = Received { report, at: cx.now };
        Arc::make_mut(&mut self.reports).controllers.insert(from, received);
    }
}

/// Sends a report to the other controllers. It travels as JSON, so that later versions can add
/// fields.
pub(in super::super) fn pass_on(
    cx: &Context,
    out: &mut Sink,
    report: &impl Serialize,
    message: fn(Vec<u8>) -> PeerMessage,
) {
    let bytes = serde_json::to_vec(report).expect("reports hold only text keys: all JSON");
    out.broadcast(cx, &message(bytes));
}

pub(in super::super) fn pass_on_crossings(cx: &Context, out: &mut Sink, report: &CrossingReport) {
    let json = serde_json::to_vec(report).expect("reports hold only text keys: all JSON");
    out.broadcast(cx, &PeerMessage::Crossings(json));
}

/// Returns whether `known` supersedes `report`. Reports arrive directly and through other
/// controllers, in any order. An incarnation comes from a wall clock, which may have stepped back,
/// so a newer one wins only while its sender still reports.
fn is_outdated(report: &CarrierReport, known: &Received<CarrierReport>, now: Moment) -> bool {
    if report.incarnation == known.report.incarnation {
        return report.sequence <= known.report.sequence;
    }
    report.incarnation < known.report.incarnation && known.current(now).is_some()
}

/// Sanitises a report from outside the cluster: cuts it to the limits, and to the planes and groups
/// that exist.
fn bounded(mut report: CarrierReport, config: &Cluster) -> CarrierReport {
    let is_plane = |plane: &PlaneName| config.plane_index(plane).is_some();
    report.routes = report.routes.into_iter().take(limits::ROUTES_CHECKED).collect_map();
    for route in report.routes.values_mut() {
        route.planes.retain(|plane, _| is_plane(plane));
        for checked in route.planes.values_mut() {
            if let PathResult::Failed(why)
            | PathResult::Unreachable(why)
            | PathResult::Skipped(why) = &mut checked.result
            {
                shorten(why);
            }
        }
    }
    report.users.retain(|group, _| config.groups.contains_key(group));
    report.users.values_mut().for_each(|users| users.planes.retain(|plane, _| is_plane(plane)));
    let mut room = ROUTES_SHARED;
    report.usual.retain(|group, routes| {
        routes.truncate(if config.groups.contains_key(group) { room } else { 0 });
        room -= routes.len();
        !routes.is_empty()
    });
    report.http_routes.retain(|route| config.routes.contains_key(route));
    report.mirrored.retain(|group, _| config.groups.contains_key(group));
    for mirrored in report.mirrored.values_mut() {
        mirrored.totals.planes.retain(|plane, _| is_plane(plane));
        let paths = std::mem::take(&mut mirrored.paths).into_iter();
        let paths = paths.take(limits::MIRROR_PATHS_REPORTED).map(|(mut path, seen)| {
            shorten(&mut path);
            (path, seen)
        });
        mirrored.paths = paths.collect_map();
    }
    if let Some(copies) = &mut report.under_cut {
        let mut room = drill::limits::PAGES_JUDGED;
        copies.pages.retain(|group, _| config.groups.contains_key(group));
        for pages in copies.pages.values_mut() {
            let kept = std::mem::take(pages).into_iter().take(room);
            pages.extend(kept.map(|(mut path, counts)| {
                shorten(&mut path);
                (path, counts)
            }));
            room -= pages.len();
        }
    }
    WatchedCertificate::keep_most_urgent(&mut report.certificates);
    for WatchedCertificate { used_by, file, expiry } in &mut report.certificates {
        [used_by, file].into_iter().chain(&mut expiry.authority).for_each(shorten);
    }
    report.required.iter_mut().for_each(|required| shorten(&mut required.name));
    report.rejected_files.iter_mut().chain(&mut report.shortage).for_each(shorten);
    report.listeners.truncate(limits::LISTENERS_REPORTED);
    report.addresses.truncate(limits::LISTENERS_REPORTED);
    report.host_addresses.truncate(limits::LISTENERS_REPORTED);
    report.ports.retain(|route, ports| {
        report.routes.contains_key(route) && ports.len() <= limits::LISTENERS_REPORTED
    });
    report.lasting_target.iter_mut().for_each(shorten);
    report.hosts.retain(|plane, _| is_plane(plane));
    for hosts in report.hosts.values_mut() {
        hosts.truncate(limits::ADDRESSES_CHECKED);
        hosts.iter_mut().for_each(shorten);
    }
    report
        .controllers
        .retain(|name| config.members.values().any(|controller| controller.name == *name));
    report.fault.iter_mut().for_each(|fault| shorten_to(fault, limits::TARGET_FAULT_CHARS));
    report
}

fn shorten(text: &mut String) {
    shorten_to(text, limits::PATH_FAULT_CHARS);
}

fn shorten_to(text: &mut String, most: usize) {
    text.retain(|c| !c.is_control());
    *text = legible::shortened(text, most);
}

/// Records the planes that have served users between two reports of one gateway.
fn note_served(
    cx: &Context,
    wiring: &Wiring,
    reports: &mut PathReports,
    before: &CarrierReport,
    now: &CarrierReport,
) {
    let Some(config) = cx.ledger.config() else { return };
    for (group, users) in &now.users {
        let earlier = before.users.get(group);
        let earlier =
            earlier.filter(|it| it.epoch == users.epoch && before.incarnation == now.incarnation);
        for (plane, counts) in &users.planes {
            let known = earlier.and_then(|it| it.planes.get(plane)).map_or(0, |it| it.answered);
            if counts.answered.saturating_sub(known) > own_requests(config, wiring, group) {
                reports
                    .served
                    .entry(group.clone())
                    .or_default()
                    .insert(plane.clone(), cx.wall_now());
            }
        }
    }
}

/// Returns how many requests at a gateway may be the controllers' own checks of a public endpoint
/// rather than users.
pub(super) fn own_requests(config: &Cluster, wiring: &Wiring, group: &GroupName) -> u64 {
    let routes = wiring.group(group).into_iter().flat_map(|it| &it.routes);
    let checked =
        routes.filter(|name| config.routes.get(*name).is_some_and(|it| it.front_door.is_some()));
    limits::OWN_REQUESTS * checked.count() as u64
}
