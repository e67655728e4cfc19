//! When agents were last heard, and whether that makes one silent. Published views carry this.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::controller::limits;
use crate::domain::{Moment, pairs};
use crate::lease::limits::STANDS_BY;
use crate::lease::{GroupLease, Holder, RegisteredHolder};

/// When holders were heard last: what this process heard, and what others told it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct HoldersHeard(#[serde(with = "pairs")] pub(crate) BTreeMap<Holder, Moment>);

/// Who judges by that whether an agent is silent, and when.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Listener<'a> {
    pub(crate) heard: &'a HoldersHeard,
    /// Since when it listens.
    pub(crate) since: Moment,
    pub(crate) now: Moment,
}

impl Listener<'_> {
    /// Whether one was heard so lately that it has not ended, as far as anybody can say.
    pub(crate) fn lives(&self, tenure: &GroupLease, seat: &RegisteredHolder) -> bool {
        let heard = self.heard.0.get(&seat.holder);
        heard.is_some_and(|at| self.now.since(*at) <= limits::NAME_HELD + pace(tenure, seat))
    }

    /// For how long nobody has heard an agent that asks every so often, if that is long.
    pub(crate) fn silence(&self, tenure: &GroupLease, seat: &RegisteredHolder) -> Option<Duration> {
        let heard = self.heard.0.get(&seat.holder).copied().unwrap_or(self.since);
        let silent = self.now.since(heard);
        (silent > limits::AGENT_SILENT + pace(tenure, seat)).then_some(silent)
    }
}

/// Between two renewals.
fn pace(tenure: &GroupLease, seat: &RegisteredHolder) -> Duration {
    let renew = tenure.terms().renew;
    let acts = tenure.active().is_some_and(|(plane, _)| *plane == seat.plane);
    if acts { renew } else { renew * STANDS_BY }
}
