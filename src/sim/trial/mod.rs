//! Validates the timers and policies of a user's cluster file under ordinary conditions. It looks
//! for problems that break no guarantee, but still hurt users.
//!
//! A *trial* is a short run with one everyday fault, and a *complaint* is a problem that it
//! reveals. A *cure* is a value of a setting that removes the complaint for the same seeds.

mod complaint;
mod conditions;
mod cure;
mod exam;
mod run;
mod setting;

#[cfg(test)]
mod tests;

use std::sync::Arc;

pub use complaint::Complaint;
pub use conditions::ordinary;
pub use exam::{Advice, Exam, Examiner, Finding, Rerun};
pub use setting::{Change, Setting, changes};

use std::collections::BTreeSet;

use biplane_kernel::ledger::{Cluster, Mode};
use run::{Run, hiccup_candidates};

use super::queue::{Micros, SECOND};
use super::world::{Params, Violation, World};

/// An everyday fault to test a cluster with.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Trial {
    /// No fault beyond ordinary delays and losses.
    Calm,
    /// A service pauses briefly from time to time.
    Hiccup,
    /// Whichever plane has the traffic fails, so the group may move back and forth.
    Flapping,
    /// A plane dies and recovers, and later the other one dies.
    Outage,
    /// A plane dies, and the operator takes some time to approve the failover.
    Approval,
}

/// The result of one run of a trial.
#[derive(Clone, Debug)]
pub struct TrialOutcome {
    pub complaints: BTreeSet<Complaint>,
    /// The first violation that an oracle found.
    pub violation: Option<Violation>,
    /// A short chronological account of the run.
    pub story: Vec<String>,
}

/// Simulated time between two checks of whether a run can end early.
const CHECK_INTERVAL: Micros = 5 * SECOND;

impl Trial {
    pub const ALL: [Self; 5] =
        [Self::Calm, Self::Hiccup, Self::Flapping, Self::Outage, Self::Approval];

    /// Returns the trial's name on the command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Calm => "calm",
            Self::Hiccup => "hiccup",
            Self::Flapping => "flapping",
            Self::Outage => "outage",
            Self::Approval => "approval",
        }
    }

    /// Returns the reason why the trial does not apply to this cluster, or `None` if it does.
    pub fn pointless(self, cluster: &Cluster) -> Option<&'static str> {
        let any = |mode| cluster.groups.values().any(|group| group.policy.mode == mode);
        let moves = matches!(self, Self::Flapping | Self::Outage);
        if self == Self::Hiccup && hiccup_candidates(cluster).is_empty() {
            return Some("no group fails over automatically or requests approval");
        }
        if moves && !any(Mode::Auto) {
            return Some("no group has mode = \"auto\": there is no automatic failover");
        }
        if self == Self::Approval && !any(Mode::Ask) {
            return Some("no group has mode = \"ask\": there are no approval requests");
        }
        if moves && cluster.sites().len() < 3 {
            return Some(
                "the controllers are at fewer than three sites: there is no automatic failover",
            );
        }
        None
    }

    /// Runs the trial. The same cluster and seed always give the same run.
    pub fn run(self, cluster: &Arc<Cluster>, seed: u64) -> TrialOutcome {
        self.run_until(cluster, seed, |_| false)
    }

    /// Returns whether the run has this complaint, stopping as soon as that is certain.
    fn has(self, complaint: &Complaint, cluster: &Arc<Cluster>, seed: u64) -> bool {
        let certain = |now: &BTreeSet<Complaint>| complaint.is_final() && now.contains(complaint);
        self.run_until(cluster, seed, certain).complaints.contains(complaint)
    }

    fn run_until(
        self,
        cluster: &Arc<Cluster>,
        seed: u64,
        enough: impl Fn(&BTreeSet<Complaint>) -> bool,
    ) -> TrialOutcome {
        let cluster = &after_a_drill(cluster);
        let run = Run::new(self, cluster, seed);
        let mut world = World::new(Params {
            cluster: Some(Arc::clone(cluster)),
            weather: conditions::NETWORK,
            pace: conditions::DISK,
            probe_loss: conditions::PROBE_LOSS,
            probe_spread: conditions::PROBE_SPREAD,
            replay: false,
            ..Params::fair(seed)
        });
        for (at, action) in &run.actions {
            world.act_at(*at, action.clone());
        }
        while world.now() < run.end && world.violation().is_none() && !enough(&run.judge(&world)) {
            world.run_until(run.end.min(world.now() + CHECK_INTERVAL), |_| {});
        }
        world.end(None);
        let mut complaints = run.judge(&world);
        let violation = world.violation().cloned();
        complaints.extend(violation.as_ref().map(|violation| Complaint::Broken(violation.oracle)));
        TrialOutcome { complaints, violation, story: world.watch().story(world.cluster()) }
    }
}

/// Returns the cluster without its drill requirements. A trial starts a new cluster, which would
/// otherwise request approval for every failover.
fn after_a_drill(cluster: &Cluster) -> Arc<Cluster> {
    let mut cluster = cluster.clone();
    cluster.groups.values_mut().for_each(|group| group.policy.license = None);
    Arc::new(cluster)
}
