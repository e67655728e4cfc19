//! Tests of drills and evacuations that move a database: test rows, and waits for the standby.

use biplane_kernel::drill::{self, Drill, DrillKind, FaultRequest, limits as drill_limits};
use biplane_kernel::policy::{Demand, Rule};
use biplane_model::{DrillId, RuleName, Verdict};

use super::*;

fn other(at: &str) -> &'static str {
    if at == "east" { "west" } else { "east" }
}

impl TestLedger {
    fn lease(&self) -> (String, Epoch) {
        let (plane, epoch) = self.ledger.tenure(&group("shop")).unwrap().active().unwrap();
        (plane.to_string(), epoch)
    }

    /// Logs the present primary's report with these test rows. If `guaranteed`, the other plane is
    /// a standby that keeps up.
    fn tell_rows(&mut self, rows: &[Epoch], guaranteed: bool) {
        self.pass(Duration::from_millis(10));
        let (at, epoch) = self.lease();
        if guaranteed {
            assert_eq!(self.tell(server(other(&at), DatabaseRole::Standby, 100)), None);
        }
        let mut report = primary(guaranteed.then_some(FIVE_SECONDS), 250);
        report.plane = plane(&at);
        report.marks = rows.iter().copied().collect();
        report.replication.as_mut().unwrap().epoch = epoch;
        assert_eq!(self.tell(report), None);
    }

    fn drilling(engine: EngineKind, kind: DrillKind) -> (Self, DrillId) {
        let mut book = Self::empty();
        let mut cluster = with_database(Rejoin::Ask);
        cluster.groups.get_mut(&group("shop")).unwrap().database.as_mut().unwrap().engine = engine;
        book.log(vec![Command::Raise { ruleset: 12 }]);
        book.log(vec![Command::Configure(Box::new(cluster))]);
        for at in ["east", "west"] {
            book.register(&holder(at, 1), at, "shop");
        }
        book.all_report("web=uu stats=uu");
        book.tell_rows(&[], true);
        book.counter += 1;
        let command = DrillCommand {
            fault: FaultRequest::default(),
            request: key(1, book.counter),
            by: "ann".to_owned(),
            kind,
            group: group("shop"),
            goal_ms: None,
            stay_ms: 0,
            overrides: BTreeSet::new(),
            reason: String::new(),
        };
        let Outcome::Drill(id) = book.settle(Command::Drill(command)) else { panic!("a drill") };
        assert_eq!(book.ledger.drills().kept[&id].verdict, None, "{:?}", book.ledger.drills());
        (book, id)
    }

    fn rows_drill(&self, id: DrillId) -> &Drill {
        &self.ledger.drills().kept[&id]
    }

    /// Drives the switchover under way to its end, and returns the epoch of the new lease.
    fn hand_over(&mut self) -> Epoch {
        let id = self.last("shop").expect("a switchover");
        let (from, _) = self.lease();
        let round = self.ask("shop");
        self.all_vote(round, "web=uu stats=uu");
        assert_eq!(refused(&self.step(id, Event::Fence, None)), [] as [&RefusalReason; 0]);
        let fence = self.ledger.index();
        self.after_fence(fence, server(&from, DatabaseRole::Stopped, 100));
        self.after_fence(fence, server(other(&from), DatabaseRole::Standby, 100));
        let stopped = self.return_command(&holder(&from, 1), fence);
        self.settle(stopped);
        self.step(id, Event::Activate, Some(FenceProof { fence, proof: Proof::Accounted }));
        self.register(&holder(&from, 1), &from, "shop");
        let (to, epoch) = self.lease();
        let started = self.started_command(&holder(&to, 1), &to, epoch.counter);
        self.settle(started);
        for event in [Event::Route, Event::Verify, Event::Verified] {
            self.step(id, event, None);
        }
        assert_eq!(self.state(id), State::Done);
        epoch
    }

    /// Returns a drill that has arrived on west, with the epochs of both leases.
    fn drilled_to_west() -> (Self, DrillId, [Epoch; 2]) {
        let (mut book, id) = Self::drilling(EngineKind::Postgresql, DrillKind::Switch);
        let (_, first) = book.lease();
        book.tell_rows(&[first], true);
        let second = book.hand_over();
        (book, id, [first, second])
    }

    fn published_drill(&self) -> Option<String> {
        self.ledger.lease_entries()[&group("shop")].database.as_ref()?.drill.clone()
    }
}

#[test]
fn drill_leaves_each_plane_after_its_row_and_returns_to_a_standby() {
    let (mut book, id) = TestLedger::drilling(EngineKind::Postgresql, DrillKind::Switch);
    assert_eq!(book.published_drill(), Some(id.to_string()));
    assert_eq!((book.ledger.revision(), book.last("shop")), (book.ledger.index(), None));
    let (_, first) = book.lease();
    book.tell_rows(&[first], true);
    let second = book.hand_over();
    book.tell_rows(&[first, second], false);
    book.pass(drill_limits::STANDBY_WITHIN / 2);
    assert_eq!((book.rows_drill(id).state, book.rows_drill(id).missed), (drill::State::Away, 0));
    book.tell_rows(&[first, second], true);
    let third = book.hand_over();
    assert_eq!(book.rows_drill(id).verdict, None, "the last row is missing");
    book.tell_rows(&[first, second, third], false);
    let drill = book.rows_drill(id);
    assert_eq!(drill.verdict, Some(Verdict::Succeeded), "{drill:?}");
    assert!(drill.why.to_string().ends_with("all 3 test rows were found"), "{}", drill.why);
    assert_eq!((book.published_drill(), book.ledger.revision()), (None, book.ledger.index()));
}

#[test]
fn drill_fails_if_the_last_primary_lacks_a_row() {
    let (mut book, id, [first, second]) = TestLedger::drilled_to_west();
    book.tell_rows(&[first, second], true);
    let third = book.hand_over();
    book.tell_rows(&[first, third], false);
    let drill = book.rows_drill(id);
    assert_eq!(drill.verdict, Some(Verdict::Failed));
    assert!(drill.why.to_string().contains("on east lacks the test row that was written on west"));
    assert_eq!(book.ledger.groups()[&group("shop")].drilled, None);
}

#[test]
fn drill_without_a_row_on_the_other_plane_waits_then_returns_and_fails() {
    let (mut book, id, _) = TestLedger::drilled_to_west();
    book.tell_rows(&[], true);
    assert_eq!(book.rows_drill(id).state, drill::State::Away);
    book.pass(drill_limits::ROW_WITHIN);
    book.hand_over();
    let drill = book.rows_drill(id);
    assert_eq!(drill.verdict, Some(Verdict::Failed));
    assert!(drill.why.to_string().contains("on west reported no test row"), "{}", drill.why);
}

#[test]
fn drill_gives_up_on_a_plane_that_never_becomes_a_standby() {
    let (mut book, id, rows) = TestLedger::drilled_to_west();
    book.tell_rows(&rows, false);
    book.pass(drill_limits::STANDBY_WITHIN);
    assert_eq!(
        (book.rows_drill(id).verdict, book.on("shop")),
        (Some(Verdict::Failed), "west".into())
    );
}

#[test]
fn drill_without_a_first_row_moves_nothing_unless_the_engine_is_hooks() {
    let (mut book, id) = TestLedger::drilling(EngineKind::Mysql, DrillKind::Switch);
    let (_, first) = book.lease();
    book.tell_rows(&[Epoch { counter: 0, ..first }, first], true);
    assert_eq!(book.last("shop"), None, "these are the rows of an earlier drill");
    book.pass(drill_limits::ROW_WITHIN);
    assert_eq!((book.rows_drill(id).verdict, book.last("shop")), (Some(Verdict::Failed), None));

    let (mut book, id) = TestLedger::drilling(EngineKind::Hooks, DrillKind::Switch);
    book.pass(drill_limits::HOOK_ROW_WITHIN);
    book.hand_over();
    book.tell_rows(&[], true);
    book.hand_over();
    let drill = book.rows_drill(id);
    assert_eq!((drill.verdict, drill.took_ms), (Some(Verdict::Succeeded), Some(0)));
    assert!(drill.why.to_string().contains("data was not checked"), "{}", drill.why);
}

#[test]
fn outage_drill_rehearses_only_after_the_first_row() {
    let (mut book, id) = TestLedger::drilling(EngineKind::Postgresql, DrillKind::Outage);
    assert_eq!(book.ledger.rehearsed(&group("shop")), None);
    let (_, first) = book.lease();
    book.tell_rows(&[first], true);
    assert_eq!(book.ledger.rehearsed(&group("shop")), Some(id));
}

#[test]
fn evacuation_waits_for_the_standby_for_a_limited_time() {
    for catches_up in [true, false] {
        let mut book = TestLedger::replicating(Rejoin::Ask);
        book.tell_rows(&[], false);
        book.counter += 1;
        let Outcome::Evacuation(id) = book.settle(Command::Evacuate(EvacuateCommand {
            request: key(1, book.counter),
            by: "ann".to_owned(),
            plane: plane("east"),
            at_once: 10,
            watch_ms: None,
            reason: String::new(),
        })) else {
            panic!("an evacuation")
        };
        assert!(book.ledger.evacuations()[&id].waiting.contains(&group("shop")));
        if catches_up {
            book.tell_rows(&[], true);
        } else {
            assert!(testing::has_timer(&book.ledger));
            book.pass(limits::EVACUATION_STANDBY_WAIT);
        }
        let evacuation = &book.ledger.evacuations()[&id];
        assert_eq!(evacuation.moving.contains_key(&group("shop")), catches_up);
        assert_eq!(evacuation.left.contains_key(&group("shop")), !catches_up);
    }
}

#[test]
fn outage_is_not_dated_from_one_observer_that_lost_sight_long_before() {
    let mut book = TestLedger::replicating(Rejoin::Ask);
    book.all_report("web=uu stats=uu");
    book.report(1, "web=du stats=uu");
    book.pass(secs(30));
    book.all_report("web=du stats=uu");
    let began = book.ledger.groups()[&group("shop")].outage.expect("an outage");
    assert_eq!(began.at, book.ledger.time());
}

#[test]
fn drill_of_the_controllers_asks_for_no_test_row() {
    let (book, _) = TestLedger::drilling(EngineKind::Postgresql, DrillKind::Controllers);
    assert_eq!(book.published_drill(), None);
}

#[test]
fn drill_checks_the_safety_rules_again_after_its_first_row() {
    let (mut book, id) = TestLedger::drilling(EngineKind::Postgresql, DrillKind::Switch);
    let mut cluster = with_database(Rejoin::Ask);
    let demand = Demand::Gate { groups: [group("mail")].into() };
    let rule = Rule { demand, of: [group("shop")].into(), on: None };
    cluster.rules.insert(RuleName::new("order").unwrap(), rule);
    assert_eq!(book.configure(cluster), Outcome::Configured(2));
    book.tell_rows(&[book.lease().1], true);
    assert_eq!((book.rows_drill(id).verdict, book.last("shop")), (Some(Verdict::Refused), None));
}
