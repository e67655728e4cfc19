//! Queries this host's name servers, and tracks which of them respond.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use futures_util::StreamExt as _;
use futures_util::future::{BoxFuture, FutureExt as _};
use futures_util::stream::FuturesUnordered;
use hickory_resolver::proto::rr::{Name, RecordType};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, sleep_until};

use super::client::{Client, ServerReply};
use super::limits;
use super::resolv::ResolvConf;

/// The name servers. They are queried in file order, but one that timed out comes last until it
/// responds again.
#[derive(Debug)]
pub(super) struct Servers {
    all: Vec<Arc<Server>>,
    /// With `options rotate`, the index of the server at which the next query starts.
    rotate: Option<AtomicUsize>,
}

#[derive(Debug)]
struct Server {
    client: Client,
    /// If the server is silent, the time of its last timeout or retry.
    away: Mutex<Option<Instant>>,
}

/// A permit for one lookup, held until the last server has responded or timed out.
pub(super) type LookupPermit = Arc<OwnedSemaphorePermit>;

impl Servers {
    pub(super) fn new(conf: &ResolvConf) -> Self {
        let server = |&address| {
            Arc::new(Server { client: Client::new(address, conf.by_tcp), away: Mutex::default() })
        };
        let all = conf.servers.iter().map(server).collect();
        Self { all, rotate: conf.rotate.then(AtomicUsize::default) }
    }

    /// Queries the servers in turn. The next one is queried as soon as the previous one fails or is
    /// slow.
    pub(super) async fn ask(
        &self,
        name: &Name,
        record: RecordType,
        place: &LookupPermit,
    ) -> ServerReply {
        let ask = |rank: usize, server: &Arc<Server>| -> BoxFuture<'static, (usize, ServerReply)> {
            let server = Arc::clone(server);
            let name = name.clone();
            if record != RecordType::A {
                // Some firewalls drop AAAA queries, so their timeouts do not mark the server as
                // silent.
                return async move { (rank, server.client.query(name, record).await) }.boxed();
            }
            // The task continues even if another server was faster, to learn whether this one
            // responds.
            let place = Arc::clone(place);
            let asked = tokio::spawn(async move {
                let reply = server.client.query(name, record).await;
                server.answered(!matches!(reply, ServerReply::Unknown { silent: true, .. }));
                drop(place);
                reply
            });
            let lost = || ServerReply::Unknown {
                silent: false,
                why: "this process is stopping".to_owned(),
            };
            async move { (rank, asked.await.unwrap_or_else(|_| lost())) }.boxed()
        };
        let mut round = Round::new(self.in_order(), record == RecordType::A);
        let mut under_way = FuturesUnordered::new();
        for rank in round.tried_again() {
            under_way.push(ask(rank, &round.asked(rank)));
        }
        let mut next = Instant::now();
        loop {
            if let Some(reply) = round.settled() {
                return reply;
            }
            let waiting = round.waiting();
            if let Some(rank) = waiting.filter(|_| next <= Instant::now()) {
                under_way.push(ask(rank, &round.asked(rank)));
                next = Instant::now() + limits::NEXT_SERVER_DELAY;
                continue;
            }
            let wake = waiting.map(|_| next).into_iter().chain(round.silent_deadline()).min();
            let wake = wake.unwrap_or_else(|| Instant::now() + limits::SERVER_TIMEOUT);
            tokio::select! {
                biased;
                Some((rank, reply)) = under_way.next(), if !under_way.is_empty() => {
                    if let ServerReply::Found(..) = reply {
                        return reply;
                    }
                    round.replies.insert(rank, reply);
                    next = Instant::now();
                }
                () = sleep_until(wake) => {}
            }
        }
    }

    fn in_order(&self) -> Vec<Arc<Server>> {
        let mut all = self.all.clone();
        if let Some(next) = &self.rotate
            && !all.is_empty()
        {
            let first = next.fetch_add(1, Ordering::Relaxed) % all.len();
            all.rotate_left(first);
        }
        all
    }
}

/// The progress of one query across the servers. A server's rank is its position in the list.
struct Round {
    /// Each server, with whether it was silent recently.
    servers: Vec<(Arc<Server>, bool)>,
    /// Whether, after a negative answer, silent servers earlier in the list are still queried. For
    /// IPv6 addresses, which most names do not have, that would only cost time.
    thorough: bool,
    asked: BTreeMap<usize, Instant>,
    replies: BTreeMap<usize, ServerReply>,
}

impl Round {
    fn new(servers: Vec<Arc<Server>>, thorough: bool) -> Self {
        let servers = servers.into_iter().map(|server| {
            let away = server.away().is_some();
            (server, away)
        });
        let asked = BTreeMap::new();
        let replies = BTreeMap::new();
        Self { servers: servers.collect(), thorough, asked, replies }
    }

    /// Returns the silent servers to query alongside the first one, to see whether they have
    /// recovered.
    fn tried_again(&self) -> Vec<usize> {
        let servers = self.servers.iter().enumerate();
        servers.filter(|(_, (server, _))| server.is_due()).map(|(rank, _)| rank).collect()
    }

    fn asked(&mut self, rank: usize) -> Arc<Server> {
        self.asked.insert(rank, Instant::now());
        Arc::clone(&self.servers[rank].0)
    }

    /// Returns the rank of the first server that gave a negative answer. That answer is final
    /// unless an earlier server answers differently.
    fn no(&self) -> Option<usize> {
        self.replies
            .iter()
            .find(|(_, reply)| matches!(reply, ServerReply::No { .. }))
            .map(|(rank, _)| *rank)
    }

    /// Returns the server to query next. After a negative answer, only earlier servers are
    /// candidates.
    fn waiting(&self) -> Option<usize> {
        let no = self.no();
        let below = no.unwrap_or(self.servers.len());
        let mut waiting = (0..below).filter(|rank| !self.asked.contains_key(rank));
        let present = waiting.clone().find(|rank| !self.servers[*rank].1);
        present.or_else(|| waiting.next().filter(|_| no.is_none() || self.thorough))
    }

    /// Returns the time until which to wait, after a negative answer, for silent servers earlier in
    /// the list.
    fn silent_deadline(&self) -> Option<Instant> {
        let above = 0..self.no()?;
        let awaited =
            above.filter(|rank| self.servers[*rank].1 && !self.replies.contains_key(rank));
        awaited
            .filter_map(|rank| self.asked.get(&rank))
            .map(|at| *at + limits::NEXT_SERVER_DELAY)
            .max()
    }

    fn settled(&self) -> Option<ServerReply> {
        let over = |rank: usize| match self.asked.get(&rank) {
            Some(at) => !self.thorough || *at + limits::NEXT_SERVER_DELAY <= Instant::now(),
            None => !self.thorough,
        };
        let has_no = self.no().is_some();
        let mut sure = true;
        let mut silence = false;
        let mut reasons = Vec::new();
        for (rank, (_, away)) in self.servers.iter().enumerate() {
            match self.replies.get(&rank) {
                Some(&ServerReply::No { whole, good_for, .. }) => {
                    return Some(ServerReply::No { whole, sure, good_for });
                }
                Some(ServerReply::Unknown { silent, why }) => {
                    silence |= *silent;
                    reasons.push(why.as_str());
                }
                Some(found) => return Some(found.clone()),
                None if has_no && *away && over(rank) => {}
                None => return None,
            }
            sure = false;
        }
        let why = if reasons.is_empty() { "there is none".to_owned() } else { reasons.join(", ") };
        Some(ServerReply::Unknown { silent: silence, why })
    }
}

impl Server {
    fn away(&self) -> Option<Instant> {
        *self.away.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether a silent server is due for a retry. Only one query gets `true` in each
    /// interval.
    fn is_due(&self) -> bool {
        let mut away = self.away.lock().unwrap_or_else(PoisonError::into_inner);
        let due = away.is_some_and(|since| since.elapsed() >= limits::SILENT_SERVER_RETRY);
        if due {
            *away = Some(Instant::now());
        }
        due
    }

    fn answered(&self, answers: bool) {
        let mut away = self.away.lock().unwrap_or_else(PoisonError::into_inner);
        *away = if answers { None } else { Some(Instant::now()) };
    }
}
