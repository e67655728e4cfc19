//! Round trips between controllers, and from controllers to standalone observers.
//!
//! A controller measures with a [`PeerMessage::WantSeen`] whose number holds the time at which it was sent. Controllers and
//! observers of every version answer that message at once, so this also works during an upgrade.

use std::time::Duration;

use biplane_wire::{Decode, Encode};

use super::peers::Peers;
use crate::kernel::controller::peer::PeerMessage;
use crate::kernel::controller::{Context, RoundTrips, Sink, limits};
use crate::kernel::domain::{GroupName, MemberId, Moment, RoundTrip, SortedMap, whole_ms};
use crate::kernel::ledger::EVIDENCE_SINCE;

/// Set in the number of a request that only measures the round trip.
const ECHO: u64 = 1 << 63;
/// The group that such a request names. If a group has this name, the answer is only larger.
const ECHO_GROUP: &str = "round-trip";

/// This controller's measurements, and those that the others have shared.
#[derive(Clone, Debug, Default, Encode, Decode)]
pub(crate) struct Distances {
    own: SortedMap<MemberId, RoundTrip>,
    /// Settled estimates in whole milliseconds, this controller's included.
    table: RoundTrips,
    due: Moment,
}

impl Distances {
    /// Whether a [`PeerMessage::Seen`] with this number answers a measurement.
    pub(crate) const fn is_echo(ask: u64) -> bool {
        ask & ECHO != 0
    }

    /// The round trip to a member or an observer; zero until it is measured.
    pub(crate) fn to(&self, other: MemberId) -> Duration {
        self.own.get(&other).and_then(RoundTrip::get).unwrap_or_default()
    }

    /// What a timeout adds for one round trip to the farthest member or observer.
    pub(crate) fn allowance(&self) -> Duration {
        let farthest = self.own.values().filter_map(RoundTrip::get).max();
        RoundTrip::allowance(farthest.unwrap_or_default())
    }

    pub(crate) const fn table(&self) -> &RoundTrips {
        &self.table
    }

    /// Everybody of whom something is kept.
    pub(crate) fn known(&self) -> impl Iterator<Item = MemberId> {
        self.own.keys().chain(self.table.keys()).copied()
    }

    /// Forgets those who have left the cluster.
    pub(crate) fn forget(&mut self, gone: &[MemberId]) {
        self.own.retain(|id, _| !gone.contains(id));
        self.table.retain(|id, row| {
            row.retain(|id, _| !gone.contains(id));
            !gone.contains(id)
        });
    }

    /// An answer to a measurement has arrived. Returns whether the table has changed.
    pub(crate) fn on_echo(&mut self, me: MemberId, now: Moment, from: MemberId, ask: u64) -> bool {
        let sent = Moment::from_micros(ask & !ECHO);
        // An earlier process sent it, by another clock.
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

    /// Another controller has shared its estimates.
    pub(crate) fn on_shared(
        &mut self,
        out: &mut Sink,
        from: MemberId,
        row: SortedMap<MemberId, u64>,
    ) {
        if self.table.get(&from) != Some(&row) {
            self.table.insert(from, row);
            out.view_changed();
        }
    }
}

/// Called with each heartbeat. Measures each time until an estimate has settled, and then every [`limits::CARD`].
pub(crate) fn measure(cx: &mut Context, out: &mut Sink, peers: &Peers) {
    let due = cx.now >= cx.distances.due;
    if due {
        cx.distances.due = cx.now + limits::CARD;
        share(cx, out, peers);
    }
    for other in peers.heard().keys().filter(|id| !peers.is_silent(cx, **id)) {
        if due || !cx.distances.own.get(other).is_some_and(RoundTrip::is_settled) {
            let group = GroupName::new(ECHO_GROUP).expect("letters and a hyphen are a name");
            let ask = ECHO | cx.now.as_micros();
            out.send(*other, PeerMessage::WantSeen { ask, group }.encode());
        }
    }
}

/// Tells the other controllers this one's estimates, so that each can show all pairs of sites.
fn share(cx: &Context, out: &mut Sink, peers: &Peers) {
    if let Some(row) = cx.distances.table.get(&cx.me) {
        let frame = PeerMessage::RoundTrips(row.clone()).encode();
        peers.broadcast_since(cx, out, EVIDENCE_SINCE, &frame);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kernel::controller::member::health::Cards;
    use crate::kernel::controller::tests::fixture::*;

    #[test]
    fn a_clock_difference_is_shown_without_the_travel_time() {
        let (mut f, mut cards, far) = (Fixture::new(shared()), Cards::default(), MemberId(2));
        // Its clock is 40 ms ahead.
        let reading = f.cx.wall_now().0 + 40;
        let ask = ECHO | f.cx.now.as_micros();
        f.pass(MS * 150);
        cards.on_card(&f.cx, &mut f.out, far, reading, 0);
        f.pass(MS * 150);
        f.cx.distances.on_echo(f.cx.me, f.cx.now, far, ask);
        assert_eq!(f.cx.distances.to(far), MS * 300);
        assert_eq!(cards.shown(&f.cx)[&far].clock_ms, 40);
    }
}
