//! Measures the round trips to the other controllers and the observers.
//!
//! A controller sends a [`PeerMessage::WantSeen`] whose id contains the time of sending.
//! Controllers and observers of every version respond to that message at once, so this also works
//! during an upgrade.

use biplane_model::{GroupName, RoundTrip};

use super::distances::ECHO;
use super::peers::Peers;
use crate::controller::peer::PeerMessage;
use crate::controller::{Context, Sink, limits};

/// The group name used in measurements. If such a group exists, the response is merely larger.
const ECHO_GROUP: &str = "round-trip";

/// Called with each heartbeat. Measures on every call until there are enough measurements for an
/// estimate, and then every [`limits::CARD`].
pub(crate) fn measure(cx: &mut Context, out: &mut Sink, peers: &Peers) {
    let due = cx.now >= cx.distances.due;
    if due {
        cx.distances.due = cx.now + limits::CARD;
        share(cx, out);
    }
    for other in peers.last_contact().keys().filter(|id| !peers.is_silent(cx, **id)) {
        if due || !cx.distances.own.get(other).is_some_and(RoundTrip::is_settled) {
            let group = GroupName::new(ECHO_GROUP).expect("letters and a hyphen are a name");
            let ask = ECHO | cx.now.as_micros();
            out.send(*other, PeerMessage::WantSeen { ask, group }.encode());
        }
    }
}

/// Sends this controller's estimates to the others, so that each can show all pairs of sites.
fn share(cx: &Context, out: &mut Sink) {
    if let Some(row) = cx.distances.table().get(&cx.me) {
        out.broadcast(cx, &PeerMessage::RoundTrips(row.clone()));
    }
}

#[cfg(test)]
mod tests {
    use biplane_model::MemberId;

    use super::*;
    use crate::controller::member::health::Cards;
    use crate::controller::tests::fixture::*;

    #[test]
    fn clock_offset_excludes_travel_time() {
        let mut f = Fixture::new(shared());
        let mut cards = Cards::default();
        let far = MemberId(2);
        // The other controller's clock is 40 ms ahead.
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
