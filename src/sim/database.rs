//! A simulated database: one server on each plane, replication between them, and clients that
//! remember which writes were acknowledged. The servers behave as `biplane_database::Engine`
//! requires of a real one.

use std::collections::BTreeSet;
use std::time::Duration;

use biplane_model::{DatabaseRole, DatabaseState, Epoch, Fork, MaxLoss, labelled};

use super::queue::Micros;

labelled! {
    /// A fault of the database server on one plane, of its links, or of its agent.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum DatabaseTrouble {
        /// The server ends, and cannot be started until the fault is over.
        Crash = "crashes",
        /// The server keeps its port open, but answers nothing.
        Hang = "hangs",
        /// No promotion or start finishes until the fault is over.
        SlowStart = "starts-slowly",
        /// No write travels between the servers.
        ReplicationCut = "cannot-replicate",
        /// Writes reach the standby late, by a quarter of the fault's duration.
        Lag = "lags",
        /// The two agents cannot reach each other.
        PeerCut = "loses-peer",
        /// Messages between the two agents are lost, delayed and duplicated.
        PeerRough = "hears-peer-badly",
        /// The agent reaches no controller, but still reaches the other agent.
        ControllersCut = "loses-controllers",
        /// The agent exits as for an upgrade, and its next process starts after the duration.
        HandOver = "changes-agent",
        /// The application's health page fails, and so does each start.
        ApplicationFails = "has-broken-application",
        /// One of the application's other units has failed.
        WorkerFails = "has-failed-worker",
        /// No stop or fence ends the application's processes.
        ApplicationStays = "has-unkillable-application",
    }
}

impl DatabaseTrouble {
    pub(crate) const fn needs_application(self) -> bool {
        matches!(self, Self::ApplicationFails | Self::WorkerFails | Self::ApplicationStays)
    }

    pub(crate) fn of_servers() -> Vec<Self> {
        Self::ALL.into_iter().filter(|it| !it.needs_application()).collect()
    }
}

/// Something that a scenario can expect of the database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DatabaseFact {
    /// The server on this plane has this role.
    Role(usize, DatabaseRole),
    /// The log has a guarantee of the primary's agent.
    Guarantee,
    /// A new primary lacks an acknowledged write.
    WriteLost,
    /// A server discarded writes in order to follow the primary.
    ForkDiscarded,
}

/// An event that the oracles judge.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Observation {
    /// A server took a client's write.
    Accepted { plane: usize },
    /// A server became the primary.
    Promoted {
        plane: usize,
        epoch: Epoch,
        /// The time from the first to the last acknowledged write that it lacks, if it lacks any.
        lost: Option<Micros>,
    },
    /// An application's files were promoted without the writes of this long.
    FilesLost { epoch: Epoch, lost: Micros },
    /// An application's files were promoted without writes that no user was waiting for, or that none was told of.
    FilesLeft { plane: usize, epoch: Epoch },
    /// An application's units run on both planes.
    RunsTwice,
    /// An agent or its guard stopped a primary whose hosts and links had no recent fault.
    StoppedUnprovoked { epoch: Epoch },
    /// A server discarded a fork.
    Discarded(Discarded),
}

/// A fork that a server has given up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Discarded {
    pub fork: String,
    /// Whether a client was told that one of its writes is saved.
    pub was_acknowledged: bool,
}

/// A committed transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Write {
    /// Grows with each write on either server.
    number: u64,
    at: Micros,
}

/// One database server.
#[derive(Clone, Debug, Default)]
pub struct Server {
    pub role: DatabaseRole,
    /// The epoch of the lease under which it was last activated.
    pub epoch: Option<Epoch>,
    /// The time at which the promotion or start in progress finishes.
    pub ready_at: Option<Micros>,
    pub synchronous: bool,
    pub streaming: bool,
    /// It answers nothing until this time.
    pub hung_until: Micros,
    /// It cannot be started until this time.
    pub broken_until: Micros,
    /// No promotion finishes until this time.
    pub slow_until: Micros,
    /// Whether it is set up as a standby, even while it is stopped.
    replica: bool,
    history: u64,
    log: Vec<Write>,
    /// The number of writes in `log` for which no client waits any more.
    answered: usize,
    fork: Option<Fork>,
}

impl Server {
    /// Returns what an engine reports.
    pub fn state(&self, now: Micros) -> DatabaseState {
        if self.hung_until > now {
            return DatabaseState::of_role(DatabaseRole::Unresponsive);
        }
        DatabaseState {
            role: self.role,
            history: self.history.to_string(),
            position: Some(self.log.len() as u64),
            streaming: self.streaming,
            synchronous: self.synchronous && self.role == DatabaseRole::Primary,
            fork: self.fork.clone(),
            ..DatabaseState::default()
        }
    }

    pub const fn is_running(&self) -> bool {
        matches!(self.role, DatabaseRole::Primary | DatabaseRole::Standby)
    }

    pub fn has(&self, write: Write) -> bool {
        self.log.binary_search(&write).is_ok()
    }

    /// Ends the server's process. Clients that wait get no acknowledgement.
    pub const fn halt(&mut self) {
        if self.is_running() {
            self.role = DatabaseRole::Stopped;
        }
        (self.ready_at, self.hung_until) = (None, 0);
        (self.synchronous, self.streaming) = (false, false);
    }

    /// Stops all writes. A standby is spared, unless its promotion has begun.
    pub fn fence(&mut self) {
        if self.role == DatabaseRole::Primary || self.ready_at.is_some() {
            self.halt();
        }
    }

    /// Returns the number of its writes that `other` lacks.
    pub(crate) fn ahead_of(&self, other: &Self) -> usize {
        self.log.iter().rev().take_while(|write| !other.has(**write)).count()
    }
}

/// The result of an attempt to follow the other server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Followed {
    Failed,
    Standby,
    /// It is a standby, after discarding a fork.
    Discarded(Discarded),
}

/// Both servers and their clients.
#[derive(Clone, Debug)]
pub struct Database {
    pub servers: [Server; 2],
    /// The acknowledged writes that no promotion has lost, each with the time of its
    /// acknowledgement.
    acknowledged: Vec<(Write, Micros)>,
    /// The acknowledged writes that a promotion has lost.
    lost: BTreeSet<Write>,
    /// The last number that was given to a write or a history.
    last_number: u64,
    /// The epoch of the last promotion or start.
    pub(crate) promoted_at: Option<Epoch>,
}

impl Default for Database {
    /// Creates a primary on the first plane and its standby, as they exist before any agent runs.
    fn default() -> Self {
        let primary = Server { role: DatabaseRole::Primary, ..Server::default() };
        let standby = Server { role: DatabaseRole::Standby, replica: true, ..Server::default() };
        Self {
            servers: [primary, standby],
            acknowledged: Vec::new(),
            lost: BTreeSet::new(),
            last_number: 0,
            promoted_at: None,
        }
    }
}

impl Database {
    const fn pair(&mut self, plane: usize) -> (&mut Server, &mut Server) {
        let [first, second] = &mut self.servers;
        if plane == 0 { (first, second) } else { (second, first) }
    }

    /// Commits a write on a primary.
    pub fn write(&mut self, plane: usize, now: Micros) -> Write {
        self.last_number += 1;
        let write = Write { number: self.last_number, at: now };
        self.servers[plane].log.push(write);
        write
    }

    /// Acknowledges the writes that a primary need not wait for. Returns whether there were any.
    pub fn acknowledge(&mut self, plane: usize, now: Micros) -> bool {
        let (primary, standby) = self.pair(plane);
        let safe = match (primary.synchronous, standby.streaming) {
            (false, _) => primary.log.len(),
            (true, true) => standby.log.len(),
            (true, false) => 0,
        };
        let new = primary.log.get(primary.answered..safe).unwrap_or_default().to_vec();
        primary.answered += new.len();
        self.acknowledged.extend(new.iter().map(|write| (*write, now)));
        !new.is_empty()
    }

    /// Sends the standby on `plane` the writes that were committed until `until`.
    pub fn replicate(&mut self, plane: usize, until: Micros) {
        let (standby, primary) = self.pair(plane);
        standby.streaming = standby.role == DatabaseRole::Standby
            && standby.replica
            && primary.role == DatabaseRole::Primary
            && standby.ahead_of(primary) == 0;
        if standby.streaming {
            standby.history = primary.history;
            let new = primary.log[standby.log.len()..].iter();
            standby.log.extend(new.take_while(|write| write.at <= until));
        }
    }

    /// Begins to make a server the primary, which it will be at `ready_at`.
    pub fn activate(&mut self, plane: usize, epoch: Epoch, ready_at: Micros) {
        let server = &mut self.servers[plane];
        server.epoch = Some(epoch);
        if server.role != DatabaseRole::Primary {
            server.ready_at = Some(ready_at);
            (server.replica, server.streaming) = (false, false);
        }
    }

    /// Finishes a promotion or a start. Returns the time from the first to the last acknowledged
    /// write that is now lost, if any is.
    pub fn promote(&mut self, plane: usize) -> Option<Micros> {
        self.last_number += 1;
        let (server, other) = (&self.servers[plane], &self.servers[1 - plane]);
        let wrote_last = server.role == DatabaseRole::Stopped && other.replica;
        let server = &mut self.servers[plane];
        if !wrote_last {
            server.history = self.last_number;
        }
        (server.role, server.ready_at, server.fork) = (DatabaseRole::Primary, None, None);
        server.answered = server.log.len();
        self.promoted_at = server.epoch;
        let lost = self.acknowledged.extract_if(.., |(write, _)| !server.has(*write));
        let (writes, times): (Vec<Write>, Vec<Micros>) = lost.unzip();
        self.lost.extend(writes);
        Some(times.last()? - times.first()?)
    }

    /// Returns whether the server on `plane` lacks more acknowledged writes than a failover may lose.
    pub(crate) fn loses_more_than(&self, plane: usize, max_loss: MaxLoss) -> bool {
        let lacking =
            self.acknowledged.iter().filter(|(write, _)| !self.servers[plane].has(*write));
        let mut times = lacking.map(|(_, at)| *at);
        let Some(first) = times.next() else { return false };
        let span = Duration::from_micros(times.next_back().unwrap_or(first) - first);
        max_loss == MaxLoss::None || span > max_loss.span()
    }

    /// Makes a server a standby of the other one. `reaches` is whether that one answers, and
    /// `discard` is the id of a fork that may be discarded.
    pub fn follow(&mut self, plane: usize, reaches: bool, discard: Option<&str>) -> Followed {
        let was_acknowledged = self.lost.iter().any(|it| self.servers[plane].has(*it));
        let (server, other) = self.pair(plane);
        let compares = reaches && other.role == DatabaseRole::Primary;
        if server.role == DatabaseRole::Primary || !(compares || server.replica) {
            return Followed::Failed;
        }
        let mut followed = Followed::Standby;
        if compares && !(server.replica && server.ahead_of(other) == 0) {
            let ahead = server.ahead_of(other);
            let id = format!("{}-{}", server.history, server.log.len());
            let transactions = Some(ahead as u64);
            server.fork = Some(Fork { id: id.clone(), transactions, saved: None });
            if ahead > 0 && discard != Some(&id) {
                (server.role, server.replica) = (DatabaseRole::Forked, false);
                return Followed::Failed;
            }
            if ahead > 0 {
                server.log.truncate(server.log.len() - ahead);
                followed = Followed::Discarded(Discarded { fork: id, was_acknowledged });
            }
        }
        (server.role, server.replica) = (DatabaseRole::Standby, true);
        followed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EPOCH: Epoch = Epoch { generation: 1, counter: 2 };

    /// Writes on the first plane at the times 10 to 50, of which the standby receives two, and then
    /// promotes the standby. Returns the loss.
    fn fail_over(database: &mut Database) -> Option<Micros> {
        for now in [10, 20, 30, 40, 50] {
            database.write(0, now);
            database.replicate(1, now.min(20));
            database.acknowledge(0, now);
        }
        database.servers[0].fence();
        database.activate(1, EPOCH, 60);
        database.promote(1)
    }

    #[test]
    fn only_an_asynchronous_primary_loses_acknowledged_writes() {
        assert_eq!(fail_over(&mut Database::default()), Some(20));
        let mut synchronous = Database::default();
        synchronous.servers[0].synchronous = true;
        assert_eq!(fail_over(&mut synchronous), None);
    }

    #[test]
    fn old_primary_follows_only_with_permission_for_its_fork() {
        let mut database = Database::default();
        fail_over(&mut database);
        assert_eq!(database.follow(0, true, Some("another")), Followed::Failed);
        let state = database.servers[0].state(0);
        let fork = state.fork.expect("it was compared");
        assert_eq!((state.role, fork.transactions), (DatabaseRole::Forked, Some(3)));
        let discarded = Discarded { fork: fork.id.clone(), was_acknowledged: true };
        assert_eq!(database.follow(0, true, Some(&fork.id)), Followed::Discarded(discarded));
        database.replicate(0, 100);
        assert!(database.servers[0].streaming);
    }
}
