//! Tests of one controller, to which they hand log entries, snapshots and cards without Raft.

use biplane_model::{
    HolderName, LedgerTime, ProbeFault, ProbeOrder, ProbeResult, ProbeTimings, QuestionId,
};

use super::fixture::web;
use super::*;
use crate::consensus::SnapshotRecord;
use crate::lease::{Holder, Run};
use crate::ledger::{Command, Envelope, Evidence, FORMAT, RULESET};

/// A single controller without a leader. The test applies log entries to it directly.
struct LoneController {
    controller: Controller,
    now: Moment,
    index: u64,
    /// Health checks that await their result.
    orders: Vec<ProbeOrder>,
}

impl LoneController {
    fn new() -> Self {
        let now = Moment::from_micros(1_000_000);
        let cluster = Arc::new(settings::cluster(Mode::Auto));
        let mut recovered = Recovered::default();
        recovered.incarnation.0 = 1;
        let boot = Boot {
            me: MemberId(3),
            founders: None,
            cluster: Arc::clone(&cluster),
            text: Arc::from(""),
            certificate_until: None,
            recovered,
            seed: 7,
            log_entries: limits::LOG_ENTRIES,
            ruleset: RULESET,
            raise: Raise::AtOnce,
            learned: Default::default(),
        };
        let controller = Controller::start(now, boot).expect("an empty disk is sound");
        let mut alone = Self { controller, now, index: 0, orders: Vec::new() };
        alone.log(vec![Command::Configure(Box::new(cluster.as_ref().clone()))]);
        alone
    }

    /// Returns a controller that knows the time, with the newest ruleset in force.
    fn settled() -> Controller {
        let mut alone = Self::new();
        alone.log(vec![Command::Raise { ruleset: RULESET }]);
        alone.controller.handle(alone.now, Input::WallClock(WallTime(1_700_000_000_000)));
        alone.controller
    }

    fn entry(commands: Vec<Command>, at: u64) -> bytes::Bytes {
        let by = MemberId(1);
        let at = LedgerTime(at);
        let wall = WallTime(0);
        Envelope { format: FORMAT, at, wall, by, commands }.encode().into()
    }

    /// Applies an entry, as if Raft had committed it.
    fn log(&mut self, commands: Vec<Command>) {
        self.index += 1;
        let data = Self::entry(commands, 1_000);
        self.controller.apply_one(self.index, 1, &data);
    }

    /// Advances time by 100 ms and completes the checks that start. Checks of east pass only if
    /// `east_up` is set; all others always pass.
    fn turn(&mut self, east_up: bool) {
        self.now = self.now + Duration::from_millis(100);
        self.controller.handle(self.now, Input::TimePassed);
        self.collect();
        for order in std::mem::take(&mut self.orders) {
            let up = east_up || order.target.endpoint.host != "10.0.0.1";
            let outcome = if up { Ok(()) } else { Err(ProbeFault::Refused) };
            let timings = ProbeTimings::default();
            let result = ProbeResult { id: order.id, began: self.now, outcome, timings };
            self.controller.handle(self.now, Input::Probed(result));
            self.collect();
        }
    }

    fn collect(&mut self) {
        while let Some(output) = self.controller.poll() {
            if let Output::Probe(order) = output {
                self.orders.push(order);
            }
        }
    }

    fn turns(&mut self, count: usize, east_up: bool) {
        for _ in 0..count {
            self.turn(east_up);
        }
    }

    /// Returns the commands that this observer would send. Each call counts as sending them.
    fn say(&mut self) -> Vec<Command> {
        self.controller.soft.local.pending_commands(&self.controller.cx, false)
    }

    /// Like `say`, but returns only the vote in round `id`.
    fn next_vote(&mut self, id: QuestionId) -> Option<Command> {
        let of = |output: &Command| matches!(output, Command::Ballot { question, .. } if *question == id);
        self.say().into_iter().find(of)
    }
}

#[test]
fn report_outdated_in_flight_is_resent() {
    let mut alone = LoneController::new();
    alone.turns(10, true);
    alone.now = alone.now + limits::RESEND;
    alone.turn(true);
    let now = alone.now + limits::RESEND;
    alone.controller.cx.now = now;
    alone.now = now;
    let up = alone.say();
    assert!(!up.is_empty());
    alone.log(up);
    assert_eq!(alone.say(), [], "the ledger holds it");
    // The report "down" is sent, and the plane recovers before it is applied.
    alone.turns(5, false);
    alone.now = alone.now + limits::RESEND;
    alone.controller.cx.now = alone.now;
    let down = alone.say();
    assert!(!down.is_empty());
    alone.turns(5, true);
    assert_eq!(alone.say(), [], "the ledger still holds up");
    alone.log(down);
    assert!(!alone.say().is_empty(), "the ledger holds down, and it is up");
}

#[test]
fn vote_outdated_in_flight_is_resent() {
    let mut alone = LoneController::new();
    alone.turns(10, true);
    let groups = [group("shop")].into();
    alone.log(vec![Command::Question { groups, config: 1, why: "test".into() }]);
    let id = *alone.controller.ledger().questions().keys().next().expect("a question");
    let vote = |alone: &mut LoneController| {
        alone.now = alone.now + limits::RESEND;
        alone.controller.cx.now = alone.now;
        alone.next_vote(id)
    };
    alone.turns(5, true);
    let up = vote(&mut alone).expect("a first ballot");
    alone.log(vec![up]);
    alone.turns(5, false);
    let down = vote(&mut alone).expect("east is down");
    alone.turns(5, true);
    assert_eq!(vote(&mut alone), None, "the ledger still holds up");
    alone.log(vec![down]);
    let held = alone.controller.ledger().voice(MemberId(3), &web(), 0, Evidence::Ballots(id));
    assert_eq!(held, HealthState::Down);
    assert!(alone.next_vote(id).is_some(), "the ledger holds down, and it is up");
}

#[test]
fn round_closed_within_snapshot_gets_no_more_votes() {
    let mut alone = LoneController::new();
    alone.turns(5, true);
    let groups = [group("shop")].into();
    alone.log(vec![Command::Question { groups, config: 1, why: "test".into() }]);
    alone.turns(5, true);
    let id = *alone.controller.ledger().questions().keys().next().expect("a question");
    let mut leader = alone.controller.ledger().clone();
    leader.apply(alone.index + 1, 1, &LoneController::entry(vec![Command::Tick {}], 60_000));
    assert!(!leader.questions()[&id].open);
    let index = alone.index + 1;
    let membership = Membership::default();
    let data = leader.to_bytes().into();
    alone.controller.restore(&SnapshotRecord { index, term: 1, membership, data });
    alone.turns(5, false);
    alone.controller.cx.now = alone.now + limits::RESEND;
    assert_eq!(alone.next_vote(id), None);
}

#[test]
fn entry_of_newer_format_halts_applying() {
    let controller = &mut LoneController::settled();
    let before = controller.ledger().digest();
    let index = controller.ledger().index() + 1;
    let term = controller.term();
    let newer = Envelope {
        format: FORMAT + 1,
        at: controller.ledger().time(),
        wall: WallTime(0),
        by: MemberId(1),
        commands: vec![Command::Tick {}],
    };
    controller.apply_one(index, term, &newer.encode());
    let known = Envelope { format: FORMAT, ..newer };
    controller.apply_one(index + 1, term, &known.encode());
    assert_eq!(controller.ledger().digest(), before);
    let view = controller.view();
    assert!(view.warnings.join("").contains("newer version"), "{:?}", view.warnings);
}

#[test]
fn state_with_unknown_ruleset_applies_no_further_entry() {
    let controller = &mut LoneController::settled();
    let text = String::from_utf8(controller.ledger().to_bytes()).expect("JSON is text");
    let newer = text.replacen(
        &format!("\"ruleset\":{RULESET}"),
        &format!("\"ruleset\":{}", RULESET + 1),
        1,
    );
    assert_ne!(text, newer);
    controller.cx.ledger = Ledger::from_bytes(newer.as_bytes()).expect("a state");
    // This is what happens after a start or a snapshot from the leader.
    controller.take_over_ledger();
    let before = controller.ledger().digest();
    let index = controller.ledger().index() + 1;
    let term = controller.term();
    let at = controller.ledger().time();
    let wall = WallTime(0);
    let by = MemberId(1);
    let entry = Envelope { format: FORMAT, at, wall, by, commands: vec![Command::Tick {}] };
    controller.apply_one(index, term, &entry.encode());
    assert_eq!(controller.ledger().digest(), before);
    assert!(controller.view().warnings.join("").contains(&format!("ruleset {}", RULESET + 1)));
}

/// Advances time by `after` and delivers a card (a periodic status message) from a fictitious
/// controller whose clock is `ahead` milliseconds ahead. Returns the controller's smallest offset
/// for that member, and whether it is sure of it.
fn card_arrives(controller: &mut Controller, after: Duration, ahead: i64) -> (i64, bool) {
    controller.cx.now = controller.cx.now + after;
    let wall = controller.cx.wall_now().0.checked_add_signed(ahead).expect("a late year");
    controller.soft.cards.on_card(&controller.cx, &mut controller.out, MemberId(98), 0, 0);
    assert!(!controller.view().cards.contains_key(&MemberId(98)), "it knows no time yet");
    controller.soft.cards.on_card(&controller.cx, &mut controller.out, MemberId(99), wall, 0);
    let card = controller.view().cards[&MemberId(99)];
    (card.clock_least_ms, card.clock_sure)
}

#[test]
fn clock_offset_counts_only_after_consecutive_late_cards() {
    let controller = &mut LoneController::settled();
    let arrives =
        |controller: &mut Controller, ahead| card_arrives(controller, limits::CARD, ahead);
    // The offset is only certain after `CLOCK_SPANS` cards, whatever they say.
    for _ in 1..limits::CLOCK_SPANS {
        assert_eq!(arrives(controller, -4_000), (-4_000, false));
    }
    assert_eq!(arrives(controller, -3), (-3, true));
    for late in 1..limits::CLOCK_SPANS {
        assert_eq!(arrives(controller, -4_000 - i64::try_from(late).expect("small")), (-3, true));
    }
    assert_eq!(arrives(controller, -5_000), (-4_001, true), "the last good one is forgotten");
    assert_eq!(
        controller.view().cards[&MemberId(99)].clock_ms,
        -5_000,
        "what was heard last is shown"
    );
    // One timely card corrects the offset at once, even from a clock that is slightly ahead.
    assert_eq!(arrives(controller, 20), (20, true));
    let kept = serde_json::to_string(&controller.soft.cards).expect("it is written to journals");
    assert!(!kept.contains("-4001") && kept.contains("-5000"), "{kept}");
}

#[test]
fn frequent_cards_are_judged_over_same_time_span() {
    let controller = &mut LoneController::settled();
    let often = Duration::from_millis(500);
    for at in 0..30 {
        let (clock_ms, sure) = card_arrives(controller, often, if at == 7 { 2 } else { -4_000 });
        assert_eq!((clock_ms, sure), (if at < 7 { -4_000 } else { 2 }, false), "{at}");
    }
    assert_eq!(card_arrives(controller, often, -4_000), (2, true));
    for _ in 0..9 {
        assert_eq!(card_arrives(controller, often, -4_000), (2, true));
    }
    assert_eq!(card_arrives(controller, often, -4_000), (-4_000, true));
}

#[test]
fn number_of_tracked_holders_is_bounded() {
    let mut node = LoneController::new();
    let holder = |n: usize| Holder {
        name: HolderName::new(&format!("a{n}")).expect("a good name"),
        run: Run(n as u128),
    };
    let known = |controller: &Controller| {
        let sizes = controller.sizes();
        sizes.iter().find(|size| size.of == "holders heard").expect("it is there").is
    };
    assert!(known(&node.controller) < limits::HOLDERS_HEARD);
    node.controller
        .soft
        .holders
        .on_holders(&node.controller.cx, (0..=limits::HOLDERS_HEARD).map(holder).collect());
    assert_eq!(known(&node.controller), limits::HOLDERS_HEARD);
}
