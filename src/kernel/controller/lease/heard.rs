//! Tracks when each agent was last in contact, and decides whether it is silent. The state that the
//! controller publishes includes this.
//!
//! A *holder* is an agent or gateway process that is registered for the lease of an exclusive
//! group.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::{Moment, pairs};
use serde::{Deserialize, Serialize};

use crate::controller::limits;
use crate::lease::limits::STANDBY_RENEW_FACTOR;
use crate::lease::{GroupLease, Holder, RegisteredHolder};

/// The last contact with each holder, either with this process or as reported by another member.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct HolderContacts(#[serde(with = "pairs")] pub(crate) BTreeMap<Holder, Moment>);

/// Judges from the last contact times whether an agent is alive or silent at `now`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HolderLiveness<'a> {
    pub(crate) heard: &'a HolderContacts,
    /// When this process began to track contacts.
    pub(crate) since: Moment,
    pub(crate) now: Moment,
}

impl HolderLiveness<'_> {
    /// Returns whether the holder was in contact recently enough to be presumed running.
    pub(crate) fn lives(&self, tenure: &GroupLease, seat: &RegisteredHolder) -> bool {
        let heard = self.heard.0.get(&seat.holder);
        heard.is_some_and(|at| {
            self.now.since(*at) <= limits::NAME_HELD + renewal_interval(tenure, seat)
        })
    }

    /// Returns how long an agent has been silent, if that is well beyond its renewal interval.
    pub(crate) fn silence(&self, tenure: &GroupLease, seat: &RegisteredHolder) -> Option<Duration> {
        let heard = self.heard.0.get(&seat.holder).copied().unwrap_or(self.since);
        let silent = self.now.since(heard);
        (silent > limits::AGENT_SILENT + renewal_interval(tenure, seat)).then_some(silent)
    }
}

/// Returns the holder's renewal interval, which is longer on the standby plane.
fn renewal_interval(tenure: &GroupLease, seat: &RegisteredHolder) -> Duration {
    let renew = tenure.terms().renew;
    let acts = tenure.active().is_some_and(|(plane, _)| *plane == seat.plane);
    if acts { renew } else { renew * STANDBY_RENEW_FACTOR }
}
