//! The HTTP mode of a simulated gateway. It sends each request to the planes in the order of the
//! real gateway (`gateway::http::forward`), and counts it in the kernel's [`Record`].
//! Requests end at once, so there are no timeouts and no hedges.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_kernel::controller::{CopyCounts, GatewayReport, MirrorReport, View};
use biplane_kernel::experiment::{Arm, Observation, Plan};
use biplane_kernel::served::{
    self, Answer, CopyResult, FailureKind, Record, Request, RouteName, ServedReport, Traffic,
    plane_index,
};
use biplane_model::{DrillId, GroupName, InjectedFault, Moment, PlaneName, RouteEntry, lot};

use crate::rng::Rng;
use crate::workload::{GROUP, HttpRequest};

/// A gateway that has received no table for this long has lost its controllers, and injects no
/// fault.
const ALONE_AFTER: Duration = Duration::from_secs(3);

/// The result of sending a request to one plane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Attempt {
    Answered(Duration),
    ServerError,
    /// A 404 in place of the page.
    NotFound,
    /// The plane accepted no connection, so even an unsafe request may go to the other one.
    Refused,
}

impl Attempt {
    const fn wait(self) -> Option<Duration> {
        match self {
            Self::Answered(wait) => Some(wait),
            Self::NotFound => Some(Duration::ZERO),
            Self::ServerError | Self::Refused => None,
        }
    }

    const fn status(self) -> Option<u16> {
        match self {
            Self::Answered(_) => Some(200),
            Self::NotFound => Some(404),
            Self::ServerError => Some(500),
            Self::Refused => None,
        }
    }

    const fn answer(self) -> Answer {
        match self {
            Self::Answered(_) => Answer::Success,
            Self::NotFound => Answer::Refusal,
            Self::ServerError => Answer::Failed(FailureKind::ServerError),
            Self::Refused => Answer::Failed(FailureKind::NoResponse),
        }
    }
}

/// Limits the fault of a drill, as `gateway::fault` does in the real gateway.
#[derive(Clone, Copy, Debug, Default)]
struct FaultTimer {
    /// The newest drill with a fault, and when the gateway ends that fault by itself.
    newest: Option<(DrillId, Moment)>,
    /// When the last table arrived. `None` in a new process.
    confirmed: Option<Moment>,
}

impl FaultTimer {
    fn injects(&self, fault: &InjectedFault, now: Moment) -> bool {
        self.newest.is_some_and(|(drill, ends)| drill == fault.drill && now < ends)
            && self.confirmed.is_some_and(|at| now.since(at) < ALONE_AFTER)
    }
}

fn no_copies(entry: &RouteEntry) -> MirrorReport {
    let totals = Traffic { epoch: entry.epoch, planes: BTreeMap::new() };
    MirrorReport { totals, recent: CopyCounts::default(), paths: BTreeMap::new() }
}

/// The route of the simulated users' group at one gateway, and what it has counted under it.
#[derive(Clone, Debug)]
pub(crate) struct HttpRoute {
    entry: RouteEntry,
    /// The log index of the table that `entry` is from.
    applied: u64,
    planes: [PlaneName; 2],
    /// Created with the first request, whose random numbers seed it.
    record: Option<Record>,
    served: Option<ServedReport>,
    copies: MirrorReport,
    observations: Vec<Observation>,
    timer: FaultTimer,
}

impl HttpRoute {
    /// Adopts the entry in a node's table, unless it is older. A new epoch resets the copies.
    pub(crate) fn follow(route: &mut Option<Box<Self>>, view: &View) {
        let Some((cluster, shown)) = view.cluster.as_ref().zip(view.routes.get(GROUP)) else {
            return;
        };
        let known = route.as_ref().map(|it| (it.entry.epoch, it.applied));
        if known >= Some((shown.epoch, view.applied)) {
            return;
        }
        let mut entries = view.route_table().routes.into_values();
        let Some(entry) = entries.find(|it| it.group.as_str() == GROUP) else { return };
        let applied = view.applied;
        let Some(it) = route else {
            *route = Some(Box::new(Self {
                timer: FaultTimer::default(),
                copies: no_copies(&entry),
                entry,
                applied,
                planes: cluster.planes.clone().map(|plane| plane.name),
                record: None,
                served: None,
                observations: Vec::new(),
            }));
            return;
        };
        if it.entry.epoch != entry.epoch {
            it.copies = no_copies(&entry);
            it.observations.clear();
        }
        if let Some(record) = &mut it.record {
            record.follow(&entry);
        }
        (it.entry, it.applied) = (entry, applied);
    }

    /// Records that a table has arrived from a controller with a quorum.
    pub(crate) fn confirm(&mut self, now: Moment) {
        let saw_it_begin = self.timer.confirmed.replace(now).is_some();
        if let Some(fault) = &self.entry.fault
            && self.timer.newest.is_none_or(|(drill, _)| drill != fault.drill)
        {
            let lasts = Duration::from_millis(if saw_it_begin { fault.for_ms } else { 0 });
            self.timer.newest = Some((fault.drill, now + lasts));
        }
    }

    /// Forgets all counts, as a new process does.
    pub(crate) fn restart(&mut self) {
        self.timer = FaultTimer::default();
        (self.record, self.served) = (None, None);
        self.copies = no_copies(&self.entry);
        self.observations.clear();
    }

    /// Returns the index of the route's plane.
    pub(crate) fn active(&self) -> usize {
        usize::from(self.entry.plane == self.planes[1])
    }

    fn usual_plane(&self, request: &HttpRequest) -> usize {
        usize::from(*self.entry.plane_of_user(request.address, None) == self.planes[1])
    }

    /// Forwards a request, and returns the result of its first attempt. `send` makes an attempt on
    /// the plane with the given index.
    pub(crate) fn forward(
        &mut self,
        now: Moment,
        request: &HttpRequest,
        rng: &mut Rng,
        mut send: impl FnMut(usize, &mut Rng) -> Attempt,
    ) -> Attempt {
        let usual = self.usual_plane(request);
        let Self { entry, planes, record, timer, .. } = self;
        let fault = entry.fault.as_ref().filter(|fault| timer.injects(fault, now));
        let record = record.get_or_insert_with(|| Record::new(entry, rng.draw()));
        let index = |plane: usize| plane_index(entry, &planes[plane]);
        let other = &planes[1 - usual];
        let may_sample =
            request.is_safe && !entry.down.contains(other) && !entry.excluded.contains(other);
        let plan = if may_sample { record.plan(now, index(usual)) } else { Plan::default() };
        let mut seen = Request {
            epoch: entry.epoch,
            plane: index(usual),
            client: lot(request.address, b""),
            route: request.route,
            is_from_proxy: request.is_from_proxy,
            fingerprint: request.fingerprint,
            is_write: !request.is_safe,
            is_connection: false,
            is_injected: false,
            plan,
            attempts: [None; 3],
            served_by: None,
            dropped: None,
        };
        let mut attempt = |plane: usize| {
            let injected = fault.filter(|fault| {
                fault.plane == planes[plane] && rng.chance(u32::from(fault.percent) * 10)
            });
            let result = match injected.map(|fault| fault.delay_ms.map(Duration::from_millis)) {
                None => send(plane, rng),
                Some(None) => Attempt::ServerError,
                Some(Some(delay)) => match send(plane, rng) {
                    Attempt::Answered(wait) => Attempt::Answered(wait + delay),
                    failed => failed,
                },
            };
            seen.is_injected |= injected.is_some_and(|fault| fault.delay_ms.is_none());
            let (answer, wait) = (result.answer(), result.wait().unwrap_or_default());
            seen.add(served::Attempt {
                plane: index(plane),
                answer,
                status: result.status(),
                wait,
            });
            seen.served_by = Some(index(plane));
            result
        };
        let plane = usual ^ usize::from(plan.arm == Some(Arm::There));
        let first = attempt(plane);
        let last =
            if first == Attempt::ServerError && plan.control { attempt(plane) } else { first };
        let is_retried = match last {
            Attempt::Answered(_) => false,
            Attempt::NotFound => plane != usual,
            Attempt::ServerError => request.is_safe,
            Attempt::Refused => true,
        };
        if is_retried {
            attempt(1 - plane);
        }
        if (first, plane) == (Attempt::NotFound, usual)
            && may_sample
            && record.wants_copy(now, request.route, index(plane), 404)
        {
            let result = CopyResult::of(404, send(1 - plane, rng).status());
            record.add_copy(now, request.route, index(plane), result);
        }
        record.add(now, seen, || RouteName { text: format!("/{}", request.route), page: None });
        if request.is_mirrored && may_sample && plane == usual && self.entry.share == 0 {
            self.count_copy(first, send(1 - plane, rng));
        }
        first
    }

    /// Counts a request to the active plane, and its copy to the standby.
    fn count_copy(&mut self, original: Attempt, copy: Attempt) {
        let active = self.active();
        let MirrorReport { totals, recent, .. } = &mut self.copies;
        for (plane, attempt) in [(active, original), (1 - active, copy)] {
            totals.planes.entry(self.planes[plane].clone()).or_default().count(attempt.wait());
        }
        match [original, copy].map(|it| it.answer() == Answer::Success) {
            [true, false] => recent.worse += 1,
            [false, true] => recent.better += 1,
            _ => recent.alike += 1,
        }
    }

    /// Returns the group and the results of its copies, for the gateway's path report.
    pub(crate) fn mirror_report(&self) -> (GroupName, MirrorReport) {
        (self.entry.group.clone(), self.copies.clone())
    }

    /// Takes the observations for the next reports.
    pub(crate) fn observe(&mut self, now: Moment) {
        if let Some(record) = &mut self.record {
            (self.observations, self.served) = (record.observe(now), record.report(now));
        }
    }

    /// Adds the counts and the observations to the gateway's report.
    pub(crate) fn add_to(&self, report: &mut GatewayReport) {
        let none = || Traffic { epoch: self.entry.epoch, planes: BTreeMap::new() };
        let traffic = self.record.as_ref().map_or_else(none, |it| it.traffic().clone());
        report.traffic.insert(self.entry.group.clone(), traffic);
        report.served.extend(self.served.clone().map(|it| (self.entry.group.clone(), it)));
        if !self.observations.is_empty() {
            report.users.insert(self.entry.group.clone(), self.observations.clone());
        }
    }
}
