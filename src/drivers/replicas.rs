//! A target that several servers hold, such as a DNS name with more than one primary.
//!
//! Each server that answers is read and written, with its own precondition. So it does not matter
//! whether the servers replicate to each other, and one that is down does not delay the others. The
//! target is in sync only when all of them show the route.

use std::time::Duration;

use biplane_kernel::driver::{Failure, Inspection, Observed, Wanted, compare};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use tokio::time::{Instant, timeout_at};

use super::interface::{Reply, Target};
use super::limits;

/// One server of a target.
#[derive(Debug)]
pub(super) struct Replica {
    /// The server's address, for messages.
    pub(super) name: String,
    pub(super) target: Box<dyn Target>,
}

impl Replica {
    /// Reads the server. A failure about the zone's content gets the server's name, because the
    /// other servers may not have that content.
    async fn read(&self, wanted: &Wanted) -> Result<Observed, Failure> {
        let named = |text| format!("on {}, {text}", self.name);
        self.target.observe(wanted).await.map_err(|failure| match failure {
            Failure::Foreign(text) => Failure::Foreign(named(text)),
            Failure::Invalid(text) => Failure::Invalid(named(text)),
            other => other,
        })
    }

    /// Writes to the server, unless it has the route. A server that the last observation missed is
    /// read first, for a precondition.
    async fn write(&self, wanted: &Wanted, seen: Option<&Observed>) -> Result<(), Failure> {
        let seen = match seen {
            Some(seen) => seen.clone(),
            None => self.read(wanted).await?,
        };
        match compare(wanted, &seen)? {
            Inspection::InSync => Ok(()),
            Inspection::Differs => self.target.apply(wanted, &seen).await,
            Inspection::Ahead => Err(Failure::Newer),
        }
    }

    /// Checks that the server can be read, too: one that cannot is never written.
    async fn check(&self, wanted: &Wanted) -> Result<(), Failure> {
        self.read(wanted).await?;
        self.target.check(wanted).await
    }
}

#[derive(Debug)]
pub(super) struct Replicas {
    pub(super) servers: Vec<Replica>,
    pub(super) timeout: Duration,
}

impl Replicas {
    /// Makes one call for each server at once, and returns the results in the servers' order. After
    /// each success, the others get at most the time that `time_limit` returns for it.
    async fn gather<T>(
        &self,
        calls: Vec<Reply<'_, T>>,
        time_limit: impl Fn(&T) -> Duration,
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
            if let Ok(value) = &result {
                deadline = deadline.min(Instant::now() + time_limit(value));
            }
            results[index] = result;
        }
        results
    }

    /// Returns a failure that names the servers whose reads failed, if there are any.
    fn unread(&self, results: &[Result<Observed, Failure>]) -> Option<Failure> {
        let failure = worst(results)?;
        if failure.is_lasting() {
            return Some(failure);
        }
        let failed = self.servers.iter().zip(results).filter(|(_, result)| result.is_err());
        let names: Vec<&str> = failed.map(|(server, _)| server.name.as_str()).collect();
        Some(Failure::Unknown(format!("{} may have an old route: {failure}", names.join(", "))))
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
/// or else the newest stamp. Fails only if no server could be read.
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
    Ok(Observed { stamp, matches, replicas, ..Observed::default() })
}

impl Target for Replicas {
    fn observe<'a>(&'a self, wanted: &'a Wanted) -> Reply<'a, Observed> {
        let calls = self.servers.iter().map(|server| server.read(wanted).boxed()).collect();
        // A server without a stamp may be written only if no other one has a foreign stamp, so the
        // first write waits for all.
        let time_limit = move |seen: &Observed| match compare(wanted, seen) {
            Ok(Inspection::Differs) if seen.stamp.is_some() => limits::REPLICA_WAIT_BEFORE_WRITE,
            _ => limits::REPLICA_WAIT,
        };
        Box::pin(async move {
            let results = self.gather(calls, time_limit).await;
            let unread = self.unread(&results);
            Ok(Observed { unread, ..combine(wanted, results)? })
        })
    }

    /// Fails if any server fails, even though the others were written. Otherwise the read-back
    /// would blame another tool for that server's old route.
    fn apply<'a>(&'a self, wanted: &'a Wanted, expected: &'a Observed) -> Reply<'a, ()> {
        let all = self.servers.iter().zip(&expected.replicas);
        let calls = all.map(|(server, seen)| server.write(wanted, seen.as_ref()).boxed()).collect();
        Box::pin(async move {
            worst(&self.gather(calls, |()| limits::REPLICA_WAIT).await).map_or(Ok(()), Err)
        })
    }

    fn check<'a>(&'a self, wanted: &'a Wanted) -> Reply<'a, ()> {
        let calls = self.servers.iter().map(|server| server.check(wanted).boxed()).collect();
        Box::pin(
            async move { worst(&self.gather(calls, |()| self.timeout).await).map_or(Ok(()), Err) },
        )
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex, PoisonError};

    use super::super::interface::tests::wanted;
    use super::*;

    /// A server whose reads have this result, and which allows every write.
    #[derive(Clone, Debug)]
    struct Server(Arc<Mutex<Result<Observed, Failure>>>);

    impl Server {
        fn set(&self, read: Result<Observed, Failure>) {
            *self.0.lock().unwrap() = read;
        }

        fn get(&self) -> Result<Observed, Failure> {
            self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
        }
    }

    impl Target for Server {
        fn observe<'a>(&'a self, _: &'a Wanted) -> Reply<'a, Observed> {
            Box::pin(async { self.get() })
        }

        fn apply<'a>(&'a self, wanted: &'a Wanted, _: &'a Observed) -> Reply<'a, ()> {
            self.set(Ok(serving(wanted)));
            Box::pin(async { Ok(()) })
        }

        fn check<'a>(&'a self, _: &'a Wanted) -> Reply<'a, ()> {
            Box::pin(async { Ok(()) })
        }
    }

    /// A server that never completes a write. It serves this route, or else answers nothing.
    #[derive(Debug)]
    struct Broken(Option<Wanted>);

    impl Target for Broken {
        fn observe<'a>(&'a self, _: &'a Wanted) -> Reply<'a, Observed> {
            match &self.0 {
                Some(route) => Box::pin(async { Ok(serving(route)) }),
                None => Box::pin(std::future::pending()),
            }
        }

        fn apply<'a>(&'a self, _: &'a Wanted, _: &'a Observed) -> Reply<'a, ()> {
            Box::pin(async { Err(Failure::Unknown("a:53 answered SERVFAIL".to_owned())) })
        }

        fn check<'a>(&'a self, _: &'a Wanted) -> Reply<'a, ()> {
            Box::pin(async { Ok(()) })
        }
    }

    fn serving(route: &Wanted) -> Observed {
        Observed { stamp: Some(route.stamp()), matches: true, ..Observed::default() }
    }

    /// Returns a target on two servers that serve `route`, and the second of them.
    fn pair(route: &Wanted) -> (Replicas, Server) {
        let [a, b] = [(); 2].map(|()| Server(Arc::new(Mutex::new(Ok(serving(route))))));
        let servers = [("a:53", a), ("b:53", b.clone())]
            .map(|(name, server)| Replica { name: name.to_owned(), target: Box::new(server) });
        (Replicas { servers: servers.into(), timeout: Duration::from_secs(60) }, b)
    }

    #[tokio::test]
    async fn permission_check_fails_and_names_a_server_that_cannot_be_read() {
        let route = wanted(5, "east", 0);
        let (target, b) = pair(&route);
        assert_eq!(target.check(&route).await, Ok(()));
        for failure in [Failure::of_cname("www"), Failure::of_several_stamps("_biplane.www")] {
            b.set(Err(failure.clone()));
            let found = target.check(&route).await.unwrap_err();
            assert_eq!(found.word(), failure.word());
            assert!(found.to_string().contains("b:53"), "{found}");
        }
    }

    #[tokio::test]
    async fn server_that_returns_after_the_last_read_is_written_unless_its_stamp_forbids_it() {
        let [old, new, newer] = [5, 6, 7].map(|counter| wanted(counter, "east", 0));
        let foreign = Wanted { owner: "test".to_owned(), ..old.clone() };
        let away = Err(Failure::Unknown("away".to_owned()));
        for (before, result, after) in [
            (Ok(serving(&old)), Ok(()), Ok(serving(&new))),
            (Ok(serving(&newer)), Err("newer"), Ok(serving(&newer))),
            (Ok(serving(&foreign)), Err("foreign"), Ok(serving(&foreign))),
            (away.clone(), Err("unknown"), away.clone()),
        ] {
            let (target, b) = pair(&old);
            b.set(away.clone());
            let seen = target.observe(&old).await.unwrap();
            b.set(before);
            assert_eq!(target.apply(&new, &seen).await.map_err(|it| it.word()), result);
            assert_eq!(b.get(), after);
        }
    }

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

    #[tokio::test]
    async fn observation_names_a_server_that_cannot_be_read() {
        let route = wanted(5, "east", 0);
        let (target, b) = pair(&route);
        assert_eq!(target.observe(&route).await.unwrap().unread, None);
        b.set(Err(Failure::Unknown("away".to_owned())));
        let unread = target.observe(&route).await.unwrap().unread.unwrap();
        assert_eq!(unread.to_string(), "b:53 may have an old route: away");
    }

    #[tokio::test]
    async fn write_that_one_server_fails_is_a_failure_but_reaches_the_other() {
        let [old, new] = [5, 6].map(|counter| wanted(counter, "east", 0));
        let (mut target, b) = pair(&old);
        target.servers[0].target = Box::new(Broken(Some(old.clone())));
        let seen = target.observe(&new).await.unwrap();
        assert!(target.apply(&new, &seen).await.unwrap_err().to_string().contains("SERVFAIL"));
        assert_eq!(b.get(), Ok(serving(&new)));
    }

    #[tokio::test]
    async fn silent_server_does_not_delay_the_read_before_a_write() {
        let [old, new] = [5, 6].map(|counter| wanted(counter, "east", 0));
        let (mut target, _) = pair(&old);
        target.servers[0].target = Box::new(Broken(None));
        let seen = tokio::time::timeout(limits::REPLICA_WAIT / 2, target.observe(&new)).await;
        assert_eq!(compare(&new, &seen.unwrap().unwrap()), Ok(Inspection::Differs));
    }
}
