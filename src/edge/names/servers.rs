//! Queries this host's name servers, and tracks which of them respond.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use domain::base::iana::{Class, Rcode};
use domain::base::{MessageBuilder, Name, Rtype};
use domain::rdata::{A, Aaaa};
use futures_util::StreamExt as _;
use futures_util::future::{BoxFuture, FutureExt as _};
use futures_util::stream::FuturesUnordered;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, sleep_until, timeout};

use super::exchange::{self, Octets, exchange};
use super::limits;
use super::resolv::ResolvConf;

/// The name servers. They are queried in file order, but one that timed out comes last until it
/// responds again.
#[derive(Debug)]
pub(super) struct Servers {
    all: Vec<Arc<Server>>,
    by_tcp: bool,
    /// With `options rotate`, the index of the server at which the next query starts.
    rotate: Option<AtomicUsize>,
}

#[derive(Debug)]
struct Server {
    address: SocketAddr,
    /// If the server is silent, the time of its last timeout or retry.
    away: Mutex<Option<Instant>>,
}

/// The name servers' reply for one name and one address family.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ServerReply {
    /// The addresses and their TTL.
    Found(Vec<IpAddr>, Duration),
    /// The name has no address of this family.
    No {
        /// The name does not exist at all (NXDOMAIN).
        whole: bool,
        /// False if an earlier server in the list failed to answer, since that one might know the
        /// name.
        sure: bool,
    },
    /// No server gave a usable answer.
    Unknown {
        /// Whether any server timed out.
        silent: bool,
        /// Each server's reason.
        why: String,
    },
}

/// A permit for one lookup, held until the last server has responded or timed out.
pub(super) type LookupPermit = Arc<OwnedSemaphorePermit>;

impl Servers {
    pub(super) fn new(conf: &ResolvConf) -> Self {
        let server =
            |address: &SocketAddr| Arc::new(Server { address: *address, away: Mutex::default() });
        let all = conf.servers.iter().map(server).collect();
        Self { all, by_tcp: conf.by_tcp, rotate: conf.rotate.then(AtomicUsize::default) }
    }

    /// Queries the servers in turn. The next one is queried as soon as the previous one fails or is
    /// slow.
    pub(super) async fn ask(
        &self,
        name: &Name<Vec<u8>>,
        record: Rtype,
        place: &LookupPermit,
    ) -> ServerReply {
        let query = match query(name, record) {
            Ok(query) => Arc::new(query),
            Err(why) => return ServerReply::Unknown { silent: false, why },
        };
        let ask = |rank: usize, server: &Arc<Server>| -> BoxFuture<'static, (usize, ServerReply)> {
            let (server, query, by_tcp) = (Arc::clone(server), Arc::clone(&query), self.by_tcp);
            if record != Rtype::A {
                // Some firewalls drop AAAA queries, so their timeouts do not mark the server as
                // silent.
                return async move { (rank, server.ask(&query, by_tcp).await) }.boxed();
            }
            // The task continues even if another server was faster, to learn whether this one
            // responds.
            let place = Arc::clone(place);
            let asked = tokio::spawn(async move {
                let said = server.ask(&query, by_tcp).await;
                server.answered(!matches!(said, ServerReply::Unknown { silent: true, .. }));
                drop(place);
                said
            });
            let lost =
                || ServerReply::Unknown { silent: false, why: "this node is stopping".to_owned() };
            async move { (rank, asked.await.unwrap_or_else(|_| lost())) }.boxed()
        };
        let mut round = Round::new(self.in_order(), record == Rtype::A);
        let mut under_way = FuturesUnordered::new();
        for rank in round.tried_again() {
            under_way.push(ask(rank, &round.asked(rank)));
        }
        let mut next = Instant::now();
        loop {
            if let Some(said) = round.settled() {
                return said;
            }
            let waiting = round.waiting();
            if let Some(rank) = waiting.filter(|_| next <= Instant::now()) {
                under_way.push(ask(rank, &round.asked(rank)));
                next = Instant::now() + limits::NEXT_SERVER;
                continue;
            }
            let wake = waiting.map(|_| next).into_iter().chain(round.silent_deadline()).min();
            let wake = wake.unwrap_or_else(|| Instant::now() + limits::SERVER);
            tokio::select! {
                biased;
                Some((rank, said)) = under_way.next(), if !under_way.is_empty() => {
                    if let ServerReply::Found(..) = said {
                        return said;
                    }
                    round.said.insert(rank, said);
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
    /// Whether silent servers that rank before a negative answer are queried too. For IPv6
    /// addresses, which most names do not have, that would only cost time.
    thorough: bool,
    asked: BTreeMap<usize, Instant>,
    said: BTreeMap<usize, ServerReply>,
}

impl Round {
    fn new(servers: Vec<Arc<Server>>, thorough: bool) -> Self {
        let servers = servers.into_iter().map(|server| {
            let away = server.away().is_some();
            (server, away)
        });
        let (asked, said) = (BTreeMap::new(), BTreeMap::new());
        Self { servers: servers.collect(), thorough, asked, said }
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

    /// Returns the rank of the first negative answer. It holds unless an earlier server answers
    /// differently.
    fn no(&self) -> Option<usize> {
        self.said
            .iter()
            .find(|(_, said)| matches!(said, ServerReply::No { .. }))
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

    /// Returns the deadline for silent servers that rank before a negative answer.
    fn silent_deadline(&self) -> Option<Instant> {
        let above = 0..self.no()?;
        let awaited = above.filter(|rank| self.servers[*rank].1 && !self.said.contains_key(rank));
        awaited.filter_map(|rank| self.asked.get(&rank)).map(|at| *at + limits::NEXT_SERVER).max()
    }

    fn settled(&self) -> Option<ServerReply> {
        let over = |rank: usize| match self.asked.get(&rank) {
            Some(at) => !self.thorough || *at + limits::NEXT_SERVER <= Instant::now(),
            None => !self.thorough,
        };
        let has_no = self.no().is_some();
        let (mut sure, mut silence, mut reasons) = (true, false, Vec::new());
        for (rank, (_, away)) in self.servers.iter().enumerate() {
            match self.said.get(&rank) {
                Some(ServerReply::No { whole, .. }) => {
                    return Some(ServerReply::No { whole: *whole, sure });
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

    async fn ask(&self, query: &Octets, by_tcp: bool) -> ServerReply {
        let (server, ip) = (self.address, self.address.ip());
        let exchanged = async {
            if by_tcp {
                return exchange::by_tcp(server, query).await;
            }
            exchange(server, query, limits::RETRANSMIT, limits::UDP_BYTES).await
        };
        let unknown = |silent: bool, why: String| ServerReply::Unknown { silent, why };
        match timeout(limits::SERVER, exchanged).await {
            Err(_) => unknown(true, format!("{ip} does not answer")),
            Ok(Err(error)) => unknown(false, format!("{ip}: {error}")),
            Ok(Ok(answer)) => {
                read(&answer).unwrap_or_else(|why| unknown(false, format!("{ip} says {why}")))
            }
        }
    }
}

/// Builds a query with a random id. It has no EDNS, because some servers reject that.
fn query(name: &Name<Vec<u8>>, record: Rtype) -> Result<Octets, String> {
    let mut id = [0; 2];
    getrandom::fill(&mut id).map_err(|error| error.to_string())?;
    let mut builder = MessageBuilder::new_vec();
    builder.header_mut().set_id(u16::from_be_bytes(id));
    builder.header_mut().set_rd(true);
    let mut question = builder.question();
    question.push((name, record, Class::IN)).map_err(|error| error.to_string())?;
    Ok(question.into_message())
}

/// Parses a response, including the addresses behind a CNAME. Fails if it says nothing about the
/// name.
fn read(answer: &Octets) -> Result<ServerReply, String> {
    let (header, counts) = (answer.header(), answer.header_counts());
    match header.rcode() {
        Rcode::NOERROR => {}
        Rcode::NXDOMAIN => return Ok(ServerReply::No { whole: true, sure: true }),
        rcode => return Err(rcode.to_string()),
    }
    let broken = |error: domain::base::wire::ParseError| format!("something unreadable: {error}");
    let (mut found, mut good_for) = (Vec::new(), limits::TTL_MOST);
    for record in answer.answer().map_err(broken)? {
        let record = record.map_err(broken)?;
        good_for = good_for.min(record.ttl().into_duration());
        if let Some(record) = record.to_record::<A>().map_err(broken)? {
            found.push(IpAddr::from(record.data().addr()));
        } else if let Some(record) = record.to_record::<Aaaa>().map_err(broken)? {
            found.push(IpAddr::from(record.data().addr()));
        }
    }
    if !found.is_empty() {
        return Ok(ServerReply::Found(found, good_for.max(limits::TTL_LEAST)));
    }
    // An empty response from a server that is neither authoritative nor recursive. Try another
    // server, as the C library does.
    if counts.ancount() == 0 && counts.arcount() == 0 && !header.aa() && !header.ra() {
        return Err("that others know it".to_owned());
    }
    Ok(ServerReply::No { whole: false, sure: true })
}
