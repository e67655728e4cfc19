//! Keeps a database's commits from reaching the standby before the files that they may name.
//!
//! An application writes a file, and then commits its row. The database sends that row at once, whereas the file needs a
//! snapshot. So the packets of the database's replication wait in Linux until the standby has all files that were written
//! before them. Unlike a relay, this changes no setting of the database, and its connection outlives the agent.
//!
//! An application also deletes a row, and then its file. That order survives only if its commit has waited for the standby.

mod hold;
mod netlink;
mod rule;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use biplane_model::{Concern, ConcernKind, MaxLoss, ServiceName};
use futures_util::future::join_all;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use self::hold::Hold;
use self::netlink::Connection;
use self::rule::{Rule, Rules};
use super::Files;
use super::state::{Status, Topic, Writes};
use crate::engine::Ports;

/// Time between two looks at the rule, which a reload of the firewall removes.
const CHECK_EVERY: Duration = Duration::from_secs(2);
/// The same while nothing is held.
const IDLE_CHECK_EVERY: Duration = Duration::from_secs(15);

/// A database beside a group's files.
#[derive(Debug)]
pub struct Order<'a, F> {
    pub files: &'a [Arc<Files>],
    pub name: &'a ServiceName,
    pub replication: watch::Receiver<Option<Ports>>,
    /// Returns the database's `max_loss`, once it is known.
    pub max_loss: F,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Duty {
    /// The controllers have not answered yet, so the rule of an earlier process stays.
    Unknown,
    /// A time in `max_loss` allows any order.
    None,
    Follow,
    Hold,
}

impl Status {
    fn duty(&self) -> Duty {
        match &self.entry {
            None => Duty::Unknown,
            Some(entry) if entry.max_loss != MaxLoss::None => Duty::None,
            Some(_) if self.is_following => Duty::Follow,
            Some(_) => Duty::Hold,
        }
    }

    fn may_be_ahead_of_standby(&self) -> bool {
        self.holds_commits() && (self.writes == Writes::Open || self.owes_last_copy())
    }
}

/// The application outlives an agent that exits. The rule then stays, so that no commit passes until the next agent copies the files.
struct AtExit<'a> {
    rule: &'a Rule<'a>,
    files: &'a [Arc<Files>],
}

impl Drop for AtExit<'_> {
    fn drop(&mut self) {
        if !self.files.iter().any(|it| it.status().may_be_ahead_of_standby()) {
            self.rule.remove();
        }
    }
}

impl<F: Fn() -> Option<MaxLoss>> Order<'_, F> {
    /// Runs until the future is dropped.
    pub async fn keep(self) {
        let Some(first) = self.files.first() else { return };
        let (rules, mut replication) = (Rules::of(self.name), self.replication.clone());
        let mut failed: Option<Ports> = None;
        loop {
            let (duty, ports) = (self.duty(), *replication.borrow_and_update());
            let mut pause = IDLE_CHECK_EVERY;
            match (duty, ports) {
                (Duty::Hold, Some(ports)) => {
                    let Err(error) = self.hold_back(&rules, ports).await else { continue };
                    tracing::debug!(%error, "commits no longer wait for files");
                    // Without a reader of its queue, the rule would stop the replication.
                    let _ = rules.clear().await;
                    // The first failure may only mean that the connection has ended.
                    if failed.replace(ports) == Some(ports) {
                        self.tell(Err(error));
                    }
                    pause = CHECK_EVERY;
                }
                (Duty::Hold, None) => self.tell(rules.check().await),
                (Duty::Follow, _) => self.tell(rules.clear().await),
                (Duty::None, _) => self.tell(rules.clear().await.or(Ok(()))),
                (Duty::Unknown, _) => {}
            }
            let mut changes = first.changes.subscribe();
            let has_other_duty = async {
                while self.duty() == duty {
                    // The sender lives as long as the files.
                    let _ = changes.changed().await;
                }
            };
            tokio::select! {
                _ = timeout(pause, replication.changed()) => {}
                () = has_other_duty => {}
            }
        }
    }

    fn duty(&self) -> Duty {
        if (self.max_loss)().is_some_and(|it| it != MaxLoss::None) {
            return Duty::None;
        }
        let mut duties = self.files.iter().map(|it| it.status().duty());
        duties.find(|it| *it != Duty::None).unwrap_or(Duty::None)
    }

    fn tell(&self, result: io::Result<()>) {
        let concern = result.err().map(|error| {
            Concern::new(
                ConcernKind::Warning,
                format!("after a failover, rows may name missing files: {error}"),
                "install `iptables` there, or let the database use that host's network",
            )
        });
        self.files[0]
            .status()
            .concerns
            .insert(Topic::Order(self.name.clone()), Vec::from_iter(concern));
    }

    /// Ends when the standby has another connection. A server that stops names none, and still sends its last commits.
    async fn hold_back(&self, rules: &Rules, ports: Ports) -> io::Result<()> {
        let standby = self.files[0].status().entry.as_ref().and_then(|it| it.other.socket());
        let connection = Connection::find(ports, standby.map(|it| it.ip())).await?;
        let rule = rules.for_connection(ports, connection.peer);
        let hold = Hold::begin(&connection, rule.queue()).await?;
        let _at_exit = AtExit { rule: &rule, files: self.files };
        let copied = || async {
            join_all(self.files.iter().map(|it| it.await_copy())).await;
        };
        let keep_rule = async {
            while self.duty() == Duty::Hold {
                self.tell(rule.ensure().await);
                sleep(CHECK_EVERY).await;
                connection.unsent().await?;
            }
            Ok(())
        };
        let mut replication = self.replication.clone();
        tokio::select! {
            Err(error) = hold.run(copied) => Err(error),
            ended = keep_rule => ended,
            _ = replication.wait_for(|it| it.is_some_and(|it| it != ports)) => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests;
