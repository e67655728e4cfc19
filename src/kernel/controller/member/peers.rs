//! The latest status that the other controllers and observers have reported.

use std::collections::{BTreeMap, BTreeSet};

use biplane_model::{MemberId, Moment};
use serde::{Deserialize, Serialize};

use crate::controller::{Context, Level, Sink};
use crate::ledger::PREVIOUS_RULESET;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Peers {
    #[serde(rename = "heard")]
    last_contact: BTreeMap<MemberId, Moment>,
    apart: BTreeSet<MemberId>,
    applied: BTreeMap<MemberId, u64>,
    rulesets: BTreeMap<MemberId, u32>,
}

impl Peers {
    /// Returns when this process last received a message from each peer.
    pub(crate) const fn last_contact(&self) -> &BTreeMap<MemberId, Moment> {
        &self.last_contact
    }

    /// Returns the controllers that take no part in consensus.
    pub(crate) const fn apart(&self) -> &BTreeSet<MemberId> {
        &self.apart
    }

    /// Returns the log index that each controller has applied.
    pub(crate) const fn applied(&self) -> &BTreeMap<MemberId, u64> {
        &self.applied
    }

    /// Forgets the peers that have left the cluster.
    pub(crate) fn keep(&mut self, stays: impl Fn(MemberId) -> bool) {
        self.last_contact.retain(|id, _| stays(*id));
        self.apart.retain(|id| stays(*id));
        self.applied.retain(|id, _| stays(*id));
        self.rulesets.retain(|id, _| stays(*id));
    }

    pub(crate) fn record_contact(&mut self, from: MemberId, now: Moment) {
        self.last_contact.insert(from, now);
    }

    pub(crate) fn on_heartbeat(&mut self, from: MemberId, applied: u64, ruleset: u32) {
        self.applied.insert(from, applied);
        self.rulesets.insert(from, ruleset);
    }

    /// Returns the newest ruleset that a controller supports, or 0 if it has not reported one yet.
    pub(crate) fn known_by(&self, controller: MemberId) -> u32 {
        self.rulesets.get(&controller).copied().unwrap_or_default()
    }

    /// Returns the controllers whose version is too old to run beside this one.
    pub(crate) fn outdated(&self) -> impl Iterator<Item = MemberId> {
        self.rulesets.keys().copied().filter(|id| self.is_outdated(*id))
    }

    pub(crate) fn is_outdated(&self, controller: MemberId) -> bool {
        self.rulesets.get(&controller).is_some_and(|known| *known < PREVIOUS_RULESET)
    }

    /// Records whether another controller has stopped taking part in consensus, and logs a change.
    pub(crate) fn on_apart(&mut self, out: &mut Sink, controller: MemberId, apart: bool) {
        let changed =
            if apart { self.apart.insert(controller) } else { self.apart.remove(&controller) };
        if changed {
            out.view_changed();
            let (level, text) = if apart {
                let text =
                    format!("controller {controller} takes no part in consensus: its log says why");
                (Level::Warn, text)
            } else {
                (Level::Info, format!("controller {controller} takes part in consensus again"))
            };
            out.event(level, "apart", None, text);
        }
    }

    /// Returns whether a controller has been silent for too long to wait for it.
    pub(crate) fn is_silent(&self, cx: &Context, controller: MemberId) -> bool {
        let silence = cx.timing().observer_silence;
        self.last_contact.get(&controller).is_none_or(|at| cx.now.since(*at) > silence)
    }

    /// Returns whether this process has received nothing from a controller, despite having run for
    /// long enough.
    pub(crate) fn was_never_reached(&self, cx: &Context, id: MemberId) -> bool {
        id != cx.me
            && !self.last_contact.contains_key(&id)
            && cx.now.since(cx.started) > cx.timing().observer_silence
    }

    /// Returns whether a controller has been heard, but not for the time after which it counts as lost.
    pub(crate) fn has_fallen_silent(&self, cx: &Context, id: MemberId) -> bool {
        let last = self.last_contact.get(&id).filter(|_| id != cx.me);
        last.is_some_and(|at| cx.now.since(*at) > cx.timing().observer_silence)
    }
}
