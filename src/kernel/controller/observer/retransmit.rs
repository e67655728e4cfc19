//! Retransmission of an observer's states. Each is sent once, and again only when it may have been
//! lost. States in flight are not repeated, or they would overload a slow leader.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use biplane_model::{Moment, ServiceName, StatePair};
use serde::{Deserialize, Serialize};

use crate::controller::limits;

/// Service states that have yet to reach the ledger.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Outgoing {
    /// Services whose state may differ from the ledger's.
    pub(crate) pending: BTreeSet<ServiceName>,
    /// The pending services that were added since the last message.
    added: BTreeSet<ServiceName>,
    /// Whether anything was added since the last message.
    pub(crate) fresh: bool,
    /// The last state sent for each service that the ledger does not have yet, and when.
    sent: BTreeMap<ServiceName, (StatePair, Moment)>,
    last: Option<Moment>,
    /// When all pending services were last scanned.
    searched: Option<Moment>,
    /// The number of consecutive retransmissions.
    repeats: u32,
    /// The time that the observer's backlog adds to the retransmission timeout.
    #[serde(default)]
    delay: Duration,
}

impl Outgoing {
    /// Marks a service as possibly changed.
    pub(crate) fn add(&mut self, service: ServiceName) {
        self.added.insert(service.clone());
        self.pending.insert(service);
        self.fresh = true;
    }

    /// Marks all these services as possibly changed, and forces a full scan. A backlog is sent
    /// again, because a new leader knows nothing of it.
    pub(crate) fn add_all(&mut self, services: impl Iterator<Item = ServiceName>) {
        if !self.delay.is_zero() {
            self.sent.clear();
        }
        self.pending.extend(services);
        self.searched = None;
        self.fresh = true;
    }

    /// Records that the ledger has received states for these services.
    pub(crate) fn acknowledge(&mut self, services: &[ServiceName]) {
        self.repeats = 0;
        for service in services {
            self.sent.remove(service);
        }
    }

    /// Returns the earliest time for the next message, or `None` for at once. Large updates are
    /// batched and retransmissions are spaced out.
    pub(crate) fn wait(&self) -> Option<Moment> {
        let last = self.last?;
        if !self.fresh {
            Some(last + self.resend_timeout())
        } else if self.pending.len() >= limits::GATHER_FROM {
            Some(last + limits::GATHER)
        } else {
            None
        }
    }

    /// Returns the retransmission timeout, which doubles with each retransmission.
    pub(crate) fn resend_timeout(&self) -> Duration {
        limits::RESEND * 2_u32.pow(self.repeats.min(limits::RESEND_DOUBLINGS)) + self.delay
    }

    /// Returns the number of states in flight.
    pub(crate) fn in_flight(&self) -> usize {
        self.sent.len()
    }

    /// Adapts the retransmission timeout to the number of the observer's states in flight.
    pub(crate) fn on_backlog(&mut self, states: usize) {
        let excess = u32::try_from(states.saturating_sub(limits::RESEND_BACKLOG));
        let delay = limits::RESEND_PER_STATE * excess.unwrap_or(u32::MAX);
        self.delay = delay.min(limits::RESEND_DELAY_MAX);
    }

    /// Returns the states to send and marks them as in flight. `differs` returns a service's state
    /// if the ledger lacks it.
    pub(crate) fn take(
        &mut self,
        now: Moment,
        differs: impl Fn(&ServiceName) -> Option<StatePair>,
    ) -> BTreeMap<ServiceName, StatePair> {
        let time_limit = self.resend_timeout();
        let added = std::mem::take(&mut self.added);
        // Scan only the newly added services, unless earlier ones may have been lost.
        let all = !self.fresh || self.searched.is_none_or(|at| at + time_limit <= now);
        let services = if all { self.pending.clone() } else { added };
        self.searched = if all { Some(now) } else { self.searched };
        self.fresh = false;
        let mut states = BTreeMap::new();
        let mut repeated = false;
        for service in services {
            let Some(pair) = differs(&service) else {
                self.sent.remove(&service);
                self.pending.remove(&service);
                continue;
            };
            match self.sent.get(&service) {
                Some((sent, at)) if *sent == pair && now < *at + time_limit => {}
                sent => {
                    repeated |= sent.is_some_and(|(sent, _)| *sent == pair);
                    states.insert(service, pair);
                }
            }
        }
        for (service, pair) in &states {
            self.sent.insert(service.clone(), (*pair, now));
        }
        self.repeats += u32::from(repeated);
        states
    }

    /// Records that a message was sent.
    pub(crate) fn left(&mut self, now: Moment) {
        self.last = Some(now);
    }
}

#[cfg(test)]
mod tests {
    use biplane_model::HealthState;

    use super::*;

    fn service(name: &str) -> ServiceName {
        ServiceName::new(name).expect("a good name")
    }

    fn pair(state: HealthState) -> StatePair {
        StatePair([state, HealthState::Up])
    }

    fn at(millis: u64) -> Moment {
        Moment::from_micros(millis * 1000)
    }

    #[test]
    fn state_in_flight_is_not_resent_before_timeout() {
        let mut outgoing = Outgoing::default();
        let down = |_: &ServiceName| Some(pair(HealthState::Down));
        outgoing.add(service("a"));
        assert_eq!(outgoing.take(at(0), down).len(), 1);
        outgoing.left(at(0));
        outgoing.add(service("b"));
        let second = outgoing.take(at(1), down);
        assert_eq!(second.keys().collect::<Vec<_>>(), [&service("b")]);
        assert!(outgoing.take(at(499), down).is_empty());
        assert_eq!(outgoing.take(at(501), down).len(), 2, "both may be lost");
        assert!(outgoing.take(at(1100), down).is_empty(), "a repetition waits longer");
        outgoing.acknowledge(&[service("a")]);
        assert_eq!(outgoing.resend_timeout(), limits::RESEND);
    }

    #[test]
    fn backlog_delays_resends_unless_everything_is_announced_again() {
        let down = |_: &ServiceName| Some(pair(HealthState::Down));
        let mut outgoing = Outgoing::default();
        outgoing.add(service("a"));
        outgoing.take(at(0), down);
        outgoing.on_backlog(limits::RESEND_BACKLOG + 100);
        assert!(outgoing.take(at(1_499), down).is_empty());
        assert_eq!(outgoing.take(at(1_500), down).len(), 1);
        outgoing.add_all([service("a")].into_iter());
        assert_eq!(outgoing.take(at(1_501), down).len(), 1);
    }

    #[test]
    fn changed_state_is_sent_at_once() {
        let mut outgoing = Outgoing::default();
        outgoing.add(service("a"));
        assert_eq!(outgoing.take(at(0), |_| Some(pair(HealthState::Down))).len(), 1);
        assert_eq!(outgoing.take(at(1), |_| Some(pair(HealthState::Up))).len(), 1);
        assert!(outgoing.take(at(2), |_| None).is_empty());
        assert!(outgoing.pending.is_empty());
    }
}
