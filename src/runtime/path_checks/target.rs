//! Implements `Carrier` for a driver's target. The driver checks the planes only if the target runs
//! on the same host.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_drivers::{Kind, KubernetesObject, TargetSettings};
use biplane_io::probe::{PathProber, local_addresses};
use biplane_kernel::controller::{CarrierKind, CarrierReport, PathCheck, RequiredTarget};
use biplane_kernel::driver::{State, Status};
use biplane_model::{Incarnation, PlaneName, ServiceName, SiteName, WatchedCertificate, whole_ms};
use biplane_net::identity::Current;
use biplane_net::names::Names;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::sync::watch;

use super::carrier::{Carrier, Checked, FollowedRoute};
use crate::driver::UNCONFIRMED;

/// What a target reports on the driver's files.
pub(crate) struct TargetFiles {
    /// The expiry of the target's `ca`, if it has one.
    pub(crate) authority: Option<Current<Vec<WatchedCertificate>>>,
    /// Why the driver rejects its changed `ca` or `token`, if this target reports that.
    pub(crate) rejected: Option<Current<Option<String>>>,
}

pub(crate) struct TargetCarrier {
    route: ServiceName,
    has_several_servers: bool,
    blank: CarrierReport,
    status: watch::Receiver<Status>,
    names: Names,
    prober: Arc<PathProber>,
    files: TargetFiles,
}

impl TargetCarrier {
    pub(crate) fn new(
        target: &TargetSettings,
        site: Option<SiteName>,
        incarnation: Incarnation,
        status: watch::Receiver<Status>,
        names: Names,
        files: TargetFiles,
    ) -> Self {
        let kind = if matches!(target.kind, Kind::File(_)) {
            CarrierKind::LocalTarget
        } else {
            CarrierKind::RemoteTarget
        };
        let mut blank = CarrierReport::new(target.gateway.clone(), incarnation, kind);
        blank.required = target.required.then(|| RequiredTarget {
            name: target.name.clone(),
            timeout_ms: whole_ms(target.timing.timeout),
        });
        blank.lacks_weights = !target.kind.has_weights();
        let planes = target.kind.addresses().into_iter().flat_map(|it| &it.planes);
        blank.hosts = planes.map(|(plane, it)| (plane.clone(), it.hosts())).collect();
        (blank.site, blank.host_addresses) = (site, local_addresses());
        blank.lasting_target = outlives_its_driver(&target.kind).then(|| target.name.clone());
        if kind == CarrierKind::LocalTarget {
            blank.addresses.clone_from(&blank.host_addresses);
        }
        let has_several_servers = matches!(&target.kind, Kind::Rfc2136(it) if it.servers.len() > 1);
        Self {
            route: target.route.clone(),
            has_several_servers,
            blank,
            status,
            names,
            prober: Arc::default(),
            files,
        }
    }
}

/// Returns whether a target would keep sending users somewhere after the loss of its driver's site.
/// A proxy on the driver's host or in its Kubernetes cluster would not.
const fn outlives_its_driver(kind: &Kind) -> bool {
    match kind {
        Kind::Rfc2136(_) | Kind::Route53(_) | Kind::External { .. } => true,
        Kind::Kubernetes(it) => matches!(it.object, KubernetesObject::DnsEndpoint(_)),
        Kind::File(_) => false,
    }
}

impl Carrier for TargetCarrier {
    fn routes(&self) -> BTreeMap<ServiceName, Option<FollowedRoute>> {
        let wanted = self.status.borrow().wanted.clone();
        let followed =
            wanted.map(|it| FollowedRoute { epoch: it.epoch, upstream: it.upstream.clone() });
        [(self.route.clone(), followed)].into()
    }

    fn check(
        &self,
        _: &ServiceName,
        plane: &PlaneName,
        check: PathCheck,
    ) -> Option<BoxFuture<'static, Checked>> {
        if self.blank.kind != CarrierKind::LocalTarget {
            return None;
        }
        let upstream = self.status.borrow().wanted.as_ref()?.upstream.get(plane)?.clone();
        let prober = Arc::clone(&self.prober);
        let names = self.names.clone();
        Some(Box::pin(async move { prober.check(&names, &upstream, &check).await }))
    }

    fn describe(&mut self) -> CarrierReport {
        let Status { state, confirmed, .. } = &*self.status.borrow();
        // Do not report `CutOff`: a report reaches a controller only when the driver is not cut
        // off.
        let fault = state.fault().filter(|_| *state != State::CutOff);
        let on_all = confirmed.filter(|_| !matches!(state, State::Partial(_)));
        let on_all_servers = self.has_several_servers.then(|| on_all.unwrap_or(UNCONFIRMED));
        let certificates = self.files.authority.as_ref().map(Current::get).unwrap_or_default();
        let rejected_files = self.files.rejected.as_ref().and_then(Current::get);
        CarrierReport { certificates, rejected_files, fault, on_all_servers, ..self.blank.clone() }
    }

    fn changed(&mut self) -> BoxFuture<'_, ()> {
        async {
            if self.status.changed().await.is_err() {
                std::future::pending().await
            }
        }
        .boxed()
    }
}
