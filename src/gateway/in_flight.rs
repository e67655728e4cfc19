//! Limits the requests or connections that a plane has in flight, so that a small plane serves what it
//! can. Without a limit, its queue grows until every client has left before its turn.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use biplane_model::{PlaneName, ServiceName, labelled};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::timeout;

use super::limits;
use super::route::CarriedRoute;

labelled! {
    /// The order in which waiting requests get a free slot.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub enum Priority {
        /// After `High`, before `Low`.
        #[default]
        Normal = "normal",
        /// First.
        High = "high",
        /// Only while no other request waits, and for at most half of the slots.
        Low = "low",
        /// The request needs no slot, for example because it is a long poll.
        Exempt = "exempt",
    }
}

/// One `[[limits]]` table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LimitSettings {
    /// The routes that share the slots, because they share servers.
    pub routes: BTreeSet<ServiceName>,
    pub in_flight: InFlight,
    /// The longest wait for a slot.
    pub queue: Duration,
}

/// The number of slots.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InFlight {
    Same(usize),
    /// A plane without an entry has no limit.
    ByPlane(BTreeMap<PlaneName, usize>),
}

#[derive(Debug)]
pub(super) struct Limit {
    pub(super) settings: LimitSettings,
    planes: Mutex<BTreeMap<PlaneName, Arc<Slots>>>,
}

/// A request's claim to a slot.
#[derive(Clone, Copy, Debug)]
pub(super) struct Claim {
    pub(super) priority: Priority,
    /// A hash of its client's address. Absent if all users may be behind that address.
    pub(super) client: Option<u64>,
}

/// The slots of one plane. One client may hold half of them, and so may the low priority.
#[derive(Debug)]
struct Slots {
    most: usize,
    queue: Mutex<Queue>,
    low: Arc<Semaphore>,
    /// The share of each client. Its hashes are few, which bounds the size.
    clients: Mutex<BTreeMap<u64, Weak<Semaphore>>>,
}

#[derive(Debug, Default)]
struct Queue {
    /// Above `most` while requests that have paused are at work again.
    taken: usize,
    /// The waiting requests, from the highest priority to the lowest.
    waiting: [VecDeque<oneshot::Sender<Turn>>; 3],
}

/// One of the slots. Dropping it hands it to the next request.
#[derive(Debug)]
struct Turn(Option<Arc<Slots>>);

#[derive(Debug)]
struct Held {
    _turn: Turn,
    _shares: [Option<OwnedSemaphorePermit>; 2],
}

#[derive(Debug)]
struct Tenancy {
    slots: Arc<Slots>,
    /// `None` in a pause.
    held: Mutex<Option<Held>>,
}

/// A request's slot, which is free again when its last clone is dropped. The default is that of a
/// request without a limit.
#[derive(Clone, Debug, Default)]
pub(super) struct Slot(Option<Arc<Tenancy>>);

/// No slot became free in time.
#[derive(Debug)]
pub(super) struct Shed;

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Limit {
    pub(super) const fn new(settings: LimitSettings) -> Self {
        Self { settings, planes: Mutex::new(BTreeMap::new()) }
    }

    fn slots(&self, plane: &PlaneName) -> Option<Arc<Slots>> {
        let most = match &self.settings.in_flight {
            InFlight::Same(most) => *most,
            InFlight::ByPlane(planes) => *planes.get(plane)?,
        };
        let new = || {
            let (queue, clients) = Default::default();
            Arc::new(Slots { most, queue, low: half_of(most), clients })
        };
        Some(Arc::clone(lock(&self.planes).entry(plane.clone()).or_insert_with(new)))
    }

    async fn take(&self, plane: &PlaneName, claim: Claim) -> Result<Slot, Shed> {
        let rank = match claim.priority {
            Priority::High => 0,
            Priority::Normal => 1,
            Priority::Low => 2,
            Priority::Exempt => return Ok(Slot(None)),
        };
        let Some(slots) = self.slots(plane) else { return Ok(Slot(None)) };
        let of_client = claim.client.map(|client| slots.share_of(client));
        let of_priority = (claim.priority == Priority::Low).then(|| Arc::clone(&slots.low));
        let held = async {
            let mut shares = [None, None];
            for (permit, share) in shares.iter_mut().zip([of_client, of_priority]) {
                if let Some(share) = share {
                    *permit = share.acquire_owned().await.ok();
                }
            }
            Some(Held { _turn: slots.turn(rank).await?, _shares: shares })
        };
        // Tokio would interrupt a busy task here, and a `queue` of 0 would then shed the request.
        let held = timeout(self.settings.queue, tokio::task::unconstrained(held)).await;
        let held = Mutex::new(Some(held.ok().flatten().ok_or(Shed)?));
        Ok(Slot(Some(Arc::new(Tenancy { slots, held }))))
    }
}

fn half_of(slots: usize) -> Arc<Semaphore> {
    Arc::new(Semaphore::new(slots.div_ceil(2)))
}

impl Slots {
    fn share_of(&self, client: u64) -> Arc<Semaphore> {
        let mut clients = lock(&self.clients);
        let known = clients.entry(client).or_default();
        known.upgrade().unwrap_or_else(|| {
            let share = half_of(self.most);
            *known = Arc::downgrade(&share);
            share
        })
    }

    /// Waits for a free slot. Returns `None` at once if too many requests do.
    async fn turn(self: &Arc<Self>, rank: usize) -> Option<Turn> {
        let (sender, turn) = oneshot::channel();
        {
            let mut queue = lock(&self.queue);
            if queue.taken < self.most {
                queue.taken += 1;
                return Some(Turn(Some(Arc::clone(self))));
            }
            let waiting = &mut queue.waiting[rank];
            while waiting.pop_front_if(|it| it.is_closed()).is_some() {}
            if waiting.len() >= limits::QUEUED {
                return None;
            }
            waiting.push_back(sender);
        }
        turn.await.ok()
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        while let Some(slots) = self.0.take() {
            let mut queue = lock(&slots.queue);
            let is_free = queue.taken <= slots.most;
            let next = queue.waiting.iter_mut().filter(|_| is_free).find_map(VecDeque::pop_front);
            let Some(next) = next else {
                queue.taken -= 1;
                return;
            };
            drop(queue);
            if let Err(mut unwanted) = next.send(Self(Some(slots))) {
                self.0 = unwanted.0.take();
            }
        }
    }
}

impl Slot {
    pub(super) const fn is_limited(&self) -> bool {
        self.0.is_some()
    }

    /// Frees the slot while the plane waits for the client.
    pub(super) fn pause(&self) {
        drop(self.0.as_ref().and_then(|it| lock(&it.held).take()));
    }

    /// Ends a pause. The plane has the request already, so it counts even beyond the limit.
    pub(super) fn resume(&self) {
        let Some(Tenancy { slots, held }) = self.0.as_deref() else { return };
        lock(held).get_or_insert_with(|| {
            lock(&slots.queue).taken += 1;
            Held { _turn: Turn(Some(Arc::clone(slots))), _shares: [None, None] }
        });
    }
}

impl CarriedRoute {
    /// Waits for a slot on a plane, if the route has a limit.
    pub(super) async fn slot(
        &self,
        plane: &PlaneName,
        claim: impl FnOnce() -> Claim,
    ) -> Result<Slot, Shed> {
        let Some(limit) = self.limit.load_full() else { return Ok(Slot(None)) };
        let claim = claim();
        Box::pin(limit.take(plane, claim)).await.inspect_err(|Shed| {
            let (route, plane) = (self.name.to_string(), plane.to_string());
            metrics::counter!("biplane_gateway_shed_total", "route" => route, "plane" => plane, "priority" => claim.priority.as_str())
                .increment(1);
        })
    }
}

#[cfg(test)]
mod tests {
    use futures_util::poll;

    use super::*;

    const fn claim(priority: Priority) -> Claim {
        Claim { priority, client: None }
    }

    fn limit_west(most: usize) -> (Limit, [PlaneName; 2]) {
        let planes = ["east", "west"].map(|name| PlaneName::new(name).unwrap());
        let in_flight = InFlight::ByPlane([(planes[1].clone(), most)].into());
        let queue = Duration::from_secs(2);
        (Limit::new(LimitSettings { routes: BTreeSet::new(), in_flight, queue }), planes)
    }

    #[tokio::test]
    async fn free_slot_goes_to_the_highest_priority_and_the_rest_is_shed() {
        let (limit, [east, west]) = limit_west(1);
        let first = limit.take(&west, claim(Priority::Normal)).await.unwrap();
        assert!(limit.take(&east, claim(Priority::Low)).await.is_ok(), "east has no limit");
        assert!(limit.take(&west, claim(Priority::Exempt)).await.is_ok());
        let [mut low, mut normal, mut high] = [Priority::Low, Priority::Normal, Priority::High]
            .map(|it| Box::pin(limit.take(&west, claim(it))));
        for waiting in [&mut low, &mut normal, &mut high] {
            assert!(poll!(waiting).is_pending());
        }
        drop(first);
        let second = high.await.unwrap();
        assert!(poll!(&mut normal).is_pending());
        drop(second);
        let _third = normal.await.unwrap();
        assert!(low.await.is_err());
    }

    #[tokio::test]
    async fn client_that_leaves_takes_no_slot_with_it() {
        let (limit, [_, west]) = limit_west(1);
        for leaves_before_its_turn in [true, false] {
            let held = limit.take(&west, claim(Priority::Normal)).await.expect("the slot is free");
            let mut waiting = Some(Box::pin(limit.take(&west, claim(Priority::Normal))));
            assert!(poll!(waiting.as_mut().unwrap()).is_pending());
            waiting.take_if(|_| leaves_before_its_turn);
            drop(held);
        }
        let _only = limit.take(&west, claim(Priority::Normal)).await.expect("the slot is free");
        assert!(limit.take(&west, claim(Priority::High)).await.is_err());
    }

    #[tokio::test]
    async fn one_client_and_the_low_priority_get_half_of_the_slots() {
        for greedy in [claim(Priority::Low), Claim { priority: Priority::High, client: Some(7) }] {
            let (limit, [_, west]) = limit_west(4);
            let first = limit.take(&west, greedy).await.unwrap();
            let _second = limit.take(&west, greedy).await.unwrap();
            let mut third = Box::pin(limit.take(&west, greedy));
            assert!(poll!(&mut third).is_pending());
            let other = Claim { priority: Priority::Normal, client: Some(8) };
            let _other = limit.take(&west, other).await.expect("half of the slots are free");
            drop(first);
            assert!(third.await.is_ok());
        }
    }

    #[tokio::test]
    async fn paused_request_lends_its_slot_and_then_counts_beyond_the_limit() {
        let (limit, [_, west]) = limit_west(1);
        let upload = limit.take(&west, claim(Priority::Normal)).await.unwrap();
        upload.pause();
        let page = limit.take(&west, claim(Priority::Normal)).await.expect("the slot is lent");
        upload.resume();
        let mut waiting = Box::pin(limit.take(&west, claim(Priority::Normal)));
        assert!(poll!(&mut waiting).is_pending());
        drop(page);
        assert!(poll!(&mut waiting).is_pending());
        drop(upload);
        assert!(waiting.await.is_ok());
    }
}
