//! What members tell each other of themselves now and then, for people: their clocks and their certificates. Nothing is
//! decided by it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::peers::Peers;
use crate::controller::peer::PeerMessage;
use crate::controller::{Context, MemberHealth, Sink, limits};
use crate::domain::{MemberId, MemberName, Moment, Reason, WallTime, reasons, whole_ms};

/// The ruleset from which on members understand cards.
const CARDS_SINCE: u32 = 2;

/// What one member told of itself.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Told {
    /// The smallest difference of clocks in each of the last spans of time, and when the span began.
    clocks: VecDeque<(Moment, i64)>,
    certificate_until: Option<WallTime>,
}

impl Told {
    /// What makes a message late, on its way or at either end, makes clocks seem to differ, and nothing makes them seem to
    /// agree: so the smallest difference of several messages is the one to go by.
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

    /// A clock reading is half a round trip old when it arrives.
    fn card(&self, round_trip: Duration) -> MemberHealth {
        let travel_ms = i64::try_from(whole_ms(round_trip / 2)).unwrap_or_default();
        let differences =
            self.clocks.iter().map(|(_, clock_ms)| clock_ms.saturating_add(travel_ms));
        MemberHealth {
            // People who look see what was heard last; nobody is woken by one late message.
            clock_ms: differences.clone().next_back().unwrap_or_default(),
            clock_least_ms: differences.min_by_key(|ms| ms.unsigned_abs()).unwrap_or_default(),
            clock_sure: self.clocks.len() >= limits::CLOCK_SPANS,
            certificate_until: self.certificate_until,
        }
    }
}

/// What was told, and when to tell next.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Cards {
    /// When this member's own certificate expires.
    certificate_until: Option<WallTime>,
    due: Moment,
    told: BTreeMap<MemberId, Told>,
    /// As they are shown, until one changes.
    #[serde(skip)]
    shown: Option<Arc<BTreeMap<MemberId, MemberHealth>>>,
}

impl Cards {
    pub(crate) fn new(certificate_until: Option<WallTime>) -> Self {
        Self { certificate_until, ..Self::default() }
    }

    /// This member uses a certificate that expires then. The next heartbeat tells the others.
    pub(crate) fn on_own_certificate(&mut self, out: &mut Sink, until: Option<WallTime>) {
        if std::mem::replace(&mut self.certificate_until, until) != until {
            (self.due, self.shown) = (Moment::default(), None);
            out.view_changed();
        }
    }

    /// Forgets whoever has left the cluster.
    pub(crate) fn keep(&mut self, stays: impl Fn(MemberId) -> bool) {
        self.told.retain(|id, _| stays(*id));
        self.shown = None;
    }

    /// A round trip was measured, which changes the clock differences that are shown.
    pub(crate) fn on_distance(&mut self) {
        self.shown = None;
    }

    /// Whether the next heartbeat comes with a card. Most do not.
    pub(crate) fn is_due(&self, cx: &Context) -> bool {
        cx.now >= self.due && cx.wall.0 != WallTime::default()
    }

    /// Tells the others.
    pub(crate) fn report_to_members(&mut self, cx: &Context, out: &mut Sink, peers: &Peers) {
        self.due = cx.now + limits::CARD;
        let wall = cx.wall_now();
        let until = self.certificate_until.unwrap_or_default();
        let frame = PeerMessage::Card { wall: wall.0, certificate_until: until.0 }.encode();
        peers.broadcast_since(cx, out, CARDS_SINCE, &frame);
    }

    /// Another member told of itself.
    pub(crate) fn on_card(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        from: MemberId,
        wall: u64,
        certificate_until: u64,
    ) {
        // One of the two has only begun, and does not know the time yet.
        if cx.wall.0 == WallTime::default() || wall == 0 {
            return;
        }
        let signed = |at: u64| i64::try_from(at).unwrap_or(i64::MAX);
        let clock_ms = signed(wall).saturating_sub(signed(cx.wall_now().0));
        self.shown = None;
        let told = self.told.entry(from).or_default();
        told.note(cx.now, clock_ms);
        told.certificate_until = Some(WallTime(certificate_until)).filter(|until| until.0 > 0);
        // In a quiet cluster nothing else would show it: metrics are made from what was published.
        out.view_changed();
    }

    /// Makes those that are shown, if any has changed: each state that is published has them.
    pub(crate) fn cache_shown(&mut self, cx: &Context) {
        if self.shown.is_none() {
            self.shown = Some(self.shown(cx));
        }
    }

    /// Those of all members that were heard of, and this one's own.
    pub(crate) fn shown(&self, cx: &Context) -> Arc<BTreeMap<MemberId, MemberHealth>> {
        if let Some(shown) = &self.shown {
            return Arc::clone(shown);
        }
        let certificate_until = self.certificate_until;
        let own =
            MemberHealth { clock_ms: 0, clock_least_ms: 0, clock_sure: true, certificate_until };
        let told = self.told.iter().map(|(id, told)| (*id, told.card(cx.distances.to(*id))));
        Arc::new(told.chain([(cx.me, own)]).collect())
    }
}

/// Whole days from a time to another; negative when that is over.
pub(crate) fn days_left(now: WallTime, until: WallTime) -> Option<i64> {
    const DAY_MS: i64 = 86_400_000;
    let left = i64::try_from(until.0).ok()?.checked_sub(i64::try_from(now.0).ok()?)?;
    Some(left.div_euclid(DAY_MS))
}

/// What people should know of a member's clock and certificate.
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
    let certificate = days.filter(|days| *days <= limits::CERTIFICATE_DAYS).map(|days| {
        if days < 0 {
            reasons::certificate_expired(&name)
        } else {
            reasons::certificate_expiring(&name, &days.unsigned_abs())
        }
    });
    CardWarnings { clock, certificate }
}
