//! Oracles: one file each, independent of the kernel. They see true time, true planes, what was written and what
//! was shown, and say what must not be.

mod audit;
mod book;
mod bounded;
mod calendar;
mod convergence;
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
mod never_empty;
mod never_older;
mod old_answers;
mod once;
mod one_vote;
mod paused;
mod permitted;
mod programs;
mod quorum_decision;
mod replay;
mod reports;
mod restores;
mod resumable;
mod resumed;
mod rules;
mod settings;
mod shifts;
mod single_writer;
mod state_machine_safety;
mod trust;
mod two_persons;
mod verified;
mod waits;
mod way_back;
mod weights;
mod witness;

use std::fmt::Debug;
use std::sync::Arc;

pub use book::{Book, Committed, NodeBook, ProbeSeen, Terms, Watched};
pub use memberships::Memberships;
pub use one_vote::Vote;
pub use replay::{Recorder, digest_output};
pub use reports::{Judged, Reports};
pub use settings::Settings;

use std::collections::BTreeMap;

use biplane_kernel::consensus::{Membership, PersistBatch};
use biplane_kernel::controller::{Effect, Size, View};
use biplane_kernel::domain::{Endpoint, Epoch, EventId, GroupName, NotifyName};
use biplane_kernel::lease::Renewal;
use biplane_kernel::ledger::{AuditRecord, Cluster, Ledger};

use super::certificates::Party;
use super::client::Op;
use super::gateway::Gateway;
use super::paths::{PathState, Via, Visit};
use super::queue::Micros;

/// What an oracle says: nothing, or what is wrong.
pub type Finding = Result<(), String>;

/// How a run ended.
#[derive(Debug)]
pub struct End<'a> {
    /// What clients asked and heard.
    pub history: &'a [Op],
    /// The last view of each node that lives and can reach a quorum; empty when none can.
    pub healthy: Vec<Arc<View>>,
    /// Whether the cluster was healed long enough ago that everything must have come to rest.
    pub rested: bool,
    /// True time.
    pub at: Micros,
}

/// One oracle. Each method takes what was just seen; the book is up to date with it.
pub trait Oracle: Debug {
    /// The name of its file.
    fn name(&self) -> &'static str;

    /// Whether it hears of each turn: true for whoever takes [`Self::led`] or [`Self::turned`]. There are hundreds in a
    /// simulated second, and most oracles would do nothing.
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

    /// A node's machine has another disk from now on, or none.
    fn disk_changed(&mut self, _node: usize) -> Finding {
        Ok(())
    }

    /// The log that ended with `lost` is gone, and another one begins with `restored`.
    fn restored(&mut self, _lost: &Ledger, _restored: &Ledger) -> Finding {
        Ok(())
    }

    /// A controller from before the last restore runs at the site of this node, and has had a link to a restored one for so long.
    fn old_runs(&mut self, _seat: usize, _in_reach_for: Micros) -> Finding {
        Ok(())
    }

    /// A person has changed certificate files.
    fn trusts(&mut self, _parties: &[Party]) -> Finding {
        Ok(())
    }

    /// A node has applied entries, and its Raft counts these members. Told only in runs that replace controllers.
    fn counts(
        &mut self,
        _book: &Book,
        _node: usize,
        _members: &Membership,
        _leads: bool,
    ) -> Finding {
        Ok(())
    }

    /// A node leads a term; told after each of its turns.
    fn led(&mut self, _book: &Book, _node: usize, _term: u64) -> Finding {
        Ok(())
    }

    /// What a node keeps of which there is too much; told after each of its turns.
    fn turned(&mut self, _node: usize, _sizes: &[Size]) -> Finding {
        Ok(())
    }

    /// A node applied an entry, and gave out its link of the audit trail.
    fn audited(&mut self, _node: usize, _record: &AuditRecord) -> Finding {
        Ok(())
    }

    /// A node does something to the outside. The view is what it showed last.
    fn performed(&mut self, _node: usize, _view: Option<&View>, _effect: &Effect) -> Finding {
        Ok(())
    }

    /// A vote left a process.
    fn voted(&mut self, _book: &Book, _vote: Vote) -> Finding {
        Ok(())
    }

    /// An entry was shown as applied for the first time.
    fn committed(&mut self, _book: &Book, _entry: &Committed) -> Finding {
        Ok(())
    }

    /// A node published.
    fn published(&mut self, _book: &Book, _at: Micros, _node: usize, _view: &View) -> Finding {
        Ok(())
    }

    /// A node's DNS server answered for a group: with the address of which plane, or with none.
    fn answered(&mut self, _node: usize, _group: &GroupName, _plane: Option<usize>) -> Finding {
        Ok(())
    }

    /// A node's DNS server shows these epochs from now on, be they its own or what it follows.
    fn served(
        &mut self,
        _at: Micros,
        _node: usize,
        _shown: &BTreeMap<GroupName, Epoch>,
    ) -> Finding {
        Ok(())
    }

    /// A node's DNS server answered a resolver with an old route, so long after it could have known better.
    fn sent_back(&mut self, _node: usize, _group: &GroupName, _late: Micros) -> Finding {
        Ok(())
    }

    /// No DNS server answered a resolver; so many live in its reach, and have for so long.
    fn unanswered(&mut self, _group: &GroupName, _lives: usize, _steady: Micros) -> Finding {
        Ok(())
    }

    /// A write of an exclusive group arrives from a plane.
    /// At which epoch it was made, and whether whoever made it had asked its agent just before.
    fn wrote(
        &mut self,
        _at: Micros,
        _group: &GroupName,
        _plane: usize,
        _epoch: (Epoch, bool),
    ) -> Finding {
        Ok(())
    }

    /// A store that refuses older epochs took a write of an exclusive group: the first at this epoch from this plane.
    fn took(&mut self, _group: &GroupName, _plane: usize, _epoch: Epoch) -> Finding {
        Ok(())
    }

    /// An agent asks for an epoch of a group, and its disk has it that another one was fenced.
    fn renews(
        &mut self,
        _agent: usize,
        _group: &GroupName,
        _epoch: Epoch,
        _kept: Epoch,
    ) -> Finding {
        Ok(())
    }

    /// A controller grants a renewal that its holder sent at this true time.
    fn granted(&mut self, _sent: Micros, _renewal: &Renewal) -> Finding {
        Ok(())
    }

    /// An agent that may act at one epoch was told that an older one was fenced. Whether it may still act.
    fn told(
        &mut self,
        _agent: usize,
        _group: &GroupName,
        _held_and_fenced: (Epoch, Epoch),
        _goes_on: bool,
    ) -> Finding {
        Ok(())
    }

    /// A gateway follows other routes than before.
    fn gateway(&mut self, _at: Micros, _gateway: &Gateway) -> Finding {
        Ok(())
    }

    /// Somebody who is to be told of alarms has taken this notice.
    fn notified(&mut self, _target: &NotifyName, _notice: EventId) -> Finding {
        Ok(())
    }

    /// A node knocked at a front door, and hears at this time that it is open.
    fn opened(&mut self, _at: Micros, _door: &Endpoint) -> Finding {
        Ok(())
    }

    /// A user received an answer, or none.
    fn visited(&mut self, _book: &Book, _at: Micros, _visit: &Visit) -> Finding {
        Ok(())
    }

    /// A path of users changed its state.
    fn path_changed(
        &mut self,
        _at: Micros,
        _via: Via,
        _plane: usize,
        _state: PathState,
    ) -> Finding {
        Ok(())
    }

    /// The run is over.
    fn ended(&mut self, _book: &Book, _end: &End<'_>) -> Finding {
        Ok(())
    }
}

/// All of them, for a cluster. Whole states are compared at every index that `compared` divides.
pub fn all(cluster: &Arc<Cluster>, compared: u64) -> Vec<Box<dyn Oracle>> {
    vec![
        Box::new(election_safety::ElectionSafety::default()),
        Box::new(one_vote::OneVote::new(cluster)),
        Box::new(membership::Members::default()),
        Box::new(log_matching::LogMatching),
        Box::new(leader_completeness::LeaderCompleteness::default()),
        Box::new(state_machine_safety::StateMachineSafety::new(compared)),
        Box::new(quorum_decision::QuorumDecision::new(cluster)),
        Box::new(never_older::NeverOlder::default()),
        Box::new(single_writer::SingleWriter::default()),
        Box::new(epoch_owner::EpochOwner::default()),
        Box::new(fences::Fences),
        Box::new(waits::Waits::default()),
        Box::new(restores::Restores::default()),
        Box::new(lineage::Lineage),
        Box::new(trust::Trust),
        Box::new(never_empty::NeverEmpty),
        Box::new(old_answers::OldAnswers),
        Box::new(fail_static::FailStatic::default()),
        Box::new(hold::Hold::new(cluster)),
        Box::new(durable::Durable::new(cluster)),
        Box::new(resumable::Resumable::default()),
        Box::new(bounded::Bounded::default()),
        Box::new(once::Once::default()),
        Box::new(intent::Intent::default()),
        Box::new(guards::Guards::default()),
        Box::new(permitted::Permitted::default()),
        Box::new(drills::Drills::default()),
        Box::new(shifts::Shifts::default()),
        Box::new(homes::Homes::default()),
        Box::new(rules::Rules::default()),
        Box::new(verified::Verified::default()),
        Box::new(witness::Witness::default()),
        Box::new(way_back::WayBack::default()),
        Box::new(paused::Paused::default()),
        Box::new(programs::Programs::default()),
        Box::new(two_persons::TwoPersons::default()),
        Box::new(evacuations::Evacuations::default()),
        Box::new(calendar::Calendar::default()),
        Box::new(delivered::Delivered::default()),
        Box::new(weights::Weights::default()),
        Box::new(explained::Explained::default()),
        Box::new(audit::Audit::default()),
        Box::new(memory::Memory),
        Box::new(linearizable::Linearizable::new(cluster)),
        Box::new(convergence::Convergence),
    ]
}

/// Oracles whose guarantee spans a restore: they remember what was before it.
const ACROSS_RESTORES: [&str; 9] = [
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
/// Oracles that begin again. All others explain the state from the whole log, so they end at a restore.
const AFTER_RESTORES: [&str; 14] = [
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
    "weights",
    "memory",
    "convergence",
];

/// Which oracle goes on after a restore: the old one, a fresh one, or none.
pub fn after_restore(old: Box<dyn Oracle>, fresh: Box<dyn Oracle>) -> Option<Box<dyn Oracle>> {
    if ACROSS_RESTORES.contains(&old.name()) {
        return Some(old);
    }
    AFTER_RESTORES.contains(&old.name()).then_some(fresh)
}

/// Half of `configured`, and one more. The kernel's own arithmetic is under test and not used here.
const fn majority(configured: usize) -> usize {
    configured / 2 + 1
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::{Shape, cluster, group};

    #[test]
    fn writes_and_epochs_from_before_a_restore_are_remembered_after_it() {
        let (cluster, shop) = (Arc::new(cluster(&Shape::default())), group("shop"));
        let epoch = Epoch { generation: 1, counter: 2 };
        let write = |oracle: &mut dyn Oracle, plane| {
            oracle
                .wrote(0, &shop, plane, (epoch, true))
                .and_then(|()| oracle.took(&shop, plane, epoch))
        };
        let (mut found, mut left) = (Vec::new(), 0);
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
    fn whoever_takes_what_is_told_of_each_turn_says_so() {
        let files = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../src/sim/oracle"));
        let mut takers = 0;
        for file in files.expect("the oracles' sources") {
            let path = file.expect("a readable directory").path();
            let text = std::fs::read_to_string(&path).expect("a source");
            let takes = ["fn led(", "fn turned("].iter().any(|f| text.contains(f));
            takers += usize::from(takes);
            assert!(!takes || text.contains("fn hears_turns("), "{}", path.display());
        }
        assert!(takers > 3);
    }
}
