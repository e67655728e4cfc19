//! Shares the gateway's memory, connections and places in a hold between the addresses of its clients.
//!
//! Below a limit, anybody gets anything. Above it lies a reserve, which is only for addresses that hold
//! less than is left of it. Once half of the reserve is gone, the address that holds most loses connections.
//!
//! Buffers belong to hyper and rustls, so a *charge* estimates them from what has passed through them.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::limits;
use super::memory::MemoryLimit;
use super::shared::GatewayState;

/// What a gateway can run out of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Resource {
    Memory,
    Connections,
    /// Connections of `http` listeners to planes.
    PlaneConnections,
    /// Places in a hold.
    Held,
}

/// How much there is of a resource.
#[derive(Clone, Copy, Debug)]
pub(super) struct Room {
    limit: usize,
    reserve: usize,
}

impl Room {
    pub(super) const HELD: Self = Self { limit: limits::HELD, reserve: limits::HELD / 4 };

    pub(super) fn of_connections(limit: usize) -> Self {
        Self { limit, reserve: limits::RESERVED_CONNECTIONS.min(limit / 4) }
    }

    pub(super) const fn total(self) -> usize {
        self.limit.saturating_add(self.reserve)
    }

    const fn admits(self, used: usize, held: usize) -> bool {
        used < self.limit || held < self.total().saturating_sub(used)
    }

    /// Returns the use above which somebody must give way.
    const fn crowded(self) -> usize {
        self.limit.saturating_add(self.reserve / 2)
    }

    /// Returns whether an address that holds this much must give way.
    const fn displaces(self, used: usize, held: usize) -> bool {
        used > self.crowded() && held > self.reserve / 2
    }
}

/// Whom connections and requests are charged to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Holder {
    /// An IPv4 address or an IPv6 network, because one client has a whole /64.
    Client(IpAddr),
    /// The proxies that the settings name. They speak for many users, so they never give way.
    Proxies,
}

impl Holder {
    pub(super) fn client(address: IpAddr) -> Self {
        Self::Client(match address.to_canonical() {
            IpAddr::V6(own) => Ipv6Addr::from_bits(own.to_bits() & !u128::from(u64::MAX)).into(),
            own => own,
        })
    }
}

/// The last time that a gateway has refused or cut a client for lack of room.
#[derive(Clone, Copy, Debug)]
struct Shortage {
    resource: Resource,
    holder: Holder,
    at: Instant,
}

pub(super) struct Budget {
    memory: MemoryLimit,
    charged: AtomicUsize,
    /// The bytes in Linux's buffers, if they count towards the limit.
    in_sockets: AtomicUsize,
    shares: Mutex<HashMap<Holder, Weak<Share>>>,
    connections_opened: AtomicU64,
    is_crowded: Notify,
    shortage: Mutex<Option<Shortage>>,
    /// The share that has last grown although it must give way.
    greedy: Mutex<Weak<Share>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Budget {
    pub(super) fn new(memory: MemoryLimit) -> Arc<Self> {
        let (charged, in_sockets, shares, connections_opened, is_crowded, shortage, greedy) =
            Default::default();
        Arc::new(Self {
            memory,
            charged,
            in_sockets,
            shares,
            connections_opened,
            is_crowded,
            shortage,
            greedy,
        })
    }

    const fn memory_room(&self) -> Room {
        let reserve = self.memory.budget / 4;
        Room { limit: self.memory.budget - reserve, reserve }
    }

    fn memory_used(&self) -> usize {
        self.charged.load(Relaxed) + self.in_sockets.load(Relaxed)
    }

    /// Returns the charges that will last. The transfers of one address can grow past the whole reserve before they are cut.
    fn lasting_charges(&self) -> usize {
        let charged = self.charged.load(Relaxed);
        if charged <= self.memory_room().crowded() {
            return charged;
        }
        let greedy = lock(&self.greedy).upgrade();
        charged.saturating_sub(greedy.map_or(0, |it| it.held(Resource::Memory)))
    }

    pub(super) fn is_short_of_memory(&self) -> bool {
        self.memory_used() >= self.memory_room().limit
    }

    pub(super) fn share(self: &Arc<Self>, holder: Holder) -> Arc<Share> {
        let mut shares = lock(&self.shares);
        if let Some(share) = shares.get(&holder).and_then(Weak::upgrade) {
            return share;
        }
        let (bytes, connections, requests, cuts) = Default::default();
        let share = Arc::new(Share {
            budget: Arc::clone(self),
            holder,
            bytes,
            connections,
            requests,
            cuts,
        });
        shares.insert(holder, Arc::downgrade(&share));
        share
    }

    /// Returns the shares, each with what it holds, the largest first.
    fn by_size(&self, resource: Resource) -> Vec<(usize, Arc<Share>)> {
        // Dropping a share takes this lock.
        let shares = Vec::from_iter(lock(&self.shares).values().filter_map(Weak::upgrade));
        let mut shares = Vec::from_iter(shares.into_iter().map(|it| (it.held(resource), it)));
        shares.sort_unstable_by_key(|(held, _)| Reverse(*held));
        shares
    }

    fn recent_shortage(&self) -> Option<Shortage> {
        lock(&self.shortage).filter(|it| it.at.elapsed() < limits::SHORTAGE_REMEMBERED)
    }

    /// Returns whether the gateway has lately been at one of its limits.
    pub(super) fn is_tight(&self) -> bool {
        self.is_short_of_memory() || self.recent_shortage().is_some()
    }

    /// Returns the text for the alarm, if the gateway has lately turned a client away.
    pub(super) fn complaint(&self) -> Option<String> {
        let Shortage { resource, holder, .. } = self.recent_shortage()?;
        let what = match resource {
            Resource::Memory => {
                format!("its {} MiB for buffers are used up", self.memory.budget >> 20)
            }
            Resource::Connections => "all `connections` are open".to_owned(),
            Resource::PlaneConnections => "all `connections` to the planes are open".to_owned(),
            Resource::Held => "too many wait for a planned move".to_owned(),
        };
        Some(format!("{what}, and it has turned away {holder}"))
    }

    /// Cuts the newest connections of the addresses that hold most, if they must give way. Returns whether any must.
    fn displace(&self, resource: Resource, room: Room, mut used: usize) -> bool {
        if used <= room.crowded() {
            return false;
        }
        let before = used;
        for (held, share) in self.by_size(resource) {
            // Nothing but memory can outgrow its reserve, and that would end the process.
            let is_spent = resource == Resource::Memory && used > room.total();
            if held == 0 || !(is_spent || room.displaces(used, held)) {
                break;
            }
            let (mut cuts, excess) = (lock(&share.cuts), held.min(used - room.limit));
            let count = (cuts.len() * excess).div_ceil(held);
            std::iter::from_fn(|| cuts.pop_last()).take(count).for_each(|(_, cut)| cut.cancel());
            share.note_shortage(resource);
            // What is being freed is no reason to cut the next address.
            used -= excess;
        }
        used < before
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Client(IpAddr::V4(address)) => write!(f, "{address}"),
            Self::Client(IpAddr::V6(network)) => write!(f, "{network}/64"),
            Self::Proxies => f.write_str("a proxy"),
        }
    }
}

/// Makes room whenever the gateway is crowded.
pub(super) async fn keep_room(shared: Arc<GatewayState>) {
    let budget = &shared.budget;
    loop {
        match budget.memory.in_sockets() {
            Some(bytes) => budget.in_sockets.store(bytes, Relaxed),
            None => budget.is_crowded.notified().await,
        }
        let connections = Room::of_connections(shared.settings.load().connections);
        let has_cut = budget.displace(Resource::Memory, budget.memory_room(), budget.memory_used())
            || budget.displace(Resource::Connections, connections, shared.carrying.load(Relaxed))
            || budget.displace(
                Resource::PlaneConnections,
                connections,
                shared.upstreams.open.load(Relaxed),
            );
        sleep(limits::CUT_TAKES).await;
        if has_cut {
            budget.is_crowded.notify_one();
        }
        if budget.memory.counts_sockets() {
            let _ = timeout(limits::SOCKETS_READ_EVERY, budget.is_crowded.notified()).await;
        }
    }
}

/// What one holder has.
pub(super) struct Share {
    budget: Arc<Budget>,
    pub(super) holder: Holder,
    bytes: AtomicUsize,
    connections: AtomicUsize,
    requests: AtomicUsize,
    /// What cuts each of its connections, the oldest first.
    cuts: Mutex<BTreeMap<u64, CancellationToken>>,
}

impl Share {
    fn held(&self, resource: Resource) -> usize {
        match resource {
            _ if self.holder == Holder::Proxies => 0,
            Resource::Memory => self.bytes.load(Relaxed),
            Resource::Connections => self.connections.load(Relaxed),
            Resource::PlaneConnections => self.requests.load(Relaxed),
            Resource::Held => self.requests.load(Relaxed).max(self.connections.load(Relaxed)),
        }
    }

    fn note_shortage(&self, resource: Resource) {
        let shortage = Shortage { resource, holder: self.holder, at: Instant::now() };
        *lock(&self.budget.shortage) = Some(shortage);
    }

    /// Returns whether it may have more of a resource, of which the gateway has `used` so much.
    pub(super) fn may_take(&self, resource: Resource, room: Room, used: usize) -> bool {
        if used >= room.crowded() {
            self.budget.is_crowded.notify_one();
        }
        let may = room.admits(used, self.held(resource));
        if !may {
            self.note_shortage(resource);
        }
        may
    }

    /// Counts one more in `used`, if it may have that.
    pub(super) fn take_one(&self, resource: Resource, room: Room, used: &AtomicUsize) -> bool {
        let more = |now: usize| self.may_take(resource, room, now).then_some(now + 1);
        used.try_update(Relaxed, Relaxed, more).is_ok()
    }

    pub(super) fn has_memory_left(&self) -> bool {
        let room = self.budget.memory_room();
        // Sockets fill between two readings. Those who hold little need not wait until they are cut.
        let used = self.budget.memory_used().min(room.crowded());
        self.may_take(Resource::Memory, room, used.max(self.budget.lasting_charges()))
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        let mut shares = lock(&self.budget.shares);
        // Its holder may have a new share already.
        if shares.get(&self.holder).is_some_and(|it| it.strong_count() == 0) {
            shares.remove(&self.holder);
        }
    }
}

/// The thing that a charge is for.
#[derive(Clone, Copy)]
enum Item {
    Buffer,
    Request,
    /// With its key in [`Share::cuts`].
    Connection(u64),
}

/// Memory that counts against a share until this is dropped.
pub(super) struct Charge {
    pub(super) share: Arc<Share>,
    bytes: usize,
    item: Item,
}

impl Charge {
    fn new(share: Arc<Share>, bytes: usize, item: Item) -> Self {
        let mut charge = Self { share, bytes: 0, item };
        charge.resize(bytes);
        charge
    }

    pub(super) fn of_buffer(share: &Arc<Share>, bytes: usize) -> Self {
        Self::new(Arc::clone(share), bytes, Item::Buffer)
    }

    pub(super) fn of_request(share: Arc<Share>, bytes: usize) -> Self {
        share.requests.fetch_add(1, Relaxed);
        Self::new(share, bytes, Item::Request)
    }

    /// `cut` is cancelled if the connection must give way.
    pub(super) fn of_connection(share: Arc<Share>, cut: CancellationToken) -> Self {
        let key = share.budget.connections_opened.fetch_add(1, Relaxed);
        share.connections.fetch_add(1, Relaxed);
        lock(&share.cuts).insert(key, cut);
        Self::new(share, limits::CONNECTION_BYTES, Item::Connection(key))
    }

    pub(super) const fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns `false` if it has grown although its holder must give way.
    pub(super) fn resize(&mut self, bytes: usize) -> bool {
        let before = std::mem::replace(&mut self.bytes, bytes);
        if bytes == before {
            return true;
        }
        let (budget, more) = (&self.share.budget, bytes.wrapping_sub(before));
        self.share.bytes.fetch_add(more, Relaxed);
        let charged = budget.charged.fetch_add(more, Relaxed).wrapping_add(more);
        let room = budget.memory_room();
        if bytes < before || charged <= room.crowded() {
            return true;
        }
        budget.is_crowded.notify_one();
        let gives_way = room.displaces(charged, self.share.held(Resource::Memory));
        if gives_way {
            *lock(&budget.greedy) = Arc::downgrade(&self.share);
            self.share.note_shortage(Resource::Memory);
        }
        !gives_way
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.resize(0);
        match self.item {
            Item::Buffer => {}
            Item::Request => _ = self.share.requests.fetch_sub(1, Relaxed),
            Item::Connection(key) => {
                self.share.connections.fetch_sub(1, Relaxed);
                lock(&self.share.cuts).remove(&key);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_that_outgrows_the_reserve_locks_out_no_other() {
        let budget = Budget::new(MemoryLimit::of_bytes(8 << 20));
        let share = |host: u8| budget.share(Holder::client([192, 0, 2, host].into()));
        let greedy = Charge::of_buffer(&share(1), 9 << 20);
        assert!(!greedy.share.has_memory_left() && share(2).has_memory_left());
        drop(greedy);
        let _many = Vec::from_iter((10..100).map(|it| Charge::of_buffer(&share(it), 100_000)));
        assert!(!share(2).has_memory_left(), "nobody is about to give way");
    }
}
