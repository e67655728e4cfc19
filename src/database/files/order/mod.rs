//! Keeps a database's commits from reaching the standby before the files that they may name.
//!
//! An application writes a file, and then commits its row. The database sends that row at once, whereas the file needs a
//! snapshot. So the packets of the database's replication wait in Linux until the standby has all files that were written
//! before them. Unlike a relay, this changes no setting of the database, and its replication outlives the agent.

mod hold;
mod netlink;
mod rule;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use biplane_model::{Concern, ConcernKind, MaxLoss};
use futures_util::future::join_all;
use tokio::sync::watch;
use tokio::time::timeout;

use self::hold::Hold;
use self::netlink::Connection;
use super::Files;
use super::state::{Status, Topic};
use crate::engine::Ports;

/// Delay before a hold that has failed is tried again.
const RETRY: Duration = Duration::from_secs(5);

impl Status {
    fn may_hold_commits(&self) -> bool {
        let loses_nothing = self.entry.as_ref().is_some_and(|it| it.max_loss == MaxLoss::None);
        loses_nothing && !self.is_following
    }
}

/// Holds back the replication of the group's database number `place`, until the future is dropped.
pub async fn keep_order(
    stores: &[Arc<Files>],
    place: usize,
    mut replication: watch::Receiver<Option<Ports>>,
) {
    let Some(first) = stores.first() else { return };
    let tell = |concern: Option<Concern>| {
        first.status().concerns.insert(Topic::Order(place), Vec::from_iter(concern));
    };
    let mut failed: Option<Ports> = None;
    loop {
        let is_wanted = stores.iter().any(|it| it.status().may_hold_commits());
        let ports = replication.borrow_and_update().filter(|_| is_wanted);
        let result = match ports {
            Some(ports) => hold_back(stores, ports, &mut replication, || tell(None)).await,
            None => Ok(()),
        };
        let last = std::mem::replace(&mut failed, ports.filter(|_| result.is_err()));
        match result {
            // The first failure may only mean that the connection has ended.
            Err(error) if last == failed => tell(Some(concern(&error))),
            Err(error) => tracing::debug!(%error, "commits no longer wait for files"),
            Ok(()) if replication.borrow().is_some_and(|it| is_wanted && Some(it) != ports) => {
                continue;
            }
            Ok(()) => tell(None),
        }
        // The engine outlives this future.
        let _ = timeout(RETRY, replication.changed()).await;
    }
}

fn concern(error: &io::Error) -> Concern {
    Concern::new(
        ConcernKind::Warning,
        format!("after a failover, rows may name missing files: {error}"),
        "install `iptables`, and run the database in the agent's network",
    )
}

/// Ends when the standby has another connection. A server that stops names none, and still sends its last commits.
async fn hold_back(
    stores: &[Arc<Files>],
    ports: Ports,
    replication: &mut watch::Receiver<Option<Ports>>,
    has_begun: impl FnOnce(),
) -> io::Result<()> {
    let standby = stores[0].status().entry.as_ref().and_then(|it| it.other.socket());
    let hold = Hold::begin(Connection::find(ports, standby.map(|it| it.ip())).await?).await?;
    has_begun();
    let copied = || async {
        join_all(stores.iter().map(|it| it.await_copy())).await;
    };
    tokio::select! {
        Err(error) = hold.run(copied) => Err(error),
        _ = replication.wait_for(|it| it.is_some_and(|it| it != ports)) => Ok(()),
    }
}
