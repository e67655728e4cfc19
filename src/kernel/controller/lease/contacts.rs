//! Tracks when each agent was last in contact, and decides whether it is silent. The state that the
//! controller publishes includes this.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::{Moment, Pairs};
use serde::{Deserialize, Serialize};

use crate::controller::limits;
use crate::lease::limits::STANDBY_RENEW_FACTOR;
use crate::lease::{GroupLease, Holder, RegisteredHolder};

/// The last contact with each holder, either with this process or as reported by another
/// controller.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct HolderContacts(#[serde(with = "Pairs")] pub(crate) BTreeMap<Holder, Moment>);

/// Judges from the last contact times whether an agent is alive or silent at `now`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HolderLiveness<'a> {
    pub(crate) contacts: &'a HolderContacts,
    /// When this process began to track contacts.
    pub(crate) since: Moment,
    pub(crate) now: Moment,
}

impl HolderLiveness<'_> {
    /// Returns whether the holder was in contact recently enough to be presumed running.
    pub(crate) fn lives(&self, lease: &GroupLease, holder: &RegisteredHolder) -> bool {
        let last_contact = self.contacts.0.get(&holder.holder);
        last_contact.is_some_and(|at| {
            self.now.since(*at) <= limits::NAME_HELD + renewal_interval(lease, holder)
        })
    }

    /// Returns how long an agent has been silent, if that is well beyond its renewal interval.
    pub(crate) fn silence(
        &self,
        lease: &GroupLease,
        holder: &RegisteredHolder,
    ) -> Option<Duration> {
        let last_contact = self.contacts.0.get(&holder.holder).copied().unwrap_or(self.since);
        let silent = self.now.since(last_contact);
        (silent > limits::AGENT_SILENT + renewal_interval(lease, holder)).then_some(silent)
    }
}

/// Returns the holder's renewal interval, which is longer on the standby plane.
fn renewal_interval(lease: &GroupLease, holder: &RegisteredHolder) -> Duration {
    let renew = lease.terms().renew;
    let acts = lease.active().is_some_and(|(plane, _)| *plane == holder.plane);
    if acts { renew } else { renew * STANDBY_RENEW_FACTOR }
}
