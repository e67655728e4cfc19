//! Derives the Raft membership at each index from the committed commands, independently of the
//! kernel.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::consensus::Membership;
use biplane_kernel::ledger::{Command, MemberCommand, MemberWish, NewFile, RequestKey, Transition};

/// The membership at every index.
#[derive(Clone, Debug, Default)]
pub struct Memberships {
    /// Each membership with the index at which it takes effect. The founding controllers come
    /// first.
    since: Vec<(u64, Membership)>,
    /// The cluster file of each request to replace a controller, by log index. A cancellation
    /// removes all of them.
    plans: BTreeMap<u64, NewFile>,
    /// The requests already applied. A request may be logged again.
    done: BTreeSet<RequestKey>,
    /// The log index and the cluster file of the replacement whose new controller was admitted.
    admitted: Option<(u64, NewFile)>,
}

impl Memberships {
    /// Creates the history of a cluster with these founding voters.
    pub fn of(voters: Vec<u64>) -> Self {
        Self { since: vec![(0, Membership { voters, ..Membership::default() })], ..Self::default() }
    }

    /// Applies the next command of the log. If it completes the replacement of a controller,
    /// returns the cluster file that it activates.
    pub(super) fn take(&mut self, index: u64, command: &Command) -> Option<NewFile> {
        match command {
            Command::Members(MemberCommand::Request { request, wish: change, .. }) => {
                match (self.done.insert(*request), change) {
                    (true, MemberWish::Replace { file, .. }) => {
                        self.plans.entry(index).or_insert_with(|| file.clone());
                    }
                    (true, MemberWish::Cancel {}) => self.plans.clear(),
                    _ => {}
                }
                None
            }
            Command::Members(MemberCommand::Step { plan, step }) => self.step(index, *plan, *step),
            _ => None,
        }
    }

    fn step(&mut self, index: u64, plan: u64, step: Transition) -> Option<NewFile> {
        let mut next = self.since.last()?.1.clone();
        let stands = self.plans.get(&plan);
        let joint = !next.voters_outgoing.is_empty();
        let admitted = self.admitted.as_ref().filter(|(of, _)| *of == plan);
        let mut activated = None;
        match (step, stands, admitted) {
            (Transition::Admit, Some(file), None) if self.admitted.is_none() => {
                let mut ids = file.cluster.voters();
                ids.retain(|id| !next.voters.contains(id));
                next.learners = ids;
                self.admitted = Some((plan, file.clone()));
            }
            (Transition::Enter, Some(file), Some(_)) if !joint => {
                next.voters_outgoing = std::mem::replace(&mut next.voters, file.cluster.voters());
                next.learners.clear();
            }
            (Transition::Leave, _, Some(_)) if joint => {
                next.voters_outgoing.clear();
                self.plans.remove(&plan);
                activated = self.admitted.take().map(|(_, file)| file);
            }
            (Transition::Dismiss, None, Some(_)) if !joint => {
                next.learners.clear();
                self.admitted = None;
            }
            _ => return None,
        }
        self.since.push((index, next));
        activated
    }

    /// Returns the memberships up to `index`, newest first, each with the index at which it took
    /// effect.
    pub(super) fn back_from(&self, index: u64) -> impl Iterator<Item = &(u64, Membership)> {
        self.since.iter().rev().skip_while(move |(from, _)| *from > index)
    }

    /// Returns the membership at `index`, and all later ones.
    pub(super) fn from(&self, index: u64) -> impl Iterator<Item = &Membership> {
        let first = self.since.partition_point(|(from, _)| *from <= index).saturating_sub(1);
        self.since[first..].iter().map(|(_, controllers)| controllers)
    }
}
