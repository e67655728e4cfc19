//! Tests of drills in which gateways inject errors or delays.

use biplane_kernel::experiment::{Count, Observation, Results};
use biplane_kernel::policy::WhenSlow;
use biplane_kernel::shift::StepComparisonResult;
use biplane_model::{GatewayName, ShiftId};

use super::*;

impl TestLedger {
    /// Returns a healthy ledger in which `shop` acts on errors and on a slow plane.
    fn sensitive(mode: Mode, when_slow: WhenSlow) -> Self {
        let mut book = Self::with(cluster());
        book.log(vec![Command::Raise { ruleset: 12 }]);
        let mut cluster = cluster();
        let policy = &mut cluster.groups.get_mut(&group("shop")).expect("it is there").policy;
        (policy.mode, policy.max_errors, policy.when_slow) = (mode, Some(10), Some(when_slow));
        book.configure(cluster);
        book.all_report("web=uu imap=uu");
        book
    }

    fn with_fault(kind: DrillKind) -> (Self, DrillId) {
        let mut book = Self::sensitive(Mode::Auto, WhenSlow::Auto);
        let id = book.start_fault(kind, FaultRequest::default());
        assert!(book.injects(), "{}", book.drilled(id).why);
        (book, id)
    }

    fn start_fault(&mut self, kind: DrillKind, fault: FaultRequest) -> DrillId {
        let command =
            DrillCommand { fault, goal_ms: Some(50_000), ..self.drill_command(kind, "shop") };
        match self.settle(Command::Drill(command)) {
            Outcome::Drill(id) => id,
            other => panic!("{other:?}"),
        }
    }

    fn injects(&self) -> bool {
        self.ledger.injected_fault(&group("shop")).is_some()
    }

    /// Logs that two gateways have seen half of east's requests fail for this long.
    fn gateways_see_errors(&mut self, failing_ms: u64) {
        let count = |failed| Count { requests: 100, failed, rejected: 0 };
        let results =
            Results { here: count(50), there: count(0), retried: count(0), ..Results::default() };
        let (plane, epoch) = (plane("east"), self.epoch("shop"));
        let seen =
            Observation { plane: plane.clone(), epoch, recent: count(50), failing_ms, results };
        let gateway = |name| (GatewayName::new(name).expect("a good name"), seen.clone());
        let gateways = ["one", "two"].map(gateway).into();
        self.log(vec![Command::UsersFail { group: group("shop"), plane, gateways, context: None }]);
    }

    fn controllers_find_east_slow(&mut self, drill: Option<DrillId>) {
        let relief = ReliefCommand {
            group: group("shop"),
            base: self.epoch("shop"),
            drill,
            members: [MemberId(1), MemberId(2)].into(),
            finding: "east is slow".into(),
            capacity_proven: true,
        };
        self.log(vec![Command::Relieve(relief)]);
    }

    /// Holds a confirmation round, and proposes the failover.
    fn fail_over(&mut self, output: &str) {
        self.ask("shop");
        let round = self.ledger.groups()[&group("shop")].question.expect("a round is open");
        self.all_vote(round, output);
        self.decide(round, "shop", "west");
    }

    fn shift_of(&self, id: DrillId) -> Option<ShiftId> {
        self.drilled(id).fault.as_ref()?.shift
    }

    #[track_caller]
    fn assert_ended(&self, id: DrillId, verdict: Verdict, words: &str) {
        let drill = self.drilled(id);
        assert_eq!(drill.verdict, Some(verdict), "{}", drill.why);
        assert!(drill.why.to_string().contains(words), "{}", drill.why);
        assert!(!self.injects());
    }

    #[track_caller]
    fn assert_nothing_used(&self) {
        let state = &self.ledger.groups()[&group("shop")];
        assert_eq!((state.automatic.len(), state.changed_at, state.next_relief), (0, None, None));
        assert_eq!((state.outage, state.out_since), (None, None));
    }
}

#[test]
fn noticed_errors_cause_a_failover_of_the_drill_that_uses_no_budget() {
    let (mut book, id) = TestLedger::with_fault(DrillKind::Errors);
    let revision = book.ledger.revision();
    assert_eq!(revision, id.index, "gateways must hear of the fault");
    book.fail_over("web=uu");
    assert_eq!(book.last("shop"), None, "the drill itself is no evidence");
    book.at += 3_000;
    book.gateways_see_errors(2_500);
    assert!(book.drilled(id).fault.as_ref().and_then(|it| it.noticed_ms) >= Some(3_000));
    book.assert_nothing_used();
    book.fail_over("web=uu");
    assert!(book.injects(), "the users are still on east");
    let away = book.carry_out("web=uu");
    assert_eq!(book.ledger.switchovers()[&away].drill, Some(id));
    assert!(!book.injects() && book.on("shop") == "west");
    book.pass(secs(60));
    book.carry_out("web=uu");
    book.assert_ended(id, Verdict::Succeeded, "users were served by west");
    assert_eq!(book.on("shop"), "east");
    book.assert_nothing_used();
}

#[test]
fn fault_that_nobody_notices_ends_in_time_and_fails_the_drill() {
    let (mut book, id) = TestLedger::with_fault(DrillKind::Errors);
    book.pass(secs(59));
    assert!(book.injects() && book.ledger.next_timer().is_some());
    book.pass(secs(1));
    book.assert_ended(id, Verdict::Failed, "was not noticed within 1m");
    assert_eq!(book.ledger.revision(), book.ledger.index(), "gateways must hear of the end");
}

#[test]
fn evidence_of_an_aborted_drill_moves_nobody_but_new_evidence_does() {
    let (mut book, id) = TestLedger::with_fault(DrillKind::Errors);
    book.gateways_see_errors(2_500);
    let abort = abort_command(&mut book, id);
    book.log(vec![abort]);
    book.assert_ended(id, Verdict::Interrupted, "bob");
    book.at += 1_000;
    book.gateways_see_errors(3_500);
    book.fail_over("web=uu");
    assert_eq!(book.last("shop"), None);
    book.at += 2_000;
    book.gateways_see_errors(2_000);
    book.fail_over("web=uu");
    let real = book.last("shop").expect("a real failover");
    assert_eq!(book.ledger.switchovers()[&real].drill, None);
}

#[test]
fn real_outage_ends_the_fault_and_fails_over_at_once() {
    for kind in [DrillKind::Errors, DrillKind::Delay] {
        let (mut book, id) = TestLedger::with_fault(kind);
        if kind == DrillKind::Errors {
            book.gateways_see_errors(2_500);
        }
        // The health votes are ahead of the reports.
        book.fail_over("web=du");
        let real = book.last("shop").expect("a real failover");
        assert_eq!(book.ledger.switchovers()[&real].drill, None);
        book.assert_ended(id, Verdict::Interrupted, &real.to_string());
    }
}

#[test]
fn errors_during_a_delay_drill_are_real() {
    let (mut book, id) = TestLedger::with_fault(DrillKind::Delay);
    book.gateways_see_errors(2_500);
    book.assert_ended(id, Verdict::Interrupted, "east has failed");
    book.fail_over("web=uu");
    let real = book.last("shop").expect("a real failover");
    assert_eq!(book.ledger.switchovers()[&real].drill, None);
}

#[test]
fn fault_ends_when_the_other_plane_cannot_take_over_or_an_abort_condition_is_met() {
    let (mut book, id) = TestLedger::with_fault(DrillKind::Errors);
    book.all_report("web=ud imap=uu");
    book.assert_ended(id, Verdict::Interrupted, "west has failed");
    let (mut book, id) = TestLedger::with_fault(DrillKind::Errors);
    let drain = book.drain("west", true);
    book.log(vec![drain]);
    book.assert_ended(id, Verdict::Interrupted, "west was excluded");
    let (mut book, id) = TestLedger::with_fault(DrillKind::Delay);
    book.log(vec![Command::CutShort { drill: id, why: "30 connections were lost".into() }]);
    book.assert_ended(id, Verdict::Failed, "30 connections were lost");
}

#[test]
fn unanswered_approval_request_does_not_extend_the_fault_and_closes_with_it() {
    let mut book = TestLedger::sensitive(Mode::Ask, WhenSlow::Ask);
    let id = book.start_fault(DrillKind::Delay, FaultRequest::default());
    book.controllers_find_east_slow(Some(id));
    book.controllers_find_east_slow(Some(id));
    let asks = Vec::from_iter(book.ledger.asks().values().map(|ask| ask.cause.to_string()));
    assert!(
        matches!(&asks[..], [cause] if cause.starts_with(&format!("drill {id}: "))),
        "{asks:?}"
    );
    book.pass(drill::limits::DELAY_FOR);
    book.assert_ended(id, Verdict::Failed, "nobody approved");
    assert!(book.ledger.asks().values().all(|ask| !ask.state.live()));
    book.assert_nothing_used();
}

#[test]
fn noticed_delay_causes_a_shift_of_the_drill_that_uses_no_budget() {
    for when_slow in [WhenSlow::Auto, WhenSlow::Ask] {
        let mut book = TestLedger::sensitive(Mode::Auto, when_slow);
        let id = book.start_fault(DrillKind::Delay, FaultRequest::default());
        book.controllers_find_east_slow(Some(id));
        if let Some(ask) = book.drilled(id).fault.as_ref().and_then(|fault| fault.ask) {
            let approval = book.answer(ask, true);
            book.log(vec![approval]);
        }
        let shift = book.shift_of(id).expect("a shift");
        assert!(book.ledger.shifts().kept[&shift].reason.contains(&format!("drill {id}")));
        book.compare(shift, StepComparisonResult::Fit, 10);
        book.compare(shift, StepComparisonResult::Fit, 10);
        let away = book.carry_out("web=uu");
        assert_eq!(book.ledger.switchovers()[&away].drill, Some(id));
        book.pass(secs(60));
        book.carry_out("web=uu");
        book.assert_ended(id, Verdict::Succeeded, "users were served by west");
        assert_eq!(book.on("shop"), "east");
        book.assert_nothing_used();
    }
}

#[test]
fn shift_of_an_aborted_drill_returns_and_late_findings_start_no_other() {
    let (mut book, id) = TestLedger::with_fault(DrillKind::Delay);
    book.controllers_find_east_slow(Some(id));
    let share = |book: &TestLedger| book.ledger.routes()[&group("shop")].share;
    assert_eq!(share(&book), 10);
    let abort = abort_command(&mut book, id);
    book.log(vec![abort]);
    book.pass(secs(60));
    book.controllers_find_east_slow(Some(id));
    assert_eq!((share(&book), book.ledger.shifts().live.len()), (0, 0));
    book.controllers_find_east_slow(None);
    assert_eq!(share(&book), 10, "a real relief does not wait");
}

#[test]
fn shift_that_finds_the_other_plane_worse_fails_the_drill() {
    let (mut book, id) = TestLedger::with_fault(DrillKind::Delay);
    book.controllers_find_east_slow(Some(id));
    book.compare(book.shift_of(id).expect("a shift"), StepComparisonResult::Worse, 10);
    book.assert_ended(id, Verdict::Failed, "9 of 600 failed");
}

#[test]
fn fault_that_biplane_would_ignore_is_refused_with_advice() {
    let mut book = TestLedger::sensitive(Mode::Auto, WhenSlow::Auto);
    for (kind, percent) in [(DrillKind::Errors, 10), (DrillKind::Delay, 50)] {
        let id =
            book.start_fault(kind, FaultRequest { percent: Some(percent), ..Default::default() });
        book.assert_ended(id, Verdict::Refused, "raise `--percent`");
    }
    book.configure(cluster());
    for (kind, key) in [(DrillKind::Errors, "`max_errors`"), (DrillKind::Delay, "`when_slow`")] {
        let id = book.start_fault(kind, FaultRequest::default());
        book.assert_ended(id, Verdict::Refused, key);
    }
    let mut old = TestLedger::practising();
    let command = Command::Drill(old.drill_command(DrillKind::Errors, "shop"));
    assert_eq!(old.settle(command), Outcome::Refused(RefusalReason::NeedsRuleset(12)));
}
