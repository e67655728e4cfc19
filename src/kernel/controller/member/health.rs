//! Cards: periodic messages in which controllers share their wall clock and certificate expiry.
//! They are shown to operators, raise alarms, and are consulted by the replacement of a controller.
//! Clock offsets are relative to the cluster time, so if this controller's own clock is wrong, the
//! alarm names this controller and not the others.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use biplane_model::{
    Collect as _, Incarnation, MemberId, MemberName, Moment, Reason, WallTime, reasons, whole_ms,
};
use serde::{Deserialize, Serialize};

use crate::controller::peer::PeerMessage;
use crate::controller::{Context, MemberHealth, Sink, limits};

/// The data from one controller's recent cards.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct CardHistory {
    /// The start of each recent time span, and the smallest clock offset seen in it.
    clocks: VecDeque<(Moment, i64)>,
    certificate_until: Option<WallTime>,
}

impl CardHistory {
    /// Records a clock offset. Delays on the network or at either end make clocks appear to differ,
    /// so the smallest offset of several messages is the most reliable.
    fn note(&mut self, now: Moment, clock_ms: i64) {
        match self.clocks.back_mut().filter(|(since, _)| now.since(*since) < limits::CARD) {
            Some((_, best)) if clock_ms.unsigned_abs() < best.unsigned_abs() => *best = clock_ms,
            Some(_) => {}
            None => self.clocks.push_back((now, clock_ms)),
        }
        while self.clocks.len() > limits::CLOCK_SPANS {
            self.clocks.pop_front();
        }
    }

    /// Returns the controller's health. Corrects for a clock reading being half a round trip old on
    /// arrival.
    fn card(&self, round_trip: Duration) -> MemberHealth {
        let travel_ms = i64::try_from(whole_ms(round_trip / 2)).unwrap_or_default();
        let differences =
            self.clocks.iter().map(|(_, clock_ms)| clock_ms.saturating_add(travel_ms));
        MemberHealth {
            // Display the latest offset, but alarm on the smallest, so that one late message raises
            // no alarm.
            clock_ms: differences.clone().next_back().unwrap_or_default(),
            clock_least_ms: differences.min_by_key(|ms| ms.unsigned_abs()).unwrap_or_default(),
            clock_sure: self.clocks.len() >= limits::CLOCK_SPANS,
            certificate_until: self.certificate_until,
        }
    }
}

/// The cards received from other controllers, and the time to send the next one.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Cards {
    /// When this controller's own certificate expires.
    certificate_until: Option<WallTime>,
    due: Moment,
    #[serde(rename = "told")]
    histories: BTreeMap<MemberId, CardHistory>,
    /// The offsets of this controller's own clock.
    #[serde(default)]
    own: CardHistory,
    /// For each controller, the last of its processes to which `greet` has sent a card.
    #[serde(default)]
    greeted: BTreeMap<MemberId, Incarnation>,
    /// The summary for views, cached until a card changes.
    #[serde(skip)]
    shown: Option<Arc<BTreeMap<MemberId, MemberHealth>>>,
}

impl Cards {
    pub(crate) fn new(certificate_until: Option<WallTime>) -> Self {
        Self { certificate_until, ..Self::default() }
    }

    /// Records the expiry of this controller's certificate. A change is sent with the next
    /// heartbeat.
    pub(crate) fn on_own_certificate(&mut self, out: &mut Sink, until: Option<WallTime>) {
        if std::mem::replace(&mut self.certificate_until, until) != until {
            (self.due, self.shown) = (Moment::default(), None);
            out.view_changed();
        }
    }

    /// Sends a card with the next heartbeat, because the others still count this controller's old
    /// time.
    pub(crate) fn on_clock_jump(&mut self, out: &mut Sink) {
        self.due = Moment::default();
        out.view_changed();
    }

    /// Answers the first heartbeat of a controller's process with a card, so that it learns the
    /// cluster time at once.
    pub(crate) fn greet(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        controller: MemberId,
        process: Incarnation,
    ) {
        let Some(wall) = cx.own_wall() else { return };
        if self.greeted.insert(controller, process) != Some(process) {
            out.send(controller, self.card_at(wall).encode());
        }
    }

    fn card_at(&self, wall: WallTime) -> PeerMessage {
        let until = self.certificate_until.unwrap_or_default();
        PeerMessage::Card { wall: wall.0, certificate_until: until.0 }
    }

    /// Forgets the controllers that have left the cluster.
    pub(crate) fn keep(&mut self, stays: impl Fn(MemberId) -> bool) {
        self.histories.retain(|id, _| stays(*id));
        self.greeted.retain(|id, _| stays(*id));
        self.shown = None;
    }

    /// Invalidates the cache after a round-trip measurement, which affects the clock offsets.
    pub(crate) fn on_distance(&mut self) {
        self.shown = None;
    }

    /// Returns whether the next heartbeat should be accompanied by a card. Most are not.
    pub(crate) fn is_due(&self, cx: &Context) -> bool {
        cx.now >= self.due && cx.own_wall().is_some()
    }

    /// Sends this controller's card to the others.
    pub(crate) fn report_to_controllers(&mut self, cx: &Context, out: &mut Sink) {
        self.due = cx.now + limits::CARD;
        let Some(wall) = cx.own_wall() else { return };
        self.own.note(cx.now, offset_ms(cx, wall));
        self.shown = None;
        out.broadcast(cx, &self.card_at(wall));
    }

    /// Records another controller's card.
    pub(crate) fn on_card(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        from: MemberId,
        wall: u64,
        certificate_until: u64,
    ) {
        // This controller or the sender has just started and has not read its wall clock yet.
        if cx.own_wall().is_none() || wall == 0 {
            return;
        }
        let clock_ms = offset_ms(cx, WallTime(wall));
        self.shown = None;
        let history = self.histories.entry(from).or_default();
        history.note(cx.now, clock_ms);
        history.certificate_until = Some(WallTime(certificate_until)).filter(|until| until.0 > 0);
        // Metrics come from the published view, and in an idle cluster nothing else would refresh
        // it.
        out.view_changed();
    }

    /// Rebuilds the cached summary if it is stale. Every published view includes it.
    pub(crate) fn cache_shown(&mut self, cx: &Context) {
        if self.shown.is_none() {
            self.shown = Some(self.shown(cx));
        }
    }

    /// Returns the health of this controller and of all that have sent a card.
    pub(crate) fn shown(&self, cx: &Context) -> Arc<BTreeMap<MemberId, MemberHealth>> {
        if let Some(shown) = &self.shown {
            return Arc::clone(shown);
        }
        let certificate_until = self.certificate_until;
        let own = MemberHealth { certificate_until, ..self.own.card(Duration::ZERO) };
        let history =
            self.histories.iter().map(|(id, history)| (*id, history.card(cx.distances.to(*id))));
        Arc::new(history.chain([(cx.me, own)]).collect_map())
    }
}

/// Returns by how many milliseconds `clock` is ahead of the cluster time.
fn offset_ms(cx: &Context, clock: WallTime) -> i64 {
    let signed = |at: WallTime| i64::try_from(at.0).unwrap_or(i64::MAX);
    signed(clock).saturating_sub(signed(cx.wall_now()))
}

/// Returns the whole days from `now` to `until`, negative if `until` has passed.
pub(crate) fn days_left(now: WallTime, until: WallTime) -> Option<i64> {
    const DAY_MS: i64 = 86_400_000;
    let left = i64::try_from(until.0).ok()?.checked_sub(i64::try_from(now.0).ok()?)?;
    Some(left.div_euclid(DAY_MS))
}

/// Warnings about a controller's clock and certificate.
pub(crate) struct CardWarnings {
    pub(crate) clock: Option<Reason>,
    pub(crate) certificate: Option<Reason>,
}

pub(crate) fn card_warnings(
    name: &MemberName,
    card: Option<&MemberHealth>,
    now: WallTime,
) -> CardWarnings {
    let clock = card.filter(|card| card.clock_sure).map(|card| card.clock_least_ms);
    let clock = clock.filter(|ms| ms.abs() > limits::CLOCK_DIFFERENCE_MS);
    let clock = clock.map(|ms| {
        if ms < 0 {
            reasons::clock_behind(&name, &ms.unsigned_abs())
        } else {
            reasons::clock_ahead(&name, &ms.unsigned_abs())
        }
    });
    let days = card.and_then(|card| days_left(now, card.certificate_until?));
    let certificate = days.filter(|days| *days <= biplane_model::CERTIFICATE_DAYS).map(|days| {
        if days < 0 {
            reasons::certificate_expired(&name)
        } else {
            reasons::certificate_expiring(&name, &days.unsigned_abs())
        }
    });
    CardWarnings { clock, certificate }
}
