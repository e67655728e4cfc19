//! Tests of drills that are cut short by their time limit or by a `CutShort` command.

use biplane_kernel::drill::{AbortRule, DrillKind, State};
use biplane_kernel::switchover;
use biplane_model::Verdict;

use super::*;

#[test]
fn drill_that_misses_its_time_limit_is_undone_and_fails() {
    let mut book = TestLedger::practising();
    let mut cluster = cluster();
    let within = Some(Duration::from_secs(5));
    let rule = AbortRule { within, losses: None, failed: None, check: None };
    cluster.groups.get_mut(&group("shop")).expect("it is there").abort = Some(rule);
    book.configure(cluster);
    book.all_report("web=uu imap=uu");
    let id = book.start(DrillKind::Switch, "shop");
    book.pass(Duration::from_millis(4_900));
    assert_eq!(book.drilled(id).verdict, None);
    book.pass(Duration::from_millis(200));
    let why = "the way there ended undone: users were not served by west within 5s";
    assert_eq!(book.verdict(id), (Some(Verdict::Failed), why));
    let last = &book.ledger.switchovers()[&book.last("shop").expect("the drill's")];
    assert_eq!((last.state, book.on("shop").as_str()), (switchover::State::Undone, "east"));
}

#[test]
fn cut_short_command_keeps_first_reason_and_ignores_finished_drill() {
    let mut book = TestLedger::practising();
    let id = book.start(DrillKind::Switch, "shop");
    let cut = |why: &str| Command::CutShort { drill: id, why: why.into() };
    book.carry_out("web=uu");
    assert_eq!(book.drilled(id).state, State::Away);
    book.log(vec![cut("errors"), cut("more errors")]);
    assert_eq!(book.drilled(id).state, State::Returning);
    book.carry_out("web=uu");
    assert_eq!(book.verdict(id), (Some(Verdict::Failed), "errors"));
    book.log(vec![cut("late")]);
    assert_eq!(book.verdict(id), (Some(Verdict::Failed), "errors"));
}
