//! Round trips between controllers, and from controllers to standalone observers.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::{MemberId, Moment, RoundTrip, whole_ms};
use serde::{Deserialize, Serialize};

use crate::controller::RoundTrips;

/// Flag in a request's id that marks it as a round-trip measurement.
pub(super) const ECHO: u64 = 1 << 63;

/// This controller's measurements, and those that the others have shared.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Distances {
    pub(super) own: BTreeMap<MemberId, RoundTrip>,
    /// The estimates that rest on enough measurements, in whole milliseconds, this controller's
    /// included.
    table: RoundTrips,
    pub(super) due: Moment,
}

impl Distances {
    /// Returns whether a response with this id belongs to a measurement.
    pub(crate) const fn is_echo(ask: u64) -> bool {
        ask & ECHO != 0
    }

    /// Returns the round-trip time to a controller or an observer, or zero until it is measured.
    pub(crate) fn to(&self, other: MemberId) -> Duration {
        self.own.get(&other).and_then(RoundTrip::get).unwrap_or_default()
    }

    /// Returns the time to add to a timeout for one round trip to the farthest controller or
    /// observer.
    pub(crate) fn allowance(&self) -> Duration {
        let farthest = self.own.values().filter_map(RoundTrip::get).max();
        RoundTrip::allowance(farthest.unwrap_or_default())
    }

    pub(crate) const fn table(&self) -> &RoundTrips {
        &self.table
    }

    /// Returns the ids that have measurements, possibly with duplicates.
    pub(crate) fn known(&self) -> impl Iterator<Item = MemberId> {
        self.own.keys().chain(self.table.keys()).copied()
    }

    /// Forgets the controllers and observers that have left the cluster.
    pub(crate) fn forget(&mut self, gone: &[MemberId]) {
        self.own.retain(|id, _| !gone.contains(id));
        self.table.retain(|id, row| {
            row.retain(|id, _| !gone.contains(id));
            !gone.contains(id)
        });
    }

    /// Handles the response to a measurement. Returns whether the table has changed.
    pub(crate) fn on_echo(&mut self, me: MemberId, now: Moment, from: MemberId, ask: u64) -> bool {
        let sent = Moment::from_micros(ask & !ECHO);
        // A send time in the future comes from an earlier process, which had a different clock.
        if sent > now {
            return false;
        }
        let round_trip = self.own.entry(from).or_default();
        round_trip.add(now.since(sent));
        let Some(estimate) = round_trip.get().filter(|_| round_trip.is_settled()) else {
            return false;
        };
        let ms = whole_ms(estimate);
        self.table.entry(me).or_default().insert(from, ms) != Some(ms)
    }

    /// Stores another controller's estimates. Returns whether the table has changed.
    pub(crate) fn on_shared(&mut self, from: MemberId, row: BTreeMap<MemberId, u64>) -> bool {
        let changed = self.table.get(&from) != Some(&row);
        self.table.insert(from, row);
        changed
    }
}
