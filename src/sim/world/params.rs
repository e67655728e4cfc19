//! The parameters of a run.

use std::sync::Arc;
use std::time::Duration;

use biplane_config::limits::TIMEOUT;
use biplane_kernel::controller::Raise;
use biplane_kernel::ledger::{Cluster, Member};
use biplane_model::{Address, MemberId, MemberName};

use crate::cluster::{self, Shape};
use crate::disk::{DiskLatency, Storage};
use crate::distance::Distance;
use crate::network::NetworkConditions;
use crate::queue::{MS, Micros};
use crate::rng::{Rng, Stream};
use crate::workload::Workload;

/// The parameters that are fixed before a run starts.
#[derive(Clone, Debug)]
pub struct Params {
    /// The seed of all random number streams.
    pub seed: u64,
    /// The settings of the built-in cluster.
    pub shape: Shape,
    /// A cluster that replaces the built-in one, imported from a user's file by [`crate::adopt`].
    pub cluster: Option<Arc<Cluster>>,
    /// The delays and losses of the network between controllers.
    pub weather: NetworkConditions,
    /// The round-trip times between sites.
    pub distance: Distance,
    /// The latency of disk writes.
    pub pace: DiskLatency,
    /// Lost probes per thousand.
    pub probe_loss: u32,
    /// The random delay added to a probe's round trip is mostly below this.
    pub probe_spread: Micros,
    /// Maximum clock drift, in parts per million.
    pub drift_ppm: i64,
    /// Whether one process's inputs are recorded and replayed.
    pub replay: bool,
    /// Whether the trace retains every event.
    pub trace: bool,
    /// Whether a timeline is recorded.
    pub picture: bool,
    /// Whether disks use the production store instead of the in-memory model.
    pub redb: bool,
    /// The number of entries above which a log is compacted.
    pub log_entries: usize,
    /// The number of gateways: one or two.
    pub gateways: usize,
    /// The HTTP users of the first group, if it has any.
    pub workload: Option<Workload>,
    /// An offset added to all wall clocks, so that the next full minute, at which schedules fire,
    /// comes sooner.
    pub ahead: Micros,
    /// Whether there is a spare machine for the old disk of a replaced controller.
    pub spare: bool,
    /// Whether the controllers start with the old version. The ruleset then rises only on an
    /// operator's request.
    pub old_version: bool,
    /// With `old_version`, the ruleset also rises when all controllers have had the new version for
    /// this long.
    pub raise_after: Option<Micros>,
    /// Whether the first violation that an oracle finds ends the run. Otherwise the run continues,
    /// so that every oracle can report.
    pub first_only: bool,
}

impl Params {
    /// Returns parameters without background faults.
    pub fn fair(seed: u64) -> Self {
        Self {
            seed,
            shape: Shape::default(),
            cluster: None,
            weather: NetworkConditions::FAIR,
            distance: Distance::default(),
            pace: DiskLatency::FAIR,
            probe_loss: 0,
            probe_spread: 4 * MS,
            drift_ppm: 50,
            replay: true,
            trace: false,
            picture: false,
            redb: false,
            log_entries: 256,
            gateways: 1,
            workload: None,
            ahead: 0,
            spare: false,
            old_version: false,
            raise_after: None,
            first_only: false,
        }
    }

    /// Returns when a leader raises the ruleset.
    pub(super) fn raise(&self) -> Raise {
        match self.raise_after {
            _ if !self.old_version => Raise::AtOnce,
            Some(wait) => Raise::After(Duration::from_micros(wait)),
            None => Raise::ByHand,
        }
    }

    /// Returns the cluster under test.
    pub fn cluster(&self) -> Arc<Cluster> {
        self.cluster.clone().unwrap_or_else(|| Arc::new(self.built_in()))
    }

    /// Builds the built-in cluster. Its checks have a short timeout, except with distant sites,
    /// where the default timeout is under test.
    fn built_in(&self) -> Cluster {
        let mut cluster = cluster::cluster(&self.shape);
        if let Some(timeout) = TIMEOUT.default.filter(|_| self.distance.round_trip > 0) {
            let checks = cluster.services.values_mut().flat_map(|it| it.checks.values_mut());
            for target in checks.flat_map(|check| check.targets.values_mut()) {
                Arc::make_mut(target).timeout = timeout;
            }
        }
        cluster
    }

    /// Returns the cluster with the spare machine as an extra controller, for tables that need an
    /// entry per machine.
    pub(super) fn machines(&self, cluster: &Arc<Cluster>) -> Arc<Cluster> {
        let Some(first) = cluster.members.values().next().filter(|_| self.spare) else {
            return Arc::clone(cluster);
        };
        let id = MemberId(u64::MAX);
        let name = MemberName::new("spare").expect("a good name");
        let member_address = Address::Socket(([192, 0, 2, 255], 1).into());
        let mut machines = cluster.as_ref().clone();
        machines.members.insert(id, Member { id, name, member_address, ..first.clone() });
        Arc::new(machines)
    }

    pub(super) fn storage_of(&self, place: usize) -> Storage {
        if self.redb {
            let mut rng = Rng::stream(self.seed ^ (place as u64 + 1), Stream::Disk);
            Storage::Redb(rng.draw())
        } else {
            Storage::Model
        }
    }
}
