//! Determines which controllers a process talks to, and at which addresses.

use biplane_model::MemberId;

use crate::ledger::Ledger;
use crate::ledger::settings::cluster::{Cluster, Member};

/// One process's view of the controllers. The log determines who they are. The process's own
/// cluster file gives their addresses, unless it lacks the controller or the controller was moved.
/// Until the log has a configuration, the file determines both.
#[derive(Clone, Copy, Debug)]
pub struct Roster<'a> {
    pub ledger: &'a Ledger,
    /// The cluster file that the process started with.
    pub file: &'a Cluster,
}

impl<'a> Roster<'a> {
    /// Returns the active configuration, or the file if there is none yet.
    pub fn config(self) -> &'a Cluster {
        self.ledger.config().map_or(self.file, AsRef::as_ref)
    }

    fn joining(self) -> Option<&'a Member> {
        self.ledger.members().change.as_ref().map(|change| &change.new)
    }

    /// Returns the ids of all controllers in order, followed by that of a joining one.
    pub fn ids(self) -> impl Iterator<Item = MemberId> + 'a {
        self.config().members.keys().copied().chain(self.joining().map(|new| new.id))
    }

    /// Returns a controller with the addresses at which this process reaches it.
    pub fn get(self, id: MemberId) -> Option<&'a Member> {
        let joining = || self.joining().filter(|new| new.id == id);
        let logged = self.config().members.get(&id).or_else(joining)?;
        let own = self.file.members.get(&id).filter(|own| own.name == logged.name);
        Some(own.filter(|_| !self.ledger.members().moved.contains(&id)).unwrap_or(logged))
    }

    /// Returns the highest controller id that this process knows of, past or present.
    pub fn highest_id(self) -> MemberId {
        self.ledger.members().highest_id(self.config())
    }
}
