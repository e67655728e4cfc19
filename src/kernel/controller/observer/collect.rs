//! Collects every observer's recent check results to explain a group. Observers that do not respond
//! in time are omitted.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_model::{Collect as _, GroupName, MemberId, Moment};
use serde::{Deserialize, Serialize};

use super::turn::LocalObserver;
use crate::controller::member::peers::Peers;
use crate::controller::peer::PeerMessage;
use crate::controller::{Context, RequestId, Sink, limits};
use crate::health::ObservedChecks;

/// An explain request that is waiting for observers.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct PendingExplain {
    request: RequestId,
    waiting: BTreeSet<MemberId>,
    #[serde(with = "biplane_model::AsText")]
    seen: BTreeMap<MemberId, Arc<ObservedChecks>>,
    until: Moment,
}

/// The explain requests that are waiting for other observers.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Explaining {
    counter: u64,
    wanted: BTreeMap<u64, PendingExplain>,
}

impl Explaining {
    pub(crate) fn next_due(&self) -> Moment {
        self.wanted.values().map(|wanted| wanted.until).min().unwrap_or(Moment::NEVER)
    }

    /// Requests the other observers' check results. Called once the local state is as fresh as the
    /// request demands.
    pub(crate) fn begin(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        peers: &Peers,
        local: &LocalObserver,
        request: RequestId,
        group: &GroupName,
    ) {
        let mut seen = BTreeMap::new();
        seen.insert(cx.me, Arc::new(local.seen(cx, group)));
        self.counter += 1;
        let ask = self.counter;
        let controllers = cx.others().filter(|controller| cx.ledger.votes_on_health(*controller));
        let observers = cx.ledger.config().map(|config| config.observers.keys().copied());
        let waiting: BTreeSet<MemberId> = controllers
            .chain(observers.into_iter().flatten())
            .filter(|observer| !peers.is_silent(cx, *observer))
            .collect_set();
        let frame = PeerMessage::WantSeen { ask, group: group.clone() }.encode();
        for to in waiting.iter().copied() {
            out.send(to, frame.clone());
        }
        let until = cx.now + limits::EXPLAIN_WAITS + cx.distances.allowance();
        self.wanted.insert(ask, PendingExplain { request, waiting, seen, until });
    }

    /// Handles another observer's response.
    pub(crate) fn on_seen(&mut self, from: MemberId, ask: u64, seen: &str) {
        let Some(wanted) = self.wanted.get_mut(&ask) else { return };
        if !wanted.waiting.remove(&from) {
            return;
        }
        // Extra fields from a newer version are ignored, and an unreadable response is dropped.
        if let Ok(seen) = serde_json::from_str::<ObservedChecks>(seen) {
            wanted.seen.insert(from, Arc::new(seen));
        }
    }

    /// Removes and returns the oldest request that has all its responses or has timed out.
    pub(crate) fn take_ready(
        &mut self,
        now: Moment,
    ) -> Option<(RequestId, BTreeMap<MemberId, Arc<ObservedChecks>>)> {
        let (&ask, _) =
            self.wanted.iter().find(|(_, it)| it.waiting.is_empty() || it.until <= now)?;
        self.wanted.remove(&ask).map(|wanted| (wanted.request, wanted.seen))
    }
}
