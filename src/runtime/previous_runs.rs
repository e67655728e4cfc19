//! Tracks the earlier processes (runs) of a lease holder (an agent or a gateway) on the same data
//! directory. Each registration tells the controllers that those runs have ended, so that fencing
//! does not wait for them. They are forgotten once every registration has been accepted.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use biplane_io::agent::FenceStore;
use biplane_kernel::lease::{AgentInput, Run};
use biplane_model::{GroupName, PlaneName};

/// A plane and group for which a holder registers.
pub(super) type RegistrationKey = (PlaneName, GroupName);

/// A holder's earlier runs, and the registrations that have reported their end.
#[derive(Debug)]
pub(super) struct PreviousRuns {
    kept: Arc<Mutex<FenceStore>>,
    runs: BTreeSet<Run>,
    reported: Mutex<BTreeSet<RegistrationKey>>,
}

impl PreviousRuns {
    /// Creates the tracker for `runs`, which have ended according to the disk and have not been
    /// reported yet.
    pub(super) const fn new(kept: Arc<Mutex<FenceStore>>, runs: BTreeSet<Run>) -> Self {
        Self { kept, runs, reported: Mutex::new(BTreeSet::new()) }
    }

    /// Handles a response from the controllers for `plane`. `all` lists every registration that
    /// this holder currently needs.
    pub(super) async fn handle_response(
        &self,
        plane: &PlaneName,
        reply: &AgentInput,
        all: &BTreeSet<RegistrationKey>,
    ) {
        let AgentInput::Registered { asked, refused } = reply else { return };
        if self.runs.is_empty() || !self.is_last(plane, asked.difference(refused), all) {
            return;
        }
        let kept = Arc::clone(&self.kept);
        let runs = self.runs.clone();
        let write = move || kept.lock().unwrap_or_else(PoisonError::into_inner).answered(&runs);
        if let Ok(Err(error)) = tokio::task::spawn_blocking(write).await {
            tracing::warn!(
                "cannot record that earlier runs were reported, so the next process reports them again: {error}"
            );
        }
    }

    /// Records the accepted registrations and returns whether they complete the set.
    fn is_last<'a>(
        &self,
        plane: &PlaneName,
        given: impl Iterator<Item = &'a GroupName>,
        all: &BTreeSet<RegistrationKey>,
    ) -> bool {
        let mut reported = self.reported.lock().unwrap_or_else(PoisonError::into_inner);
        let before = all.is_subset(&reported);
        reported.extend(given.map(|group| (plane.clone(), group.clone())));
        !before && all.is_subset(&reported)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn earlier_runs_are_reported_until_all_registrations_succeed() {
        let dir = tempfile::tempdir().expect("a directory");
        let group = |name: &str| GroupName::new(name).expect("a name");
        let east = PlaneName::new("east").expect("a name");
        let all = [(east.clone(), group("db")), (east.clone(), group("mail"))].into();
        let mut kept = FenceStore::open(dir.path()).expect("an empty directory");
        assert!(kept.begin(Run(1)).expect("a disk").is_empty());
        let runs = kept.begin(Run(2)).expect("a disk");
        assert_eq!(runs, [Run(1)].into());
        let kept = Arc::new(Mutex::new(kept));
        let earlier = PreviousRuns::new(Arc::clone(&kept), runs);
        let registered = |asked: &[&str], refused: &[&str]| AgentInput::Registered {
            asked: asked.iter().map(|name| group(name)).collect(),
            refused: refused.iter().map(|name| group(name)).collect(),
        };
        let left = |run| {
            let mut kept = kept.lock().expect("nobody panicked");
            kept.begin(Run(run)).expect("a disk").contains(&Run(1))
        };
        // Groups may register separately or together, and one may be refused for a while.
        earlier.handle_response(&east, &registered(&["db", "mail"], &["mail"]), &all).await;
        assert!(left(3));
        earlier.handle_response(&east, &registered(&["mail"], &[]), &all).await;
        assert!(!left(4));
    }
}
