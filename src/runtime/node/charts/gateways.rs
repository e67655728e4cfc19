//! Turns the running counts of gateways into the traffic between two of their reports.
//!
//! A gateway reports to one controller. Its kernel passes each report on to the others in two
//! frames: first the sender's name and process, and then the counts, if there are any.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_gateway::limits::COUNTED_GROUPS;
use biplane_kernel::controller::RelayedReportPart;
use biplane_kernel::controller::limits::{GATEWAY_LOST, GATEWAY_TWINS, GATEWAYS};
use biplane_kernel::shift::{Tally, Traffic};
use biplane_model::{GatewayName, GroupName, Incarnation, MemberId, Moment, PlaneName};
use bytes::Bytes;

/// A gateway's counts since the route of each group last changed.
pub(super) type GroupCounts = BTreeMap<GroupName, Traffic>;

/// One process of a gateway.
#[derive(Clone, Debug)]
pub(super) struct Process {
    pub(super) gateway: GatewayName,
    pub(super) incarnation: Incarnation,
}

/// The traffic of one group that is new in a report.
#[derive(Debug)]
pub(super) struct Increase {
    pub(super) gateway: GatewayName,
    pub(super) group: GroupName,
    /// The additional time that the gateway has watched the group for.
    pub(super) watched: Duration,
    pub(super) planes: BTreeMap<PlaneName, Tally>,
}

/// The latest counts of one process.
#[derive(Debug)]
struct Counter {
    last_report: Moment,
    /// The time that the latest report covers. `None` for the first one, whose counts are of
    /// unknown age.
    covers: Option<Duration>,
    /// Whether the latest counts reached the limit of a report, so that groups may be missing.
    crowded: bool,
    counts: GroupCounts,
}

/// The processes that report under one name. There are two during an upgrade.
#[derive(Debug)]
struct Gateway {
    last_report: Moment,
    processes: BTreeMap<Incarnation, Counter>,
}

/// The latest counts of all gateways.
#[derive(Debug, Default)]
pub(super) struct Gateways {
    all: BTreeMap<GatewayName, Gateway>,
    /// The sender of the report that each controller has passed on last.
    relayed: BTreeMap<MemberId, Process>,
}

impl Gateways {
    pub(super) fn on_report(
        &mut self,
        at: Moment,
        process: &Process,
        counts: GroupCounts,
    ) -> Vec<Increase> {
        let mut increases = self.on_process_report(at, process);
        increases.extend(self.on_counts(process, counts));
        increases
    }

    /// Handles a frame from controller `from`. A malformed one is ignored.
    pub(super) fn on_relayed(
        &mut self,
        at: Moment,
        from: MemberId,
        frame: &Bytes,
    ) -> Vec<Increase> {
        match (RelayedReportPart::decode(frame), self.relayed.remove(&from)) {
            (Some(RelayedReportPart::Sender { gateway, incarnation }), _) => {
                let process = Process { gateway, incarnation };
                let increases = self.on_process_report(at, &process);
                self.relayed.insert(from, process);
                increases
            }
            (Some(RelayedReportPart::Counts { gateway, counts }), Some(process))
                if process.gateway == gateway =>
            {
                self.on_counts(&process, counts)
            }
            _ => Vec::new(),
        }
    }

    /// Forgets the counts of silent processes. When one reports again, the times of its
    /// requests are unknown, so the chart has a gap.
    pub(super) fn forget_silent(&mut self, now: Moment) {
        self.all.retain(|_, gateway| {
            gateway.processes.retain(|_, counter| now.since(counter.last_report) <= GATEWAY_LOST);
            !gateway.processes.is_empty()
        });
    }

    /// Notes that a process has reported. Its groups were watched until now, with or without
    /// requests.
    fn on_process_report(&mut self, at: Moment, process: &Process) -> Vec<Increase> {
        if self.all.len() >= GATEWAYS && !self.all.contains_key(&process.gateway) {
            return Vec::new();
        }
        let gateway = self.all.entry(process.gateway.clone());
        let gateway =
            gateway.or_insert_with(|| Gateway { last_report: at, processes: BTreeMap::new() });
        let watched = at.since(std::mem::replace(&mut gateway.last_report, at));
        let known = gateway.processes.get_mut(&process.incarnation);
        let Some(counter) = known.filter(|counter| at.since(counter.last_report) <= GATEWAY_LOST)
        else {
            if gateway.processes.len() <= GATEWAY_TWINS {
                let counts = GroupCounts::new();
                let counter = Counter { last_report: at, covers: None, crowded: false, counts };
                gateway.processes.insert(process.incarnation, counter);
            }
            return Vec::new();
        };
        (counter.last_report, counter.covers) = (at, Some(watched));
        let increase = |group: &GroupName| Increase {
            gateway: process.gateway.clone(),
            group: group.clone(),
            watched,
            planes: BTreeMap::new(),
        };
        counter.counts.keys().map(increase).collect()
    }

    /// Takes the counts of the report that [`Self::on_process_report`] has just noted.
    fn on_counts(&mut self, process: &Process, counts: GroupCounts) -> Vec<Increase> {
        let gateway = self.all.get_mut(&process.gateway);
        let Some(counter) = gateway.and_then(|it| it.processes.get_mut(&process.incarnation))
        else {
            return Vec::new();
        };
        let was_crowded = std::mem::replace(&mut counter.crowded, counts.len() >= COUNTED_GROUPS);
        // A report leaves out a group that has had no request since its route changed. Such a group
        // stays, and counts zero requests, unless the report may have had no room for it.
        if counter.crowded || counter.counts.len() > COUNTED_GROUPS {
            counter.counts.retain(|group, _| counts.contains_key(group));
        }
        let mut increases = Vec::new();
        for (group, traffic) in counts {
            let earlier = counter.counts.get(&group);
            if earlier.is_some_and(|earlier| is_older(&traffic, earlier)) {
                continue;
            }
            if let Some(covers) = counter.covers.filter(|_| earlier.is_some() || !was_crowded) {
                increases.push(Increase {
                    gateway: process.gateway.clone(),
                    group: group.clone(),
                    watched: if earlier.is_some() { Duration::ZERO } else { covers },
                    planes: added(&traffic, earlier),
                });
            }
            counter.counts.insert(group, traffic);
        }
        increases
    }
}

/// Returns whether `traffic` was counted before `other`. Reports can overtake each other when a
/// gateway turns to another controller.
fn is_older(traffic: &Traffic, other: &Traffic) -> bool {
    let total = |it: &Traffic| it.planes.values().map(Tally::all).fold(0, u64::saturating_add);
    (traffic.epoch, total(traffic)) < (other.epoch, total(other))
}

/// Returns the counts since `earlier`. A gateway counts from zero with each epoch.
fn added(traffic: &Traffic, earlier: Option<&Traffic>) -> BTreeMap<PlaneName, Tally> {
    let earlier = earlier.filter(|earlier| earlier.epoch == traffic.epoch);
    let since = |(plane, tally): (&PlaneName, &Tally)| {
        let before = earlier.and_then(|earlier| earlier.planes.get(plane));
        (plane.clone(), before.map_or_else(|| tally.clone(), |before| tally.since(before)))
    };
    traffic.planes.iter().map(since).collect()
}
