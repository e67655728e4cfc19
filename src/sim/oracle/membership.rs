//! Oracle for membership:
//!
//! - At every index, each controller's ledger, Raft and snapshots have the controllers that the log
//!   implies.
//! - Each applied entry is on a majority of those controllers' disks.
//! - A controller id is used only once.
//! - A new controller votes only once it has the log.
//! - A replaced controller is allowed to stop (released) only when all others know that it left.

use std::collections::BTreeSet;

use biplane_kernel::consensus::{Membership, PersistBatch};
use biplane_kernel::controller::View;
use biplane_kernel::ledger::{Command, MemberCommand};

use super::{Book, Committed, Finding, Oracle, majority};
use crate::queue::Micros;

/// The state of the membership oracle.
#[derive(Clone, Debug, Default)]
pub(super) struct Members {
    /// The ids that have been admitted as learners.
    admitted: BTreeSet<u64>,
    /// Snapshots at indices that no node has published yet, as (node, index, controllers).
    snapshots: Vec<(usize, u64, Membership)>,
}

fn is_due(book: &Book, index: u64, controllers: &Membership, what: impl Fn() -> String) -> Finding {
    match book.memberships.from(index).next() {
        Some(due) if !due.same_as(controllers) && !book.settings.blind() => {
            Err(format!("{} has {controllers} at index {index}, and the log says {due}", what()))
        }
        _ => Ok(()),
    }
}

/// Returns whether the entry is on a majority of the voters' disks, in both halves of a joint
/// membership.
fn is_durable(book: &Book, entry: &Committed, controllers: &Membership) -> bool {
    let holds =
        |id: &&u64| book.of(**id).is_some_and(|it| it.durable.reaches(entry.index, entry.term));
    let enough =
        |half: &[u64]| half.is_empty() || half.iter().filter(holds).count() >= majority(half.len());
    enough(&controllers.voters) && enough(&controllers.voters_outgoing)
}

impl Members {
    /// Checks a change of membership from `before`, in force from index `since`, to `now`.
    fn changed(
        &mut self,
        book: &Book,
        now: &Membership,
        (since, before): &(u64, Membership),
    ) -> Finding {
        for id in now.learners.iter().filter(|id| !before.learners.contains(id)) {
            let known =
                book.memberships.back_from(*since).any(|(_, controllers)| controllers.names(*id));
            if known || !self.admitted.insert(*id) {
                return Err(format!("member {id} is admitted, and its id was used before"));
            }
        }
        for id in now.voters.iter().filter(|id| !before.has_voter(**id)) {
            if book.of(*id).is_none_or(|disk| disk.commit < *since) {
                return Err(format!(
                    "member {id} votes, and its disk lacks the log up to its admission at {since}"
                ));
            }
        }
        Ok(())
    }
}

/// Checks that every remaining controller has durably committed the departure of the released
/// controller.
fn released(book: &Book, entry: &Committed, id: u64) -> Finding {
    let gone = book.memberships.back_from(entry.index).take_while(|(_, it)| !it.names(id));
    let Some((left, then)) = gone.last() else {
        return Err(format!("member {id} is released, and has not left"));
    };
    let stays = |controller: &&u64| {
        book.memberships.from(entry.index).all(|it| it.voters.contains(controller))
    };
    let lacks = |controller: &&u64| book.of(**controller).is_some_and(|disk| disk.commit < *left);
    match then.voters.iter().filter(stays).find(lacks) {
        Some(controller) => Err(format!(
            "member {id} is released, and member {controller} does not know that it left at {left}"
        )),
        None => Ok(()),
    }
}

impl Oracle for Members {
    fn name(&self) -> &'static str {
        "membership"
    }

    fn ordered(&mut self, _book: &Book, node: usize, batch: &PersistBatch) -> Finding {
        let snapshot = batch.snapshot.as_ref();
        self.snapshots.extend(snapshot.map(|it| (node, it.index, it.membership.clone())));
        Ok(())
    }

    fn committed(&mut self, book: &Book, entry: &Committed) -> Finding {
        if book.settings.blind() {
            return Ok(());
        }
        // The leader may commit an entry before it has applied the preceding change of membership.
        let mut counted_by = book.memberships.back_from(entry.index - 1).take(2);
        if !counted_by.any(|(_, controllers)| is_durable(book, entry, controllers)) {
            return Err(format!(
                "entry {} was applied before a majority of the members held it",
                entry.index
            ));
        }
        let mut back = book.memberships.back_from(entry.index);
        if let (Some((since, now)), Some(before)) = (back.next(), back.next())
            && *since == entry.index
        {
            self.changed(book, now, before)?;
        }
        for command in entry.envelope.iter().flat_map(|envelope| &envelope.commands) {
            if let Command::Members(MemberCommand::Release { member }) = command {
                released(book, entry, member.0)?;
            }
        }
        Ok(())
    }

    fn published(&mut self, book: &Book, _at: Micros, node: usize, view: &View) -> Finding {
        let known = book.last();
        for (node, index, controllers) in
            self.snapshots.extract_if(.., |(_, index, _)| *index <= known)
        {
            is_due(book, index, &controllers, || format!("a snapshot of node {}", node + 1))?;
        }
        let Some(config) = &view.cluster else { return Ok(()) };
        let controllers = view.ledger.members().membership(config);
        is_due(book, view.applied, &controllers, || format!("the ledger of node {}", node + 1))
    }

    fn counts(
        &mut self,
        book: &Book,
        node: usize,
        controllers: &Membership,
        leads: bool,
    ) -> Finding {
        let here = &book.nodes[node];
        let name = node + 1;
        if leads && !controllers.has_voter(here.id) {
            return Err(format!("node {name} leads, and is not among its own {controllers}"));
        }
        // Raft adopts the controllers of a leader's snapshot before the snapshot is written and
        // applied.
        let index = here.applied.max(here.ordered.begins());
        let unknown = index == 0 || index > book.last() || book.settings.blind();
        if unknown || book.memberships.from(index).any(|due| due.same_as(controllers)) {
            return Ok(());
        }
        is_due(book, index, controllers, || format!("the Raft of node {name}"))
    }
}
