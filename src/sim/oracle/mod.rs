//! The oracles, one per file, which check invariants independently of the kernel. They see true
//! time, the true state of the planes, and everything that nodes write and publish.
//!
//! P1 to P10 are the guarantees in `docs/development/guarantees.md`. A node "orders" a write or an
//! effect when its kernel emits the request, which completes later.
//!
//! "True time" is the simulator's clock, from which the nodes' clocks drift. In a "turn", a kernel
//! handles one input. A "view" is the copy of its state that a node publishes to its API and DNS
//! server. A cluster is "at rest" when the faults have ended and it has finished all work in
//! progress.

mod audit;
mod book;
mod bounded;
mod calendar;
mod cluster_time;
mod consent;
mod convergence;
mod databases;
mod delivered;
mod drills;
mod durable;
mod election_safety;
mod epoch_owner;
mod evacuations;
mod explained;
mod fail_static;
mod fences;
mod fold;
mod guards;
mod hold;
mod homes;
mod intent;
mod leader_completeness;
mod lineage;
mod linear;
mod linearizable;
mod log_matching;
mod membership;
mod memberships;
mod memory;
mod needless;
mod never_empty;
mod never_older;
mod old_answers;
mod once;
mod one_vote;
mod overdue;
mod paused;
mod permitted;
mod premature;
mod programs;
mod quorum_decision;
mod reliefs;
mod replay;
mod reports;
mod restores;
mod resumable;
mod resumed;
pub(crate) mod review;
mod revisions;
mod rules;
mod settings;
mod shifts;
mod single_writer;
mod state_machine_safety;
mod timely;
mod trust;
mod two_persons;
mod unmoved;
mod users;
mod verified;
mod waits;
mod way_back;
mod weights;
mod witness;

use std::fmt::Debug;
use std::sync::Arc;

pub use book::{Book, Committed, FinishedProbe, NodeBook, ProbeHistoryKey, Terms};
pub use cluster_time::WallClocks;
pub use memberships::Memberships;
pub use one_vote::Vote;
pub use replay::{Recorder, digest_output};
pub use reports::{MajorityVerdicts, Reports};
pub(crate) use restores::check_restored;
pub use review::Review;
pub use settings::Settings;

use std::collections::BTreeMap;

use biplane_kernel::consensus::{Membership, PersistBatch};
use biplane_kernel::controller::{Effect, Size, View};
use biplane_kernel::lease::Renewal;
use biplane_kernel::ledger::{AuditRecord, Cluster, Ledger};
use biplane_model::{Endpoint, Epoch, EventId, GroupName, NotifyName};

use super::certificates::Party;
use super::client::Op;
use super::database::Observation;
use super::gateway::Gateway;
use super::paths::{PathState, Via, Visit};
use super::queue::Micros;

/// An oracle's result: `Ok`, or a description of the violation.
pub type Finding = Result<(), String>;

/// The state at the end of a run.
#[derive(Debug)]
pub struct End<'a> {
    /// The clients' requests and responses.
    pub history: &'a [Op],
    /// The last view of each running node that can reach a quorum. Empty if none can.
    pub healthy: Vec<Arc<View>>,
    /// Whether a quorum has been free of faults long enough for the cluster to be at rest.
    pub rested: bool,
    /// True time.
    pub at: Micros,
}

/// An invariant checker. Each method reports one event, which is already recorded in the `Book`.
pub trait Oracle: Debug {
    /// Returns the oracle's name, which is that of its file.
    fn name(&self) -> &'static str;

    /// Returns whether to call [`Self::led`] and [`Self::turned`]. This is opt-in, because a
    /// simulated second has hundreds of turns and most oracles ignore them.
    fn hears_turns(&self) -> bool {
        false
    }

    /// A node ordered a write.
    fn ordered(&mut self, _book: &Book, _node: usize, _batch: &PersistBatch) -> Finding {
        Ok(())
    }

    /// A node's process started.
    fn started(&mut self, _book: &Book, _node: usize) -> Finding {
        Ok(())
    }

    /// A node's disk was replaced or lost.
    fn disk_changed(&mut self, _node: usize) -> Finding {
        Ok(())
    }

    /// The log that ended with `lost` is gone, and a new one begins with `restored`.
    fn restored(&mut self, _lost: &Ledger, _restored: &Ledger) -> Finding {
        Ok(())
    }

    /// A controller from before the last restore is running at this node's site, and has had a link
    /// to a restored controller for `in_reach_for`.
    fn old_runs(&mut self, _seat: usize, _in_reach_for: Micros) -> Finding {
        Ok(())
    }

    /// An operator changed certificate files.
    fn trusts(&mut self, _parties: &[Party]) -> Finding {
        Ok(())
    }

    /// A node applied entries, and its Raft has this membership. Called only in runs that replace
    /// controllers.
    fn counts(
        &mut self,
        _book: &Book,
        _node: usize,
        _members: &Membership,
        _leads: bool,
    ) -> Finding {
        Ok(())
    }

    /// A node is the leader of `term`. Called after each of its turns.
    fn led(&mut self, _book: &Book, _node: usize, _term: u64) -> Finding {
        Ok(())
    }

    /// Reports a node's collections that have grown too large. Called after each of its turns.
    fn turned(&mut self, _node: usize, _sizes: &[Size]) -> Finding {
        Ok(())
    }

    /// A node applied an entry and emitted its audit record.
    fn audited(&mut self, _node: usize, _record: &AuditRecord) -> Finding {
        Ok(())
    }

    /// A node ordered an effect. `view` is the last one that it published.
    fn performed(&mut self, _node: usize, _view: Option<&View>, _effect: &Effect) -> Finding {
        Ok(())
    }

    /// A process sent a Raft vote.
    fn voted(&mut self, _book: &Book, _vote: Vote) -> Finding {
        Ok(())
    }

    /// An entry was published as applied for the first time.
    fn committed(&mut self, _book: &Book, _entry: &Committed) -> Finding {
        Ok(())
    }

    /// A node published a view.
    fn published(&mut self, _book: &Book, _at: Micros, _node: usize, _view: &View) -> Finding {
        Ok(())
    }

    /// A node's DNS server answered for a group, with the address of `plane` or with none.
    fn answered(&mut self, _node: usize, _group: &GroupName, _plane: Option<usize>) -> Finding {
        Ok(())
    }

    /// A node's DNS server began to serve these epochs. They come from its own node, or from
    /// another node that has newer routes.
    fn served(
        &mut self,
        _at: Micros,
        _node: usize,
        _shown: &BTreeMap<GroupName, Epoch>,
    ) -> Finding {
        Ok(())
    }

    /// A node's DNS server gave a resolver an old route, `late` after it could have known the new
    /// one.
    fn sent_back(&mut self, _node: usize, _group: &GroupName, _late: Micros) -> Finding {
        Ok(())
    }

    /// No DNS server answered a resolver, although `lives` of them have been running and reachable
    /// for `steady`.
    fn unanswered(&mut self, _group: &GroupName, _lives: usize, _steady: Micros) -> Finding {
        Ok(())
    }

    /// A write of an exclusive group arrived from a plane. `epoch` holds the write's epoch, and
    /// whether the writer checked the lease with its agent just before it wrote.
    fn wrote(
        &mut self,
        _at: Micros,
        _group: &GroupName,
        _plane: usize,
        _epoch: (Epoch, bool),
    ) -> Finding {
        Ok(())
    }

    /// An exclusive group's data store, which refuses writes with older epochs, accepted the first
    /// write with this epoch and plane.
    fn took(&mut self, _group: &GroupName, _plane: usize, _epoch: Epoch) -> Finding {
        Ok(())
    }

    /// An agent asks to renew its lease for `epoch`. Its disk records the epoch `kept` as fenced.
    fn renews(
        &mut self,
        _agent: usize,
        _group: &GroupName,
        _epoch: Epoch,
        _kept: Epoch,
    ) -> Finding {
        Ok(())
    }

    /// A controller granted a renewal that its holder sent at the true time `sent`.
    fn granted(&mut self, _sent: Micros, _renewal: &Renewal) -> Finding {
        Ok(())
    }

    /// An agent that holds one epoch learned that an older one was fenced. `goes_on` says whether
    /// it still holds its lease.
    fn told(
        &mut self,
        _agent: usize,
        _group: &GroupName,
        _held_and_fenced: (Epoch, Epoch),
        _goes_on: bool,
    ) -> Finding {
        Ok(())
    }

    /// Something happened to the database.
    fn database(&mut self, _observation: &Observation) -> Finding {
        Ok(())
    }

    /// A gateway's routes changed.
    fn gateway(&mut self, _at: Micros, _gateway: &Gateway) -> Finding {
        Ok(())
    }

    /// A notification target accepted this notice.
    fn notified(&mut self, _target: &NotifyName, _notice: EventId) -> Finding {
        Ok(())
    }

    /// A node's check of a public endpoint succeeded at this time.
    fn opened(&mut self, _at: Micros, _door: &Endpoint) -> Finding {
        Ok(())
    }

    /// A user's request was answered or failed.
    fn visited(&mut self, _book: &Book, _at: Micros, _visit: &Visit) -> Finding {
        Ok(())
    }

    /// The path by which users reach `plane` changed its state.
    fn path_changed(
        &mut self,
        _at: Micros,
        _via: Via,
        _plane: usize,
        _state: PathState,
    ) -> Finding {
        Ok(())
    }

    /// A quarter of a second has passed. Called only for the built-in cluster.
    fn reviewed(&mut self, _book: &Book, _review: &Review<'_>) -> Finding {
        Ok(())
    }

    /// The run is over.
    fn ended(&mut self, _book: &Book, _end: &End<'_>) -> Finding {
        Ok(())
    }
}

/// Returns all oracles for a cluster. The nodes' whole replicated states are compared at every
/// index that is a multiple of `compared`.
pub fn all(cluster: &Arc<Cluster>, compared: u64) -> Vec<Box<dyn Oracle>> {
    let mut oracles: Vec<Box<dyn Oracle>> = vec![
        Box::new(election_safety::ElectionSafety::default()),
        Box::new(one_vote::OneVote::new(cluster)),
        Box::new(membership::Members::default()),
        Box::new(log_matching::LogMatching),
        Box::new(leader_completeness::LeaderCompleteness::default()),
        Box::new(state_machine_safety::StateMachineSafety::new(compared)),
        Box::new(unmoved::Unmoved::default()),
        Box::new(quorum_decision::QuorumDecision::new(cluster)),
        Box::new(never_older::NeverOlder::default()),
        Box::new(single_writer::SingleWriter::default()),
        Box::new(epoch_owner::EpochOwner::default()),
        Box::new(databases::Databases::default()),
        Box::new(fences::Fences),
        Box::new(waits::Waits::default()),
        Box::new(restores::Restores::default()),
        Box::new(lineage::Lineage),
        Box::new(trust::Trust),
        Box::new(never_empty::NeverEmpty),
        Box::new(old_answers::OldAnswers),
        Box::new(revisions::Revisions::default()),
        Box::new(fail_static::FailStatic::default()),
        Box::new(hold::Hold::new(cluster)),
        Box::new(durable::Durable::new(cluster)),
        Box::new(resumable::Resumable::default()),
        Box::new(bounded::Bounded::default()),
        Box::new(once::Once::default()),
        Box::new(intent::Intent::default()),
        Box::new(guards::Guards::default()),
        Box::new(permitted::Permitted::default()),
        Box::new(consent::Consent::default()),
        Box::new(overdue::Overdue::default()),
        Box::new(timely::Timely::default()),
        Box::new(premature::Premature::default()),
        Box::new(needless::Needless::default()),
        Box::new(drills::Drills::default()),
        Box::new(shifts::Shifts::default()),
        Box::new(homes::Failbacks::default()),
        Box::new(rules::Rules::default()),
        Box::new(verified::Verified::default()),
        Box::new(witness::Witness::default()),
        Box::new(way_back::Rollbacks::default()),
        Box::new(paused::Paused::default()),
        Box::new(programs::Programs::default()),
        Box::new(two_persons::TwoPersons::default()),
        Box::new(evacuations::Evacuations::default()),
        Box::new(calendar::Calendar::default()),
        Box::new(cluster_time::ClusterTime::default()),
        Box::new(delivered::Delivered::default()),
        Box::new(weights::Weights::default()),
        Box::new(explained::Explained::default()),
        Box::new(audit::Audit::default()),
        Box::new(memory::Memory),
        Box::new(linearizable::Linearizable::new(cluster)),
        Box::new(convergence::Convergence),
    ];
    let mut policies = cluster.groups.values().map(|group| &group.policy);
    if policies.any(|it| it.max_errors.is_some() || it.when_slow.is_some()) {
        oracles.push(Box::new(users::Users::default()));
        oracles.push(Box::new(reliefs::Reliefs::default()));
    }
    oracles
}

/// Oracles whose guarantee spans a restore, so they keep their state.
const ACROSS_RESTORES: [&str; 11] = [
    "timely",
    "databases",
    "never_older",
    "single_writer",
    "epoch_owner",
    "fences",
    "waits",
    "restores",
    "lineage",
    "trust",
    "fail_static",
];
/// Oracles that start fresh after a restore. All others need the whole log, so they end at a
/// restore.
const AFTER_RESTORES: [&str; 17] = [
    "premature",
    "needless",
    "election_safety",
    "one_vote",
    "membership",
    "log_matching",
    "leader_completeness",
    "state_machine_safety",
    "durable",
    "once",
    "intent",
    "never_empty",
    "old_answers",
    "revisions",
    "weights",
    "memory",
    "convergence",
];

/// Returns the oracle to use after a restore: the old one, the fresh one, or none.
pub fn after_restore(old: Box<dyn Oracle>, fresh: Box<dyn Oracle>) -> Option<Box<dyn Oracle>> {
    if ACROSS_RESTORES.contains(&old.name()) {
        return Some(old);
    }
    AFTER_RESTORES.contains(&old.name()).then_some(fresh)
}

/// Returns the size of a majority. The kernel's own arithmetic is under test, so it is not used
/// here.
const fn majority(configured: usize) -> usize {
    configured / 2 + 1
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::{Shape, cluster, group};

    #[test]
    fn writes_and_epochs_from_before_a_restore_are_remembered_after_it() {
        let cluster = Arc::new(cluster(&Shape::default()));
        let shop = group("shop");
        let epoch = Epoch { generation: 1, counter: 2 };
        let write = |oracle: &mut dyn Oracle, plane| {
            oracle
                .wrote(0, &shop, plane, (epoch, true))
                .and_then(|()| oracle.took(&shop, plane, epoch))
        };
        let mut found = Vec::new();
        let mut left = 0;
        for (mut old, fresh) in all(&cluster, 1).into_iter().zip(all(&cluster, 1)) {
            assert_eq!(write(old.as_mut(), 0), Ok(()));
            let Some(mut oracle) = after_restore(old, fresh) else { continue };
            left += 1;
            found.extend(write(oracle.as_mut(), 1).err().map(|_| oracle.name()));
        }
        assert_eq!(found, ["single_writer", "epoch_owner"]);
        assert_eq!(left, ACROSS_RESTORES.len() + AFTER_RESTORES.len(), "each name is an oracle's");
    }

    #[test]
    fn oracles_with_per_turn_methods_opt_in_to_turns() {
        let files = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../src/sim/oracle"));
        let mut takers = 0;
        for file in files.expect("the oracles' sources") {
            let path = file.expect("a readable directory").path();
            if path.is_dir() {
                continue;
            }
            let text = std::fs::read_to_string(&path).expect("a source");
            let takes = ["fn led(", "fn turned("].iter().any(|f| text.contains(f));
            takers += usize::from(takes);
            assert!(!takes || text.contains("fn hears_turns("), "{}", path.display());
        }
        assert!(takers > 3);
    }
}
