//! Sends hints to the controllers, rate-limited and without blocking. A hint says that this gateway
//! cannot reach a plane, so that observers check it at once.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use biplane_kernel::controller::DataPlaneHint;
use biplane_model::{GatewayName, PlaneName, ServiceName};
use tokio::sync::mpsc;

use super::limits;

/// Sends at most one hint per route and plane in [`limits::HINT_EVERY`]. A hint is dropped if the
/// queue is full.
#[derive(Debug)]
pub(super) struct Hints {
    gateway: GatewayName,
    queue: mpsc::Sender<DataPlaneHint>,
    /// When the last hint was sent for each route and plane.
    last: Mutex<BTreeMap<(ServiceName, PlaneName), Instant>>,
}

impl Hints {
    pub(super) fn new(gateway: GatewayName, queue: mpsc::Sender<DataPlaneHint>) -> Self {
        Self { gateway, queue, last: Mutex::default() }
    }

    /// Hints that `plane` may be failing for `route`.
    pub(super) fn send(&self, route: &ServiceName, plane: &PlaneName) {
        let now = Instant::now();
        let key = (route.clone(), plane.clone());
        {
            let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
            let recent = |at: &Instant| now.saturating_duration_since(*at) < limits::HINT_EVERY;
            if last.get(&key).is_some_and(recent) {
                return;
            }
            last.insert(key, now);
        }
        let hint = DataPlaneHint {
            gateway: self.gateway.clone(),
            route: route.clone(),
            plane: plane.clone(),
        };
        // Drop the hint if the queue is full (the controllers have enough hints) or closed.
        let _ = self.queue.try_send(hint);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hint_is_dropped_when_queue_is_full() {
        let gateway = GatewayName::new("edge-1").expect("a good name");
        let (queue, mut taken) = mpsc::channel(2);
        let hints = Hints::new(gateway, queue);
        let plane = PlaneName::new("east").expect("a good name");
        let routes = ["a", "b", "c"].map(|name| ServiceName::new(name).expect("a good name"));
        for route in &routes {
            hints.send(route, &plane);
        }
        let mut next = || taken.try_recv().ok().map(|hint| hint.route);
        assert_eq!(
            [next(), next(), next()],
            [Some(routes[0].clone()), Some(routes[1].clone()), None]
        );
    }
}
