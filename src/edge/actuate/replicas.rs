//! A target that several servers hold, such as a DNS name with more than one primary.
//!
//! Each server that answers is read and written, with its own precondition. So it does not matter
//! whether the servers replicate to each other, and one that is down does not block a switchover.
//! The permission check needs them all.

use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::time::{Instant, timeout_at};

use super::interface::{Failure, Observed, Reply, Target, Wanted};
use super::limits;
use super::standing::{Inspection, compare};

/// One server of a target.
#[derive(Debug)]
pub(super) struct Replica {
    /// The server's address, for messages.
    pub(super) name: String,
    pub(super) target: Box<dyn Target>,
}

#[derive(Debug)]
pub(super) struct Replicas {
    pub(super) servers: Vec<Replica>,
    pub(super) timeout: Duration,
}

impl Replicas {
    /// Makes one call for each server at once, and returns the results in the servers' order. After
    /// the first success, the others get at most `patience`.
    async fn gather<T>(
        &self,
        calls: Vec<Reply<'_, T>>,
        patience: Duration,
    ) -> Vec<Result<T, Failure>> {
        let silent = |it: &Replica| Err(Failure::Unknown(format!("{} did not answer", it.name)));
        let mut results: Vec<_> = self.servers.iter().map(silent).collect();
        let mut running = FuturesUnordered::new();
        for (index, call) in calls.into_iter().enumerate() {
            running.push(numbered(index, call));
        }
        // Give up before the call times out, so that the failure names the server.
        let mut deadline = Instant::now() + self.timeout * 9 / 10;
        while let Ok(Some((index, result))) = timeout_at(deadline, running.next()).await {
            if result.is_ok() {
                deadline = deadline.min(Instant::now() + patience);
            }
            results[index] = result;
        }
        results
    }
}

async fn numbered<T>(index: usize, call: Reply<'_, T>) -> (usize, Result<T, Failure>) {
    (index, call.await)
}

/// Returns the failure that an operator should see first.
fn worst<T>(results: &[Result<T, Failure>]) -> Option<Failure> {
    let failures = results.iter().filter_map(|result| result.as_ref().err());
    failures.min_by_key(|failure| (!failure.is_lasting(), **failure != Failure::Newer)).cloned()
}

/// Combines the servers' observations. The result has the stamp of a server that forbids a write,
/// or else the newest stamp. Servers that could not be read are ignored, unless all failed.
fn combine(wanted: &Wanted, results: Vec<Result<Observed, Failure>>) -> Result<Observed, Failure> {
    let failure = worst(&results);
    let replicas: Vec<Option<Observed>> = results.into_iter().map(Result::ok).collect();
    let deciding = replicas.iter().flatten().max_by_key(|seen| {
        let own = seen.stamp.as_ref().filter(|stamp| stamp.group == wanted.group.as_str());
        let standing = compare(wanted, seen);
        (matches!(standing, Ok(Inspection::Ahead)), standing.is_err(), own.map(|it| it.epoch))
    });
    let Some(deciding) = deciding else { return Err(failure.unwrap_or(Failure::Newer)) };
    let stamp = deciding.stamp.clone();
    let matches = replicas.iter().flatten().all(|it| compare(wanted, it) == Ok(Inspection::InSync));
    Ok(Observed { stamp, matches, version: String::new(), replicas })
}

impl Target for Replicas {
    fn observe<'a>(&'a self, wanted: &'a Wanted) -> Reply<'a, Observed> {
        let calls = self.servers.iter().map(|server| server.target.observe(wanted)).collect();
        Box::pin(async move { combine(wanted, self.gather(calls, limits::REPLICA_WAIT).await) })
    }

    fn apply<'a>(&'a self, wanted: &'a Wanted, expected: &'a Observed) -> Reply<'a, ()> {
        let mut calls: Vec<Reply<'a, ()>> = Vec::new();
        for (server, seen) in self.servers.iter().zip(&expected.replicas) {
            calls.push(match seen {
                Some(seen) => server.target.apply(wanted, seen),
                // Without a precondition, the server must be read first.
                None => Box::pin(std::future::ready(Err(Failure::Newer))),
            });
        }
        Box::pin(async move {
            let results = self.gather(calls, limits::REPLICA_WAIT).await;
            // The read-back shows whether a server that failed briefly still needs the write.
            let written = results.iter().any(Result::is_ok);
            worst(&results).filter(|failure| failure.is_lasting() || !written).map_or(Ok(()), Err)
        })
    }

    fn check<'a>(&'a self, wanted: &'a Wanted) -> Reply<'a, ()> {
        let calls = self.servers.iter().map(|server| server.target.check(wanted)).collect();
        Box::pin(async move { worst(&self.gather(calls, self.timeout).await).map_or(Ok(()), Err) })
    }
}

#[cfg(test)]
mod tests {
    use super::super::interface::tests::wanted;
    use super::*;

    #[test]
    fn servers_that_answer_decide_and_the_newest_stamp_counts() {
        let route = wanted(5, "east", 0);
        let at = |counter| {
            let stamp = Some(wanted(counter, "east", 0).stamp());
            Ok(Observed { stamp, matches: true, ..Observed::default() })
        };
        let away = || Err(Failure::Unknown("away".to_owned()));
        let standing = |results| compare(&route, &combine(&route, results)?);
        assert_eq!(standing(vec![away(), at(5)]), Ok(Inspection::InSync));
        assert_eq!(standing(vec![at(4), at(5)]), Ok(Inspection::Differs));
        assert_eq!(standing(vec![at(6), at(5)]), Ok(Inspection::Ahead));
        assert_eq!(standing(vec![away(), away()]), Err(Failure::Unknown("away".to_owned())));
    }
}
