//! Implements `Carrier`, the interface of the path checks, for a gateway: its routes, its checks
//! and its users' connection counts.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use biplane_gateway::Gateway;
use biplane_io::probe::local_addresses;
use biplane_kernel::controller::limits::{LISTENERS_REPORTED, ROUTES_CHECKED};
use biplane_kernel::controller::{
    CarrierChecks, CarrierKind, CarrierReport, GroupUsers, PathCheck, UserCounts,
};
use biplane_kernel::shift::Traffic;
use biplane_model::{Endpoint, Epoch, GroupName, PlaneName, ServiceName};
use biplane_net::identity::Current;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::sync::watch;
use tokio::time::Instant;

use super::carrier::{Carrier, Checked, FollowedRoute};
use crate::gateway::files::FilesInUse;
use crate::limits::{PATH_CHECK_EVERY, USERS_RECENT};

pub(crate) struct GatewayCarrier {
    gateway: Arc<Gateway>,
    files: Current<FilesInUse>,
    /// Why the routes on disk are not current, if they are not.
    unsaved: Current<Option<String>>,
    /// Why the gateway gets no certificate by ACME, if it does not.
    not_renewed: Current<Option<String>>,
    changes: watch::Receiver<u64>,
    activity: BTreeMap<GroupName, Activity>,
    /// The cached addresses of this host, and their expiry time.
    host_addresses: (Vec<IpAddr>, Instant),
}

/// A group's recent user traffic, which shows whether to expect more after a switchover.
struct Activity {
    epoch: Epoch,
    count: u64,
    last_user: Option<Instant>,
    busy: bool,
    /// The counts when the path to the active plane was last repaired. Earlier connections say
    /// nothing about its current state.
    before_repair: BTreeMap<PlaneName, UserCounts>,
}

impl Activity {
    fn users(&mut self, epoch: Epoch, traffic: Option<&Traffic>) -> GroupUsers {
        if epoch != self.epoch {
            (self.epoch, self.count) = (epoch, 0);
            self.before_repair.clear();
            self.busy = self.last_user.is_some_and(|at| at.elapsed() < USERS_RECENT);
        }
        let tallies = traffic.filter(|it| it.epoch == epoch).into_iter().flat_map(|it| &it.planes);
        let count = tallies.clone().map(|(_, tally)| tally.all()).sum();
        if std::mem::replace(&mut self.count, count) < count {
            self.last_user = Some(Instant::now());
        }
        let planes = tallies.map(|(plane, it)| {
            let before = self.before_repair.get(plane).copied().unwrap_or_default();
            let answered = it.answered.saturating_sub(before.answered);
            (
                plane.clone(),
                UserCounts { answered, failed: it.failed.saturating_sub(before.failed) },
            )
        });
        GroupUsers { epoch, busy: self.busy, planes: planes.collect() }
    }
}

impl GatewayCarrier {
    pub(crate) fn new(
        gateway: Arc<Gateway>,
        files: Current<FilesInUse>,
        unsaved: Current<Option<String>>,
        not_renewed: Current<Option<String>>,
    ) -> Self {
        Self {
            files,
            unsaved,
            not_renewed,
            changes: gateway.changes(),
            gateway,
            activity: BTreeMap::new(),
            host_addresses: (Vec::new(), Instant::now()),
        }
    }

    fn host_addresses(&mut self) -> Vec<IpAddr> {
        if Instant::now() >= self.host_addresses.1 {
            self.host_addresses = (local_addresses(), Instant::now() + PATH_CHECK_EVERY);
        }
        self.host_addresses.0.clone()
    }

    /// Returns the endpoints at which the gateway accepts users, the public ones first.
    fn listeners(&self, public: &[IpAddr], local: &[IpAddr]) -> Vec<Endpoint> {
        let (mut outside, mut inside) = (BTreeSet::new(), BTreeSet::new());
        for (address, _) in self.gateway.listening() {
            let own = [address.ip()];
            let at = |ip: &IpAddr| Endpoint { host: ip.to_string(), port: address.port() };
            inside.extend(if own[0].is_unspecified() { local } else { &own }.iter().map(at));
            outside.extend(public.iter().filter(|_| !own[0].is_loopback()).map(at));
        }
        outside.into_iter().chain(inside).take(LISTENERS_REPORTED).collect()
    }
}

impl Carrier for GatewayCarrier {
    fn routes(&self) -> BTreeMap<ServiceName, Option<FollowedRoute>> {
        let known = self.gateway.followed().routes.into_iter();
        let known = known.map(|(name, it)| {
            (name, Some(FollowedRoute { epoch: it.epoch, upstream: it.upstream }))
        });
        known.chain(self.gateway.unknown_routes().into_iter().map(|name| (name, None))).collect()
    }

    fn check(
        &self,
        route: &ServiceName,
        plane: &PlaneName,
        check: PathCheck,
    ) -> Option<BoxFuture<'static, Checked>> {
        self.gateway.check_path(route, plane, check)
    }

    fn repaired(&mut self, route: &ServiceName, plane: &PlaneName) {
        let followed = self.gateway.followed();
        let report = self.gateway.report();
        let Some(entry) = followed.routes.get(route).filter(|entry| entry.plane == *plane) else {
            return;
        };
        let Some((activity, traffic)) =
            self.activity.get_mut(&entry.group).zip(report.traffic.get(&entry.group))
        else {
            return;
        };
        if traffic.epoch == activity.epoch {
            let counts = traffic.planes.iter().map(|(plane, it)| {
                (plane.clone(), UserCounts { answered: it.answered, failed: it.failed })
            });
            activity.before_repair = counts.collect();
        }
    }

    fn learn(&self, checks: &CarrierChecks) {
        self.gateway.learn(checks);
    }

    fn describe(&mut self) -> CarrierReport {
        let report = self.gateway.report();
        self.activity.retain(|group, _| report.groups.contains_key(group));
        let mut users = BTreeMap::new();
        for (group, &epoch) in &report.groups {
            let idle = || Activity {
                epoch,
                count: 0,
                last_user: None,
                busy: false,
                before_repair: BTreeMap::new(),
            };
            let of_group = self
                .activity
                .entry(group.clone())
                .or_insert_with(idle)
                .users(epoch, report.traffic.get(group));
            if of_group.busy || !of_group.planes.is_empty() {
                users.insert(group.clone(), of_group);
            }
        }
        let FilesInUse { site, public_addresses, certificates, rejected } = self.files.get();
        let host_addresses = self.host_addresses();
        CarrierReport {
            users,
            usual: self.gateway.usual_routes(),
            http_routes: self.gateway.http_routes(),
            mirrored: self.gateway.mirror_reports(),
            under_cut: self.gateway.copies_under_cut(),
            certificates,
            fault: self.not_renewed.get(),
            shortage: self.gateway.shortage(),
            rejected_files: rejected.or_else(|| self.unsaved.get()),
            listeners: self.listeners(&public_addresses, &host_addresses),
            site,
            host_addresses,
            ports: self.gateway.ports().into_iter().take(ROUTES_CHECKED).collect(),
            ..CarrierReport::new(report.gateway, report.incarnation, CarrierKind::Gateway)
        }
    }

    fn changed(&mut self) -> BoxFuture<'_, ()> {
        // The sender lives as long as the gateway.
        self.changes.changed().map(drop).boxed()
    }
}
