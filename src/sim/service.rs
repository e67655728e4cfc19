//! The ground truth of how each plane serves the simulated users, which no controller can see.

use std::cmp::Ordering;

use biplane_kernel::controller::View;
use biplane_kernel::shift::Shift;
use biplane_kernel::switchover::{Kind, Switchover};
use biplane_model::{HealthState, ServiceName};

use super::queue::Micros;
use super::workload::GROUP;

/// What users get from a plane that has all of them, before any retry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Quality {
    /// The share of requests that fail, in parts per million.
    pub failing: u64,
    /// The same for the requests with a safe method.
    pub failing_safe: u64,
    /// The share of all requests that fail, and that no retry can save because they are not safe.
    pub failing_writes: u64,
    /// The mean response time.
    pub wait: Micros,
}

impl Quality {
    /// Orders planes from better to worse: by failures, and by response time if those are equal.
    pub(crate) fn compare(self, other: Self) -> Ordering {
        (self.failing, self.wait).cmp(&(other.failing, other.wait))
    }
}

impl std::fmt::Display for Quality {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (tenths, wait) = (self.failing / 1_000, self.wait / 1_000);
        write!(f, "{}.{} % errors and {wait} ms", tenths / 10, tenths % 10)
    }
}

/// The quality of both planes at one time.
#[derive(Clone, Debug)]
pub struct ServiceLevel {
    pub at: Micros,
    /// By gateway and plane. A gateway that is down has none.
    pub gateways: Vec<Option<[Quality; 2]>>,
}

impl ServiceLevel {
    pub(crate) fn running(&self) -> impl Iterator<Item = &[Quality; 2]> + Clone {
        self.gateways.iter().flatten()
    }

    /// Returns the mean quality of a plane over the running gateways.
    pub(crate) fn of(&self, plane: usize) -> Quality {
        let count = self.running().count().max(1) as u64;
        let mean = |part: fn(&Quality) -> u64| {
            self.running().map(|planes| part(&planes[plane])).sum::<u64>() / count
        };
        Quality {
            failing: mean(|it| it.failing),
            failing_safe: mean(|it| it.failing_safe),
            failing_writes: mean(|it| it.failing_writes),
            wait: mean(|it| it.wait),
        }
    }

    /// Returns whether users are served worse on this plane than on the other.
    pub(crate) fn is_worse(&self, plane: usize) -> bool {
        self.of(plane).compare(self.of(1 - plane)).is_gt()
    }
}

/// Why a switchover leaves a plane whose health checks pass.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Cause<'a> {
    /// `max_errors`: a failover that no health vote explains, or the end of this shift.
    Errors(Option<&'a Shift>),
    /// `when_slow`: the end of this shift.
    Relief(&'a Shift),
}

impl<'a> Cause<'a> {
    /// Returns `None` for a switchover that has another cause.
    pub(crate) fn of(view: &'a View, switchover: &Switchover) -> Option<Self> {
        if switchover.group.as_str() != GROUP || switchover.drill.is_some() {
            return None;
        }
        if let Some(id) = switchover.shift {
            let shift = view.ledger.shifts().kept.get(&id)?;
            let is_for_errors = switchover.cause.kind() == Some("users_fail");
            let cause = if is_for_errors { Self::Errors(Some(shift)) } else { Self::Relief(shift) };
            return shift.relief.map(|_| cause);
        }
        let cluster = view.cluster.as_ref()?;
        let from = cluster.plane_index(&switchover.from)?;
        let is_down = |service: &ServiceName| {
            let votes = switchover.ballots.values().filter_map(|vote| vote.get(service));
            let against = votes.filter(|pair| pair.0[from] == HealthState::Down).count();
            cluster.services.get(service).is_some_and(|it| it.critical)
                && against * 2 > cluster.all_observers().count()
        };
        let is_failover = matches!(switchover.kind, Kind::Automatic | Kind::Approved);
        (is_failover && !cluster.groups.get(GROUP)?.services.iter().any(is_down))
            .then_some(Self::Errors(None))
    }
}
