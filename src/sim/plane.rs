//! The two simulated planes, as health checks see them. Each service on each plane is up or fails
//! in one of several ways, and each observer's link to each plane can be cut separately.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::health::Service;
use biplane_kernel::ledger::Cluster;
use biplane_model::{
    Endpoint, GroupName, ProbeFault, ProbeKind, ProbeOrder, ProbeTarget, ServiceName,
};

use super::cuts::Cuts;
use super::gateway::Served;
use super::paths::Paths;
use super::queue::{MS, Micros};
use super::workload::{PartialFaults, SERVICE_TIME};

/// The behaviour of a service on a plane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServiceState {
    /// Responds correctly.
    Up,
    /// Refuses connections.
    Dead,
    /// Never responds.
    Hang,
    /// Accepts connections and responds with an error.
    Error,
    /// Responds correctly, with this extra delay.
    Slow(Micros),
    /// Responds with a successful status but the wrong body. Only a check that reads the body
    /// detects this.
    Lies,
}

/// The destination of a health check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// A service on a plane.
    Service {
        /// Index of the plane.
        plane: usize,
        /// Index of the service, in order of names.
        service: usize,
    },
    /// The controller with this index.
    Member(usize),
    /// An address that observers check to learn whether they are isolated (a reference), by the
    /// index of its site among the sites that have any.
    Reference(usize),
}

/// All services on both planes.
#[derive(Clone, Debug)]
pub struct Planes {
    /// Maps whole checks to services, because services may share an endpoint, such as one
    /// Prometheus.
    probes: BTreeMap<Arc<ProbeTarget>, Target>,
    endpoints: BTreeMap<Endpoint, Target>,
    names: Vec<ServiceName>,
    groups: Vec<Option<GroupName>>,
    critical: Vec<bool>,
    sees_errors: Vec<bool>,
    sees_lies: Vec<bool>,
    longest_timeout: Micros,
    states: [Vec<ServiceState>; 2],
    /// The index of the service that shows the database's health, if there is a database.
    database: Option<usize>,
    /// Whether the database fails its health checks on each plane.
    database_down: [bool; 2],
    /// Number of groups that each plane can serve. `load` is the number that it currently serves.
    room: [usize; 2],
    load: [usize; 2],
    /// The cuts, indexed by observer and then plane.
    cut: Vec<[Cuts; 2]>,
    /// Lost checks per thousand and the maximum extra delay of the others, indexed by observer and
    /// then plane.
    rough: Vec<[(u32, Micros); 2]>,
    /// The paths that users take.
    pub paths: Paths,
    /// The faults that only HTTP users see, and their load.
    pub(crate) partial: PartialFaults,
    /// The time for which a service works on a health check.
    check_time: Micros,
}

/// The outcome of a health check at one instant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProbeEncounter {
    /// The check ends after this time, with this result.
    Answer(Micros, Result<(), ProbeFault>),
    /// No response arrives.
    Silence,
}

impl Planes {
    /// Creates planes with all services up and all links open.
    pub fn new(cluster: &Cluster) -> Self {
        let mut probes = BTreeMap::new();
        let mut endpoints = BTreeMap::new();
        for (service, settings) in cluster.services.values().enumerate() {
            for check in settings.checks.values() {
                for (name, target) in &check.targets {
                    if let Some(plane) = cluster.plane_index(name) {
                        let at = Target::Service { plane, service };
                        probes.insert(Arc::clone(target), at);
                        endpoints.insert(target.endpoint.clone(), at);
                    }
                }
            }
        }
        for (place, controller) in cluster.members.values().enumerate() {
            endpoints.insert(controller.member_address.endpoint(), Target::Member(place));
        }
        for (site, references) in cluster.references.values().enumerate() {
            for endpoint in references {
                endpoints.entry(endpoint.clone()).or_insert(Target::Reference(site));
            }
        }
        let count = cluster.services.len();
        let places = cluster.members.len() + cluster.observers.len();
        let databases = || cluster.groups.values().filter_map(|group| group.database.as_ref());
        let is_database = |name: &ServiceName| databases().any(|database| database.name == *name);
        let mut planes = Self {
            probes,
            endpoints,
            names: cluster.services.keys().cloned().collect(),
            groups: Vec::new(),
            critical: Vec::new(),
            sees_errors: cluster.services.values().map(sees_errors).collect(),
            sees_lies: cluster.services.values().map(sees_lies).collect(),
            longest_timeout: cluster.services.values().map(longest_timeout).max().unwrap_or(0),
            states: [vec![ServiceState::Up; count], vec![ServiceState::Up; count]],
            database: cluster.services.keys().position(is_database),
            database_down: [false; 2],
            room: [usize::MAX; 2],
            load: [0; 2],
            cut: vec![<[Cuts; 2]>::default(); places],
            rough: vec![[(0, 0); 2]; places],
            paths: Paths::default(),
            partial: PartialFaults::default(),
            // `when_slow` needs health checks that do the work of a request.
            check_time: if cluster.groups.values().any(|it| it.policy.when_slow.is_some()) {
                SERVICE_TIME
            } else {
                0
            },
        };
        planes.adopt(cluster);
        planes
    }

    /// Adopts a new configuration, in which services may have other groups or criticality. Checks
    /// and endpoints remain those of the first configuration.
    pub fn adopt(&mut self, cluster: &Cluster) {
        let group_of = |service: &ServiceName| {
            let mut groups = cluster.groups.iter();
            groups.find(|(_, group)| group.services.contains(service)).map(|(name, _)| name.clone())
        };
        self.groups = self.names.iter().map(group_of).collect();
        let critical = |name: &ServiceName| cluster.services.get(name).is_some_and(|s| s.critical);
        self.critical = self.names.iter().map(critical).collect();
    }

    /// Sets the number of groups that a plane can serve. `None` means no limit.
    pub const fn set_room(&mut self, plane: usize, groups: Option<usize>) {
        self.room[plane] = match groups {
            Some(groups) => groups,
            None => usize::MAX,
        };
    }

    pub(crate) const fn is_limited(&self, plane: usize) -> bool {
        self.room[plane] != usize::MAX
    }

    /// Sets the result of the database's health checks on a plane. Returns whether it changed.
    pub const fn set_database_health(&mut self, plane: usize, healthy: bool) -> bool {
        std::mem::replace(&mut self.database_down[plane], !healthy) == healthy
    }

    /// Sets the number of groups routed to each plane. Returns whether an overload began or ended.
    pub fn carry(&mut self, load: [usize; 2]) -> bool {
        let before = [self.overloaded(0), self.overloaded(1)];
        self.load = load;
        before != [self.overloaded(0), self.overloaded(1)]
    }

    /// Returns whether a plane has more groups than it can serve, so that all its services respond
    /// too late.
    pub const fn overloaded(&self, plane: usize) -> bool {
        self.load[plane] > self.room[plane]
    }

    /// Returns a service's effective state, which includes an overload of its plane.
    fn state(&self, plane: usize, service: usize) -> ServiceState {
        match self.states[plane][service] {
            _ if self.database_down[plane] && self.database == Some(service) => ServiceState::Dead,
            ServiceState::Up if self.overloaded(plane) => {
                ServiceState::Slow(2 * self.longest_timeout)
            }
            state => state,
        }
    }

    /// Returns the destination of a check, or `None` for an unknown endpoint.
    pub fn target(&self, probe: &ProbeTarget) -> Option<Target> {
        self.probes.get(probe).or_else(|| self.endpoints.get(&probe.endpoint)).copied()
    }

    /// Returns the services in order of names.
    pub fn services(&self) -> &[ServiceName] {
        &self.names
    }

    /// Sets the state of one service, or with `None` of all services on the plane.
    pub fn set(&mut self, plane: usize, service: Option<usize>, state: ServiceState) {
        for (place, now) in self.states[plane].iter_mut().enumerate() {
            if service.is_none_or(|service| service == place) {
                *now = state;
            }
        }
    }

    /// Cuts an observer's link to a plane until this cut is lifted or the link is opened. Returns
    /// whether it was already cut.
    pub fn cut(&mut self, observer: usize, plane: usize, cut: u64) -> bool {
        self.cut[observer][plane].add(cut)
    }

    /// Removes all cuts of an observer's link to a plane.
    pub fn open(&mut self, observer: usize, plane: usize) {
        self.cut[observer][plane].clear();
    }

    /// Lifts a cut. Links stay cut if another cut also applies.
    pub fn lift(&mut self, cut: u64) {
        self.cut.iter_mut().flatten().for_each(|way| way.lift(cut));
    }

    /// Sets the loss per thousand and the maximum extra delay of an observer's link to a plane.
    pub fn roughen(&mut self, observer: usize, plane: usize, lost: u32, late: Micros) {
        self.rough[observer][plane] = (lost, late);
    }

    /// Returns the loss per thousand and the maximum extra delay of an observer's link to a plane.
    pub fn roughness(&self, observer: usize, plane: usize) -> (u32, Micros) {
        self.rough[observer][plane]
    }

    /// Removes loss and delay from all links.
    pub fn smooth_all(&mut self) {
        self.rough.fill([(0, 0); 2]);
    }

    /// Returns whether an observer's link to a plane is cut.
    pub fn is_cut(&self, observer: usize, plane: usize) -> bool {
        self.cut[observer][plane].any()
    }

    /// Returns whether any observer's link to a plane is cut.
    pub fn any_cut(&self) -> bool {
        self.cut.iter().flatten().any(Cuts::any)
    }

    /// Returns the states of a plane's services, in order of names.
    pub fn states(&self, plane: usize) -> &[ServiceState] {
        &self.states[plane]
    }

    /// Removes all cuts.
    pub fn open_all(&mut self) {
        self.cut.iter_mut().flatten().for_each(Cuts::clear);
    }

    /// Returns whether a plane really serves a group, that is, whether all its critical services
    /// are up.
    pub fn serves(&self, group: &GroupName, plane: usize) -> bool {
        self.critical_of(group).all(|place| self.state(plane, place) == ServiceState::Up)
    }

    /// Returns the index of each critical service of a group, and whether it fails on `plane` in a
    /// way that every observer must detect.
    pub fn bad(&self, group: &GroupName, plane: usize) -> impl Iterator<Item = (usize, bool)> {
        let is_bad = move |place: usize| match self.state(plane, place) {
            ServiceState::Dead | ServiceState::Hang => true,
            ServiceState::Error => self.sees_errors[place],
            ServiceState::Lies => self.sees_lies[place],
            ServiceState::Slow(late) => late >= self.longest_timeout,
            ServiceState::Up => false,
        };
        self.critical_of(group).map(move |place| (place, is_bad(place)))
    }

    /// Returns the outcome of a user's connection to a group on a plane. The worst critical service
    /// determines it.
    pub fn served(&self, group: &GroupName, plane: usize) -> Served {
        let mut wait = 10 * MS;
        for place in self.critical_of(group) {
            match self.state(plane, place) {
                ServiceState::Up => {}
                ServiceState::Slow(late) => wait = wait.max(10 * MS + late),
                _ => return Served::Failed,
            }
        }
        Served::After(Duration::from_micros(wait))
    }

    fn critical_of(&self, group: &GroupName) -> impl Iterator<Item = usize> {
        let concerned =
            |place: &usize| self.critical[*place] && self.groups[*place].as_ref() == Some(group);
        (0..self.names.len()).filter(concerned)
    }

    /// Returns whether no fault is active.
    pub fn all_well(&self) -> bool {
        self.states.iter().flatten().all(|state| *state == ServiceState::Up)
            && self.database_down == [false; 2]
            && !self.overloaded(0)
            && !self.overloaded(1)
            && !self.any_cut()
            && self.paths.all_open()
            && self.rough.iter().flatten().all(|rough| *rough == (0, 0))
    }

    /// Returns the outcome of checking a service now. `round_trip` is that of a healthy network.
    pub fn meet(
        &self,
        observer: usize,
        plane: usize,
        service: usize,
        order: &ProbeOrder,
        round_trip: Micros,
    ) -> ProbeEncounter {
        if self.is_cut(observer, plane) {
            return ProbeEncounter::Silence;
        }
        let round_trip = round_trip + self.check_time + self.partial.queue(plane);
        let answer = |after: Micros, outcome| ProbeEncounter::Answer(after, outcome);
        match self.state(plane, service) {
            ServiceState::Up => answer(round_trip, Ok(())),
            ServiceState::Dead => answer(round_trip, Err(ProbeFault::Refused)),
            ServiceState::Hang => ProbeEncounter::Silence,
            ServiceState::Error => answer(round_trip, answer_in_error(&order.target.kind)),
            ServiceState::Slow(late) => answer(round_trip + late, Ok(())),
            ServiceState::Lies => answer(round_trip, answer_with_a_lie(&order.target.kind)),
        }
    }
}

fn targets(service: &Service) -> impl Iterator<Item = &Arc<ProbeTarget>> {
    service.checks.values().flat_map(|check| check.targets.values())
}

/// Returns the result of a check against a service that responds with errors. Checks that only
/// connect still pass.
fn answer_in_error(kind: &ProbeKind) -> Result<(), ProbeFault> {
    let what = match kind {
        ProbeKind::Tcp | ProbeKind::Tls(_) => return Ok(()),
        ProbeKind::Http(_) => "status 500, wanted 200 to 299",
        ProbeKind::Dns(_) => "SERVFAIL, not NOERROR",
        ProbeKind::Grpc(_) => "NOT_SERVING, not SERVING",
        ProbeKind::Prometheus(_) => "the query has no result",
        ProbeKind::Exec(_) => "exit status 1",
    };
    Err(ProbeFault::WrongAnswer(what.to_owned()))
}

/// Returns the result of a check against a service with the wrong body. Only a check that reads the
/// body fails.
fn answer_with_a_lie(kind: &ProbeKind) -> Result<(), ProbeFault> {
    match kind {
        ProbeKind::Http(http) if !http.body_contains.is_empty() => {
            let what = format!("the body does not hold `{}`", http.body_contains);
            Err(ProbeFault::WrongAnswer(what))
        }
        _ => Ok(()),
    }
}

fn sees_lies(service: &Service) -> bool {
    targets(service).any(|target| answer_with_a_lie(&target.kind).is_err())
}

fn sees_errors(service: &Service) -> bool {
    targets(service).any(|target| answer_in_error(&target.kind).is_err())
}

fn longest_timeout(service: &Service) -> Micros {
    let micros = targets(service).map(|target| target.timeout.as_micros()).max();
    Micros::try_from(micros.unwrap_or(0)).unwrap_or(Micros::MAX)
}

/// Returns a check's timeout in the simulator's true time, which no clock drift affects.
pub fn timeout_of(order: &ProbeOrder) -> Micros {
    Micros::try_from(order.target.timeout.as_micros()).unwrap_or(Micros::MAX).max(MS)
}

#[cfg(test)]
mod tests {
    use biplane_model::{DnsProbe, DnsType, ExecProbe, ProbeId, TlsProbe};

    use super::*;
    use crate::cluster::{Shape, cluster};

    /// Returns a cluster in which the first check of each service has its own kind, but all share
    /// one endpoint.
    fn sharing(kinds: &[ProbeKind]) -> Cluster {
        let mut cluster = cluster(&Shape::default());
        for (service, kind) in cluster.services.values_mut().zip(kinds) {
            for (place, target) in service
                .checks
                .values_mut()
                .take(1)
                .flat_map(|check| check.targets.values_mut())
                .enumerate()
            {
                let host = format!("10.3.0.{place}");
                let target = Arc::make_mut(target);
                target.endpoint = Endpoint { host, port: 9090 };
                target.kind = kind.clone();
            }
        }
        cluster
    }

    #[test]
    fn services_sharing_an_endpoint_fail_independently_by_check_kind() {
        let dns =
            DnsProbe { name: "a.test".to_owned(), record: DnsType::A, contains: String::new() };
        let tls = TlsProbe { tls_verify: true, days: 1, ..TlsProbe::default() };
        let exec = ExecProbe { program: "/c/x".to_owned(), args: Vec::new() };
        let kinds = [ProbeKind::Exec(exec), ProbeKind::Tls(tls), ProbeKind::Dns(dns)];
        let cluster = sharing(&kinds);
        let mut planes = Planes::new(&cluster);
        let meets = |planes: &Planes, service: usize| {
            let check =
                cluster.services.values().nth(service).and_then(|s| s.checks.values().next());
            let target = check.and_then(|check| check.targets.values().next()).expect("it has one");
            let order = ProbeOrder::new(ProbeId(1), Arc::clone(target));
            let met = planes.target(target).expect("it is known");
            assert_eq!(met, Target::Service { plane: 0, service });
            match planes.meet(0, 0, service, &order, MS) {
                ProbeEncounter::Answer(_, outcome) => outcome.is_ok(),
                ProbeEncounter::Silence => panic!("nothing is cut"),
            }
        };
        let all = |planes: &Planes| [0, 1, 2].map(|service| meets(planes, service));
        assert_eq!(all(&planes), [true; 3]);
        planes.set(0, Some(0), ServiceState::Error);
        assert_eq!(all(&planes), [false, true, true]);
        // A TLS check still passes for a service that responds with errors.
        planes.set(0, None, ServiceState::Error);
        assert_eq!(all(&planes), [false, true, false]);
        planes.set(0, None, ServiceState::Dead);
        assert_eq!(all(&planes), [false; 3]);
    }
}
