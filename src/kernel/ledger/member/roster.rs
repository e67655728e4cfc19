//! Which controllers a process talks to, and where it finds them.

use crate::domain::MemberId;
use crate::ledger::Ledger;
use crate::ledger::settings::cluster::{Cluster, Member};

/// The controllers as one process knows them. The log says who they are. The process's own cluster file says where, unless the
/// controller is not in it or was moved. Before the log has a configuration, the file says both.
#[derive(Clone, Copy, Debug)]
pub struct Roster<'a> {
    /// What the cluster has agreed.
    pub ledger: &'a Ledger,
    /// The cluster file that the process started with.
    pub file: &'a Cluster,
}

impl<'a> Roster<'a> {
    /// The active configuration, or else the file.
    pub fn config(self) -> &'a Cluster {
        self.ledger.config().map_or(self.file, AsRef::as_ref)
    }

    fn joining(self) -> Option<&'a Member> {
        self.ledger.members().change.as_ref().map(|change| &change.new)
    }

    /// The ids of all controllers in order, and of the one that is joining.
    pub fn ids(self) -> impl Iterator<Item = MemberId> + 'a {
        self.config().members.keys().copied().chain(self.joining().map(|new| new.id))
    }

    /// One of them, with the addresses at which this process reaches it.
    pub fn get(self, id: MemberId) -> Option<&'a Member> {
        let joining = || self.joining().filter(|new| new.id == id);
        let logged = self.config().members.get(&id).or_else(joining)?;
        let own = self.file.members.get(&id).filter(|own| own.name == logged.name);
        Some(own.filter(|_| !self.ledger.members().moved.contains(&id)).unwrap_or(logged))
    }

    /// The highest id that this process knows a controller to have had.
    pub fn highest_id(self) -> MemberId {
        self.ledger.members().highest_id(self.config())
    }
}
