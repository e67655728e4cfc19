//! Tests of recovery from lost, late and reordered messages, and of queue limits.

use biplane_model::{
    Epoch, LedgerTime, ProbeFault, ProbeOrder, ProbeResult, ProbeTimings, QuestionId, ServiceName,
    StatePair,
};

use super::*;
use crate::consensus::SnapshotRecord;
use crate::ledger::{Command, Envelope, Evidence, FORMAT};

fn web() -> ServiceName {
    ServiceName::new("web").expect("a good name")
}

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
            ruleset: crate::ledger::RULESET,
            raise: Raise::AtOnce,
            learned: Default::default(),
        };
        let controller = Controller::start(now, boot).expect("an empty disk is sound");
        let mut alone = Self { controller, now, index: 0, orders: Vec::new() };
        alone.log(vec![Command::Configure(Box::new(cluster.as_ref().clone()))]);
        alone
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
fn lost_reports_and_votes_are_resent_until_logged() {
    let mut trio = Trio::steady(Mode::Auto);
    let leader = trio.leader().expect("a leader");
    let others: Vec<MemberId> = trio.nodes.keys().copied().filter(|id| *id != leader).collect();
    trio.network.mute = others.into_iter().collect();
    trio.set_plane("east", false);
    trio.run(Duration::from_millis(1_500));
    assert!(trio.all_on("east"), "one of three was heard");
    trio.network.mute.clear();
    trio.run_until("the route on west", |t| t.all_on("west"));
}

#[test]
fn backoff_from_faulty_observer_does_not_delay_real_failover() {
    let mut trio = Trio::steady(Mode::Auto);
    trio.blind.insert(MemberId(2));
    // The faulty observer's reports drive the backoff between confirmation rounds to its maximum.
    trio.run(Duration::from_secs(240));
    assert!(trio.all_on("east"));
    for _ in 0..3 {
        // Wait until no confirmation round is open.
        trio.run_until("a pause", |t| {
            t.nodes.values().all(|n| n.controller.ledger().questions().values().all(|q| !q.open))
        });
        trio.run(Duration::from_secs(2));
    }
    let before = trio.now;
    trio.set_plane("east", false);
    trio.run_until("the route on west", |t| t.all_on("west"));
    let took = trio.now.since(before);
    assert!(took < Duration::from_secs(8), "{took:?}");
}

#[test]
fn full_outbox_still_accepts_leaders_own_commands() {
    let mut out = Sink::default();
    for _ in 0..=limits::OUTBOX {
        out.offer(Command::Tick {});
    }
    assert_eq!(out.commands().len(), limits::OUTBOX);
    out.propose(Command::Tick {});
    assert_eq!(out.commands().len(), limits::OUTBOX + 1);
}

#[test]
fn outbox_bounds_total_weight_of_offered_commands() {
    let report = |count: usize| {
        let name = |at: usize| ServiceName::new(&format!("s{at}")).expect("a good name");
        Command::Report {
            observer: MemberId(2),
            incarnation: Incarnation(1),
            seq: 1,
            isolated: false,
            states: (0..count).map(|at| (name(at), StatePair::default())).collect(),
        }
    };
    let most = report(limits::OUTBOX_WEIGHT / 4);
    let mut out = Sink::default();
    for _ in 0..4 {
        out.offer(most.clone());
    }
    assert_eq!(out.commands().len(), 4, "up to the limit");
    out.offer(report(1));
    assert_eq!(out.commands().len(), 4, "one beyond it");
    out.propose(report(1));
    assert_eq!(out.commands().len(), 5, "its own it keeps");
}

#[test]
fn timed_out_read_leaves_no_state_behind() {
    let mut trio = Trio::steady(Mode::Auto);
    trio.kill(MemberId(2));
    trio.kill(MemberId(3));
    for _ in 0..5 {
        let reply = trio.ask_action(1, Action::Read);
        assert!(matches!(&reply, Response::Refused(r) if r.kind == RefusalKind::Unavailable));
    }
    let reads = &trio.nodes[&MemberId(1)].controller.reads;
    assert_eq!(reads.size(), 0, "{reads:?}");
    assert!(format!("{reads:?}").contains("confirmed: []"), "{reads:?}");
}

#[test]
fn request_beyond_pending_limit_is_refused() {
    let mut trio = Trio::steady(Mode::Auto);
    trio.kill(MemberId(2));
    trio.kill(MemberId(3));
    let now = trio.now;
    let controller = &mut trio.nodes.get_mut(&MemberId(1)).expect("a member").controller;
    let last = RequestId(limits::REQUESTS as u64);
    let mut refused = Vec::new();
    for id in 0..=last.0 {
        let principal = "operator".to_owned();
        let request = ClientRequest::new(RequestId(id), principal, Action::Read);
        controller.handle(now, Input::Request(request));
        while let Some(output) = controller.poll() {
            if let Output::Reply { id, .. } = output {
                refused.push(id);
            }
        }
    }
    assert_eq!(refused, [last], "all up to the limit wait for a quorum");
}

#[test]
fn gateway_beyond_table_limit_is_not_stored() {
    let mut trio = Trio::steady(Mode::Auto);
    let now = trio.now;
    let controller = &mut trio.nodes.get_mut(&MemberId(1)).expect("a member").controller;
    for number in 0..=limits::GATEWAYS {
        assert_eq!(controller.soft.gateways.last_reports().len(), number, "all up to the limit");
        let report = GatewayReport {
            gateway: GatewayName::new(&format!("edge-{number}")).expect("a good name"),
            incarnation: Incarnation(1),
            groups: ["shop", "made-up"]
                .map(|name| (group(name), Epoch { generation: 1, counter: 1 }))
                .into(),
            connections_failed: 0,
            lost: BTreeMap::new(),
            traffic: BTreeMap::new(),
            users: BTreeMap::new(),
            served: BTreeMap::new(),
            credential: None,
        };
        controller.handle(now, Input::Gateway(report));
    }
    assert_eq!(controller.soft.gateways.last_reports().len(), limits::GATEWAYS, "and no more");
    let kept = controller
        .soft
        .gateways
        .last_reports()
        .values()
        .map(|received| received.report.groups.len())
        .max();
    assert_eq!(kept, Some(1), "what it says of groups that there are not is not kept");
}
