//! Tests of rewinds, which set the log's wall time (cluster time) back when it is ahead of the
//! clocks of a majority. If the time then jumps forward to where it was, the rewind was wrong and
//! is undone.

use biplane_kernel::drill::DrillKind;
use biplane_kernel::schedule::ScheduleSpec;
use biplane_model::FreezeName;

use super::months::outage;
use super::restores::restore_of;
use super::schedules::regular;
use super::*;

const DAY_MS: u64 = 86_400_000;
const JUMP_MS: u64 = 400 * DAY_MS;

fn true_time(book: &TestLedger) -> WallTime {
    WallTime(1_700_000_000_000 + book.at)
}

fn log_at(book: &mut TestLedger, wall: WallTime, command: Command) -> Vec<Applied> {
    let (at, commands) = (LedgerTime(book.at), vec![command]);
    book.log_bytes(&Envelope { format: FORMAT, at, wall, by: MemberId(1), commands }.encode())
}

/// Returns a healthy ledger with a drill requirement of 30 days.
fn licensing(ruleset: u32) -> TestLedger {
    let mut cluster = cluster();
    cluster.groups.get_mut(&group("shop")).unwrap().policy.license = Some(secs(30 * 86_400));
    let mut book = TestLedger::with(cluster);
    book.forms.stop();
    book.log(vec![Command::Raise { ruleset }]);
    book.all_report("web=uu imap=uu");
    book
}

/// Logs one entry whose wall time is far ahead. The ledger keeps that time.
fn jump(book: &mut TestLedger) -> WallTime {
    let wrong = WallTime(true_time(book).0 + JUMP_MS);
    log_at(book, wrong, Command::Tick {});
    wrong
}

fn rewind(book: &mut TestLedger) -> Vec<Applied> {
    let to = true_time(book);
    book.log(vec![Command::RewindTime { to }])
}

/// Sets the time back to `ms` before the true time. The next ordinary entry jumps forward again.
fn rewind_wrongly(book: &mut TestLedger, ms: u64) -> WallTime {
    let to = WallTime(true_time(book).0 - ms);
    log_at(book, to, Command::RewindTime { to });
    to
}

fn drill(book: &mut TestLedger) {
    book.start(DrillKind::Switch, "shop");
    book.carry_out("web=uu");
    book.pass(secs(60));
    book.carry_out("web=uu");
}

fn create_token(book: &mut TestLedger, name: &str, expires: WallTime) {
    let (role, groups, hash) = (AccessRole::Viewer, BTreeSet::new(), name.to_owned());
    let change =
        TokenChange::Create { role, groups, teams: [].into(), hash, expires: Some(expires) };
    let command = book.token(name, change);
    book.log(vec![command]);
}

fn expiry(book: &TestLedger, name: &str) -> Option<WallTime> {
    book.ledger.tokens()[&PrincipalName::new(name).unwrap()].expires
}

fn outages_by_month(book: &TestLedger) -> Vec<(String, u64, u64)> {
    let months = book.ledger.months_until(book.ledger.wall()).into_iter();
    months.map(|(name, month)| (name, month.outages, month.recovered_in_time)).collect()
}

#[test]
fn time_that_jumped_under_older_ruleset_is_set_back_only_after_raise() {
    let mut book = licensing(11);
    drill(&mut book);
    let wrong = jump(&mut book);
    assert_eq!(refused(&rewind(&mut book)).len(), 1);
    assert_eq!((book.ledger.wall(), book.ledger.licensed(&group("shop"))), (wrong, false));
    book.log(vec![Command::Raise { ruleset: 12 }]);
    rewind(&mut book);
    assert_eq!(book.ledger.wall(), true_time(&book));
    assert!(book.ledger.licensed(&group("shop")));
    assert_eq!(book.ledger.events().kept.back().unwrap().text.kind(), Some("time_rewound"));
    assert_eq!(Ledger::from_bytes(&book.ledger.to_bytes()).as_ref(), Ok(&book.ledger));
    let newest = book.ledger.events().newest();
    rewind(&mut book);
    assert_eq!(book.ledger.events().newest(), newest, "a repeated command has no effect");
}

#[test]
fn drill_at_wrong_time_meets_requirement_only_for_its_period() {
    let mut book = licensing(12);
    jump(&mut book);
    drill(&mut book);
    book.pass(secs(20 * 86_400));
    rewind(&mut book);
    assert!(book.ledger.licensed(&group("shop")));
    book.pass(secs(11 * 86_400));
    assert!(!book.ledger.licensed(&group("shop")));
    book.pass(secs(380 * 86_400));
    assert!(!book.ledger.licensed(&group("shop")), "the wrong date has come, without a jump");
}

/// Configures scheduled drills and a freeze window of one hour for `shop`. Returns the window.
fn schedule(book: &mut TestLedger) -> FreezeName {
    let name = FreezeName::new("release").unwrap();
    let when = ScheduleSpec { at: "0 18 * * *".into(), zone: "UTC".into(), ..Default::default() };
    let mut cluster = cluster();
    let window = FreezeWindow { when, lasts: secs(3_600), groups: [group("shop")].into() };
    cluster.freezes.insert(name.clone(), window);
    cluster.groups.get_mut(&group("shop")).unwrap().drill = Some(regular());
    book.configure(cluster);
    name
}

#[test]
fn rewind_restarts_schedules_and_thaws_no_group() {
    let mut book = licensing(12);
    let wrong = jump(&mut book);
    let name = schedule(&mut book);
    let by_operator = book.freeze_for(secs(600), false);
    let window = Command::FreezeWindow { name: name.clone(), at: wrong, left_ms: 3_600_000 };
    book.log(vec![by_operator, window]);
    rewind(&mut book);
    let now = true_time(&book);
    let shop = &book.ledger.groups()[&group("shop")];
    assert_eq!(shop.scheduled, Some(now));
    assert!(shop.frozen.is_some(), "the window has replaced the operator's freeze");
    assert_eq!(book.ledger.freeze_begun(&name), Some(WallTime(now.0 - 3_600_000)));
    let placed = book.ledger.groups()[&group("mail")].frozen_by.clone().unwrap();
    assert_eq!((placed.at, placed.until_wall), (now, Some(WallTime(now.0 + 600_000))));
    book.pass(secs(3_600));
    assert_eq!(book.ledger.groups()[&group("shop")].frozen, None);
}

#[test]
fn drill_and_freeze_window_do_not_begin_twice_after_rewind_is_undone() {
    let mut book = licensing(12);
    let name = schedule(&mut book);
    book.pass(secs(1));
    let at = true_time(&book);
    let due = vec![
        Command::Scheduled { group: group("shop"), at, skip: Some("holiday".into()) },
        Command::FreezeWindow { name, at, left_ms: 3_600_000 },
    ];
    assert!(refused(&book.log(due.clone())).is_empty());
    rewind_wrongly(&mut book, JUMP_MS);
    assert_eq!(refused(&book.log(due)).len(), 2);
}

#[test]
fn token_expiry_moves_only_if_counted_from_wrong_time() {
    let mut book = licensing(12);
    let before = WallTime(true_time(&book).0 + 500 * DAY_MS);
    create_token(&mut book, "before", before);
    let wrong = jump(&mut book);
    create_token(&mut book, "wrong", WallTime(wrong.0 + 90 * DAY_MS - 300));
    let right = WallTime(true_time(&book).0 + 500 * DAY_MS + 3_600_000);
    create_token(&mut book, "right", right);
    rewind(&mut book);
    assert_eq!((expiry(&book, "before"), expiry(&book, "right")), (Some(before), Some(right)));
    assert_eq!(expiry(&book, "wrong"), Some(WallTime(true_time(&book).0 + 90 * DAY_MS - 300)));
}

#[test]
fn outages_at_wrong_time_count_in_current_month() {
    let mut book = licensing(12);
    book.configure(cluster());
    book.all_report("web=du");
    outage(&mut book, "web=du", "west", 1);
    book.all_report("web=uu");
    jump(&mut book);
    book.all_report("web=dd");
    assert_eq!(outages_by_month(&book).len(), 2);
    rewind(&mut book);
    book.all_report("web=uu");
    assert_eq!(outages_by_month(&book), [("2023-11".to_owned(), 2, 2)]);
    // A jump that is too short to undo the first rewind leads to a second one.
    let wrong = WallTime(true_time(&book).0 + DAY_MS);
    log_at(&mut book, wrong, Command::Tick {});
    rewind(&mut book);
    assert_eq!(outages_by_month(&book), [("2023-11".to_owned(), 2, 2)]);
}

#[test]
fn rewinds_by_wrong_clocks_are_undone_when_they_return() {
    for rewinds in [1, 2, 20] {
        let mut book = licensing(12);
        drill(&mut book);
        let expires = WallTime(true_time(&book).0 + 90 * DAY_MS);
        create_token(&mut book, "agent", expires);
        book.all_report("web=du");
        outage(&mut book, "web=du", "west", 1);
        let months = outages_by_month(&book);
        for nth in 0..rewinds {
            let to = rewind_wrongly(&mut book, JUMP_MS + nth * 60_000);
            assert_eq!(book.ledger.wall(), to);
        }
        assert_eq!(Ledger::from_bytes(&book.ledger.pack()).as_ref(), Ok(&book.ledger));
        book.pass(secs(20));
        assert!(book.ledger.licensed(&group("shop")), "{rewinds}");
        assert_eq!((expiry(&book, "agent"), outages_by_month(&book)), (Some(expires), months));
    }
}

#[test]
fn wrong_rewind_is_undone_without_right_one_before_it() {
    let mut book = licensing(12);
    let wrong = jump(&mut book);
    create_token(&mut book, "agent", WallTime(wrong.0 + 90 * DAY_MS));
    book.all_report("web=dd");
    rewind(&mut book);
    book.all_report("web=uu");
    let (expires, months) = (expiry(&book, "agent"), outages_by_month(&book));
    rewind_wrongly(&mut book, JUMP_MS);
    assert_eq!(outages_by_month(&book)[0].1, months[0].1);
    book.pass(secs(20));
    assert_eq!((expiry(&book, "agent"), outages_by_month(&book)), (expires, months));
}

#[test]
fn rewind_is_final_once_replaced_time_has_come() {
    let mut book = licensing(12);
    let wrong = WallTime(true_time(&book).0 + 3_600_000);
    log_at(&mut book, wrong, Command::Tick {});
    create_token(&mut book, "agent", WallTime(wrong.0 + 90 * DAY_MS));
    rewind(&mut book);
    let expires = expiry(&book, "agent");
    let needs_entry = |book: &TestLedger, idle_ms: u64| {
        testing::rewind_needs_entry(&book.ledger, WallTime(true_time(book).0 + idle_ms))
    };
    assert_eq!([60_000, 900_000].map(|ms| needs_entry(&book, ms)), [false, true]);
    book.pass(secs(3_599));
    assert!(needs_entry(&book, 1_000));
    book.pass(secs(1));
    assert!(!needs_entry(&book, DAY_MS));
    // The first entry of a new term after an idle day.
    book.term += 1;
    let later = WallTime(true_time(&book).0 + DAY_MS);
    log_at(&mut book, later, Command::Tick {});
    assert_eq!(expiry(&book, "agent"), expires);
}

#[test]
fn restore_at_right_time_undoes_wrong_rewind() {
    let mut book = licensing(12);
    let expires = WallTime(true_time(&book).0 + 90 * DAY_MS);
    create_token(&mut book, "agent", expires);
    rewind_wrongly(&mut book, JUMP_MS);
    let restore = Restore { at: true_time(&book), ..restore_of(&book.ledger, 2) };
    book.ledger = restore.apply(&book.ledger).unwrap().0;
    assert_eq!(expiry(&book, "agent"), Some(expires));
}
