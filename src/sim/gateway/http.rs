//! The HTTP mode of a simulated gateway. It sends each request to the planes in the order of the
//! real gateway (`gateway::http::forward`), and runs the kernel's [`Experiment`] on the outcomes.
//! Requests end at once, so there are no timeouts and no hedges.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_kernel::controller::{CopyCounts, GatewayReport, MirrorReport, View};
use biplane_kernel::experiment::{Arm, Experiment, Observation, Outcome, Plan, Request};
use biplane_kernel::shift::{Tally, Traffic, WorstClient};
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
    /// The plane accepted no connection, so even an unsafe request may go to the other one.
    Refused,
}

impl Attempt {
    fn count(self, tally: &mut Tally) {
        if let Self::Answered(wait) = self {
            tally.answered += 1;
            tally.waits.add(wait);
        } else {
            tally.failed += 1;
        }
    }

    const fn outcome(self) -> Outcome {
        match self {
            Self::Answered(_) => Outcome::Passed,
            Self::ServerError | Self::Refused => Outcome::Failed,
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

/// Returns the drill whose errors the entry orders.
fn error_drill(entry: &RouteEntry) -> Option<DrillId> {
    entry.fault.as_ref().filter(|fault| fault.delay_ms.is_none()).map(|fault| fault.drill)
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
    experiments: [Option<Experiment>; 2],
    traffic: Traffic,
    worst: WorstClient,
    copies: MirrorReport,
    observations: Vec<Observation>,
    timer: FaultTimer,
}

impl HttpRoute {
    /// Adopts the entry in a node's table, unless it is older. A new epoch resets all counts.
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
        match route {
            Some(it) if it.entry.epoch == entry.epoch => {
                // Injected errors and real ones are never counted together.
                if error_drill(&it.entry) != error_drill(&entry) {
                    it.experiments = [None, None];
                }
                (it.entry, it.applied) = (entry, applied);
            }
            _ => {
                let timer = route.as_ref().map(|it| it.timer).unwrap_or_default();
                *route = Some(Box::new(Self {
                    timer,
                    traffic: Traffic { epoch: entry.epoch, planes: BTreeMap::new() },
                    worst: WorstClient::default(),
                    copies: no_copies(&entry),
                    entry,
                    applied,
                    planes: cluster.planes.clone().map(|plane| plane.name),
                    experiments: [None, None],
                    observations: Vec::new(),
                }));
            }
        }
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
        self.experiments = [None, None];
        self.traffic.planes.clear();
        self.worst = WorstClient::default();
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
        let Self { entry, planes, experiments, traffic, worst, timer, .. } = self;
        let fault = entry.fault.as_ref().filter(|fault| timer.injects(fault, now));
        let mut experiment = entry.max_errors.map(|max_errors| {
            experiments[usual].get_or_insert_with(|| Experiment::new(now, max_errors, rng.draw()))
        });
        let other = &planes[1 - usual];
        let may_sample =
            request.is_safe && !entry.down.contains(other) && !entry.excluded.contains(other);
        let plan = experiment.as_mut().filter(|_| may_sample);
        let plan = plan.map_or_else(Plan::default, |it| it.plan(now));
        let (client, fingerprint) = (lot(request.address, b""), request.fingerprint);
        let mut seen =
            Request { client, fingerprint, plan, here: None, control: None, there: None };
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
            let is_relieved = entry.relief && entry.plane == planes[plane];
            let is_left_out = is_relieved
                && result.outcome() == Outcome::Failed
                && worst.absorbs(request.address);
            if !is_left_out {
                result.count(traffic.planes.entry(planes[plane].clone()).or_default());
            }
            let slot = match seen.here {
                _ if plane != usual => &mut seen.there,
                None => &mut seen.here,
                Some(_) => &mut seen.control,
            };
            slot.get_or_insert(result.outcome());
            result
        };
        let plane = usual ^ usize::from(plan.arm == Some(Arm::There));
        let first = attempt(plane);
        let last =
            if first == Attempt::ServerError && plan.control { attempt(plane) } else { first };
        if last == Attempt::Refused || (last == Attempt::ServerError && request.is_safe) {
            attempt(1 - plane);
        }
        if let Some(experiment) = experiment {
            experiment.record(now, &seen);
        }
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
            attempt.count(totals.planes.entry(self.planes[plane].clone()).or_default());
        }
        match (original.outcome(), copy.outcome()) {
            (Outcome::Passed, Outcome::Failed) => recent.worse += 1,
            (Outcome::Failed, Outcome::Passed) => recent.better += 1,
            _ => recent.alike += 1,
        }
    }

    /// Returns the group and the results of its copies, for the gateway's path report.
    pub(crate) fn mirror_report(&self) -> (GroupName, MirrorReport) {
        (self.entry.group.clone(), self.copies.clone())
    }

    /// Takes the observations for the next reports.
    pub(crate) fn observe(&mut self, now: Moment) {
        let epoch = self.entry.epoch;
        let experiments = self.experiments.iter_mut().zip(&self.planes);
        self.observations =
            experiments.filter_map(|(it, plane)| it.as_mut()?.observe(now, plane, epoch)).collect();
    }

    /// Adds the counts and the observations to the gateway's report.
    pub(crate) fn add_to(&self, report: &mut GatewayReport) {
        report.traffic.insert(self.entry.group.clone(), self.traffic.clone());
        if !self.observations.is_empty() {
            report.users.insert(self.entry.group.clone(), self.observations.clone());
        }
    }
}
