//! Round robin over the servers of one plane, with passive health: a server that failed users is
//! avoided for a while, and then gets one connection or request as a trial.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use biplane_model::Endpoint;
use tokio::time::Instant;

use crate::limits;

/// The way in which a server failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ServerFault {
    /// A request got an error status or no response. The request itself may be the cause.
    Request,
    /// A connection failed at once.
    Refused,
    /// A connection timed out, so each further try costs a client time.
    Silent,
}

/// The servers that one connection or request has tried, by their position in the route's list.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Tried(u64);

impl Tried {
    pub(crate) const fn any(self) -> bool {
        self.0 != 0
    }

    /// Returns the first server, once. For a plane that has no other.
    pub(crate) fn only_server(&mut self) -> Option<usize> {
        (std::mem::replace(&mut self.0, 1) == 0).then_some(0)
    }
}

/// The consecutive failures of one server.
#[derive(Debug)]
struct Failures {
    last: ServerFault,
    count: u32,
    next_trial: Instant,
}

impl Failures {
    fn is_avoided(&self) -> bool {
        self.last != ServerFault::Request || self.count >= limits::SERVER_FAILURES
    }
}

#[derive(Debug, Default)]
struct State {
    /// The position at which the search for the next first choice begins.
    turn: usize,
    failing: BTreeMap<Endpoint, Failures>,
}

/// The health of a plane's servers, as this gateway's clients have experienced it.
#[derive(Debug, Default)]
pub(crate) struct Servers(Mutex<State>);

impl Servers {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the position of the next server to try. Avoided servers come last, because they may
    /// have recovered, as in a rolling restart. A silent one is only tried if all are silent.
    pub(crate) fn next<'a>(
        &self,
        all: impl Iterator<Item = &'a Endpoint>,
        tried: &mut Tried,
        now: Instant,
    ) -> Option<usize> {
        let State { turn, failing } = &mut *self.state();
        let untried = all.take(u64::BITS as usize).enumerate();
        let untried = untried.filter(|(at, _)| tried.0 & (1 << at) == 0);
        let ranked = untried.filter_map(|(at, server)| {
            let avoided = failing.get(server).filter(|it| it.is_avoided() && now < it.next_trial);
            let silent = avoided.is_some_and(|it| it.last == ServerFault::Silent);
            (!(silent && tried.any())).then_some((
                silent,
                avoided.is_some(),
                at < *turn,
                at,
                server,
            ))
        });
        let (.., at, server) = ranked.min()?;
        if let Some(failures) = failing.get_mut(server) {
            failures.next_trial = now + limits::SKIP_SERVER_FOR;
        }
        if !tried.any() {
            *turn = at + 1;
        }
        tried.0 |= 1 << at;
        Some(at)
    }

    /// Records a failure. Returns whether the server is avoided from now on, and was not before.
    pub(crate) fn failed(&self, server: &Endpoint, last: ServerFault, now: Instant) -> bool {
        let failing = &mut self.state().failing;
        let before = failing.get(server);
        let was_avoided = before.is_some_and(Failures::is_avoided);
        let count = before.map_or(0, |it| it.count).saturating_add(1);
        let failures = Failures { last, count, next_trial: now + limits::SKIP_SERVER_FOR };
        let begins = failures.is_avoided() && !was_avoided;
        failing.insert(server.clone(), failures);
        begins
    }

    /// Records a success. Returns whether the server was avoided until now.
    pub(crate) fn succeeded(&self, server: &Endpoint) -> bool {
        self.state().failing.remove(server).is_some_and(|it| it.is_avoided())
    }

    /// Returns whether the last connection to a server timed out.
    pub(crate) fn is_silent(&self, server: &Endpoint) -> bool {
        self.state().failing.get(server).is_some_and(|it| it.last == ServerFault::Silent)
    }

    pub(crate) fn avoided(&self) -> Vec<Endpoint> {
        let state = self.state();
        let avoided = state.failing.iter().filter(|(_, failures)| failures.is_avoided());
        avoided.map(|(server, _)| server.clone()).collect()
    }

    /// Forgets the servers that have left the route.
    pub(crate) fn retain(&self, is_listed: impl Fn(&Endpoint) -> bool) {
        self.state().failing.retain(|server, _| is_listed(server));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn three() -> [Endpoint; 3] {
        [0, 1, 2].map(|port| Endpoint { host: "192.0.2.1".to_owned(), port })
    }

    /// Returns the order in which one client would try the servers.
    fn order(servers: &Servers, now: Instant) -> Vec<usize> {
        let mut tried = Tried::default();
        std::iter::from_fn(|| servers.next(three().iter(), &mut tried, now)).collect()
    }

    #[test]
    fn refusing_server_comes_last_and_silent_one_only_gets_trials() {
        let (servers, now) = (Servers::default(), Instant::now());
        assert_eq!([order(&servers, now), order(&servers, now)], [[0, 1, 2], [1, 2, 0]]);
        assert!(servers.failed(&three()[2], ServerFault::Silent, now));
        assert!(servers.failed(&three()[0], ServerFault::Refused, now));
        assert_eq!(order(&servers, now), [1, 0]);
        let later = now + limits::SKIP_SERVER_FOR;
        assert_eq!(order(&servers, later), [2, 0, 1]);
        assert_eq!(order(&servers, later), [1, 0], "one client makes the trial");
    }

    #[test]
    fn only_consecutive_failed_requests_count() {
        let (servers, now) = (Servers::default(), Instant::now());
        let fail = || servers.failed(&three()[0], ServerFault::Request, now);
        assert_eq!([fail(), fail(), servers.succeeded(&three()[0])], [false; 3]);
        assert_eq!([fail(), fail(), fail(), fail()], [false, false, true, false]);
        assert_eq!(order(&servers, now), [1, 2, 0]);
    }

    #[test]
    fn silent_plane_costs_a_client_one_timeout() {
        let (servers, now) = (Servers::default(), Instant::now());
        for server in three() {
            servers.failed(&server, ServerFault::Silent, now);
        }
        assert_eq!([order(&servers, now), order(&servers, now)], [[0], [1]]);
    }
}
