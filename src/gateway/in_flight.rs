//! Limits the requests or connections that a plane has in flight, so that a small plane serves what it
//! can. Without a limit, its queue grows until every client has left before its turn.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use biplane_model::{PlaneName, ServiceName, labelled};
use tokio::sync::oneshot;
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
        /// Only while no other request waits.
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

/// The slots of one plane.
#[derive(Debug)]
struct Slots(Mutex<Queue>);

#[derive(Debug)]
struct Queue {
    free: usize,
    /// The waiting requests, from the highest priority to the lowest.
    waiting: [VecDeque<oneshot::Sender<Slot>>; 3],
}

/// Dropping a slot hands it to the next request.
#[derive(Debug)]
pub(super) struct Slot(Option<Arc<Slots>>);

/// No slot became free in time.
#[derive(Debug)]
pub(super) struct Shed;

impl Limit {
    pub(super) const fn new(settings: LimitSettings) -> Self {
        Self { settings, planes: Mutex::new(BTreeMap::new()) }
    }

    fn slots(&self, plane: &PlaneName) -> Option<Arc<Slots>> {
        let free = match &self.settings.in_flight {
            InFlight::Same(most) => *most,
            InFlight::ByPlane(planes) => *planes.get(plane)?,
        };
        let mut planes = self.planes.lock().unwrap_or_else(PoisonError::into_inner);
        let new = || Arc::new(Slots(Mutex::new(Queue { free, waiting: Default::default() })));
        Some(Arc::clone(planes.entry(plane.clone()).or_insert_with(new)))
    }

    async fn take(&self, plane: &PlaneName, priority: Priority) -> Result<Slot, Shed> {
        let rank = match priority {
            Priority::High => 0,
            Priority::Normal => 1,
            Priority::Low => 2,
            Priority::Exempt => return Ok(Slot(None)),
        };
        let Some(slots) = self.slots(plane) else { return Ok(Slot(None)) };
        let (sender, turn) = oneshot::channel();
        {
            let mut queue = slots.queue();
            if let Some(free) = queue.free.checked_sub(1) {
                queue.free = free;
                return Ok(Slot(Some(Arc::clone(&slots))));
            }
            let waiting = &mut queue.waiting[rank];
            while waiting.pop_front_if(|it| it.is_closed()).is_some() {}
            if waiting.len() >= limits::QUEUED {
                return Err(Shed);
            }
            waiting.push_back(sender);
        }
        timeout(self.settings.queue, turn).await.ok().and_then(Result::ok).ok_or(Shed)
    }
}

impl Slots {
    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        while let Some(slots) = self.0.take() {
            let mut queue = slots.queue();
            let Some(next) = queue.waiting.iter_mut().find_map(VecDeque::pop_front) else {
                queue.free += 1;
                return;
            };
            drop(queue);
            if let Err(mut unwanted) = next.send(Self(Some(slots))) {
                self.0 = unwanted.0.take();
            }
        }
    }
}

impl CarriedRoute {
    /// Waits for a slot on a plane, if the route has a limit.
    pub(super) async fn slot(&self, plane: &PlaneName, priority: Priority) -> Result<Slot, Shed> {
        let Some(limit) = self.limit.load_full() else { return Ok(Slot(None)) };
        Box::pin(limit.take(plane, priority)).await.inspect_err(|Shed| {
            let (route, plane) = (self.name.to_string(), plane.to_string());
            metrics::counter!("biplane_gateway_shed_total", "route" => route, "plane" => plane, "priority" => priority.as_str())
                .increment(1);
        })
    }
}

#[cfg(test)]
mod tests {
    use futures_util::poll;

    use super::*;

    fn limit_west(most: usize) -> (Limit, [PlaneName; 2]) {
        let planes = ["east", "west"].map(|name| PlaneName::new(name).unwrap());
        let in_flight = InFlight::ByPlane([(planes[1].clone(), most)].into());
        let queue = Duration::from_secs(2);
        (Limit::new(LimitSettings { routes: BTreeSet::new(), in_flight, queue }), planes)
    }

    #[tokio::test]
    async fn free_slot_goes_to_the_highest_priority_and_the_rest_is_shed() {
        let (limit, [east, west]) = limit_west(1);
        let first = limit.take(&west, Priority::Low).await.unwrap();
        assert!(limit.take(&east, Priority::Low).await.is_ok(), "east has no limit");
        assert!(limit.take(&west, Priority::Exempt).await.is_ok());
        let [mut low, mut normal, mut high] = [Priority::Low, Priority::Normal, Priority::High]
            .map(|it| Box::pin(limit.take(&west, it)));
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
            let held = limit.take(&west, Priority::Normal).await.expect("the slot is free");
            let mut waiting = Some(Box::pin(limit.take(&west, Priority::Normal)));
            assert!(poll!(waiting.as_mut().unwrap()).is_pending());
            waiting.take_if(|_| leaves_before_its_turn);
            drop(held);
        }
        let _only = limit.take(&west, Priority::Normal).await.expect("the slot is free");
        assert!(limit.take(&west, Priority::High).await.is_err());
    }
}
