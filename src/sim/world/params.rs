//! The parameters of a run.

use std::sync::Arc;

use biplane_config::limits::TIMEOUT;
use biplane_kernel::domain::{Address, MemberId, MemberName};
use biplane_kernel::ledger::{Cluster, Member};

use crate::cluster::{self, Shape};
use crate::disk::{Pace, Storage};
use crate::distance::Distance;
use crate::network::Weather;
use crate::queue::{MS, Micros};
use crate::rng::{Rng, Stream};

/// Everything that is drawn or given before a run.
#[derive(Clone, Debug)]
pub struct Params {
    /// The seed of every stream.
    pub seed: u64,
    /// The settings of the built-in cluster.
    pub shape: Shape,
    /// Another cluster in place of the built-in one: [`crate::adopt`] made it of somebody's file.
    pub cluster: Option<Arc<Cluster>>,
    /// The network between members.
    pub weather: Weather,
    /// How far apart the sites are.
    pub distance: Distance,
    /// The disks.
    pub pace: Pace,
    /// Probes in a thousand whose packets are lost.
    pub probe_loss: u32,
    /// Round trips to planes take mostly less than this longer than the shortest.
    pub probe_spread: Micros,
    /// Largest error of a clock's rate, in millionths.
    pub drift_ppm: i64,
    /// Whether one process's inputs are kept and replayed.
    pub replay: bool,
    /// Whether every event is kept for a trace.
    pub trace: bool,
    /// Whether a picture is drawn.
    pub picture: bool,
    /// Whether disks carry the store of production; the model log otherwise.
    pub redb: bool,
    /// Entries above which a log is compacted.
    pub log_entries: usize,
    /// How many gateways there are: one or two.
    pub gateways: usize,
    /// How far wall clocks are ahead of where they usually begin: a minute begins so much sooner.
    pub ahead: Micros,
    /// Whether there is a spare machine for the old disk of a controller that is replaced.
    pub spare: bool,
    /// Whether the controllers begin with the old version. The ruleset then rises only when a person asks for it.
    pub old_version: bool,
    /// Whether the run ends with the first finding. Else it goes on, and every oracle has its say.
    pub first_only: bool,
}

impl Params {
    /// Nothing goes wrong by itself.
    pub fn fair(seed: u64) -> Self {
        Self {
            seed,
            shape: Shape::default(),
            cluster: None,
            weather: Weather::FAIR,
            distance: Distance::default(),
            pace: Pace::FAIR,
            probe_loss: 0,
            probe_spread: 4 * MS,
            drift_ppm: 50,
            replay: true,
            trace: false,
            picture: false,
            redb: false,
            log_entries: 256,
            gateways: 1,
            ahead: 0,
            spare: false,
            old_version: false,
            first_only: false,
        }
    }

    /// The cluster under test.
    pub fn cluster(&self) -> Arc<Cluster> {
        self.cluster.clone().unwrap_or_else(|| Arc::new(self.built_in()))
    }

    /// Its checks have a short timeout, except between distant sites: there the default timeout is under test.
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

    /// The cluster with the spare machine as one more member: for what has a place for each machine.
    pub(super) fn machines(&self, cluster: &Arc<Cluster>) -> Arc<Cluster> {
        let Some(first) = cluster.members.values().next().filter(|_| self.spare) else {
            return Arc::clone(cluster);
        };
        let (id, name) = (MemberId(u64::MAX), MemberName::new("spare").expect("a good name"));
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
